//! Evaluates a bucket's lifecycle rules to find versions and uploads due for expiration, and
//! versions due for transition.
//!
//! A scan reads the current keys, then the noncurrent versions, and then the uploads, in steps of
//! bounded size. Each step plans its actions from one snapshot. The commands check every action
//! again ([`ExpireVersions`](crate::ExpireVersions), [`MoveVersions`](crate::MoveVersions),
//! [`MoveBytes`](crate::MoveBytes)). A stale plan therefore never affects data that has been
//! written since.

#[cfg(test)]
mod tests;

use bucket_config::LifecycleConfiguration;
use bucket_config::lifecycle::{
    Current, Day, LifecycleAction, LifecycleObject, Noncurrent, NoncurrentVersion, ScanScope,
    StaleUpload,
};
use tables::{ReadTables, StorageFault, Table, Visit};
use types::{BucketId, Bypass, LogIndex, ObjectKey, Replication, Timestamp};

use crate::commands::{PlannedExpiration, VersionExpiry, VersionMove, VersionPlace};
use crate::rows::{
    BucketRow, DeleteMarker, KeyHead, KeyRow, Sequence, UploadKey, UploadRow, VersionHead,
    VersionRow, Versioning, be64, bucket_key, decode_version_key, key_prefix, malformed,
};
use crate::tables::{KEYS, LIFECYCLE_BUCKETS, UPLOADS, VERSIONS};
use crate::{paths, versions};

/// Returns up to `limit` buckets with lifecycle rules, sorted by id and starting after `after`.
/// Also returns the index of the log entry that set each bucket's rules.
pub fn buckets(
    tables: &dyn ReadTables,
    after: Option<BucketId>,
    limit: usize,
) -> Result<Vec<(BucketId, LogIndex)>, StorageFault> {
    let mut found = Vec::new();
    // Bucket ids are log indexes, so adding 1 never overflows.
    let from = after
        .map_or(Vec::new(), |BucketId(id)| bucket_key(BucketId(id.saturating_add(1))).to_vec());
    tables.scan(LIFECYCLE_BUCKETS, &from, &mut |key, value| {
        if found.len() == limit {
            return Ok(Visit::Stop);
        }
        let rules: LogIndex = tables::decode(value, LIFECYCLE_BUCKETS.name)?;
        found.push((BucketId(be64(LIFECYCLE_BUCKETS, key, 0)?), rules));
        Ok(Visit::Next)
    })?;
    Ok(found)
}

/// Result of the last complete scan of a bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompletedScan {
    /// Index of the log entry that set the rules for this scan.
    pub rules: LogIndex,
    pub began: Timestamp,
    /// Whether the scan found no due actions. Otherwise the bucket must be rescanned, because
    /// expiring a key's last older version makes its delete marker eligible for removal.
    pub found_nothing: bool,
}

impl CompletedScan {
    /// Returns whether another scan would find nothing. Lifecycle rules count whole days, so
    /// nothing becomes due before the next midnight.
    pub fn is_enough(&self, rules: LogIndex, now: Timestamp, day: Day) -> bool {
        self.rules == rules && self.found_nothing && !day.has_turned(self.began, now)
    }
}

/// Position at which a scan resumes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cursor {
    scope: ScanScope,
    /// Next row key to read, or the next object key while the scan reads current objects. Empty at
    /// the start of the scope.
    from: Vec<u8>,
}

impl Cursor {
    pub const START: Self = Self::at(ScanScope::Current);

    const fn at(scope: ScanScope) -> Self {
        Self { scope, from: Vec::new() }
    }
}

/// Per-step work limits.
#[derive(Debug, Clone, Copy)]
pub struct Bounds {
    pub rows: usize,
    /// Maximum number of due versions and uploads to collect per step.
    pub due: usize,
}

/// Result of one step.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Step {
    pub versions: Vec<PlannedExpiration>,
    pub moves: Vec<DueMove>,
    pub uploads: Vec<UploadKey>,
    pub rows: usize,
    /// `None` at the end of the scan.
    pub next: Option<Cursor>,
}

impl Step {
    fn due(&self) -> usize {
        self.versions.len() + self.moves.len() + self.uploads.len()
    }
}

/// A version that is due for a storage class transition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DueMove {
    pub key: ObjectKey,
    pub sequence: Sequence,
    pub place: VersionPlace,
    pub class: String,
    /// Tags the rules were evaluated against. `None` if no rule filters on tags.
    pub tags: Option<Vec<(String, String)>>,
    /// Current replication config of the version's blocks.
    pub replication: Replication,
    /// Stored size in bytes. If it is 0, there are no blocks to copy.
    pub stored: u64,
}

