//! Transfers block data over gRPC, in chunks.

use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::{Request as HttpRequest, Response as HttpResponse, Uri};
use hyper::body::Incoming;
use hyper::client::conn::http2::{self, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo};
use ozone_core::messages::common::Pipeline;
use ozone_core::messages::datanode::{METHOD, Request, Response, ResponseBody, ResultCode};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;
use tonic::body::Body;
use tonic::client::Grpc;
use tonic_prost::ProstCodec;
use tower::Service;

use crate::ClientError;

/// Maximum size of a response, which contains at most a chunk and its checksums.
const MAX_MESSAGE: usize = 40 << 20;
const WINDOW: u32 = 8 << 20;

fn failed(error: impl ToString) -> ClientError {
    ClientError::Block(error.to_string())
}

/// Connection to a pipeline's datanode, shared between clones.
#[derive(Clone)]
pub(crate) struct Datanode {
    grpc: Grpc<Channel>,
    pub(crate) address: String,
}

impl Datanode {
    /// Returns the address of the pipeline's datanode.
    pub(crate) fn address_of(pipeline: &Pipeline) -> Option<String> {
        let datanode = pipeline.members.first()?;
        let port = datanode.ports.iter().find(|port| port.name == "STANDALONE")?;
        let host = &datanode.ip_address;
        let host = if host.contains(':') { format!("[{host}]") } else { host.clone() };
        Some(format!("{host}:{}", port.value))
    }

    pub(crate) async fn connect(
        address: String,
        tls: Option<Arc<ClientConfig>>,
    ) -> Result<Self, ClientError> {
        let stream = TcpStream::connect(&address).await.map_err(failed)?;
        stream.set_nodelay(true)?;
        let mut client = http2::Builder::new(TokioExecutor::new());
        client.initial_stream_window_size(WINDOW).initial_connection_window_size(WINDOW);
        let scheme = if tls.is_some() { "https" } else { "http" };
        let sender = match tls {
            None => {
                let (sender, connection) =
                    client.handshake(TokioIo::new(stream)).await.map_err(failed)?;
                tokio::spawn(connection.map(drop));
                sender
            }
            Some(tls) => {
                let host = address.rsplit_once(':').map_or(address.as_str(), |(host, _)| host);
                let host = host.trim_matches(['[', ']']).to_owned();
                let name = ServerName::try_from(host).map_err(failed)?;
                let stream = TlsConnector::from(tls).connect(name, stream).await.map_err(failed)?;
                let (sender, connection) =
                    client.handshake(TokioIo::new(stream)).await.map_err(failed)?;
                tokio::spawn(connection.map(drop));
                sender
            }
        };
        let origin = Uri::try_from(format!("{scheme}://{address}")).map_err(failed)?;
        let grpc = Grpc::with_origin(Channel(sender), origin)
            .max_decoding_message_size(MAX_MESSAGE)
            .max_encoding_message_size(MAX_MESSAGE);
        Ok(Self { grpc, address })
    }

    pub(crate) async fn call(&mut self, request: Request) -> Result<ResponseBody, ClientError> {
        self.grpc.ready().await.map_err(failed)?;
        let codec = ProstCodec::<Request, Response>::default();
        let path = http::uri::PathAndQuery::from_static(METHOD);
        let answered = self.grpc.unary(tonic::Request::new(request), path, codec).await;
        let response = answered.map_err(failed)?.into_inner();
        if response.result != ResultCode::Success as i32 {
            return Err(ClientError::Block(response.message.unwrap_or_default()));
        }
        response.body.ok_or(ClientError::Unexpected)
    }
}

/// Adapts an HTTP/2 connection to the `Service` trait.
#[derive(Clone)]
struct Channel(SendRequest<Body>);

impl Service<HttpRequest<Body>> for Channel {
    type Response = HttpResponse<Incoming>;
    type Error = hyper::Error;
    type Future = BoxFuture<'static, Result<Self::Response, hyper::Error>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), hyper::Error>> {
        self.0.poll_ready(cx)
    }

    fn call(&mut self, request: HttpRequest<Body>) -> Self::Future {
        self.0.send_request(request).boxed()
    }
}
