//! Commits a small object together with its bytes.

use minicbor::{Decode, Encode};
use om_types::CommittedBlock;
use tables::WriteTables;
use types::{BlockId, InlineData, LogIndex};

use super::{ApplyResult, CommitKey, CommitKeyRejected, KeyCommitted};
use crate::blocks::FreedBlocks;
use crate::inline;
use crate::rows::{Session, SessionRow};

/// Works like [`CommitKey`], but stores the object's bytes in the namespace ([`inline`]). The name
/// and the bytes are in one log entry, so they become durable with the same sync.
///
/// The write has no session row, because it allocates no blocks. Only the request id prevents a
/// retry from being applied twice.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CommitInline {
    /// Must not list any blocks.
    #[n(0)]
    pub commit: CommitKey,
    #[n(1)]
    pub data: InlineData,
    /// Last log index at which the command may be applied. After that, the result of an earlier
    /// attempt may have been forgotten.
    #[n(2)]
    pub last_index: LogIndex,
}

impl CommitInline {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<KeyCommitted, CommitKeyRejected> {
        let Self { commit, data, last_index } = self;
        if log > last_index {
            return Err(CommitKeyRejected::NoSuchSession.into());
        }
        if !commit.blocks.is_empty() {
            return Err(CommitKeyRejected::ForeignBlock.into());
        }
        let length = data.0.len() as u64;
        let block = (length > 0).then(|| BlockId::inline(log));
        let (Session { bucket, opened, .. }, now) = (commit.session, commit.now);
        let blocks = block.into_iter().collect();
        let session = SessionRow { bucket, opened, blocks, encryption: None, storage: None };
        let blocks = block.into_iter().map(|block| CommittedBlock { block, length }).collect();
        let mut freed = FreedBlocks::default();
        let committed = CommitKey { blocks, ..commit }.link(log, tables, &session, &mut freed)?;
        if let Some(block) = block {
            inline::store(tables, block, data)?;
        }
        freed.write(tables, log, now)?;
        Ok(committed)
    }
}

#[cfg(test)]
mod tests {
    use om_types::WriteCondition;
    use types::{BucketId, ObjectId, Precondition};

    use super::*;
    use crate::inline::OnDamage;
    use crate::invariants;
    use crate::tables::INLINE_DATA;
    use crate::testing::{Namespace, copy_of};

    fn with_bucket() -> (Namespace, BucketId) {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        (om, bucket)
    }

    fn write_of(om: &Namespace, bucket: BucketId, name: &str, text: &'static str) -> CommitInline {
        let session = Session { object: ObjectId(om.now().0), bucket, opened: om.now() };
        let (commit, data) = (om.commit_of(session, name, []), InlineData(text.into()));
        CommitInline { commit, data, last_index: LogIndex(u64::MAX) }
    }

    fn write(om: &mut Namespace, bucket: BucketId, name: &str, text: &'static str) {
        om.apply(write_of(om, bucket, name, text)).expect("a good commit");
    }

    fn read(om: &Namespace, bucket: BucketId, name: &str) -> InlineData {
        let piece = om.current(bucket, name).expect("it exists").body.pieces[0];
        inline::read(&om.tables, piece.block, piece.length, OnDamage::Stop).expect("it is stored")
    }

    fn count(om: &Namespace) -> u64 {
        om.check();
        inline::count(&om.tables).expect("memory")
    }

    #[test]
    fn one_entry_stores_the_name_and_the_bytes() {
        let (mut om, bucket) = with_bucket();
        write(&mut om, bucket, "note", "hello");
        assert_eq!(read(&om, bucket, "note").0, "hello");
        assert_eq!(count(&om), 1);
    }

    #[test]
    fn replacing_an_object_frees_its_bytes_wherever_they_are() {
        let (mut om, bucket) = with_bucket();
        om.write(bucket, "note", [(1, 10)]);
        write(&mut om, bucket, "note", "first");
        write(&mut om, bucket, "note", "second");
        assert_eq!(count(&om), 1);
        write(&mut om, bucket, "note", "");
        assert_eq!(count(&om), 0);
        assert_eq!(om.deleted_blocks(), [1]);
    }

    #[test]
    fn the_bytes_stay_until_the_last_copy_is_deleted() {
        let (mut om, bucket) = with_bucket();
        write(&mut om, bucket, "note", "hello");
        om.apply(copy_of(bucket, "note", "copy")).expect("a good copy");
        om.delete(bucket, "note");
        assert_eq!(read(&om, bucket, "copy").0, "hello");
        om.delete(bucket, "copy");
        assert_eq!(count(&om), 0);
    }

    #[test]
    fn a_rejected_commit_stores_nothing() {
        let (mut om, bucket) = with_bucket();
        write(&mut om, bucket, "note", "first");
        let mut second = write_of(&om, bucket, "note", "second");
        second.commit.condition = WriteCondition::IfAbsent;
        let failed = CommitKeyRejected::PreconditionFailed(Some(Precondition::IfNoneMatch));
        assert_eq!(om.apply(second), Err(failed));
        assert_eq!(count(&om), 1);
    }

    #[test]
    fn a_retry_that_is_too_late_to_be_recognized_changes_nothing() {
        let (mut om, bucket) = with_bucket();
        let retry = write_of(&om, bucket, "note", "first");
        write(&mut om, bucket, "note", "second");
        let retry = CommitInline { last_index: LogIndex(2), ..retry };
        assert_eq!(om.apply(retry), Err(CommitKeyRejected::NoSuchSession));
        assert_eq!(read(&om, bucket, "note").0, "second");
    }

    #[test]
    fn a_commit_cannot_claim_the_bytes_of_another_object() {
        let (mut om, bucket) = with_bucket();
        write(&mut om, bucket, "secret", "hello");
        let block = om.current(bucket, "secret").expect("it exists").body.pieces[0].block;
        let mut theft = write_of(&om, bucket, "note", "");
        theft.commit.blocks.push(CommittedBlock { block, length: 5 });
        assert_eq!(om.apply(theft.clone()), Err(CommitKeyRejected::ForeignBlock));
        let theft = CommitKey { session: om.open(bucket, []), ..theft.commit };
        assert_eq!(om.apply(theft), Err(CommitKeyRejected::ForeignBlock));
    }

    #[test]
    fn a_name_without_its_bytes_violates_an_invariant() {
        let (mut om, bucket) = with_bucket();
        write(&mut om, bucket, "note", "hello");
        let block = om.current(bucket, "note").expect("it exists").body.pieces[0].block;
        om.tables.delete(INLINE_DATA, &block.local.to_be_bytes());
        assert!(inline::read(&om.tables, block, 5, OnDamage::Stop).is_err());
        assert!(!invariants::violations(&om.tables).expect("memory").is_empty());
    }
}
