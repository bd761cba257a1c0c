//! Hadoop RPC, version 9: the connection header (`opening`) and the frames that follow it.
//!
//! ```text
//! opening  "hrpc" · version · service class · authentication   7 bytes, from the client
//! frame    length be32 · header · message …                    in both directions
//! ```
//! Each message in a frame is preceded by its length, encoded as a protobuf varint. Both sides
//! reject a frame with bytes after its last message.

use bytes::{Buf, Bytes};
use prost::{DecodeError, Message};

use crate::messages::rpc::{
    ConnectionContext, ErrorDetail, MethodHeader, Operation, RequestHeader, ResponseHeader,
    RpcStatus, SaslMessage,
};

const MAGIC: [u8; 4] = *b"hrpc";
pub const VERSION: u8 = 9;
pub const OPENING_BYTES: usize = 7;

/// Maximum length of a frame from a client that has not logged in yet.
pub const MAX_FIRST_FRAME: usize = 64 << 10;
/// Maximum length of a request. It is large enough for a commit with 20,000 blocks.
pub const MAX_FRAME: usize = 8 << 20;

/// Authentication method in a client's connection header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Authentication {
    /// No login: the connection context contains the user's name.
    Simple,
    Sasl,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidOpening {
    #[error("not a Hadoop RPC client")]
    NotHadoop,
    #[error("unsupported Hadoop RPC version {0}")]
    Version(u8),
    #[error("unsupported authentication {0}")]
    Authentication(u8),
}

/// Parses the connection header, the first bytes that a client sends.
pub fn parse_opening(bytes: [u8; OPENING_BYTES]) -> Result<Authentication, InvalidOpening> {
    let [magic @ .., version, _service_class, authentication] = bytes;
    if magic != MAGIC {
        return Err(InvalidOpening::NotHadoop);
    }
    if version != VERSION {
        return Err(InvalidOpening::Version(version));
    }
    match authentication {
        0 => Ok(Authentication::Simple),
        0xdf => Ok(Authentication::Sasl),
        other => Err(InvalidOpening::Authentication(other)),
    }
}

/// Returns the connection header sent by an authenticating client.
pub fn opening() -> [u8; OPENING_BYTES] {
    let [a, b, c, d] = MAGIC;
    [a, b, c, d, VERSION, 0, 0xdf]
}

/// Call ids with a special meaning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallId {
    Context,
    Ping,
    Sasl,
    Call(u32),
}

impl CallId {
    const CONTEXT: i32 = -3;
    const PING: i32 = -4;
    const SASL: i32 = -33;

    fn parse(id: i32) -> Result<Self, InvalidFrame> {
        match id {
            Self::CONTEXT => Ok(Self::Context),
            Self::PING => Ok(Self::Ping),
            Self::SASL => Ok(Self::Sasl),
            id => u32::try_from(id).map(Self::Call).map_err(|_| InvalidFrame::CallId(id)),
        }
    }

    /// Returns the id as encoded in a request header.
    pub fn to_request(self) -> i32 {
        match self {
            Self::Context => Self::CONTEXT,
            Self::Ping => Self::PING,
            Self::Sasl => Self::SASL,
            Self::Call(id) => i32::try_from(id).unwrap_or(i32::MAX),
        }
    }

    /// Returns the id for a response's header, which stores it as an unsigned integer.
    pub fn to_response(self) -> u32 {
        self.to_request().cast_unsigned()
    }
}

