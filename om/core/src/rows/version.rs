//! Noncurrent version and delete marker rows.

use minicbor::{Decode, Decoder, Encode};
use tables::StorageFault;
use types::{BucketId, ObjectKey, Timestamp, VersionId};

use super::{KeyHead, KeyRow, Sequence, UserId, be64, key_key, malformed};
use crate::tables::VERSIONS;

/// A noncurrent version or a delete marker.
///
/// ```text
/// VERSIONS       bucket id be64 · key \0 · !sequence be64   → VersionRow, newest first
/// NULL_VERSIONS  bucket id be64 · key                       → Sequence of the null version
/// ```
/// Object keys cannot contain NUL. NUL therefore ends an object key in
/// [`VERSIONS`](crate::tables::VERSIONS) and keeps the rows in the order of the object keys. The
/// version id is the sequence number, except for the null version, whose sequence number is in
/// [`NULL_VERSIONS`](crate::tables::NULL_VERSIONS).
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[expect(clippy::large_enum_variant, reason = "lives only briefly on the stack")]
pub enum VersionRow {
    #[n(0)]
    Object(#[n(0)] KeyRow),
    #[n(1)]
    Marker(#[n(0)] DeleteMarker),
}

/// A delete marker. While it is the current version of a key, clients see the key as deleted.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DeleteMarker {
    #[n(0)]
    pub sequence: Sequence,
    #[n(1)]
    pub version: VersionId,
    #[n(2)]
    pub modified: Timestamp,
    #[n(3)]
    pub owner: UserId,
    /// Time when a newer version replaced this marker. `None` if it is the current version.
    #[n(4)]
    pub noncurrent: Option<Timestamp>,
}

/// Version metadata shown in listings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersionHead {
    Object(KeyHead),
    Marker(DeleteMarker),
}

impl VersionHead {
    pub fn sequence(&self) -> Sequence {
        match self {
            Self::Object(head) => head.sequence,
            Self::Marker(marker) => marker.sequence,
        }
    }

    pub fn version(&self) -> VersionId {
        match self {
            Self::Object(head) => head.version,
            Self::Marker(marker) => marker.version,
        }
    }
}

impl VersionRow {
    pub(crate) fn version(&self) -> VersionId {
        match self {
            Self::Object(row) => row.head.version,
            Self::Marker(marker) => marker.version,
        }
    }

    pub(crate) fn set_noncurrent(&mut self, since: Option<Timestamp>) {
        match self {
            Self::Object(row) => row.head.noncurrent = since,
            Self::Marker(marker) => marker.noncurrent = since,
        }
    }

    /// Decodes only the `head` field, skipping the body. A delete marker has no body.
    pub(crate) fn decode_head(value: &[u8]) -> Result<VersionHead, StorageFault> {
        let object = |decoder: &mut Decoder<'_>| {
            KeyRow::decode_head_at(decoder).map(|head| (head, Vec::new()))
        };
        Self::decode_part(value, object).map(|(head, _)| head)
    }

    /// Decodes only the `VersionHead` and the tags. A delete marker has no tags.
    pub(crate) fn decode_head_and_tags(
        value: &[u8],
    ) -> Result<(VersionHead, Vec<(String, String)>), StorageFault> {
        Self::decode_part(value, KeyRow::decode_head_and_tags_at)
    }

    fn decode_part(
        value: &[u8],
        object: impl FnOnce(
            &mut Decoder<'_>,
        )
            -> Result<(KeyHead, Vec<(String, String)>), minicbor::decode::Error>,
    ) -> Result<(VersionHead, Vec<(String, String)>), StorageFault> {
        let decode = |decoder: &mut Decoder<'_>| {
            decoder.array()?;
            let variant = decoder.u32()?;
            decoder.array()?;
            match variant {
                0 => object(decoder).map(|(head, tags)| (VersionHead::Object(head), tags)),
                1 => decoder.decode().map(|marker| (VersionHead::Marker(marker), Vec::new())),
                other => Err(minicbor::decode::Error::unknown_variant(other.into())),
            }
        };
        decode(&mut Decoder::new(value)).map_err(|error| malformed(VERSIONS, &error.to_string()))
    }
}

/// Returns the row key prefix of a key's versions.
pub(crate) fn versions_of(bucket: BucketId, key: &ObjectKey) -> Vec<u8> {
    let mut bytes = key_key(bucket, key);
    bytes.push(0);
    bytes
}

pub(crate) fn version_key(bucket: BucketId, key: &ObjectKey, sequence: Sequence) -> Vec<u8> {
    let mut bytes = versions_of(bucket, key);
    bytes.extend_from_slice(&(!sequence.0).to_be_bytes());
    bytes
}

/// Extracts the object key and the sequence number from a row key.
pub(crate) fn decode_version_key(row_key: &[u8]) -> Result<(&str, Sequence), StorageFault> {
    let bad = || malformed(VERSIONS, "invalid version key");
    let terminator =
        row_key.len().checked_sub(9).filter(|at| *at > 8 && row_key[*at] == 0).ok_or_else(bad)?;
    let key = std::str::from_utf8(&row_key[8..terminator]).map_err(|_| bad())?;
    Ok((key, Sequence(!be64(VERSIONS, row_key, terminator + 1)?)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::LogIndex;

    #[test]
    fn versions_sort_by_key_and_then_newest_first() {
        let at = |key: &str, log| {
            version_key(
                BucketId(3),
                &ObjectKey::parse(key).expect("legal"),
                Sequence::new(LogIndex(log), 0),
            )
        };
        assert!(at("a", 9) < at("a", 8));
        assert!(at("a", 1) < at("a\u{1}", 9));
        assert!(at("a", 1) < at("aa", 9));
        assert_eq!(
            decode_version_key(&at("a/b", 9)).expect("valid"),
            ("a/b", Sequence::new(LogIndex(9), 0))
        );
        assert!(decode_version_key(b"short").is_err());
    }

    #[test]
    fn a_marker_is_its_own_head() {
        let marker = DeleteMarker {
            sequence: Sequence(7),
            version: VersionId(7),
            modified: Timestamp(1),
            owner: UserId("ada".into()),
            noncurrent: None,
        };
        let bytes = tables::encode(&VersionRow::Marker(marker.clone()));
        assert_eq!(VersionRow::decode_head(&bytes).expect("valid"), VersionHead::Marker(marker));
    }
}
