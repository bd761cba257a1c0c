//! OM requests and responses.

use prost::{Enumeration, Message, Oneof};

use super::files::{
    AllocateBlock, BlockAllocated, CommitKey, CreateFile, DeleteKeys, FileCreated, FileFound,
    KeyCreated, KeyFound, KeyRequest, KeysDeleted, KeysFound, LightKeysFound, LightStatusesFound,
    ListKeys, ListStatus, RenameKey, SetTimes, StatusFound, StatusesFound,
};
use super::namespace::{
    AclChanged, AclFound, BucketFound, BucketName, BucketsFound, ChangeAcl, ChangeDelegationToken,
    CreateBucket, CreateVolume, DelegationTokenCancelled, DelegationTokenFound,
    DelegationTokenRenewed, Empty, GetAcl, GetDelegationToken, ListBuckets, ListVolumes,
    PropertySet, ServicesFound, SetAcl, SetBucketProperty, SetVolumeProperty, VolumeFound,
    VolumeName, VolumesFound,
};

/// Name of the protocol in Hadoop RPC.
pub const PROTOCOL: &str = "org.apache.hadoop.ozone.om.protocol.OzoneManagerProtocol";
/// The protocol's only method.
pub const METHOD: &str = "submitRequest";

/// Commands that Trioxide supports. Others get [`Status::NotSupportedOperation`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum Command {
    Unknown = 0,
    CreateVolume = 11,
    SetVolumeProperty = 12,
    InfoVolume = 14,
    DeleteVolume = 15,
    ListVolume = 16,
    CreateBucket = 21,
    InfoBucket = 22,
    SetBucketProperty = 23,
    DeleteBucket = 24,
    ListBuckets = 25,
    CreateKey = 31,
    LookupKey = 32,
    RenameKey = 33,
    DeleteKey = 34,
    ListKeys = 35,
    CommitKey = 36,
    AllocateBlock = 37,
    DeleteKeys = 38,
    ServiceList = 51,
    GetDelegationToken = 61,
    RenewDelegationToken = 62,
    CancelDelegationToken = 63,
    GetFileStatus = 70,
    CreateDirectory = 71,
    CreateFile = 72,
    LookupFile = 73,
    ListStatus = 74,
    AddAcl = 75,
    RemoveAcl = 76,
    SetAcl = 77,
    GetAcl = 78,
    GetKeyInfo = 111,
    SetTimes = 120,
    ListKeysLight = 126,
    ListStatusLight = 129,
}

impl Command {
    /// Returns Ozone's name for the command.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Unknown => "Unknown",
            Self::CreateVolume => "CreateVolume",
            Self::SetVolumeProperty => "SetVolumeProperty",
            Self::InfoVolume => "InfoVolume",
            Self::DeleteVolume => "DeleteVolume",
            Self::ListVolume => "ListVolume",
            Self::CreateBucket => "CreateBucket",
            Self::InfoBucket => "InfoBucket",
            Self::SetBucketProperty => "SetBucketProperty",
            Self::DeleteBucket => "DeleteBucket",
            Self::ListBuckets => "ListBuckets",
            Self::CreateKey => "CreateKey",
            Self::LookupKey => "LookupKey",
            Self::RenameKey => "RenameKey",
            Self::DeleteKey => "DeleteKey",
            Self::ListKeys => "ListKeys",
            Self::CommitKey => "CommitKey",
            Self::AllocateBlock => "AllocateBlock",
            Self::DeleteKeys => "DeleteKeys",
            Self::ServiceList => "ServiceList",
            Self::GetDelegationToken => "GetDelegationToken",
            Self::RenewDelegationToken => "RenewDelegationToken",
            Self::CancelDelegationToken => "CancelDelegationToken",
            Self::GetFileStatus => "GetFileStatus",
            Self::CreateDirectory => "CreateDirectory",
            Self::CreateFile => "CreateFile",
            Self::LookupFile => "LookupFile",
            Self::ListStatus => "ListStatus",
            Self::AddAcl => "AddAcl",
            Self::RemoveAcl => "RemoveAcl",
            Self::SetAcl => "SetAcl",
            Self::GetAcl => "GetAcl",
            Self::GetKeyInfo => "GetKeyInfo",
            Self::SetTimes => "SetTimes",
            Self::ListKeysLight => "ListKeysLight",
            Self::ListStatusLight => "ListStatusLight",
        }
    }
}

