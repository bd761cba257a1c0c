//! Responses: status, headers, and a body that is either buffered or streamed.

use std::fmt::Display;
use std::io::{self, Write};
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use datanode_api::ByteStream;
use futures_util::Stream;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use http_body::{Body, Frame, SizeHint};
use smallvec::SmallVec;

pub(crate) type Reply = http::Response<ReplyBody>;

pub(crate) enum ReplyBody {
    Whole(Bytes),
    /// A stream of exactly `left` bytes. If the stream ends early, the connection is closed, so
    /// that the client notices that the body is truncated.
    Stream {
        bytes: ByteStream,
        left: u64,
    },
}

impl ReplyBody {
    pub(crate) fn empty() -> Self {
        Self::Whole(Bytes::new())
    }

    pub(crate) fn whole(bytes: Bytes) -> Self {
        Self::Whole(bytes)
    }
}

impl Body for ReplyBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, io::Error>>> {
        match self.get_mut() {
            Self::Whole(bytes) if bytes.is_empty() => Poll::Ready(None),
            Self::Whole(bytes) => Poll::Ready(Some(Ok(Frame::data(std::mem::take(bytes))))),
            Self::Stream { left: 0, .. } => Poll::Ready(None),
            Self::Stream { bytes, left } => match Pin::new(bytes).poll_next(cx) {
                Poll::Pending => Poll::Pending,
                Poll::Ready(Some(Ok(data))) if data.len() as u64 <= *left => {
                    *left -= data.len() as u64;
                    Poll::Ready(Some(Ok(Frame::data(data))))
                }
                Poll::Ready(Some(Ok(_))) => {
                    Poll::Ready(Some(Err(io::Error::other("more bytes than declared"))))
                }
                Poll::Ready(Some(Err(error))) => Poll::Ready(Some(Err(error))),
                Poll::Ready(None) => Poll::Ready(Some(Err(io::ErrorKind::UnexpectedEof.into()))),
            },
        }
    }

    fn is_end_stream(&self) -> bool {
        match self {
            Self::Whole(bytes) => bytes.is_empty(),
            Self::Stream { left, .. } => *left == 0,
        }
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(match self {
            Self::Whole(bytes) => bytes.len() as u64,
            Self::Stream { left, .. } => *left,
        })
    }
}

impl std::fmt::Debug for ReplyBody {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Whole(bytes) => write!(f, "{} bytes", bytes.len()),
            Self::Stream { left, .. } => write!(f, "a stream of {left} bytes"),
        }
    }
}

/// Returns a response without a body.
pub(crate) fn empty(status: StatusCode) -> Reply {
    with_body(status, ReplyBody::empty())
}

pub(crate) fn with_body(status: StatusCode, body: ReplyBody) -> Reply {
    let mut reply = Reply::new(body);
    *reply.status_mut() = status;
    // Preallocate room for the usual headers to avoid repeated reallocation.
    reply.headers_mut().reserve(12);
    reply
}

pub(crate) fn xml(status: StatusCode, document: String) -> Reply {
    let mut reply = with_body(status, ReplyBody::Whole(document.into()));
    reply.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/xml"));
    reply
}

/// Sets a header to a value that we generated or have validated. Ignores values that are not
/// allowed in a header.
pub(crate) fn set(headers: &mut HeaderMap, name: &'static str, value: impl AsRef<[u8]>) {
    if let Ok(value) = HeaderValue::from_bytes(value.as_ref()) {
        headers.insert(HeaderName::from_static(name), value);
    }
}

/// Like [`set`], but for the headers of most responses. It does not parse the name, and it formats
/// a short value without a temporary string.
pub(crate) fn set_display(headers: &mut HeaderMap, name: HeaderName, value: &dyn Display) {
    let mut text = SmallVec::<[u8; 64]>::new();
    // Writing to memory does not fail.
    let _ = write!(text, "{value}");
    if let Ok(value) = HeaderValue::from_bytes(&text) {
        headers.insert(name, value);
    }
}

/// Sets the `ETag` header, including the required quotes.
pub(crate) fn set_etag(headers: &mut HeaderMap, etag: types::ETag) {
    set_display(headers, header::ETAG, &format_args!("\"{etag}\""));
}
