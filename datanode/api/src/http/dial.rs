//! Opens connections: without encryption in tests, and with the cluster's TLS otherwise.

use std::io;

use async_trait::async_trait;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use types::Endpoint;

/// Bidirectional byte stream.
pub trait Io: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Io for T {}

pub type BoxedIo = Box<dyn Io>;

/// Opens connections to datanodes. An implementation that authenticates must refuse a peer that is
/// not a datanode of this cluster.
#[async_trait]
pub trait Dial: Send + Sync + 'static {
    async fn dial(&self, endpoint: &Endpoint) -> io::Result<BoxedIo>;
}

/// Connects without encryption and without authenticating the peer. For tests, and as the lower
/// layer of a TLS connection.
#[derive(Debug, Clone, Copy, Default)]
pub struct PlainTcp;

#[async_trait]
impl Dial for PlainTcp {
    async fn dial(&self, endpoint: &Endpoint) -> io::Result<BoxedIo> {
        let stream = TcpStream::connect(&endpoint.0).await?;
        stream.set_nodelay(true)?;
        Ok(Box::new(stream))
    }
}
