//! Maps Apache Ozone's native ACLs to S3 permissions. Native ACLs can grant access, but never deny
//! it.
//!
//! Ozone checks rights on every level of the path to a key. Here, a right on the requested resource
//! is sufficient. S3 has a single permission for creating and for overwriting a key, so
//! `s3:PutObject` requires both CREATE and WRITE, on the bucket or on a prefix of the key. Reading,
//! changing or deleting an existing object requires the right on the object or on a prefix of its
//! key. If several prefixes of a key have an ACL, only the longest prefix counts.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};

use om_core::native_acl;
use om_core::rows::{
    BucketRow, CredentialHolder, NativeAcl, NativeEntry, NativeGrantee, NativeRights,
};
use om_policy::{Caller, Permission, PrincipalMatch};
use tables::{ReadTables, StorageFault};

use super::Identity;

/// Resource whose native ACL must grant a right.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RequiredRight {
    OnVolume(NativeRights),
    OnBucket(NativeRights),
    /// The bucket or the listed prefix.
    Listing,
    /// Requires rights on the bucket or the longest matching prefix. Rights from both ACLs are
    /// combined.
    OnPrefix(NativeRights),
    /// Requires rights on the object or the longest matching prefix. Rights from both ACLs are
    /// combined.
    OnObject(NativeRights),
}

/// Returns the native right that a permission requires, or `None` if native ACLs cannot grant the
/// permission, as with `s3:BypassGovernanceRetention`.
pub(super) fn required_right(permission: Permission) -> Option<RequiredRight> {
    use NativeRights as Right;
    use Permission as P;
    use RequiredRight::{Listing, OnBucket, OnObject, OnPrefix, OnVolume};
    Some(match permission {
        P::CreateBucket => OnVolume(Right::CREATE),
        P::ListAllMyBuckets => OnVolume(Right::LIST),
        P::ListBucket | P::ListBucketVersions | P::ListBucketMultipartUploads => Listing,
        P::DeleteBucket => OnBucket(Right::DELETE),
        P::GetBucketLocation
        | P::GetBucketVersioning
        | P::GetBucketCORS
        | P::GetBucketWebsite
        | P::GetBucketTagging
        | P::GetBucketNotification
        | P::GetBucketLogging
        | P::GetBucketRequestPayment
        | P::GetBucketObjectLockConfiguration
        | P::GetBucketAbac
        | P::GetLifecycleConfiguration
        | P::GetEncryptionConfiguration
        | P::GetReplicationConfiguration
        | P::GetAccelerateConfiguration
        | P::GetAnalyticsConfiguration
        | P::GetInventoryConfiguration
        | P::GetMetricsConfiguration
        | P::GetIntelligentTieringConfiguration
        | P::GetBucketMetadataTableConfiguration => OnBucket(Right::READ),
        P::PutBucketVersioning
        | P::PutBucketCORS
        | P::PutBucketWebsite
        | P::DeleteBucketWebsite
        | P::PutBucketTagging
        | P::PutBucketNotification
        | P::PutBucketLogging
        | P::PutBucketRequestPayment
        | P::PutBucketObjectLockConfiguration
        | P::PutLifecycleConfiguration
        | P::PutEncryptionConfiguration
        | P::PutAccelerateConfiguration => OnBucket(Right::WRITE),
        P::GetBucketAcl
        | P::GetBucketPolicy
        | P::GetBucketPolicyStatus
        | P::GetBucketPublicAccessBlock
        | P::GetBucketOwnershipControls => OnBucket(Right::READ_ACL),
        P::PutBucketAcl
        | P::PutBucketPolicy
        | P::DeleteBucketPolicy
        | P::PutBucketPublicAccessBlock
        | P::PutBucketOwnershipControls => OnBucket(Right::WRITE_ACL),
        P::PutObject | P::AbortMultipartUpload | P::ListMultipartUploadParts => {
            OnPrefix(Right::CREATE.and(Right::WRITE))
        }
        P::GetObject
        | P::GetObjectVersion
        | P::GetObjectTagging
        | P::GetObjectVersionTagging
        | P::GetObjectAttributes
        | P::GetObjectVersionAttributes
        | P::GetObjectRetention
        | P::GetObjectLegalHold
        | P::GetObjectTorrent
        | P::GetObjectVersionTorrent => OnObject(Right::READ),
        P::PutObjectTagging
        | P::PutObjectVersionTagging
        | P::DeleteObjectTagging
        | P::DeleteObjectVersionTagging
        | P::PutObjectRetention
        | P::PutObjectLegalHold => OnObject(Right::WRITE),
        P::DeleteObject | P::DeleteObjectVersion => OnObject(Right::DELETE),
        P::GetObjectAcl | P::GetObjectVersionAcl => OnObject(Right::READ_ACL),
        P::PutObjectAcl | P::PutObjectVersionAcl => OnObject(Right::WRITE_ACL),
        _ => return None,
    })
}

