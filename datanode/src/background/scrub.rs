//! Scrubber: continuously reads the stored blocks and verifies their checksums, so that damage is
//! found while other replicas are still intact. Each disk has its own scrubber.
//!
//! The scrubber reads from the disk, not from the page cache. It persists its position, so that it
//! can resume after a restart: a full scrub of a large disk takes weeks.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use datanode_core::rows::{BlockRow, BlockState, open, seal};
use datanode_core::space::CHUNK_BYTES;
use minicbor::{Decode, Encode};
use runtime::{PassError, PassStatus, Reconcile, Requeue};
use serde::Serialize;
use tables::StorageFault;
use tracing::{info, warn};
use types::{ContainerId, Timestamp};

use crate::container::Container;
use crate::disk::Disk;
use crate::ops::read::{ReadFault, Reading};
use crate::shared::Inner;

/// Pause between passes. Each pass verifies one second's share of a full scrub.
pub(crate) const PAUSE: Duration = Duration::from_secs(1);
/// Interval between position checkpoints. After a crash, scrubbing resumes from the last
/// checkpoint.
const STORE_EVERY: Duration = Duration::from_secs(60);
const PAGE: usize = 256;
/// Number of failed passes over a container's rows after which the container is considered damaged.
const ROW_TRIES: u32 = 10;
/// Interval at which the container list is refreshed during a full scrub, so that it includes new
/// containers. Each full scrub starts with a new list.
const LIST_EVERY: Duration = Duration::from_secs(60);

/// Position of the scrubber on a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
struct Position {
    #[n(0)]
    container: ContainerId,
    #[n(1)]
    local: u64,
    /// Bytes verified so far in the current block.
    #[n(2)]
    offset: u64,
    #[n(3)]
    began: Timestamp,
}

impl Position {
    fn begin(now: Timestamp) -> Self {
        Self::at(ContainerId(0), now)
    }

    fn at(container: ContainerId, began: Timestamp) -> Self {
        Self { container, local: 0, offset: 0, began }
    }
}

#[derive(Debug)]
pub(crate) struct Scrub {
    datanode: Arc<Inner>,
    disk: Arc<Disk>,
    /// `None` until the first pass.
    position: Option<Position>,
    stored_at: Instant,
    /// Earliest start of the next full scrub.
    rests_until: Instant,
    list: Option<ContainerList>,
    /// Number of consecutive passes that failed to read the rows at the cursor.
    failed_passes: u32,
}

/// Containers on the disk, ordered by id. The list is cached between passes, because building it
/// requires iterating over the containers of all disks.
#[derive(Debug)]
struct ContainerList {
    made_at: Instant,
    ids: Vec<ContainerId>,
    /// Total length of the blocks in these containers.
    stored: u64,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct ScrubReport {
    /// Number of bytes requested from the disk, including reads that failed. The rate limit applies
    /// to this number.
    requested_bytes: u64,
    verified_bytes: u64,
    damaged_blocks: u64,
    container: u64,
}

impl Scrub {
    pub(crate) fn new(datanode: Arc<Inner>, disk: Arc<Disk>) -> Self {
        let now = Instant::now();
        Self {
            datanode,
            disk,
            position: None,
            stored_at: now,
            rests_until: now,
            list: None,
            failed_passes: 0,
        }
    }

    fn file(&self) -> PathBuf {
        self.disk.root.join("scrub")
    }

    fn load(&self, now: Timestamp) -> Position {
        let stored = fs::read(self.file()).ok();
        let stored =
            stored.and_then(|bytes| open(FILE_KEY, &bytes, "the scrubber's position").ok());
        stored.unwrap_or(Position::begin(now))
    }

    /// Saves the position without syncing. If it is lost or stale, some blocks are verified twice.
    fn store(&mut self, position: &Position) {
        self.stored_at = Instant::now();
        let making = self.file().with_extension("tmp");
        let stored = fs::write(&making, seal(FILE_KEY, position))
            .and_then(|()| fs::rename(&making, self.file()));
        if let Err(error) = stored {
            warn!(disk = %self.disk.root.display(), %error, "cannot store the scrubber's position");
        }
    }

    fn list_containers(&self) -> ContainerList {
        let mut containers = self.datanode.store.containers();
        containers.retain(|container| self.is_here(container));
        let stored = containers.iter().map(|container| container.row().used).sum();
        let ids = containers.iter().map(|container| container.id).collect();
        ContainerList { made_at: Instant::now(), ids, stored }
    }

    fn is_here(&self, container: &Container) -> bool {
        Arc::ptr_eq(&container.disk, &self.disk) && !container.is_gone()
    }

    #[cfg(test)]
    pub(crate) fn listed_at(&self) -> Option<Instant> {
        self.list.as_ref().map(|list| list.made_at)
    }

