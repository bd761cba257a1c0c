//! State of a Raft group, as shown to operators.

use minicbor::{Decode, Encode};

use crate::{Endpoint, MemberId};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum RaftRole {
    #[n(0)]
    Leader,
    #[n(1)]
    Follower,
    #[n(2)]
    Candidate,
    #[n(3)]
    Learner,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RaftMember {
    #[n(0)]
    pub id: MemberId,
    #[n(1)]
    pub endpoint: Endpoint,
    #[n(2)]
    pub role: RaftRole,
    /// Last index up to which this member's log is known to match the leader's. Only the leader
    /// knows this index; other members report `None`.
    #[n(3)]
    pub matched: Option<u64>,
}

/// State of a group as seen by one member.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RaftStatus {
    #[n(0)]
    pub me: MemberId,
    #[n(1)]
    pub role: RaftRole,
    #[n(2)]
    pub term: u64,
    #[n(3)]
    pub leader: Option<MemberId>,
    #[n(4)]
    pub members: Vec<RaftMember>,
    /// Index of the last entry in the log, committed or not.
    #[n(5)]
    pub last_log: u64,
    #[n(6)]
    pub applied: u64,
    /// Index of the last applied entry that is durable in the state machine's storage. Later
    /// entries must stay in the log.
    #[n(7)]
    pub durable: u64,
    /// Index of the last entry purged from the log.
    #[n(8)]
    pub purged: u64,
    /// Digest of all rows as of `applied`. `None` unless the request asked for it.
    #[n(9)]
    pub state_digest: Option<String>,
    /// Reason why this member is not working normally. `None` if the member is healthy.
    #[n(10)]
    pub problem: Option<String>,
}
