//! RPC interface of the Ozone Manager (OM), which manages the namespace.
//!
//! Every request on behalf of a client contains its [`Requester`]. On each call, the OM checks that
//! the access key is still valid and authorizes the request. The OM's state machine evaluates the
//! conditions of writes, such as `If-Match`.

mod accounts;
mod acls;
mod admin;
mod bucket_configs;
mod buckets;
mod changes;
mod context;
mod copies;
mod deletes;
mod desired_identities;
mod encryption;
mod events;
mod followers;
mod iam;
mod identity;
mod keys;
mod listing;
mod moves;
mod services;
mod shared;
mod uploads;
mod volumes;

pub use accounts::{
    AccountRejected, CreateAccount, CreatedAccount, DeleteAccount, GetAccountBlock,
    SetAccountBlock, UpdateAccount,
};
pub use acls::{AclInfo, AclRejected, AclSet, AclTarget, GetAcl, GrantInfo, GranteeInfo, SetAcl};
pub use admin::{
    BackgroundStatus, Explain, Explanation, OmOverview, TransferLeadership, TransferRejected,
};
pub use bucket_configs::{
    BucketConfig, GetBucketConfig, GetLoggedBuckets, GetServingSettings, LoggedBucket,
    LoggedBuckets, ServingSettings, ServingSettingsRejected, SetBucketConfig,
    SetBucketConfigRejected,
};
pub use buckets::{
    BucketInfo, BucketPage, BucketPurpose, BucketRejected, CreateBucket, CreateBucketRejected,
    DeleteBucket, DeleteBucketRejected, GetBucket, ListBuckets, SetBucketLock,
    SetBucketLockRejected, SetVersioning, SetVersioningRejected,
};
pub use changes::{AppendKey, AppendRejected, RenameKey, RenameRejected};
pub use context::RequestContext;
pub use copies::{CopyKey, CopyRejected, KeyCopied};
pub use deletes::{DeleteKey, DeleteKeyRejected, DeleteKeys};
pub use desired_identities::{DesiredUser, EnsureIdentities, EnsureIdentitiesRejected};
pub use encryption::{
    ChangeKmsKey, CreateKmsKey, DataKey, DecryptionParameters, EncryptionInfo,
    EncryptionParameters, EncryptionRejected, EncryptionScheme, KmsKeyChange, KmsKeyInfo,
    KmsRejected, ListKmsKeys, RequestedEncryption,
};
pub use events::{DeadEvent, DestinationState, GetUndelivered, Undelivered};
pub use followers::{ChangePage, FollowerRejected, ListChanges, ReadSnapshot, SnapshotPage};
pub use iam::{IamCall, IamRejected, IamService};
pub use identity::{
    CreateSecret, DisplayUser, EnsureUser, EnsureUserRejected, IssuedSecret, KeyPair, ListUsers,
    Requester, RevokeSecret, SecretKey, SecretRejected, SignatureV2, SignatureV2Rejected, SignerV2,
    SigningKey, SigningKeyRejected, SigningKeyRequest, UserInfo,
};
pub use keys::{
    AbandonKey, AllocateBlocks, AllocateRejected, BlockPiece, BlockSelection, CommitKey,
    CommitRejected, InlineWrite, KeyCommitted, LifecycleEnd, LookupKey, LookupPurpose,
    LookupRejected, ObjectInfo, ObjectRead, OpenKey, OpenKeyRejected, OpenedKey, PartInfo,
    UpdateVersion, UpdateVersionRejected, VersionChange, VersionUpdated, WriteSession,
};
pub use listing::{
    KeyPage, KeySummary, ListEntry, ListKeys, ListVersions, MarkerSummary, VersionEntry,
    VersionPage,
};
pub use moves::{FinishMove, LocateMove, MoveOffer, MovePieces, MoveRejected, MoveWork};
pub use services::{ServiceInfo, ServiceKind, ServicePort};
pub use shared::Shared;
pub use uploads::{
    AbortUpload, AbortUploadRejected, CommitPart, CommitPartRejected, CompleteUpload,
    CompleteUploadRejected, CopyPart, CopyPartRejected, CreateUpload, CreateUploadRejected,
    ListParts, ListUploads, OpenPart, OpenPartRejected, PartCommitted, PartPage, PartSummary,
    UploadCreated, UploadInfo, UploadPage, UploadRejected, UploadSummary,
};
pub use volumes::{
    CreateVolume, DeleteVolume, GetVolume, ListVolumeBuckets, ListVolumes, SetBucketQuota,
    SetVolume, VolumeInfo, VolumePage, VolumeRejected,
};

