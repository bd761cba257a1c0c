//! Deletes several keys. Each deletion succeeds or fails independently.

use minicbor::{Decode, Encode};
use om_types::{DeletedKey, KeyDeletion};
use tables::WriteTables;
use types::{BucketId, LogIndex, Timestamp};

use super::ApplyResult;
use super::delete_key::{DeleteKeyRejected, DeletionContext, delete_one};
use super::rejections::existing_bucket;
use crate::apply_result::outcome;
use crate::blocks::FreedBlocks;
use crate::replace_limit::ReplaceLimit;
use crate::rows::{Origin, Sequence, UserId};

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DeleteKeys {
    #[n(0)]
    pub bucket: BucketId,
    #[n(1)]
    pub deletions: Vec<KeyDeletion>,
    #[n(2)]
    pub now: Timestamp,
    /// Owner of the delete markers. `None` means the owner of the bucket.
    #[n(3)]
    pub owner: Option<UserId>,
    /// Request origin reported in event notifications. `None` if the bucket has no notifications.
    #[n(4)]
    pub origin: Option<Origin>,
    /// Lower bound on the current time (see [`crate::clock`]). Locks that expire after this time
    /// block the deletion. `None` means `now`.
    #[n(5)]
    pub certain: Option<Timestamp>,
    /// For each deletion, the only account whose objects it may delete. `None` allows the deletion
    /// of any object.
    #[n(6)]
    pub replace_limits: Option<Vec<Option<ReplaceLimit>>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum DeleteKeysRejected {
    #[n(0)]
    NoSuchBucket,
}

impl DeleteKeys {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<Vec<Result<DeletedKey, DeleteKeyRejected>>, DeleteKeysRejected> {
        let bucket = existing_bucket(tables, self.bucket)?;
        let mut freed = FreedBlocks::default();
        let mut outcomes = Vec::with_capacity(self.deletions.len());
        let (owner, origin) = (self.owner.as_ref().unwrap_or(&bucket.owner), self.origin.as_ref());
        let certain = self.certain.unwrap_or(self.now);
        let entry = DeletionContext { bucket: &bucket, now: self.now, certain, owner, origin };
        let limits = self.replace_limits.unwrap_or_default();
        let limits = limits.iter().map(Option::as_ref).chain(std::iter::repeat(None));
        // Ignore deletions beyond the limit. Only a leader running another release could propose
        // that many. That leader gets fewer results than it expects, and reports an error.
        let mut deletions: Vec<_> =
            (0..Sequence::PER_ENTRY).zip(self.deletions.iter().zip(limits)).collect();
        if bucket.id.is_file_system() {
            // In a request, a directory usually comes before its contents. Delete the contents
            // first, so that the directory is empty when it is deleted.
            deletions.sort_by(|(_, (one, _)), (_, (other, _))| other.key.cmp(&one.key));
        }
        for (ordinal, limited) in deletions {
            let sequence = Sequence::new(log, ordinal);
            let deleted = outcome(delete_one(tables, &entry, sequence, limited, &mut freed))?;
            outcomes.push((ordinal, deleted));
        }
        freed.write(tables, log, self.now)?;
        outcomes.sort_by_key(|(ordinal, _)| *ordinal);
        Ok(outcomes.into_iter().map(|(_, deleted)| deleted).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{self, Namespace, etag};
    use crate::{VersioningStatus, WriteCondition};
    use types::Precondition;

    #[test]
    fn a_rejected_deletion_does_not_affect_the_others() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        for (name, block) in [("a", 1), ("b", 2)] {
            om.write(bucket, name, [(block, 10)]);
        }
        let deletion = |name, condition| KeyDeletion { condition, ..testing::deletion(name, None) };
        let deletions = vec![
            deletion("a", WriteCondition::IfMatch(etag(9))),
            deletion("b", WriteCondition::Always),
            deletion("b", WriteCondition::Always),
            deletion("absent", WriteCondition::Always),
        ];
        let outcomes = om
            .apply(DeleteKeys {
                origin: None,
                bucket,
                deletions,
                now: Timestamp(5),
                owner: None,
                certain: None,
                replace_limits: None,
            })
            .expect("the bucket exists");
        let gone = Ok(DeletedKey::default());
        let refused = Err(DeleteKeyRejected::PreconditionFailed(Some(Precondition::IfMatch)));
        assert_eq!(outcomes, [refused, gone.clone(), gone.clone(), gone]);
        assert_eq!(om.deleted_blocks(), [2]);
        om.check();
    }

    #[test]
    fn a_list_that_is_too_long_does_not_stop_the_members() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.set_versioning(bucket, VersioningStatus::Enabled);
        let delete = DeleteKeys {
            origin: None,
            bucket,
            deletions: vec![testing::deletion("a", None); 1_100],
            now: Timestamp(5),
            owner: None,
            certain: None,
            replace_limits: None,
        };
        assert_eq!(om.apply(delete).expect("the bucket exists").len(), 1_024);
        om.delete(bucket, "a");
        om.check();
    }
}
