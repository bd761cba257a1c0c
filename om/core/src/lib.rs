//! The namespace: its rows, the commands that change them, and the queries that read them.
//!
//! All functions here are pure. The leader chooses the time, ids and blocks and writes them into a
//! [`Command`]. [`Command::apply`] then produces the same rows and the same reply on every member
//! and in every replay. It never reads a clock, generates random values, accesses files or waits.
//!
//! The following always holds, and [`invariants`] checks it:
//! - Block reference counts are accurate. A block is never both live and in the table of deleted
//!   blocks.
//! - The log entry that removes the last reference to a block also adds the block to the table of
//!   deleted blocks. If the block is [`inline`], the entry deletes it instead.
//! - The contents of a bucket are keyed by its id, which is never reused.

pub mod access_logs;
mod accounting;
pub mod accounts;
mod apply_result;
mod authorized_snapshot;
mod blocks;
pub mod changes;
pub mod clock;
mod commands;
pub mod iam;
pub mod inline;
pub mod invariants;
pub mod kms;
pub mod lifecycle;
pub mod listing;
pub mod namespace;
pub mod native_acl;
pub mod notifications;
pub mod paths;
pub mod pending;
pub mod quota;
mod replace_limit;
pub mod rows;
pub mod sealed;
pub mod sizes;
pub mod tables;
#[cfg(test)]
mod testing;
mod versions;

pub use apply_result::{ApplyError, ApplyResult, Outcome, Rejection, outcome};
pub use authorized_snapshot::AuthorizedSnapshot;
pub use commands::{
    AbortUpload, AbortUploadRejected, AppendKey, AppendKeyRejected, CloseSession, CommitInline,
    CommitKey, CommitKeyRejected, CommitPart, CommitPartRejected, CompleteUpload,
    CompleteUploadRejected, CopyKey, CopyKeyRejected, CopyPart, CopyPartRejected, CopySource,
    CreateAccount, CreateAccountRejected, CreateBucket, CreateBucketRejected, CreateSecret,
    CreateSecretRejected, CreateUpload, CreateUploadRejected, DeleteAccount, DeleteAccountRejected,
    DeleteBucket, DeleteBucketRejected, DeleteKey, DeleteKeyRejected, DeleteKeys,
    DeleteKeysRejected, EnsureUser, EnsureUserRejected, ExpireSessions, ExtendSession,
    ForgetCompleted, KeyCommitted, KeyCopied, OpenSession, PartCommitted, PurgeBucket,
    PurgeDirectories, RecordTime, RemoveReclaimed, RenameKey, RenameKeyRejected, RenameOnce,
    RenamedOnce, ReserveIds, RevokeSecret, RevokeSecretRejected, SealedAccessKey, SetBucketConfig,
    SetBucketConfigRejected, SetBucketLock, SetBucketLockRejected, SetSealCheck, SetVersioning,
    SetVersioningRejected, UpdateAccount, UpdateAccountRejected, UpdateVersion,
    UpdateVersionRejected, UserAccount, VersionChange, VersioningStatus,
};
pub use commands::{CancelToken, MAX_DELEGATION_TOKENS, RenewToken};
pub use commands::{
    ChangeIam, EndCredentials, OpenCredential, RecordKeyUses, SetAccountBlock,
    SetAccountBlockRejected,
};
pub use commands::{
    ChangeKmsKey, ChangeKmsKeyRejected, CopyEncryption, CopyScheme, CreateKmsKey,
    CreateKmsKeyRejected, KmsKeyChange,
};
pub use commands::{ChangeNativeAcl, NativeChange, NativeTarget};
pub use commands::{Command, Never, Proposal};
pub use commands::{
    CountUsage, CreateVolume, DeleteVolume, SetBucketQuota, SetVolume, VolumeRejected,
};
pub use commands::{ExpireVersions, PlannedExpiration, VersionExpiry, VersionsExpired};
pub use commands::{MoveBytes, MoveBytesRejected, MoveVersions, VersionMove, VersionPlace};
pub use commands::{ReviveEvents, SettleEvents, Undeliverable};
/// Types shared by commands, requests and replies.
pub use om_types::{
    AccountResource, AppendBase, CommittedBlock, CompletedPart, ConditionFailed, ConfigChange,
    CopyAttributes, DeletedKey, InvalidLogTarget, KeyDeletion, PathConflict, ReadConditions,
    WriteCondition,
};
pub use replace_limit::ReplaceLimit;
