//! Applies lifecycle rules: deletes objects, versions and delete markers, aborts uploads, and moves
//! objects to other storage classes.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bucket_config::LifecycleConfiguration;
use bucket_config::lifecycle::{Day, TransitionMinimum};
use om_core::lifecycle::{self, Bounds, BucketScan, CompletedScan, Cursor, DueMove, Step};
use om_core::{
    AbortUpload, AbortUploadRejected, ExpireVersions, MoveVersions, VersionsExpired, namespace,
};
use runtime::{PassError, PassStatus, Reconcile, Requeue};
use serde::Serialize;
use types::{BucketId, LogIndex, Replication, Timestamp};

use crate::Config;
use crate::clock::OmClock;
use crate::log::{Log, propose, propose_or_reject};
use crate::moves::{Move, Moves};

/// Scans the buckets that have lifecycle rules, one scan step per pass. It skips a bucket if
/// nothing in it could have become due since the last scan.
pub(crate) struct Lifecycle {
    log: Log,
    moves: Arc<Moves>,
    clock: Arc<OmClock>,
    storage_classes: BTreeMap<String, Replication>,
    pause: Duration,
    /// Minimum transition size for buckets that do not configure one.
    minimum: TransitionMinimum,
    day: Day,
    /// Completed scans of the previous round and of this round. At the end of a round, `this_round`
    /// replaces `last_round`. This drops the entries of deleted buckets.
    last_round: HashMap<BucketId, CompletedScan>,
    this_round: HashMap<BucketId, CompletedScan>,
    /// Last bucket scanned in the current round.
    last_bucket: Option<BucketId>,
    at: Option<ScanPosition>,
    /// Whether this round skipped an object because the copy queue was full.
    left_some: bool,
}

/// Position in the scan of a bucket.
#[derive(Debug, Clone)]
struct ScanPosition {
    bucket: BucketId,
    scan: CompletedScan,
    cursor: Cursor,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Report {
    bucket: Option<u64>,
    rows: usize,
    expired: u32,
    noncurrent_expired: u32,
    markers_removed: u32,
    uploads_aborted: u32,
    /// Versions whose storage class changed without any bytes being copied.
    moved: u32,
    /// Number of versions queued for a gateway to copy.
    to_be_copied: u32,
}

/// Per-step limits. They keep a step to a few milliseconds, and its log entry about as large as
/// that of a DeleteObjects request.
const BOUNDS: Bounds = Bounds { rows: 1_000, due: 250 };

/// Length of the pause after each step, as a multiple of the step's duration. It limits a scan to a
/// quarter of a core.
const RESTS: u32 = 3;

/// Number of buckets to look up at once.
const BUCKETS: usize = 1_000;

impl Lifecycle {
    pub(crate) fn new(config: &Config, log: Log, moves: Arc<Moves>, clock: Arc<OmClock>) -> Self {
        let day = config.lifecycle_day.map_or(Day::Calendar, |day| Day::Short(day.into()));
        Self {
            log,
            moves,
            clock,
            storage_classes: config.storage_classes.clone(),
            pause: Self::pause(config),
            minimum: match config.move_small_objects {
                true => TransitionMinimum::VariesByClass,
                false => TransitionMinimum::AllClasses128K,
            },
            day,
            last_round: HashMap::new(),
            this_round: HashMap::new(),
            last_bucket: None,
            at: None,
            left_some: false,
        }
    }

    /// Returns the interval between rounds. If a test shortens the lifecycle day, the interval is
    /// at most a quarter of that day.
    pub(crate) fn pause(config: &Config) -> Duration {
        config
            .lifecycle_day
            .map_or(config.lifecycle_every, |day| config.lifecycle_every.min(day / 4))
    }

    /// Returns the next bucket to scan in this round, or `None` at the end of the round.
    fn next_bucket(&mut self, now: Timestamp) -> Result<Option<ScanPosition>, PassError> {
        loop {
            let found = self
                .log
                .read_local(|tables| lifecycle::buckets(tables, self.last_bucket, BUCKETS))?;
            if found.is_empty() {
                self.last_bucket = None;
                self.last_round = std::mem::take(&mut self.this_round);
                return Ok(None);
            }
            for (bucket, rules) in found {
                self.last_bucket = Some(bucket);
                match self.last_round.get(&bucket) {
                    Some(last) if last.is_enough(rules, now, self.day) => {
                        self.this_round.insert(bucket, *last);
                    }
                    Some(_) | None => {
                        let scan = CompletedScan { rules, began: now, found_nothing: true };
                        return Ok(Some(ScanPosition { bucket, scan, cursor: Cursor::START }));
                    }
                }
            }
        }
    }

