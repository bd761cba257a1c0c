//! Decodes a body and calculates its hashes in the same pass.

use aws_lc_rs::digest::{Context, SHA256};
use bytes::Bytes;
use subtle::ConstantTimeEq;
use types::{Checksum, ChecksumAlgorithm, Md5};

use super::plan::{ChecksumSource, EtagDigest, PayloadPlan, bad_checksum, too_large};
use super::{ChecksumHasher, ChunkDecoder, Md5Hasher};
use crate::auth::{PayloadMode, Verified};
use crate::encoding::base64_encode;
use crate::error::{S3Error, S3ErrorCode};

/// Summary of a fully received and verified body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BodySummary {
    pub length: u64,
    /// MD5 of the body, if it was needed for an ETag or to check `Content-MD5`. After
    /// [`BodyDecoder::take_md5`], it is `None` until the caller sets it.
    pub md5: Option<Md5>,
    pub checksum: Option<Checksum>,
    /// Checksum requested with [`PayloadPlan::also_compute`].
    pub stored: Option<Checksum>,
}

/// Compares the MD5 of a body with the request's `Content-MD5`, if it has one.
#[derive(Debug)]
#[must_use = "without this check, any `Content-MD5` is accepted"]
pub struct Md5Check(Option<Md5>);

impl Md5Check {
    /// Returns `found`, or `BadDigest` if the client sent another MD5.
    pub fn verify(self, found: Md5) -> Result<Md5, S3Error> {
        match self.0 {
            Some(expected) if expected != found => Err(S3Error::with_message(
                S3ErrorCode::BadDigest,
                "The Content-MD5 you specified did not match what we received.",
            )
            .field("ExpectedDigest", base64_encode(&expected.0))
            .field("CalculatedDigest", base64_encode(&found.0))),
            Some(_) | None => Ok(found),
        }
    }
}

/// Decodes a body. [`Self::push`] adds data from the connection, and [`Self::pull`] returns the
/// object's data.
pub struct BodyDecoder {
    plan: PayloadPlan,
    framing: Framing,
    waiting: Bytes,
    length: u64,
    limit: u64,
    md5: Option<Md5Hasher>,
    /// Hash of the whole body, if the signature covers it.
    sha256: Option<Context>,
    checksum: Option<ChecksumHasher>,
    /// Calculates [`BodySummary::stored`]. `None` if it was not requested, or if `checksum` already
    /// calculates it.
    stored: Option<ChecksumHasher>,
}

enum Framing {
    Plain,
    AwsChunked(Box<ChunkDecoder>),
}

impl BodyDecoder {
    pub(super) fn new(
        plan: PayloadPlan,
        verified: Option<&Verified>,
        etag: EtagDigest,
        limit: u64,
    ) -> Result<Self, S3Error> {
        let trailer =
            plan.checksum.as_ref().filter(|expected| expected.source == ChecksumSource::Trailer);
        let trailer = trailer.map(|expected| expected.algorithm);
        let framing = match (plan.mode, plan.length) {
            (PayloadMode::Hash(_) | PayloadMode::Unsigned, _) => Framing::Plain,
            (PayloadMode::StreamingUnsigned, Some(length)) => {
                Framing::AwsChunked(Box::new(ChunkDecoder::unsigned(length, trailer)))
            }
            (PayloadMode::StreamingSigned { trailer: has_trailer }, Some(length)) => {
                let verified = verified.ok_or_else(|| {
                    S3Error::invalid_request("A body with signed chunks requires a signed request.")
                })?;
                Framing::AwsChunked(Box::new(ChunkDecoder::signed(
                    length,
                    verified,
                    has_trailer,
                    trailer,
                )))
            }
            (PayloadMode::StreamingUnsigned | PayloadMode::StreamingSigned { .. }, None) => {
                return Err(S3ErrorCode::MissingContentLength.into());
            }
        };
        let wants_md5 = etag == EtagDigest::Needed || plan.content_md5.is_some();
        let signed_hash = matches!(plan.mode, PayloadMode::Hash(_));
        // Calculate SHA-256 only once if both the signature and the checksum need it.
        let checksum = plan.checksum.as_ref().map(|expected| expected.algorithm);
        let separate =
            checksum.filter(|algorithm| !(signed_hash && *algorithm == ChecksumAlgorithm::Sha256));
        Ok(Self {
            framing,
            waiting: Bytes::new(),
            length: 0,
            limit,
            md5: wants_md5.then(Md5Hasher::default),
            sha256: signed_hash.then(|| Context::new(&SHA256)),
            checksum: separate.map(ChecksumHasher::new),
            stored: plan.stored.filter(|stored| Some(*stored) != checksum).map(ChecksumHasher::new),
            plan,
        })
    }