/// A frame from a client.
#[derive(Debug, Clone, PartialEq)]
pub enum Frame {
    Context(ConnectionContext),
    Ping,
    Sasl(SaslMessage),
    Call(Call),
    /// The client is closing the connection.
    Close,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Call {
    pub id: u32,
    /// Identifies the client process, even after it reconnects.
    pub client_id: Bytes,
    pub method: MethodHeader,
    /// Encoded request, without its length prefix.
    pub request: Bytes,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidFrame {
    #[error("invalid message: {0}")]
    Message(#[from] DecodeError),
    #[error("the last message is truncated")]
    CutOff,
    #[error("{0} bytes after the last message")]
    Trailing(usize),
    #[error("invalid call id {0}")]
    CallId(i32),
    #[error("only protobuf calls are supported")]
    Kind,
}

/// Parses a frame whose length prefix has been stripped.
pub fn parse_frame(mut frame: Bytes) -> Result<Frame, InvalidFrame> {
    let header = RequestHeader::decode_length_delimited(&mut frame)?;
    if header.operation == Some(Operation::Close as i32) {
        return Ok(Frame::Close);
    }
    let parsed = match CallId::parse(header.call_id)? {
        CallId::Ping => Frame::Ping,
        CallId::Context => Frame::Context(Message::decode_length_delimited(&mut frame)?),
        CallId::Sasl => Frame::Sasl(Message::decode_length_delimited(&mut frame)?),
        CallId::Call(_) if header.kind != Some(2) => return Err(InvalidFrame::Kind),
        CallId::Call(id) => {
            let method = MethodHeader::decode_length_delimited(&mut frame)?;
            let request = delimited(&mut frame)?;
            Frame::Call(Call { id, client_id: header.client_id, method, request })
        }
    };
    if frame.has_remaining() && parsed != Frame::Ping {
        return Err(InvalidFrame::Trailing(frame.remaining()));
    }
    Ok(parsed)
}

/// Removes a message from the front of `frame` without decoding it.
fn delimited(frame: &mut Bytes) -> Result<Bytes, InvalidFrame> {
    let length = prost::decode_length_delimiter(&mut *frame)?;
    if length > frame.len() {
        return Err(InvalidFrame::CutOff);
    }
    Ok(frame.split_to(length))
}

/// Java exceptions that a response can report. The exception determines how the client reacts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exception {
    /// Access denied. The client tries each OM once before giving up.
    AccessControl,
    /// Invalid token. The client tries each OM once before giving up.
    InvalidToken,
    /// Unknown method. The client does not retry.
    NoSuchMethod,
    /// Unknown protocol. The client does not retry.
    NoSuchProtocol,
    /// Version mismatch. The client does not retry.
    VersionMismatch,
    /// The leader is not ready yet. The client retries the same OM after 2 seconds, 4 seconds, and
    /// so on.
    LeaderNotReady,
    /// Any other error. The client fails over to the next OM.
    Other,
}

impl Exception {
    pub fn class(self) -> &'static str {
        match self {
            Self::AccessControl => "org.apache.hadoop.security.AccessControlException",
            Self::InvalidToken => "org.apache.hadoop.security.token.SecretManager$InvalidToken",
            Self::NoSuchMethod => "org.apache.hadoop.ipc.RpcNoSuchMethodException",
            Self::NoSuchProtocol => "org.apache.hadoop.ipc.RpcNoSuchProtocolException",
            Self::VersionMismatch => "org.apache.hadoop.ipc.RPC$VersionMismatch",
            Self::LeaderNotReady => {
                "org.apache.hadoop.ozone.om.exceptions.OMLeaderNotReadyException"
            }
            Self::Other => "java.io.IOException",
        }
    }

    fn detail(self) -> ErrorDetail {
        match self {
            Self::AccessControl | Self::InvalidToken => ErrorDetail::Unauthorized,
            Self::NoSuchMethod => ErrorDetail::NoSuchMethod,
            Self::NoSuchProtocol => ErrorDetail::NoSuchProtocol,
            Self::VersionMismatch => ErrorDetail::VersionMismatch,
            Self::LeaderNotReady | Self::Other => ErrorDetail::Application,
        }
    }
}

/// Encodes a success response frame.
pub fn success(id: CallId, client_id: &Bytes, response: &impl Message) -> Vec<u8> {
    frame(&header(id, client_id, RpcStatus::Success), Some(response))
}

/// Encodes an error response frame. After a fatal failure, the server closes the connection.
pub fn failure(
    id: CallId,
    client_id: &Bytes,
    status: RpcStatus,
    exception: Exception,
    message: &str,
) -> Vec<u8> {
    let header = ResponseHeader {
        exception: Some(exception.class().to_owned()),
        message: Some(message.to_owned()),
        detail: Some(exception.detail() as i32),
        ..header(id, client_id, status)
    };
    frame(&header, None::<&ResponseHeader>)
}

fn header(id: CallId, client_id: &Bytes, status: RpcStatus) -> ResponseHeader {
    ResponseHeader {
        call_id: id.to_response(),
        status: status as i32,
        server_version: Some(u32::from(VERSION)),
        exception: None,
        message: None,
        detail: None,
        client_id: Some(client_id.clone()),
        retry_count: Some(-1),
    }
}

fn frame(header: &impl Message, message: Option<&impl Message>) -> Vec<u8> {
    let mut frame = vec![0; 4];
    frame.extend(header.encode_length_delimited_to_vec());
    if let Some(message) = message {
        frame.extend(message.encode_length_delimited_to_vec());
    }
    let length = u32::try_from(frame.len() - 4).unwrap_or(u32::MAX);
    frame[..4].copy_from_slice(&length.to_be_bytes());
    frame
}

/// Encodes a frame for a non-call message, such as a login step.
pub fn request(id: CallId, client_id: &Bytes, message: &impl Message) -> Vec<u8> {
    frame(&request_header(id, client_id), Some(message))
}

/// Encodes a call frame.
pub fn call(
    id: u32,
    client_id: &Bytes,
    protocol: &str,
    method: &str,
    request: &impl Message,
) -> Vec<u8> {
    let method =
        MethodHeader { method: method.into(), protocol: protocol.into(), protocol_version: 1 };
    let mut call = frame(&request_header(CallId::Call(id), client_id), Some(&method));
    call.extend(request.encode_length_delimited_to_vec());
    let length = u32::try_from(call.len() - 4).unwrap_or(u32::MAX);
    call[..4].copy_from_slice(&length.to_be_bytes());
    call
}

fn request_header(id: CallId, client_id: &Bytes) -> RequestHeader {
    RequestHeader {
        kind: Some(2),
        operation: Some(Operation::Call as i32),
        call_id: id.to_request(),
        client_id: client_id.clone(),
        retry_count: Some(-1),
    }
}

/// Parses a response. Returns its header and, if the call succeeded, the encoded message.
pub fn parse_response(mut frame: Bytes) -> Result<(ResponseHeader, Bytes), InvalidFrame> {
    let header = ResponseHeader::decode_length_delimited(&mut frame)?;
    if header.status != RpcStatus::Success as i32 {
        return Ok((header, Bytes::new()));
    }
    let message = delimited(&mut frame)?;
    Ok((header, message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::namespace::Empty;
    use crate::messages::om;
    use crate::messages::rpc::UserInformation;

    const CLIENT: Bytes = Bytes::from_static(b"0123456789abcdef");

    fn content(frame: Vec<u8>) -> Bytes {
        let length = u32::from_be_bytes([frame[0], frame[1], frame[2], frame[3]]);
        assert_eq!(length as usize, frame.len() - 4);
        Bytes::from(frame).slice(4..)
    }

    #[test]
    fn an_opening_names_version_and_authentication() {
        assert_eq!(parse_opening(*b"hrpc\x09\x00\x00"), Ok(Authentication::Simple));
        assert_eq!(parse_opening(opening()), Ok(Authentication::Sasl));
        assert_eq!(parse_opening(*b"GET / H"), Err(InvalidOpening::NotHadoop));
        assert_eq!(parse_opening(*b"hrpc\x08\x00\x00"), Err(InvalidOpening::Version(8)));
        assert_eq!(parse_opening(*b"hrpc\x09\x00\x51"), Err(InvalidOpening::Authentication(0x51)));
    }

    #[test]
    fn a_call_keeps_its_request() {
        let request = om::Request {
            command: om::Command::ServiceList as i32,
            client_id: "client".into(),
            body: Some(om::RequestBody::ServiceList(Empty {})),
            ..om::Request::default()
        };
        let frame = content(call(7, &CLIENT, om::PROTOCOL, om::METHOD, &request));
        let Ok(Frame::Call(parsed)) = parse_frame(frame) else { panic!("a call") };
        assert_eq!((parsed.id, parsed.client_id), (7, CLIENT));
        assert_eq!(parsed.method.protocol, om::PROTOCOL);
        assert_eq!(om::Request::decode(parsed.request), Ok(request));
    }

    #[test]
    fn frames_without_a_call_have_negative_ids() {
        let user = UserInformation { effective_user: Some("ada".into()), real_user: None };
        let context = ConnectionContext { user: Some(user), protocol: Some(om::PROTOCOL.into()) };
        let frame = content(request(CallId::Context, &CLIENT, &context));
        assert_eq!(parse_frame(frame), Ok(Frame::Context(context)));
        assert_eq!(CallId::Sasl.to_response(), 4_294_967_263);
    }

    #[test]
    fn a_frame_with_missing_or_additional_bytes_is_invalid() {
        let whole = content(call(7, &CLIENT, om::PROTOCOL, om::METHOD, &Empty {}));
        for length in 0..whole.len() {
            assert!(parse_frame(whole.slice(..length)).is_err(), "{length} bytes");
        }
        let longer = Bytes::from([&whole[..], b"x"].concat());
        assert_eq!(parse_frame(longer), Err(InvalidFrame::Trailing(1)));
    }

    #[test]
    fn a_failure_names_a_java_class() {
        let frame = failure(
            CallId::Call(3),
            &CLIENT,
            RpcStatus::Fatal,
            Exception::InvalidToken,
            "no such token",
        );
        let (header, message) = parse_response(content(frame)).expect("a response");
        assert_eq!((header.call_id, header.status), (3, RpcStatus::Fatal as i32));
        assert!(header.exception.expect("a class").ends_with("$InvalidToken"));
        assert!(message.is_empty());
    }

    proptest::proptest! {
        #[test]
        fn random_bytes_never_panic(bytes: Vec<u8>) {
            let _ = parse_frame(Bytes::from(bytes));
        }
    }
}
