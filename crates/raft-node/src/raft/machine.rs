//! Adapts a [`StateMachine`] to openraft.
//!
//! Building a snapshot does not copy any data. It only records the position of a durable state,
//! which is all that Raft needs to purge the log. The rows are read only if a follower is so far
//! behind that it needs them.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use futures_util::{Stream, StreamExt};
use openraft::alias::SnapshotOf;
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, RaftSnapshotBuilder, Snapshot};
use parking_lot::Mutex;
use tables::StorageFault;
use tokio::sync::Notify;
use types::LogIndex;

use super::types::{
    Answer, RaftLogId, RaftMembers, RaftSnapshotMeta, TypeConfig, from_members, from_position,
    from_progress, to_members, to_position, to_progress,
};
use crate::{Entry, Progress, SnapshotSink, SnapshotSource, StateMachine};

pub(crate) type Raft = openraft::Raft<TypeConfig, MachineAdapter>;

/// Content of a snapshot.
pub(crate) enum SnapshotData {
    /// Placeholder with no data. The state is read only when a follower needs it.
    Mark,
    Source(Box<dyn SnapshotSource>),
    /// Fully received but not yet installed.
    Received(Box<dyn SnapshotSink>),
}

#[derive(Clone)]
pub(crate) struct MachineAdapter {
    shared: Arc<Adapter>,
}

struct Adapter {
    machine: Arc<dyn StateMachine>,
    /// Progress after the last `apply` or installed snapshot.
    applied: Mutex<Progress>,
    /// Apply progress persisted by the last flush.
    marked: Mutex<Progress>,
    /// Index of the last snapshot handed to openraft.
    given: AtomicU64,
    /// Whether the group is running. Before it runs, openraft asks only for the position of the
    /// snapshot, not for its rows.
    running: AtomicBool,
    /// Notified when at least `pressure_bytes` bytes are unflushed, so that the next flush starts
    /// early.
    pressure: Notify,
    pressure_bytes: u64,
    /// Notified when a snapshot from another member has replaced the state.
    installed: Notify,
}

/// Entry and byte limits for a single apply batch. Readers wait for at most one batch.
const BATCH: usize = 256;
const BATCH_BYTES: usize = 1 << 20;

pub(crate) fn to_io(fault: StorageFault) -> io::Error {
    io::Error::other(fault.to_string())
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StorageFault> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?.map_err(to_io)
}

fn snapshot(
    progress: &Progress,
    data: SnapshotData,
) -> io::Result<SnapshotOf<TypeConfig, SnapshotData>> {
    let meta = from_progress(progress).ok_or_else(|| {
        io::Error::other("the state machine's progress has an invalid member list")
    })?;
    Ok(Snapshot { meta, snapshot: data })
}

impl MachineAdapter {
    pub(crate) fn new(
        machine: Arc<dyn StateMachine>,
        progress: Progress,
        pressure_bytes: u64,
    ) -> Self {
        let adapter = Adapter {
            machine,
            applied: Mutex::new(progress.clone()),
            given: AtomicU64::new(progress.index().0),
            marked: Mutex::new(progress),
            running: AtomicBool::new(false),
            pressure: Notify::new(),
            pressure_bytes,
            installed: Notify::new(),
        };
        Self { shared: Arc::new(adapter) }
    }

    /// Resolves when a flush should start early.
    pub(crate) async fn pressed(&self) {
        self.shared.pressure.notified().await;
    }

    /// Resolves once a snapshot has been installed since the previous call.
    pub(crate) async fn installed(&self) {
        self.shared.installed.notified().await;
    }

    /// Marks the group as running. From now on, openraft requests a snapshot only if a follower
    /// needs its rows.
    pub(crate) fn set_running(&self) {
        self.shared.running.store(true, Ordering::Relaxed);
    }

    pub(crate) fn machine(&self) -> &Arc<dyn StateMachine> {
        &self.shared.machine
    }

    /// Returns whether `member` is the only voter in the applied state.
    pub(crate) fn is_only_voter(&self, member: u64) -> bool {
        let applied = self.shared.applied.lock();
        matches!(&applied.members.voters[..], [set] if set.len() == 1 && set.contains(&member))
    }

    pub(crate) fn applied(&self) -> Progress {
        self.shared.applied.lock().clone()
    }

    /// Returns the progress that is on disk. After a start, this excludes the replayed entries.
    pub(crate) fn flushed(&self) -> Progress {
        self.shared.marked.lock().clone()
    }

    /// Makes all applied entries durable and returns the index of the last one, up to which the log
    /// may be purged. Blocks the calling thread.
    pub(crate) fn flush(&self) -> Result<LogIndex, StorageFault> {
        let progress = self.applied();
        let durable = self.shared.machine.flush()?;
        let mut marked = self.shared.marked.lock();
        if durable < progress.index() {
            // Some applied entries are not durable yet. They stay in the log until a later flush
            // succeeds.
            tracing::warn!(
                %durable,
                applied = %progress.index(),
                "some applied entries are not on disk yet; they stay in the log"
            );
        } else if marked.last_index() < progress.last_index() {
            *marked = progress;
        }
        Ok(marked.index())
    }

