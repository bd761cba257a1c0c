//! Maps bucket settings to the S3 permissions that they require, and S3 permissions to the ACL
//! permissions that grant them.

use bucket_config::ConfigKind;
use om_policy::Permission;
use types::AclPermission;

/// Returns the permission required to read this kind of configuration.
pub fn permission_to_get(kind: ConfigKind) -> Permission {
    match kind {
        ConfigKind::Cors => Permission::GetBucketCORS,
        ConfigKind::Lifecycle => Permission::GetLifecycleConfiguration,
        ConfigKind::Encryption => Permission::GetEncryptionConfiguration,
        ConfigKind::Website => Permission::GetBucketWebsite,
        ConfigKind::Notification => Permission::GetBucketNotification,
        ConfigKind::Logging => Permission::GetBucketLogging,
        ConfigKind::Tagging => Permission::GetBucketTagging,
        ConfigKind::RequestPayment => Permission::GetBucketRequestPayment,
        ConfigKind::PublicAccessBlock => Permission::GetBucketPublicAccessBlock,
        ConfigKind::OwnershipControls => Permission::GetBucketOwnershipControls,
        ConfigKind::Acceleration => Permission::GetAccelerateConfiguration,
        ConfigKind::Replication => Permission::GetReplicationConfiguration,
        ConfigKind::Analytics => Permission::GetAnalyticsConfiguration,
        ConfigKind::Inventory => Permission::GetInventoryConfiguration,
        ConfigKind::Metrics => Permission::GetMetricsConfiguration,
        ConfigKind::IntelligentTiering => Permission::GetIntelligentTieringConfiguration,
        ConfigKind::Metadata => Permission::GetBucketMetadataTableConfiguration,
        ConfigKind::AttributeAccess => Permission::GetBucketAbac,
        ConfigKind::Policy => Permission::GetBucketPolicy,
        ConfigKind::Acl => Permission::GetBucketAcl,
        ConfigKind::PolicyStatus => Permission::GetBucketPolicyStatus,
    }
}

/// Returns the permission required to set this kind of configuration.
pub fn permission_to_put(kind: ConfigKind) -> Permission {
    match kind {
        ConfigKind::Cors => Permission::PutBucketCORS,
        ConfigKind::Lifecycle => Permission::PutLifecycleConfiguration,
        ConfigKind::Encryption => Permission::PutEncryptionConfiguration,
        ConfigKind::Website => Permission::PutBucketWebsite,
        ConfigKind::Notification => Permission::PutBucketNotification,
        ConfigKind::Logging => Permission::PutBucketLogging,
        ConfigKind::Tagging => Permission::PutBucketTagging,
        ConfigKind::RequestPayment => Permission::PutBucketRequestPayment,
        ConfigKind::PublicAccessBlock => Permission::PutBucketPublicAccessBlock,
        ConfigKind::OwnershipControls => Permission::PutBucketOwnershipControls,
        ConfigKind::Acceleration => Permission::PutAccelerateConfiguration,
        ConfigKind::Replication => Permission::PutReplicationConfiguration,
        ConfigKind::Analytics => Permission::PutAnalyticsConfiguration,
        ConfigKind::Inventory => Permission::PutInventoryConfiguration,
        ConfigKind::Metrics => Permission::PutMetricsConfiguration,
        ConfigKind::IntelligentTiering => Permission::PutIntelligentTieringConfiguration,
        ConfigKind::Metadata => Permission::CreateBucketMetadataTableConfiguration,
        ConfigKind::AttributeAccess => Permission::PutBucketAbac,
        ConfigKind::Acl => Permission::PutBucketAcl,
        // The policy status is derived from the policy and cannot be set separately.
        ConfigKind::Policy | ConfigKind::PolicyStatus => Permission::PutBucketPolicy,
    }
}

/// Returns the permission required to delete this kind of configuration. Most kinds have no delete
/// permission and use the put permission instead.
pub fn permission_to_delete(kind: ConfigKind) -> Permission {
    match kind {
        ConfigKind::Website => Permission::DeleteBucketWebsite,
        ConfigKind::Policy => Permission::DeleteBucketPolicy,
        ConfigKind::Metadata => Permission::DeleteBucketMetadataTableConfiguration,
        _ => permission_to_put(kind),
    }
}

/// The ACL that can grant an S3 permission, and the ACL permission that it must contain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RequiredAclPermission {
    OnBucket(AclPermission),
    OnObject(AclPermission),
}

/// Returns the ACL permission that grants an S3 permission, as documented by S3. Most permissions
/// cannot be granted by an ACL.
pub(super) fn required_acl_permission(permission: Permission) -> Option<RequiredAclPermission> {
    use AclPermission::{Read, ReadAcp, Write, WriteAcp};
    use RequiredAclPermission::{OnBucket, OnObject};
    Some(match permission {
        Permission::ListBucket
        | Permission::ListBucketVersions
        | Permission::ListBucketMultipartUploads => OnBucket(Read),
        Permission::PutObject | Permission::DeleteObject => OnBucket(Write),
        Permission::GetBucketAcl => OnBucket(ReadAcp),
        Permission::PutBucketAcl => OnBucket(WriteAcp),
        Permission::GetObject
        | Permission::GetObjectVersion
        | Permission::GetObjectAttributes
        | Permission::GetObjectVersionAttributes
        | Permission::GetObjectTorrent
        | Permission::GetObjectVersionTorrent => OnObject(Read),
        Permission::GetObjectAcl | Permission::GetObjectVersionAcl => OnObject(ReadAcp),
        Permission::PutObjectAcl | Permission::PutObjectVersionAcl => OnObject(WriteAcp),
        _ => return None,
    })
}
