//! Request body that enforces a minimum transfer rate. For a form upload, reads return only the
//! file's content after [`RequestBody::enter`] has been called.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::{Body, HttpBody};
use bytes::Bytes;
use gateway_core::form::FormFile;
use gateway_core::{S3Error, S3ErrorCode};
use http_body_util::BodyExt;
use parking_lot::Mutex;
use tokio::time::timeout;

use crate::memory::{Pace, TooSlow};

/// Maximum unsigned body size that still allows connection reuse. After a larger body, the
/// connection is closed to free its buffers.
const MAX_UNSIGNED: u64 = 64 << 10;

pub(crate) struct RequestBody {
    /// `None` after the end of the body. The mutex makes the body `Sync`, which operations need,
    /// and is never contended.
    body: Option<Mutex<Body>>,
    idle: Duration,
    received: u64,
    pace: Arc<Pace>,
    /// Whether the client waits for `100 Continue` before it sends the body.
    expects_continue: bool,
    polled: bool,
    /// Time at which the end of the body arrived.
    ended: Option<Instant>,
    /// The form's file part, set once all preceding fields have been read.
    file: Option<FormFile>,
}

impl RequestBody {
    pub(crate) fn new(body: Body, idle: Duration, expects_continue: bool, pace: Arc<Pace>) -> Self {
        pace.restart();
        Self {
            body: Some(Mutex::new(body)),
            idle,
            received: 0,
            pace,
            expects_continue,
            polled: false,
            ended: None,
            file: None,
        }
    }

    pub(crate) fn received(&self) -> u64 {
        self.received
    }

    pub(crate) fn ended(&self) -> Option<Instant> {
        self.ended
    }

    /// Returns the remaining body length, if the client declared one.
    pub(crate) fn length(&self) -> Option<u64> {
        self.body.as_ref().map_or(Some(0), |body| body.lock().size_hint().exact())
    }

    /// Returns the client's transfer rate tracker, which the memory pool uses to identify slow
    /// clients.
    pub(crate) fn pace(&self) -> &Arc<Pace> {
        &self.pace
    }

    /// Makes all later reads return only the content of the form's file.
    pub(crate) fn enter(&mut self, file: FormFile) {
        self.file = Some(file);
    }

    /// Reads the rest of the body. Fails if it exceeds `max` bytes.
    pub(crate) async fn read_whole(&mut self, max: usize) -> Result<Vec<u8>, S3Error> {
        let mut whole = Vec::new();
        while let Some(bytes) = self.next().await? {
            if whole.len() + bytes.len() > max {
                return Err(S3ErrorCode::EntityTooLarge.into());
            }
            whole.extend_from_slice(&bytes);
        }
        Ok(whole)
    }

    /// Returns the next bytes, or `None` at the end.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, S3Error> {
        loop {
            let Some(file) = &mut self.file else { return self.next_raw().await };
            if let Some(data) = file.pull()? {
                return Ok(Some(data));
            }
            if file.is_at_end() {
                return Ok(None);
            }
            let Some(bytes) = self.next_raw().await? else {
                return self.file.as_ref().map_or(Ok(None), |file| file.finish().map(|()| None));
            };
            if let Some(file) = &mut self.file {
                file.push(bytes);
            }
        }
    }

    /// Returns the next bytes as they arrive, without decoding a form. The client's rate is
    /// measured only while this method is waiting.
    async fn next_raw(&mut self) -> Result<Option<Bytes>, S3Error> {
        loop {
            let Some(body) = &mut self.body else { return Ok(None) };
            self.polled = true;
            self.pace.wait(Instant::now());
            let frame = tokio::select! {
                biased;
                frame = timeout(self.idle, body.get_mut().frame()) => frame,
                () = self.pace.ended() => return Err(S3ErrorCode::SlowDown.into()),
            };
            match frame {
                Err(_) => return Err(S3ErrorCode::RequestTimeout.into()),
                Ok(None) => {
                    let now = Instant::now();
                    self.body = None;
                    self.ended = Some(now);
                    self.pace.go_on(now);
                    return Ok(None);
                }
                // The client disconnected, or the framing of the body is invalid.
                Ok(Some(Err(_))) => return Err(S3ErrorCode::IncompleteBody.into()),
                Ok(Some(Ok(frame))) => {
                    // Ignore HTTP trailers. S3 clients send their trailers inside the body.
                    let Ok(data) = frame.into_data() else { continue };
                    self.received += data.len() as u64;
                    return match self.pace.received(data.len() as u64, Instant::now()) {
                        Ok(()) => Ok(Some(data)),
                        Err(TooSlow) => Err(S3ErrorCode::RequestTimeout.into()),
                    };
                }
            }
        }
    }

    /// Returns whether the body has been read to its end.
    fn is_at_end(&self) -> bool {
        self.body.as_ref().is_none_or(|body| body.lock().is_end_stream())
    }

    /// Returns whether the connection can be used for another request.
    ///
    /// The connection must close if the client asked for `100 Continue` but got only the final
    /// response. aws-cli would treat the status line of the next response as a header, and wait
    /// forever for the end of the body. An empty body has the same problem, because `100 Continue`
    /// is never sent for it.
    ///
    /// The connection must also close after a long unsigned body, because it would keep large
    /// buffers for the next request.
    pub(crate) fn is_reusable(&self, is_signed: bool) -> bool {
        let is_light = is_signed || self.received <= MAX_UNSIGNED;
        self.is_at_end() && is_light && !(self.expects_continue && self.received == 0)
    }

    /// Reads the rest of the body if it is known to be short, so that the connection can be reused.
    /// Does nothing if the client is still waiting for `100 Continue`.
    pub(crate) async fn drain(&mut self, max: u64, within: Duration) {
        let left = self.body.as_ref().and_then(|body| body.lock().size_hint().upper());
        if self.is_at_end()
            || (self.expects_continue && !self.polled)
            || left.is_none_or(|left| left > max)
        {
            return;
        }
        // If the rest does not arrive in time, the connection is closed. The response is sent
        // either way.
        let _ =
            timeout(within, async { while matches!(self.next_raw().await, Ok(Some(_))) {} }).await;
    }
}

impl fmt::Debug for RequestBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RequestBody after {} bytes", self.received)
    }
}
