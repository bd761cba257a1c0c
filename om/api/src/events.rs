//! Undelivered events, which administrators can inspect and requeue. If a destination refuses an
//! event several times, or is unavailable for too long, the OM dead-letters the event and stops
//! trying to deliver it.

use minicbor::{Decode, Encode};
use types::Timestamp;

use crate::Requester;

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct GetUndelivered {
    #[n(0)]
    pub by: Requester,
    /// `None` includes all destinations.
    #[n(1)]
    pub destination: Option<String>,
    /// Requeues the dead-lettered events of `destination`.
    #[n(2)]
    pub revive: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Undelivered {
    #[n(0)]
    pub destinations: Vec<DestinationState>,
    /// The oldest dead-lettered events.
    #[n(1)]
    pub dead: Vec<DeadEvent>,
    #[n(2)]
    pub revived: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DestinationState {
    #[n(0)]
    pub name: String,
    #[n(1)]
    pub waiting: u64,
    #[n(2)]
    pub dead: u64,
    /// Whether the destination is currently configured.
    #[n(3)]
    pub is_known: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DeadEvent {
    #[n(0)]
    pub destination: String,
    /// The undelivered event's payload.
    #[n(1)]
    pub event: String,
    #[n(2)]
    pub why: String,
    #[n(3)]
    pub died: Timestamp,
}