#[derive(Clone, PartialEq, Message)]
pub struct Request {
    /// A [`Command`], or an unrecognized command number.
    #[prost(int32, required, tag = "1")]
    pub command: i32,
    #[prost(string, optional, tag = "2")]
    pub trace_id: Option<String>,
    #[prost(string, required, tag = "3")]
    pub client_id: String,
    #[prost(uint32, optional, tag = "5")]
    pub version: Option<u32>,
    #[prost(
        oneof = "RequestBody",
        tags = "11, 12, 14, 15, 16, 21, 22, 23, 24, 25, 31, 32, 33, 34, 35, 36, 37, 38, 51, 61, \
            62, 63, 70, 71, 72, 73, 74, 75, 76, 77, 78, 111, 120"
    )]
    pub body: Option<RequestBody>,
}

/// Command number of a [`Request`]. The gateway decodes only this field when it already knows that
/// it will reject the request.
#[derive(Clone, PartialEq, Message)]
pub struct CommandNumber {
    #[prost(int32, required, tag = "1")]
    pub command: i32,
}

#[derive(Clone, PartialEq, Oneof)]
pub enum RequestBody {
    #[prost(message, tag = "11")]
    CreateVolume(CreateVolume),
    #[prost(message, tag = "12")]
    SetVolumeProperty(SetVolumeProperty),
    #[prost(message, tag = "14")]
    InfoVolume(VolumeName),
    #[prost(message, tag = "15")]
    DeleteVolume(VolumeName),
    #[prost(message, tag = "16")]
    ListVolumes(ListVolumes),
    #[prost(message, tag = "21")]
    CreateBucket(CreateBucket),
    #[prost(message, tag = "22")]
    InfoBucket(BucketName),
    #[prost(message, tag = "23")]
    SetBucketProperty(SetBucketProperty),
    #[prost(message, tag = "24")]
    DeleteBucket(BucketName),
    #[prost(message, tag = "25")]
    ListBuckets(ListBuckets),
    #[prost(message, tag = "31")]
    CreateKey(KeyRequest),
    #[prost(message, tag = "32")]
    LookupKey(KeyRequest),
    #[prost(message, tag = "33")]
    RenameKey(RenameKey),
    #[prost(message, tag = "34")]
    DeleteKey(KeyRequest),
    /// Request body for both ListKeys and ListKeysLight.
    #[prost(message, tag = "35")]
    ListKeys(ListKeys),
    #[prost(message, tag = "36")]
    CommitKey(CommitKey),
    #[prost(message, tag = "37")]
    AllocateBlock(AllocateBlock),
    #[prost(message, tag = "38")]
    DeleteKeys(DeleteKeys),
    #[prost(message, tag = "51")]
    ServiceList(Empty),
    #[prost(message, tag = "61")]
    GetDelegationToken(GetDelegationToken),
    #[prost(message, tag = "62")]
    RenewDelegationToken(ChangeDelegationToken),
    #[prost(message, tag = "63")]
    CancelDelegationToken(ChangeDelegationToken),
    #[prost(message, tag = "70")]
    GetFileStatus(KeyRequest),
    #[prost(message, tag = "71")]
    CreateDirectory(KeyRequest),
    #[prost(message, tag = "72")]
    CreateFile(CreateFile),
    #[prost(message, tag = "73")]
    LookupFile(KeyRequest),
    /// Also the body of ListStatusLight.
    #[prost(message, tag = "74")]
    ListStatus(ListStatus),
    #[prost(message, tag = "75")]
    AddAcl(ChangeAcl),
    #[prost(message, tag = "76")]
    RemoveAcl(ChangeAcl),
    #[prost(message, tag = "77")]
    SetAcl(SetAcl),
    #[prost(message, tag = "78")]
    GetAcl(GetAcl),
    #[prost(message, tag = "111")]
    GetKeyInfo(KeyRequest),
    #[prost(message, tag = "120")]
    SetTimes(SetTimes),
}

