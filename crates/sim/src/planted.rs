//! Bugs that can be planted to prove that the simulation would detect them.
//!
//! They are outside the production code: in the simulated disk, in a wrapper around the state
//! machine, or in a service that only the simulation uses. A release therefore cannot contain them.

use std::fs::DirEntry;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use bytes::Bytes;
use clap::ValueEnum;
use raft_node::{Entry, Progress, SnapshotSink, SnapshotSource, StateMachine};
use tables::StorageFault;
use types::LogIndex;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Bug {
    /// The log acknowledges entries before they are synced.
    ReplyBeforeSync,
    /// The directory of a new file is not synced.
    NoFolderSync,
    /// A failed sync is ignored.
    IgnoredSyncError,
    /// The log is purged before the state machine has stored the entries.
    EarlyPurge,
    /// A snapshot lacks its last frame.
    IncompleteSnapshot,
    /// A member that has lost its disk rejoins under its old id. This was a real bug.
    WipedMember,
    /// The leader serves lease reads, which can be stale after its process has been paused.
    StaleLease,
    /// A member that considers itself the leader serves reads without contacting a majority.
    ReadWithoutQuorum,
    /// The leader checks a write's condition before it proposes the write, instead of when the
    /// write is applied.
    EarlyCondition,
    /// A repeated request is applied again.
    RepeatedRequest,
    /// A restarted leader trusts its old term, and serves reads until it hears of another leader.
    RestoredLeader,
    /// A datanode acknowledges blocks without syncing their container file.
    UnsyncedBlock,
    /// A block that two objects share is freed when the first of them is deleted.
    FreedSharedBlock,
    /// A container is copied from a replica that lacks its last block.
    StaleRepair,
    /// The OM forgets freed blocks without reporting them to the SCM.
    ForgottenDeletion,
    /// A member whose join was interrupted does not ask for admission again. This was a real bug.
    AbandonedJoin,
    /// A datanode with a full disk skips the bytes of a log entry. This was a real bug.
    SkippedWhenFull,
    /// A process does not start if it finds an unfinished log segment. This was a real bug.
    /// The simulation itself refuses the start, so this only shows that a seed reaches that state.
    RefusedSegment,
    /// A gateway caches the OM's replies to lookups, and sometimes uses an old one.
    CachedLookup,
    /// A listing skips the last key of each full page.
    SkippedKey,
    /// A gateway repeats a delete under a new request id.
    RepeatedDelete,
}

/// Number of the planted bug plus one, or zero if there is none.
static PLANTED: AtomicU8 = AtomicU8::new(0);

pub(crate) fn plant(bug: Bug) {
    PLANTED.store(bug as u8 + 1, Ordering::Relaxed);
}

impl Bug {
    /// Returns whether this bug exists only in a whole cluster.
    pub(crate) fn needs_cluster(self) -> bool {
        matches!(
            self,
            Self::UnsyncedBlock
                | Self::FreedSharedBlock
                | Self::StaleRepair
                | Self::ForgottenDeletion
                | Self::AbandonedJoin
                | Self::SkippedWhenFull
                | Self::CachedLookup
                | Self::SkippedKey
                | Self::RepeatedDelete
        )
    }

    /// Returns whether this bug can cause a violation. Other violations do not count as detections.
    pub(crate) fn explains(self, violation: &str) -> bool {
        let symptoms: &[&str] = match self {
            Self::ReplyBeforeSync
            | Self::NoFolderSync
            | Self::IgnoredSyncError
            | Self::EarlyPurge => &["cannot open the log", "leaving a gap", "different rows"],
            Self::IncompleteSnapshot => &["different rows"],
            Self::WipedMember
            | Self::StaleLease
            | Self::ReadWithoutQuorum
            | Self::EarlyCondition
            | Self::RepeatedRequest
            | Self::RestoredLeader
            | Self::CachedLookup => &["not linearizable"],
            Self::UnsyncedBlock | Self::FreedSharedBlock | Self::StaleRepair => {
                &["without three copies"]
            }
            Self::ForgottenDeletion => &["did not free unused blocks"],
            Self::AbandonedJoin => &["not all members vote"],
            Self::SkippedWhenFull => &["but its disk is intact"],
            Self::RefusedSegment => &["a segment of the log is unfinished"],
            Self::SkippedKey => &["a listing lacks"],
            Self::RepeatedDelete => &["more versions than requests"],
        };
        symptoms.iter().any(|symptom| violation.contains(symptom))
    }

    pub(crate) fn is_planted(self) -> bool {
        PLANTED.load(Ordering::Relaxed) == self as u8 + 1
    }
}

/// Implements [`Bug::RefusedSegment`].
pub(crate) fn refuse_unfinished_segment(log: &Path) -> Result<(), String> {
    let mut files = std::fs::read_dir(log).into_iter().flatten().flatten();
    let is_unfinished = |file: DirEntry| file.file_name().to_string_lossy().starts_with("spare-");
    if Bug::RefusedSegment.is_planted() && files.any(is_unfinished) {
        return Err("a segment of the log is unfinished".to_owned());
    }
    Ok(())
}

/// Returns the state machine with the planted bug, if the bug affects state machines.
pub(crate) fn with_bugs(machine: Arc<dyn StateMachine>) -> Arc<dyn StateMachine> {
    if Bug::EarlyPurge.is_planted() || Bug::IncompleteSnapshot.is_planted() {
        Arc::new(Flawed(machine))
    } else {
        machine
    }
}

struct Flawed(Arc<dyn StateMachine>);

impl StateMachine for Flawed {
    fn progress(&self) -> Result<Progress, StorageFault> {
        self.0.progress()
    }

    fn apply(&self, batch: &[Entry<'_>], progress: Progress) -> Result<Vec<Bytes>, StorageFault> {
        self.0.apply(batch, progress)
    }

    fn flush(&self) -> Result<LogIndex, StorageFault> {
        if Bug::EarlyPurge.is_planted() {
            return Ok(self.0.progress()?.index());
        }
        self.0.flush()
    }

    fn snapshot(&self) -> Result<(Progress, Box<dyn SnapshotSource>), StorageFault> {
        let (progress, source) = self.0.snapshot()?;
        if Bug::IncompleteSnapshot.is_planted() {
            return Ok((progress, Box::new(WithoutLast { source, next: None })));
        }
        Ok((progress, source))
    }

    fn install(&self) -> Result<Box<dyn SnapshotSink>, StorageFault> {
        self.0.install()
    }

    fn applied_bytes(&self) -> u64 {
        self.0.applied_bytes()
    }

    fn health(&self) -> Result<(), StorageFault> {
        self.0.health()
    }
}

/// Omits the last frame of a snapshot.
struct WithoutLast {
    source: Box<dyn SnapshotSource>,
    next: Option<Bytes>,
}

impl SnapshotSource for WithoutLast {
    fn next_frame(&mut self) -> Result<Option<Bytes>, StorageFault> {
        if self.next.is_none() {
            self.next = self.source.next_frame()?;
        }
        let following = self.source.next_frame()?;
        let frame = std::mem::replace(&mut self.next, following);
        Ok(frame.filter(|_| self.next.is_some()))
    }
}
