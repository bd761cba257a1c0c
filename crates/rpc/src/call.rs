//! Call context and call errors. Each error indicates whether the call may have been applied.

use std::fmt;
use std::time::{Duration, Instant};

use minicbor::{Decode, Encode};
use pki::PeerRole;
use types::{Endpoint, RequestId};

/// Immediate caller. Its identity comes from the connection, never from the message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Peer {
    /// Another part of the same process.
    Local,
    /// Node that presented a certificate issued by this cluster.
    Node { role: PeerRole, name: String },
}

impl Peer {
    pub fn is_one_of(&self, roles: &[PeerRole]) -> bool {
        match self {
            Self::Local => true,
            Self::Node { role, .. } => roles.contains(role),
        }
    }
}

#[derive(Debug, Clone)]
pub struct CallContext {
    /// Idempotency key. All attempts of a request have the same ID, so a retry gets the reply to
    /// the first attempt.
    pub request_id: RequestId,
    /// Deadline at which the caller stops waiting for the reply.
    pub deadline: Instant,
    pub peer: Peer,
}

impl CallContext {
    /// Creates the context for a call that originates in this process.
    pub fn local(request_id: RequestId, timeout: Duration) -> Self {
        Self { request_id, deadline: Instant::now() + timeout, peer: Peer::Local }
    }

    pub fn remaining(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }

    pub fn is_over(&self) -> bool {
        self.remaining().is_zero()
    }
}

/// Reason why a call was definitely not applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotApplied {
    #[error("not the leader; the leader is {0:?}")]
    NotLeader(Option<Endpoint>),
    #[error("the service is overloaded")]
    Busy,
    #[error("unreachable: {0}")]
    Unreachable(String),
    #[error("the deadline passed before the work began")]
    TooLate,
    /// The caller's role may not use this method, or the method does not exist.
    #[error("refused: {0}")]
    Refused(String),
    /// The service cannot handle the call in its current state, for example during startup, in safe
    /// mode or after a disk failure.
    #[error("unavailable: {0}")]
    Unavailable(String),
}

/// Error from a call. `R` is the service's rejection type.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallError<R> {
    /// The service rejected the request.
    #[error("rejected: {0:?}")]
    Rejected(R),
    /// The call was definitely not executed, so it is safe to retry.
    #[error("not applied: {0}")]
    NotApplied(#[source] NotApplied),
    /// The call may have been executed, so it may only be retried with the same request id.
    #[error("outcome unknown: {0}")]
    Unknown(String),
}

impl<R> CallError<R> {
    pub fn not_leader(leader: Option<Endpoint>) -> Self {
        Self::NotApplied(NotApplied::NotLeader(leader))
    }

    pub fn unavailable(why: impl fmt::Display) -> Self {
        Self::NotApplied(NotApplied::Unavailable(why.to_string()))
    }

    pub fn map_rejection<S>(self, to: impl FnOnce(R) -> S) -> CallError<S> {
        match self {
            Self::Rejected(rejection) => CallError::Rejected(to(rejection)),
            Self::NotApplied(why) => CallError::NotApplied(why),
            Self::Unknown(why) => CallError::Unknown(why),
        }
    }
}

/// Call error other than a rejection. A [`crate::Caller`] returns this type instead of
/// [`CallError`], because it does not decode rejections.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallFault {
    #[error(transparent)]
    NotApplied(NotApplied),
    #[error("outcome unknown: {0}")]
    Unknown(String),
}

impl<R> From<CallFault> for CallError<R> {
    fn from(fault: CallFault) -> Self {
        match fault {
            CallFault::NotApplied(why) => Self::NotApplied(why),
            CallFault::Unknown(why) => Self::Unknown(why),
        }
    }
}

/// Rejection type of methods that never reject.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Never {}

impl<C> Encode<C> for Never {
    fn encode<W: minicbor::encode::Write>(
        &self,
        _: &mut minicbor::Encoder<W>,
        _: &mut C,
    ) -> Result<(), minicbor::encode::Error<W::Error>> {
        match *self {}
    }
}

impl<'b, C> Decode<'b, C> for Never {
    fn decode(_: &mut minicbor::Decoder<'b>, _: &mut C) -> Result<Self, minicbor::decode::Error> {
        Err(minicbor::decode::Error::message(
            "the reply contains a rejection, but this method does not define any",
        ))
    }
}
