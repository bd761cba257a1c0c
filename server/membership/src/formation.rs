//! Automatically forms a replicated role's Raft group.
//!
//! A member id identifies one log. If a member came back with an empty log under its old id, it
//! could vote for a leader that lacks committed entries, which would then be lost. A member that
//! has lost its log therefore gets a new id. There are two ways to get an id:
//!
//! - *Founding.* The first configured member founds the group, but only if every other configured
//!   member reports that it has no log on its disk. The founder assigns the ids. Each member stores
//!   its id on disk before it accepts the invitation. Then the founder bootstraps the group.
//! - *Joining.* A member without an id that finds an existing group asks the leader for an id that
//!   has never been used. The leader adds it as a learner, removes the id that previously used its
//!   endpoint, and makes it a voter once its log has caught up.
//!
//! If the founder loses its disk, it sees that its peers already have logs and rejoins like any
//! other member.
//!
//! A join can be interrupted at any point. At every start, the member therefore asks the leader to
//! confirm that it is a voter, and repeats the request until the leader confirms it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use parking_lot::Mutex;
use raft_node::{Group, MembershipError, RaftHost, StateMachine};
use rpc::{CallContext, CallError, Connect, Never};
use runtime::{Entropy, Shutdown};
use tokio::sync::Notify;
use tracing::{debug, error, info, warn};
use types::{Endpoint, GroupId, MemberId, RequestId};

/// Largest id that a founder assigns. Members that join later get larger ids, which are log
/// indexes.
const FOUNDING_IDS: u64 = 64;
/// Timeout for requests that a peer can answer without disk access.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout for requesting a new id, which requires committing a log entry.
const NEW_ID_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for a single admission request. The leader waits at most this long for the member's log
/// to catch up; a slower member retries.
const ADMIT_TIMEOUT: Duration = Duration::from_secs(20);
/// Delay between rounds of requests to peers.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(300);

/// A member's own record of its membership, as stored on its disk. `member` is `None` until the
/// member has an id.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct MembershipStatus {
    #[n(0)]
    pub member: Option<MemberId>,
    /// Whether the member's log contains an entry or a vote, which means that the group was
    /// founded.
    #[n(1)]
    pub has_log: bool,
}