#[derive(Clone, PartialEq, Message)]
pub struct Response {
    #[prost(int32, required, tag = "1")]
    pub command: i32,
    #[prost(string, optional, tag = "2")]
    pub trace_id: Option<String>,
    #[prost(bool, optional, tag = "3")]
    pub success: Option<bool>,
    #[prost(string, optional, tag = "4")]
    pub message: Option<String>,
    #[prost(enumeration = "Status", required, tag = "5")]
    pub status: i32,
    #[prost(
        oneof = "ResponseBody",
        tags = "11, 12, 14, 15, 16, 21, 22, 23, 24, 25, 31, 32, 33, 34, 35, 36, 37, 38, 51, 61, \
            62, 63, 70, 71, 72, 73, 74, 75, 76, 77, 78, 111, 120, 126, 129"
    )]
    pub body: Option<ResponseBody>,
}

#[derive(Clone, PartialEq, Oneof)]
pub enum ResponseBody {
    #[prost(message, tag = "11")]
    CreateVolume(Empty),
    #[prost(message, tag = "12")]
    SetVolumeProperty(PropertySet),
    #[prost(message, tag = "14")]
    InfoVolume(VolumeFound),
    #[prost(message, tag = "15")]
    DeleteVolume(Empty),
    #[prost(message, tag = "16")]
    ListVolumes(VolumesFound),
    #[prost(message, tag = "21")]
    CreateBucket(Empty),
    #[prost(message, tag = "22")]
    InfoBucket(BucketFound),
    #[prost(message, tag = "23")]
    SetBucketProperty(PropertySet),
    #[prost(message, tag = "24")]
    DeleteBucket(Empty),
    #[prost(message, tag = "25")]
    ListBuckets(BucketsFound),
    #[prost(message, tag = "31")]
    CreateKey(KeyCreated),
    #[prost(message, tag = "32")]
    LookupKey(KeyFound),
    #[prost(message, tag = "33")]
    RenameKey(Empty),
    #[prost(message, tag = "34")]
    DeleteKey(Empty),
    #[prost(message, tag = "35")]
    ListKeys(KeysFound),
    #[prost(message, tag = "36")]
    CommitKey(Empty),
    #[prost(message, tag = "37")]
    AllocateBlock(BlockAllocated),
    #[prost(message, tag = "38")]
    DeleteKeys(KeysDeleted),
    #[prost(message, tag = "51")]
    ServiceList(ServicesFound),
    #[prost(message, tag = "61")]
    GetDelegationToken(DelegationTokenFound),
    #[prost(message, tag = "62")]
    RenewDelegationToken(DelegationTokenRenewed),
    #[prost(message, tag = "63")]
    CancelDelegationToken(DelegationTokenCancelled),
    #[prost(message, tag = "70")]
    GetFileStatus(StatusFound),
    #[prost(message, tag = "71")]
    CreateDirectory(Empty),
    #[prost(message, tag = "72")]
    CreateFile(FileCreated),
    #[prost(message, tag = "73")]
    LookupFile(FileFound),
    #[prost(message, tag = "74")]
    ListStatus(StatusesFound),
    #[prost(message, tag = "75")]
    AddAcl(AclChanged),
    #[prost(message, tag = "76")]
    RemoveAcl(AclChanged),
    #[prost(message, tag = "77")]
    SetAcl(AclChanged),
    #[prost(message, tag = "78")]
    GetAcl(AclFound),
    #[prost(message, tag = "111")]
    GetKeyInfo(FileFound),
    #[prost(message, tag = "120")]
    SetTimes(Empty),
    #[prost(message, tag = "126")]
    ListKeysLight(LightKeysFound),
    #[prost(message, tag = "129")]
    ListStatusLight(LightStatusesFound),
}

