//! Hadoop RPC headers and SASL handshake messages.

use bytes::Bytes;
use prost::{Enumeration, Message};

/// Header of each frame from a client.
#[derive(Clone, PartialEq, Message)]
pub struct RequestHeader {
    /// RPC kind. Ozone uses only 2 (protobuf).
    #[prost(int32, optional, tag = "1")]
    pub kind: Option<i32>,
    #[prost(enumeration = "Operation", optional, tag = "2")]
    pub operation: Option<i32>,
    /// Call id, which the response echoes. Negative ids are reserved for messages that are not RPC
    /// calls, see [`CallId`](crate::hadoop_rpc::CallId).
    #[prost(sint32, required, tag = "3")]
    pub call_id: i32,
    #[prost(bytes = "bytes", required, tag = "4")]
    pub client_id: Bytes,
    #[prost(sint32, optional, tag = "5")]
    pub retry_count: Option<i32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum Operation {
    Call = 0,
    Continuation = 1,
    Close = 2,
}

#[derive(Clone, PartialEq, Message)]
pub struct ResponseHeader {
    /// The request's call id as an unsigned number, so −33 becomes 4294967263.
    #[prost(uint32, required, tag = "1")]
    pub call_id: u32,
    #[prost(enumeration = "RpcStatus", required, tag = "2")]
    pub status: i32,
    #[prost(uint32, optional, tag = "3")]
    pub server_version: Option<u32>,
    /// Java exception class, which determines how the client reacts.
    #[prost(string, optional, tag = "4")]
    pub exception: Option<String>,
    #[prost(string, optional, tag = "5")]
    pub message: Option<String>,
    #[prost(enumeration = "ErrorDetail", optional, tag = "6")]
    pub detail: Option<i32>,
    #[prost(bytes = "bytes", optional, tag = "7")]
    pub client_id: Option<Bytes>,
    #[prost(sint32, optional, tag = "8")]
    pub retry_count: Option<i32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum RpcStatus {
    Success = 0,
    /// The call failed. The connection stays open.
    Error = 1,
    /// Fatal error, after which the server closes the connection.
    Fatal = 2,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum ErrorDetail {
    Unspecified = 0,
    Application = 1,
    NoSuchMethod = 2,
    NoSuchProtocol = 3,
    InvalidHeader = 12,
    InvalidRequest = 13,
    VersionMismatch = 14,
    Unauthorized = 15,
}

/// Sent once per connection, before the first call.
#[derive(Clone, PartialEq, Message)]
pub struct ConnectionContext {
    /// Empty after token authentication, because the token identifies the user.
    #[prost(message, optional, tag = "2")]
    pub user: Option<UserInformation>,
    #[prost(string, optional, tag = "3")]
    pub protocol: Option<String>,
}

#[derive(Clone, PartialEq, Message)]
pub struct UserInformation {
    #[prost(string, optional, tag = "1")]
    pub effective_user: Option<String>,
    #[prost(string, optional, tag = "2")]
    pub real_user: Option<String>,
}

/// Identifies the method being called. The request follows in the same frame.
#[derive(Clone, PartialEq, Message)]
pub struct MethodHeader {
    #[prost(string, required, tag = "1")]
    pub method: String,
    #[prost(string, required, tag = "2")]
    pub protocol: String,
    #[prost(uint64, required, tag = "3")]
    pub protocol_version: u64,
}

/// One step of the SASL handshake, sent by either side.
#[derive(Clone, PartialEq, Message)]
pub struct SaslMessage {
    #[prost(uint32, optional, tag = "1")]
    pub version: Option<u32>,
    #[prost(enumeration = "SaslState", required, tag = "2")]
    pub state: i32,
    #[prost(bytes = "vec", optional, tag = "3")]
    pub token: Option<Vec<u8>>,
    #[prost(message, repeated, tag = "4")]
    pub methods: Vec<SaslMethod>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum SaslState {
    Success = 0,
    Negotiate = 1,
    Initiate = 2,
    Challenge = 3,
    Response = 4,
    Wrap = 5,
}

/// A login method that the server offers or the client selects.
#[derive(Clone, PartialEq, Message)]
pub struct SaslMethod {
    /// `TOKEN` or `SIMPLE`.
    #[prost(string, required, tag = "1")]
    pub method: String,
    #[prost(string, required, tag = "2")]
    pub mechanism: String,
    #[prost(string, optional, tag = "3")]
    pub protocol: Option<String>,
    #[prost(string, optional, tag = "4")]
    pub server_id: Option<String>,
    #[prost(bytes = "vec", optional, tag = "5")]
    pub challenge: Option<Vec<u8>>,
}
