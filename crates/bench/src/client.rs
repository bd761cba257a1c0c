//! S3 client with one persistent connection, which sends one request at a time.

use std::sync::Arc;
use std::time::SystemTime;

use bytes::Bytes;
use http::header::{AUTHORIZATION, HOST};
use http::{HeaderMap, Method, Request, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

use crate::error::BenchError;
use crate::sign::{Canonical, Keys, Signer, payload_hash};

/// Target endpoint and signing credentials.
#[derive(Debug, Clone)]
pub(crate) struct Target {
    pub(crate) host: String,
    pub(crate) bucket: String,
    pub(crate) keys: Keys,
    /// Sends `UNSIGNED-PAYLOAD` instead of the body's SHA-256.
    pub(crate) unsigned_payload: bool,
}

impl Target {
    /// Returns the path of a key. The benchmark's keys do not need URL encoding.
    pub(crate) fn path(&self, key: &str) -> String {
        format!("/{}/{key}", self.bucket)
    }
}

/// Request body with its hash.
#[derive(Debug, Clone)]
pub(crate) struct Payload {
    bytes: Bytes,
    hash: Arc<str>,
}

impl Payload {
    pub(crate) fn new(bytes: impl Into<Bytes>) -> Self {
        let bytes = bytes.into();
        let hash = payload_hash(&bytes).into();
        Self { bytes, hash }
    }

    pub(crate) fn empty() -> Self {
        Self::new(Bytes::new())
    }

    /// Returns `length` bytes of incompressible data. Every call returns the same bytes.
    pub(crate) fn noise(length: u64) -> Self {
        let mut bytes = Vec::with_capacity(usize::try_from(length).unwrap_or_default() + 8);
        let mut state = 0x9e37_79b9_7f4a_7c15_u64;
        while (bytes.len() as u64) < length {
            // xorshift64 is fast, evenly distributed, and the same on every machine.
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            bytes.extend_from_slice(&state.to_le_bytes());
        }
        bytes.truncate(usize::try_from(length).unwrap_or(usize::MAX));
        Self::new(bytes)
    }
}

/// Request to send. Its path and query are already in SigV4's canonical form.
#[derive(Debug, Clone)]
pub(crate) struct Ask {
    pub(crate) method: Method,
    pub(crate) path: String,
    pub(crate) query: String,
    pub(crate) payload: Payload,
}

impl Ask {
    /// Returns a request without a query or a body.
    pub(crate) fn new(method: Method, path: String) -> Self {
        Self { method, path, query: String::new(), payload: Payload::empty() }
    }
}

/// Response whose body has been read and discarded.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) headers: HeaderMap,
    pub(crate) body_bytes: u64,
}

#[derive(Debug)]
pub(crate) struct Client {
    target: Arc<Target>,
    signer: Signer,
    connection: Option<SendRequest<Full<Bytes>>>,
}

impl Client {
    pub(crate) fn new(target: Arc<Target>) -> Self {
        let signer = Signer::new(target.keys.clone());
        Self { target, signer, connection: None }
    }

    pub(crate) fn target(&self) -> &Arc<Target> {
        &self.target
    }

    /// Sends a request and reads the whole response. Returns an error unless the status is 2xx.
    pub(crate) async fn send(&mut self, ask: &Ask) -> Result<Answer, BenchError> {
        let response = self.start(ask).await?;
        let headers = response.headers().clone();
        let mut body = response.into_body();
        let mut body_bytes = 0;
        while let Some(frame) = body.frame().await {
            body_bytes += frame?.data_ref().map_or(0, |data| data.len() as u64);
        }
        Ok(Answer { headers, body_bytes })
    }

    /// Sends a request and returns the response body.
    pub(crate) async fn fetch(&mut self, ask: &Ask) -> Result<Bytes, BenchError> {
        Ok(self.start(ask).await?.into_body().collect().await?.to_bytes())
    }

