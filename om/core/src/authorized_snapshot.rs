//! Snapshot of an object at the time of authorization.
//!
//! The OM authorizes a request against the current object before it proposes the command. Before
//! the command is applied, another object may replace the current one, or the owner may restrict
//! access to it. The authorization does not cover such changes.

use minicbor::{Decode, Encode};
use types::Acl;

use crate::rows::{KeyRow, NativeAcl, Sequence, Tags};

/// An object's state at the time the request was authorized. A command with a snapshot is rejected
/// if the object has changed since. The OM then authorizes the request again.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum AuthorizedSnapshot {
    #[n(0)]
    Nothing,
    /// All mutable properties that authorization depends on. The sequence number changes whenever
    /// the object's bytes change.
    #[n(1)]
    Object {
        #[n(0)]
        sequence: Sequence,
        #[n(1)]
        tags: Tags,
        #[n(2)]
        acl: Option<Acl>,
        #[n(3)]
        native_acl: Option<NativeAcl>,
    },
}

impl AuthorizedSnapshot {
    pub fn from_row(row: Option<&KeyRow>) -> Self {
        row.map_or(Self::Nothing, |row| Self::Object {
            sequence: row.head.sequence,
            tags: row.body.attributes.tags.clone(),
            acl: row.body.acl.clone(),
            native_acl: row.body.native_acl.clone(),
        })
    }

    fn matches(&self, row: Option<&KeyRow>) -> bool {
        match (self, row) {
            (Self::Nothing, None) => true,
            (Self::Object { sequence, tags, acl, native_acl }, Some(row)) => {
                *sequence == row.head.sequence
                    && *tags == row.body.attributes.tags
                    && *acl == row.body.acl
                    && *native_acl == row.body.native_acl
            }
            (Self::Nothing, Some(_)) | (Self::Object { .. }, None) => false,
        }
    }
}

/// Returns whether the object changed after authorization. `authorized` is `None` if the log entry
/// was written by an earlier release that did not record a snapshot. The result is then `false`.
pub(crate) fn has_changed(authorized: Option<&AuthorizedSnapshot>, row: Option<&KeyRow>) -> bool {
    authorized.is_some_and(|authorized| !authorized.matches(row))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Namespace, copy_of, key};
    use crate::{
        CopyKey, CopyKeyRejected, CopyPart, CopyPartRejected, CopySource, ReadConditions,
        RenameKey, RenameKeyRejected, UpdateVersion, UpdateVersionRejected, VersionChange,
        WriteCondition,
    };
    use types::{BucketId, ObjectId, PartNumber, Timestamp};

    fn source(bucket: BucketId, authorized: AuthorizedSnapshot) -> CopySource {
        CopySource {
            bucket,
            key: key("cat"),
            version: None,
            conditions: ReadConditions::default(),
            authorized: Some(Box::new(authorized)),
        }
    }

    fn copy(bucket: BucketId, authorized: AuthorizedSnapshot) -> CopyKey {
        CopyKey {
            source: source(bucket, authorized),
            now: Timestamp(70_000),
            ..copy_of(bucket, "cat", "copy")
        }
    }

    fn tag(
        bucket: BucketId,
        value: &str,
        authorized: Option<Box<AuthorizedSnapshot>>,
    ) -> UpdateVersion {
        let change = VersionChange::Tags(vec![("class".into(), value.into())]);
        UpdateVersion {
            origin: None,
            authorized,
            bucket,
            key: key("cat"),
            version: None,
            change,
            now: Timestamp(80_000),
        }
    }

    fn rename(bucket: BucketId, authorized: AuthorizedSnapshot) -> RenameKey {
        RenameKey {
            replace_limit: None,
            origin: None,
            authorized: Some(Box::new(authorized)),
            bucket,
            source: key("cat"),
            source_conditions: ReadConditions::default(),
            key: key("renamed"),
            condition: WriteCondition::Always,
            conditions: ReadConditions::default(),
            owner: None,
            now: Timestamp(90_000),
        }
    }

    #[test]
    fn commands_reject_an_object_that_changed_after_authorization() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let at = om.create_upload(bucket, "parts");
        let mut authorized = vec![AuthorizedSnapshot::Nothing];
        om.write(bucket, "cat", [(1, 10)]);
        authorized.push(AuthorizedSnapshot::from_row(om.current(bucket, "cat").as_ref()));
        // A different object with the same key.
        om.write(bucket, "cat", [(2, 10)]);
        authorized.push(AuthorizedSnapshot::from_row(om.current(bucket, "cat").as_ref()));
        // This is the same object with different tags.
        om.apply(tag(bucket, "closed", None)).expect("it exists");
        let before = om.tables.clone();
        for authorized in authorized {
            assert_eq!(om.apply(copy(bucket, authorized.clone())), Err(CopyKeyRejected::Changed));
            let part = CopyPart {
                source: source(bucket, authorized.clone()),
                range: None,
                at: at.clone(),
                part: PartNumber::new(1).expect("legal"),
                object: ObjectId(2 << 40),
                max_size: 1000,
                now: Timestamp(70_000),
            };
            assert_eq!(om.apply(part), Err(CopyPartRejected::Changed));
            assert_eq!(
                om.apply(rename(bucket, authorized.clone())),
                Err(RenameKeyRejected::Changed)
            );
            assert_eq!(
                om.apply(tag(bucket, "open", Some(Box::new(authorized)))),
                Err(UpdateVersionRejected::Changed)
            );
        }
        assert!(om.tables == before);
        let now = AuthorizedSnapshot::from_row(om.current(bucket, "cat").as_ref());
        om.apply(copy(bucket, now.clone())).expect("the object has not changed");
        om.apply(rename(bucket, now)).expect("the object has not changed");
        // The source did not exist when the request was authorized, and it still does not exist.
        // The commands therefore report a missing source, not a changed object.
        assert_eq!(
            om.apply(copy(bucket, AuthorizedSnapshot::Nothing)),
            Err(CopyKeyRejected::NoSuchSourceKey)
        );
        assert_eq!(
            om.apply(rename(bucket, AuthorizedSnapshot::Nothing)),
            Err(RenameKeyRejected::NoSuchSource)
        );
        om.check();
    }
}
