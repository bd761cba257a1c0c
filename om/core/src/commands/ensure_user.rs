//! Creates an account or updates it to the desired state.

use minicbor::{Decode, Encode};
use tables::{ReadTables, StorageFault, WriteTables};
use types::{LogIndex, Timestamp, VolumeName};

use super::update_account::move_email;
use super::{ApplyResult, revoke_secret};
use crate::iam::preferred_number;
use crate::namespace;
use crate::rows::{
    self, AccessKeyId, AccessKeyRow, AccessKeySource, AccountNumber, UserId, UserRow, VolumeRow,
    access_key_of_user, access_key_prefix, keys_under, malformed,
};
use crate::tables::{ACCESS_KEYS, ACCOUNT_NUMBERS, USER_ACCESS_KEYS, USERS, VOLUMES};

/// An access key whose secret the leader has encrypted.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SealedAccessKey {
    #[n(0)]
    pub access_key: AccessKeyId,
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub sealed: Vec<u8>,
    #[n(2)]
    pub secret_version: u64,
}

/// Creates an account, or updates its names and rights. Also stores the access key in `pair`, or
/// updates its secret if the key exists. A key from the configuration replaces the one from an
/// earlier configuration. A revoked key stays revoked.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EnsureUser {
    #[n(0)]
    pub user: UserId,
    #[n(1)]
    pub display_name: String,
    #[n(2)]
    pub email: Option<String>,
    #[n(3)]
    pub is_admin: bool,
    #[n(4)]
    pub pair: Option<SealedAccessKey>,
    #[n(5)]
    pub now: Timestamp,
    /// Source of the access key. `None` if an administrator created the account through the API, or
    /// if the log entry was written by a release that did not record the source.
    #[n(6)]
    pub origin: Option<AccessKeySource>,
    /// Volume for the account's buckets. `None` means `s3v` for a new account, and no change for an
    /// existing one.
    #[n(7)]
    pub volume: Option<VolumeName>,
}