impl DueMove {
    /// Returns the planned move. `replication` is the target storage class's replication config.
    pub fn to(self, replication: Replication) -> VersionMove {
        let Self { key, sequence, place, class, tags, .. } = self;
        VersionMove { key, sequence, place, class, replication, tags }
    }
}

/// A scan of one bucket.
#[derive(Debug, Clone, Copy)]
pub struct BucketScan<'a> {
    pub bucket: &'a BucketRow,
    pub rules: &'a LifecycleConfiguration,
    pub now: Timestamp,
    pub day: Day,
    pub bounds: Bounds,
}

impl BucketScan<'_> {
    pub fn step(&self, tables: &dyn ReadTables, cursor: &Cursor) -> Result<Step, StorageFault> {
        let mut step = Step::default();
        let prefixes = self.rules.prefixes(cursor.scope);
        let ranges = match cursor.scope {
            ScanScope::Current => KeyRanges::of_keys(&prefixes),
            ScanScope::Noncurrent | ScanScope::Uploads => {
                KeyRanges::of_rows(self.bucket.id, &prefixes)
            }
        };
        let left_at = match (ranges.first(&cursor.from), cursor.scope) {
            (None, _) => None,
            (Some(from), ScanScope::Current) => self.current(tables, &from, ranges, &mut step)?,
            (Some(from), ScanScope::Noncurrent) => {
                self.noncurrent(tables, &from, ranges, &mut step)?
            }
            (Some(from), ScanScope::Uploads) => self.uploads(tables, &from, ranges, &mut step)?,
        };
        // A step checks its limit before each row, so it may exceed the limit by up to two items.
        // More would be a bug: all these versions expire in a single log entry, which can change
        // only a limited number of versions.
        assert!(
            step.due() <= self.bounds.due + 2,
            "a step found {} due items, but its limit is {}",
            step.due(),
            self.bounds.due
        );
        step.next = match (left_at, cursor.scope) {
            (Some(from), scope) => Some(Cursor { scope, from }),
            (None, ScanScope::Current) => Some(Cursor::at(ScanScope::Noncurrent)),
            (None, ScanScope::Noncurrent) => Some(Cursor::at(ScanScope::Uploads)),
            (None, ScanScope::Uploads) => None,
        };
        Ok(step)
    }

    fn is_full(&self, step: &Step) -> bool {
        step.rows >= self.bounds.rows || step.due() >= self.bounds.due
    }

    fn current(
        &self,
        tables: &dyn ReadTables,
        from: &[u8],
        mut ranges: KeyRanges,
        step: &mut Step,
    ) -> Result<Option<Vec<u8>>, StorageFault> {
        let mut left_at = None;
        paths::scan(tables, self.bucket.id, from, &mut |key, value| {
            if let Some(elsewhere) = ranges.leave(key.as_bytes()) {
                return Ok(elsewhere);
            }
            if self.is_full(step) {
                left_at = Some(key.as_bytes().to_vec());
                return Ok(Visit::Stop);
            }
            step.rows += 1;
            let (head, tags) = self.head_and_tags(value)?;
            let current = Current::Object {
                properties: properties(key, &head, &tags),
                modified: head.modified,
            };
            match self.rules.action_for_current(current, self.now, self.day) {
                LifecycleAction::Expire if !self.is_kept(tables, key, &head)? => {
                    step.versions.push(self.end(
                        KEYS,
                        key,
                        head.sequence,
                        VersionExpiry::Current,
                        tags,
                    )?);
                }
                // Object Lock does not prevent storage class transitions. Directories have no data
                // to transition.
                LifecycleAction::Move(class) if !self.is_directory(key) => {
                    let row = tables::decode(value, KEYS.name)?;
                    step.moves.push(self.due_move(
                        KEYS,
                        key,
                        row,
                        VersionPlace::Current,
                        class,
                        tags,
                    )?);
                }
                LifecycleAction::Expire | LifecycleAction::Move(_) | LifecycleAction::Stay => {}
            }
            Ok(Visit::Next)
        })?;
        Ok(left_at)
    }

    fn head_and_tags(
        &self,
        value: &[u8],
    ) -> Result<(KeyHead, Vec<(String, String)>), StorageFault> {
        if self.rules.needs_tags() {
            KeyRow::decode_head_and_tags(value)
        } else {
            Ok((KeyRow::decode_head(value)?, Vec::new()))
        }
    }

    /// Returns whether the current version must not expire, because it is locked or is a non-empty
    /// directory. A locked version may still be hidden by a delete marker.
    fn is_kept(
        &self,
        tables: &dyn ReadTables,
        key: &str,
        head: &KeyHead,
    ) -> Result<bool, StorageFault> {
        if self.is_directory(key) {
            return paths::is_filled(tables, self.bucket.id, head.object);
        }
        let is_replaced = self.bucket.versioning != Versioning::Enabled && head.version.is_null();
        Ok(is_replaced && is_locked(head, self.now))
    }

    fn is_directory(&self, key: &str) -> bool {
        self.bucket.id.is_file_system() && key.ends_with('/')
    }

    fn end(
        &self,
        table: Table,
        key: &str,
        sequence: Sequence,
        how: VersionExpiry,
        tags: Vec<(String, String)>,
    ) -> Result<PlannedExpiration, StorageFault> {
        let key = ObjectKey::parse(key).map_err(|error| malformed(table, &error.to_string()))?;
        Ok(PlannedExpiration { key, sequence, how, tags: self.rules.needs_tags().then_some(tags) })
    }

    fn due_move(
        &self,
        table: Table,
        key: &str,
        row: KeyRow,
        place: VersionPlace,
        class: &str,
        tags: Vec<(String, String)>,
    ) -> Result<DueMove, StorageFault> {
        Ok(DueMove {
            key: ObjectKey::parse(key).map_err(|error| malformed(table, &error.to_string()))?,
            sequence: row.head.sequence,
            place,
            class: class.to_owned(),
            tags: self.rules.needs_tags().then_some(tags),
            replication: row.body.replication.unwrap_or(self.bucket.replication),
            stored: row.body.pieces.iter().map(|piece| piece.length).sum(),
        })
    }

    fn noncurrent(
        &self,
        tables: &dyn ReadTables,
        from: &[u8],
        mut ranges: KeyRanges,
        step: &mut Step,
    ) -> Result<Option<Vec<u8>>, StorageFault> {
        let mut left_at = None;
        let mut stack = Stack::resumed(tables, from)?;
        tables.scan(VERSIONS, from, &mut |row_key, value| {
            if let Some(elsewhere) = ranges.leave(row_key) {
                step.versions.extend(self.lone_marker(&mut stack)?);
                return Ok(elsewhere);
            }
            let (key, sequence) = decode_version_key(row_key)?;
            if stack.key == key {
                stack.marker = None;
            } else {
                step.versions.extend(self.lone_marker(&mut stack)?);
                stack = Stack { key: key.to_owned(), ..Stack::default() };
            }
            if self.is_full(step) {
                left_at = Some(row_key.to_vec());
                return Ok(Visit::Stop);
            }
            step.rows += 1;
            self.noncurrent_one(&mut stack, sequence, value, step)?;
            Ok(Visit::Next)
        })?;
        step.versions.extend(self.lone_marker(&mut stack)?);
        Ok(left_at)
    }

    fn noncurrent_one(
        &self,
        stack: &mut Stack,
        sequence: Sequence,
        value: &[u8],
        step: &mut Step,
    ) -> Result<(), StorageFault> {
        let (head, tags) = match self.rules.needs_tags() {
            true => VersionRow::decode_head_and_tags(value)?,
            false => (VersionRow::decode_head(value)?, Vec::new()),
        };
        let newer = stack.newer;
        let (what, since, is_kept) = match &head {
            VersionHead::Object(head) => {
                stack.newer = newer.saturating_add(1);
                (
                    NoncurrentVersion::Object(properties(&stack.key, head, &tags)),
                    head.noncurrent,
                    is_locked(head, self.now),
                )
            }
            VersionHead::Marker(marker) if marker.noncurrent.is_none() => {
                stack.marker = Some(marker.clone());
                return Ok(());
            }
            VersionHead::Marker(marker) => {
                (NoncurrentVersion::Marker(&stack.key), marker.noncurrent, false)
            }
        };
        let Some(since) = since else { return Ok(()) };
        let version = Noncurrent { what, since, newer };
        if let Some(newer) = self.rules.end_of_noncurrent(version, self.now, self.day) {
            if !is_kept {
                step.versions.push(self.end(
                    VERSIONS,
                    &stack.key,
                    sequence,
                    VersionExpiry::Noncurrent { newer },
                    tags,
                )?);
            }
        } else if let LifecycleAction::Move(class) =
            self.rules.action_for_noncurrent(version, self.now, self.day)
            && let VersionRow::Object(row) = tables::decode(value, VERSIONS.name)?
        {
            step.moves.push(self.due_move(
                VERSIONS,
                &stack.key,
                row,
                VersionPlace::Noncurrent,
                class,
                tags,
            )?);
        }
        Ok(())
    }

    /// Plans the removal of a delete marker that has no older versions, if the removal is due.
    fn lone_marker(&self, stack: &mut Stack) -> Result<Option<PlannedExpiration>, StorageFault> {
        let Some(marker) = stack.marker.take() else { return Ok(None) };
        let current = Current::LoneMarker { key: &stack.key, modified: marker.modified };
        if self.rules.action_for_current(current, self.now, self.day) != LifecycleAction::Expire {
            return Ok(None);
        }
        self.end(VERSIONS, &stack.key, marker.sequence, VersionExpiry::LoneMarker, Vec::new())
            .map(Some)
    }

    fn uploads(
        &self,
        tables: &dyn ReadTables,
        from: &[u8],
        mut ranges: KeyRanges,
        step: &mut Step,
    ) -> Result<Option<Vec<u8>>, StorageFault> {
        let mut left_at = None;
        tables.scan(UPLOADS, from, &mut |row_key, value| {
            if let Some(elsewhere) = ranges.leave(row_key) {
                return Ok(elsewhere);
            }
            if self.is_full(step) {
                left_at = Some(row_key.to_vec());
                return Ok(Visit::Stop);
            }
            step.rows += 1;
            let at = UploadKey::decode(UPLOADS, row_key)?;
            let row: UploadRow = tables::decode(value, UPLOADS.name)?;
            let upload = StaleUpload { key: at.key.as_str(), initiated: row.initiated };
            if self.rules.aborts(upload, self.now, self.day) {
                step.uploads.push(at);
            }
            Ok(Visit::Next)
        })?;
        Ok(left_at)
    }
}

