//! Object ids, assigned from ranges that are reserved through the log.

use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use om_core::{Proposal, ReserveIds};
use parking_lot::Mutex;
use raft_node::{Group, ProposeError};
use runtime::Shutdown;
use types::ObjectId;

/// Source of object ids. Each id is assigned only once: every reservation in the log returns a new
/// range, and only the member that proposed the reservation uses it. A member that loses leadership
/// keeps its range and resumes using it if re-elected. A crash wastes the rest of the range, which
/// does not matter with 2^64 ids.
#[derive(Debug, Clone)]
pub(crate) struct ObjectIds {
    group: Group,
    shutdown: Shutdown,
    ranges: Arc<Mutex<Ranges>>,
    reserving: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Debug, Default)]
struct Ranges {
    now: Range<u64>,
    next: Range<u64>,
    is_reserving: bool,
}

impl ObjectIds {
    pub(crate) fn new(group: Group, shutdown: Shutdown) -> Self {
        Self { group, shutdown, ranges: Arc::default(), reserving: Arc::default() }
    }

    /// Returns the next id. Waits for the log only if no reserved ids remain, for example before
    /// the first write of a new leader.
    pub(crate) async fn next(&self, deadline: Instant) -> Result<ObjectId, ProposeError> {
        loop {
            if let Some(id) = self.take(deadline) {
                return Ok(id);
            }
            let _one_at_a_time = self.reserving.lock().await;
            if self.ranges.lock().next.is_empty() {
                self.reserve(deadline).await?;
            }
        }
    }

    fn take(&self, deadline: Instant) -> Option<ObjectId> {
        let mut ranges = self.ranges.lock();
        if ranges.now.is_empty() {
            ranges.now = std::mem::take(&mut ranges.next);
        }
        let id = ranges.now.next().map(ObjectId);
        let is_low = ranges.now.end - ranges.now.start < ReserveIds::COUNT / 2;
        if id.is_some() && is_low && ranges.next.is_empty() && !ranges.is_reserving {
            ranges.is_reserving = true;
            let ids = self.clone();
            self.shutdown.spawn_until(async move {
                // If this fails, `next` tries again once the current range is used up.
                let _ = ids.reserve(deadline).await;
                ids.ranges.lock().is_reserving = false;
            });
        }
        id
    }

    async fn reserve(&self, deadline: Instant) -> Result<(), ProposeError> {
        let command = om_core::Command::from(ReserveIds {}).to_bytes();
        let proposed = self.group.propose(None, command, deadline).await?;
        let answer = ReserveIds::answer(&proposed.answer)
            .map_err(|fault| ProposeError::Unknown(fault.to_string()))?;
        let first = match answer {
            Ok(ObjectId(first)) => first,
            Err(never) => match never {},
        };
        let mut ranges = self.ranges.lock();
        if ranges.next.is_empty() {
            ranges.next = first..first + ReserveIds::COUNT;
        }
        Ok(())
    }
}
