//! Memory accounting for in-flight responses.
//!
//! The bytes of a response stay in memory until the client has received them, which can take a long
//! time. A response that is larger than the buffers of its connection therefore reserves memory
//! first, as an upload does. No client can take all of the memory, and while a request is waiting
//! for memory, the slowest clients are disconnected.
//!
//! While there is plenty of memory, the gateway uses read-ahead. When memory is short, it reads
//! objects in small steps, so that it can serve many slow clients at the same time.

use bytes::Bytes;
use gateway_core::{S3Error, S3ErrorCode};

use crate::context::OpContext;
use crate::memory::MemoryReservation;
use crate::reply::{Reply, ReplyBody};

/// Responses up to this size fit in the connection's buffers and need no memory reservation.
pub(super) const SMALL: u64 = 16 << 10;
/// Number of bytes to add to each reservation. Chunks are always read whole, so the gateway reads
/// more than it sends if a response begins or ends within a chunk.
const OVERHEAD: usize = 64 << 10;
/// Read size under memory pressure.
const STEP: u64 = 128 << 10;
/// Memory for a response with read-ahead: a datanode reads one piece of 1 MiB while the previous
/// one is being sent.
const READ_AHEAD: u64 = 2 << 20;
/// Memory to reserve before a listing starts. A thousand keys of typical length take less.
const PAGE: usize = 512 << 10;

/// Memory that a response holds until its last byte has been sent.
#[derive(Debug)]
pub(super) struct ResponseMemory {
    /// `None` for a small response.
    reservation: Option<MemoryReservation>,
    /// Maximum number of bytes to read at a time. `None` enables read-ahead.
    pub(super) step: Option<u64>,
}

impl ResponseMemory {
    /// Waits for the memory needed to send `length` bytes of an object.
    pub(super) async fn wait(cx: &OpContext, length: u64) -> Result<Self, S3Error> {
        if length <= SMALL {
            return Ok(Self { reservation: None, step: None });
        }
        let needs = |max: u64| {
            usize::try_from(length.min(max)).unwrap_or(usize::MAX).saturating_add(OVERHEAD)
        };
        if let Some(reservation) = cx.shared.response_memory.try_reserve_spare(
            &cx.memory_user(),
            needs(READ_AHEAD),
            cx.body.pace(),
        ) {
            return Ok(Self { reservation: Some(reservation), step: None });
        }
        Ok(Self {
            reservation: Some(cx.reserve_for_response(needs(STEP)).await?),
            step: Some(STEP),
        })
    }

    /// Attaches the reservation to the bytes, so that the memory stays reserved until they are
    /// dropped.
    pub(super) fn keep(&self, bytes: Bytes) -> Bytes {
        match &self.reservation {
            Some(reservation) => reservation.keep(bytes),
            None => bytes,
        }
    }
}

/// Memory reservation for one page of a listing. Listings need a memory limit because anyone can
/// list a public bucket.
#[derive(Debug)]
pub(crate) struct PageMemory(MemoryReservation);

impl PageMemory {
    /// Reserves the memory. Returns `None` if the requester would have to wait for it.
    pub(crate) fn now(cx: &OpContext) -> Option<Self> {
        cx.shared.response_memory.try_reserve(&cx.memory_user(), PAGE, cx.body.pace()).map(Self)
    }

    pub(crate) async fn wait(cx: &OpContext) -> Result<Self, S3Error> {
        cx.reserve_for_response(PAGE).await.map(Self)
    }

    /// Attaches the reservation to the page, so that the memory stays reserved until the page has
    /// been sent. Fails if the page is larger than the reservation and there is no more memory.
    pub(crate) fn hold(self, cx: &OpContext, page: Reply) -> Result<Reply, S3Error> {
        let (head, body) = page.into_parts();
        let body = match body {
            ReplyBody::Whole(bytes) if bytes.len() as u64 > SMALL => {
                let bytes = match bytes.len().checked_sub(PAGE) {
                    None | Some(0) => bytes,
                    Some(more) => {
                        let more = cx.shared.response_memory.try_reserve(
                            &cx.memory_user(),
                            more,
                            cx.body.pace(),
                        );
                        more.ok_or_else(|| S3Error::new(S3ErrorCode::SlowDown))?.keep(bytes)
                    }
                };
                ReplyBody::Whole(self.0.keep(bytes))
            }
            other => other,
        };
        Ok(Reply::from_parts(head, body))
    }
}

impl OpContext {
    /// Reserves memory for a response, waiting at most the idle timeout.
    async fn reserve_for_response(&self, bytes: usize) -> Result<MemoryReservation, S3Error> {
        let memory_user = self.memory_user();
        let reservation =
            self.shared.response_memory.reserve(&memory_user, bytes, self.body.pace());
        let waited = tokio::time::timeout(self.shared.config.idle_timeout, reservation).await;
        waited.map_err(|_| S3ErrorCode::SlowDown.into())
    }
}
