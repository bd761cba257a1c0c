//! Rejections shared by several commands, with conversions to each command's rejection type.

use om_types::{ConditionFailed, Denied, PathConflict, QuotaExceeded};
use tables::ReadTables;
use types::{BucketId, IamError};

use super::*;
use crate::apply_result::{ApplyError, ApplyResult, Rejection};
use crate::namespace::{self, Missing};
use crate::rows::BucketRow;

/// The command's target bucket was deleted. A new bucket with the same name is a different bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct NoSuchBucket;

/// Looks up a command's target bucket.
pub(super) fn existing_bucket(
    tables: &dyn ReadTables,
    id: BucketId,
) -> ApplyResult<BucketRow, NoSuchBucket> {
    namespace::bucket(tables, id)?.ok_or(ApplyError::Rejected(NoSuchBucket))
}

/// Lets the `?` operator convert shared rejections to a command's rejection type.
macro_rules! convert_shared {
    ($($shared:ident)*) => {$(
        impl<R: Rejection + From<$shared>> From<$shared> for ApplyError<R> {
            fn from(rejected: $shared) -> Self {
                Self::Rejected(rejected.into())
            }
        }

        impl<R: Rejection + From<$shared>> From<ApplyError<$shared>> for ApplyError<R> {
            fn from(error: ApplyError<$shared>) -> Self {
                error.map_rejection(R::from)
            }
        }
    )*};
}

convert_shared!(NoSuchBucket ConditionFailed PathConflict Missing QuotaExceeded);

impl Rejection for Denied {}
impl Rejection for IamError {}

/// Implements the per-command rejection types. Each line lists the shared rejections that a type
/// contains.
macro_rules! rejections {
    ($($name:ident: $($shared:ident)*;)*) => {$(
        impl Rejection for $name {}
        $(shared!($shared $name);)*
    )*};
}

macro_rules! shared {
    (bucket $name:ident) => {
        impl From<NoSuchBucket> for $name {
            fn from(NoSuchBucket: NoSuchBucket) -> Self {
                Self::NoSuchBucket
            }
        }
    };
    (condition $name:ident) => {
        impl From<ConditionFailed> for $name {
            fn from(failed: ConditionFailed) -> Self {
                match failed {
                    ConditionFailed::Mismatch(which) => Self::PreconditionFailed(Some(which)),
                    ConditionFailed::Absent => Self::NoSuchKey,
                }
            }
        }
    };
    (path $name:ident) => {
        impl From<PathConflict> for $name {
            fn from(conflict: PathConflict) -> Self {
                Self::Path(conflict)
            }
        }
    };
    (quota $name:ident) => {
        impl From<QuotaExceeded> for $name {
            fn from(exceeded: QuotaExceeded) -> Self {
                Self::QuotaExceeded(exceeded)
            }
        }
    };
    (source $name:ident) => {
        impl From<Missing> for $name {
            fn from(missing: Missing) -> Self {
                match missing {
                    Missing::Key => Self::NoSuchSourceKey,
                    Missing::Version => Self::NoSuchSourceVersion,
                    Missing::DeleteMarker(_) => Self::SourceIsDeleteMarker,
                }
            }
        }
    };
}

rejections! {
    AbortUploadRejected: bucket;
    AppendKeyRejected: bucket condition path quota;
    ChangeKmsKeyRejected: ;
    CommitKeyRejected: bucket condition path quota;
    CommitPartRejected: bucket quota;
    CompleteUploadRejected: bucket condition path quota;
    CopyKeyRejected: bucket condition source path quota;
    CopyPartRejected: bucket source quota;
    CreateAccountRejected: ;
    CreateBucketRejected: ;
    CreateKmsKeyRejected: ;
    CreateSecretRejected: ;
    CreateUploadRejected: bucket path;
    DeleteAccountRejected: ;
    DeleteBucketRejected: bucket;
    DeleteKeyRejected: bucket;
    DeleteKeysRejected: bucket;
    EnsureUserRejected: ;
    MoveBytesRejected: ;
    RenameKeyRejected: bucket condition path quota;
    RevokeSecretRejected: ;
    SetAccountBlockRejected: ;
    SetBucketConfigRejected: bucket;
    SetBucketLockRejected: bucket;
    SetVersioningRejected: bucket;
    UpdateAccountRejected: ;
    UpdateVersionRejected: bucket;
    VolumeRejected: bucket;
}