    /// Verifies blocks starting at `position`, until the budget is used up or the container ends.
    /// Returns whether the end of the container was reached.
    async fn verify(
        &self,
        container: &Arc<Container>,
        position: &mut Position,
        report: &mut ScrubReport,
        budget: u64,
    ) -> Result<bool, StorageFault> {
        let mut from = Some(position.local);
        while let Some(first) = from {
            let (rows, next) = container.blocks(first, PAGE)?;
            for (local, row) in rows.into_iter().filter(|(_, row)| row.state == BlockState::Stored)
            {
                let left = budget.saturating_sub(report.requested_bytes);
                if position.local != local {
                    (position.local, position.offset) = (local, 0);
                }
                if left == 0 {
                    return Ok(false);
                }
                let end = position
                    .offset
                    .saturating_add(left)
                    .next_multiple_of(CHUNK_BYTES)
                    .min(row.length);
                report.requested_bytes += end - position.offset;
                let Some(verified) =
                    self.verify_block(container, local, &row, position.offset..end).await
                else {
                    report.damaged_blocks += 1;
                    continue;
                };
                report.verified_bytes += verified;
                if end < row.length {
                    position.offset = end;
                    return Ok(false);
                }
            }
            from = next;
        }
        Ok(true)
    }

    /// Returns the number of verified bytes, or `None` if the block is damaged.
    async fn verify_block(
        &self,
        container: &Arc<Container>,
        local: u64,
        row: &Arc<BlockRow>,
        range: std::ops::Range<u64>,
    ) -> Option<u64> {
        let reads = Arc::clone(&self.datanode.disk_reads);
        let reading = Reading::new(
            Arc::clone(container),
            local,
            Arc::clone(row),
            range.start,
            range.end,
            reads,
        );
        let mut verified = 0;
        let Ok(reading) = reading else { return Some(verified) };
        let mut reading = reading.skip_cache();
        loop {
            match reading.next().await {
                Ok(Some(bytes)) => verified += bytes.len() as u64,
                Ok(None)
                | Err(ReadFault::Gone | ReadFault::Unreadable(_) | ReadFault::Ended(_)) => {
                    return Some(verified);
                }
                Err(ReadFault::Damaged(_)) => return None,
            }
        }
    }
}

const FILE_KEY: &[u8] = b"scrub";

impl Reconcile for Scrub {
    const NAME: &'static str = "scrub";
    type Report = ScrubReport;

    async fn pass(&mut self, now: Timestamp) -> Result<PassStatus<ScrubReport>, PassError> {
        let mut report = ScrubReport::default();
        if self.disk.failure().is_some() || Instant::now() < self.rests_until {
            return Ok(PassStatus { requeue: Requeue::AfterInterval, report });
        }
        let mut position = self.position.unwrap_or_else(|| self.load(now));
        let is_new_round = position.container == ContainerId(0);
        if is_new_round {
            // Idle time before a full scrub does not count toward its duration.
            position.began = now;
        }
        let known =
            self.list.take().filter(|list| !is_new_round && list.made_at.elapsed() < LIST_EVERY);
        let list = known.unwrap_or_else(|| self.list_containers());
        if list.ids.is_empty() {
            return Ok(PassStatus { requeue: Requeue::AfterInterval, report });
        }
        let (rate, round) =
            (self.datanode.config.scrub_bytes_per_second, self.datanode.config.scrub_round);
        let budget = (list.stored / round.as_secs().max(1)).max(CHUNK_BYTES).min(rate);
        let first = list.ids.partition_point(|id| *id < position.container);
        for id in &list.ids[first..] {
            if *id != position.container {
                position = Position::at(*id, position.began);
            }
            if let Some(container) =
                self.datanode.store.get(*id).filter(|container| self.is_here(container))
            {
                let has_ended = self.verify(&container, &mut position, &mut report, budget).await;
                let tries = std::mem::take(&mut self.failed_passes) + 1;
                match has_ended {
                    Ok(false) => break,
                    // Every block has been verified, and damaged blocks are marked individually.
                    Ok(true) => container.set_damage_mark(false).await,
                    Err(fault) if tries < ROW_TRIES => {
                        (self.position, self.failed_passes) = (Some(position), tries);
                        return Err(PassError::Failed(fault.to_string()));
                    }
                    Err(fault) => {
                        warn!(container = %id, %fault, "container has rows that cannot be read");
                        container.set_damage_mark(true).await;
                    }
                }
            }
            position = Position::at(ContainerId(id.0.saturating_add(1)), position.began);
        }
        let is_over = list.ids.last().is_none_or(|last| *last < position.container);
        self.list = Some(list);
        if is_over {
            info!(
                disk = %self.disk.root.display(),
                began = %position.began,
                "verified all blocks on the disk"
            );
            metrics::counter!("datanode_scrub_rounds").increment(1);
            let took = Duration::from_millis(now.since(position.began).0);
            self.rests_until = Instant::now() + round.saturating_sub(took);
            position = Position::begin(now);
        }
        if self.position.is_none() || is_over || self.stored_at.elapsed() >= STORE_EVERY {
            self.store(&position);
        }
        self.position = Some(position);
        report.container = position.container.0;
        metrics::counter!("datanode_scrubbed_bytes_total").increment(report.verified_bytes);
        Ok(PassStatus { requeue: Requeue::AfterInterval, report })
    }
}
