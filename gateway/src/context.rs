//! Per-operation context: the requester, the OM and datanode clients, and the request body.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use datanode_api::BlockClient;
use gateway_core::payload::{BodyDecoder, EtagDigest, PayloadPlan};
use gateway_core::region::Region;
use gateway_core::{RequestHead, S3Error, S3ErrorCode, encryption};
use http::HeaderValue;
use om_api::{BucketRejected, Denied, DisplayUser, Om, Requester};
use parking_lot::Mutex;
use rpc::CallContext;
use runtime::{CallMetrics, Clock, Entropy};
use types::{BucketPath, ObjectKey, RequestId};

use crate::access_log::{AccessLogs, LogDetails};
use crate::audit::AuditSink;
use crate::authenticator::{Authentication, Authenticator};
use crate::config::Config;
use crate::iam::IamEndpoint;
use crate::md5_lanes::Md5Lanes;
use crate::memory::{MemoryPool, MemoryReservation, MemoryUser, upload_needs};
use crate::owner_cache::OwnerCache;
use crate::rejections::no_such_bucket;
use crate::request_body::RequestBody;
use crate::upload_cache::UploadCache;

/// Documents up to this size fit in the connection's buffers and need no memory reservation.
const SMALL_DOCUMENT: usize = 16 << 10;

/// State that all requests share.
pub(crate) struct Shared {
    pub(crate) config: Config,
    pub(crate) om: Arc<dyn Om>,
    pub(crate) blocks: BlockClient,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) entropy: Arc<dyn Entropy>,
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) iam: IamEndpoint,
    pub(crate) addressing: gateway_core::request::Addressing,
    /// Extracts the bucket name from a website request's host.
    pub(crate) website_domains: gateway_core::request::Addressing,
    /// Memory for request bodies.
    pub(crate) memory: Arc<MemoryPool>,
    /// Memory for responses.
    pub(crate) response_memory: Arc<MemoryPool>,
    pub(crate) md5_lanes: Md5Lanes,
    pub(crate) uploads: UploadCache,
    pub(crate) owners: OwnerCache,
    pub(crate) audit: Arc<dyn AuditSink>,
    pub(crate) metrics: CallMetrics,
    pub(crate) read_bytes: metrics::Counter,
    pub(crate) written_bytes: metrics::Counter,
    pub(crate) access_logs: Arc<AccessLogs>,
    /// Identifies this gateway in `x-amz-id-2`.
    pub(crate) host_id: String,
    /// Value of the `x-amz-id-2` header, built once from `host_id`.
    pub(crate) host_id_header: HeaderValue,
}

impl Shared {
    /// Reserves memory for a body. Waits no longer than the idle timeout.
    pub(crate) async fn reserve_memory(
        &self,
        memory_user: &MemoryUser,
        bytes: usize,
        body: &RequestBody,
    ) -> Result<MemoryReservation, S3Error> {
        let reservation = self.memory.reserve(memory_user, bytes, body.pace());
        let waited = tokio::time::timeout(self.config.idle_timeout, reservation).await;
        waited.map_err(|_| S3ErrorCode::SlowDown.into())
    }

    /// Reserves memory for a fully buffered body of at most `limit` bytes. Returns `None` if the
    /// body is too small to need a reservation.
    pub(crate) async fn reserve_for_document(
        &self,
        memory_user: &MemoryUser,
        limit: usize,
        body: &RequestBody,
    ) -> Result<Option<MemoryReservation>, S3Error> {
        let length =
            body.length().and_then(|length| usize::try_from(length).ok()).unwrap_or(usize::MAX);
        let bytes = length.min(limit);
        if bytes <= SMALL_DOCUMENT {
            Ok(None)
        } else {
            self.reserve_memory(memory_user, bytes, body).await.map(Some)
        }
    }

    /// Runs a read for a request that has not been authenticated, subject to the header timeout.
    /// The gateway evicts only idle connections, so without this short timeout, unauthenticated
    /// clients could tie up all connections.
    pub(crate) async fn read_unsigned<T>(
        &self,
        reading: impl Future<Output = Result<T, S3Error>>,
    ) -> Result<T, S3Error> {
        let read = tokio::time::timeout(self.config.header_timeout, reading).await;
        read.unwrap_or_else(|_| Err(S3ErrorCode::RequestTimeout.into()))
    }
}

