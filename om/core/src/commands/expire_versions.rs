//! Expires versions according to lifecycle rules.

use minicbor::{Decode, Encode};
use tables::{ReadTables, StorageFault, WriteTables};
use types::{BucketId, Bypass, LogIndex, ObjectKey, Timestamp, VersionId};

use super::{ApplyResult, Never};
use crate::blocks::FreedBlocks;
use crate::namespace;
use crate::notifications::{Event, note};
use crate::paths;
use crate::rows::{
    self, BucketRow, EventKind, KeyRow, Sequence, VersionRow, Versioning, version_key,
};
use crate::tables::VERSIONS;
use crate::versions;

/// Expires versions. Skips versions that are locked, and versions that have changed since the
/// expiration was planned, for example because they have new tags. Does nothing if the lifecycle
/// rules have changed.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ExpireVersions {
    #[n(0)]
    pub bucket: BucketId,
    /// Index of the log entry that set the lifecycle rules.
    #[n(1)]
    pub rules: LogIndex,
    /// Versions to expire, ordered newest first within each key.
    #[n(2)]
    pub ends: Vec<PlannedExpiration>,
    #[n(3)]
    pub now: Timestamp,
    /// Lower bound on the current time (see [`crate::clock`]). Locks that expire later are still in
    /// force. `None` means `now`.
    #[n(4)]
    pub certain: Option<Timestamp>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PlannedExpiration {
    #[n(0)]
    pub key: ObjectKey,
    #[n(1)]
    pub sequence: Sequence,
    #[n(2)]
    pub how: VersionExpiry,
    /// Tags the rules were evaluated against. `None` if no rule filters on tags.
    #[n(3)]
    pub tags: Option<Vec<(String, String)>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum VersionExpiry {
    /// Expires the current version, as if it were deleted without a version id.
    #[n(0)]
    Current,
    /// Permanently deletes a noncurrent version if the key has at least `newer` more recent
    /// noncurrent versions, not counting delete markers.
    #[n(1)]
    Noncurrent {
        #[n(0)]
        newer: u32,
    },
    /// Removes a delete marker that is its key's only remaining version.
    #[n(2)]
    LoneMarker,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
pub struct VersionsExpired {
    #[n(0)]
    pub current: u32,
    #[n(1)]
    pub noncurrent: u32,
    #[n(2)]
    pub markers: u32,
}

impl ExpireVersions {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<VersionsExpired, Never> {
        let mut expired = VersionsExpired::default();
        let bucket = namespace::bucket(tables, self.bucket)?;
        let Some(bucket) = bucket.filter(|bucket| bucket.lifecycle == Some(self.rules)) else {
            return Ok(expired);
        };
        let mut freed = FreedBlocks::default();
        let (now, certain) = (self.now, self.certain.unwrap_or(self.now));
        let mut entry = ExpiryContext {
            bucket: &bucket,
            now,
            certain,
            sequence: Sequence::new(log, 0),
            counted: None,
        };
        // Ignore versions beyond the limit. The lifecycle service will find them again.
        for (ordinal, end) in (0..Sequence::PER_ENTRY).zip(&self.ends) {
            entry.sequence = Sequence::new(log, ordinal);
            let (has_ended, count) = match end.how {
                VersionExpiry::Current => {
                    (entry.end_current(tables, end, &mut freed)?, &mut expired.current)
                }
                VersionExpiry::Noncurrent { newer } => {
                    (entry.end_noncurrent(tables, end, newer, &mut freed)?, &mut expired.noncurrent)
                }
                VersionExpiry::LoneMarker => {
                    (entry.end_lone_marker(tables, end, &mut freed)?, &mut expired.markers)
                }
            };
            *count += u32::from(has_ended);
        }
        freed.write(tables, log, self.now)?;
        Ok(expired)
    }
}

struct ExpiryContext<'a> {
    bucket: &'a BucketRow,
    now: Timestamp,
    /// Lower bound on the current time (see [`crate::clock`]). Locks that expire later are still in
    /// force.
    certain: Timestamp,
    /// Sequence number of the next change.
    sequence: Sequence,
    /// Cached result of [`Self::has_newer`]: a key, one of its versions, and the number of
    /// noncurrent objects that are newer than this version.
    counted: Option<(&'a ObjectKey, Sequence, u32)>,
}

impl<'a> ExpiryContext<'a> {
    fn end_current(
        &self,
        tables: &mut dyn WriteTables,
        end: &PlannedExpiration,
        freed: &mut FreedBlocks,
    ) -> Result<bool, StorageFault> {
        let bucket = self.bucket;
        let current = namespace::current(tables, bucket.id, &end.key)?;
        let Some(row) =
            current.filter(|row| row.head.sequence == end.sequence && end.saw_tags_of(row))
        else {
            return Ok(false);
        };
        let is_only_hidden =
            bucket.versioning == Versioning::Enabled || !row.head.version.is_null();
        if !is_only_hidden && self.locks(&row) {
            return Ok(false);
        }
        if paths::has_contents(tables, bucket.id, &end.key, &row.head)? {
            return Ok(false);
        }
        if bucket.versioning == Versioning::Unversioned {
            versions::remove(tables, bucket.id, &end.key, row.head.version, freed)?;
            self.note(tables, EventKind::Expired, end, None)?;
        } else {
            let marker = (self.sequence, self.now, bucket.owner.clone());
            let version =
                versions::push_marker(tables, bucket, &end.key, Some(row), marker, freed)?;
            self.note(tables, EventKind::ExpiryMarker, end, Some(version))?;
        }
        Ok(true)
    }

    fn end_noncurrent(
        &mut self,
        tables: &mut dyn WriteTables,
        end: &'a PlannedExpiration,
        newer: u32,
        freed: &mut FreedBlocks,
    ) -> Result<bool, StorageFault> {
        let version = match self.noncurrent(tables, end)? {
            Some(VersionRow::Object(row))
                if row.head.noncurrent.is_some() && end.saw_tags_of(&row) && !self.locks(&row) =>
            {
                row.head.version
            }
            Some(VersionRow::Marker(marker)) if marker.noncurrent.is_some() => marker.version,
            Some(_) | None => return Ok(false),
        };
        if !self.has_newer(tables, end, newer)? {
            return Ok(false);
        }
        self.remove(tables, end, version, freed)
    }

    fn remove(
        &self,
        tables: &mut dyn WriteTables,
        end: &PlannedExpiration,
        version: VersionId,
        freed: &mut FreedBlocks,
    ) -> Result<bool, StorageFault> {
        let is_gone = versions::remove(tables, self.bucket.id, &end.key, version, freed)?.is_some();
        if is_gone {
            self.note(tables, EventKind::Expired, end, Some(version))?;
        }
        Ok(is_gone)
    }

    fn note(
        &self,
        tables: &mut dyn WriteTables,
        kind: EventKind,
        end: &PlannedExpiration,
        version: Option<VersionId>,
    ) -> Result<(), StorageFault> {
        let event = Event { version, ..Event::new(kind, &end.key, self.now) };
        note(tables, self.bucket, event, self.sequence, None)
    }

    fn end_lone_marker(
        &self,
        tables: &mut dyn WriteTables,
        end: &PlannedExpiration,
        freed: &mut FreedBlocks,
    ) -> Result<bool, StorageFault> {
        let Some(VersionRow::Marker(marker)) = self.noncurrent(tables, end)? else {
            return Ok(false);
        };
        if marker.noncurrent.is_some() || !versions::is_alone(tables, self.bucket.id, &end.key)? {
            return Ok(false);
        }
        self.remove(tables, end, marker.version, freed)
    }

    fn noncurrent(
        &self,
        tables: &dyn ReadTables,
        end: &PlannedExpiration,
    ) -> Result<Option<VersionRow>, StorageFault> {
        rows::get(tables, VERSIONS, &version_key(self.bucket.id, &end.key, end.sequence))
    }

    fn locks(&self, row: &KeyRow) -> bool {
        row.head.lock.is_some_and(|lock| lock.holds(self.certain, Bypass::No))
    }

    /// Returns whether at least `newer` noncurrent objects are newer than this version. If this is
    /// true for one version, it is also true for all older versions of the key, so the count is
    /// cached.
    fn has_newer(
        &mut self,
        tables: &dyn ReadTables,
        end: &'a PlannedExpiration,
        newer: u32,
    ) -> Result<bool, StorageFault> {
        if let Some((key, above, counted)) = self.counted
            && *key == end.key
            && above > end.sequence
            && counted >= newer
        {
            return Ok(true);
        }
        let counted =
            versions::hidden_objects_above(tables, self.bucket.id, &end.key, end.sequence, newer)?;
        self.counted = Some((&end.key, end.sequence, counted));
        Ok(counted >= newer)
    }
}

impl PlannedExpiration {
    fn saw_tags_of(&self, row: &KeyRow) -> bool {
        self.tags.as_ref().is_none_or(|tags| *tags == row.body.attributes.tags)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Namespace, key, lifecycle_rule};
    use crate::{DeleteKey, UpdateVersion, VersionChange, VersioningStatus};
    use types::{BucketLock, Retention, RetentionMode, VersionId};

    const NOW: Timestamp = Timestamp(100_000);

    fn bucket_of(versioning: Option<VersioningStatus>) -> (Namespace, BucketId) {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        if let Some(status) = versioning {
            om.set_versioning(bucket, status);
        }
        om.set_lifecycle(bucket, [lifecycle_rule("")]);
        (om, bucket)
    }

    fn end(how: VersionExpiry, sequence: Sequence) -> PlannedExpiration {
        PlannedExpiration { key: key("cat"), sequence, how, tags: None }
    }

    fn of_version(version: Option<VersionId>) -> Sequence {
        Sequence(version.expect("versioned").0)
    }

    /// Returns the number of expired versions.
    fn expire(
        om: &mut Namespace,
        bucket: BucketId,
        ends: impl Into<Vec<PlannedExpiration>>,
    ) -> u32 {
        let rules = crate::namespace::bucket(&om.tables, bucket)
            .expect("memory")
            .expect("it exists")
            .lifecycle;
        expire_by(om, bucket, rules.expect("it has rules"), ends)
    }

    fn expire_by(
        om: &mut Namespace,
        bucket: BucketId,
        rules: LogIndex,
        ends: impl Into<Vec<PlannedExpiration>>,
    ) -> u32 {
        let expired = om
            .apply(ExpireVersions { bucket, rules, ends: ends.into(), now: NOW, certain: None })
            .expect("never rejected");
        om.check();
        expired.current + expired.noncurrent + expired.markers
    }

    fn current(om: &Namespace, bucket: BucketId) -> Sequence {
        om.current(bucket, "cat").expect("it exists").head.sequence
    }

    #[test]
    fn an_object_that_was_written_again_stays() {
        let (mut om, bucket) = bucket_of(None);
        om.write(bucket, "cat", [(1, 10)]);
        let planned = end(VersionExpiry::Current, current(&om, bucket));
        om.write(bucket, "cat", [(2, 10)]);
        assert_eq!(expire(&mut om, bucket, [planned]), 0);
        let again = end(VersionExpiry::Current, current(&om, bucket));
        assert_eq!(expire(&mut om, bucket, [again.clone(), again]), 1);
        assert_eq!(om.current(bucket, "cat"), None);
        assert_eq!(om.deleted_blocks(), [1, 2]);
    }

    #[test]
    fn versions_do_not_expire_if_the_rules_have_changed() {
        let (mut om, bucket) = bucket_of(None);
        om.write(bucket, "cat", [(1, 10)]);
        let planned = end(VersionExpiry::Current, current(&om, bucket));
        let rules = crate::namespace::bucket(&om.tables, bucket)
            .expect("memory")
            .and_then(|row| row.lifecycle)
            .expect("rules");
        om.set_lifecycle(bucket, [lifecycle_rule("other/")]);
        assert_eq!(expire_by(&mut om, bucket, rules, [planned.clone()]), 0);
        assert_eq!(expire(&mut om, bucket, [planned]), 1);
        assert_eq!(expire_by(&mut om, BucketId(999), rules, []), 0);
    }

    #[test]
    fn an_object_whose_tags_changed_stays() {
        let (mut om, bucket) = bucket_of(None);
        om.write(bucket, "cat", [(1, 10)]);
        let tags = |value: &str| vec![("k".to_owned(), value.to_owned())];
        let planned = |om: &Namespace, value| PlannedExpiration {
            tags: Some(tags(value)),
            ..end(VersionExpiry::Current, current(om, bucket))
        };
        let change = VersionChange::Tags(tags("new"));
        om.apply(UpdateVersion {
            origin: None,
            authorized: None,
            bucket,
            key: key("cat"),
            version: None,
            change,
            now: NOW,
        })
        .expect("it exists");
        let (old, new) = (planned(&om, "old"), planned(&om, "new"));
        assert_eq!(expire(&mut om, bucket, [old]), 0);
        assert_eq!(expire(&mut om, bucket, [new]), 1);
    }

    #[test]
    fn a_version_that_was_locked_or_became_current_stays() {
        let (mut om, bucket) = bucket_of(Some(VersioningStatus::Enabled));
        om.set_bucket_lock(bucket, BucketLock::default().default);
        let [a, b, c] = [1, 2, 3].map(|block| om.write(bucket, "cat", [(block, 10)]).version);
        let retention =
            Some(Retention { mode: RetentionMode::Compliance, until: Timestamp(NOW.0 + 1) });
        let change = VersionChange::Retention(retention, Bypass::No);
        om.apply(UpdateVersion {
            origin: None,
            authorized: None,
            bucket,
            key: key("cat"),
            version: a,
            change,
            now: Timestamp(1),
        })
        .expect("it exists");
        om.delete_version(bucket, "cat", c.expect("versioned")).expect("it is not locked");
        let how = VersionExpiry::Noncurrent { newer: 0 };
        assert_eq!(expire(&mut om, bucket, [end(how, of_version(b)), end(how, of_version(a))]), 0);
        assert_eq!(om.versions(bucket).len(), 2);
        assert_eq!(om.deleted_blocks(), [3]);
    }

    #[test]
    fn a_version_stays_if_too_few_newer_versions_are_left() {
        let (mut om, bucket) = bucket_of(Some(VersioningStatus::Enabled));
        let versions: Vec<_> =
            (1..=6).map(|block| om.write(bucket, "cat", [(block, 10)]).version).collect();
        let ends = |newer| -> Vec<PlannedExpiration> {
            let how = VersionExpiry::Noncurrent { newer };
            versions[..3].iter().rev().map(|version| end(how, of_version(*version))).collect()
        };
        om.delete_version(bucket, "cat", versions[4].expect("versioned"))
            .expect("it is not locked");
        // Only the fourth version counts as newer: the fifth was deleted, and the sixth is current.
        assert_eq!(expire(&mut om, bucket, ends(4)), 0);
        assert_eq!(expire(&mut om, bucket, [ends(2)[2].clone()]), 1);
        assert_eq!(expire(&mut om, bucket, ends(1)), 2);
        assert_eq!(om.versions(bucket).len(), 2);
    }

    #[test]
    fn an_expired_version_does_not_count_as_newer_for_later_ones() {
        let (mut om, bucket) = bucket_of(Some(VersioningStatus::Enabled));
        let versions: Vec<_> =
            (1..=4).map(|block| om.write(bucket, "cat", [(block, 10)]).version).collect();
        let ends = |order: [usize; 3], newer: [u32; 3]| -> Vec<PlannedExpiration> {
            let one = |(at, newer): (usize, u32)| {
                end(VersionExpiry::Noncurrent { newer }, of_version(versions[at]))
            };
            order.into_iter().zip(newer).map(one).collect()
        };
        // Version 3 expires first. That leaves version 2 with no newer noncurrent version, so it is
        // kept. Version 1 expires because version 2 is newer.
        assert_eq!(expire(&mut om, bucket, ends([2, 1, 0], [0, 1, 1])), 2);
        assert_eq!(om.versions(bucket).len(), 2);
    }

    #[test]
    fn a_delete_marker_stays_if_its_key_has_other_versions() {
        let (mut om, bucket) = bucket_of(Some(VersioningStatus::Enabled));
        let marker = |om: &mut Namespace| {
            let deletion = crate::testing::deletion("cat", None);
            of_version(
                om.apply(DeleteKey {
                    origin: None,
                    bucket,
                    deletion,
                    now: Timestamp(1),
                    owner: None,
                    replace_limit: None,
                })
                .expect("unconditional")
                .version,
            )
        };
        let first = marker(&mut om);
        let version = om.write(bucket, "cat", [(1, 10)]).version.expect("versioned");
        assert_eq!(expire(&mut om, bucket, [end(VersionExpiry::LoneMarker, first)]), 0);
        let second = marker(&mut om);
        for sequence in [first, second] {
            assert_eq!(expire(&mut om, bucket, [end(VersionExpiry::LoneMarker, sequence)]), 0);
        }
        om.delete_version(bucket, "cat", version).expect("it is not locked");
        om.delete_version(bucket, "cat", VersionId(first.0)).expect("it is not locked");
        assert_eq!(expire(&mut om, bucket, [end(VersionExpiry::LoneMarker, second)]), 1);
        assert_eq!(om.versions(bucket), Vec::<String>::new());
    }

    #[test]
    fn with_suspended_versioning_the_null_version_is_deleted_and_others_are_hidden() {
        let (mut om, bucket) = bucket_of(Some(VersioningStatus::Enabled));
        let version = om.write(bucket, "cat", [(1, 10)]).version;
        om.set_versioning(bucket, VersioningStatus::Suspended);
        assert_eq!(expire(&mut om, bucket, [end(VersionExpiry::Current, of_version(version))]), 1);
        assert_eq!(om.versions(bucket).len(), 2);
        assert_eq!(om.deleted_blocks(), []);
        om.write(bucket, "cat", [(2, 10)]);
        let planned = end(VersionExpiry::Current, current(&om, bucket));
        assert_eq!(expire(&mut om, bucket, [planned]), 1);
        assert_eq!(om.versions(bucket)[0], "cat nullx*");
        assert_eq!(om.deleted_blocks(), [2]);
    }
}
