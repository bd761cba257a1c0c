//! Bucket settings. They are stored as S3 configuration documents, which are defined in the
//! `bucket-config` crate.

use bucket_config::{BucketDocument, ConfigKind, Invalid, LoggingConfiguration};
use minicbor::{Decode, Encode};
use om_types::{ConfigChange, InvalidLogTarget, UserId};
use types::{BucketId, BucketPath, LogIndex, Timestamp};

use crate::{BucketRejected, Requester};

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct GetBucketConfig {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub kind: ConfigKind,
}

/// The requested bucket setting. If it is unset, the gateway sends the "not configured" response
/// that S3 defines for that setting.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BucketConfig {
    #[n(0)]
    pub document: Option<BucketDocument>,
    /// Whether the bucket's policy allows public access. `None` if the request did not ask for the
    /// policy status.
    #[n(1)]
    pub is_public: Option<bool>,
    /// Time when the document was set.
    #[n(2)]
    pub changed: Option<Timestamp>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SetBucketConfig {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub bucket: BucketPath,
    #[n(2)]
    pub change: ConfigChange,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum SetBucketConfigRejected {
    #[n(0)]
    #[error(transparent)]
    Bucket(#[n(0)] BucketRejected),
    #[n(2)]
    #[error("invalid document")]
    Invalid(#[n(0)] Invalid),
    #[n(3)]
    #[error("the access log target bucket does not exist")]
    NoSuchLogTarget,
    #[n(4)]
    #[error("the target bucket cannot receive this access log")]
    InvalidLogTarget(#[n(0)] InvalidLogTarget),
    /// The request disables ACLs, but the bucket's ACL is not private.
    #[n(5)]
    #[error("the bucket has an ACL that is not private")]
    AclIsNotPrivate,
    /// A lifecycle rule transitions objects to a storage class that does not exist.
    #[n(6)]
    #[error("storage class {0} does not exist")]
    NoSuchStorageClass(#[n(0)] String),
    /// A notification target refers to a destination that is not configured on the server.
    #[n(7)]
    #[error("no such destination: {0}")]
    NoSuchDestination(#[n(0)] String),
}

/// Lists the buckets with access logging enabled. Gateways call this because they write the logs.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct GetLoggedBuckets {
    /// `state` from the previous response. `None` in the first request.
    #[n(0)]
    pub known: Option<LogIndex>,
    /// Last bucket of the previous page. `None` requests the first page.
    #[n(1)]
    pub after: Option<BucketId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum LoggedBuckets {
    /// No access log setting has changed since the `known` state.
    #[n(0)]
    Unchanged,
    #[n(1)]
    Page {
        /// Log index of the last change to any access log setting. If it changes between two pages,
        /// start again with the first page.
        #[n(0)]
        state: Option<LogIndex>,
        #[n(1)]
        buckets: Vec<LoggedBucket>,
        #[n(2)]
        more: bool,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LoggedBucket {
    #[n(0)]
    pub id: BucketId,
    #[n(1)]
    pub path: BucketPath,
    #[n(2)]
    pub owner: UserId,
    /// LocationConstraint, as the client sent it.
    #[n(3)]
    pub location: Option<String>,
    #[n(4)]
    pub logging: LoggingConfiguration,
}

/// Gets the bucket settings that the gateway itself applies. The gateway makes this call for its
/// own use, not on behalf of a client.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct GetServingSettings {
    #[n(0)]
    pub bucket: BucketPath,
    #[n(1)]
    pub kinds: Vec<ConfigKind>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ServingSettings {
    #[n(0)]
    pub id: BucketId,
    #[n(1)]
    pub owner: UserId,
    /// The requested documents. Kinds that are not set on the bucket are omitted.
    #[n(2)]
    pub documents: Vec<BucketDocument>,
}

impl ServingSettings {
    /// Returns the document of one kind, if it was requested and the bucket has one.
    pub fn document<D: bucket_config::Document>(&self) -> Option<D> {
        self.documents
            .iter()
            .find(|document| document.kind() == D::KIND)
            .cloned()
            .and_then(D::from_document)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum ServingSettingsRejected {
    #[n(0)]
    #[error("no such bucket")]
    NoSuchBucket,
}
