//! Applies lifecycle transitions that change a version's storage class without moving its blocks.

use minicbor::{Decode, Encode};
use tables::{ReadTables, StorageFault, WriteTables};
use types::{BucketId, LogIndex, ObjectKey, Replication, Timestamp};

use super::{ApplyResult, Never};
use crate::namespace;
use crate::notifications::{Event, note};
use crate::paths;
use crate::rows::{
    self, BucketRow, EventKind, KeyRow, ObjectProperties, Sequence, VersionRow, version_key,
};
use crate::tables::VERSIONS;

/// A planned storage class transition for one version.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct VersionMove {
    #[n(0)]
    pub key: ObjectKey,
    #[n(1)]
    pub sequence: Sequence,
    #[n(2)]
    pub place: VersionPlace,
    #[n(3)]
    pub class: String,
    /// Replication config of the target storage class.
    #[n(4)]
    pub replication: Replication,
    /// Tags the rules were evaluated against. `None` if no rule filters on tags.
    #[n(5)]
    pub tags: Option<Vec<(String, String)>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(index_only)]
pub enum VersionPlace {
    #[n(0)]
    Current,
    #[n(1)]
    Noncurrent,
}

/// Changes the storage class of versions whose blocks can stay in place. Skips versions that have
/// changed since the move was planned, and does nothing if the rules have changed. Returns the
/// number of moved versions.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct MoveVersions {
    #[n(0)]
    pub bucket: BucketId,
    /// Index of the log entry that set the lifecycle rules.
    #[n(1)]
    pub rules: LogIndex,
    #[n(2)]
    pub moves: Vec<VersionMove>,
    /// Timestamp for event notifications. `None` if the log entry was written by a release without
    /// these events.
    #[n(3)]
    pub now: Option<Timestamp>,
}

impl VersionMove {
    /// Returns the version, or `None` if it has been changed, replaced or deleted since the move
    /// was planned. Every write and append changes the sequence number.
    pub fn find(
        &self,
        tables: &dyn ReadTables,
        bucket: BucketId,
    ) -> Result<Option<KeyRow>, StorageFault> {
        let row = match self.place {
            VersionPlace::Current => namespace::current(tables, bucket, &self.key)?
                .filter(|row| row.head.sequence == self.sequence),
            VersionPlace::Noncurrent => {
                match rows::get(tables, VERSIONS, &version_key(bucket, &self.key, self.sequence))? {
                    Some(VersionRow::Object(row)) => Some(row),
                    Some(VersionRow::Marker(_)) | None => None,
                }
            }
        };
        Ok(row
            .filter(|row| self.tags.as_ref().is_none_or(|tags| *tags == row.body.attributes.tags)))
    }

    /// Stores the version that [`Self::find`] returned, with its new storage class. `event`
    /// contains the time and the sequence number of the event notification, or `None` to create no
    /// notification.
    pub(super) fn put(
        self,
        tables: &mut dyn WriteTables,
        bucket: &BucketRow,
        mut row: KeyRow,
        event: Option<(Timestamp, Sequence)>,
    ) -> Result<(), StorageFault> {
        if let Some((at, sequence)) = event {
            let (size, etag, version) =
                (Some(row.head.size), Some(row.head.etag), row.head.unique_version());
            let moved = Event {
                size,
                etag,
                version,
                class: Some(&self.class),
                ..Event::new(EventKind::Moved, &self.key, at)
            };
            note(tables, bucket, moved, sequence, None)?;
        }
        row.set_properties(ObjectProperties {
            storage_class: Some(self.class),
            replication: Some(self.replication),
            ..row.properties()
        });
        match self.place {
            VersionPlace::Current => paths::rewrite(tables, bucket.id, &self.key, &row)?,
            VersionPlace::Noncurrent => {
                rows::put(
                    tables,
                    VERSIONS,
                    &version_key(bucket.id, &self.key, self.sequence),
                    &VersionRow::Object(row),
                );
            }
        }
        Ok(())
    }
}

impl MoveVersions {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<u32, Never> {
        let bucket = namespace::bucket(tables, self.bucket)?;
        let Some(bucket) = bucket.filter(|bucket| bucket.lifecycle == Some(self.rules)) else {
            return Ok(0);
        };
        let mut moved = 0;
        // Ignore versions beyond the limit. The lifecycle service will find them again.
        for (ordinal, planned) in (0..Sequence::PER_ENTRY).zip(self.moves) {
            let Some(row) = planned.find(tables, bucket.id)? else { continue };
            let stays = row.body.pieces.is_empty()
                || row.body.replication.unwrap_or(bucket.replication) == planned.replication;
            if stays {
                planned.put(
                    tables,
                    &bucket,
                    row,
                    self.now.map(|now| (now, Sequence::new(log, ordinal))),
                )?;
                moved += 1;
            }
        }
        Ok(moved)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Namespace, key, lifecycle_rule};
    use crate::{UpdateVersion, VersionChange, VersioningStatus};
    use types::Timestamp;