    async fn start(&mut self, ask: &Ask) -> Result<http::Response<Incoming>, BenchError> {
        let request = self.signed(ask)?;
        let connection = self.ready().await?;
        let response = connection.send_request(request).await?;
        let status = response.status();
        if status.is_success() {
            return Ok(response);
        }
        let body = response.into_body().collect().await?.to_bytes();
        let body = String::from_utf8_lossy(&body).chars().take(500).collect();
        Err(BenchError::Status { method: ask.method.clone(), path: ask.path.clone(), status, body })
    }

    fn signed(&mut self, ask: &Ask) -> Result<Request<Full<Bytes>>, BenchError> {
        let payload_hash = match self.target.unsigned_payload {
            true => "UNSIGNED-PAYLOAD",
            false => &*ask.payload.hash,
        };
        let canonical = Canonical {
            method: ask.method.as_str(),
            path: &ask.path,
            query: &ask.query,
            host: &self.target.host,
            payload_hash,
        };
        let signed = self.signer.sign(canonical, SystemTime::now())?;
        let uri = if ask.query.is_empty() {
            ask.path.clone()
        } else {
            format!("{}?{}", ask.path, ask.query)
        };
        Ok(Request::builder()
            .method(ask.method.clone())
            .uri(uri)
            .header(HOST, &self.target.host)
            .header("x-amz-content-sha256", payload_hash)
            .header("x-amz-date", signed.date)
            .header(AUTHORIZATION, signed.authorization)
            .body(Full::new(ask.payload.bytes.clone()))?)
    }

    async fn ready(&mut self) -> Result<&mut SendRequest<Full<Bytes>>, BenchError> {
        let usable = match &mut self.connection {
            Some(connection) => connection.ready().await.is_ok(),
            None => false,
        };
        if !usable {
            self.connection = None;
        }
        match &mut self.connection {
            Some(connection) => Ok(connection),
            none => Ok(none.insert(connect(&self.target.host).await?)),
        }
    }

    /// Creates the bucket if it does not exist.
    pub(crate) async fn ensure_bucket(&mut self) -> Result<(), BenchError> {
        let path = format!("/{}", self.target.bucket);
        match self.send(&Ask::new(Method::PUT, path)).await {
            Ok(_) | Err(BenchError::Status { status: StatusCode::CONFLICT, .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

/// Opens a persistent connection to a plain HTTP endpoint.
pub(crate) async fn connect(host: &str) -> Result<SendRequest<Full<Bytes>>, BenchError> {
    let tcp =
        TcpStream::connect(host).await.map_err(BenchError::io(format!("connecting to {host}")))?;
    tcp.set_nodelay(true).map_err(BenchError::io("setting nodelay"))?;
    let (sender, connection) = http1::handshake(TokioIo::new(tcp)).await?;
    // This task ends when the sender is dropped. Ignore errors here, because the sender returns
    // them to its caller.
    tokio::spawn(async move {
        let _ = connection.await;
    });
    Ok(sender)
}

/// Percent-encodes text for a canonical query string.
pub(crate) fn encoded(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' => {
                encoded.push(char::from(byte))
            }
            _ => encoded.push_str(&format!("%{byte:02X}")),
        }
    }
    encoded
}

/// Returns the content of the first element with this name.
pub(crate) fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = xml.split_once(&format!("<{name}>"))?;
    rest.split_once(&format!("</{name}>")).map(|(value, _)| value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queries_are_encoded_as_signatures_require() {
        assert_eq!(encoded("a/b c+d=~é"), "a%2Fb%20c%2Bd%3D~%C3%A9");
    }

    #[test]
    fn an_element_is_found_by_its_whole_name() {
        let xml = "<R><KeyCount>2</KeyCount><Key>a</Key></R>";
        assert_eq!(element(xml, "Key"), Some("a"));
        assert_eq!(element(xml, "KeyCount"), Some("2"));
        assert_eq!(element(xml, "Prefix"), None);
    }
}