impl MembershipStatus {
    /// Whether this member's group has already been bootstrapped. An id above [`FOUNDING_IDS`]
    /// implies this, because only an elected leader assigns such ids.
    fn knows_a_group(&self) -> bool {
        self.has_log || self.member.is_some_and(|member| member.0 > FOUNDING_IDS)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Invitation {
    #[n(0)]
    pub member: MemberId,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum InvitationRejected {
    #[n(0)]
    #[error("already a member of the group")]
    IsMember(#[n(0)] MemberId),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Admission {
    #[n(0)]
    pub member: MemberId,
    #[n(1)]
    pub endpoint: Endpoint,
}

rpc::service! {
    /// RPCs between members of the same role.
    pub trait Formation = 3, client FormationClient, server FormationServer {
        1 membership(()) -> MembershipStatus, rejects Never, from [Om, Scm];
        /// Assigns the recipient a member id in the Raft group that the caller is bootstrapping.
        2 invite(Invitation) -> (), rejects InvitationRejected, from [Om, Scm];
        /// Asks the leader for an id that has never been used.
        3 new_id(()) -> MemberId, rejects Never, from [Om, Scm];
        /// Asks the leader to make the member a voter at this endpoint. Any other member at the
        /// same endpoint is removed. Succeeds only once the member is a voter.
        4 admit(Admission) -> (), rejects Never, from [Om, Scm];
    }
}

/// Contents of the `member` file, which identifies this process within its group.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
struct Membership {
    #[n(0)]
    member: MemberId,
    /// Initial members of the group, if this process is the founder.
    #[n(1)]
    founding: Option<Vec<(MemberId, Endpoint)>>,
    /// Whether a Raft log has been created for this member id. Persisted after log creation and
    /// before the first vote, so a missing log with this flag set means that votes and acknowledged
    /// entries were lost.
    ///
    /// `None` until the flag is stored, and in files written by older versions.
    #[n(2)]
    has_begun_log: Option<bool>,
}

#[derive(Debug, thiserror::Error)]
pub enum FormationError {
    #[error("membership file {}: {source}", path.display())]
    File { path: PathBuf, source: std::io::Error },
    #[error("membership file {} is damaged", .0.display())]
    Damaged(PathBuf),
    #[error("starting the Raft member: {0}")]
    Start(#[from] raft_node::OpenError),
    #[error("shut down before the group was formed")]
    Shutdown,
}

/// The configured members of a role, and which of them this process is.
#[derive(Debug, Clone)]
pub struct Roster {
    pub me: Endpoint,
    /// Endpoints, sorted by member name. The first member founds the group.
    pub all: Vec<Endpoint>,
}

impl Roster {
    pub fn is_founder(&self) -> bool {
        self.all.first() == Some(&self.me)
    }

    pub fn others(&self) -> impl Iterator<Item = &Endpoint> {
        self.all.iter().filter(|endpoint| **endpoint != self.me)
    }
}

/// Next step for a process that has no member id yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NextStep {
    CreateGroup,
    Join,
    Wait,
}

/// Decides how a member without an id obtains one. `statuses` holds its peers' responses.
fn plan_next_step(roster: &Roster, statuses: &BTreeMap<Endpoint, MembershipStatus>) -> NextStep {
    if statuses.values().any(MembershipStatus::knows_a_group) {
        return NextStep::Join;
    }
    // An unresponsive member might hold an existing group's log.
    let all_answered = roster.others().all(|other| statuses.contains_key(other));
    if roster.is_founder() && all_answered { NextStep::CreateGroup } else { NextStep::Wait }
}

/// Joins this process to its role's Raft group, and answers membership queries from peers.
pub struct GroupFormation {
    path: PathBuf,
    host: RaftHost,
    group: GroupId,
    state: Mutex<State>,
    invited: Notify,
    entropy: Arc<dyn Entropy>,
}

impl std::fmt::Debug for GroupFormation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("GroupFormation").field("group", &self.group).finish_non_exhaustive()
    }
}

#[derive(Default)]
struct State {
    membership: Option<Membership>,
    running: Option<Group>,
}

impl GroupFormation {
    pub fn open(
        data: &Path,
        host: RaftHost,
        group: GroupId,
        entropy: Arc<dyn Entropy>,
    ) -> Result<Arc<Self>, FormationError> {
        let path = data.join("member");
        let stored: Option<Membership> = match std::fs::read(&path) {
            Ok(bytes) => {
                Some(minicbor::decode(&bytes).map_err(|_| FormationError::Damaged(path.clone()))?)
            }
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => None,
            Err(source) => return Err(FormationError::File { path, source }),
        };
        let membership = stored.filter(|stored| {
            let has_lost_log =
                stored.has_begun_log == Some(true) && host.member_on_disk(group).is_none();
            if has_lost_log {
                error!(
                    member = %stored.member,
                    "this member's Raft log is missing, rejoining under a new id"
                );
            }
            !has_lost_log
        });
        let state = Mutex::new(State { membership, running: None });
        Ok(Arc::new(Self { path, host, group, state, invited: Notify::new(), entropy }))
    }

    /// Returns once the local Raft member is running. The member may still be a learner; a
    /// background task keeps asking the leader to promote it to voter.
    pub async fn run(
        self: &Arc<Self>,
        roster: &Roster,
        machine: Arc<dyn StateMachine>,
        connect: &Arc<dyn Connect>,
        shutdown: &Shutdown,
    ) -> Result<Group, FormationError> {
        let membership = self.obtain_membership(roster, connect.as_ref(), shutdown).await?;
        let running = self.start_member(&membership, machine).await?;
        if let Some(founding) = &membership.founding
            && !running.is_initialized()
        {
            self.bootstrap(&running, founding, shutdown).await?;
        }
        let (forming, connect) = (Arc::clone(self), Arc::clone(connect));
        shutdown.spawn_until(forming.ask_admission(running.clone(), roster.clone(), connect));
        while !running.status().members.iter().any(|known| known.id == membership.member) {
            if shutdown.has_started() {
                return Err(FormationError::Shutdown);
            }
            tokio::time::sleep(ASK_AGAIN_AFTER).await;
        }
        Ok(running)
    }

    fn stored(&self) -> Option<Membership> {
        self.state.lock().membership.clone()
    }

    /// Persists the membership before returning, because an id must be durable before it is used.
    fn store(&self, state: &mut State, membership: Membership) -> Result<(), FormationError> {
        let fail = |source| FormationError::File { path: self.path.clone(), source };
        runtime::write_durably(&self.path, &encode(&membership)).map_err(fail)?;
        state.membership = Some(membership);
        Ok(())
    }

    /// Persists and returns the offered member id, or returns the existing id if one is already
    /// stored.
    fn accept_id(
        &self,
        member: MemberId,
        founding: Option<Vec<(MemberId, Endpoint)>>,
    ) -> Result<MemberId, FormationError> {
        let mut state = self.state.lock();
        if let Some(membership) = &state.membership {
            return Ok(membership.member);
        }
        self.store(&mut state, Membership { member, founding, has_begun_log: None })?;
        info!(%member, "stored the member id");
        Ok(member)
    }

    async fn obtain_membership(
        &self,
        roster: &Roster,
        connect: &dyn Connect,
        shutdown: &Shutdown,
    ) -> Result<Membership, FormationError> {
        loop {
            if let Some(membership) = self.stored() {
                return Ok(membership);
            }
            if shutdown.has_started() {
                return Err(FormationError::Shutdown);
            }
            let statuses = self.ask_others(roster, connect).await;
            match plan_next_step(roster, &statuses) {
                NextStep::CreateGroup => self.found(roster, &statuses, connect).await?,
                NextStep::Join => self.take_new_id(roster, connect).await?,
                NextStep::Wait => {}
            }
            if self.stored().is_none() {
                let _ = tokio::time::timeout(ASK_AGAIN_AFTER, self.invited.notified()).await;
            }
        }
    }

    async fn ask_others(
        &self,
        roster: &Roster,
        connect: &dyn Connect,
    ) -> BTreeMap<Endpoint, MembershipStatus> {
        let mut statuses = BTreeMap::new();
        for other in roster.others() {
            match self.client(connect, other).membership(self.cx(ASK_TIMEOUT), ()).await {
                Ok(status) => {
                    statuses.insert(other.clone(), status);
                }
                Err(error) => info!(%other, %error, "a member is not responding yet"),
            }
        }
        statuses
    }

    /// Assigns an id to every member. A member that accepted an id in an earlier attempt keeps it.
    async fn found(
        &self,
        roster: &Roster,
        statuses: &BTreeMap<Endpoint, MembershipStatus>,
        connect: &dyn Connect,
    ) -> Result<(), FormationError> {
        let mut used: Vec<u64> =
            statuses.values().filter_map(|status| status.member.map(|member| member.0)).collect();
        let mut next_free = || {
            let id = (1..FOUNDING_IDS).find(|id| !used.contains(id)).unwrap_or(FOUNDING_IDS);
            used.push(id);
            MemberId(id)
        };
        let me = next_free();
        let mut founding = vec![(me, roster.me.clone())];
        for (endpoint, status) in statuses {
            let member = status.member.unwrap_or_else(&mut next_free);
            if status.member.is_none() {
                let invitation = Invitation { member };
                if let Err(error) =
                    self.client(connect, endpoint).invite(self.cx(ASK_TIMEOUT), invitation).await
                {
                    warn!(%endpoint, %error, "a member did not accept its invitation, will retry");
                    return Ok(());
                }
            }
            founding.push((member, endpoint.clone()));
        }
        self.accept_id(me, Some(founding)).map(drop)
    }

    async fn take_new_id(
        &self,
        roster: &Roster,
        connect: &dyn Connect,
    ) -> Result<(), FormationError> {
        for other in roster.others() {
            match self.client(connect, other).new_id(self.cx(NEW_ID_TIMEOUT), ()).await {
                Ok(member) => return self.accept_id(member, None).map(drop),
                Err(error) => {
                    info!(
                        %other,
                        %error,
                        "cannot obtain a member id from this peer, trying the next peer"
                    )
                }
            }
        }
        Ok(())
    }

    /// Starts the Raft member. A flag that marks the log as created is persisted before the member
    /// can vote.
    async fn start_member(
        &self,
        membership: &Membership,
        machine: Arc<dyn StateMachine>,
    ) -> Result<Group, FormationError> {
        let member = membership.member;
        self.host.begin_log(self.group, member, &machine).await?;
        if membership.has_begun_log != Some(true) {
            self.store(
                &mut self.state.lock(),
                Membership { has_begun_log: Some(true), ..membership.clone() },
            )?;
        }
        let running = self.host.start_group(self.group, member, machine).await?;
        self.state.lock().running = Some(running.clone());
        Ok(running)
    }

    /// Creates the group. Only the founder does this, and only while its own log is empty.
    async fn bootstrap(
        &self,
        group: &Group,
        founding: &[(MemberId, Endpoint)],
        shutdown: &Shutdown,
    ) -> Result<(), FormationError> {
        let members: BTreeMap<MemberId, Endpoint> = founding.iter().cloned().collect();
        loop {
            match group.bootstrap(members.clone()).await {
                Ok(()) | Err(raft_node::BootstrapError::AlreadyInitialized) => break,
                Err(error) => warn!(%error, "cannot bootstrap the Raft group, will retry"),
            }
            if shutdown.has_started() {
                return Err(FormationError::Shutdown);
            }
            tokio::time::sleep(ASK_AGAIN_AFTER).await;
        }
        info!(members = members.len(), "founded the Raft group");
        Ok(())
    }

    /// Asks the other members for admission until the leader confirms that this member is a voter.
    ///
    /// The member's own log is not authoritative, because it may lack the latest membership change.
    async fn ask_admission(
        self: Arc<Self>,
        group: Group,
        roster: Roster,
        connect: Arc<dyn Connect>,
    ) {
        let admission = Admission { member: group.me(), endpoint: roster.me.clone() };
        while !group.is_leader() {
            for other in roster.others() {
                match self
                    .client(connect.as_ref(), other)
                    .admit(self.cx(ADMIT_TIMEOUT), admission.clone())
                    .await
                {
                    Ok(()) => return,
                    Err(error) => {
                        debug!(%other, %error, "a peer did not confirm that this member is a voter")
                    }
                }
            }
            tokio::time::sleep(ASK_AGAIN_AFTER).await;
        }
    }

    fn client(&self, connect: &dyn Connect, endpoint: &Endpoint) -> FormationClient {
        FormationClient(connect.caller(endpoint))
    }

    fn cx(&self, timeout: Duration) -> CallContext {
        CallContext::local(RequestId::from_u128(self.entropy.u128()), timeout)
    }

    fn leading(&self) -> Result<Group, CallError<Never>> {
        let group = self
            .state
            .lock()
            .running
            .clone()
            .ok_or_else(|| CallError::unavailable("not started yet"))?;
        if group.is_leader() {
            Ok(group)
        } else {
            Err(CallError::not_leader(group.leader().map(|(_, endpoint)| endpoint)))
        }
    }
}

#[rpc::async_trait]
impl Formation for GroupFormation {
    /// Reads the status from disk, because a member must report that it has a log even before
    /// replaying it.
    async fn membership(
        &self,
        _: CallContext,
        (): (),
    ) -> Result<MembershipStatus, CallError<Never>> {
        let member = self.stored().map(|membership| membership.member);
        Ok(MembershipStatus { member, has_log: self.host.is_initialized(self.group) })
    }

    async fn invite(
        &self,
        _: CallContext,
        invitation: Invitation,
    ) -> Result<(), CallError<InvitationRejected>> {
        let member = self.accept_id(invitation.member, None).map_err(CallError::unavailable)?;
        if member != invitation.member {
            return Err(CallError::Rejected(InvitationRejected::IsMember(member)));
        }
        self.invited.notify_one();
        Ok(())
    }

    async fn new_id(&self, cx: CallContext, (): ()) -> Result<MemberId, CallError<Never>> {
        let group = self.leading()?;
        loop {
            let id = group.allocate_member_id(cx.deadline).await?;
            if id.0 > FOUNDING_IDS {
                return Ok(id);
            }
        }
    }

    async fn admit(&self, cx: CallContext, admission: Admission) -> Result<(), CallError<Never>> {
        let group = self.leading()?;
        // A stale leader may still list members that have been removed.
        group.read_barrier(cx.deadline).await?;
        let members = group.status().members;
        let known = members.iter().find(|known| known.id == admission.member);
        let former = members
            .iter()
            .filter(|known| known.endpoint == admission.endpoint && known.id != admission.member);
        let former: Vec<MemberId> = former.map(|known| known.id).collect();
        let has_moved = known.is_some_and(|known| known.endpoint != admission.endpoint);
        if known.is_some_and(|known| known.voter) && !has_moved && former.is_empty() {
            return Ok(());
        }
        if has_moved {
            warn!(
                member = %admission.member,
                endpoint = %admission.endpoint,
                "a member has a new address"
            );
            group.remove(admission.member, cx.deadline).await.map_err(not_admitted)?;
        }
        if known.is_none() || has_moved {
            group
                .add_learner(admission.member, admission.endpoint.clone(), cx.deadline)
                .await
                .map_err(not_admitted)?;
        }
        // The endpoint now belongs to a new member. Its predecessor lost its log, so the old member
        // id must never vote again.
        for former in former {
            warn!(
                %former,
                now = %admission.member,
                "replacing the former member at this endpoint with a new one"
            );
            group.remove(former, cx.deadline).await.map_err(not_admitted)?;
        }
        group.promote(admission.member, cx.deadline).await.map_err(not_admitted)?;
        info!(member = %admission.member, "a new member became a voter");
        Ok(())
    }
}

/// Returns a retryable error. The next attempt resumes where this one left off.
fn not_admitted(error: MembershipError) -> CallError<Never> {
    match error {
        MembershipError::Propose(error) => error.into(),
        other => CallError::unavailable(other),
    }
}

fn encode(membership: &Membership) -> Vec<u8> {
    let mut bytes = Vec::new();
    #[expect(clippy::expect_used, reason = "writing to a Vec cannot fail")]
    minicbor::encode(membership, &mut bytes).expect("writing to a Vec cannot fail");
    bytes
}

#[cfg(test)]
mod tests;
