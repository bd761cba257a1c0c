//! Messages shared by the OM and datanode protocols.

use bytes::Bytes;
use prost::Message;

#[derive(Clone, PartialEq, Message)]
pub struct KeyValue {
    #[prost(string, required, tag = "1")]
    pub key: String,
    #[prost(string, optional, tag = "2")]
    pub value: Option<String>,
}

/// Settings for erasure coding.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct ErasureCoding {
    #[prost(int32, required, tag = "1")]
    pub data: i32,
    #[prost(int32, required, tag = "2")]
    pub parity: i32,
}

/// Location of a block: its Ozone container, and its number in that container.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct ContainerBlockId {
    #[prost(int64, required, tag = "1")]
    pub container: i64,
    #[prost(int64, required, tag = "2")]
    pub local: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct BlockId {
    #[prost(message, required, tag = "1")]
    pub position: ContainerBlockId,
    #[prost(uint64, optional, tag = "2")]
    pub commit_sequence: Option<u64>,
}

/// A token as it appears in other messages.
#[derive(Clone, PartialEq, Message)]
pub struct TokenProto {
    #[prost(bytes = "bytes", required, tag = "1")]
    pub identifier: Bytes,
    #[prost(bytes = "bytes", required, tag = "2")]
    pub password: Bytes,
    #[prost(string, required, tag = "3")]
    pub kind: String,
    #[prost(string, required, tag = "4")]
    pub service: String,
}

/// OM token identifier. Clients parse it to display the token's owner.
#[derive(Clone, PartialEq, Message)]
pub struct OmTokenIdentifier {
    /// Token kind. Clients handle only 1 (delegation token).
    #[prost(int32, required, tag = "1")]
    pub kind: i32,
    #[prost(string, optional, tag = "3")]
    pub access_key: Option<String>,
    /// Session token of a temporary credential. In Ozone, this field contains a signature.
    #[prost(string, optional, tag = "13")]
    pub session_token: Option<String>,
    /// The cluster's service id in the client configuration, which clients need to renew the token.
    #[prost(string, optional, tag = "15")]
    pub service_id: Option<String>,
}

impl OmTokenIdentifier {
    pub fn new(access_key: &str, session_token: Option<&str>) -> Self {
        Self {
            kind: 1,
            access_key: Some(access_key.to_owned()),
            session_token: session_token.map(str::to_owned),
            service_id: None,
        }
    }
}

/// Identifier of a block token. Clients parse it, so it must be complete.
#[derive(Clone, PartialEq, Message)]
pub struct BlockTokenIdentifier {
    #[prost(string, required, tag = "1")]
    pub owner: String,
    #[prost(string, required, tag = "2")]
    pub block: String,
    /// Milliseconds since the Unix epoch.
    #[prost(uint64, required, tag = "3")]
    pub expires: u64,
    /// Access modes: 1 for read, 2 for write.
    #[prost(int32, repeated, packed = "false", tag = "5")]
    pub modes: Vec<i32>,
    #[prost(uint64, required, tag = "6")]
    pub max_length: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Uuid {
    #[prost(int64, required, tag = "1")]
    pub high: i64,
    #[prost(int64, required, tag = "2")]
    pub low: i64,
}

#[derive(Clone, PartialEq, Message)]
pub struct PipelineId {
    /// UUID as text.
    #[prost(string, optional, tag = "1")]
    pub id: Option<String>,
    #[prost(message, optional, tag = "100")]
    pub uuid: Option<Uuid>,
}

/// The nodes that a client contacts to read or write a block. In Trioxide, this is always a single
/// gateway.
#[derive(Clone, PartialEq, Message)]
pub struct Pipeline {
    #[prost(message, repeated, tag = "1")]
    pub members: Vec<DatanodeDetails>,
    #[prost(int32, optional, tag = "2")]
    pub state: Option<i32>,
    #[prost(int32, optional, tag = "3")]
    pub replication_type: Option<i32>,
    #[prost(int32, optional, tag = "4")]
    pub factor: Option<i32>,
    #[prost(message, required, tag = "5")]
    pub id: PipelineId,
    #[prost(string, optional, tag = "6")]
    pub leader: Option<String>,
    #[prost(uint64, optional, tag = "8")]
    pub created: Option<u64>,
}

impl Pipeline {
    /// State of a pipeline that accepts blocks.
    pub const OPEN: i32 = 2;
}

/// Type `STAND_ALONE`: the client sends requests to the pipeline's only member, without Ratis.
pub const STAND_ALONE: i32 = 2;
/// Type `RATIS`, the replication type that clients see for every key.
pub const RATIS: i32 = 1;

#[derive(Clone, PartialEq, Message)]
pub struct DatanodeDetails {
    /// UUID as text.
    #[prost(string, optional, tag = "1")]
    pub id: Option<String>,
    #[prost(string, required, tag = "2")]
    pub ip_address: String,
    #[prost(string, required, tag = "3")]
    pub host_name: String,
    #[prost(message, repeated, tag = "4")]
    pub ports: Vec<Port>,
    /// Operational state: 1 for `IN_SERVICE`.
    #[prost(int32, optional, tag = "8")]
    pub operational_state: Option<i32>,
    /// Datanode version. With version 0, clients use the oldest form of each request.
    #[prost(int32, optional, tag = "10")]
    pub version: Option<i32>,
    #[prost(message, optional, tag = "100")]
    pub uuid: Option<Uuid>,
}

#[derive(Clone, PartialEq, Message)]
pub struct Port {
    #[prost(string, required, tag = "1")]
    pub name: String,
    #[prost(uint32, required, tag = "2")]
    pub value: u32,
}