impl std::fmt::Debug for Shared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shared").field("config", &self.config).finish_non_exhaustive()
    }
}

/// Generates ids for the RPCs that one request makes. Each call needs a unique id, because servers
/// treat a repeated id as a retry and replay their first reply. All call ids start with the request
/// id that appears in responses and logs.
#[derive(Debug, Clone)]
pub(crate) struct CallIds {
    base: u128,
    next: Arc<AtomicU64>,
}

impl CallIds {
    pub(crate) fn new(random: u128) -> Self {
        // The low 24 bits of an id are a call counter. A request makes a few calls per block, so
        // even the largest possible object needs far fewer than 2^24.
        Self {
            base: RequestId::from_u128(random).of_client().to_u128(),
            next: Arc::new(AtomicU64::new(1)),
        }
    }

    /// Returns the request's own id, as the client sees it.
    pub(crate) fn request(&self) -> RequestId {
        RequestId::from_u128(self.base)
    }

    pub(crate) fn next(&self) -> RequestId {
        RequestId::from_u128(
            self.base.wrapping_add(u128::from(self.next.fetch_add(1, Ordering::Relaxed))),
        )
    }
}

/// Per-request context.
#[derive(Debug)]
pub(crate) struct OpContext {
    pub(crate) shared: Arc<Shared>,
    pub(crate) authentication: Authentication,
    pub(crate) ids: CallIds,
    pub(crate) body: RequestBody,
    /// The object key, if it is given in the request body.
    pub(crate) key: Option<ObjectKey>,
    /// Target bucket of a form upload. Its volume depends on the requester, who is known only once
    /// the form's fields have been read. `None` for other requests.
    pub(crate) bucket: Option<BucketPath>,
    /// `None` if the request is not recorded in an access log.
    pub(crate) log_details: Option<Mutex<LogDetails>>,
}

impl OpContext {
    pub(crate) fn om(&self) -> &dyn Om {
        self.shared.om.as_ref()
    }

    pub(crate) fn by(&self) -> Requester {
        self.authentication.by.clone()
    }

    /// Adds details from the operation to the request's access log record, if there is one.
    pub(crate) fn log(&self, add: impl FnOnce(&mut LogDetails)) {
        if let Some(details) = &self.log_details {
            add(&mut details.lock());
        }
    }

    pub(crate) fn region(&self) -> &Region {
        &self.shared.config.region
    }

