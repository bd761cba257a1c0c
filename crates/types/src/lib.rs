//! Types shared by all packages: IDs, names, times, blocks and checksums.
//!
//! Every value of these types is valid: it is checked when it is parsed, and later code does not
//! check it again. Each type has a single encoding, CBOR with numbered fields, which is used on the
//! wire, in the Raft log and in table rows. Field numbers are never reused, decoders skip unknown
//! fields, and a new field is an `Option` or has a default.

mod acl;
mod address;
mod block;
mod checksum;
mod condition;
mod iam;
mod ids;
mod lock;
mod names;
mod network;
mod raft;
pub mod sealed;
mod time;

pub use acl::{
    Acl, AclGroup, AclPermission, AclRequest, CannedAcl, Grant, GrantRequest, Grantee, GranteeName,
};
pub use address::{BucketAddress, BucketPath};
pub use block::{BlockId, BlockLocation, Endpoint, InlineData, Replica, Replication};
pub use checksum::{
    Checksum, ChecksumAlgorithm, ChecksumType, ETag, InvalidChecksum, Md5, RangeSource,
};
pub use condition::Precondition;
pub use iam::{IamError, IamErrorCode, IamValue};
pub use ids::{
    BucketId, ClusterId, ContainerId, DatanodeId, GroupId, LogIndex, MemberId, ObjectId,
    PartNumber, PipelineId, ReplicaId, RequestId, UploadId, VersionId,
};
pub use lock::{
    BucketLock, Bypass, DefaultRetention, ObjectLock, Retention, RetentionMode, RetentionPeriod,
};
pub use names::{BucketName, InvalidName, ObjectKey, VolumeName};
pub use network::Network;
pub use raft::{RaftMember, RaftRole, RaftStatus};
pub use sealed::{Salt, SealedStream};
pub use time::{Millis, SteadyTime, Timestamp};
