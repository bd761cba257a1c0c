//! `UploadPartCopy`. The part shares the blocks of its source. If the upload needs checksums or
//! encryption, the gateway reads the source's bytes and writes them again.

use gateway_core::copy_source::CopySource;
use gateway_core::encryption::{CustomerKey, source_key};
use gateway_core::range::{
    ByteRange, RangeRequest, parse_copy_source_range, resolve_copy_source_range,
};
use gateway_core::xml::{CopyResult, copy_part_result};
use gateway_core::{S3Error, S3ErrorCode};
use http::StatusCode;
use om_api::{
    BlockSelection, CommitPart, CopyPart, CopyPartRejected, PartCommitted, ReadConditions,
};
use rpc::CallError;
use types::{Checksum, ChecksumAlgorithm, ChecksumType, ETag, VersionId};

use super::attributes::parse_source_conditions;
use super::encryption::{ResponseEncryption, Sealing, check_key, located};
use super::put_object::MAX_PUT;
use super::source::{
    Moved, look_up_source, move_bytes, parse_source, source_is_marker, source_too_large,
};
use super::upload_part::{
    DEFAULT_CHECKSUM, PartTarget, commit, may_write, open, upload_properties,
};
use crate::context::OpContext;
use crate::data::{ObjectSource, ReadObject};
use crate::operation::{Operation, S3Request};
use crate::rejections::{
    call_failed, no_such_bucket, no_such_key, no_such_upload, precondition_failed, quota_exceeded,
};
use crate::reply::{self, Reply};

pub(crate) struct UploadPartCopy {
    source: CopySource,
    conditions: ReadConditions,
    range: Option<RangeRequest>,
    target: PartTarget,
    customer: Option<CustomerKey>,
    source_customer: Option<CustomerKey>,
}

pub(crate) struct Copied {
    result: CopyResult,
    source_version: Option<VersionId>,
    encryption: ResponseEncryption,
}

impl Operation for UploadPartCopy {
    type Reply = Copied;

    fn parse(request: &S3Request) -> Result<Self, S3Error> {
        let range = request.header("x-amz-copy-source-range")?;
        Ok(Self {
            source: parse_source(request)?,
            conditions: parse_source_conditions(request)?,
            range: range.map(|text| parse_copy_source_range(&text)).transpose()?,
            target: PartTarget::parse(request)?,
            customer: CustomerKey::of_object(request)?,
            source_customer: source_key(request)?,
        })
    }

    async fn run(self, cx: &mut OpContext) -> Result<Copied, S3Error> {
        let properties = upload_properties(cx, &self.target).await?;
        check_key(properties.encryption.as_ref(), self.customer.as_ref())?;
        let algorithm = properties.checksum.map(|(algorithm, _)| algorithm);
        // In these cases, the OM would refuse to share blocks, so do not ask it.
        if algorithm.is_some() || properties.encryption.is_some() || self.source_customer.is_some()
        {
            return self.copy_bytes(cx, algorithm).await;
        }
        let request = CopyPart {
            by: cx.by(),
            source_bucket: self.source.bucket.clone(),
            source_key: self.source.key.clone(),
            source_version: self.source.version,
            source_conditions: self.conditions.clone(),
            range: self.range.map(to_om_range),
            bucket: self.target.bucket.clone(),
            key: self.target.key.clone(),
            upload: self.target.upload,
            part: self.target.part,
        };
        match cx.om().copy_part(cx.call(), request).await {
            Ok(committed) => Ok(copied(committed, None, ResponseEncryption::default())),
            // The source is encrypted, or its replication differs from the upload's.
            Err(CallError::Rejected(CopyPartRejected::NeedsBytes)) => {
                self.copy_bytes(cx, None).await
            }
            Err(CallError::Rejected(rejection)) => Err(self.rejected(cx, rejection)),
            Err(failure) => Err(call_failed(&failure)),
        }
    }

    fn render(copied: Copied) -> Reply {
        let mut reply = reply::xml(StatusCode::OK, copy_part_result(&copied.result));
        if let Some(version) = copied.source_version {
            reply::set(reply.headers_mut(), "x-amz-copy-source-version-id", version.to_string());
        }
        copied.encryption.write(reply.headers_mut());
        reply
    }
}

