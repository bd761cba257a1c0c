//! `CompleteMultipartUpload`.
//!
//! The gateway lists the parts, compares them with the client's part list, and computes the
//! object's ETag and checksum from the parts' ETags and checksums. Then the OM creates the object
//! from the parts in one Raft log entry. If a part has been uploaded again in the meantime, the OM
//! rejects the request, and the gateway starts over. The ETag and the checksum therefore always
//! match the object's bytes.

use std::collections::HashMap;

use gateway_core::encryption::CustomerKey;
use gateway_core::payload::{
    PayloadPlan, checksum_header, parse_checksum_type, refuse_unknown_checksums,
};
use gateway_core::xml::{self, CompleteMultipartUploadResult, CompletedPart, MAX_COMPLETE_BODY};
use gateway_core::{S3Error, S3ErrorCode, checksum, encoding};
use http::StatusCode;
use om_api::{
    CompleteUpload, CompleteUploadRejected, KeyCommitted, ObjectChecksum, PartSummary, UploadInfo,
    WriteCondition,
};
use rpc::CallError;
use types::{
    BucketPath, Checksum, ChecksumAlgorithm, ChecksumType, ETag, Md5, ObjectKey, PartNumber,
    UploadId,
};

use super::attributes::{parse_write_condition, set_expiration};
use super::encryption::{ResponseEncryption, check_key};
use super::list_parts::{Purpose, list_parts};
use super::upload_part::{DEFAULT_CHECKSUM, upload_id};
use super::versions::set_uploaded_version;
use crate::context::OpContext;
use crate::operation::{Operation, S3Request};
use crate::rejections::{
    call_failed, no_such_key, no_such_upload, path_conflict, precondition_failed, quota_exceeded,
};
use crate::reply::{self, Reply};

/// Maximum number of attempts. An attempt fails if a part is uploaded again between the listing and
/// the completion.
const ROUNDS: u32 = 3;
const PAGE: u32 = 1000;

pub(crate) struct CompleteMultipartUpload {
    bucket: BucketPath,
    key: ObjectKey,
    upload: UploadId,
    plan: PayloadPlan,
    condition: WriteCondition,
    expected: Expected,
    address: String,
    customer: Option<CustomerKey>,
}

/// Properties that the client expects the object to have.
#[derive(Debug, Default)]
struct Expected {
    size: Option<u64>,
    /// Algorithm and value of the checksum header. A composite checksum ends with the number of
    /// parts.
    checksum: Option<(ChecksumAlgorithm, String)>,
    kind: Option<ChecksumType>,
}

pub(crate) struct Completed {
    bucket: BucketPath,
    key: ObjectKey,
    location: String,
    committed: KeyCommitted,
    encryption: ResponseEncryption,
}

/// The object's parts and the properties derived from them.
struct Composition {
    parts: Vec<om_api::CompletedPart>,
    etag: ETag,
    checksum: Option<ObjectChecksum>,
}

enum Attempt {
    Done(Box<KeyCommitted>, ResponseEncryption),
    PartsChanged,
}

impl Operation for CompleteMultipartUpload {
    type Reply = Completed;

    fn parse(request: &S3Request) -> Result<Self, S3Error> {
        let host = request.header("host")?.unwrap_or_default();
        Ok(Self {
            bucket: request.bucket()?,
            key: request.key()?,
            upload: upload_id(request)?,
            plan: PayloadPlan::of_document(request, request.payload)?,
            condition: parse_write_condition(request)?,
            expected: Expected::parse(request)?,
            address: format!("{host}{}", request.target.raw_path()),
            customer: CustomerKey::of_object(request)?,
        })
    }

    async fn run(self, cx: &mut OpContext) -> Result<Completed, S3Error> {
        // Do not read the body if the requester is not authorized to complete the upload.
        list_parts(cx, &self.bucket, &self.key, self.upload, None, 1, Purpose::Write).await?;
        let body = cx.read_document(self.plan.clone(), MAX_COMPLETE_BODY).await?;
        let named = xml::CompleteMultipartUpload::parse(&body)?.parts;
        if !named.array_windows().all(|[a, b]| a.number < b.number) {
            return Err(S3ErrorCode::InvalidPartOrder.into());
        }
        for _ in 0..ROUNDS {
            if let Attempt::Done(committed, encryption) = self.attempt(cx, &named).await? {
                cx.shared.uploads.forget(self.upload);
                let Self { bucket, key, address, .. } = self;
                let location = format!("{}://{address}", cx.scheme());
                return Ok(Completed { bucket, key, location, committed: *committed, encryption });
            }
        }
        Err(S3ErrorCode::OperationAborted.into())
    }

