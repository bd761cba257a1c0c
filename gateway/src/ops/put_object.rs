//! `PutObject`.

use gateway_core::metadata::parse_storage_class;
use gateway_core::payload::{BodySummary, EtagDigest, PayloadPlan};
use gateway_core::{S3Error, S3ErrorCode, lock};
use http::StatusCode;
use om_api::{
    CommitKey, CommitRejected, InlineWrite, KeyCommitted, ObjectAttributes, ObjectChecksum,
    OpenKey, OpenKeyRejected, OpenedKey, WriteCondition, WriteSession,
};
use rpc::CallError;
use types::{
    BucketPath, ChecksumAlgorithm, ChecksumType, ETag, LogIndex, ObjectId, ObjectKey, ObjectLock,
};

use super::attributes::{parse_attributes, parse_write_condition, set_checksum, set_expiration};
use super::encryption::{EncryptionRequest, ResponseEncryption, Sealing};
use super::versions::{no_object_lock, set_uploaded_version};
use crate::context::OpContext;
use crate::data::{BlockSink, receive, receive_inline};
use crate::operation::{Operation, S3Request};
use crate::rejections::{
    call_failed, no_blocks, no_such_key, path_conflict, precondition_failed, quota_exceeded,
    storage_full,
};
use crate::reply::{self, Reply};

/// Maximum object size for a single PUT. Larger objects require a multipart upload.
pub(super) const MAX_PUT: u64 = 5 << 30;

pub(crate) struct PutObject {
    pub(super) bucket: BucketPath,
    pub(super) key: ObjectKey,
    pub(super) plan: PayloadPlan,
    pub(super) attributes: ObjectAttributes,
    pub(super) storage_class: Option<String>,
    pub(super) condition: WriteCondition,
    pub(super) lock: Option<ObjectLock>,
    pub(super) encryption: EncryptionRequest,
}

/// An object that was written successfully.
pub(crate) struct Stored {
    pub(super) committed: KeyCommitted,
    encryption: ResponseEncryption,
}

impl Operation for PutObject {
    type Reply = Stored;

    fn parse(request: &S3Request) -> Result<Self, S3Error> {
        let mut plan = request.plan()?;
        plan.check_length(MAX_PUT)?;
        let lock = lock::parse_headers(request)?;
        if lock.is_some() && !plan.has_integrity() {
            return Err(S3Error::invalid_request(
                "Content-MD5 OR x-amz-checksum- HTTP header is required for Put Object requests \
                 with Object Lock parameters",
            ));
        }
        // Like S3, compute this checksum if the client requests none. It costs almost nothing, and
        // is stored with the object.
        plan.or_compute(ChecksumAlgorithm::Crc64Nvme);
        Ok(Self {
            bucket: request.bucket()?,
            key: request.key()?,
            plan,
            attributes: parse_attributes(request)?,
            storage_class: parse_storage_class(request)?,
            condition: parse_write_condition(request)?,
            lock,
            encryption: EncryptionRequest::parse(request),
        })
    }

    async fn run(mut self, cx: &mut OpContext) -> Result<Stored, S3Error> {
        lock::check_until(self.lock.and_then(|lock| lock.retention), cx.shared.clock.now())?;
        let reservation = cx.reserve_for_upload(self.plan.length(), self.may_write(cx)).await?;
        let request = OpenKey { may_inline: true, ..self.opening(cx, None)? };
        let mut opened = open_key(cx, request, &self.encryption).await?;
        if let Some(until) = opened.inline_until {
            return self.store_inline(cx, opened.session, until).await;
        }
        let sealed = opened.encryption.take();
        let mut sink = BlockSink::new(cx, opened, reservation);
        let sealing = Sealing::new(sealed, self.encryption.customer())?;
        if let Some(sealing) = &sealing {
            sink.seal_with(sealing.sealer()?);
        }
        let decoder = cx.decoder(self.plan.clone(), EtagDigest::Needed, MAX_PUT)?;
        let (summary, blocks) = receive(&mut cx.body, decoder, &mut sink).await?;
        let etag = etag(&summary, sealing.as_ref())?;
        let commit = CommitKey { blocks, ..self.commit(cx, sink.into_session(), etag, summary) };
        let committed = commit_key(cx, commit).await?;
        let encryption = ResponseEncryption::new(
            sealing.as_ref().map(Sealing::scheme),
            self.encryption.customer(),
        );
        Ok(Stored { committed, encryption })
    }