fn to_om_range(range: RangeRequest) -> om_api::ByteRange {
    match range {
        RangeRequest::From { first, last: Some(last) } => om_api::ByteRange::Span(first, last),
        RangeRequest::From { first, last: None } => om_api::ByteRange::From(first),
        RangeRequest::Suffix(length) => om_api::ByteRange::Suffix(length),
    }
}

fn copied(
    committed: PartCommitted,
    checksum: Option<Checksum>,
    encryption: ResponseEncryption,
) -> Copied {
    let PartCommitted { etag, last_modified, source_version, .. } = committed;
    let checksum = checksum.map(|sum| (sum, ChecksumType::FullObject, None));
    Copied { result: CopyResult { etag, last_modified, checksum }, source_version, encryption }
}

impl UploadPartCopy {
    fn rejected(&self, cx: &OpContext, rejection: CopyPartRejected) -> S3Error {
        match rejection {
            CopyPartRejected::Bucket(why) => cx.refused(why, &self.target.bucket),
            CopyPartRejected::NoSuchSourceBucket => no_such_bucket(&self.source.bucket),
            CopyPartRejected::NoSuchSourceKey => no_such_key(&self.source.key),
            CopyPartRejected::NoSuchSourceVersion => S3ErrorCode::NoSuchVersion.into(),
            CopyPartRejected::SourceIsDeleteMarker => source_is_marker(&self.source),
            CopyPartRejected::PreconditionFailed(which) => precondition_failed(which),
            CopyPartRejected::NoSuchUpload => no_such_upload(self.target.upload),
            CopyPartRejected::InvalidRange => S3ErrorCode::InvalidRange.into(),
            CopyPartRejected::TooLarge => source_too_large(),
            CopyPartRejected::QuotaExceeded(why) => quota_exceeded(&why),
            // `run` handles this case itself.
            CopyPartRejected::NeedsBytes => S3ErrorCode::InternalError.into(),
            CopyPartRejected::Changed => S3ErrorCode::OperationAborted.into(),
        }
    }

    /// Copies the source's data into the part, checksumming and encrypting it as the upload
    /// requires.
    async fn copy_bytes(
        self,
        cx: &mut OpContext,
        algorithm: Option<ChecksumAlgorithm>,
    ) -> Result<Copied, S3Error> {
        let wanted = self
            .range
            .map_or(BlockSelection::All, |range| BlockSelection::Range(to_om_range(range)));
        let mut read = look_up_source(cx, &self.source, wanted).await?;
        let located = located(&mut read, self.source_customer.as_ref())?;
        let info = &read.info;
        self.check_conditions(info.etag, info.last_modified)?;
        let range = match self.range {
            Some(range) => Some(resolve_copy_source_range(range, info.size)?),
            None => RangeRequest::From { first: 0, last: None }.resolve(info.size).ok(),
        };
        let length = range.map_or(0, ByteRange::length);
        if length > MAX_PUT {
            return Err(source_too_large());
        }
        let source_version = info.version.filter(|version| !version.is_null());
        let reservation = cx.reserve_for_upload(Some(length), may_write(cx, &self.target)).await?;
        let source = ObjectSource {
            bucket: self.source.bucket.clone(),
            key: self.source.key.clone(),
            version: self.source.version,
        };
        let bytes = ReadObject::new(cx, source, located, range);
        let (mut sink, sealing) =
            open(cx, &self.target, Some(length), self.customer.as_ref(), reservation).await?;
        let stored = algorithm.unwrap_or(DEFAULT_CHECKSUM);
        let Moved { blocks, md5, checksum } = move_bytes(bytes, &mut sink, Some(stored)).await?;
        let etag = Sealing::etag(sealing.as_ref(), md5)?;
        let PartTarget { bucket, key, upload, part } = self.target.clone();
        let request = CommitPart {
            by: cx.by(),
            session: sink.into_session(),
            bucket,
            key,
            upload,
            part,
            blocks,
            etag,
            checksum: checksum.clone(),
        };
        let committed = commit(cx, &self.target, request).await?;
        let encryption =
            ResponseEncryption::new(sealing.as_ref().map(Sealing::scheme), self.customer.as_ref());
        let shown = checksum.filter(|_| algorithm.is_some());
        Ok(copied(PartCommitted { source_version, ..committed }, shown, encryption))
    }

    fn check_conditions(&self, etag: ETag, last_modified: types::Timestamp) -> Result<(), S3Error> {
        super::attributes::to_core_conditions(&self.conditions)
            .check_copy_source(etag, last_modified)
    }
}