/// Native ACLs on a bucket and its prefixes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct NativeAcls {
    pub(super) bucket: NativeAcl,
    prefixes: BTreeMap<Vec<u8>, NativeAcl>,
}

impl NativeAcls {
    pub(super) fn load(
        tables: &dyn ReadTables,
        bucket: &BucketRow,
    ) -> Result<Option<Self>, StorageFault> {
        if bucket.native_acls.is_none() {
            return Ok(None);
        }
        let mut prefixes = native_acl::of_prefixes(tables, bucket.id)?;
        let bucket = prefixes.remove([].as_slice()).unwrap_or_default();
        Ok(Some(Self { bucket, prefixes }))
    }

    pub(super) fn acls(&self) -> impl Iterator<Item = &NativeAcl> {
        std::iter::once(&self.bucket).chain(self.prefixes.values())
    }

    /// Returns whether any prefix strictly below `directory` has its own ACL.
    pub(super) fn has_within(&self, directory: &str) -> bool {
        let range = (Excluded(directory.as_bytes()), Unbounded);
        let next = self.prefixes.range::<[u8], _>(range).next();
        next.is_some_and(|(prefix, _)| prefix.starts_with(directory.as_bytes()))
    }

    /// Returns the ACL on the longest prefix that matches `key`. `key` may be an object key or a
    /// listing prefix.
    pub(super) fn above(&self, key: &str) -> Option<&NativeAcl> {
        let key = key.as_bytes();
        let mut end = key.len();
        loop {
            // If `nearest` is not a prefix of `key`, continue with the common prefix of the two.
            // Any prefix of `key` that has an ACL is at most that long.
            let (nearest, acl) =
                self.prefixes.range::<[u8], _>((Unbounded, Included(&key[..end]))).next_back()?;
            if key.starts_with(nearest) {
                return Some(acl);
            }
            end = nearest.iter().zip(key).take_while(|(one, other)| one == other).count();
        }
    }
}

/// Returns how specifically an ACL entry matches the caller, or `None` if it does not match.
fn match_entry(
    entry: &NativeEntry,
    identity: &Identity,
    caller: &Caller,
    ignores_public: bool,
) -> Option<PrincipalMatch> {
    match &entry.grantee {
        NativeGrantee::User(grantee) => match grantee.holder {
            // An entry for an account applies to its users only if their own policies allow the
            // action, too.
            CredentialHolder::Root => {
                (identity.user_id() == Some(&grantee.account)).then_some(PrincipalMatch::Account)
            }
            CredentialHolder::User { .. } | CredentialHolder::Role { .. } => identity
                .is_holder(&grantee.account, &grantee.holder)
                .then_some(PrincipalMatch::Exact),
        },
        NativeGrantee::Group { account, id, .. } => match identity {
            Identity::Member(member)
                if member.account.id == *account && member.policies.groups.contains(id) =>
            {
                Some(PrincipalMatch::Role)
            }
            _ => None,
        },
        NativeGrantee::World | NativeGrantee::Anonymous if ignores_public => None,
        NativeGrantee::World => caller.account().map(|_| PrincipalMatch::Everyone),
        NativeGrantee::Anonymous => Some(PrincipalMatch::Everyone),
    }
}

/// Returns how specifically the ACLs match the caller, or `None` if together they do not grant all
/// `needed` rights.
pub(super) fn match_native_acls<'a>(
    acls: impl Iterator<Item = &'a NativeAcl> + Clone,
    identity: &Identity,
    caller: &Caller,
    needed: NativeRights,
    ignores_public: bool,
) -> Option<PrincipalMatch> {
    // Public grants apply only to clients. A service must be named explicitly in a policy.
    if matches!(caller, Caller::Service(_)) {
        return None;
    }
    let mut rights = NativeRights::NONE;
    // Start with the entries that name the caller itself: session policies and boundaries do not
    // limit the rights that these entries grant.
    for level in [
        PrincipalMatch::Exact,
        PrincipalMatch::Role,
        PrincipalMatch::Everyone,
        PrincipalMatch::Account,
    ] {
        for entry in acls.clone().flat_map(|acl| &acl.entries) {
            if match_entry(entry, identity, caller, ignores_public) == Some(level) {
                rights = rights.and(entry.rights);
            }
        }
        if rights.includes(needed) {
            return Some(level);
        }
    }
    None
}
