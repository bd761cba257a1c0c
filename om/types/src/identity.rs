//! Requester identity and denial reasons.

use std::fmt;

use minicbor::{Decode, Encode};

/// Canonical id of an S3 user. It must not contain NUL, which terminates the id in table keys.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(transparent)]
pub struct UserId(pub String);

impl fmt::Display for UserId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for UserId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(transparent)]
pub struct AccessKeyId(pub String);

impl fmt::Display for AccessKeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for AccessKeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Location of the signature in a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum AuthType {
    #[n(0)]
    Header,
    /// The signature is in the query string of a presigned URL.
    #[n(1)]
    Query,
    /// The signature is a field of a POST form and covers the form's policy document.
    #[n(2)]
    Form,
}

/// Reasons why authentication or authorization refused a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, thiserror::Error)]
#[cbor(index_only)]
pub enum Denied {
    #[n(0)]
    #[error("access denied")]
    AccessDenied,
    /// The access key was revoked or never existed.
    #[n(1)]
    #[error("no such access key")]
    NoSuchAccessKey,
    /// The secret changed after the signature was verified. The signature must be verified again
    /// with the new secret.
    #[n(2)]
    #[error("the secret has changed")]
    StaleCredential,
    /// The request contains an ACL, but the bucket does not allow ACLs: its owner owns all objects
    /// in it.
    #[n(3)]
    #[error("the bucket does not allow ACLs")]
    AclNotSupported,
    /// The ACL names a grantee that does not exist.
    #[n(4)]
    #[error("no such grantee")]
    UnknownGrantee,
    #[n(5)]
    #[error("no user has this e-mail address")]
    UnknownEmail,
    /// The temporary credential has expired.
    #[n(6)]
    #[error("the temporary credential has expired")]
    ExpiredToken,
}
