//! Singleton values in the `META` table.

use std::fmt;

use minicbor::{Decode, Encode};
use types::{SteadyTime, Timestamp};

pub(crate) const SEAL_CHECK: &[u8] = b"seal check";
/// Index of the log entry that last changed any bucket's logging configuration.
pub(crate) const LOGS_CHANGED: &[u8] = b"access logs changed";
/// Time most recently recorded by the leader.
pub(crate) const RECORDED_TIME: &[u8] = b"recorded time";
/// High-water mark of the timestamps used to start default retention periods. It stops a leader
/// with a slow clock from shortening locks. Each `RecordTime` command resets it to the leader's
/// trusted time.
pub(crate) const LOCK_CLOCK: &[u8] = b"lock clock";
/// Flag indicating that every bucket's usage is known. Set once [`CountUsage`](crate::CountUsage)
/// has backfilled the buckets created by earlier releases.
pub(crate) const USAGE_COUNTED: &[u8] = b"usage counted";
/// Id of the first bucket that has not been counted yet. Exists only during the initial usage
/// backfill.
pub(crate) const NEXT_UNCOUNTED: &[u8] = b"next uncounted bucket";
/// Number of rows in the table of inline data.
pub(crate) const INLINE_COUNT: &[u8] = b"inline count";

/// A wall-clock time trusted by a leader, paired with the leader's monotonic clock reading at that
/// moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct RecordedTime {
    #[n(0)]
    pub time: Timestamp,
    #[n(1)]
    pub steady: SteadyTime,
    /// Boot id of the machine. The monotonic clock restarts with every boot, so two readings are
    /// comparable only if their boot ids are equal.
    #[n(2)]
    pub boot: u64,
}

/// A known plaintext, encrypted with the secrets encryption key. A member with a different key
/// cannot decrypt it, and detects this before it serves requests.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
pub struct SealCheck {
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub sealed: Vec<u8>,
}

impl fmt::Debug for SealCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SealCheck(…)")
    }
}