    fn render(completed: Completed) -> Reply {
        let Completed { bucket, key, location, committed, encryption } = completed;
        let etag = committed.etag;
        let checksum =
            committed.checksum.map(|sum| (sum.checksum, sum.kind, etag.parts.unwrap_or_default()));
        let result = CompleteMultipartUploadResult {
            location: &location,
            bucket: bucket.name().as_str(),
            key: key.as_str(),
            etag,
            checksum,
        };
        let mut reply = reply::xml(StatusCode::OK, result.to_xml());
        encryption.write(reply.headers_mut());
        set_uploaded_version(&mut reply, committed.version);
        set_expiration(reply.headers_mut(), committed.ends.as_ref());
        reply
    }
}

impl CompleteMultipartUpload {
    async fn attempt(&self, cx: &OpContext, named: &[CompletedPart]) -> Result<Attempt, S3Error> {
        let (info, stored) = self.stored_parts(cx, named).await?;
        // No bytes are read or written, so S3 lets the client omit its encryption key. If the
        // client sends a key, it must be the right one.
        if self.customer.is_some() {
            check_key(info.encryption.as_ref(), self.customer.as_ref())?;
        }
        let encryption = ResponseEncryption::new(
            info.encryption.as_ref().map(|encryption| &encryption.scheme),
            self.customer.as_ref(),
        );
        if let Some(completed) = info.completed {
            // The upload has already been completed, so this is probably a retry after a lost
            // response. A request that lists different parts is not a retry and gets
            // `NoSuchUpload`.
            let same = named_etag(named) == Some(completed.etag);
            return if same {
                Ok(Attempt::Done(completed, encryption))
            } else {
                Err(no_such_upload(self.upload))
            };
        }
        let composition = compose(named, &stored, info.checksum)?;
        self.expected.check(named, &stored, &composition)?;
        let Composition { parts, etag, checksum } = composition;
        let request = CompleteUpload {
            by: cx.by(),
            bucket: self.bucket.clone(),
            key: self.key.clone(),
            upload: self.upload,
            parts,
            etag,
            checksum,
            condition: self.condition.clone(),
        };
        match cx.om().complete_upload(cx.call(), request).await {
            Ok(committed) => Ok(Attempt::Done(Box::new(committed), encryption)),
            Err(CallError::Rejected(rejection)) => match rejection {
                CompleteUploadRejected::PartChanged(_) => Ok(Attempt::PartsChanged),
                CompleteUploadRejected::Bucket(why) => Err(cx.refused(why, &self.bucket)),
                CompleteUploadRejected::NoSuchUpload => Err(no_such_upload(self.upload)),
                CompleteUploadRejected::InvalidPart(number) => Err(invalid_part(number)),
                CompleteUploadRejected::InvalidPartOrder => {
                    Err(S3ErrorCode::InvalidPartOrder.into())
                }
                CompleteUploadRejected::PartTooSmall(number) => {
                    Err(S3Error::new(S3ErrorCode::EntityTooSmall)
                        .field("PartNumber", number.to_string()))
                }
                CompleteUploadRejected::PreconditionFailed(which) => {
                    Err(precondition_failed(which))
                }
                CompleteUploadRejected::NoSuchKey => Err(no_such_key(&self.key)),
                CompleteUploadRejected::QuotaExceeded(why) => Err(quota_exceeded(&why)),
                CompleteUploadRejected::TooLarge => Err(S3ErrorCode::EntityTooLarge.into()),
                CompleteUploadRejected::Path(conflict) => Err(path_conflict(conflict)),
            },
            Err(failure) => Err(call_failed(&failure)),
        }
    }

