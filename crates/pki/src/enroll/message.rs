//! Enrollment protocol messages: one length-prefixed message in each direction.

use std::io;

use minicbor::bytes::{ByteArray, ByteVec};
use minicbor::{Decode, Encode};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::{Issued, PeerRole};

/// Maximum length of a message in bytes. Requests and certificate chains are a few kilobytes long,
/// and unauthenticated senders must not be able to make this process allocate more.
const MAX_BYTES: usize = 16 * 1024;

/// Requested identity, and a signing request (CSR) for its key.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Application {
    #[n(0)]
    pub(crate) role: PeerRole,
    #[n(1)]
    pub(crate) name: String,
    #[n(2)]
    pub(crate) csr: ByteVec,
}

/// A member's request for a new certificate. It does not contain a name, because the member's
/// current certificate has already proved its identity.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Renewal {
    #[n(0)]
    pub(crate) csr: ByteVec,
}

/// Encoded message with a MAC over exactly these bytes. Receivers verify the MAC before they decode
/// the message.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Proven {
    #[n(0)]
    pub(crate) message: ByteVec,
    #[n(1)]
    pub(crate) proof: ByteArray<32>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) enum Answer {
    #[n(0)]
    Issued(#[n(0)] Issued),
    #[n(1)]
    Refused(#[n(0)] String),
    /// This server cannot sign at the moment. Another server or a later attempt may succeed.
    #[n(2)]
    Later(#[n(0)] String),
}

/// Enrollment response: either an opaque rejection or an authenticated reply.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) enum Verdict {
    /// The proof is invalid, or the client's address is rate-limited. The client cannot tell the
    /// two cases apart.
    #[n(0)]
    Unproven,
    #[n(1)]
    Proven(#[n(0)] Proven),
}

pub(crate) fn encode<T: Encode<()>>(message: &T) -> Vec<u8> {
    let mut bytes = Vec::new();
    #[expect(clippy::expect_used, reason = "writing to a Vec cannot fail")]
    minicbor::encode(message, &mut bytes).expect("writing to a Vec cannot fail");
    bytes
}

pub(crate) fn decode<T: for<'b> Decode<'b, ()>>(bytes: &[u8]) -> io::Result<T> {
    minicbor::decode(bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

pub(crate) async fn send<T: Encode<()>>(
    io: &mut (impl AsyncWrite + Unpin),
    message: &T,
) -> io::Result<()> {
    let bytes = encode(message);
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    io.write_all(&[&length.to_be_bytes()[..], &bytes].concat()).await?;
    io.flush().await
}

pub(crate) async fn receive<T: for<'b> Decode<'b, ()>>(
    io: &mut (impl AsyncRead + Unpin),
) -> io::Result<T> {
    let length = io.read_u32().await? as usize;
    if length > MAX_BYTES {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "the message is too long"));
    }
    let mut bytes = vec![0; length];
    io.read_exact(&mut bytes).await?;
    decode(&bytes)
}

/// Returns a secret that only the two ends of this TLS connection know.
pub(crate) fn exporter<D>(
    connection: &rustls::ConnectionCommon<D>,
) -> Result<[u8; 32], rustls::Error> {
    connection.export_keying_material([0; 32], b"trioxide enroll", None)
}