/// Status codes that Trioxide returns. Limited to those defined in Ozone 1.4, because clients fail
/// to parse responses with an unknown status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum Status {
    Unspecified = 0,
    Ok = 1,
    VolumeNotFound = 3,
    VolumeNotEmpty = 4,
    VolumeAlreadyExists = 5,
    UserNotFound = 6,
    BucketNotFound = 8,
    BucketNotEmpty = 9,
    BucketAlreadyExists = 10,
    KeyAlreadyExists = 11,
    KeyNotFound = 12,
    InvalidKeyName = 13,
    InternalError = 15,
    KeyRenameError = 18,
    InvalidToken = 34,
    TokenExpired = 35,
    TokenErrorOther = 36,
    ScmInSafeMode = 38,
    InvalidRequest = 39,
    FileNotFound = 44,
    DirectoryNotFound = 45,
    FileAlreadyExists = 46,
    NotAFile = 47,
    PermissionDenied = 48,
    InvalidBucketName = 58,
    DirectoryAlreadyExists = 60,
    InvalidVolumeName = 61,
    PartialDelete = 62,
    NotSupportedOperation = 64,
    QuotaExceeded = 66,
    QuotaError = 67,
    DirectoryNotEmpty = 68,
}

impl Status {
    /// Returns Ozone's name for the status.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Unspecified => "UNSPECIFIED",
            Self::Ok => "OK",
            Self::VolumeNotFound => "VOLUME_NOT_FOUND",
            Self::VolumeNotEmpty => "VOLUME_NOT_EMPTY",
            Self::VolumeAlreadyExists => "VOLUME_ALREADY_EXISTS",
            Self::UserNotFound => "USER_NOT_FOUND",
            Self::BucketNotFound => "BUCKET_NOT_FOUND",
            Self::BucketNotEmpty => "BUCKET_NOT_EMPTY",
            Self::BucketAlreadyExists => "BUCKET_ALREADY_EXISTS",
            Self::KeyAlreadyExists => "KEY_ALREADY_EXISTS",
            Self::KeyNotFound => "KEY_NOT_FOUND",
            Self::InvalidKeyName => "INVALID_KEY_NAME",
            Self::InternalError => "INTERNAL_ERROR",
            Self::KeyRenameError => "KEY_RENAME_ERROR",
            Self::InvalidToken => "INVALID_TOKEN",
            Self::TokenExpired => "TOKEN_EXPIRED",
            Self::TokenErrorOther => "TOKEN_ERROR_OTHER",
            Self::ScmInSafeMode => "SCM_IN_SAFE_MODE",
            Self::InvalidRequest => "INVALID_REQUEST",
            Self::FileNotFound => "FILE_NOT_FOUND",
            Self::DirectoryNotFound => "DIRECTORY_NOT_FOUND",
            Self::FileAlreadyExists => "FILE_ALREADY_EXISTS",
            Self::NotAFile => "NOT_A_FILE",
            Self::PermissionDenied => "PERMISSION_DENIED",
            Self::InvalidBucketName => "INVALID_BUCKET_NAME",
            Self::DirectoryAlreadyExists => "DIRECTORY_ALREADY_EXISTS",
            Self::InvalidVolumeName => "INVALID_VOLUME_NAME",
            Self::PartialDelete => "PARTIAL_DELETE",
            Self::NotSupportedOperation => "NOT_SUPPORTED_OPERATION",
            Self::QuotaExceeded => "QUOTA_EXCEEDED",
            Self::QuotaError => "QUOTA_ERROR",
            Self::DirectoryNotEmpty => "DIRECTORY_NOT_EMPTY",
        }
    }
}