/// Types that the OM also stores.
pub use om_types::{
    AccessKeyId, AccountResource, AppendBase, AuthType, BucketItem, BucketLayout, ByteRange,
    ClockJump, CommittedBlock, CompletedPart, ConfigChange, CopyAttributes, DeletedKey, Denied,
    DesiredGroup, DesiredPolicies, DesiredRole, InvalidLogTarget, ItemId, KeyCheck, KeyDeletion,
    KeyItem, KeyPlace, KmsEncryption, KmsKeyId, ListStart, NamedPolicy, NamespaceChange,
    NamespaceItem, ObjectAttributes, ObjectChecksum, PathConflict, PendingIdentity, Quota,
    QuotaExceeded, QuotaScope, QuotaUnit, ReadConditions, SystemHeader, Usage, UserId,
    VersionStart, Versioning, VolumeItem, WriteCondition,
};

use rpc::Never;
use types::RaftStatus;

rpc::service! {
    /// The namespace. Every member serves `roles` and `list_services`. The leader serves all other
    /// calls, and its reads are linearizable.
    pub trait Om = 1, client OmClient, server OmServer {
        /// Returns the SigV4 signing key of an access key for one day. The secret itself never
        /// leaves the OM.
        1 signing_key(SigningKeyRequest) -> SigningKey,
            rejects SigningKeyRejected, from [Gateway, Admin];
        /// Verifies an AWS Signature Version 2. Gateways that accept such signatures make this call
        /// for every request that has one.
        2 verify_v2(SignatureV2) -> SignerV2, rejects SignatureV2Rejected, from [Gateway];

        10 create_bucket(CreateBucket) -> BucketInfo, rejects CreateBucketRejected, from [Gateway];
        11 delete_bucket(DeleteBucket) -> (), rejects DeleteBucketRejected, from [Gateway];
        12 get_bucket(GetBucket) -> BucketInfo, rejects BucketRejected, from [Gateway];
        13 list_buckets(ListBuckets) -> BucketPage, rejects Denied, from [Gateway];
        14 set_versioning(SetVersioning) -> (), rejects SetVersioningRejected, from [Gateway];
        15 set_bucket_lock(SetBucketLock) -> (), rejects SetBucketLockRejected, from [Gateway];

        /// Returns one of the bucket's settings.
        16 get_bucket_config(GetBucketConfig) -> BucketConfig,
            rejects BucketRejected, from [Gateway];
        17 set_bucket_config(SetBucketConfig) -> (),
            rejects SetBucketConfigRejected, from [Gateway];
        /// Returns the settings that the gateway itself applies when it serves the bucket.
        18 serving_settings(GetServingSettings) -> ServingSettings,
            rejects ServingSettingsRejected, from [Gateway];
        /// Returns the buckets with access logging enabled. Gateways poll this list every few
        /// seconds, so that they do not have to ask the OM for each request.
        19 logged_buckets(GetLoggedBuckets) -> LoggedBuckets, rejects Never, from [Gateway];

        /// Authorizes a write and allocates its first blocks. The allocation may not be durable yet
        /// when the call returns. It becomes durable with the commit, which follows it in the log.
        20 open_key(OpenKey) -> OpenedKey, rejects OpenKeyRejected, from [Gateway];
        /// Allocates more blocks for a write in progress, or replacements for blocks that could not
        /// be written.
        21 allocate_blocks(AllocateBlocks) -> Vec<types::BlockLocation>,
            rejects AllocateRejected, from [Gateway];
        /// Makes the object visible, if its conditions hold. The object is durable when the call
        /// returns.
        22 commit_key(CommitKey) -> KeyCommitted, rejects CommitRejected, from [Gateway];
        /// Abandons a write, so that its blocks can be freed before the session expires.
        23 abandon_key(AbandonKey) -> (), rejects Never, from [Gateway];
        /// Authorizes a read and returns the locations of the bytes.
        24 lookup_key(LookupKey) -> ObjectRead, rejects LookupRejected, from [Gateway];
        25 delete_key(DeleteKey) -> DeletedKey, rejects DeleteKeyRejected, from [Gateway];
        /// Deletes each key independently, in a single log entry. Results are in request order.
        26 delete_keys(DeleteKeys) -> Vec<Result<DeletedKey, DeleteKeyRejected>>,
            rejects BucketRejected, from [Gateway];
        /// Creates an object that shares the blocks of its source. No bytes are copied.
        27 copy_key(CopyKey) -> KeyCopied, rejects CopyRejected, from [Gateway];
        /// Returns one page of current keys, from a single snapshot of the namespace.
        28 list_keys(ListKeys) -> KeyPage, rejects BucketRejected, from [Gateway];
        /// Returns one page of all versions, from a single snapshot of the namespace.
        29 list_versions(ListVersions) -> VersionPage, rejects BucketRejected, from [Gateway];
        /// Renames an object. No bytes are copied.
        31 rename_key(RenameKey) -> KeyCommitted, rejects RenameRejected, from [Gateway];
        /// Appends the bytes written in a session to an existing object. They are durable when the
        /// call returns.
        32 append_key(AppendKey) -> KeyCommitted, rejects AppendRejected, from [Gateway];
        30 update_version(UpdateVersion) -> VersionUpdated,
            rejects UpdateVersionRejected, from [Gateway];
        33 get_acl(GetAcl) -> AclInfo, rejects AclRejected, from [Gateway];
        34 set_acl(SetAcl) -> AclSet, rejects AclRejected, from [Gateway];

        40 create_upload(CreateUpload) -> UploadCreated,
            rejects CreateUploadRejected, from [Gateway];
        41 open_part(OpenPart) -> OpenedKey, rejects OpenPartRejected, from [Gateway];
        42 commit_part(CommitPart) -> PartCommitted, rejects CommitPartRejected, from [Gateway];
        /// Creates a part that shares the blocks of its source. No bytes are copied.
        43 copy_part(CopyPart) -> PartCommitted, rejects CopyPartRejected, from [Gateway];
        44 list_parts(ListParts) -> PartPage, rejects UploadRejected, from [Gateway];
        45 complete_upload(CompleteUpload) -> KeyCommitted,
            rejects CompleteUploadRejected, from [Gateway];
        46 abort_upload(AbortUpload) -> (), rejects AbortUploadRejected, from [Gateway];
        47 list_uploads(ListUploads) -> UploadPage, rejects BucketRejected, from [Gateway];

        /// Hands the gateway an object to copy to another storage class. The offer is empty if no
        /// transition is pending.
        50 take_move(()) -> MoveOffer, rejects MoveRejected, from [Gateway];
        /// Returns the block locations for the next range to copy.
        51 locate_move(LocateMove) -> MovePieces, rejects MoveRejected, from [Gateway];
        /// Switches the object over to the copied blocks. The change is durable when the call
        /// returns.
        52 finish_move(FinishMove) -> (), rejects MoveRejected, from [Gateway];

        /// Creates a secret access key for the requester, or for another user if the requester is
        /// an administrator. The secret is returned only once.
        60 create_secret(CreateSecret) -> IssuedSecret,
            rejects SecretRejected, from [Gateway, Admin];
        61 revoke_secret(RevokeSecret) -> (), rejects SecretRejected, from [Gateway, Admin];
        62 list_users(ListUsers) -> Vec<UserInfo>, rejects SecretRejected, from [Gateway, Admin];
        /// Checks that the requester is a cluster administrator. The server's admin endpoint calls
        /// this before executing a request.
        64 authorize_admin(Requester) -> (), rejects Denied, from [Gateway, Admin];
        /// Creates an account while the cluster is running.
        76 create_account(CreateAccount) -> CreatedAccount,
            rejects AccountRejected, from [Gateway, Admin];
        77 update_account(UpdateAccount) -> UserInfo,
            rejects AccountRejected, from [Gateway, Admin];
        78 delete_account(DeleteAccount) -> (), rejects AccountRejected, from [Gateway, Admin];
        /// Creates or updates an account from the configuration. The call is idempotent.
        63 ensure_user(EnsureUser) -> UserInfo, rejects EnsureUserRejected, from [Admin];
        /// Creates or updates an account's identities to match the configuration. Returns the
        /// number of changes.
        69 ensure_identities(EnsureIdentities) -> u32,
            rejects EnsureIdentitiesRejected, from [Admin];

        /// Returns the account-level public access block.
        67 get_account_block(GetAccountBlock) -> Option<bucket_config::PublicAccessBlock>,
            rejects Denied, from [Gateway];
        68 set_account_block(SetAccountBlock) -> (), rejects Denied, from [Gateway];

        /// Executes an IAM or STS call.
        65 iam(IamCall) -> types::IamValue, rejects IamRejected, from [Gateway, Admin];
        /// Explains why a request was denied. Only recent denials by the current leader are
        /// available.
        66 explain(Explain) -> Option<Explanation>, rejects Denied, from [Gateway, Admin];

        /// Creates a key in the built-in KMS. The server also calls this at every startup for the
        /// keys in its configuration, which may already exist.
        70 create_kms_key(CreateKmsKey) -> KmsKeyInfo, rejects KmsRejected, from [Gateway, Admin];
        71 list_kms_keys(ListKmsKeys) -> Vec<KmsKeyInfo>,
            rejects KmsRejected, from [Gateway, Admin];
        72 change_kms_key(ChangeKmsKey) -> KmsKeyInfo, rejects KmsRejected, from [Gateway, Admin];

        /// Returns undelivered events. Optionally, requeues dead-lettered events.
        75 undelivered(GetUndelivered) -> Undelivered, rejects Denied, from [Gateway, Admin];

        80 overview(()) -> OmOverview, rejects Never, from [Admin];
        81 roles(()) -> RaftStatus, rejects Never, from [Admin];
        82 transfer_leadership(TransferLeadership) -> (), rejects TransferRejected, from [Admin];
        /// Confirms that the leader's clock is correct after a jump.
        83 confirm_clock(()) -> (), rejects Never, from [Admin];

        100 create_volume(CreateVolume) -> VolumeInfo,
            rejects VolumeRejected, from [Gateway, Admin];
        101 get_volume(GetVolume) -> VolumeInfo, rejects VolumeRejected, from [Gateway, Admin];
        102 list_volumes(ListVolumes) -> VolumePage, rejects VolumeRejected, from [Gateway, Admin];
        103 delete_volume(DeleteVolume) -> (), rejects VolumeRejected, from [Gateway, Admin];
        104 set_volume(SetVolume) -> VolumeInfo, rejects VolumeRejected, from [Gateway, Admin];
        105 set_bucket_quota(SetBucketQuota) -> BucketInfo,
            rejects VolumeRejected, from [Gateway, Admin];
        106 list_volume_buckets(ListVolumeBuckets) -> BucketPage,
            rejects VolumeRejected, from [Gateway, Admin];

        /// Returns all live processes of the cluster.
        110 list_services(()) -> Vec<ServiceInfo>, rejects Never, from [Gateway, Admin];
        /// Returns the changes to volumes, buckets and keys after a log index. Each member keeps
        /// only the latest changes in memory, and loses them when it restarts.
        111 list_changes(ListChanges) -> ChangePage,
            rejects FollowerRejected, from [Gateway, Admin];
        /// Returns a page of a consistent snapshot of all volumes, buckets and keys.
        112 read_snapshot(ReadSnapshot) -> SnapshotPage,
            rejects FollowerRejected, from [Gateway, Admin];
    }
}