    async fn apply_batch(&self, batch: Vec<EntryResponder<TypeConfig>>) -> io::Result<()> {
        let shared = Arc::clone(&self.shared);
        let (batch, answers) = blocking(move || {
            let mut progress = shared.applied.lock().clone();
            for (entry, _) in &batch {
                // Raft delivers every entry exactly once and in order. If one were skipped, this
                // member's state would diverge from the rest of the group.
                let (index, next) =
                    (entry.log_id.index, progress.applied.map_or(0, |applied| applied.index + 1));
                assert!(
                    index == next || cfg!(test) && index > next,
                    "expected entry {next}, but got {index}; only openraft's tests leave gaps"
                );
                progress.applied = Some(to_position(&entry.log_id));
                if let EntryPayload::Membership(members) = &entry.payload {
                    progress.members = to_members(Some(&entry.log_id), members);
                }
            }
            let entries: Vec<Entry<'_>> = batch
                .iter()
                .map(|(entry, _)| Entry {
                    index: LogIndex(entry.log_id.index),
                    command: match &entry.payload {
                        EntryPayload::Normal(payload) => payload.command(),
                        EntryPayload::Blank | EntryPayload::Membership(_) => None,
                    },
                })
                .collect();
            let answers = shared.machine.apply(&entries, progress.clone())?;
            if answers.len() != entries.len() {
                return Err(StorageFault(format!(
                    "{} results for {} entries",
                    answers.len(),
                    entries.len()
                )));
            }
            *shared.applied.lock() = progress;
            Ok((batch, answers))
        })
        .await?;
        if self.shared.machine.applied_bytes() >= self.shared.pressure_bytes {
            self.shared.pressure.notify_one();
        }
        for ((_, responder), answer) in batch.into_iter().zip(answers) {
            if let Some(responder) = responder {
                responder.send(Answer(answer));
            }
        }
        Ok(())
    }
}

fn install(
    machine: &dyn StateMachine,
    data: SnapshotData,
    progress: Progress,
) -> Result<(), StorageFault> {
    match data {
        SnapshotData::Received(sink) => sink.finish(progress),
        SnapshotData::Source(mut source) => {
            let mut sink = machine.install()?;
            while let Some(frame) = source.next_frame()? {
                sink.frame(&frame)?;
            }
            sink.finish(progress)
        }
        SnapshotData::Mark => {
            Err(StorageFault("a snapshot marker has no rows to install".to_owned()))
        }
    }
}

fn command_bytes(item: &EntryResponder<TypeConfig>) -> usize {
    match &item.0.payload {
        EntryPayload::Normal(payload) => payload.stored().len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    }
}

impl RaftStateMachine<TypeConfig> for MachineAdapter {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<RaftLogId>, RaftMembers)> {
        let progress = self.applied();
        let members = from_members(&progress.members)
            .ok_or_else(|| io::Error::other("the state machine has an invalid member list"))?;
        Ok((progress.applied.map(from_position), members))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + Send,
    {
        let mut batch = Vec::new();
        let mut bytes = 0;
        while let Some(item) = entries.next().await {
            let item = item?;
            bytes += command_bytes(&item);
            batch.push(item);
            if batch.len() >= BATCH || bytes >= BATCH_BYTES {
                self.apply_batch(std::mem::take(&mut batch)).await?;
                bytes = 0;
            }
        }
        if batch.is_empty() { Ok(()) } else { self.apply_batch(batch).await }
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(
        &mut self,
        meta: &RaftSnapshotMeta,
        data: SnapshotData,
    ) -> io::Result<()> {
        let progress = to_progress(meta);
        let reached = progress.clone();
        let machine = Arc::clone(&self.shared.machine);
        blocking(move || install(&*machine, data, progress)).await?;
        let mut applied = self.shared.applied.lock();
        // Raft refuses snapshots that end before the last committed entry.
        assert!(
            reached.last_index() >= applied.last_index(),
            "a snapshot up to {:?} is older than the applied entry {:?}",
            reached.applied,
            applied.applied
        );
        self.shared.given.store(reached.index().0, Ordering::Relaxed);
        *self.shared.marked.lock() = reached.clone();
        *applied = reached;
        self.shared.installed.notify_one();
        Ok(())
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> io::Result<Option<SnapshotOf<TypeConfig, SnapshotData>>> {
        if !self.shared.running.load(Ordering::Relaxed) {
            let progress = self.flushed();
            return progress.applied.map(|_| snapshot(&progress, SnapshotData::Mark)).transpose();
        }
        let machine = Arc::clone(&self.shared.machine);
        let (progress, source) = blocking(move || machine.snapshot()).await?;
        progress.applied.map(|_| snapshot(&progress, SnapshotData::Source(source))).transpose()
    }
}

impl RaftSnapshotBuilder<TypeConfig> for MachineAdapter {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<TypeConfig, SnapshotData>> {
        let given = self.shared.given.load(Ordering::Relaxed);
        // Flush only if there has been no flush since the last snapshot. The caller has usually
        // just flushed in order to purge the log, and another flush would sync the disk again for a
        // few entries.
        if self.shared.marked.lock().index().0 <= given {
            let adapter = self.clone();
            blocking(move || adapter.flush()).await?;
        }
        let progress = self.flushed();
        self.shared.given.store(progress.index().0, Ordering::Relaxed);
        snapshot(&progress, SnapshotData::Mark)
    }
}