fn is_locked(head: &KeyHead, now: Timestamp) -> bool {
    head.lock.is_some_and(|lock| lock.holds(now, Bypass::No))
}

/// Returns the object properties that lifecycle rules check.
pub fn properties<'a>(
    key: &'a str,
    head: &'a KeyHead,
    tags: &'a [(String, String)],
) -> LifecycleObject<'a> {
    LifecycleObject {
        key,
        size: head.size,
        tags,
        storage_class: head.storage_class.as_deref().unwrap_or("STANDARD"),
    }
}

/// Scan state for a single key's versions.
#[derive(Debug, Default)]
struct Stack {
    key: String,
    /// Number of noncurrent versions, excluding delete markers, that are newer than the next row.
    newer: u32,
    /// Delete marker that is the newest version of the key. `None` once the scan has found an older
    /// version.
    marker: Option<DeleteMarker>,
}

impl Stack {
    /// Restores the state when a scan resumes between two versions of a key. The newer versions are
    /// counted again, because they may have changed.
    fn resumed(tables: &dyn ReadTables, from: &[u8]) -> Result<Self, StorageFault> {
        let Ok((key, sequence)) = decode_version_key(from) else { return Ok(Self::default()) };
        let bucket = BucketId(be64(VERSIONS, from, 0)?);
        let key = ObjectKey::parse(key).map_err(|error| malformed(VERSIONS, &error.to_string()))?;
        let newer = versions::hidden_objects_above(tables, bucket, &key, sequence, MAX_NEWER)?;
        Ok(Self { key: key.as_str().to_owned(), newer, marker: None })
    }
}

