//! Errors, grouped by what the caller can do about them.

use std::path::{Path, PathBuf};

use rpc::{CallError, CallFault, NotApplied};
use tables::StorageFault;
use types::{Endpoint, GroupId, MemberId};

/// Error opening a log or state machine.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The log is corrupt: synced data has changed on disk. The files were left untouched.
    #[error(
        "{}: damaged at byte {offset}: {what}; inspect it with `trioxide repair wal --dir {}`",
        file.display(),
        dir.display()
    )]
    Damaged { dir: PathBuf, file: PathBuf, offset: u64, what: String },
    /// A segment is missing. `trioxide repair wal` refuses to repair such a log, because it would
    /// have to remove all entries after the gap as well.
    #[error("{}: the preceding log segment is missing", path.display())]
    MissingSegment { path: PathBuf },
    /// The log, the state and the configuration do not match: for example, a log without its state,
    /// or a directory that belongs to another member.
    #[error("{group} in {}: {what}", dir.display())]
    Mismatch { dir: PathBuf, group: GroupId, what: String },
    #[error("{what} {}: {source}", path.display())]
    Io { what: &'static str, path: PathBuf, source: std::io::Error },
    #[error(transparent)]
    Machine(#[from] StorageFault),
    #[error("cannot start the Raft group: {0}")]
    Raft(String),
    #[error("{0} is already running")]
    AlreadyRunning(GroupId),
    #[error("invalid setting: {0}")]
    Config(String),
}

impl OpenError {
    pub(crate) fn io(what: &'static str, path: &Path) -> impl FnOnce(std::io::Error) -> Self {
        let path = path.to_path_buf();
        move |source| Self::Io { what, path, source }
    }
}

/// Error from a proposal that failed or whose outcome is unknown.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Not applied. Contains the leader, if known.
    #[error("not the leader; the leader is {0:?}")]
    NotLeader(Option<Endpoint>),
    /// The command may have been applied, or may be applied later. Retry only with the same request
    /// id.
    #[error("outcome unknown: {0}")]
    Unknown(String),
    /// Not applied: the deadline passed first.
    #[error("the deadline passed before the command was appended to the log")]
    TooLate,
    /// Not applied: the group is not running.
    #[error("the group has stopped: {0}")]
    Stopped(String),
    #[error("the command is {bytes} bytes; the limit is {max}")]
    TooLarge { bytes: usize, max: usize },
    /// Not applied: the queue is full.
    #[error("the group is overloaded, retry later")]
    Busy,
}

impl<R> From<ProposeError> for CallError<R> {
    fn from(error: ProposeError) -> Self {
        CallFault::from(error).into()
    }
}

impl From<ProposeError> for CallFault {
    fn from(error: ProposeError) -> Self {
        match error {
            ProposeError::NotLeader(leader) => Self::NotApplied(NotApplied::NotLeader(leader)),
            ProposeError::Unknown(why) => Self::Unknown(why),
            ProposeError::TooLate => Self::NotApplied(NotApplied::TooLate),
            ProposeError::Busy => Self::NotApplied(NotApplied::Busy),
            ProposeError::Stopped(_) => {
                Self::NotApplied(NotApplied::Unavailable(error.to_string()))
            }
            ProposeError::TooLarge { .. } => {
                Self::NotApplied(NotApplied::Refused(error.to_string()))
            }
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BootstrapError {
    /// The group already has members. A second bootstrap would create a second group with the same
    /// id.
    #[error("the group already has members")]
    AlreadyInitialized,
    #[error("the member list does not include this member")]
    NotAMember,
    #[error("the group has stopped: {0}")]
    Stopped(String),
}

/// Error from a membership change.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    #[error(transparent)]
    Propose(#[from] ProposeError),
    #[error("another membership change is in progress")]
    Busy,
    #[error("{0} is not in the group")]
    NoSuchMember(MemberId),
    #[error("{0} would leave the group without voters")]
    LastVoter(MemberId),
    #[error("refused: {0}")]
    Refused(String),
}
