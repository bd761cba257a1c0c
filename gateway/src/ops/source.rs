//! Finds the source of a copy, and reads its data if the copy cannot share the source's blocks.

use gateway_core::copy_source::CopySource;
use gateway_core::payload::{ChecksumHasher, Md5Hasher};
use gateway_core::{S3Error, S3ErrorCode};
use om_api::{BlockSelection, CommittedBlock, LookupKey, LookupRejected, ObjectRead};
use rpc::CallError;
use types::{Checksum, ChecksumAlgorithm, Md5};

use super::encryption;
use crate::context::OpContext;
use crate::data::{BlockSink, ReadObject, unreadable};
use crate::operation::S3Request;
use crate::rejections::{call_failed, no_such_key};

pub(super) fn parse_source(request: &S3Request) -> Result<CopySource, S3Error> {
    match CopySource::from_head(request)? {
        Some(source) => Ok(source),
        // Dispatch selects a copy operation only if the request has this header.
        None => Err(S3ErrorCode::InvalidRequest.into()),
    }
}

/// Looks up the copy source. `wanted` selects which block locations to fetch.
pub(super) async fn look_up_source(
    cx: &OpContext,
    source: &CopySource,
    wanted: BlockSelection,
) -> Result<ObjectRead, S3Error> {
    let request = LookupKey {
        by: cx.by(),
        bucket: source.bucket.clone(),
        key: source.key.clone(),
        version: source.version,
        wanted,
        pinned: None,
        refresh: false,
        gave_up: false,
        purpose: om_api::LookupPurpose::Object,
    };
    match cx.om().lookup_key(cx.call(), request).await {
        Ok(read) => Ok(read),
        Err(CallError::Rejected(rejection)) => Err(match rejection {
            LookupRejected::Bucket(why) => cx.refused(why, &source.bucket),
            LookupRejected::NoSuchKey
            | LookupRejected::NoSuchPart
            | LookupRejected::Replaced
            | LookupRejected::NoObjectLock => no_such_key(&source.key),
            LookupRejected::NoSuchVersion => S3ErrorCode::NoSuchVersion.into(),
            LookupRejected::DeleteMarker(_) => source_is_marker(source),
            LookupRejected::Encryption(why) => encryption::rejected(&why),
        }),
        Err(failure) => Err(call_failed(&failure)),
    }
}

/// Result of copying an object's bytes.
pub(super) struct Moved {
    pub(super) blocks: Vec<CommittedBlock>,
    pub(super) md5: Md5,
    pub(super) checksum: Option<Checksum>,
}

/// Copies the requested bytes from the source to the destination.
pub(super) async fn move_bytes(
    mut from: ReadObject,
    to: &mut BlockSink,
    algorithm: Option<ChecksumAlgorithm>,
) -> Result<Moved, S3Error> {
    let (mut md5, mut checksum) = (Md5Hasher::default(), algorithm.map(ChecksumHasher::new));
    while let Some(data) = from.next().await.map_err(|error| unreadable(&error))? {
        md5.update(&data);
        if let Some(checksum) = &mut checksum {
            checksum.update(&data);
        }
        to.write(data).await?;
    }
    let blocks = to.finish().await?;
    Ok(Moved { blocks, md5: md5.finish(), checksum: checksum.map(ChecksumHasher::finish) })
}

/// Returns the error for a source that is a delete marker. If the request names the marker's
/// version, the error says that this version cannot be copied. Otherwise, it says that the key does
/// not exist.
pub(super) fn source_is_marker(source: &CopySource) -> S3Error {
    match source.version {
        Some(_) => S3Error::invalid_request(
            "The source of a copy request may not specifically refer to a delete marker by \
             version id.",
        ),
        None => no_such_key(&source.key),
    }
}

pub(super) fn source_too_large() -> S3Error {
    S3Error::invalid_request(
        "The specified copy source is larger than the maximum allowable size for a copy source: \
         5368709120",
    )
}
