//! Event notification rows.

use std::net::IpAddr;

use minicbor::{Decode, Encode};
use tables::StorageFault;
use types::{BucketPath, ETag, ObjectKey, RequestId, Timestamp, VersionId};

use super::{Sequence, UserId, malformed};

/// Source of a change, as reported in events. Recorded only for buckets with notifications.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Origin {
    /// `None` if the request was anonymous.
    #[n(0)]
    pub user: Option<UserId>,
    #[n(1)]
    pub source: Option<IpAddr>,
    /// Request id returned to the client.
    #[n(2)]
    pub request: RequestId,
    #[n(3)]
    pub region: Option<String>,
    /// Whether the object was uploaded with a browser form.
    #[n(4)]
    pub is_form: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum EventKind {
    /// Test event sent to each destination in a new configuration.
    #[n(0)]
    Test,
    #[n(1)]
    Put,
    #[n(2)]
    Post,
    #[n(3)]
    Copy,
    #[n(4)]
    CompleteUpload,
    #[n(5)]
    Delete,
    #[n(6)]
    DeleteMarker,
    #[n(7)]
    PutTags,
    #[n(8)]
    DeleteTags,
    #[n(9)]
    PutAcl,
    /// A lifecycle rule deleted a version.
    #[n(10)]
    Expired,
    /// A lifecycle rule added a delete marker.
    #[n(11)]
    ExpiryMarker,
    #[n(12)]
    Moved,
}

impl EventKind {
    /// Returns the event name used in notification configurations.
    pub fn name(self) -> &'static str {
        match self {
            Self::Test => "s3:TestEvent",
            Self::Put => "s3:ObjectCreated:Put",
            Self::Post => "s3:ObjectCreated:Post",
            Self::Copy => "s3:ObjectCreated:Copy",
            Self::CompleteUpload => "s3:ObjectCreated:CompleteMultipartUpload",
            Self::Delete => "s3:ObjectRemoved:Delete",
            Self::DeleteMarker => "s3:ObjectRemoved:DeleteMarkerCreated",
            Self::PutTags => "s3:ObjectTagging:Put",
            Self::DeleteTags => "s3:ObjectTagging:Delete",
            Self::PutAcl => "s3:ObjectAcl:Put",
            Self::Expired => "s3:LifecycleExpiration:Delete",
            Self::ExpiryMarker => "s3:LifecycleExpiration:DeleteMarkerCreated",
            Self::Moved => "s3:LifecycleTransition",
        }
    }
}

/// An event that is waiting for delivery.
///
/// ```text
/// EVENTS       destination \0 sequence be64   → EventRow, in the order in which they happened
/// DEAD_EVENTS  destination \0 sequence be64   → DeadEventRow
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EventRow {
    #[n(0)]
    pub kind: EventKind,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub owner: UserId,
    /// Notification configuration id chosen by the bucket owner.
    #[n(3)]
    pub configuration: String,
    /// `None` for a test event.
    #[n(4)]
    pub key: Option<ObjectKey>,
    #[n(5)]
    pub size: Option<u64>,
    #[n(6)]
    pub etag: Option<ETag>,
    #[n(7)]
    pub version: Option<VersionId>,
    #[n(8)]
    pub at: Timestamp,
    #[n(9)]
    pub region: Option<String>,
    /// `None` if a lifecycle rule caused the event.
    #[n(10)]
    pub origin: Option<Origin>,
    /// Time when the event was requeued for delivery. `None` if it never was.
    #[n(11)]
    pub since: Option<Timestamp>,
    /// Storage class that the object moved to.
    #[n(12)]
    pub class: Option<String>,
}

impl EventRow {
    pub fn waits_since(&self) -> Timestamp {
        self.since.unwrap_or(self.at)
    }
}

/// A dead-lettered event.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DeadEventRow {
    #[n(0)]
    pub event: EventRow,
    #[n(1)]
    pub why: String,
    #[n(2)]
    pub died: Timestamp,
}

pub(crate) fn events_of(destination: &str) -> Vec<u8> {
    [destination.as_bytes(), b"\0"].concat()
}

pub(crate) fn event_key(destination: &str, sequence: Sequence) -> Vec<u8> {
    [destination.as_bytes(), b"\0", &sequence.0.to_be_bytes()].concat()
}

/// Decodes an event row key into its destination and sequence number.
pub(crate) fn decode_event_key(
    table: tables::Table,
    key: &[u8],
) -> Result<(&str, Sequence), StorageFault> {
    let split = key.len().checked_sub(9).filter(|at| key[*at] == 0);
    let (name, rest) = key.split_at(split.ok_or_else(|| malformed(table, "a key is too short"))?);
    let name =
        std::str::from_utf8(name).map_err(|_| malformed(table, "a destination is not UTF-8"))?;
    Ok((name, Sequence(super::be64(table, rest, 1)?)))
}
