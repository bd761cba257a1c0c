//! Object attributes, and request types that reference objects and parts.

use minicbor::{Decode, Encode};
use types::{
    BlockId, Bypass, Checksum, ChecksumType, ETag, ObjectId, ObjectKey, PartNumber, Timestamp,
    VersionId,
};

use crate::WriteCondition;

/// System headers stored with an object and returned when it is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(index_only)]
pub enum SystemHeader {
    #[n(0)]
    CacheControl,
    #[n(1)]
    ContentDisposition,
    #[n(2)]
    ContentEncoding,
    #[n(3)]
    ContentLanguage,
    #[n(4)]
    ContentType,
    #[n(5)]
    Expires,
    #[n(6)]
    WebsiteRedirectLocation,
}

/// Attributes that a client sets on an object.
///
/// This type is used in requests, log commands, upload and object rows, and replies. To add an
/// attribute, add an `Option` field here and follow the recipe in `docs/hacking.md`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct ObjectAttributes {
    #[n(0)]
    pub headers: Vec<(SystemHeader, String)>,
    /// User metadata in the order given, with names in lower case and without `x-amz-meta-`.
    #[n(1)]
    pub metadata: Vec<(String, String)>,
    #[n(2)]
    pub tags: Vec<(String, String)>,
}

/// Source of a copy's attributes.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum CopyAttributes {
    /// The copy keeps the attributes of the source.
    #[n(0)]
    Source,
    #[n(1)]
    Replace(#[n(0)] ObjectAttributes),
}

impl CopyAttributes {
    /// Returns the copy's attributes. `tags` overrides the source's tags.
    ///
    /// A copy never inherits the website redirect of its source. If the request keeps the source's
    /// other attributes, `website_redirect` sets the redirect. If the request replaces the
    /// attributes, they already contain the redirect, and `website_redirect` is ignored.
    pub fn into_attributes(
        self,
        source: ObjectAttributes,
        tags: Option<Vec<(String, String)>>,
        website_redirect: Option<String>,
    ) -> ObjectAttributes {
        match self {
            Self::Source => {
                let mut copied = source;
                copied.headers.retain(|(name, _)| *name != SystemHeader::WebsiteRedirectLocation);
                copied.headers.extend(
                    website_redirect.map(|target| (SystemHeader::WebsiteRedirectLocation, target)),
                );
                ObjectAttributes { tags: tags.unwrap_or(copied.tags), ..copied }
            }
            Self::Replace(attributes) => {
                ObjectAttributes { tags: tags.unwrap_or(source.tags), ..attributes }
            }
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ObjectChecksum {
    #[n(0)]
    pub checksum: Checksum,
    #[n(1)]
    pub kind: ChecksumType,
}

/// A block of the object. Its bytes are already durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct CommittedBlock {
    #[n(0)]
    pub block: BlockId,
    #[n(1)]
    pub length: u64,
}

/// State of an object before a client appends bytes to it. The ETag and checksum of the extended
/// object are computed from this state.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AppendBase {
    #[n(0)]
    pub object: ObjectId,
    #[n(1)]
    pub etag: ETag,
    #[n(2)]
    pub size: u64,
}

/// A part in a CompleteMultipartUpload request, as ListParts returned it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CompletedPart {
    #[n(0)]
    pub number: PartNumber,
    #[n(1)]
    pub etag: ETag,
    /// Object id of the part as seen by the gateway when it computed the checksums. If the part has
    /// since been re-uploaded, the ids differ and the completion is rejected.
    #[n(2)]
    pub object: ObjectId,
}

/// Deletion of a key or a version. All conditions apply to the version to delete, which is the
/// current one if `version` is `None`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KeyDeletion {
    #[n(0)]
    pub key: ObjectKey,
    #[n(1)]
    pub version: Option<VersionId>,
    #[n(2)]
    pub condition: WriteCondition,
    /// Modification time that the version must have. Only whole seconds are compared, because
    /// responses omit fractional seconds.
    #[n(3)]
    pub if_modified: Option<Timestamp>,
    #[n(4)]
    pub if_size: Option<u64>,
    /// Whether to bypass governance-mode retention. This requires a separate permission.
    #[n(5)]
    #[cbor(skip_if = "is_no_bypass")]
    pub bypass: Bypass,
    /// Whether to delete a directory in a file system bucket together with its contents. Otherwise,
    /// a directory must be empty. This has no effect on other objects.
    #[n(6)]
    #[cbor(skip_if = "is_false")]
    pub recursive: bool,
}

fn is_no_bypass(bypass: &Bypass) -> bool {
    *bypass == Bypass::No
}

fn is_false(value: &bool) -> bool {
    !value
}

impl KeyDeletion {
    /// Creates an unconditional deletion of the current version.
    pub fn new(key: ObjectKey) -> Self {
        Self {
            key,
            version: None,
            condition: WriteCondition::Always,
            if_modified: None,
            if_size: None,
            bypass: Bypass::No,
            recursive: false,
        }
    }

    pub fn is_conditional(&self) -> bool {
        self.condition != WriteCondition::Always
            || self.if_modified.is_some()
            || self.if_size.is_some()
    }

    /// Returns whether the conditions can leak the object's properties. See
    /// [`WriteCondition::probes`].
    pub fn probes(&self) -> bool {
        self.condition.probes() || self.if_modified.is_some() || self.if_size.is_some()
    }
}

/// Result of a deletion. Deleting a key that does not exist succeeds.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct DeletedKey {
    /// Version that was removed, or delete marker that was created.
    #[n(0)]
    pub version: Option<VersionId>,
    /// Whether a delete marker was created or removed.
    #[n(1)]
    pub delete_marker: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_keeps_the_attributes_that_the_request_does_not_replace() {
        let of = |word: &str| ObjectAttributes {
            headers: vec![(SystemHeader::WebsiteRedirectLocation, word.into())],
            metadata: vec![("m".into(), word.into())],
            tags: vec![("t".into(), word.into())],
        };
        let source = CopyAttributes::Source.into_attributes(of("source"), None, None);
        assert_eq!(source, ObjectAttributes { headers: Vec::new(), ..of("source") });
        let redirected =
            CopyAttributes::Source.into_attributes(of("source"), None, Some("own".into()));
        assert_eq!(redirected.headers, of("own").headers);
        let replaced = CopyAttributes::Replace(of("own")).into_attributes(
            of("source"),
            None,
            Some("own".into()),
        );
        assert_eq!(replaced, ObjectAttributes { tags: of("source").tags, ..of("own") });
        let tagged = CopyAttributes::Source.into_attributes(of("source"), Some(Vec::new()), None);
        assert_eq!((tagged.metadata, tagged.tags), (of("source").metadata, Vec::new()));
    }

    #[test]
    fn a_deletion_encodes_the_bypass_and_the_recursion_only_if_they_are_set() {
        let plain = KeyDeletion::new(ObjectKey::parse("a").expect("legal"));
        let bypassed = KeyDeletion { bypass: Bypass::Governance, ..plain.clone() };
        let recursive = KeyDeletion { recursive: true, ..plain.clone() };
        for (deletion, fields) in [(plain, 3), (bypassed, 6), (recursive, 7)] {
            let bytes = minicbor::to_vec(&deletion).expect("memory");
            assert_eq!(bytes[0], 0x80 + fields);
            assert_eq!(minicbor::decode::<KeyDeletion>(&bytes).expect("its own bytes"), deletion);
        }
    }
}