    /// Returns the upload and its stored parts, up to the last part that the client listed.
    async fn stored_parts(
        &self,
        cx: &OpContext,
        named: &[CompletedPart],
    ) -> Result<(UploadInfo, HashMap<PartNumber, PartSummary>), S3Error> {
        let last = named.last().map(|part| part.number);
        let mut stored = HashMap::new();
        let mut after = None;
        loop {
            let page =
                list_parts(cx, &self.bucket, &self.key, self.upload, after, PAGE, Purpose::Write)
                    .await?;
            after = page.parts.last().map(|part| part.number);
            stored.extend(page.parts.into_iter().map(|part| (part.number, part)));
            if !page.more || after.is_none() || after >= last {
                return Ok((page.upload, stored));
            }
        }
    }
}

/// Returns the ETag that an object with these parts would have.
fn named_etag(named: &[CompletedPart]) -> Option<ETag> {
    let parts: Option<Vec<Md5>> = named.iter().map(|part| part.etag.map(|etag| etag.md5)).collect();
    checksum::multipart_etag(&parts?)
}

fn invalid_part(number: u16) -> S3Error {
    S3Error::new(S3ErrorCode::InvalidPart).field("PartNumber", number.to_string())
}

/// Compares the parts that the client listed with the stored parts, and computes the properties of
/// the resulting object.
fn compose(
    named: &[CompletedPart],
    stored: &HashMap<PartNumber, PartSummary>,
    algorithm: Option<(ChecksumAlgorithm, ChecksumType)>,
) -> Result<Composition, S3Error> {
    let mut found = Vec::with_capacity(named.len());
    for part in named {
        let is_it = |stored: &&PartSummary| part.etag == Some(stored.etag);
        let summary = stored
            .get(&part.number)
            .filter(is_it)
            .ok_or_else(|| invalid_part(part.number.get()))?;
        if let (Some(named), Some(stored)) = (&part.checksum, &summary.checksum)
            && named != stored
        {
            // If the upload was created without an algorithm, S3 does not know the checksums of its
            // parts, and reports any wrong checksum as an invalid part.
            return Err(if algorithm.is_none() || named.algorithm() == stored.algorithm() {
                invalid_part(part.number.get())
            } else {
                S3ErrorCode::BadDigest.into()
            });
        }
        found.push(summary);
    }
    let md5s: Vec<Md5> = found.iter().map(|part| part.etag.md5).collect();
    let etag =
        checksum::multipart_etag(&md5s).ok_or_else(|| S3Error::new(S3ErrorCode::InvalidRequest))?;
    let checksum = match algorithm {
        None => default_checksum(&found),
        Some((algorithm, kind)) => {
            let sums: Option<Vec<_>> =
                found.iter().map(|part| Some((part.checksum.as_ref()?, part.size))).collect();
            let missing = || {
                S3Error::invalid_request(
                    "A part is missing a checksum for the upload's checksum algorithm.",
                )
            };
            let sums = sums.ok_or_else(missing)?;
            let checksum = match kind {
                ChecksumType::Composite => {
                    checksum::composite(algorithm, sums.iter().map(|(sum, _)| *sum))
                }
                ChecksumType::FullObject => checksum::full_object(algorithm, sums),
            };
            Some(ObjectChecksum { checksum: checksum.ok_or_else(missing)?, kind })
        }
    };
    let parts = found.iter().map(|part| om_api::CompletedPart {
        number: part.number,
        etag: part.etag,
        object: part.object,
    });
    Ok(Composition { parts: parts.collect(), etag, checksum })
}

/// Returns the checksum of an object whose upload was created without an algorithm. Uploaded parts
/// have a CRC64NVME checksum, and copied parts use the algorithm of their source. Returns `None` if
/// the algorithms differ, or if the checksum of a part is unknown.
fn default_checksum(parts: &[&PartSummary]) -> Option<ObjectChecksum> {
    let known = known_checksums(parts)?;
    let algorithm = known.first().map_or(DEFAULT_CHECKSUM, |(checksum, _)| checksum.algorithm());
    let checksum = checksum::full_object(algorithm, known)?;
    Some(ObjectChecksum { checksum, kind: ChecksumType::FullObject })
}