    fn planned(om: &Namespace, bucket: BucketId, replication: Replication) -> VersionMove {
        let sequence = om.current(bucket, "cat").expect("it exists").head.sequence;
        VersionMove {
            key: key("cat"),
            sequence,
            place: VersionPlace::Current,
            class: "COLD".into(),
            replication,
            tags: None,
        }
    }

    fn apply(om: &mut Namespace, bucket: BucketId, planned: VersionMove) -> u32 {
        let rules = namespace::bucket(&om.tables, bucket)
            .expect("memory")
            .and_then(|row| row.lifecycle)
            .expect("rules");
        let moved = om
            .apply(MoveVersions { bucket, rules, moves: vec![planned], now: Some(om.now()) })
            .expect("never rejected");
        om.check();
        moved
    }

    fn class(om: &Namespace, bucket: BucketId) -> Option<String> {
        om.current(bucket, "cat").expect("it exists").head.storage_class
    }

    fn bucket() -> (Namespace, BucketId) {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.set_lifecycle(bucket, [lifecycle_rule("")]);
        (om, bucket)
    }

    #[test]
    fn a_move_without_new_blocks_changes_only_the_storage_class() {
        let (mut om, bucket) = bucket();
        om.write(bucket, "cat", [(1, 10)]);
        let before = om.current(bucket, "cat").expect("it exists");
        let to = planned(&om, bucket, Replication::One);
        assert_eq!(apply(&mut om, bucket, to), 1);
        let mut after = om.current(bucket, "cat").expect("it exists");
        assert_eq!(after.head.storage_class.take().as_deref(), Some("COLD"));
        after.body.replication = None;
        assert_eq!(after, before);
        assert_eq!(om.deleted_blocks(), []);
    }

    #[test]
    fn a_version_stays_if_the_new_class_needs_other_blocks() {
        let (mut om, bucket) = bucket();
        om.write(bucket, "cat", [(1, 10)]);
        let to = planned(&om, bucket, Replication::Three);
        assert_eq!(apply(&mut om, bucket, to), 0);
        om.write(bucket, "cat", []);
        let empty = planned(&om, bucket, Replication::Three);
        assert_eq!(apply(&mut om, bucket, empty), 1);
        assert_eq!(class(&om, bucket).as_deref(), Some("COLD"));
    }

    #[test]
    fn a_version_stays_if_it_or_the_rules_have_changed() {
        let (mut om, bucket) = bucket();
        om.write(bucket, "cat", [(1, 10)]);
        let old = planned(&om, bucket, Replication::One);
        om.write(bucket, "cat", [(2, 10)]);
        assert_eq!(apply(&mut om, bucket, old), 0);
        let untagged =
            VersionMove { tags: Some(Vec::new()), ..planned(&om, bucket, Replication::One) };
        let change = VersionChange::Tags(vec![("k".into(), "v".into())]);
        om.apply(UpdateVersion {
            origin: None,
            authorized: None,
            bucket,
            key: key("cat"),
            version: None,
            change,
            now: Timestamp(1),
        })
        .expect("it exists");
        assert_eq!(apply(&mut om, bucket, untagged), 0);
        let good = planned(&om, bucket, Replication::One);
        assert_eq!(
            om.apply(MoveVersions { bucket, rules: LogIndex(1), moves: vec![good], now: None }),
            Ok(0)
        );
        assert_eq!(class(&om, bucket), None);
    }

    #[test]
    fn a_version_is_moved_only_where_it_was_planned_to_be() {
        let (mut om, bucket) = bucket();
        om.set_versioning(bucket, VersioningStatus::Enabled);
        om.write(bucket, "cat", [(1, 10)]);
        let as_current = planned(&om, bucket, Replication::One);
        om.write(bucket, "cat", [(2, 10)]);
        assert_eq!(apply(&mut om, bucket, as_current.clone()), 0);
        assert_eq!(
            apply(&mut om, bucket, VersionMove { place: VersionPlace::Noncurrent, ..as_current }),
            1
        );
        assert_eq!(class(&om, bucket), None);
    }
}
