//! Writes access log objects. This works like PutObject, but without a request from a client. The
//! OM checks whether the target's policy allows S3's own log delivery service to write.

use std::sync::Arc;

use bytes::Bytes;
use gateway_core::payload::{ChecksumHasher, Md5Hasher};
use gateway_core::{S3Error, S3ErrorCode};
use om_api::{
    CommitKey, CommitRejected, ObjectAttributes, ObjectChecksum, OpenKey, OpenKeyRejected,
    Requester, SystemHeader, WriteCondition,
};
use rpc::{CallContext, CallError};
use types::{BucketId, BucketPath, ChecksumAlgorithm, ChecksumType, ObjectKey};

use super::encryption::Sealing;
use crate::context::{CallIds, Shared};
use crate::data::{BlockSink, MemoryUser, upload_needs};
use crate::rejections::call_failed;

pub(crate) struct LogObject {
    pub(crate) target: BucketPath,
    pub(crate) key: ObjectKey,
    /// Buckets whose log records are in the object.
    pub(crate) of: Vec<BucketId>,
    pub(crate) body: Bytes,
}

#[derive(Debug)]
pub(crate) enum LogWriteError {
    /// A retry cannot succeed: the target does not exist or does not allow the write, or the object
    /// cannot be encrypted as the target requires.
    Refused,
    /// A retry may succeed.
    Failed(S3Error),
}

impl From<S3Error> for LogWriteError {
    fn from(error: S3Error) -> Self {
        Self::Failed(error)
    }
}

pub(crate) async fn write_log_object(
    shared: &Arc<Shared>,
    object: LogObject,
) -> Result<(), LogWriteError> {
    let LogObject { target, key, of, body } = object;
    let ids = CallIds::new(shared.entropy.u128());
    let call = || CallContext::local(ids.next(), shared.config.om_timeout);
    let by = Requester::LogDelivery { of };
    let size = body.len() as u64;
    let reservation =
        shared.memory.reserve(&MemoryUser::System, upload_needs(Some(size)), &Arc::default()).await;
    let request = OpenKey {
        by: by.clone(),
        bucket: target.clone(),
        key: key.clone(),
        size: Some(size),
        condition: WriteCondition::Always,
        locks: false,
        encryption: None,
        storage_class: None,
        appends_to: None,
        may_inline: false,
    };
    let is_final = |rejected: &OpenKeyRejected| {
        matches!(
            rejected,
            OpenKeyRejected::Bucket(_)
                | OpenKeyRejected::Path(_)
                | OpenKeyRejected::Encryption(_)
                | OpenKeyRejected::QuotaExceeded(_)
        )
    };
    let mut opened = match shared.om.open_key(call(), request).await {
        Ok(opened) => opened,
        Err(CallError::Rejected(rejected)) if is_final(&rejected) => {
            return Err(LogWriteError::Refused);
        }
        Err(failure) => return Err(call_failed(&failure).into()),
    };
    let sealed = opened.encryption.take();
    let mut sink = BlockSink::without_request(
        Arc::clone(shared),
        by.clone(),
        ids.clone(),
        opened,
        reservation,
    );
    let sealing = Sealing::new(sealed, None)?;
    if let Some(sealing) = &sealing {
        sink.seal_with(sealing.sealer()?);
    }
    let (mut md5, mut checksum) =
        (Md5Hasher::default(), ChecksumHasher::new(ChecksumAlgorithm::Crc64Nvme));
    md5.update(&body);
    checksum.update(&body);
    sink.write(body).await?;
    let blocks = sink.finish().await?;
    let commit = CommitKey {
        by,
        session: sink.into_session(),
        bucket: target,
        key,
        blocks,
        etag: Sealing::etag(sealing.as_ref(), md5.finish())?,
        checksum: Some(ObjectChecksum {
            checksum: checksum.finish(),
            kind: ChecksumType::FullObject,
        }),
        attributes: ObjectAttributes {
            headers: vec![(SystemHeader::ContentType, "text/plain".to_owned())],
            ..ObjectAttributes::default()
        },
        condition: WriteCondition::Always,
        lock: None,
        parent: None,
        inline: None,
    };
    match shared.om.commit_key(call(), commit).await {
        Ok(_) => Ok(()),
        Err(CallError::Rejected(CommitRejected::Bucket(_) | CommitRejected::QuotaExceeded(_))) => {
            Err(LogWriteError::Refused)
        }
        Err(CallError::Rejected(_)) => Err(S3Error::new(S3ErrorCode::InternalError).into()),
        Err(failure) => Err(call_failed(&failure).into()),
    }
}
