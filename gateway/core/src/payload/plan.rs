//! Derives the expected body framing, length and checksums from the request head.

use types::{Checksum, ChecksumAlgorithm, ChecksumType, Md5};

use super::checksum_header;
use crate::auth::{PayloadMode, Verified};
use crate::encoding::base64_decode;
use crate::error::{S3Error, S3ErrorCode};
use crate::payload::BodyDecoder;
use crate::request::RequestHead;
use crate::xml::{algorithm_name, checksum_type_name};

/// Whether the MD5 of the body is needed for an ETag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EtagDigest {
    Needed,
    NotNeeded,
}

/// Source of the checksum that the body must match.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChecksumSource {
    Header(Checksum),
    /// A trailer after the body.
    Trailer,
    /// The client did not send a checksum. The gateway computes one to store with the object.
    Nobody,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExpectedChecksum {
    pub algorithm: ChecksumAlgorithm,
    pub source: ChecksumSource,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PayloadPlan {
    pub(super) mode: PayloadMode,
    /// Length of the object's data. `None` for a plain body with HTTP's chunked encoding, and for a
    /// request without a body.
    pub(super) length: Option<u64>,
    pub(super) content_md5: Option<Md5>,
    pub(super) checksum: Option<ExpectedChecksum>,
    /// Additional checksum to calculate, which the client does not see.
    pub(super) stored: Option<ChecksumAlgorithm>,
    /// Whether a presigned URL contains a checksum. Like S3, the gateway does not compare the body
    /// with it.
    has_checksum_in_url: bool,
}

impl PayloadPlan {
    /// Creates the plan from the request headers. `mode` comes from authentication.
    pub fn parse(head: &RequestHead, mode: PayloadMode) -> Result<Self, S3Error> {
        let plan = Self::of_optional_body(head, mode)?;
        // A request with neither `Content-Length` nor `Transfer-Encoding` has no body. Accepting
        // such an upload would store an empty object.
        if plan.length.is_none() && !head.has_header("transfer-encoding") {
            return Err(S3ErrorCode::MissingContentLength.into());
        }
        Ok(plan)
    }

    /// Creates the plan for an operation whose body is optional. Without a length, there is no
    /// body.
    pub fn of_optional_body(head: &RequestHead, mode: PayloadMode) -> Result<Self, S3Error> {
        let trailer = parse_trailer(head)?;
        let takes_trailer = matches!(
            mode,
            PayloadMode::StreamingUnsigned | PayloadMode::StreamingSigned { trailer: true }
        );
        if trailer.is_some() && !takes_trailer {
            return Err(S3Error::invalid_request(
                "The x-amz-trailer header requires a payload with trailers.",
            ));
        }
        Ok(Self {
            mode,
            length: parse_length(head, mode)?,
            content_md5: parse_content_md5(head)?,
            checksum: parse_checksum(head, trailer)?,
            stored: None,
            has_checksum_in_url: head.has_checksum_in_query(),
        })
    }

    /// Creates the plan for the body of CompleteMultipartUpload. Its checksum headers describe the
    /// new object, not the body.
    pub fn of_document(head: &RequestHead, mode: PayloadMode) -> Result<Self, S3Error> {
        let trailer = parse_trailer(head)?;
        let checksum = trailer
            .map(|algorithm| ExpectedChecksum { algorithm, source: ChecksumSource::Trailer });
        let (length, content_md5) = (parse_length(head, mode)?, parse_content_md5(head)?);
        Ok(Self {
            mode,
            length,
            content_md5,
            checksum,
            stored: None,
            has_checksum_in_url: head.has_checksum_in_query(),
        })
    }

    /// Returns the length of the object's data, if the client declared it.
    pub fn length(&self) -> Option<u64> {
        self.length
    }

    pub fn checksum(&self) -> Option<&ExpectedChecksum> {
        self.checksum.as_ref()
    }

    /// Returns whether the client sent an MD5 or a checksum of the body, which some operations
    /// require.
    pub fn has_integrity(&self) -> bool {
        self.content_md5.is_some() || self.checksum.is_some() || self.has_checksum_in_url
    }

    /// Computes a checksum with this algorithm if the client sent none, so that one can be stored
    /// with the object.
    pub fn or_compute(&mut self, algorithm: ChecksumAlgorithm) {
        let nobody = || ExpectedChecksum { algorithm, source: ChecksumSource::Nobody };
        self.checksum.get_or_insert_with(nobody);
    }

    /// Calculates a checksum with this algorithm in addition to the client's, see
    /// [`BodySummary::stored`].
    ///
    /// [`BodySummary::stored`]: super::BodySummary::stored
    pub fn also_compute(&mut self, algorithm: ChecksumAlgorithm) {
        self.stored = Some(algorithm);
    }

    /// Rejects a body whose declared length exceeds `limit`, before reading it.
    pub fn check_length(&self, limit: u64) -> Result<(), S3Error> {
        match self.length {
            Some(length) if length > limit => Err(too_large(length, limit)),
            Some(_) | None => Ok(()),
        }
    }

    /// Creates the decoder for the body. `verified` is required for signed chunks. If the client
    /// did not declare the length, the body is rejected as soon as it exceeds `limit`.
    pub fn start(
        self,
        verified: Option<&Verified>,
        etag: EtagDigest,
        limit: u64,
    ) -> Result<BodyDecoder, S3Error> {
        self.check_length(limit)?;
        BodyDecoder::new(self, verified, etag, limit)
    }
}

pub(super) fn too_large(length: u64, limit: u64) -> S3Error {
    S3Error::new(S3ErrorCode::EntityTooLarge)
        .field("ProposedSize", length.to_string())
        .field("MaxSizeAllowed", limit.to_string())
}

fn parse_length(head: &RequestHead, mode: PayloadMode) -> Result<Option<u64>, S3Error> {
    let content_length = head.content_length()?;
    if !mode.is_chunked() {
        return Ok(content_length);
    }
    const NAME: &str = "x-amz-decoded-content-length";
    let text = head.header(NAME)?.ok_or_else(|| S3Error::new(S3ErrorCode::MissingContentLength))?;
    if text.is_empty() || !text.bytes().all(|b| b.is_ascii_digit()) {
        return Err(S3Error::invalid_argument("The decoded length is not a number", NAME, text));
    }
    text.parse().map(Some).map_err(|_| S3ErrorCode::EntityTooLarge.into())
}

fn parse_content_md5(head: &RequestHead) -> Result<Option<Md5>, S3Error> {
    let Some(text) = head.header("content-md5")? else { return Ok(None) };
    let digest = base64_decode(text.trim()).and_then(|bytes| <[u8; 16]>::try_from(bytes).ok());
    match digest {
        Some(digest) => Ok(Some(Md5(digest))),
        None => Err(S3Error::new(S3ErrorCode::InvalidDigest).field("Content-MD5", text)),
    }
}

/// Parses `x-amz-trailer`. Only a single checksum is supported.
fn parse_trailer(head: &RequestHead) -> Result<Option<ChecksumAlgorithm>, S3Error> {
    let Some(text) = head.header("x-amz-trailer")? else { return Ok(None) };
    let mut found = None;
    for name in text.split(',').map(str::trim).filter(|name| !name.is_empty()) {
        let algorithm = ChecksumAlgorithm::ALL
            .into_iter()
            .find(|algorithm| checksum_header(*algorithm).eq_ignore_ascii_case(name));
        let algorithm = algorithm.ok_or_else(|| {
            S3Error::invalid_request(
                "The value specified in the x-amz-trailer header is not supported",
            )
        })?;
        if found.replace(algorithm).is_some() {
            return Err(several_checksums());
        }
    }
    Ok(found)
}

/// Rejects unknown algorithms in checksum headers that do not describe the request's body.
pub fn refuse_unknown_checksums(head: &RequestHead) -> Result<(), S3Error> {
    match checksum_names(head).find(|name| algorithm_of(name).is_none()) {
        Some(_) => Err(unsupported_algorithm()),
        None => Ok(()),
    }
}

/// Returns the names of headers that contain a checksum.
fn checksum_names(head: &RequestHead) -> impl Iterator<Item = &str> {
    let says_how = ["x-amz-checksum-algorithm", "x-amz-checksum-type", "x-amz-checksum-mode"];
    let names = head.headers.keys().map(|name| name.as_str());
    names.filter(move |name| name.starts_with("x-amz-checksum-") && !says_how.contains(name))
}

fn algorithm_of(header: &str) -> Option<ChecksumAlgorithm> {
    ChecksumAlgorithm::ALL.into_iter().find(|algorithm| checksum_header(*algorithm) == header)
}

fn several_checksums() -> S3Error {
    S3Error::invalid_request(
        "Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.",
    )
}

fn parse_checksum(
    head: &RequestHead,
    trailer: Option<ChecksumAlgorithm>,
) -> Result<Option<ExpectedChecksum>, S3Error> {
    let mut expected =
        trailer.map(|algorithm| ExpectedChecksum { algorithm, source: ChecksumSource::Trailer });
    for name in checksum_names(head) {
        let algorithm = algorithm_of(name).ok_or_else(unsupported_algorithm)?;
        let text = head.header(name)?.unwrap_or_default();
        let source = ChecksumSource::Header(parse_checksum_value(algorithm, &text)?);
        if expected.replace(ExpectedChecksum { algorithm, source }).is_some() {
            return Err(several_checksums());
        }
    }
    // SDKs repeat the checksum algorithm in this header. If the checksum is missing or uses another
    // algorithm, the client has a bug.
    if let Some(named) =
        head.header("x-amz-sdk-checksum-algorithm")?.filter(|text| !text.is_empty())
    {
        let named = parse_checksum_algorithm(&named)?;
        match &expected {
            Some(expected) if expected.algorithm == named => {}
            Some(_) => {
                return Err(S3Error::invalid_request(
                    "Value for x-amz-sdk-checksum-algorithm header is invalid.",
                ));
            }
            None => {
                let why = "x-amz-sdk-checksum-algorithm specified, but no corresponding \
                    x-amz-checksum-* or x-amz-trailer headers were found.";
                return Err(S3Error::invalid_request(why));
            }
        }
    }
    Ok(expected)
}

/// Parses a checksum. A malformed value is reported as a checksum mismatch.
pub(super) fn parse_checksum_value(
    algorithm: ChecksumAlgorithm,
    text: &str,
) -> Result<Checksum, S3Error> {
    base64_decode(text.trim())
        .and_then(|digest| Checksum::new(algorithm, &digest).ok())
        .ok_or_else(|| bad_checksum(algorithm))
}

pub(super) fn bad_checksum(algorithm: ChecksumAlgorithm) -> S3Error {
    let name = algorithm_name(algorithm);
    S3Error::with_message(
        S3ErrorCode::BadDigest,
        format!("The {name} you specified did not match the calculated checksum."),
    )
}

/// Parses an algorithm name such as `CRC32`, ignoring case.
pub fn parse_checksum_algorithm(text: &str) -> Result<ChecksumAlgorithm, S3Error> {
    let found = ChecksumAlgorithm::ALL
        .into_iter()
        .find(|algorithm| algorithm_name(*algorithm).eq_ignore_ascii_case(text));
    found.ok_or_else(unsupported_algorithm)
}

fn unsupported_algorithm() -> S3Error {
    let valid = ChecksumAlgorithm::ALL.map(algorithm_name).join(", ");
    S3Error::invalid_request(format!(
        "Checksum algorithm provided is unsupported. Please try again with any of the valid types: \
         [{valid}]"
    ))
}

/// Parses `FULL_OBJECT` or `COMPOSITE`, ignoring case.
pub fn parse_checksum_type(text: &str) -> Result<ChecksumType, S3Error> {
    [ChecksumType::FullObject, ChecksumType::Composite]
        .into_iter()
        .find(|kind| checksum_type_name(*kind).eq_ignore_ascii_case(text))
        .ok_or_else(|| S3Error::invalid_request("Value for x-amz-checksum-type header is invalid."))
}
