//! Error statuses for rejected commands.

use std::fmt::Debug;

use gateway_core::{S3Error, S3ErrorCode};
use om_api::{BucketRejected, CommitRejected, Denied, OpenKeyRejected, PathConflict};
use ozone_core::messages::om::Status;
use ozone_core::names::InvalidName;
use rpc::{CallError, NotApplied};
use tracing::warn;

use super::identity::must_log_in_again;

/// Status and message of a refused command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Refusal {
    pub(super) status: Status,
    pub(super) message: String,
    /// Whether the client can safely retry: the cluster was unavailable, so the command had no
    /// effect.
    pub(super) can_repeat: bool,
    /// Whether the OM did not respond, so the command may have had an effect.
    pub(super) is_unknown: bool,
}

impl Refusal {
    pub(super) fn new(status: Status, message: impl Into<String>) -> Self {
        Self { status, message: message.into(), can_repeat: false, is_unknown: false }
    }

    /// Returns a refusal that makes the client back off and retry.
    pub(super) fn busy(message: &str) -> Self {
        Self { can_repeat: true, ..Self::new(Status::ScmInSafeMode, message) }
    }

    pub(super) fn not_supported(what: &str) -> Self {
        Self::new(Status::NotSupportedOperation, format!("{what} is not supported"))
    }
}

impl From<InvalidName> for Refusal {
    fn from(error: InvalidName) -> Self {
        let status = match &error {
            InvalidName::Volume(_) => Status::InvalidVolumeName,
            InvalidName::Bucket(_) => Status::InvalidBucketName,
            InvalidName::Path(_) => Status::InvalidKeyName,
        };
        Self::new(status, error.to_string())
    }
}

impl From<S3Error> for Refusal {
    fn from(error: S3Error) -> Self {
        let status = match error.code() {
            S3ErrorCode::AccessDenied => Status::PermissionDenied,
            S3ErrorCode::NoSuchBucket => Status::BucketNotFound,
            S3ErrorCode::NoSuchKey => Status::KeyNotFound,
            // Clients retry file creation for about 90 seconds when they receive this status.
            S3ErrorCode::ServiceUnavailable | S3ErrorCode::SlowDown => Status::ScmInSafeMode,
            S3ErrorCode::InternalError | S3ErrorCode::StorageFull => Status::InternalError,
            _ => Status::InvalidRequest,
        };
        Self::new(status, error.message())
    }
}

pub(super) fn denied(why: Denied) -> Refusal {
    if must_log_in_again(why) {
        return Refusal::new(Status::InvalidToken, "this token's access key has changed");
    }
    Refusal::new(Status::PermissionDenied, why.to_string())
}

/// Returns the refusal for a failed call. Also handles rejections that have no specific status.
pub(super) fn failed<R: Debug + std::fmt::Display>(error: &CallError<R>) -> Refusal {
    match error {
        CallError::Rejected(rejection) => {
            Refusal::new(Status::InvalidRequest, rejection.to_string())
        }
        CallError::NotApplied(NotApplied::Busy) => Refusal::busy("the cluster is busy"),
        CallError::NotApplied(why) => {
            warn!(%why, "internal RPC for an Ozone request failed and had no effect");
            let text = "the cluster is temporarily unavailable";
            // The OM would refuse the same call again.
            let can_repeat = !matches!(why, NotApplied::Refused(_));
            Refusal { can_repeat, ..Refusal::new(Status::ScmInSafeMode, text) }
        }
        CallError::Unknown(why) => {
            warn!(%why, "internal RPC for an Ozone request failed; its outcome is unknown");
            let text = "the outcome of the command is unknown";
            Refusal { is_unknown: true, ..Refusal::new(Status::InternalError, text) }
        }
    }
}

/// Returns the refusal for a path that cannot be created or moved.
pub(super) fn conflict(conflict: PathConflict) -> Refusal {
    let status = match conflict {
        PathConflict::IsDirectory | PathConflict::BelowFile => Status::NotAFile,
        PathConflict::IsFile => Status::FileAlreadyExists,
        PathConflict::InvalidPath | PathConflict::TooLong => Status::InvalidKeyName,
        PathConflict::IntoItself | PathConflict::ParentMissing => Status::KeyRenameError,
    };
    Refusal::new(status, conflict.to_string())
}

pub(super) fn parent_gone() -> Refusal {
    let text = "the file's directory was deleted or renamed while the file was open";
    Refusal::new(Status::DirectoryNotFound, text)
}

pub(super) fn open_refused(error: CallError<OpenKeyRejected>) -> Refusal {
    let rejection = match error {
        CallError::Rejected(rejection) => rejection,
        error => return failed(&error),
    };
    let message = rejection.to_string();
    match rejection {
        OpenKeyRejected::Bucket(BucketRejected::Denied(why)) => denied(why),
        OpenKeyRejected::Path(path) => conflict(path),
        OpenKeyRejected::Bucket(BucketRejected::NoSuchBucket) => {
            Refusal::new(Status::BucketNotFound, message)
        }
        OpenKeyRejected::PreconditionFailed(_) => {
            Refusal::new(Status::FileAlreadyExists, "the file already exists")
        }
        OpenKeyRejected::NoSuchKey => Refusal::new(Status::KeyNotFound, message),
        OpenKeyRejected::NoBlocks(_) => Refusal::new(Status::ScmInSafeMode, message),
        OpenKeyRejected::StorageFull => Refusal::new(Status::InternalError, message),
        OpenKeyRejected::QuotaExceeded(_) => Refusal::new(Status::QuotaExceeded, message),
        _ => Refusal::new(Status::InvalidRequest, message),
    }
}

pub(super) fn commit_refused(error: CallError<CommitRejected>) -> Refusal {
    let rejection = match error {
        CallError::Rejected(rejection) => rejection,
        error => return failed(&error),
    };
    let message = rejection.to_string();
    match rejection {
        CommitRejected::Bucket(BucketRejected::Denied(why)) => denied(why),
        CommitRejected::Path(PathConflict::ParentMissing) => parent_gone(),
        CommitRejected::Path(path) => conflict(path),
        CommitRejected::Bucket(BucketRejected::NoSuchBucket) => {
            Refusal::new(Status::BucketNotFound, message)
        }
        CommitRejected::NoSuchSession | CommitRejected::NoSuchKey => {
            Refusal::new(Status::KeyNotFound, message)
        }
        CommitRejected::PreconditionFailed(_) => {
            Refusal::new(Status::FileAlreadyExists, "another client created the file concurrently")
        }
        CommitRejected::QuotaExceeded(_) => Refusal::new(Status::QuotaExceeded, message),
        CommitRejected::ForeignBlock | CommitRejected::NoObjectLock => {
            Refusal::new(Status::InvalidRequest, message)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_repeat_only_commands_that_had_no_effect_and_may_succeed_later() {
        let table = [
            (CallError::NotApplied(NotApplied::Busy), true),
            (CallError::NotApplied(NotApplied::TooLate), true),
            (CallError::not_leader(None), true),
            (CallError::unavailable("starting"), true),
            (CallError::NotApplied(NotApplied::Refused("unknown method".into())), false),
            (CallError::Unknown("the connection was lost".into()), false),
            (CallError::Rejected(BucketRejected::NoSuchBucket), false),
        ];
        for (error, can_repeat) in table {
            assert_eq!(failed(&error).can_repeat, can_repeat, "{error}");
        }
    }
}
