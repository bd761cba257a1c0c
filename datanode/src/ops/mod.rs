//! Block operations, one per file.

pub(crate) mod delete;
pub(crate) mod export;
pub(crate) mod put;
pub(crate) mod read;
pub(crate) mod replicate;
pub(crate) mod write;

use rpc::{CallError, NotApplied};

use crate::disk::DiskError;
use crate::pipeline::PipelineUnavailable;
use crate::shared::Inner;
use crate::tokens::Refused;

/// Converts a token refusal to a call error. `denied` is the operation's rejection for invalid
/// tokens.
fn refused<R>(refused: Refused, denied: R) -> CallError<R> {
    match refused {
        Refused::Denied => CallError::Rejected(denied),
        Refused::NotReady => CallError::unavailable("no token keys yet"),
    }
}

/// Converts a [`PipelineUnavailable`] reason to a call error.
fn not_served<R>(datanode: &Inner, why: PipelineUnavailable, closed: R, full: R) -> CallError<R> {
    match why {
        PipelineUnavailable::Closed => CallError::Rejected(closed),
        PipelineUnavailable::Starting => CallError::unavailable("the datanode is still starting"),
        PipelineUnavailable::Full => CallError::Rejected(full),
        PipelineUnavailable::Stopping | PipelineUnavailable::Stopped => {
            if why == PipelineUnavailable::Stopping {
                // Wake the heartbeat task. If this member is the leader, the task transfers
                // leadership.
                datanode.beat.notify_one();
            }
            CallError::unavailable("the datanode's disk is too full to apply the pipeline's log")
        }
    }
}

/// Converts a disk error to a call error. Use only if the failed operation had no side effects.
fn not_done<R>(error: DiskError, full: R) -> CallError<R> {
    match error {
        DiskError::Full => CallError::Rejected(full),
        DiskError::TooManyFiles => CallError::NotApplied(NotApplied::Busy),
        DiskError::Unreadable(why) | DiskError::Failed(why) => CallError::unavailable(why),
    }
}