    fn render(stored: Stored) -> Reply {
        let mut reply = render_committed(stored.committed);
        stored.encryption.write_new(reply.headers_mut());
        reply
    }
}

/// Returns the response for a successful write, without the encryption headers.
pub(super) fn render_committed(committed: KeyCommitted) -> Reply {
    let mut reply = reply::empty(StatusCode::OK);
    set_uploaded_version(&mut reply, committed.version);
    let headers = reply.headers_mut();
    reply::set_etag(headers, committed.etag);
    set_expiration(headers, committed.ends.as_ref());
    if let Some(checksum) = &committed.checksum {
        set_checksum(headers, checksum, None);
    }
    reply
}

fn etag(summary: &BodySummary, sealing: Option<&Sealing>) -> Result<ETag, S3Error> {
    let md5 = summary.md5.ok_or_else(|| S3Error::new(S3ErrorCode::InternalError))?;
    Sealing::etag(sealing, md5)
}

impl PutObject {
    /// Receives a small object, and sends its bytes to the OM together with the commit.
    async fn store_inline(
        &mut self,
        cx: &mut OpContext,
        session: WriteSession,
        until: LogIndex,
    ) -> Result<Stored, S3Error> {
        let (summary, data) = receive_inline(cx, self.plan.clone()).await?;
        let etag = etag(&summary, None)?;
        let inline = Some(InlineWrite { data, until });
        let commit = CommitKey { inline, ..self.commit(cx, session, etag, summary) };
        let committed = commit_key(cx, commit).await?;
        Ok(Stored { committed, encryption: ResponseEncryption::new(None, None) })
    }

    /// Returns the commit for a received body, without its blocks or bytes.
    fn commit(
        &mut self,
        cx: &OpContext,
        session: WriteSession,
        etag: ETag,
        summary: BodySummary,
    ) -> CommitKey {
        cx.log(|details| details.object_size = Some(summary.length));
        CommitKey {
            by: cx.by(),
            session,
            bucket: self.bucket.clone(),
            key: self.key.clone(),
            blocks: Vec::new(),
            etag,
            checksum: summary
                .checksum
                .map(|checksum| ObjectChecksum { checksum, kind: ChecksumType::FullObject }),
            attributes: std::mem::take(&mut self.attributes),
            condition: self.condition.clone(),
            lock: self.lock,
            parent: None,
            inline: None,
        }
    }

    /// Opens a write session. `appends_to` is the object that the bytes are appended to, if there
    /// is one.
    pub(super) async fn open(
        &self,
        cx: &OpContext,
        appends_to: Option<ObjectId>,
    ) -> Result<OpenedKey, S3Error> {
        open_key(cx, self.opening(cx, appends_to)?, &self.encryption).await
    }

    fn opening(&self, cx: &OpContext, appends_to: Option<ObjectId>) -> Result<OpenKey, S3Error> {
        Ok(OpenKey {
            by: cx.by(),
            bucket: self.bucket.clone(),
            key: self.key.clone(),
            size: self.plan.length(),
            condition: self.condition.clone(),
            locks: self.lock.is_some(),
            encryption: self.encryption.wanted(cx)?,
            storage_class: self.storage_class.clone(),
            appends_to,
            may_inline: false,
        })
    }

    /// Asks the OM whether the requester may write, without opening a session.
    async fn may_write(&self, cx: &OpContext) -> Result<(), S3Error> {
        let request = OpenKey { size: Some(NEVER_OPENED), ..self.opening(cx, None)? };
        allowed(open_key(cx, request, &self.encryption).await)
    }
}

/// An impossible object size, used to probe write permission. The OM always refuses to open a key
/// with this size, but it authorizes first, so only requesters with write permission get the size
/// error.
pub(super) const NEVER_OPENED: u64 = u64::MAX;

