//! Flushes state machines and purges the part of the log that they no longer need.

use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use tables::StorageFault;
use types::LogIndex;

use super::Group;
use super::checks::check_rows;
use crate::ProposeError;

/// Log limits for a single-member group. They are lower than for other groups, because no follower
/// needs the log and the whole log is read at startup. Lowering them further would save little
/// space and cause a purge every second under load. A few entries are always kept for replay,
/// because the state at startup can be slightly older than the last flush, for example after a
/// datanode rebuilds its index.
const ALONE: Limits = Limits { entries: 10_000, bytes: 16 << 20, keep: 100 };

/// Log size limits; see [`CompactionPolicy`](crate::CompactionPolicy).
struct Limits {
    entries: u64,
    bytes: u64,
    keep: u64,
}

/// Periodically flushes the state machine, checks its health and compacts the log.
pub(super) async fn write_behind(group: Group) {
    let every = group.0.config.compaction.flush_every;
    loop {
        let _ = tokio::time::timeout(every, group.0.adapter.pressed()).await;
        let durable = match group.flush().await {
            Ok(durable) => durable,
            Err(fault) => return group.fail(fault.to_string()),
        };
        if let Some(fault) = group.core_fault() {
            return group.fail(fault);
        }
        if group.is_log_long()
            && let Err(error) = group.purge_behind(durable).await
        {
            tracing::warn!(group = %group.id(), %error, "cannot purge the log, will retry");
        }
    }
}

impl Group {
    /// Makes all applied entries durable and returns the index of the last one.
    pub(super) async fn flush(&self) -> Result<LogIndex, StorageFault> {
        let adapter = self.0.adapter.clone();
        adapter.machine().health()?;
        let durable = self.0.durable.load(Ordering::Relaxed);
        if adapter.applied().index().0 == durable {
            return Ok(LogIndex(durable));
        }
        let flushed = tokio::task::spawn_blocking(move || adapter.flush()).await;
        let flushed = flushed
            .unwrap_or_else(|error| Err(StorageFault(format!("the flush panicked: {error}"))))?;
        self.0.durable.fetch_max(flushed.0, Ordering::Relaxed);
        Ok(flushed)
    }

    fn limits(&self) -> Limits {
        let policy = &self.0.config.compaction;
        let limits = Limits {
            entries: policy.log_entries,
            bytes: policy.log_bytes,
            keep: policy.keep_entries,
        };
        if self.has_others() {
            return limits;
        }
        Limits {
            entries: limits.entries.min(ALONE.entries),
            bytes: limits.bytes.min(ALONE.bytes),
            keep: limits.keep.min(ALONE.keep),
        }
    }

    /// Whether the group has other members. Learners count, because they read the log.
    fn has_others(&self) -> bool {
        let metrics = self.0.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.membership().nodes().any(|(id, _)| *id != self.0.me)
    }

    fn is_log_long(&self) -> bool {
        let limits = self.limits();
        let extent = self.0.wal.extent(self.0.id);
        // Purge only if the log has more than twice as many entries as will be kept, so that each
        // purge is worthwhile.
        extent.entries > limits.entries.max(limits.keep.saturating_mul(2))
            || extent.bytes > limits.bytes
    }

    /// Returns how many entries to keep for slow followers. If the entries are large, fewer are
    /// kept, because the log size is also limited.
    fn kept_entries(&self) -> u64 {
        let limits = self.limits();
        let extent = self.0.wal.extent(self.0.id);
        let average = extent.bytes.checked_div(extent.entries).unwrap_or(0).max(1);
        limits.keep.min(limits.bytes / 2 / average)
    }

    /// Flushes the state machine and purges the log up to the flushed index, except for the entries
    /// that are kept for slow followers. Returns once the purge has been requested. Entries that
    /// are still being sent to a follower are removed slightly later.
    pub async fn compact(&self) -> Result<(), ProposeError> {
        let durable =
            self.flush().await.map_err(|fault| ProposeError::Stopped(fault.to_string()))?;
        self.purge_behind(durable).await
    }

    async fn purge_behind(&self, durable: LogIndex) -> Result<(), ProposeError> {
        let _one_at_a_time = self.0.compacting.lock().await;
        let stopped = |why: String| ProposeError::Stopped(why);
        // `durable` is the result of a flush. The log has the only copy of all later entries.
        let flushed = self.0.adapter.flushed().index();
        assert!(durable <= flushed, "a purge up to {durable}, but only {flushed} is on disk");
        if durable.0 == 0 {
            return Ok(());
        }
        let Some(upto) = durable.0.checked_sub(self.kept_entries()) else { return Ok(()) };
        if self.0.wal.extent(self.0.id).purged.is_some_and(|purged| purged.index >= upto) {
            return Ok(());
        }
        self.0.raft.trigger().snapshot().await.map_err(|fatal| stopped(fatal.to_string()))?;
        let mut metrics = self.0.raft.metrics();
        let marked = async {
            while metrics.borrow_and_update().snapshot.as_ref().is_none_or(|at| at.index < upto) {
                if metrics.changed().await.is_err() {
                    return;
                }
            }
        };
        // If the snapshot marker does not appear in time, Raft ignored the request because another
        // snapshot was in progress. The next call retries.
        if tokio::time::timeout(Duration::from_secs(30), marked).await.is_err() {
            return Err(ProposeError::Busy);
        }
        self.0.tasks.spawn_until(check_rows(self.clone()));
        self.0.raft.trigger().purge_log(upto).await.map_err(|fatal| stopped(fatal.to_string()))
    }
}
