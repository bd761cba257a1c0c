//! Volume, bucket, ACL, token and service list messages.

use bytes::Bytes;
use prost::{Enumeration, Message};

use super::common::{ErasureCoding, KeyValue, TokenProto};

/// Sentinel for an unset quota.
pub const NO_QUOTA: i64 = -1;

#[derive(Clone, PartialEq, Message)]
pub struct VolumeInfo {
    #[prost(string, required, tag = "1")]
    pub admin: String,
    #[prost(string, required, tag = "2")]
    pub owner: String,
    #[prost(string, required, tag = "3")]
    pub volume: String,
    /// Quota in bytes. Clients send −1 as a large unsigned number.
    #[prost(uint64, optional, tag = "4")]
    pub quota_bytes: Option<u64>,
    #[prost(message, repeated, tag = "6")]
    pub acls: Vec<AclInfo>,
    /// Milliseconds since the Unix epoch.
    #[prost(uint64, optional, tag = "7")]
    pub created: Option<u64>,
    #[prost(uint64, optional, tag = "8")]
    pub object_id: Option<u64>,
    #[prost(uint64, optional, tag = "9")]
    pub update_id: Option<u64>,
    #[prost(uint64, optional, tag = "10")]
    pub modified: Option<u64>,
    #[prost(int64, optional, tag = "11")]
    pub quota_objects: Option<i64>,
    #[prost(uint64, optional, tag = "12")]
    pub used_objects: Option<u64>,
}

#[derive(Clone, PartialEq, Message)]
pub struct CreateVolume {
    #[prost(message, required, tag = "1")]
    pub info: VolumeInfo,
}

