//! Authentication with AWS Signature Version 4 in all its forms
//! (<https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-authenticating-requests.html>).
//!
//! There are three steps. [`parse`] reads an [`AuthRequest`] from headers and query.
//! [`SignedRequest::check`] checks time, region and signed headers. This step does not need the
//! secret. [`SignedRequest::verify`] compares the signature in constant time. Only the last step
//! returns a [`Verified`], which is needed to check the chunk signatures in a streamed body.
//!
//! Signature Version 2 ([`v2`]) is accepted only if [`AcceptedSignatures`] includes it. Version 4A
//! is not supported. The canonical request is built from the same [`RequestHead`] that dispatch and
//! the operations use, so what was signed cannot differ from what is executed. SDKs move headers
//! into the query of a presigned URL. After authentication, `request/presigned.rs` copies them back
//! to the request's headers.

mod canonical;
mod check;
pub(crate) mod parse;
mod sign;
mod signature;
pub mod v2;

use types::Timestamp;

use crate::encoding::percent_decode;
use crate::request::RequestHead;

pub use canonical::{canonical_request, string_to_sign};
pub use parse::parse;
pub use sign::Credentials;
pub use signature::{Scope, Signature, SigningKey, Verified};
pub use v2::{SignatureV2, SignedV2};

/// Maximum clock skew between the client that signed a request and the server.
pub const MAX_SKEW_MS: u64 = 15 * 60 * 1000;
/// Maximum lifetime of a presigned URL, one week
/// (<https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-query-string-auth.html>).
pub const MAX_EXPIRES_SECONDS: u64 = 604_800;
pub const SERVICE: &str = "s3";
pub(crate) const ALGORITHM: &str = "AWS4-HMAC-SHA256";

/// The unverified credentials that a request presents.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AuthRequest {
    /// The request is not signed. It still has a payload mode, because an anonymous upload may send
    /// a checksum in a trailer.
    Anonymous(PayloadMode),
    Signed(Box<SignedRequest>),
    SignedV2(Box<SignedV2>),
}

/// Signature versions that a listener accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum AcceptedSignatures {
    V4,
    /// Accepts Signature Version 4 everywhere. Accepts Version 2 only in presigned URLs and forms,
    /// where boto3 and aws-cli use it by default.
    #[default]
    V4AndPresignedV2,
    V4AndV2,
    /// Accepts Signature Version 4 scoped to `iam` or `sts`. Signatures scoped to `s3` are
    /// rejected.
    Iam,
}

impl AcceptedSignatures {
    fn services(self) -> &'static [&'static str] {
        match self {
            Self::V4 | Self::V4AndPresignedV2 | Self::V4AndV2 => &[SERVICE],
            Self::Iam => &["iam", "sts"],
        }
    }

    /// Returns whether Version 2 is accepted in presigned URLs and forms.
    pub(crate) fn presigned_v2(self) -> bool {
        matches!(self, Self::V4AndPresignedV2 | Self::V4AndV2)
    }
}

/// Signature version of a presigned URL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UrlSignature {
    V2,
    V4,
}

impl UrlSignature {
    /// Detects the version from parameters unique to presigned URLs. Returns `None` if there are
    /// none.
    pub(crate) fn find(head: &RequestHead) -> Option<Self> {
        if parse::is_presigned(head) {
            return Some(Self::V4);
        }
        v2::is_presigned(head).then_some(Self::V2)
    }
}

impl AuthRequest {
    pub fn payload(&self) -> PayloadMode {
        match self {
            Self::Anonymous(payload) => *payload,
            Self::Signed(signed) => signed.payload,
            Self::SignedV2(signed) => signed.payload,
        }
    }
}

/// The signature and credentials of a request, not yet verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignedRequest {
    pub access_key: String,
    pub scope: Scope,
    /// Lowercase header names, sorted and separated by semicolons, as in the canonical request.
    pub signed_headers: String,
    /// `None` if the signature is malformed, which verification reports as a mismatch.
    pub signature: Option<Signature>,
    pub signed_at: Timestamp,
    pub source: AuthSource,
    pub payload: PayloadMode,
    pub session_token: Option<String>,
}

/// Location of the signature in a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuthSource {
    Header,
    /// A presigned URL.
    Query {
        expires_seconds: u64,
    },
}

/// How the body is sent and protected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PayloadMode {
    /// The signature covers the SHA-256 of the body.
    Hash([u8; 32]),
    /// The signature does not cover the body. Only checksums protect it.
    Unsigned,
    /// `STREAMING-AWS4-HMAC-SHA256-PAYLOAD[-TRAILER]`: signed chunks. Each chunk's signature also
    /// covers the previous signature.
    StreamingSigned { trailer: bool },
    /// `STREAMING-UNSIGNED-PAYLOAD-TRAILER`: unsigned chunks, followed by a checksum.
    StreamingUnsigned,
}

impl PayloadMode {
    /// Returns whether the body uses the aws-chunked encoding.
    pub fn is_chunked(self) -> bool {
        matches!(self, Self::StreamingSigned { .. } | Self::StreamingUnsigned)
    }
}

/// Headers and query parameters that contain the client's secrets.
const SECRETS: [&str; 3] = [
    "x-amz-server-side-encryption-customer-key",
    "x-amz-copy-source-server-side-encryption-customer-key",
    "x-amz-security-token",
];
/// Returns whether a string contains one of the names in [`SECRETS`].
pub(crate) fn names_secret(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    SECRETS.iter().any(|secret| text.contains(secret))
}

/// Query parameters that contain signatures. Anyone who reads a signature could replay the request.
const SIGNATURES: [&str; 2] = ["x-amz-signature", "signature"];

/// Redacts the values of secrets and signatures in a query. Names match regardless of case and
/// percent-encoding.
pub fn redacted_query(query: &str) -> String {
    let is_secret = |name: &str| {
        // An undecodable name cannot match any of the secrets.
        let name = percent_decode(name).unwrap_or_default();
        SECRETS.iter().chain(&SIGNATURES).any(|secret| name.eq_ignore_ascii_case(secret))
    };
    let shown = query.split('&').map(|pair| match pair.split_once('=') {
        Some((name, _)) if is_secret(name) => format!("{name}=REDACTED"),
        _ => pair.to_owned(),
    });
    shown.collect::<Vec<_>>().join("&")
}

/// Redacts secrets in a line of a canonical request or string to sign.
pub fn hide_secrets(line: &str) -> String {
    let is_secret = |name: &str| SECRETS.iter().any(|secret| name.eq_ignore_ascii_case(secret));
    if let Some((name, _)) = line.split_once(':')
        && is_secret(name)
    {
        return format!("{name}:(hidden)");
    }
    if !line.contains('=') {
        return line.to_owned();
    }
    let shown = line.split('&').map(|pair| match pair.split_once('=') {
        Some((name, _)) if is_secret(name.rsplit('?').next().unwrap_or(name)) => {
            format!("{name}=(hidden)")
        }
        Some(_) | None => pair.to_owned(),
    });
    shown.collect::<Vec<_>>().join("&")
}

#[cfg(test)]
mod tests;
