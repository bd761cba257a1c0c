//! Creates, changes and deletes volumes.
//!
//! Creating an account with its own volume also creates the volume
//! ([`EnsureUser`](super::EnsureUser)).

use minicbor::{Decode, Encode};
use om_types::Quota;
use tables::{ReadTables, StorageFault, Visit, WriteTables};
use types::{LogIndex, Timestamp, VolumeName};

use super::ApplyResult;
use crate::accounting::put_volume_row;
use crate::namespace;
use crate::quota::volume_row;
use crate::rows::{self, UserId, UserRow, VolumeRow, is_empty_under, volume_acl_key};
use crate::tables::{BUCKET_NAMES, USERS, VOLUME_ACLS, VOLUMES};

/// Creates an empty volume.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CreateVolume {
    #[n(0)]
    pub volume: VolumeName,
    #[n(1)]
    pub owner: UserId,
    #[n(2)]
    pub quota: Quota,
    #[n(3)]
    pub now: Timestamp,
}

/// Changes a volume. `None` keeps the current value.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SetVolume {
    #[n(0)]
    pub volume: VolumeName,
    /// New owner. The previous owner's native ACL is removed.
    #[n(1)]
    pub owner: Option<UserId>,
    #[n(2)]
    pub quota: Option<Quota>,
}

/// Deletes a volume that contains no buckets and that no account uses.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DeleteVolume {
    #[n(0)]
    pub volume: VolumeName,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum VolumeRejected {
    #[n(0)]
    NoSuchVolume,
    #[n(1)]
    Exists,
    #[n(2)]
    NotEmpty,
    #[n(3)]
    NoSuchUser,
    /// The buckets' combined byte quotas would exceed the volume's.
    #[n(4)]
    QuotaTooSmall,
    #[n(5)]
    NoSuchBucket,
    /// The volume is still an account's default volume.
    #[n(6)]
    HasAccounts,
    /// The `s3v` volume cannot be deleted and cannot have an owner.
    #[n(7)]
    Permanent,
}

