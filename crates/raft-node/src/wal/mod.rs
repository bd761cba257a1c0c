//! Write-ahead log shared by all groups in a process.
//!
//! An operation changes the in-memory index when it is queued, in call order, and completes once
//! its bytes are synced. Appends that are queued together, from any group, share one write and one
//! sync. The vote, purge point and member id of every group are rewritten at the start of each
//! segment, so a segment without live entries can be deleted.
//!
//! A failed write or sync is fatal: all later operations fail, and the process must exit and read
//! its log again.

mod flusher;
mod frame;
mod index;
mod queue;
mod read;
mod recovery;
mod repair;
mod segment;
mod synced;
#[cfg(test)]
mod tests;
mod window;

use std::collections::{BTreeMap, VecDeque};
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::{Condvar, Mutex};
use tokio::sync::watch;
use types::GroupId;

use self::flusher::{Flusher, Preparer, Writer};
use self::frame::Note;
pub(crate) use self::frame::{GroupHead, StoredVote};
pub(crate) use self::index::LogExtent;
use self::index::{GroupLog, Index};
pub use self::queue::WalOptions;
use self::queue::{Change, Operation, Shared, State};
pub(crate) use self::queue::{Done, Entries};
pub use self::repair::{WalRepair, repair_wal};
use crate::{LogPosition, OpenError};

/// Handle to the log. When the last handle is dropped, the log writes the queued operations and
/// closes.
#[derive(Clone)]
pub(crate) struct Wal(Arc<Closing>);

struct Closing {
    shared: Arc<Shared>,
    flusher: Mutex<Option<std::thread::JoinHandle<()>>>,
    /// Held until the log is closed. Another process can then open the log, even if handles remain.
    lock: Mutex<Option<File>>,
}

impl Drop for Closing {
    fn drop(&mut self) {
        self.close();
    }
}

impl Closing {
    fn close(&self) {
        self.shared.state.lock().closing = true;
        self.shared.queued.notify_one();
        let Some(flusher) = self.flusher.lock().take() else { return };
        // If a completion callback drops the last handle, this code runs in the flusher's own
        // thread, and a thread cannot join itself.
        if flusher.thread().id() != std::thread::current().id() && flusher.join().is_err() {
            tracing::error!("the log flusher thread panicked");
        }
        *self.lock.lock() = None;
    }
}

impl Wal {
    /// Recovers the log in `dir` and opens it for appending. Blocks the calling thread.
    pub(crate) fn open(dir: &Path, options: WalOptions) -> Result<Self, OpenError> {
        options.validate()?;
        std::fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(dir)
            .map_err(OpenError::io("making", dir))?;
        sync_parent(dir).map_err(OpenError::io("syncing the parent directory of", dir))?;
        let lock = lock(dir)?;
        let recovery::Recovered { mut index, tail } = recovery::recover(dir, options.cache_bytes)?;
        let heads = index.groups.iter().map(|(group, log)| (*group, log.head.clone())).collect();
        let last = index.segments.last_key_value().map(|(sequence, _)| *sequence);
        let started = Preparer::start(dir.to_path_buf())
            .and_then(|p| Writer::start(options, tail, last, heads, p));
        let mut writer = started.map_err(OpenError::io("writing to the log in", dir))?;
        index
            .segments
            .extend(writer.entered().into_iter().map(|segment| (segment.sequence, segment)));
        let state = State {
            index,
            queue: VecDeque::new(),
            wanted: 1,
            committed: BTreeMap::new(),
            closing: false,
            failed: None,
        };
        let shared = Arc::new(Shared {
            state: Mutex::new(state),
            queued: Condvar::new(),
            failure: watch::Sender::new(None),
            syncs: AtomicU64::new(0),
        });
        let flusher = Flusher::new(Arc::clone(&shared), writer);
        let thread =
            std::thread::Builder::new().name("wal-flusher".to_owned()).spawn(move || flusher.run());
        let thread = thread.map_err(OpenError::io("starting the flusher thread for", dir))?;
        Ok(Self(Arc::new(Closing {
            shared,
            flusher: Mutex::new(Some(thread)),
            lock: Mutex::new(Some(lock)),
        })))
    }