    /// URL scheme that the client used.
    pub(crate) fn scheme(&self) -> &'static str {
        if self.authentication.by.context().is_some_and(|context| context.is_secure) {
            "https"
        } else {
            "http"
        }
    }

    /// Rejects SSE-C over plain HTTP, unless the configuration allows it.
    pub(crate) fn check_key_transport(&self, head: &RequestHead) -> Result<(), S3Error> {
        let is_secure = self.authentication.by.context().is_some_and(|context| context.is_secure);
        encryption::check_transport(head, is_secure || self.shared.config.sse_c_over_http)
    }

    /// Returns the context for the next OM call.
    pub(crate) fn call(&self) -> CallContext {
        CallContext::local(self.ids.next(), self.shared.config.om_timeout)
    }

    /// Returns the requester in the format that S3 uses for owners. `None` for anonymous
    /// requesters.
    pub(crate) fn user(&self) -> Option<&DisplayUser> {
        self.authentication.user.as_deref()
    }

    /// Converts a rejected bucket call to an S3 error.
    pub(crate) fn refused(&self, why: BucketRejected, bucket: &BucketPath) -> S3Error {
        match why {
            BucketRejected::Denied(why) => self.denied(why),
            BucketRejected::NoSuchBucket => no_such_bucket(bucket),
        }
    }

    /// Returns the S3 error for a request that the OM denied. Removes the signing key from the
    /// cache if it is stale.
    pub(crate) fn denied(&self, why: Denied) -> S3Error {
        let access_key = match &self.authentication.by {
            Requester::Signed { access_key, .. } => Some(access_key),
            Requester::Anonymous { .. } | Requester::System | Requester::LogDelivery { .. } => None,
        };
        match (why, access_key) {
            (Denied::AclNotSupported, _) => S3ErrorCode::AccessControlListNotSupported.into(),
            (Denied::UnknownGrantee, _) => {
                S3Error::with_message(S3ErrorCode::InvalidArgument, "Invalid id")
            }
            (Denied::UnknownEmail, _) => S3ErrorCode::UnresolvableGrantByEmailAddress.into(),
            (Denied::ExpiredToken, _) => S3ErrorCode::ExpiredToken.into(),
            (Denied::AccessDenied, _) | (_, None) => S3ErrorCode::AccessDenied.into(),
            (Denied::NoSuchAccessKey, Some(key)) => {
                self.shared.authenticator.forget(key);
                S3Error::new(S3ErrorCode::InvalidAccessKeyId)
                    .field("AWSAccessKeyId", key.0.as_str())
            }
            // The signature was made with an old secret.
            (Denied::StaleCredential, Some(key)) => {
                self.shared.authenticator.forget(key);
                S3Error::new(S3ErrorCode::SignatureDoesNotMatch)
                    .field("AWSAccessKeyId", key.0.as_str())
            }
        }
    }

    /// Reserves memory for an upload of this size.
    ///
    /// If no memory is free, calls `may_write` before waiting. An upload that waits for memory
    /// makes the pool disconnect slow clients, and a requester without write permission must not be
    /// able to trigger that.
    pub(crate) async fn reserve_for_upload(
        &self,
        size: Option<u64>,
        may_write: impl Future<Output = Result<(), S3Error>>,
    ) -> Result<MemoryReservation, S3Error> {
        let (memory_user, bytes) = (self.memory_user(), upload_needs(size));
        if let Some(reservation) =
            self.shared.memory.try_reserve(&memory_user, bytes, self.body.pace())
        {
            return Ok(reservation);
        }
        may_write.await?;
        self.shared.reserve_memory(&memory_user, bytes, &self.body).await
    }

    /// Reserves memory for a fully buffered body of at most `limit` bytes.
    pub(crate) async fn reserve_for_document(
        &self,
        limit: usize,
    ) -> Result<Option<MemoryReservation>, S3Error> {
        self.shared.reserve_for_document(&self.memory_user(), limit, &self.body).await
    }

    pub(crate) fn memory_user(&self) -> MemoryUser {
        let account = self.authentication.user.as_ref().map(|user| user.id.clone());
        MemoryUser::client(
            account,
            self.authentication.by.context().and_then(|context| context.source),
        )
    }

    /// Returns the decoder for this request's body.
    pub(crate) fn decoder(
        &self,
        plan: PayloadPlan,
        etag: EtagDigest,
        limit: u64,
    ) -> Result<BodyDecoder, S3Error> {
        plan.start(self.authentication.verified.as_ref(), etag, limit)
    }

    /// Reads and verifies a small body.
    pub(crate) async fn read_document(
        &mut self,
        plan: PayloadPlan,
        limit: usize,
    ) -> Result<Vec<u8>, S3Error> {
        if self.authentication.is_anonymous() {
            let shared = Arc::clone(&self.shared);
            return shared.read_unsigned(self.read_whole_document(plan, limit)).await;
        }
        self.read_whole_document(plan, limit).await
    }

    async fn read_whole_document(
        &mut self,
        plan: PayloadPlan,
        limit: usize,
    ) -> Result<Vec<u8>, S3Error> {
        let _reservation = self.reserve_for_document(limit).await?;
        let too_long = |error: S3Error| match error.code() {
            S3ErrorCode::EntityTooLarge => S3Error::new(S3ErrorCode::MaxMessageLengthExceeded)
                .field("MaxMessageLengthBytes", limit.to_string()),
            _ => error,
        };
        let mut decoder =
            self.decoder(plan, EtagDigest::NotNeeded, limit as u64).map_err(too_long)?;
        let mut document = Vec::new();
        while let Some(bytes) = self.body.next().await? {
            decoder.push(bytes);
            while let Some(data) = decoder.pull().map_err(too_long)? {
                document.extend_from_slice(&data);
            }
        }
        decoder.finish()?;
        Ok(document)
    }
}
