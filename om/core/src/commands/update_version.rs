//! Updates a version's metadata without touching its data.

use minicbor::{Decode, Encode};
use tables::WriteTables;
use types::{Acl, BucketId, Bypass, LogIndex, ObjectKey, Retention, Timestamp, VersionId};

use super::ApplyResult;
use super::rejections::existing_bucket;
use crate::authorized_snapshot::{AuthorizedSnapshot, has_changed};
use crate::namespace::{self, Missing};
use crate::notifications::{Event, note};
use crate::rows::{EventKind, Origin, Sequence};

use crate::versions;

/// Changes one property of a version. All other properties, such as the ETag, stay the same.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct UpdateVersion {
    #[n(0)]
    pub bucket: BucketId,
    #[n(1)]
    pub key: ObjectKey,
    /// `None` means the current version.
    #[n(2)]
    pub version: Option<VersionId>,
    #[n(3)]
    pub change: VersionChange,
    /// Time of the change. A retention that ends after this time cannot be shortened. If the
    /// command changes a retention, this is the earliest possible current time (see
    /// [`crate::clock`]), so that a fast clock cannot end the retention too early.
    #[n(4)]
    pub now: Timestamp,
    /// Request origin reported in event notifications. `None` if the bucket has no notifications.
    #[n(5)]
    pub origin: Option<Origin>,
    #[n(6)]
    pub authorized: Option<Box<AuthorizedSnapshot>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum VersionChange {
    #[n(0)]
    Tags(#[n(0)] Vec<(String, String)>),
    #[n(1)]
    Retention(#[n(0)] Option<Retention>, #[n(1)] Bypass),
    #[n(2)]
    LegalHold(#[n(0)] bool),
    #[n(3)]
    Acl(#[n(0)] Option<Acl>),
    /// Sets the modification time.
    #[n(4)]
    Modified(#[n(0)] Timestamp),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum UpdateVersionRejected {
    #[n(0)]
    NoSuchBucket,
    #[n(1)]
    NoSuchKey,
    #[n(2)]
    NoSuchVersion,
    #[n(3)]
    DeleteMarker(#[n(0)] VersionId),
    /// Object lock is not enabled for the bucket.
    #[n(4)]
    NoObjectLock,
    /// The current retention cannot be shortened or removed.
    #[n(5)]
    Locked,
    /// The version changed after authorization.
    #[n(6)]
    Changed,
}

impl From<Missing> for UpdateVersionRejected {
    fn from(missing: Missing) -> Self {
        match missing {
            Missing::Key => Self::NoSuchKey,
            Missing::Version => Self::NoSuchVersion,
            Missing::DeleteMarker(version) => Self::DeleteMarker(version),
        }
    }
}

impl UpdateVersion {
    /// Returns the id of the changed version. `None` if versioning was never enabled.
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<Option<VersionId>, UpdateVersionRejected> {
        let bucket = existing_bucket(tables, self.bucket)?;
        let needs_lock =
            matches!(self.change, VersionChange::Retention(..) | VersionChange::LegalHold(_));
        if needs_lock && bucket.object_lock.is_none() {
            return Err(UpdateVersionRejected::NoObjectLock.into());
        }
        let found = namespace::version(tables, bucket.id, &self.key, self.version)?;
        if has_changed(self.authorized.as_deref(), found.as_ref().ok()) {
            return Err(UpdateVersionRejected::Changed.into());
        }
        let mut row = found?;
        let kind = match &self.change {
            VersionChange::Tags(tags) if tags.is_empty() => Some(EventKind::DeleteTags),
            VersionChange::Tags(_) => Some(EventKind::PutTags),
            VersionChange::Acl(_) => Some(EventKind::PutAcl),
            VersionChange::Retention(..)
            | VersionChange::LegalHold(_)
            | VersionChange::Modified(_) => None,
        };
        match self.change {
            VersionChange::Tags(tags) => row.body.attributes.tags = tags,
            VersionChange::Retention(next, bypass) => {
                let lock = row.head.lock.get_or_insert_default();
                if lock
                    .retention
                    .is_some_and(|retention| !retention.allows_change_to(next, self.now, bypass))
                {
                    return Err(UpdateVersionRejected::Locked.into());
                }
                lock.retention = next;
            }
            VersionChange::Acl(acl) => row.body.acl = acl,
            VersionChange::Modified(time) => row.head.modified = time,
            VersionChange::LegalHold(hold) => {
                row.head.lock.get_or_insert_default().legal_hold = Some(hold)
            }
        }
        let version = row.head.shown_version(bucket.versioning);
        if let Some(kind) = kind {
            let event = Event {
                etag: Some(row.head.etag),
                version: row.head.unique_version(),
                ..Event::new(kind, &self.key, self.now)
            };
            note(tables, &bucket, event, Sequence::new(log, 0), self.origin.as_ref())?;
        }
        versions::rewrite(tables, bucket.id, &self.key, row)?;
        Ok(version)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::VersioningStatus;
    use crate::testing::{Namespace, key};
    use types::RetentionMode;

    fn tags(value: &str) -> VersionChange {
        VersionChange::Tags(vec![("k".into(), value.into())])
    }

    fn update(
        bucket: BucketId,
        version: Option<VersionId>,
        change: VersionChange,
    ) -> UpdateVersion {
        UpdateVersion {
            origin: None,
            authorized: None,
            bucket,
            key: key("cat"),
            version,
            change,
            now: Timestamp(100),
        }
    }

    #[test]
    fn tags_change_on_the_version_that_is_named_and_nothing_else_does() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.set_versioning(bucket, VersioningStatus::Enabled);
        let old = om.write(bucket, "cat", [(1, 10)]).version;
        let new = om.write(bucket, "cat", [(2, 20)]).version;
        assert_eq!(om.apply(update(bucket, old, tags("old"))), Ok(old));
        assert_eq!(om.apply(update(bucket, None, tags("new"))), Ok(new));
        om.check();
        for (version, value, size) in [(old, "old", 10), (new, "new", 20)] {
            let row = namespace::version(&om.tables, bucket, &key("cat"), version)
                .expect("memory")
                .expect("it exists");
            assert_eq!(row.body.attributes.tags, [("k".to_owned(), value.to_owned())]);
            assert_eq!(row.head.size, size);
        }
        om.delete(bucket, "cat");
        let outcome = om.apply(update(bucket, None, tags("none")));
        assert!(matches!(outcome, Err(UpdateVersionRejected::DeleteMarker(_))), "{outcome:?}");
        let unknown = om.apply(update(bucket, Some(VersionId(1)), tags("none")));
        assert_eq!(unknown, Err(UpdateVersionRejected::NoSuchVersion));
    }

    #[test]
    fn a_retention_requires_object_lock_and_can_be_shortened_only_with_a_bypass() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.set_versioning(bucket, VersioningStatus::Enabled);
        om.write(bucket, "cat", [(1, 10)]);
        let retention = |seconds| {
            Some(Retention { mode: RetentionMode::Governance, until: Timestamp(seconds) })
        };
        let retain = |seconds, bypass| {
            update(bucket, None, VersionChange::Retention(retention(seconds), bypass))
        };
        assert_eq!(om.apply(retain(500, Bypass::No)), Err(UpdateVersionRejected::NoObjectLock));
        om.set_bucket_lock(bucket, None);
        assert!(om.apply(retain(500, Bypass::No)).is_ok());
        assert_eq!(om.apply(retain(400, Bypass::No)), Err(UpdateVersionRejected::Locked));
        assert!(om.apply(retain(400, Bypass::Governance)).is_ok());
        assert!(om.apply(update(bucket, None, VersionChange::LegalHold(true))).is_ok());
        let lock = om.current(bucket, "cat").expect("it exists").head.lock.expect("both");
        assert_eq!((lock.retention, lock.legal_hold), (retention(400), Some(true)));
    }
}