/// Returns the checksums of the parts in order, each with the number of bytes that it covers.
///
/// A part that was copied from a range of a source object has no checksum, because it shares the
/// source's blocks and the gateway never read its bytes. But if consecutive parts together contain
/// the whole source object, the source's checksum covers them. Clients create such parts to copy
/// objects that are too large for CopyObject.
fn known_checksums<'p>(parts: &[&'p PartSummary]) -> Option<Vec<(&'p Checksum, u64)>> {
    let mut known = Vec::with_capacity(parts.len());
    let mut parts = parts.iter().copied();
    while let Some(part) = parts.next() {
        if let Some(checksum) = &part.checksum {
            known.push((checksum, part.size));
            continue;
        }
        let source = part.range_of.as_deref().filter(|source| source.offset == 0)?;
        let mut end = part.size;
        while end < source.size {
            let next = parts.next()?;
            let range = next.range_of.as_deref()?;
            if range.object != source.object || range.offset != end {
                return None;
            }
            end += next.size;
        }
        known.push((&source.checksum, source.size));
    }
    Some(known)
}

impl Expected {
    fn parse(request: &S3Request) -> Result<Self, S3Error> {
        let size = request.header("x-amz-mp-object-size")?;
        let size = size.map(|text| {
            text.parse().map_err(|_| {
                S3Error::invalid_request("Value for x-amz-mp-object-size header is invalid.")
            })
        });
        refuse_unknown_checksums(request)?;
        let mut checksum = None;
        for algorithm in ChecksumAlgorithm::ALL {
            if let Some(value) = request.header(checksum_header(algorithm))?
                && checksum.replace((algorithm, value.into_owned())).is_some()
            {
                return Err(S3Error::invalid_request(
                    "Expecting a single x-amz-checksum- header. Multiple checksum Types are not \
                     allowed.",
                ));
            }
        }
        let kind = request
            .header("x-amz-checksum-type")?
            .map(|text| parse_checksum_type(&text))
            .transpose()?;
        Ok(Self { size: size.transpose()?, checksum, kind })
    }

