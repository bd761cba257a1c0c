//! Creates a bucket.

use bucket_config::{BucketAcl, BucketDocument, BucketTags, OwnershipControls};
use minicbor::{Decode, Encode};
use tables::WriteTables;
use types::{Acl, BucketId, BucketLock, BucketName, LogIndex, Replication, Timestamp, VolumeName};

use super::ApplyResult;
use crate::namespace;
use crate::native_acl;
use crate::rows::{
    self, BucketConfigRow, BucketLayout, BucketRow, UserId, Versioning, bucket_key, config_key,
    keys_under, name_key, prefix_acl_key, user_bucket_key, user_bucket_prefix,
};
use crate::tables::{BUCKET_CONFIGS, BUCKET_NAMES, BUCKETS, PREFIXES, USER_BUCKETS};

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CreateBucket {
    #[n(0)]
    pub volume: VolumeName,
    #[n(1)]
    pub name: BucketName,
    #[n(2)]
    pub owner: UserId,
    #[n(3)]
    pub location: Option<String>,
    #[n(4)]
    pub replication: Replication,
    /// Maximum number of buckets that the owner can have in the volume.
    #[n(5)]
    pub limit: u32,
    #[n(6)]
    pub now: Timestamp,
    /// Whether to enable Object Lock, which also enables versioning. Defaults to `false`.
    #[n(7)]
    pub object_lock: Option<bool>,
    /// `None` means private.
    #[n(8)]
    pub acl: Option<Acl>,
    #[n(9)]
    pub ownership: Option<OwnershipControls>,
    #[n(10)]
    pub tags: Option<BucketTags>,
    /// `None` means the flat layout.
    #[n(11)]
    pub layout: Option<BucketLayout>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum CreateBucketRejected {
    /// The requester already owns this bucket, and its settings match the request.
    #[n(0)]
    OwnedByYou(#[n(0)] Box<BucketRow>),
    #[n(1)]
    Exists,
    #[n(2)]
    TooMany,
    #[n(3)]
    NoSuchUser,
    #[n(4)]
    NoSuchVolume,
    /// Object lock requires versioning, which file system buckets do not support.
    #[n(20)]
    FileSystem,
}

impl CreateBucket {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<BucketRow, CreateBucketRejected> {
        let with_lock = self.object_lock == Some(true);
        let layout = self.layout.unwrap_or(BucketLayout::ObjectStore);
        if let Some(existing) = namespace::bucket_by_name(tables, &self.volume, &self.name)? {
            let acl: Option<BucketAcl> = namespace::bucket_document(tables, existing.id)?;
            let ownership: Option<OwnershipControls> =
                namespace::bucket_document(tables, existing.id)?;
            let is_same = existing.owner == self.owner
                && existing.location == self.location
                && existing.layout == layout
                && existing.object_lock.is_some() >= with_lock
                && acl.map(|acl| acl.acl) == self.acl
                && (self.ownership.is_none() || ownership == self.ownership)
                // S3 rejects CreateBucket with tags if the bucket already exists, even when the
                // tags match.
                && self.tags.is_none();
            let rejected = if is_same {
                CreateBucketRejected::OwnedByYou(Box::new(existing))
            } else {
                CreateBucketRejected::Exists
            };
            return Err(rejected.into());
        }
        if with_lock && layout == BucketLayout::FileSystem {
            return Err(CreateBucketRejected::FileSystem.into());
        }
        if namespace::user(tables, &self.owner)?.is_none() {
            return Err(CreateBucketRejected::NoSuchUser.into());
        }
        // The volume may have been deleted, together with its last account, after the request was
        // checked.
        if !self.volume.is_s3v() && namespace::volume(tables, &self.volume)?.is_none() {
            return Err(CreateBucketRejected::NoSuchVolume.into());
        }
        let owned = user_bucket_prefix(&self.owner, &self.volume);
        let limit = usize::try_from(self.limit).unwrap_or(usize::MAX);
        if keys_under(tables, USER_BUCKETS, &owned, limit)?.0.len() >= limit {
            return Err(CreateBucketRejected::TooMany.into());
        }
        let acl = self.acl.map(|acl| BucketDocument::from(BucketAcl { acl }));
        let access_documents: Vec<_> =
            acl.into_iter().chain(self.ownership.map(BucketDocument::from)).collect();
        let native_acl =
            native_acl::of_volume(tables, &self.volume)?.and_then(|acl| acl.inheritable());
        let row = BucketRow {
            id: match layout {
                BucketLayout::ObjectStore => BucketId(log.0),
                BucketLayout::FileSystem => BucketId::for_file_system(log),
            },
            volume: self.volume,
            name: self.name,
            owner: self.owner,
            created: self.now,
            location: self.location,
            layout,
            replication: self.replication,
            versioning: if with_lock { Versioning::Enabled } else { Versioning::Unversioned },
            object_lock: with_lock.then(BucketLock::default),
            access_rules: (!access_documents.is_empty() || native_acl.is_some()).then_some(log),
            lifecycle: None,
            notifications: None,
            native_acls: native_acl.as_ref().map(|_| log),
        };
        if let Some(acl) = native_acl {
            rows::put(tables, PREFIXES, &prefix_acl_key(row.id, ""), &acl);
        }
        for document in access_documents.into_iter().chain(self.tags.map(BucketDocument::from)) {
            let key = config_key(row.id, document.kind());
            rows::put(
                tables,
                BUCKET_CONFIGS,
                &key,
                &BucketConfigRow { document, changed: self.now },
            );
        }
        // The bucket id is the index of this log entry. If another bucket had the same id, the new
        // bucket would expose that bucket's objects.
        if namespace::bucket(tables, row.id)?.is_some() {
            return Err(rows::malformed(
                BUCKETS,
                &format!("bucket id {} is already in use", row.id),
            )
            .into());
        }
        rows::put(tables, BUCKETS, &bucket_key(row.id), &row);
        rows::put(tables, BUCKET_NAMES, &name_key(&row.volume, &row.name), &row.id);
        rows::put(
            tables,
            USER_BUCKETS,
            &user_bucket_key(&row.owner, &row.volume, &row.name),
            &row.id,
        );
        Ok(row)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::EnsureUser;
    use crate::testing::Namespace;
    use bucket_config::tagging::Tag;
    use types::BucketAddress;

    #[test]
    fn a_new_bucket_with_the_name_of_a_deleted_one_has_another_id() {
        let mut om = Namespace::with_users(["ada"]);
        let first = om.create_bucket("ada", "photos");
        om.apply(crate::DeleteBucket { bucket: first }).expect("it is empty");
        let second = om.create_bucket("ada", "photos");
        assert_ne!(first, second);
    }

    #[test]
    fn a_name_belongs_to_one_bucket() {
        let mut om = Namespace::with_users(["ada", "bob"]);
        let id = om.create_bucket("ada", "photos");
        assert_eq!(om.apply(om.bucket("bob", "photos")), Err(CreateBucketRejected::Exists));
        let again = om.apply(om.bucket("ada", "photos")).expect_err("it exists");
        assert!(matches!(again, CreateBucketRejected::OwnedByYou(row) if row.id == id));
        let elsewhere = CreateBucket { location: Some("eu".into()), ..om.bucket("ada", "photos") };
        assert_eq!(om.apply(elsewhere), Err(CreateBucketRejected::Exists));
    }

    #[test]
    fn a_bucket_can_be_created_with_tags() {
        let mut om = Namespace::with_users(["ada"]);
        let tags = |value: &str| {
            Some(BucketTags::new(vec![Tag { key: "team".into(), value: value.into() }]))
        };
        let create = |om: &Namespace, value: &str| CreateBucket {
            tags: tags(value),
            ..om.bucket("ada", "photos")
        };
        let bucket = om.apply(create(&om, "red")).expect("a new bucket").id;
        assert_eq!(
            namespace::bucket_document::<BucketTags>(&om.tables, bucket)
                .expect("memory does not fail"),
            tags("red")
        );
        for value in ["red", "blue"] {
            assert_eq!(om.apply(create(&om, value)), Err(CreateBucketRejected::Exists), "{value}");
        }
        assert!(matches!(
            om.apply(om.bucket("ada", "photos")),
            Err(CreateBucketRejected::OwnedByYou(_))
        ));
        om.check();
    }

    #[test]
    fn the_number_of_buckets_of_an_owner_is_limited() {
        let mut om = Namespace::with_users(["ada"]);
        om.create_bucket("ada", "one");
        let second = CreateBucket { limit: 1, ..om.bucket("ada", "two") };
        assert_eq!(om.apply(second), Err(CreateBucketRejected::TooMany));
    }

    #[test]
    fn bucket_names_are_unique_within_a_volume() {
        let mut om = Namespace::with_users(["ada"]);
        let volume = |name: &str| VolumeName::parse(name).expect("legal");
        om.apply(EnsureUser { volume: Some(volume("crimson")), ..om.account("red") })
            .expect("a new account");
        let of_ada = om.create_bucket("ada", "data");
        let create = CreateBucket { volume: volume("crimson"), ..om.bucket("red", "data") };
        let of_red = om.apply(create).expect("the name is free").id;
        let found = |address: &str, home: &str| {
            let path = BucketAddress::parse(address).expect("legal").within(&volume(home));
            namespace::bucket_by_path(&om.tables, &path).expect("memory").map(|row| row.id)
        };
        assert_eq!((found("data", "s3v"), found("data", "crimson")), (Some(of_ada), Some(of_red)));
        assert_eq!(
            (found("crimson:data", "s3v"), found(":data", "crimson")),
            (Some(of_red), Some(of_ada))
        );
        assert_eq!(found("blue:data", "s3v"), None);
        om.check();
    }
}