    /// Plans the next step. Returns `None` if the bucket has been deleted or its rules have
    /// changed. If the rules have changed, the next round scans the bucket from the start.
    fn plan_step(&self, at: &ScanPosition, now: Timestamp) -> Result<Option<Step>, PassError> {
        self.log.read_local(|tables| {
            let bucket = namespace::bucket(tables, at.bucket)?
                .filter(|bucket| bucket.lifecycle == Some(at.scan.rules));
            let rules: Option<LifecycleConfiguration> =
                namespace::bucket_document(tables, at.bucket)?;
            let (Some(bucket), Some(mut rules)) = (&bucket, rules) else { return Ok(None) };
            rules.transition_minimum.get_or_insert(self.minimum);
            let rules = &rules;
            BucketScan { bucket, rules, now, day: self.day, bounds: BOUNDS }
                .step(tables, &at.cursor)
                .map(Some)
        })
    }

    /// Executes a planned step. `certain` is the time at which the lifecycle rules were evaluated.
    async fn carry_out(
        &mut self,
        bucket: BucketId,
        rules: LogIndex,
        step: Step,
        certain: Timestamp,
    ) -> Result<Report, PassError> {
        let now = self.clock.stamp();
        let mut report = Report { bucket: Some(bucket.0), rows: step.rows, ..Report::default() };
        if !step.versions.is_empty() {
            let expire =
                ExpireVersions { bucket, rules, ends: step.versions, now, certain: Some(certain) };
            let VersionsExpired { current, noncurrent, markers } =
                propose(&self.log, expire).await?;
            report = Report {
                expired: current,
                noncurrent_expired: noncurrent,
                markers_removed: markers,
                ..report
            };
        }
        self.move_versions(bucket, rules, step.moves, now, &mut report).await?;
        for at in step.uploads {
            match propose_or_reject(&self.log, AbortUpload { at, now }).await? {
                Ok(()) => report.uploads_aborted += 1,
                // The upload was completed or aborted in the meantime.
                Err(AbortUploadRejected::NoSuchUpload | AbortUploadRejected::NoSuchBucket) => {}
            }
        }
        report.count();
        Ok(report)
    }

    /// Moves versions to another storage class. If the blocks already have the right replication,
    /// only the class changes. Otherwise, a gateway must copy the bytes.
    async fn move_versions(
        &mut self,
        bucket: BucketId,
        rules: LogIndex,
        due: Vec<DueMove>,
        now: Timestamp,
        report: &mut Report,
    ) -> Result<(), PassError> {
        let mut by_name = Vec::new();
        for due in due {
            // If the storage class is no longer configured, the object stays in its current class.
            let Some(replication) = self.storage_classes.get(&due.class).copied() else { continue };
            let has_replication = due.replication == replication || due.stored == 0;
            let planned = due.to(replication);
            if has_replication {
                by_name.push(planned);
            } else if self.moves.offer(Move { bucket, rules, planned }, self.clock.steady()) {
                report.to_be_copied += 1;
            } else {
                self.left_some = true;
            }
        }
        if !by_name.is_empty() {
            report.moved =
                propose(&self.log, MoveVersions { bucket, rules, moves: by_name, now: Some(now) })
                    .await?;
        }
        Ok(())
    }
}

impl Report {
    fn count(&self) {
        metrics::counter!("om_lifecycle_rows_read_total").increment(self.rows as u64);
        metrics::counter!("om_lifecycle_moved_total", "how" => "by_name")
            .increment(self.moved.into());
        let ended = [
            ("current", self.expired),
            ("noncurrent", self.noncurrent_expired),
            ("marker", self.markers_removed),
            ("upload", self.uploads_aborted),
        ];
        for (what, count) in ended.into_iter().filter(|(_, count)| *count > 0) {
            metrics::counter!("om_lifecycle_ended_total", "what" => what).increment(count.into());
        }
    }
}

impl Reconcile for Lifecycle {
    const NAME: &'static str = "lifecycle";
    type Report = Report;

    async fn pass(&mut self, now: Timestamp) -> Result<PassStatus<Report>, PassError> {
        if self.at.is_none() {
            self.at = self.next_bucket(now)?;
        }
        // If a pass fails, the next one repeats the same step.
        let Some(mut at) = self.at.clone() else {
            if std::mem::take(&mut self.left_some) {
                // This round skipped some objects because the copy queue was full. Wait until the
                // queue has room, so that the next round can copy these objects.
                let _room_or_not = tokio::time::timeout(self.pause, self.moves.room()).await;
                return Ok(PassStatus { requeue: Requeue::Now, report: Report::default() });
            }
            return Ok(PassStatus { requeue: Requeue::AfterInterval, report: Report::default() });
        };
        let begun = Instant::now();
        let Some(mut step) = self.plan_step(&at, now)? else {
            self.at = None;
            return Ok(PassStatus { requeue: Requeue::Now, report: Report::default() });
        };
        let took = begun.elapsed();
        let next = step.next.take();
        at.scan.found_nothing &=
            step.versions.is_empty() && step.uploads.is_empty() && step.moves.is_empty();
        let report = self.carry_out(at.bucket, at.scan.rules, step, now).await?;
        self.at = match next {
            Some(cursor) => Some(ScanPosition { cursor, ..at }),
            None => {
                self.this_round.insert(at.bucket, at.scan);
                None
            }
        };
        tokio::time::sleep(took * RESTS).await;
        Ok(PassStatus { requeue: Requeue::Now, report })
    }
}
