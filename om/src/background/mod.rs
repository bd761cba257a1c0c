//! Background services. Each pass scans the tables for pending work, processes a bounded amount,
//! and leaves the rest for the next pass.
//!
//! Only the leader runs passes, using local reads without a quorum check. Proposed commands
//! revalidate the rows at apply time, so a stale leader can do no harm.

mod credentials;
mod directory_purge;
mod key_deletion;
mod lifecycle;
mod notifications;
mod open_key_cleanup;
mod upload_cleanup;
mod usage_count;

pub(crate) use credentials::CredentialCleanup;
pub(crate) use directory_purge::{DirectoryPurge, NAME as DIRECTORY_PURGE};
pub(crate) use key_deletion::KeyDeletion;
pub(crate) use lifecycle::Lifecycle;
pub(crate) use notifications::{EventDelivery, EventLimits};
pub(crate) use open_key_cleanup::OpenKeyCleanup;
pub(crate) use upload_cleanup::{NAME as UPLOAD_CLEANUP, UploadCleanup};
pub(crate) use usage_count::UsageCount;