impl CreateVolume {
    pub(super) fn apply(
        self,
        _: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<(), VolumeRejected> {
        if self.volume.is_s3v() || namespace::volume(tables, &self.volume)?.is_some() {
            return Err(VolumeRejected::Exists.into());
        }
        if namespace::user(tables, &self.owner)?.is_none() {
            return Err(VolumeRejected::NoSuchUser.into());
        }
        put_quota(tables, &self.volume, self.quota)?;
        let row = VolumeRow { owner: self.owner, created: self.now };
        rows::put(tables, VOLUMES, self.volume.as_str().as_bytes(), &row);
        Ok(())
    }
}

impl SetVolume {
    pub(super) fn apply(
        self,
        _: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<(), VolumeRejected> {
        let row = namespace::volume(tables, &self.volume)?;
        if self.volume.is_s3v() && self.owner.is_some() {
            return Err(VolumeRejected::Permanent.into());
        }
        if row.is_none() && !self.volume.is_s3v() {
            return Err(VolumeRejected::NoSuchVolume.into());
        }
        if let Some(owner) = &self.owner
            && namespace::user(tables, owner)?.is_none()
        {
            return Err(VolumeRejected::NoSuchUser.into());
        }
        if let Some(quota) = self.quota {
            put_quota(tables, &self.volume, quota)?;
        }
        if let Some((owner, row)) = self.owner.zip(row)
            && owner != row.owner
        {
            let key = self.volume.as_str().as_bytes();
            rows::put(tables, VOLUMES, key, &VolumeRow { owner, ..row });
            tables.delete(VOLUME_ACLS, &volume_acl_key(&self.volume));
        }
        Ok(())
    }
}

/// Replaces a volume's quota.
fn put_quota(
    tables: &mut dyn WriteTables,
    volume: &VolumeName,
    quota: Quota,
) -> ApplyResult<(), VolumeRejected> {
    let mut row = volume_row(tables, volume)?;
    if quota.bytes.is_some_and(|bytes| bytes < row.granted) {
        return Err(VolumeRejected::QuotaTooSmall.into());
    }
    row.quota = quota;
    put_volume_row(tables, volume, &row);
    Ok(())
}

impl DeleteVolume {
    pub(super) fn apply(
        self,
        _: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<(), VolumeRejected> {
        if self.volume.is_s3v() {
            return Err(VolumeRejected::Permanent.into());
        }
        let key = self.volume.as_str().as_bytes();
        if namespace::volume(tables, &self.volume)?.is_none() {
            return Err(VolumeRejected::NoSuchVolume.into());
        }
        if !is_empty_under(tables, BUCKET_NAMES, &[key, b"\0"].concat())? {
            return Err(VolumeRejected::NotEmpty.into());
        }
        if is_home(tables, &self.volume)? {
            return Err(VolumeRejected::HasAccounts.into());
        }
        tables.delete(VOLUMES, key);
        tables.delete(VOLUME_ACLS, &volume_acl_key(&self.volume));
        Ok(())
    }
}

/// Returns whether any account uses this as its default volume.
fn is_home(tables: &dyn ReadTables, volume: &VolumeName) -> Result<bool, StorageFault> {
    let mut found = false;
    tables.scan(USERS, b"", &mut |_, value| {
        found = tables::decode::<UserRow>(value, USERS.name)?.home() == volume;
        Ok(if found { Visit::Stop } else { Visit::Next })
    })?;
    Ok(found)
}

/// Returns whether an account owns a volume other than its default volume.
pub(super) fn owns_other_volume(
    tables: &dyn ReadTables,
    user: &UserRow,
) -> Result<bool, StorageFault> {
    let mut found = false;
    tables.scan(VOLUMES, b"", &mut |key, value| {
        let row: VolumeRow = tables::decode(value, VOLUMES.name)?;
        found = row.owner == user.id && key != user.home().as_str().as_bytes();
        Ok(if found { Visit::Stop } else { Visit::Next })
    })?;
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Namespace;
    use crate::{
        CreateBucket, DeleteAccount, DeleteAccountRejected, DeleteBucket, EnsureUser,
        SetBucketQuota, quota,
    };
    use om_types::AccountResource;

    fn volume(name: &str) -> VolumeName {
        VolumeName::parse(name).expect("legal")
    }

    fn bytes(bytes: u64) -> Quota {
        Quota { bytes: Some(bytes), objects: None }
    }

    fn create(om: &Namespace, name: &str, owner: &str) -> CreateVolume {
        CreateVolume {
            volume: volume(name),
            owner: UserId(owner.into()),
            quota: Quota::default(),
            now: om.now(),
        }
    }

    fn delete(name: &str) -> DeleteVolume {
        DeleteVolume { volume: volume(name) }
    }

    #[test]
    fn a_volume_can_be_deleted_only_while_nothing_needs_it() {
        let mut om = Namespace::with_users(["ada"]);
        assert_eq!(om.apply(create(&om, "s3v", "ada")), Err(VolumeRejected::Exists));
        assert_eq!(om.apply(create(&om, "red", "eve")), Err(VolumeRejected::NoSuchUser));
        om.apply(create(&om, "red", "ada")).expect("a free name");
        assert_eq!(om.apply(create(&om, "red", "ada")), Err(VolumeRejected::Exists));
        let placed = CreateBucket { volume: volume("red"), ..om.bucket("ada", "placed") };
        let bucket = om.apply(placed).expect("the volume exists").id;
        assert_eq!(om.apply(delete("red")), Err(VolumeRejected::NotEmpty));
        om.apply(DeleteBucket { bucket }).expect("it is empty");
        om.apply(EnsureUser { volume: Some(volume("red")), ..om.account("bob") })
            .expect("a free name");
        assert_eq!(om.apply(delete("red")), Err(VolumeRejected::HasAccounts));
        om.apply(DeleteAccount { account: UserId("bob".into()), now: om.now() })
            .expect("bob owns nothing");
        om.check();
        assert_eq!(om.apply(delete("red")), Ok(()), "it belongs to ada, and not to bob");
        assert_eq!(om.apply(delete("red")), Err(VolumeRejected::NoSuchVolume));
        assert_eq!(om.apply(delete("s3v")), Err(VolumeRejected::Permanent));
        om.check();
    }

    #[test]
    fn an_account_that_owns_another_volume_cannot_be_deleted() {
        let mut om = Namespace::with_users(["ada", "bob"]);
        om.apply(create(&om, "red", "ada")).expect("a free name");
        let ada = DeleteAccount { account: UserId("ada".into()), now: om.now() };
        assert_eq!(
            om.apply(ada.clone()),
            Err(DeleteAccountRejected::Has(AccountResource::OtherVolumes))
        );
        let given =
            SetVolume { volume: volume("red"), owner: Some(UserId("bob".into())), quota: None };
        om.apply(given).expect("bob exists");
        om.apply(ada).expect("ada owns nothing");
        om.check();
    }

    #[test]
    fn the_buckets_share_the_quota_of_their_volume() {
        let mut om = Namespace::with_users(["ada"]);
        let (first, second) = (om.create_bucket("ada", "first"), om.create_bucket("ada", "second"));
        let set = |om: &mut Namespace, quota| {
            om.apply(SetVolume { volume: VolumeName::s3v(), owner: None, quota: Some(quota) })
        };
        let grant = |om: &mut Namespace, bucket, quota| om.apply(SetBucketQuota { bucket, quota });
        grant(&mut om, first, bytes(60)).expect("the volume has no quota");
        assert_eq!(set(&mut om, bytes(59)), Err(VolumeRejected::QuotaTooSmall));
        set(&mut om, bytes(100)).expect("enough for the first bucket");
        assert_eq!(grant(&mut om, second, bytes(41)), Err(VolumeRejected::QuotaTooSmall));
        grant(&mut om, second, bytes(40)).expect("exactly the rest");
        grant(&mut om, first, bytes(10)).expect("a quota can always be lowered");
        grant(&mut om, second, bytes(90)).expect("the first bucket needs less now");
        om.check();
        om.apply(DeleteBucket { bucket: second }).expect("it is empty");
        grant(&mut om, first, bytes(100)).expect("the quota of the second bucket is free");
        om.check();
        let (found, usage) = quota::of_volume(&om.tables, VolumeName::s3v_ref()).expect("memory");
        assert_eq!((found, usage), (bytes(100), Some(om_types::Usage::default())));
    }
}
