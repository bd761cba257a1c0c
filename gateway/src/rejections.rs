//! S3 errors for rejections that mean the same for every operation. Each operation converts all
//! other rejections itself. For example, a missing key is an error for one operation and a success
//! for another.

use std::fmt::Debug;

use gateway_core::conditions::{self, SourceOf};
use gateway_core::{S3Error, S3ErrorCode};
use om_api::{PathConflict, QuotaExceeded};
use rpc::{CallError, NotApplied};
use tracing::warn;
use types::Precondition;

/// Returns the error for a call that failed without a usable reply. The cause is logged, and the
/// client learns only whether to retry.
pub(crate) fn call_failed<R: Debug>(failure: &CallError<R>) -> S3Error {
    match failure {
        CallError::NotApplied(why) => not_applied(why),
        CallError::Unknown(why) => unknown_outcome(why),
        CallError::Rejected(rejection) => unexpected(rejection),
    }
}

fn not_applied(why: &NotApplied) -> S3Error {
    if *why == NotApplied::Busy {
        return S3ErrorCode::SlowDown.into();
    }
    warn!(%why, "internal RPC failed and had no effect");
    S3ErrorCode::ServiceUnavailable.into()
}

fn unknown_outcome(why: &str) -> S3Error {
    warn!(%why, "internal RPC failed; its outcome is unknown");
    S3ErrorCode::InternalError.into()
}

/// Each operation maps its own rejections. A missing mapping is our fault, not the client's.
fn unexpected(rejection: &dyn Debug) -> S3Error {
    warn!(?rejection, "unexpected rejection with no S3 error mapping");
    S3ErrorCode::InternalError.into()
}

pub(crate) fn no_such_bucket(bucket: &types::BucketPath) -> S3Error {
    S3Error::new(S3ErrorCode::NoSuchBucket).field("BucketName", bucket.name().as_str())
}

pub(crate) fn no_such_key(key: &types::ObjectKey) -> S3Error {
    S3Error::new(S3ErrorCode::NoSuchKey).field("Key", key.as_str())
}

pub(crate) fn no_such_upload(upload: impl ToString) -> S3Error {
    S3Error::new(S3ErrorCode::NoSuchUpload).field("UploadId", upload.to_string())
}

/// Returns the precondition failure error for any operation other than a rename.
pub(crate) fn precondition_failed(which: Option<Precondition>) -> S3Error {
    conditions::precondition_failed(which, SourceOf::Copy)
}

/// Returns the error for a key that conflicts with the directory tree of a file system bucket.
pub(crate) fn path_conflict(conflict: PathConflict) -> S3Error {
    S3Error::invalid_request(match conflict {
        PathConflict::IsDirectory => {
            "There is a directory with this name. In a bucket with the file system layout, a \
             directory cannot have content, and a file cannot replace it."
        }
        PathConflict::BelowFile => {
            "One of the key's parent directories is a file. In a bucket with the file system \
             layout, only directories can contain other objects."
        }
        PathConflict::IsFile => {
            "The key ends in a slash, but there is a file with this name. In a bucket with the \
             file system layout, a name cannot be both a file and a directory."
        }
        PathConflict::InvalidPath => {
            "In a bucket with the file system layout, a key cannot begin with a slash, contain two \
             slashes in a row, or have . or .. as a component"
        }
        PathConflict::IntoItself => "A directory cannot be moved into itself.",
        PathConflict::ParentMissing => {
            "The parent directory of the new name does not exist. Create it first."
        }
        PathConflict::TooLong => {
            "The new name is too long: objects in the directory could have keys longer than 1,024 \
             bytes."
        }
    })
}

/// Returns the error for a feature that needs versioning, which file system buckets do not support.
pub(crate) fn no_versions() -> S3Error {
    S3Error::invalid_request(
        "Buckets with the file system layout do not support versioning or Object Lock.",
    )
}

/// Returns the out-of-space error. The OM logs this condition once, so the gateway does not log
/// each rejected request.
pub(crate) fn storage_full() -> S3Error {
    metrics::counter!("gateway_storage_full_total").increment(1);
    S3ErrorCode::StorageFull.into()
}

/// Returns the error for a write that exceeds a quota. Its message names the quota and the usage.
pub(crate) fn quota_exceeded(why: &QuotaExceeded) -> S3Error {
    S3Error::with_message(S3ErrorCode::QuotaExceeded, format!("Quota exceeded: {why}."))
}

pub(crate) fn no_blocks(why: &str) -> S3Error {
    warn!(why, "cannot allocate blocks for an upload");
    S3ErrorCode::ServiceUnavailable.into()
}