    /// Writes the queued operations and stops the flusher thread. Later operations fail.
    pub(crate) fn close(&self) {
        self.0.close();
    }

    /// Number of syncs so far.
    pub(crate) fn syncs(&self) -> u64 {
        self.0.shared.syncs.load(Ordering::Relaxed)
    }

    /// Returns a channel that receives the error if the log becomes unwritable.
    pub(crate) fn failure(&self) -> watch::Receiver<Option<String>> {
        self.0.shared.failure.subscribe()
    }

    pub(crate) fn groups(&self) -> Vec<GroupId> {
        let mut groups: Vec<GroupId> =
            self.0.shared.state.lock().index.groups.keys().copied().collect();
        groups.sort_unstable();
        groups
    }

    pub(crate) fn head(&self, group: GroupId) -> Option<GroupHead> {
        self.0.shared.state.lock().index.groups.get(&group).map(|log| log.head.clone())
    }

    pub(crate) fn extent(&self, group: GroupId) -> LogExtent {
        self.0
            .shared
            .state
            .lock()
            .index
            .groups
            .get(&group)
            .map_or_else(LogExtent::default, GroupLog::extent)
    }

    /// Whether the group's log contains an entry or a vote.
    pub(crate) fn is_initialized(&self, group: GroupId) -> bool {
        let has_voted = |head: GroupHead| head.vote.is_some_and(|vote| vote.term > 0);
        self.extent(group).last.is_some() || self.head(group).is_some_and(has_voted)
    }

    pub(crate) fn start_group(&self, group: GroupId, me: u64, done: Done) {
        self.queue(group, Change::Note(Note::Start(me)), Some(done), |index| {
            index.groups.entry(group).or_insert_with(|| GroupLog::new(GroupHead::new(me)));
            Ok(())
        });
    }

    pub(crate) fn remove_group(&self, group: GroupId, done: Done) {
        self.queue(group, Change::Note(Note::Remove), Some(done), |index| {
            known(index, group)?;
            index.remove_group(group);
            Ok(())
        });
    }

    /// Appends entries. They can be read when this returns, and are on disk when `done` is called.
    pub(crate) fn append(&self, group: GroupId, entries: Entries, done: Done) {
        self.queue_with(group, Some(done), |index| {
            index.append(group, &entries)?;
            Ok(Change::Append(entries))
        });
    }

    pub(crate) fn save_vote(&self, group: GroupId, vote: StoredVote, done: Done) {
        self.queue(group, Change::Note(Note::Vote(vote)), Some(done), |index| {
            let head = &mut known(index, group)?.head;
            // Raft refuses votes for older terms. Forgetting a vote for a later term would allow a
            // second leader in that term.
            assert!(
                head.vote.is_none_or(|before| before.term <= vote.term),
                "{group}: vote {vote:?} is older than the stored vote {:?}",
                head.vote
            );
            head.vote = Some(vote);
            Ok(())
        });
    }

    pub(crate) fn truncate_after(&self, group: GroupId, after: Option<u64>, done: Done) {
        self.queue(group, Change::Note(Note::Truncate(after)), Some(done), |index| {
            let committed = known(index, group)?.head.committed.map(|at| at.index);
            // Raft never removes committed entries, so the request must come from a faulty leader.
            if committed > after {
                return Err(format!(
                    "{group}: entries up to {committed:?} are committed and cannot be removed \
                     after {after:?}"
                ));
            }
            index.truncate(group, after);
            Ok(())
        });
    }

    pub(crate) fn purge(&self, group: GroupId, upto: LogPosition, done: Done) {
        self.queue(group, Change::Note(Note::Purge(upto)), Some(done), |index| {
            known(index, group)?;
            index.purge(group, upto);
            Ok(())
        });
    }