    fn check(
        &self,
        named: &[CompletedPart],
        stored: &HashMap<PartNumber, PartSummary>,
        composition: &Composition,
    ) -> Result<(), S3Error> {
        let size: u64 =
            named.iter().filter_map(|part| stored.get(&part.number)).map(|part| part.size).sum();
        if self.size.is_some_and(|expected| expected != size) {
            return Err(S3Error::invalid_request(
                "The provided 'x-amz-mp-object-size' header value does not match what was \
                 computed.",
            ));
        }
        if let (Some(expected), Some(found)) = (self.kind, &composition.checksum)
            && expected != found.kind
        {
            return Err(S3Error::invalid_request(
                "The x-amz-checksum-type differs from the checksum type of the upload.",
            ));
        }
        let Some((algorithm, expected)) = &self.checksum else { return Ok(()) };
        let agrees = composition.checksum.as_ref().is_some_and(|found| {
            let text = encoding::base64_encode(found.checksum.digest());
            // The client may omit the `-N` part count suffix.
            let bare = expected.split_once('-').map_or(expected.as_str(), |(bare, _)| bare);
            found.checksum.algorithm() == *algorithm && (bare == text)
        });
        if agrees { Ok(()) } else { Err(S3ErrorCode::BadDigest.into()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gateway_core::payload::ChecksumHasher;
    use types::{ObjectId, RangeSource, Timestamp};

    fn number(n: u64) -> PartNumber {
        PartNumber::new(n).expect("a part number")
    }

    fn sum(bytes: &[u8]) -> Checksum {
        let mut hasher = ChecksumHasher::new(ChecksumAlgorithm::Crc32);
        hasher.update(bytes);
        hasher.finish()
    }

    fn stored(parts: &[(u64, &[u8])]) -> HashMap<PartNumber, PartSummary> {
        let summary = |(n, bytes): &(u64, &[u8])| PartSummary {
            number: number(*n),
            size: bytes.len() as u64,
            etag: ETag::whole(Md5([*n as u8; 16])),
            last_modified: Timestamp(0),
            checksum: Some(sum(bytes)),
            object: ObjectId(*n),
            range_of: None,
        };
        parts.iter().map(summary).map(|part| (part.number, part)).collect()
    }

    fn named(n: u64) -> CompletedPart {
        CompletedPart {
            number: number(n),
            etag: Some(ETag::whole(Md5([n as u8; 16]))),
            checksum: None,
        }
    }

    fn code<T>(result: Result<T, S3Error>) -> Option<S3ErrorCode> {
        result.err().map(|error| error.code())
    }

    #[test]
    fn a_full_object_checksum_is_combined_from_those_of_the_parts() {
        let stored = stored(&[(1, b"hello "), (3, b"world"), (4, b"unlisted")]);
        let algorithm = Some((ChecksumAlgorithm::Crc32, ChecksumType::FullObject));
        let composition =
            compose(&[named(1), named(3)], &stored, algorithm).expect("both parts exist");
        assert_eq!(composition.checksum.map(|found| found.checksum), Some(sum(b"hello world")));
        assert_eq!(composition.etag.parts, Some(2));
        assert_eq!(composition.parts.iter().map(|part| part.object.0).collect::<Vec<_>>(), [1, 3]);
    }

    #[test]
    fn copied_ranges_that_are_a_whole_object_together_have_its_checksum() {
        let whole = sum(b"hello world");
        let mut stored = stored(&[(1, b"hello "), (2, b"world"), (3, b"!")]);
        for (n, offset) in [(1, 0), (2, 6)] {
            let part = stored.get_mut(&number(n)).expect("the part exists");
            part.checksum = None;
            part.range_of = Some(Box::new(RangeSource {
                object: ObjectId(9),
                offset,
                size: 11,
                checksum: whole.clone(),
            }));
        }
        let checksum = |numbers: &[u64]| {
            let parts: Vec<_> = numbers.iter().copied().map(named).collect();
            compose(&parts, &stored, None)
                .expect("all parts exist")
                .checksum
                .map(|found| found.checksum)
        };
        assert_eq!(checksum(&[1, 2]), Some(whole));
        assert_eq!(checksum(&[1, 2, 3]), Some(sum(b"hello world!")));
        for unknown in [&[1][..], &[2], &[1, 3], &[2, 3]] {
            assert_eq!(checksum(unknown), None, "{unknown:?}");
        }
    }

    #[test]
    fn a_part_that_is_missing_or_different_is_invalid() {
        let stored = stored(&[(1, b"a"), (2, b"b")]);
        assert_eq!(
            code(compose(&[named(1), named(3)], &stored, None)),
            Some(S3ErrorCode::InvalidPart)
        );
        let other = CompletedPart { etag: None, ..named(1) };
        assert_eq!(code(compose(&[other], &stored, None)), Some(S3ErrorCode::InvalidPart));
        let other = CompletedPart { checksum: Some(sum(b"x")), ..named(1) };
        assert_eq!(code(compose(&[other], &stored, None)), Some(S3ErrorCode::InvalidPart));
    }

    #[test]
    fn the_object_must_have_the_size_and_checksum_that_the_client_expects() {
        let stored = stored(&[(1, b"hello")]);
        let parts = [named(1)];
        let algorithm = Some((ChecksumAlgorithm::Crc32, ChecksumType::FullObject));
        let composition = compose(&parts, &stored, algorithm).expect("the part exists");
        let check = |expected: Expected| code(expected.check(&parts, &stored, &composition));
        let right = encoding::base64_encode(sum(b"hello").digest());
        assert_eq!(check(Expected { size: Some(5), ..Expected::default() }), None);
        assert_eq!(
            check(Expected { size: Some(6), ..Expected::default() }),
            Some(S3ErrorCode::InvalidRequest)
        );
        let with = |value: &str| Expected {
            checksum: Some((ChecksumAlgorithm::Crc32, value.to_owned())),
            ..Expected::default()
        };
        assert_eq!(check(with(&right)), None);
        assert_eq!(check(with("bad")), Some(S3ErrorCode::BadDigest));
        assert_eq!(
            check(Expected { kind: Some(ChecksumType::Composite), ..Expected::default() }),
            Some(S3ErrorCode::InvalidRequest)
        );
    }
}
