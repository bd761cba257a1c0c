//! Bare hyper server: the lower bound for the cost of a request on Trioxide's HTTP stack.
//!
//! The server answers from memory and discards uploads. It checks no signature and stores nothing:
//! the size of an object is the first part of its key. It runs in its own process, so that the
//! client's CPU time is not counted.

use std::net::SocketAddr;
use std::sync::LazyLock;

use bytes::Bytes;
use http::header::{CONTENT_LENGTH, ETAG};
use http::{HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;

use crate::error::BenchError;
use crate::multipart::OBJECT_SIZE;
use crate::operation::PAGE_KEYS;

/// Content of the largest object. Smaller objects are prefixes of it.
static CONTENT: LazyLock<Bytes> = LazyLock::new(|| vec![b'x'; OBJECT_SIZE as usize].into());

/// Page of a listing with roughly the size of a real one.
static PAGE: LazyLock<Bytes> =
    LazyLock::new(|| format!("<Key>{:240}</Key>", "").repeat(PAGE_KEYS as usize).into());

/// Reply to both the creation and the completion of a multipart upload.
const UPLOAD: Bytes = Bytes::from_static(b"<UploadId>1</UploadId><ETag>1</ETag>");

pub(crate) async fn serve(address: SocketAddr) -> Result<(), BenchError> {
    LazyLock::force(&CONTENT);
    let listener = TcpListener::bind(address).await.map_err(BenchError::io("listening"))?;
    loop {
        let (tcp, _) = listener.accept().await.map_err(BenchError::io("accepting"))?;
        let _ = tcp.set_nodelay(true);
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(tcp), service_fn(answer)));
    }
}

async fn answer(mut request: Request<Incoming>) -> Result<Response<Full<Bytes>>, hyper::Error> {
    while request.body_mut().frame().await.transpose()?.is_some() {}
    let size = request.uri().path().split('/').nth(2).and_then(|size| size.parse::<usize>().ok());
    let mut response = Response::default();
    match (request.method(), size) {
        (&Method::GET, Some(size)) => *response.body_mut() = CONTENT.slice(..size).into(),
        (&Method::GET, None) => *response.body_mut() = PAGE.clone().into(),
        (&Method::HEAD, Some(size)) => {
            response.headers_mut().insert(CONTENT_LENGTH, size.into());
        }
        (&Method::POST, _) => *response.body_mut() = UPLOAD.into(),
        (&Method::DELETE, _) => *response.status_mut() = StatusCode::NO_CONTENT,
        _ => {
            response.headers_mut().insert(ETAG, HeaderValue::from_static("\"1\""));
        }
    }
    Ok(response)
}
