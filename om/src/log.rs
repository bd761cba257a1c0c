//! Access to the replicated namespace, for calls and for background services.

use std::sync::Arc;
use std::time::{Duration, Instant};

use om_core::{Command, Never, Proposal};
use raft_node::Group;
use rpc::{CallError, NotApplied};
use runtime::PassError;
use tables::{ReadTables, StorageFault};
use types::RequestId;

use crate::machine::OmMachine;

/// Error from a table read: either a rejection or a storage fault.
pub(crate) type ReadError<R> = om_core::ApplyError<R>;

/// Converts a read error into an API call error.
pub(crate) fn call_error<R>(error: ReadError<R>) -> CallError<R> {
    match error {
        ReadError::Rejected(rejected) => CallError::Rejected(rejected),
        ReadError::Fault(fault) => CallError::NotApplied(unreadable(&fault)),
    }
}

fn unreadable(fault: &StorageFault) -> NotApplied {
    tracing::error!(%fault, "cannot read the namespace");
    NotApplied::Unavailable(fault.to_string())
}

/// Handle for reading the replicated namespace and proposing changes to it.
#[derive(Debug, Clone)]
pub(crate) struct Log {
    group: Group,
    machine: Arc<OmMachine>,
}

impl Log {
    pub(crate) fn new(group: Group, machine: Arc<OmMachine>) -> Self {
        Self { group, machine }
    }

    pub(crate) fn group(&self) -> &Group {
        &self.group
    }

    pub(crate) fn machine(&self) -> &Arc<OmMachine> {
        &self.machine
    }

    /// Linearizable read: the state includes everything that was acknowledged before the call.
    pub(crate) async fn read<T, R>(
        &self,
        deadline: Instant,
        question: impl FnOnce(&dyn ReadTables) -> Result<T, ReadError<R>>,
    ) -> Result<T, CallError<R>> {
        self.group.read_barrier(deadline).await?;
        self.machine.read(|tables, _| question(tables)).map_err(call_error)
    }

    /// Reads the state that this member has applied, without a quorum check. Fails if the member is
    /// not the leader. This is enough for background services, because their commands are
    /// revalidated when applied.
    pub(crate) fn read_local<T>(
        &self,
        question: impl FnOnce(&dyn ReadTables) -> Result<T, StorageFault>,
    ) -> Result<T, PassError> {
        if !self.group.is_leader() {
            return Err(PassError::NotLeader);
        }
        self.machine
            .read(|tables, _| question(tables))
            .map_err(|fault| PassError::Failed(fault.to_string()))
    }

    pub(crate) async fn propose<C: Proposal>(
        &self,
        request: Option<RequestId>,
        command: C,
        deadline: Instant,
    ) -> Result<C::Reply, CallError<C::Rejected>> {
        let command: Command = command.into();
        let proposed = self.group.propose(request, command.to_bytes(), deadline).await?;
        // The command has been applied, even if its reply cannot be decoded.
        let answer =
            C::answer(&proposed.answer).map_err(|fault| CallError::Unknown(fault.to_string()))?;
        answer.map_err(CallError::Rejected)
    }

    /// Proposes a command without waiting for it to be applied. The command is still ordered before
    /// all later proposals.
    pub(crate) fn propose_unawaited<R>(
        &self,
        command: impl Into<Command>,
    ) -> Result<(), CallError<R>> {
        Ok(self.group.propose_unawaited(command.into().to_bytes())?)
    }
}

/// Timeout for applying a command. On timeout the pass fails, and the next pass replans from the
/// current state.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);

/// Proposes a command for a background service. Such a command cannot be rejected.
pub(crate) async fn propose<C: Proposal<Rejected = Never>>(
    log: &Log,
    command: C,
) -> Result<C::Reply, PassError> {
    propose_or_reject(log, command)
        .await
        .map(|outcome| outcome.unwrap_or_else(|never| match never {}))
}

/// Proposes a command for a background service. The inner error is the command's rejection.
pub(crate) async fn propose_or_reject<C: Proposal>(
    log: &Log,
    command: C,
) -> Result<Result<C::Reply, C::Rejected>, PassError> {
    match log.propose(None, command, Instant::now() + TIMEOUT).await {
        Ok(reply) => Ok(Ok(reply)),
        Err(CallError::Rejected(rejected)) => Ok(Err(rejected)),
        Err(CallError::NotApplied(NotApplied::NotLeader(_))) => Err(PassError::NotLeader),
        Err(CallError::NotApplied(why)) => Err(PassError::Failed(why.to_string())),
        Err(CallError::Unknown(why)) => Err(PassError::Failed(why)),
    }
}
