//! Connection to a client, with or without TLS.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use gateway_core::proxies::Tls;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::{CipherSuite, ProtocolVersion};
use tokio_rustls::server::TlsStream;

use super::watched::{Watch, Watched};

/// First byte of every record in a TLS handshake.
const HANDSHAKE: u8 = 0x16;
/// Response to a client that does not start a TLS handshake, probably because it was given an
/// `http://` URL.
const IN_THE_CLEAR: &[u8] = b"HTTP/1.1 400 Bad Request\r\nserver: Trioxide\r\n\
    content-type: text/plain\r\ncontent-length: 45\r\nconnection: close\r\n\r\n\
    This port requires TLS. Use an https:// URL.\n";

const MAX_IN_THE_CLEAR: u64 = 64 << 10;
const LINGER_IN_THE_CLEAR: Duration = Duration::from_secs(2);

#[derive(Debug, thiserror::Error)]
pub(super) enum HandshakeError {
    #[error("the client sent nothing")]
    Silent,
    #[error("the client does not use TLS")]
    InTheClear,
    #[error("the handshake timed out")]
    TooSlow,
    #[error(transparent)]
    Io(#[from] io::Error),
}

pub(super) enum Socket {
    Plain(Watched),
    Secured(Box<TlsStream<Watched>>),
}

impl Socket {
    /// Creates a plaintext connection. `watch` limits how slowly the client may receive its
    /// response.
    pub(super) fn plain(stream: TcpStream, watch: Watch) -> Self {
        Self::Plain(Watched::new(stream, watch))
    }

    /// Creates a TLS connection. Fails if the handshake takes longer than `within`.
    pub(super) async fn secured(
        stream: TcpStream,
        tls: &TlsAcceptor,
        within: Duration,
        watch: Watch,
    ) -> Result<Self, HandshakeError> {
        tokio::time::timeout(within, handshake(stream, tls, watch))
            .await
            .unwrap_or(Err(HandshakeError::TooSlow))
    }

    /// Returns whether the TLS layer has buffered data that has not been flushed yet.
    pub(super) fn holds_unsent(&self) -> bool {
        match self {
            Self::Plain(_) => false,
            Self::Secured(stream) => stream.get_ref().1.wants_write(),
        }
    }

    pub(super) fn tls(&self) -> Option<Tls> {
        let Self::Secured(stream) = self else { return None };
        let (_, connection) = stream.get_ref();
        let version = match connection.protocol_version() {
            Some(ProtocolVersion::TLSv1_3) => "1.3",
            _ => "1.2",
        };
        Some(Tls {
            version,
            cipher: connection.negotiated_cipher_suite().and_then(|suite| cipher(suite.suite())),
        })
    }
}

async fn handshake(
    mut stream: TcpStream,
    tls: &TlsAcceptor,
    watch: Watch,
) -> Result<Socket, HandshakeError> {
    let mut first = [0];
    if stream.peek(&mut first).await? == 0 {
        return Err(HandshakeError::Silent);
    }
    if first != [HANDSHAKE] {
        stream.write_all(IN_THE_CLEAR).await?;
        stream.shutdown().await?;
        // Read the rest of the request first. Otherwise the kernel would discard our response when
        // the connection closes.
        let mut rest = stream.take(MAX_IN_THE_CLEAR);
        let _ = tokio::time::timeout(
            LINGER_IN_THE_CLEAR,
            tokio::io::copy(&mut rest, &mut tokio::io::sink()),
        )
        .await;
        return Err(HandshakeError::InTheClear);
    }
    Ok(Socket::Secured(Box::new(tls.accept(Watched::new(stream, watch)).await?)))
}

/// Returns OpenSSL's name for a cipher suite, which is the name that access logs use.
fn cipher(suite: CipherSuite) -> Option<&'static str> {
    Some(match suite {
        CipherSuite::TLS13_AES_128_GCM_SHA256 => "TLS_AES_128_GCM_SHA256",
        CipherSuite::TLS13_AES_256_GCM_SHA384 => "TLS_AES_256_GCM_SHA384",
        CipherSuite::TLS13_CHACHA20_POLY1305_SHA256 => "TLS_CHACHA20_POLY1305_SHA256",
        CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256 => "ECDHE-ECDSA-AES128-GCM-SHA256",
        CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384 => "ECDHE-ECDSA-AES256-GCM-SHA384",
        CipherSuite::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256 => {
            "ECDHE-ECDSA-CHACHA20-POLY1305"
        }
        CipherSuite::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 => "ECDHE-RSA-AES128-GCM-SHA256",
        CipherSuite::TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384 => "ECDHE-RSA-AES256-GCM-SHA384",
        CipherSuite::TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256 => "ECDHE-RSA-CHACHA20-POLY1305",
        _ => return None,
    })
}

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_read(cx, buf),
            Self::Secured(stream) => Pin::new(stream).poll_read(cx, buf),
        }
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_write(cx, buf),
            Self::Secured(stream) => Pin::new(stream).poll_write(cx, buf),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_write_vectored(cx, bufs),
            Self::Secured(stream) => Pin::new(stream).poll_write_vectored(cx, bufs),
        }
    }

    fn is_write_vectored(&self) -> bool {
        match self {
            Self::Plain(stream) => stream.is_write_vectored(),
            Self::Secured(stream) => stream.is_write_vectored(),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_flush(cx),
            Self::Secured(stream) => Pin::new(stream).poll_flush(cx),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_shutdown(cx),
            Self::Secured(stream) => Pin::new(stream).poll_shutdown(cx),
        }
    }
}
