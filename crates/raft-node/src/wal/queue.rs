//! The flusher thread's operation queue and the state it shares with callers.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::{Condvar, Mutex};
use tokio::sync::watch;
use types::GroupId;

use super::frame::Note;
use super::index::Index;
use crate::{LogPosition, OpenError};

#[derive(Debug, Clone)]
pub struct WalOptions {
    /// Segment size. Every segment with a live entry is read at startup, so smaller segments make
    /// startup faster. However, they also cause more syncs, because each segment rollover costs
    /// one.
    pub segment_bytes: u64,
    /// Size of the recent-entry cache, which serves replication and the state machine.
    pub cache_bytes: u64,
    /// Number of bytes by which the garbage on disk may exceed the live entries. Above this limit,
    /// the live entries of the oldest segment are moved to a new one, so that the old segment can
    /// be reused even if a group is idle.
    pub garbage_bytes: u64,
    /// Maximum size of a command.
    pub max_command_bytes: usize,
}

impl Default for WalOptions {
    fn default() -> Self {
        Self {
            segment_bytes: 16 << 20,
            cache_bytes: 16 << 20,
            garbage_bytes: 32 << 20,
            max_command_bytes: 4 << 20,
        }
    }
}

impl WalOptions {
    pub(super) fn validate(&self) -> Result<(), OpenError> {
        let max = self.max_command_bytes as u64;
        if self.segment_bytes > u64::from(u32::MAX) {
            return Err(OpenError::Config("wal: segment_bytes must be below 4 GiB".to_owned()));
        }
        // Space for a command, for the checkpoints of many groups, and for the seal.
        if self.segment_bytes < max + (128 << 10) {
            return Err(OpenError::Config(
                "wal: segment_bytes must exceed max_command_bytes by 128 KiB".to_owned(),
            ));
        }
        Ok(())
    }
}

pub(crate) type Entries = Vec<(LogPosition, Bytes)>;

/// Callback that receives the outcome of an operation. It is called once, usually on the flusher
/// thread, so it must not block.
pub(crate) type Done = Box<dyn FnOnce(io::Result<()>) + Send>;

pub(super) enum Change {
    Append(Entries),
    Note(Note),
}

pub(super) struct Operation {
    pub(super) group: GroupId,
    pub(super) change: Change,
    pub(super) done: Option<Done>,
}

/// State shared between the log handles and the flusher thread.
pub(super) struct Shared {
    pub(super) state: Mutex<State>,
    pub(super) queued: Condvar,
    pub(super) failure: watch::Sender<Option<String>>,
    pub(super) syncs: AtomicU64,
}

pub(super) struct State {
    pub(super) index: Index,
    pub(super) queue: VecDeque<Operation>,
    /// Queue length at which the flusher thread is woken.
    pub(super) wanted: usize,
    /// Commit positions to write with the next operation. They are not worth a sync of their own.
    pub(super) committed: BTreeMap<GroupId, LogPosition>,
    pub(super) closing: bool,
    pub(super) failed: Option<String>,
}

impl Shared {
    pub(super) fn count_syncs(&self, syncs: &mut u64) {
        let count = std::mem::take(syncs);
        self.syncs.fetch_add(count, Ordering::Relaxed);
        metrics::counter!("raft_wal_syncs").increment(count);
    }

    /// Fails `operations`, along with every queued and future operation.
    pub(super) fn fail(&self, what: &str, operations: VecDeque<Operation>) {
        tracing::error!(%what, "cannot write the log; the process will exit");
        let waiting = {
            let mut state = self.state.lock();
            state.failed = Some(what.to_owned());
            std::mem::take(&mut state.queue)
        };
        self.failure.send_replace(Some(what.to_owned()));
        for done in operations.into_iter().chain(waiting).filter_map(|operation| operation.done) {
            done(Err(io::Error::other(what.to_owned())));
        }
    }
}
