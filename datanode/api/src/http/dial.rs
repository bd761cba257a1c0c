//! Opens connections: without encryption in tests, and with the cluster's TLS otherwise.

use std::io;

use async_trait::async_trait;
use pki::{PeerRole, Protocol, Tls};
use tokio::io::{AsyncRead, AsyncWrite, BufReader};
use tokio::net::TcpStream;
use types::Endpoint;

/// Size of the buffer between a socket and TLS. Without it, rustls reads only 4 KiB at a time.
pub const TLS_READ_BUFFER: usize = 64 << 10;
/// Maximum number of bytes that TLS encrypts for one write. The default of rustls is 64 KiB.
pub const TLS_WRITE_BUFFER: usize = 272 << 10;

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

/// Connects without encryption and without authenticating the peer. For tests.
#[derive(Debug, Clone, Copy, Default)]
pub struct PlainTcp;

#[async_trait]
impl Dial for PlainTcp {
    async fn dial(&self, endpoint: &Endpoint) -> io::Result<BoxedIo> {
        Ok(Box::new(connect(endpoint).await?))
    }
}

/// Connects with the cluster's mutual TLS.
#[derive(Debug)]
pub struct TlsDial(pub Tls);

#[async_trait]
impl Dial for TlsDial {
    async fn dial(&self, endpoint: &Endpoint) -> io::Result<BoxedIo> {
        let tcp = BufReader::with_capacity(TLS_READ_BUFFER, connect(endpoint).await?);
        let connected = self.0.connect(tcp, Protocol::Data, Some(PeerRole::Datanode)).await;
        let (mut stream, _) = connected.map_err(io::Error::other)?;
        stream.get_mut().1.set_buffer_limit(Some(TLS_WRITE_BUFFER));
        Ok(Box::new(stream))
    }
}

async fn connect(endpoint: &Endpoint) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(&endpoint.0).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}
