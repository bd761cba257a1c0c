//! OM status for operators, and administrative requests.

use minicbor::{Decode, Encode};
use om_types::ClockJump;
use types::{MemberId, RequestId, Timestamp};

use crate::Requester;

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BackgroundStatus {
    #[n(0)]
    pub name: String,
    #[n(1)]
    pub passes: u64,
    #[n(2)]
    pub failures: u64,
    #[n(3)]
    pub last_error: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct OmOverview {
    #[n(0)]
    pub buckets: u64,
    /// Number of deleted objects whose blocks have not been reported to the SCM for deletion yet.
    #[n(1)]
    pub deleted_pending: u64,
    /// Number of writes in progress.
    #[n(2)]
    pub open_keys: u64,
    #[n(3)]
    pub background: Vec<BackgroundStatus>,
    /// Whether the SCM is reachable and can allocate blocks.
    #[n(4)]
    pub can_write: bool,
    /// Reason why writes are unavailable. `None` if the cluster is writable.
    #[n(5)]
    pub cannot_write_because: Option<String>,
    /// Parts of the leader's configuration that could not be applied, with the reasons.
    #[n(6)]
    #[cbor(default)]
    pub pending_config: Vec<String>,
    /// Writes fail because the disks are full.
    #[n(7)]
    #[cbor(default)]
    pub is_storage_full: bool,
    /// Number of reads that failed because no replica returned the bytes. The count is reset after
    /// an hour without such a failure.
    #[n(8)]
    #[cbor(default)]
    pub failed_reads: u64,
    /// Object involved in the most recent failed read.
    #[n(9)]
    pub unreadable: Option<String>,
    /// A jump in the leader's clock, if the leader does not trust the new time yet.
    #[n(10)]
    pub clock_jump: Option<ClockJump>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct TransferLeadership {
    /// New leader. `None` selects the member with the most up-to-date log.
    #[n(0)]
    pub to: Option<MemberId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum TransferRejected {
    #[n(0)]
    #[error("not a voting member")]
    NotAVoter,
}

/// Asks why a request was denied. Only administrators may do this.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Explain {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub request: RequestId,
}

/// Reason why a request was denied.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Explanation {
    #[n(0)]
    pub at: Timestamp,
    /// Principal that sent the request, in the form that policies use.
    #[n(1)]
    pub caller: String,
    #[n(2)]
    pub bucket: Option<String>,
    /// The requested action and the reason for the denial: usually a statement that denies the
    /// action, or the type of policy that would have to allow it.
    #[n(3)]
    pub why: String,
}
