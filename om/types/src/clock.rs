//! Types for reporting wall-clock jumps.

use minicbor::{Decode, Encode};
use types::Millis;

/// A clock jump that the leader has not accepted yet. Until the leader accepts it, object locks and
/// lifecycle rules use the wall clock or the expected time, whichever is earlier. The expected time
/// is derived from a monotonic clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct ClockJump {
    /// How far the wall clock is ahead of the expected time; negative if it is behind.
    #[n(0)]
    pub ahead_ms: i64,
    /// Time remaining until the jump is accepted, assuming no further jumps.
    #[n(1)]
    pub trusted_in: Millis,
}
