//! Transitions an object to another storage class by moving its data to new blocks.

use minicbor::{Decode, Encode};
use om_types::CommittedBlock;
use tables::WriteTables;
use types::{LogIndex, ObjectId, Timestamp};

use super::ApplyResult;
use super::move_versions::VersionMove;
use super::shared::{SessionEnd, end_session, sort_blocks};
use crate::blocks::FreedBlocks;
use crate::namespace;
use crate::rows::{Sequence, Session, SessionRow};
use crate::sizes;

/// Atomically replaces the blocks of a version with new ones that contain the same stored bytes,
/// and changes its storage class. All other properties stay the same, including the object id, so
/// reads in progress can continue.
///
/// The session ends even if the move is rejected: its blocks are freed immediately.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct MoveBytes {
    #[n(0)]
    pub session: Session,
    /// Index of the log entry that set the lifecycle rules for this move.
    #[n(1)]
    pub rules: LogIndex,
    #[n(2)]
    pub planned: VersionMove,
    /// Object from which the bytes were read.
    #[n(3)]
    pub object: ObjectId,
    #[n(4)]
    pub blocks: Vec<CommittedBlock>,
    #[n(5)]
    pub now: Timestamp,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum MoveBytesRejected {
    #[n(0)]
    NoSuchSession,
    /// The version was changed or deleted, or the lifecycle rules have changed.
    #[n(1)]
    NotAsPlanned,
    #[n(2)]
    ForeignBlock,
}

impl MoveBytes {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<(), MoveBytesRejected> {
        let end = SessionEnd::new(self.session, &self.blocks, log, self.now);
        end_session(tables, end, MoveBytesRejected::NoSuchSession, |tables, session, freed| {
            self.swap(log, tables, session, freed)
        })
    }

