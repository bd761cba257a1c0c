//! Status of a group.

use types::{Endpoint, LogIndex, MemberId, RaftMember, RaftRole, RaftStatus};

/// This member's view of the group's leader.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Leadership {
    pub leader: Option<(MemberId, Endpoint)>,
    pub is_me: bool,
    pub term: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberStatus {
    pub id: MemberId,
    pub endpoint: Endpoint,
    pub voter: bool,
    /// Last index up to which this member's log is known to match the leader's. Only the leader
    /// knows this index; other members report `None`.
    pub matched: Option<LogIndex>,
}

/// Status of a group as seen by one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupStatus {
    pub me: MemberId,
    pub role: RaftRole,
    pub term: u64,
    pub leader: Option<MemberId>,
    pub members: Vec<MemberStatus>,
    /// Whether a membership change has been written but not committed yet.
    pub changing: bool,
    pub last_log: LogIndex,
    pub committed: LogIndex,
    pub applied: LogIndex,
    /// Last applied entry that is durable in the state machine's storage.
    pub durable: LogIndex,
    /// Last entry purged from the log.
    pub purged: LogIndex,
    /// Last entry that would be included in a snapshot for a follower.
    pub snapshot: LogIndex,
    /// Reason why this member cannot take part in the group, or a problem with its rows.
    pub problem: Option<String>,
}

impl GroupStatus {
    /// Converts the status to its operator-facing form.
    pub fn to_raft_status(&self, state_digest: Option<String>) -> RaftStatus {
        let member = |m: &MemberStatus| RaftMember {
            id: m.id,
            endpoint: m.endpoint.clone(),
            role: match (Some(m.id) == self.leader, m.voter) {
                (true, _) => RaftRole::Leader,
                (false, true) => RaftRole::Follower,
                (false, false) => RaftRole::Learner,
            },
            matched: m.matched.map(|index| index.0),
        };
        RaftStatus {
            me: self.me,
            role: self.role,
            term: self.term,
            leader: self.leader,
            members: self.members.iter().map(member).collect(),
            last_log: self.last_log.0,
            applied: self.applied.0,
            durable: self.durable.0,
            purged: self.purged.0,
            state_digest,
            problem: self.problem.clone(),
        }
    }
}