/// Maximum number of noncurrent versions that a rule can keep.
const MAX_NEWER: u32 = 100;

/// Object key or row key ranges covered by the lifecycle rules.
#[derive(Debug)]
struct KeyRanges {
    /// Sorted key prefixes, one per range.
    prefixes: Vec<Vec<u8>>,
    at: usize,
}

impl KeyRanges {
    fn of_keys(prefixes: &[&str]) -> Self {
        Self { prefixes: prefixes.iter().map(|prefix| prefix.as_bytes().to_vec()).collect(), at: 0 }
    }

    fn of_rows(bucket: BucketId, prefixes: &[&str]) -> Self {
        Self {
            prefixes: prefixes.iter().map(|prefix| key_prefix(bucket, prefix.as_bytes())).collect(),
            at: 0,
        }
    }

    /// Returns the position where the scan starts, at or after `from`.
    fn first(&self, from: &[u8]) -> Option<Vec<u8>> {
        self.prefixes.first().map(|first| first.as_slice().max(from).to_vec())
    }

    /// Returns where the scan continues if `key` is outside all ranges, or `None` if it is inside
    /// one.
    fn leave(&mut self, key: &[u8]) -> Option<Visit> {
        while let Some(prefix) = self.prefixes.get(self.at) {
            if key.starts_with(prefix) {
                return None;
            }
            if key < prefix.as_slice() {
                return Some(Visit::SeekTo(prefix.clone()));
            }
            self.at += 1;
        }
        Some(Visit::Stop)
    }
}