/// An account and its root access keys (excluding those of its IAM users).
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct UserAccount {
    #[n(0)]
    pub user: UserRow,
    #[n(1)]
    pub access_keys: Vec<AccessKeyId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum EnsureUserRejected {
    #[n(0)]
    AccessKeyTaken,
    #[n(1)]
    EmailTaken,
    /// The account is already assigned to this volume and cannot be moved.
    #[n(2)]
    VolumeFixed(#[n(0)] VolumeName),
}

impl EnsureUser {
    pub(super) fn apply(
        self,
        _: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<UserAccount, EnsureUserRejected> {
        if let Some(pair) = &self.pair
            && namespace::access_key(tables, &pair.access_key)?
                .is_some_and(|row| row.user != self.user)
        {
            return Err(EnsureUserRejected::AccessKeyTaken.into());
        }
        let before = namespace::user(tables, &self.user)?;
        if let Some((before, volume)) = before.as_ref().zip(self.volume.as_ref())
            && before.home() != volume
        {
            return Err(EnsureUserRejected::VolumeFixed(before.home().clone()).into());
        }
        let volume = match &before {
            Some(before) => before.volume.clone(),
            None => self.volume.filter(|volume| !volume.is_s3v()),
        };
        let old_email = before.as_ref().and_then(|row| row.email.as_deref());
        if !move_email(tables, &self.user, old_email, self.email.as_deref())? {
            return Err(EnsureUserRejected::EmailTaken.into());
        }
        if let Some(volume) = &volume {
            ensure_volume(tables, volume, &self.user, self.now)?;
        }
        let user = UserRow {
            id: self.user.clone(),
            display_name: self.display_name,
            email: self.email,
            is_admin: self.is_admin,
            created: before.as_ref().map_or(self.now, |row| row.created),
            number: Some(match before.as_ref().and_then(|row| row.number) {
                Some(number) => number,
                None => number(tables, &self.user)?,
            }),
            is_governed: before.as_ref().and_then(|row| row.is_governed),
            block: before.and_then(|row| row.block),
            volume,
        };
        rows::put(tables, USERS, user.id.0.as_bytes(), &user);
        if let Some(pair) = self.pair {
            let is_configured = self.origin == Some(AccessKeySource::Configuration);
            if is_configured {
                replace_configured(tables, &user.id, &pair.access_key, self.now)?;
            }
            if !(is_configured && namespace::is_revoked(tables, &pair.access_key)?) {
                put_pair(tables, &user.id, pair, self.origin, self.now)?;
            }
        }
        let access_keys = access_keys(tables, &user.id)?;
        Ok(UserAccount { user, access_keys })
    }
}

/// Creates a volume if it does not exist. If several accounts share a volume, the first one owns
/// it.
fn ensure_volume(
    tables: &mut dyn WriteTables,
    volume: &VolumeName,
    owner: &UserId,
    now: Timestamp,
) -> Result<(), StorageFault> {
    if namespace::volume(tables, volume)?.is_none() {
        rows::put(
            tables,
            VOLUMES,
            volume.as_str().as_bytes(),
            &VolumeRow { owner: owner.clone(), created: now },
        );
    }
    Ok(())
}

/// Returns the account number, which is never reused for another account. An account that is
/// recreated under the same name gets its previous number.
fn number(tables: &mut dyn WriteTables, account: &UserId) -> Result<AccountNumber, StorageFault> {
    let mut number = preferred_number(account);
    let is_anothers = |tables: &dyn ReadTables,
                       number: AccountNumber|
     -> Result<bool, StorageFault> {
        let owner: Option<UserId> = rows::get(tables, ACCOUNT_NUMBERS, &number.0.to_be_bytes())?;
        Ok(owner.is_some_and(|owner| owner != *account))
    };
    while is_anothers(tables, number)? {
        number = AccountNumber(
            AccountNumber::FIRST + (number.0 + 1 - AccountNumber::FIRST) % AccountNumber::COUNT,
        );
    }
    rows::put(tables, ACCOUNT_NUMBERS, &number.0.to_be_bytes(), account);
    Ok(number)
}

/// Revokes the account's access keys from earlier configurations, except for `but`.
fn replace_configured(
    tables: &mut dyn WriteTables,
    user: &UserId,
    but: &AccessKeyId,
    now: Timestamp,
) -> Result<(), StorageFault> {
    for access_key in access_keys(tables, user)? {
        let origin = namespace::access_key(tables, &access_key)?.and_then(|row| row.origin);
        if origin == Some(AccessKeySource::Configuration) && access_key != *but {
            revoke_secret::end(tables, user, &access_key, Some(now));
        }
    }
    Ok(())
}

pub(super) fn put_pair(
    tables: &mut dyn WriteTables,
    user: &UserId,
    pair: SealedAccessKey,
    origin: Option<AccessKeySource>,
    now: Timestamp,
) -> Result<(), StorageFault> {
    let SealedAccessKey { access_key, sealed, secret_version } = pair;
    // An access key that was disabled stays disabled when its secret changes.
    let is_inactive = namespace::access_key(tables, &access_key)?.and_then(|row| row.is_inactive);
    let row = AccessKeyRow {
        user: user.clone(),
        sealed,
        secret_version,
        created: now,
        origin,
        holder: None,
        is_inactive,
    };
    rows::put(tables, ACCESS_KEYS, access_key.0.as_bytes(), &row);
    tables.put(USER_ACCESS_KEYS, &access_key_of_user(user, &access_key), Vec::new());
    Ok(())
}

/// Returns the account's root access keys.
pub(crate) fn access_keys(
    tables: &dyn ReadTables,
    user: &UserId,
) -> Result<Vec<AccessKeyId>, StorageFault> {
    let prefix = access_key_prefix(user);
    let (keys, _) = keys_under(tables, USER_ACCESS_KEYS, &prefix, usize::MAX)?;
    let parse = |key: Vec<u8>| {
        let name = std::str::from_utf8(&key[prefix.len()..])
            .map_err(|_| malformed(USER_ACCESS_KEYS, "a key is not UTF-8"))?;
        Ok(AccessKeyId(name.to_owned()))
    };
    keys.into_iter().map(parse).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RevokeSecret;
    use crate::iam::{ChangeIam, IamChange};
    use crate::testing::Namespace;

    fn ensure(user: &str, access_key: &str, email: Option<&str>) -> EnsureUser {
        EnsureUser {
            user: UserId(user.into()),
            display_name: format!("{user} of Trioxide"),
            email: email.map(str::to_owned),
            is_admin: false,
            pair: Some(SealedAccessKey {
                access_key: AccessKeyId(access_key.into()),
                sealed: vec![1, 2],
                secret_version: 7,
            }),
            now: Timestamp(5),
            origin: None,
            volume: None,
        }
    }

    fn configured(user: &str, access_key: &str) -> EnsureUser {
        EnsureUser {
            origin: Some(AccessKeySource::Configuration),
            ..ensure(user, access_key, None)
        }
    }

    #[test]
    fn ensuring_an_account_again_changes_nothing() {
        let mut om = Namespace::default();
        let first = om.apply(ensure("ada", "AK", Some("ada@example.com"))).expect("free names");
        let rows = om.tables.clone();
        assert_eq!(om.apply(ensure("ada", "AK", Some("ada@example.com"))), Ok(first));
        assert!(om.tables == rows);
        om.check();
    }

    #[test]
    fn access_keys_and_addresses_belong_to_one_user() {
        let mut om = Namespace::default();
        om.apply(ensure("ada", "AK", Some("Ada@example.com"))).expect("free names");
        assert_eq!(om.apply(ensure("bob", "AK", None)), Err(EnsureUserRejected::AccessKeyTaken));
        assert_eq!(
            om.apply(ensure("bob", "BK", Some("ada@Example.com"))),
            Err(EnsureUserRejected::EmailTaken)
        );
        om.apply(ensure("ada", "AK", None)).expect("the address can be removed");
        om.apply(ensure("bob", "BK", Some("ada@example.com"))).expect("the address is free again");
        om.check();
    }

    #[test]
    fn a_new_pair_from_the_configuration_replaces_only_its_previous_one() {
        let mut om = Namespace::default();
        om.apply(ensure("ada", "OWN", None)).expect("free names");
        om.apply(configured("ada", "AK")).expect("free names");
        om.apply(configured("bob", "BOB")).expect("free names");
        let account = om.apply(configured("ada", "BK")).expect("free names");
        assert_eq!(account.access_keys, [AccessKeyId("BK".into()), AccessKeyId("OWN".into())]);
        assert!(
            namespace::access_key(&om.tables, &AccessKeyId("AK".into())).expect("memory").is_none()
        );
        assert!(
            namespace::access_key(&om.tables, &AccessKeyId("BOB".into()))
                .expect("memory")
                .is_some()
        );
        let back = om.apply(configured("ada", "AK")).expect("a valid configuration");
        assert_eq!(
            back.access_keys,
            [AccessKeyId("OWN".into())],
            "the replaced pair may have been leaked"
        );
        om.check();
    }

    #[test]
    fn a_new_secret_does_not_enable_a_disabled_key() {
        let mut om = Namespace::default();
        om.apply(configured("ada", "AK")).expect("free names");
        let key = AccessKeyId("AK".into());
        let disable = IamChange::SetKeyStatus { user: None, key: key.clone(), is_active: false };
        om.apply(ChangeIam { account: UserId("ada".into()), change: disable, now: Timestamp(6) })
            .expect("there is one");
        om.apply(configured("ada", "AK")).expect("a valid configuration");
        assert_eq!(
            namespace::access_key(&om.tables, &key)
                .expect("memory")
                .expect("it exists")
                .is_inactive,
            Some(true)
        );
    }

    #[test]
    fn the_configuration_does_not_bring_back_a_revoked_key() {
        let mut om = Namespace::default();
        om.apply(configured("ada", "AK")).expect("free names");
        om.apply(RevokeSecret {
            user: UserId("ada".into()),
            now: Some(Timestamp(6)),
            access_key: None,
        })
        .expect("there is one");
        let account = om.apply(configured("ada", "AK")).expect("a valid configuration");
        assert_eq!(account.access_keys, []);
        let account = om.apply(configured("ada", "BK")).expect("the other pair is not revoked");
        assert_eq!(account.access_keys, [AccessKeyId("BK".into())]);
        om.check();
    }

    #[test]
    fn a_second_pair_does_not_replace_the_first() {
        let mut om = Namespace::default();
        om.apply(ensure("ada", "AK", None)).expect("free names");
        let account = om.apply(ensure("ada", "BK", None)).expect("free names");
        assert_eq!(account.access_keys, [AccessKeyId("AK".into()), AccessKeyId("BK".into())]);
        om.check();
    }

    fn volume(name: &str) -> VolumeName {
        VolumeName::parse(name).expect("legal")
    }

    fn tenant(om: &Namespace, id: &str, home: Option<&str>) -> EnsureUser {
        EnsureUser { volume: home.map(volume), ..om.account(id) }
    }

    fn account(om: &Namespace, id: &str) -> UserRow {
        namespace::user(&om.tables, &UserId(id.into())).expect("memory").expect("there is one")
    }

    #[test]
    fn the_volume_of_an_account_is_created_with_it_and_never_changes() {
        let mut om = Namespace::with_users(["ada"]);
        let red = tenant(&om, "red", Some("crimson"));
        om.apply(red.clone()).expect("a new account");
        let made = namespace::volume(&om.tables, &volume("crimson")).expect("memory");
        assert_eq!(made.map(|row: VolumeRow| row.owner), Some(UserId("red".into())));
        om.apply(red).expect("nothing changes");
        om.apply(tenant(&om, "red", None)).expect("the volume stays the same");
        assert_eq!(account(&om, "red").home(), &volume("crimson"));
        for other in ["blue", "s3v"] {
            let refused = om.apply(tenant(&om, "red", Some(other)));
            assert_eq!(refused, Err(EnsureUserRejected::VolumeFixed(volume("crimson"))));
        }
        assert_eq!(
            om.apply(tenant(&om, "ada", Some("crimson"))),
            Err(EnsureUserRejected::VolumeFixed(VolumeName::s3v()))
        );
        om.apply(tenant(&om, "ada", Some("s3v"))).expect("the account already uses s3v");
        assert_eq!(account(&om, "ada").volume, None);
        om.check();
    }

    #[test]
    fn a_shared_volume_belongs_to_its_first_account() {
        let mut om = Namespace::default();
        for id in ["red", "scarlet"] {
            om.apply(tenant(&om, id, Some("crimson"))).expect("a new account");
            assert_eq!(account(&om, id).home(), &volume("crimson"));
        }
        let made = namespace::volume(&om.tables, &volume("crimson")).expect("memory");
        assert_eq!(made.map(|row: VolumeRow| row.owner), Some(UserId("red".into())));
    }
}