    /// Saves the commit position, which is written with the next operation. If it is lost, a
    /// restarted member only waits slightly longer for a leader.
    pub(crate) fn save_committed(&self, group: GroupId, at: LogPosition) {
        let mut state = self.0.shared.state.lock();
        if let Some(log) = state.index.groups.get_mut(&group) {
            log.head.committed = Some(at);
            state.committed.insert(group, at);
        }
    }

    /// Records that the group's log lacks entries up to `missing`, which this member had
    /// acknowledged. `None` records that the log has these entries again. The record is on disk
    /// before anything that is queued later.
    pub(crate) fn save_missing(&self, group: GroupId, missing: Option<LogPosition>) {
        self.queue_with(group, None, |index| {
            let log = known(index, group)?;
            log.head.missing = missing;
            // Earlier releases ignore the new field, so they can still read this record.
            Ok(Change::Note(Note::Checkpoint(log.head.clone())))
        });
    }

    /// Returns the end index of a read that starts at `from` and is limited to `bytes` bytes. The
    /// first entry is always included, even if it is larger.
    pub(crate) fn limit(&self, group: GroupId, from: u64, end: u64, bytes: usize) -> u64 {
        self.0
            .shared
            .state
            .lock()
            .index
            .groups
            .get(&group)
            .map_or(end, |log| log.limit(from, end, bytes))
    }

    /// Returns the entries that exist in the range, if all of them are in memory.
    pub(crate) fn read_cached(&self, group: GroupId, from: u64, end: u64) -> Option<Entries> {
        read::cached(&self.0.shared, group, from, end)
    }

    /// Returns the entries that exist in the range. Blocks while reading from disk.
    pub(crate) fn read(&self, group: GroupId, from: u64, end: u64) -> io::Result<Entries> {
        read::entries(&self.0.shared, group, from, end)
    }

    fn queue(
        &self,
        group: GroupId,
        change: Change,
        done: Option<Done>,
        update: impl FnOnce(&mut Index) -> Result<(), String>,
    ) {
        self.queue_with(group, done, |index| update(index).map(|()| change));
    }

    /// Atomically updates the index and queues the operation.
    fn queue_with(
        &self,
        group: GroupId,
        done: Option<Done>,
        update: impl FnOnce(&mut Index) -> Result<Change, String>,
    ) {
        let mut state = self.0.shared.state.lock();
        let refused = match (&state.failed, state.closing) {
            (Some(failed), _) => Some(failed.clone()),
            (None, true) => Some("the log is closed".to_owned()),
            (None, false) => None,
        };
        let outcome = refused.map_or_else(|| update(&mut state.index), Err);
        match outcome {
            Ok(change) => {
                state.queue.push_back(Operation { group, change, done });
                let is_enough = state.queue.len() >= state.wanted;
                drop(state);
                if is_enough {
                    self.0.shared.queued.notify_one();
                }
            }
            Err(why) => {
                drop(state);
                flusher::complete(done, Err(io::Error::other(why)));
            }
        }
    }
}

/// Returns the log of a group, or an error if the group has none. Without this check, a record for
/// such a group would create a log at the next start.
fn known(index: &mut Index, group: GroupId) -> Result<&mut GroupLog, String> {
    index.groups.get_mut(&group).ok_or_else(|| format!("{group} has no log on this disk"))
}

/// Syncs the parent directory. Until a new directory's entry in its parent is on disk, a power
/// failure can lose the directory together with the synced files in it.
pub(crate) fn sync_parent(path: &Path) -> io::Result<()> {
    match path.parent() {
        Some(parent) if parent.as_os_str().is_empty() => segment::sync_dir(Path::new(".")),
        Some(parent) => segment::sync_dir(parent),
        None => Ok(()),
    }
}

/// Locks the directory against use by other processes.
fn lock(dir: &Path) -> Result<File, OpenError> {
    let path = dir.join("lock");
    let file = OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(&path);
    let file = file.map_err(OpenError::io("opening", &path))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(std::fs::TryLockError::WouldBlock) => {
            Err(OpenError::Config(format!("another process is using the log in {}", dir.display())))
        }
        Err(std::fs::TryLockError::Error(error)) => Err(OpenError::io("locking", &path)(error)),
    }
}