#[derive(Clone, PartialEq, Message)]
pub struct SetVolumeProperty {
    #[prost(string, required, tag = "1")]
    pub volume: String,
    #[prost(string, optional, tag = "2")]
    pub owner: Option<String>,
    #[prost(uint64, optional, tag = "3")]
    pub quota_bytes: Option<u64>,
    #[prost(uint64, optional, tag = "5")]
    pub quota_objects: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct PropertySet {
    #[prost(bool, optional, tag = "1")]
    pub response: Option<bool>,
}

/// A request that only names a volume: InfoVolume and DeleteVolume.
#[derive(Clone, PartialEq, Message)]
pub struct VolumeName {
    #[prost(string, required, tag = "1")]
    pub volume: String,
}

#[derive(Clone, PartialEq, Message)]
pub struct VolumeFound {
    #[prost(message, optional, tag = "2")]
    pub info: Option<VolumeInfo>,
}

#[derive(Clone, PartialEq, Message)]
pub struct ListVolumes {
    #[prost(enumeration = "VolumeScope", required, tag = "1")]
    pub scope: i32,
    #[prost(string, optional, tag = "2")]
    pub user: Option<String>,
    #[prost(string, optional, tag = "3")]
    pub prefix: Option<String>,
    /// Last volume name on the previous page.
    #[prost(string, optional, tag = "4")]
    pub previous: Option<String>,
    #[prost(uint32, optional, tag = "5")]
    pub limit: Option<u32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum VolumeScope {
    Unspecified = 0,
    /// The requester's own volumes.
    Own = 1,
    /// The specified user's volumes.
    User = 2,
    Cluster = 3,
}

#[derive(Clone, PartialEq, Message)]
pub struct VolumesFound {
    #[prost(message, repeated, tag = "2")]
    pub volumes: Vec<VolumeInfo>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum BucketLayout {
    Unspecified = 0,
    /// Flat keys that clients treat as file paths.
    Legacy = 1,
    FileSystemOptimized = 2,
    /// Flat namespace: keys are not interpreted as file paths.
    ObjectStore = 3,
}

#[derive(Clone, PartialEq, Message)]
pub struct BucketInfo {
    #[prost(string, required, tag = "1")]
    pub volume: String,
    #[prost(string, required, tag = "2")]
    pub bucket: String,
    #[prost(message, repeated, tag = "3")]
    pub acls: Vec<AclInfo>,
    #[prost(bool, required, tag = "4")]
    pub is_versioned: bool,
    /// Storage type: 1 for `DISK`.
    #[prost(int32, required, tag = "5")]
    pub storage_type: i32,
    /// Milliseconds since the Unix epoch.
    #[prost(uint64, optional, tag = "6")]
    pub created: Option<u64>,
    #[prost(message, repeated, tag = "7")]
    pub metadata: Vec<KeyValue>,
    #[prost(message, optional, tag = "8")]
    pub encryption: Option<BucketEncryption>,
    #[prost(uint64, optional, tag = "9")]
    pub object_id: Option<u64>,
    #[prost(uint64, optional, tag = "10")]
    pub update_id: Option<u64>,
    #[prost(uint64, optional, tag = "11")]
    pub modified: Option<u64>,
    /// Volume and bucket that this bucket links to.
    #[prost(string, optional, tag = "12")]
    pub source_volume: Option<String>,
    #[prost(string, optional, tag = "13")]
    pub source_bucket: Option<String>,
    #[prost(uint64, optional, tag = "14")]
    pub used_bytes: Option<u64>,
    #[prost(int64, optional, tag = "15")]
    pub quota_bytes: Option<i64>,
    #[prost(int64, optional, tag = "16")]
    pub quota_objects: Option<i64>,
    #[prost(uint64, optional, tag = "17")]
    pub used_objects: Option<u64>,
    #[prost(enumeration = "BucketLayout", optional, tag = "18")]
    pub layout: Option<i32>,
    #[prost(string, optional, tag = "19")]
    pub owner: Option<String>,
    #[prost(message, optional, tag = "20")]
    pub replication: Option<DefaultReplication>,
}

/// Bucket-wide encryption using a key from Hadoop KMS.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct BucketEncryption {
    #[prost(string, required, tag = "1")]
    pub key: String,
}

/// Default replication for new files in a bucket.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct DefaultReplication {
    #[prost(message, optional, tag = "3")]
    pub erasure_coding: Option<ErasureCoding>,
}

#[derive(Clone, PartialEq, Message)]
pub struct CreateBucket {
    #[prost(message, required, tag = "1")]
    pub info: BucketInfo,
}

/// A request that only names a bucket: InfoBucket and DeleteBucket.
#[derive(Clone, PartialEq, Message)]
pub struct BucketName {
    #[prost(string, required, tag = "1")]
    pub volume: String,
    #[prost(string, required, tag = "2")]
    pub bucket: String,
}

#[derive(Clone, PartialEq, Message)]
pub struct BucketFound {
    #[prost(message, optional, tag = "2")]
    pub info: Option<BucketInfo>,
}

#[derive(Clone, PartialEq, Message)]
pub struct SetBucketProperty {
    #[prost(message, optional, tag = "1")]
    pub change: Option<BucketChange>,
}

#[derive(Clone, PartialEq, Message)]
pub struct BucketChange {
    #[prost(string, required, tag = "1")]
    pub volume: String,
    #[prost(string, required, tag = "2")]
    pub bucket: String,
    #[prost(bool, optional, tag = "5")]
    pub is_versioned: Option<bool>,
    #[prost(message, repeated, tag = "7")]
    pub metadata: Vec<KeyValue>,
    #[prost(uint64, optional, tag = "8")]
    pub quota_bytes: Option<u64>,
    #[prost(uint64, optional, tag = "9")]
    pub quota_objects: Option<u64>,
    #[prost(string, optional, tag = "10")]
    pub owner: Option<String>,
    #[prost(message, optional, tag = "11")]
    pub replication: Option<DefaultReplication>,
    #[prost(message, optional, tag = "12")]
    pub encryption: Option<BucketEncryption>,
}

#[derive(Clone, PartialEq, Message)]
pub struct ListBuckets {
    #[prost(string, required, tag = "1")]
    pub volume: String,
    /// Last bucket name on the previous page.
    #[prost(string, optional, tag = "2")]
    pub start: Option<String>,
    #[prost(string, optional, tag = "3")]
    pub prefix: Option<String>,
    #[prost(int32, optional, tag = "4")]
    pub limit: Option<i32>,
}

#[derive(Clone, PartialEq, Message)]
pub struct BucketsFound {
    #[prost(message, repeated, tag = "2")]
    pub buckets: Vec<BucketInfo>,
}

/// A volume, bucket, key or prefix to which an ACL belongs.
#[derive(Clone, PartialEq, Message)]
pub struct AclObject {
    #[prost(enumeration = "AclObjectKind", required, tag = "1")]
    pub kind: i32,
    #[prost(int32, required, tag = "2")]
    pub store: i32,
    /// `/volume/bucket/key`.
    #[prost(string, required, tag = "3")]
    pub path: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum AclObjectKind {
    Unspecified = 0,
    Volume = 1,
    Bucket = 2,
    Key = 3,
    Prefix = 4,
}

/// An ACL entry.
#[derive(Clone, PartialEq, Message)]
pub struct AclInfo {
    #[prost(enumeration = "AclGrantee", required, tag = "1")]
    pub grantee: i32,
    #[prost(string, required, tag = "2")]
    pub name: String,
    /// One bit for each right, see [`AclRight`].
    #[prost(bytes = "bytes", required, tag = "3")]
    pub rights: Bytes,
    #[prost(enumeration = "AclScope", required, tag = "4")]
    pub scope: i32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum AclGrantee {
    Unspecified = 0,
    User = 1,
    Group = 2,
    World = 3,
    Anonymous = 4,
    ClientIp = 5,
}

/// Position of a right's bit in [`AclInfo::rights`], counted from the lowest bit of the first byte.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum AclRight {
    Read = 0,
    Write = 1,
    Create = 2,
    List = 3,
    Delete = 4,
    ReadAcl = 5,
    WriteAcl = 6,
    All = 7,
    None = 8,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum AclScope {
    Access = 0,
    /// Inherited by new objects.
    Default = 1,
}

/// Request body of AddAcl and RemoveAcl.
#[derive(Clone, PartialEq, Message)]
pub struct ChangeAcl {
    #[prost(message, required, tag = "1")]
    pub object: AclObject,
    #[prost(message, required, tag = "2")]
    pub entry: AclInfo,
}

#[derive(Clone, PartialEq, Message)]
pub struct SetAcl {
    #[prost(message, required, tag = "1")]
    pub object: AclObject,
    #[prost(message, repeated, tag = "2")]
    pub entries: Vec<AclInfo>,
}

#[derive(Clone, PartialEq, Message)]
pub struct GetAcl {
    #[prost(message, required, tag = "1")]
    pub object: AclObject,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct AclChanged {
    #[prost(bool, required, tag = "1")]
    pub response: bool,
}

#[derive(Clone, PartialEq, Message)]
pub struct AclFound {
    #[prost(message, repeated, tag = "1")]
    pub entries: Vec<AclInfo>,
}

#[derive(Clone, PartialEq, Message)]
pub struct ServicesFound {
    #[prost(message, repeated, tag = "2")]
    pub services: Vec<ServiceInfo>,
    /// PEM certificate of the CA that issued the data port's certificate.
    #[prost(string, optional, tag = "3")]
    pub ca: Option<String>,
    #[prost(string, repeated, tag = "4")]
    pub cas: Vec<String>,
}

#[derive(Clone, PartialEq, Message)]
pub struct ServiceInfo {
    #[prost(enumeration = "NodeType", required, tag = "1")]
    pub kind: i32,
    #[prost(string, required, tag = "2")]
    pub host: String,
    #[prost(message, repeated, tag = "3")]
    pub ports: Vec<ServicePort>,
    #[prost(message, optional, tag = "4")]
    pub role: Option<OmRole>,
    /// OM version, from which clients choose their request types. Advertising version 3 minimizes
    /// the number of request types we have to implement.
    #[prost(int32, optional, tag = "5")]
    pub version: Option<i32>,
    /// Must be present, or `hdfs dfs -rm` fails in the client.
    #[prost(message, optional, tag = "6")]
    pub defaults: Option<ServerDefaults>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum NodeType {
    Unspecified = 0,
    Om = 1,
    Scm = 2,
    Datanode = 3,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct ServicePort {
    /// Port type: 1 for RPC, 2 for HTTP, 3 for HTTPS.
    #[prost(int32, required, tag = "1")]
    pub kind: i32,
    #[prost(uint32, required, tag = "2")]
    pub value: u32,
}

#[derive(Clone, PartialEq, Message)]
pub struct OmRole {
    #[prost(string, required, tag = "1")]
    pub node: String,
    #[prost(string, required, tag = "2")]
    pub role: String,
}

#[derive(Clone, PartialEq, Message)]
pub struct ServerDefaults {
    #[prost(string, optional, tag = "1")]
    pub key_provider: Option<String>,
}

#[derive(Clone, PartialEq, Message)]
pub struct GetDelegationToken {
    #[prost(string, required, tag = "1")]
    pub renewer: String,
}

#[derive(Clone, PartialEq, Message)]
pub struct DelegationToken {
    #[prost(message, optional, tag = "1")]
    pub token: Option<TokenProto>,
}

/// Response to GetDelegationToken. It wraps Hadoop's own response.
#[derive(Clone, PartialEq, Message)]
pub struct DelegationTokenFound {
    #[prost(message, optional, tag = "2")]
    pub response: Option<DelegationToken>,
}

/// Request body of RenewDelegationToken and CancelDelegationToken.
#[derive(Clone, PartialEq, Message)]
pub struct ChangeDelegationToken {
    #[prost(message, required, tag = "1")]
    pub token: TokenProto,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct RenewedUntil {
    /// Milliseconds since the Unix epoch.
    #[prost(uint64, required, tag = "1")]
    pub expires: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct DelegationTokenRenewed {
    #[prost(message, optional, tag = "2")]
    pub response: Option<RenewedUntil>,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct DelegationTokenCancelled {
    #[prost(message, optional, tag = "2")]
    pub response: Option<Empty>,
}

/// A message without fields.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Empty {}
