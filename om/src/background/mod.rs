//! Background services. Each pass finds its work in the tables, does a bounded amount of it, and
//! leaves the rest to the next pass.
//!
//! Only the leader runs passes, and it reads its own tables. Proposed commands revalidate the rows
//! at apply time, so a stale leader can do no harm.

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