    /// Replaces the blocks. Changes nothing if the move is rejected.
    fn swap(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
        session: &SessionRow,
        freed: &mut FreedBlocks,
    ) -> ApplyResult<(), MoveBytesRejected> {
        let bucket = namespace::bucket(tables, self.session.bucket)?;
        let bucket = bucket
            .filter(|bucket| bucket.lifecycle == Some(self.rules))
            .ok_or(MoveBytesRejected::NotAsPlanned)?;
        let found = self.planned.find(tables, bucket.id)?;
        let mut row = found
            .filter(|row| row.head.object == self.object)
            .ok_or(MoveBytesRejected::NotAsPlanned)?;
        // The new blocks must match the planned storage class and contain the same number of bytes
        // as the old ones.
        let is_kept_so = session.storage.as_ref().is_some_and(|storage| {
            storage.replication == self.planned.replication && storage.class == self.planned.class
        });
        let stored = sizes::total(&row.body.pieces);
        let sorted = sort_blocks(session, &self.blocks)
            .filter(|sorted| is_kept_so && sorted.stored == stored);
        let sorted = sorted.ok_or(MoveBytesRejected::ForeignBlock)?;
        let was_right = sizes::object_mismatch(&row).is_none();
        let replaced = std::mem::replace(&mut row.body.pieces, sorted.pieces);
        sizes::assert_kept(was_right, sizes::object_mismatch(&row));
        freed.drop_pieces(tables, replaced)?;
        freed.free_allocated(sorted.unused);
        self.planned.put(tables, &bucket, row, Some((self.now, Sequence::new(log, 0))))?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::{CopyKey, VersionPlace};
    use crate::rows::Storage;
    use crate::testing::{Namespace, block, copy_of, key, lifecycle_rule};
    use crate::{OpenSession, VersioningStatus};
    use types::{BucketId, Replication};

    fn bucket() -> (Namespace, BucketId) {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.set_lifecycle(bucket, [lifecycle_rule("")]);
        (om, bucket)
    }

    /// Writes `cat` to new blocks with a different replication type, and returns the command that
    /// moves it there.
    fn move_of<const N: usize>(
        om: &mut Namespace,
        bucket: BucketId,
        blocks: [(u64, u64); N],
    ) -> MoveBytes {
        let row = om.current(bucket, "cat").expect("it exists");
        let session = Session { object: ObjectId(1 << 40 | blocks[0].0), bucket, opened: om.now() };
        let storage = Storage { class: "COLD".into(), replication: Replication::Three };
        let handed_out = blocks.map(|(local, _)| block(local)).to_vec();
        om.apply(OpenSession {
            session,
            blocks: handed_out,
            encryption: None,
            storage: Some(storage),
        })
        .expect("never rejected");
        let rules = namespace::bucket(&om.tables, bucket)
            .expect("memory")
            .and_then(|row| row.lifecycle)
            .expect("rules");
        let planned = VersionMove {
            key: key("cat"),
            sequence: row.head.sequence,
            place: VersionPlace::Current,
            class: "COLD".into(),
            replication: Replication::Three,
            tags: None,
        };
        let blocks = blocks
            .iter()
            .map(|(local, length)| CommittedBlock { block: block(*local), length: *length })
            .collect();
        MoveBytes { session, rules, planned, object: row.head.object, blocks, now: om.now() }
    }

    fn blocks_of(om: &Namespace, bucket: BucketId) -> Vec<u64> {
        om.current(bucket, "cat")
            .expect("it exists")
            .body
            .pieces
            .iter()
            .map(|piece| piece.block.local)
            .collect()
    }

    #[test]
    fn a_move_replaces_the_blocks_and_frees_the_old_ones_in_the_same_entry() {
        let (mut om, bucket) = bucket();
        om.write(bucket, "cat", [(1, 10), (2, 5)]);
        let before = om.current(bucket, "cat").expect("it exists");
        let moving = move_of(&mut om, bucket, [(8, 15), (9, 0)]);
        om.apply(moving.clone()).expect("the object is unchanged");
        om.check();
        let after = om.current(bucket, "cat").expect("it exists");
        assert_eq!(
            (after.head.storage_class.as_deref(), after.body.replication),
            (Some("COLD"), Some(Replication::Three))
        );
        assert_eq!(
            (after.head.object, after.head.etag, after.head.modified),
            (before.head.object, before.head.etag, before.head.modified)
        );
        assert_eq!((blocks_of(&om, bucket), om.deleted_blocks()), (vec![8], vec![1, 2, 9]));
        assert_eq!(om.apply(moving), Err(MoveBytesRejected::NoSuchSession));
    }

    #[test]
    fn an_object_that_was_written_meanwhile_stays_and_the_new_blocks_are_freed() {
        let (mut om, bucket) = bucket();
        om.write(bucket, "cat", [(1, 10)]);
        let moving = move_of(&mut om, bucket, [(8, 10)]);
        om.write(bucket, "cat", [(2, 10)]);
        assert_eq!(om.apply(moving), Err(MoveBytesRejected::NotAsPlanned));
        assert_eq!((blocks_of(&om, bucket), om.deleted_blocks()), (vec![2], vec![1, 8]));
        om.check();
    }

    #[test]
    fn a_move_with_missing_bytes_is_rejected() {
        let (mut om, bucket) = bucket();
        om.write(bucket, "cat", [(1, 10)]);
        let short = move_of(&mut om, bucket, [(8, 9)]);
        assert_eq!(om.apply(short), Err(MoveBytesRejected::ForeignBlock));
        assert_eq!((blocks_of(&om, bucket), om.deleted_blocks()), (vec![1], vec![8]));
        om.check();
    }

    #[test]
    fn a_move_is_rejected_if_the_rules_or_the_storage_class_changed() {
        let (mut om, bucket) = bucket();
        om.write(bucket, "cat", [(1, 10)]);
        let mut elsewhere = move_of(&mut om, bucket, [(7, 10)]);
        elsewhere.planned.class = "OTHER".into();
        assert_eq!(om.apply(elsewhere), Err(MoveBytesRejected::ForeignBlock));
        let moving = move_of(&mut om, bucket, [(8, 10)]);
        om.set_lifecycle(bucket, [lifecycle_rule("other/")]);
        assert_eq!(om.apply(moving), Err(MoveBytesRejected::NotAsPlanned));
        assert_eq!((blocks_of(&om, bucket), om.deleted_blocks()), (vec![1], vec![7, 8]));
        om.check();
    }

    #[test]
    fn a_copy_that_shares_the_blocks_keeps_them() {
        let (mut om, bucket) = bucket();
        om.set_versioning(bucket, VersioningStatus::Enabled);
        om.write(bucket, "cat", [(1, 10)]);
        let copy =
            CopyKey { object: ObjectId(1 << 41), now: om.now(), ..copy_of(bucket, "cat", "dog") };
        om.apply(copy.clone()).expect("it exists");
        let moving = move_of(&mut om, bucket, [(8, 10)]);
        om.apply(moving).expect("the object is unchanged");
        assert_eq!(om.deleted_blocks(), []);
        om.check();
        // The two objects now have different replication configs.
        assert_eq!(om.apply(copy), Err(crate::CopyKeyRejected::NeedsBytes));
        om.check();
    }
}