    /// Returns the length of the object's data, if the request declares it. A body with aws-chunked
    /// framing always does, even without `Content-Length`.
    pub fn declared_length(&self) -> Option<u64> {
        self.plan.length
    }

    /// Feeds in more data from the connection. Call [`Self::pull`] until it returns `None` before
    /// adding more.
    pub fn push(&mut self, bytes: Bytes) {
        // Pushing too early would silently drop the pending bytes.
        assert!(self.waiting.is_empty(), "pull until nothing is left before pushing more");
        self.waiting = bytes;
    }

    /// Returns the next piece of the object's data, or `None` if more input must be pushed first.
    pub fn pull(&mut self) -> Result<Option<Bytes>, S3Error> {
        let data = match &mut self.framing {
            Framing::Plain if self.waiting.is_empty() => None,
            Framing::Plain => Some(std::mem::take(&mut self.waiting)),
            Framing::AwsChunked(decoder) => decoder.next(&mut self.waiting)?,
        };
        let Some(data) = data else { return Ok(None) };
        self.length += data.len() as u64;
        if self.length > self.limit {
            return Err(too_large(self.length, self.limit));
        }
        if let Some(md5) = &mut self.md5 {
            md5.update(&data);
        }
        if let Some(sha256) = &mut self.sha256 {
            sha256.update(&data);
        }
        if let Some(checksum) = &mut self.checksum {
            checksum.update(&data);
        }
        if let Some(stored) = &mut self.stored {
            stored.update(&data);
        }
        Ok(Some(data))
    }

    /// Leaves the MD5 to the caller, who must hash all data from [`Self::pull`], verify the result,
    /// and add it to the summary. Returns `None` if the body needs no MD5.
    pub fn take_md5(&mut self) -> Option<Md5Check> {
        self.md5.take().map(|_| Md5Check(self.plan.content_md5))
    }

    /// Checks that the body was complete, and compares its length and hashes with those that the
    /// client sent. After [`Self::take_md5`], it does not check `Content-MD5`.
    pub fn finish(self) -> Result<BodySummary, S3Error> {
        let trailer = match self.framing {
            Framing::Plain => None,
            Framing::AwsChunked(decoder) => decoder.finish()?,
        };
        if self.plan.length.is_some_and(|length| length != self.length) {
            return Err(S3ErrorCode::IncompleteBody.into());
        }
        let check = Md5Check(self.plan.content_md5);
        let md5 = self.md5.map(|hasher| check.verify(hasher.finish())).transpose()?;
        let sha256 = self.sha256.map(Context::finish);
        if let (PayloadMode::Hash(expected), Some(found)) = (self.plan.mode, &sha256)
            && !bool::from(expected.as_slice().ct_eq(found.as_ref()))
        {
            return Err(S3Error::new(S3ErrorCode::XAmzContentSHA256Mismatch)
                .field("ClientComputedContentSHA256", hex::encode(expected))
                .field("S3ComputedContentSHA256", hex::encode(found)));
        }
        let checksum = match (&self.plan.checksum, self.checksum, &sha256) {
            (Some(_), Some(hasher), _) => Some(hasher.finish()),
            (Some(expected), None, Some(sha256)) => {
                Checksum::new(expected.algorithm, sha256.as_ref()).ok()
            }
            (Some(_), None, None) | (None, _, _) => None,
        };
        if let (Some(expected), Some(found)) = (&self.plan.checksum, &checksum) {
            let agrees = match &expected.source {
                ChecksumSource::Header(value) => value == found,
                ChecksumSource::Trailer => trailer.as_ref() == Some(found),
                ChecksumSource::Nobody => true,
            };
            if !agrees {
                return Err(bad_checksum(expected.algorithm));
            }
        }
        let same =
            checksum.as_ref().filter(|checksum| Some(checksum.algorithm()) == self.plan.stored);
        let stored = self.stored.map(ChecksumHasher::finish).or_else(|| same.cloned());
        Ok(BodySummary { length: self.length, md5, checksum, stored })
    }
}

impl std::fmt::Debug for BodyDecoder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "BodyDecoder after {} bytes of {:?}", self.length, self.plan)
    }
}