/// Interprets the result of a permission check, which requests the impossible size
/// [`NEVER_OPENED`]. The error `EntityTooLarge` means that the requester may write.
pub(super) fn allowed(opened: Result<OpenedKey, S3Error>) -> Result<(), S3Error> {
    match opened {
        Err(error) if error.code() != S3ErrorCode::EntityTooLarge => Err(error),
        Ok(_) | Err(_) => Ok(()),
    }
}

pub(super) async fn open_key(
    cx: &OpContext,
    request: OpenKey,
    encryption: &EncryptionRequest,
) -> Result<OpenedKey, S3Error> {
    let (bucket, key) = (request.bucket.clone(), request.key.clone());
    match cx.om().open_key(cx.call(), request).await {
        Ok(opened) => {
            cx.log(|details| details.needed_acl = opened.needed_acl);
            Ok(opened)
        }
        Err(CallError::Rejected(OpenKeyRejected::Bucket(why))) => Err(cx.refused(why, &bucket)),
        Err(CallError::Rejected(OpenKeyRejected::PreconditionFailed(which))) => {
            Err(precondition_failed(which))
        }
        Err(CallError::Rejected(OpenKeyRejected::NoSuchKey)) => Err(no_such_key(&key)),
        Err(CallError::Rejected(OpenKeyRejected::TooLarge)) => {
            Err(S3ErrorCode::EntityTooLarge.into())
        }
        Err(CallError::Rejected(OpenKeyRejected::NoBlocks(why))) => Err(no_blocks(&why)),
        Err(CallError::Rejected(OpenKeyRejected::StorageFull)) => Err(storage_full()),
        Err(CallError::Rejected(OpenKeyRejected::QuotaExceeded(why))) => Err(quota_exceeded(&why)),
        Err(CallError::Rejected(OpenKeyRejected::NoObjectLock)) => Err(no_object_lock()),
        Err(CallError::Rejected(OpenKeyRejected::Encryption(why))) => {
            Err(encryption.rejected(&why))
        }
        Err(CallError::Rejected(OpenKeyRejected::InvalidStorageClass)) => {
            Err(S3ErrorCode::InvalidStorageClass.into())
        }
        Err(CallError::Rejected(OpenKeyRejected::BaseChanged)) => {
            Err(S3ErrorCode::ConditionalRequestConflict.into())
        }
        Err(CallError::Rejected(OpenKeyRejected::Path(conflict))) => Err(path_conflict(conflict)),
        Err(failure) => Err(call_failed(&failure)),
    }
}

pub(super) async fn commit_key(cx: &OpContext, commit: CommitKey) -> Result<KeyCommitted, S3Error> {
    let (bucket, key) = (commit.bucket.clone(), commit.key.clone());
    match cx.om().commit_key(cx.call(), commit).await {
        Ok(committed) => Ok(committed),
        Err(CallError::Rejected(CommitRejected::Bucket(why))) => Err(cx.refused(why, &bucket)),
        Err(CallError::Rejected(CommitRejected::PreconditionFailed(which))) => {
            Err(precondition_failed(which))
        }
        Err(CallError::Rejected(CommitRejected::NoSuchKey)) => Err(no_such_key(&key)),
        Err(CallError::Rejected(CommitRejected::NoObjectLock)) => Err(no_object_lock()),
        Err(CallError::Rejected(CommitRejected::Path(conflict))) => Err(path_conflict(conflict)),
        Err(CallError::Rejected(CommitRejected::QuotaExceeded(why))) => Err(quota_exceeded(&why)),
        // The write session expired before the upload was complete. The bytes are gone, and the
        // client must send them again.
        Err(CallError::Rejected(CommitRejected::NoSuchSession)) => {
            Err(S3ErrorCode::RequestTimeout.into())
        }
        Err(failure @ CallError::Rejected(CommitRejected::ForeignBlock)) => {
            Err(call_failed(&failure))
        }
        Err(failure) => Err(call_failed(&failure)),
    }
}
