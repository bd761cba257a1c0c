//! Code shared by all calls: proposal ids, retries and authorization.

use std::future::Future;
use std::sync::Arc;

use om_access::{AdminAction, Denied, Identity, RequestProperties, identify};
use om_api as api;
use om_core::rows::{BucketRow, UserId};
use om_core::{namespace, native_acl};
use rpc::{CallContext, CallError};
use tables::{ReadTables, StorageFault};
use types::{BucketPath, RequestId, Timestamp};

use super::OmService;
use crate::convert::IntoCore;
pub(super) use crate::log::{ReadError, call_error};
use crate::row_cache::Cacheable;

/// Type of a proposal. One client request can cause several calls with the same request id. The
/// type distinguishes their proposals, so that each one gets its own reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Kind {
    CreateBucket = 1,
    DeleteBucket,
    Commit,
    Close,
    Delete,
    DeleteMany,
    Copy,
    CreateUpload,
    CommitPart,
    CopyPart,
    Complete,
    Abort,
    CreateSecret,
    RevokeSecret,
    EnsureUser,
    SetVersioning,
    SetBucketLock,
    UpdateVersion,
    Rename,
    Append,
    SetConfig,
    CreateKmsKey,
    ChangeKmsKey,
    SetAcl,
    Iam,
    Move,
    SetAccountBlock,
    RenewToken,
    CancelToken,
    NativeAcl,
    CreateAccount,
    UpdateAccount,
    DeleteAccount,
    CreateVolume,
    DeleteVolume,
    SetVolume,
    SetBucketQuota,
}

pub(super) fn proposal_id(cx: &CallContext, kind: Kind) -> Option<RequestId> {
    proposal_id_for_attempt(cx, kind, 0)
}

/// Returns a per-attempt proposal id, so that a reauthorized retry is not deduplicated against an
/// earlier attempt.
pub(super) fn proposal_id_for_attempt(
    cx: &CallContext,
    kind: Kind,
    attempt: u8,
) -> Option<RequestId> {
    // Multiplying by an odd number keeps distinct values distinct, and spreads them over all bits.
    const SPREAD: u128 = 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835;
    let which = u128::from(attempt) << 8 | kind as u128;
    Some(RequestId::from_u128(cx.request_id.to_u128() ^ SPREAD.wrapping_mul(which)))
}

/// Maximum number of attempts. Only deliberately induced conflicts should hit this limit.
const MAX_ATTEMPTS: u8 = 16;

/// Authorizes a command against the current state and proposes it. Retries if the state has changed
/// by the time the command is applied.
pub(super) async fn retry_on_conflict<T, R, F>(
    changed: R,
    mut attempt: impl FnMut(u8) -> F,
) -> Result<T, CallError<R>>
where
    R: PartialEq,
    F: Future<Output = Result<T, CallError<R>>>,
{
    for number in 0..MAX_ATTEMPTS {
        match attempt(number).await {
            Err(CallError::Rejected(rejected)) if rejected == changed => {}
            result => return result,
        }
    }
    Err(CallError::Rejected(changed))
}

/// A rejection type with a variant for unauthorized calls.
pub(super) trait Refusal {
    fn denied(denied: api::Denied) -> Self;
}

/// A rejection type for calls that affect a bucket.
pub(super) trait BucketRefusal: Refusal {
    fn no_such_bucket() -> Self;
}

macro_rules! refusals {
    ($($name:ident),* $(,)?) => {$(
        impl Refusal for api::$name {
            fn denied(denied: api::Denied) -> Self { Self::Denied(denied) }
        }
    )*};
}

macro_rules! bucket_refusals {
    ($($name:ident),* $(,)?) => {$(
        impl Refusal for api::$name {
            fn denied(denied: api::Denied) -> Self { Self::Bucket(denied.into()) }
        }

        impl BucketRefusal for api::$name {
            fn no_such_bucket() -> Self { Self::Bucket(api::BucketRejected::NoSuchBucket) }
        }
    )*};
}

refusals!(CreateBucketRejected, AllocateRejected, SecretRejected, AccountRejected);
refusals!(BucketRejected, KmsRejected, VolumeRejected, FollowerRejected);
bucket_refusals!(
    DeleteBucketRejected,
    OpenKeyRejected,
    CommitRejected,
    LookupRejected,
    DeleteKeyRejected,
    CopyRejected,
    CreateUploadRejected,
    OpenPartRejected,
    CommitPartRejected,
    CopyPartRejected,
    UploadRejected,
    CompleteUploadRejected,
    AbortUploadRejected,
    SetVersioningRejected,
    SetBucketLockRejected,
    UpdateVersionRejected,
    RenameRejected,
    AppendRejected,
    SetBucketConfigRejected,
    AclRejected,
);

impl BucketRefusal for api::BucketRejected {
    fn no_such_bucket() -> Self {
        Self::NoSuchBucket
    }
}

pub(super) fn denied<R: Refusal>(denied: Denied) -> ReadError<R> {
    ReadError::Rejected(R::denied(denied))
}

/// Converts a denial to the rejection type of the call.
pub(super) fn unauthorized<R: Refusal>(error: ReadError<Denied>) -> ReadError<R> {
    error.map_rejection(R::denied)
}

impl Cacheable for Identity {
    /// Temporary credentials are not cached, because they expire without a change to their rows.
    fn weight(&self) -> Option<usize> {
        self.is_permanent().then(|| self.policy_text_length())
    }
}

impl Cacheable for BucketRow {
    fn weight(&self) -> Option<usize> {
        Some(0)
    }
}

impl OmService {
    /// Resolves the requester's identity, provided that its credential is still valid.
    pub(super) fn identity<R: Refusal>(
        &self,
        tables: &dyn ReadTables,
        by: &api::Requester,
    ) -> Result<Identity, ReadError<R>> {
        self.shared_identity(tables, by).map(Arc::unwrap_or_clone).map_err(unauthorized)
    }

    /// Like [`Self::identity`], but does not copy a cached identity.
    pub(super) fn shared_identity(
        &self,
        tables: &dyn ReadTables,
        by: &api::Requester,
    ) -> Result<Arc<Identity>, ReadError<Denied>> {
        let now = self.clock.now();
        let load =
            |tables: &dyn ReadTables| identify(tables, &by.into_core(), now, &self.policy_cache);
        let api::Requester::Signed { access_key, secret_version, .. } = by else {
            return load(tables).map(Arc::new);
        };
        let identity = self.identities.get(tables, &(access_key.clone(), *secret_version), load)?;
        self.key_uses.note(access_key, now);
        Ok(identity)
    }

    /// Checks that the requester is a cluster administrator.
    pub(super) async fn require_admin<R: Refusal>(
        &self,
        cx: &CallContext,
        by: &api::Requester,
    ) -> Result<(), CallError<R>> {
        self.log
            .read(cx.deadline, |tables| {
                self.administer(tables, by, AdminAction::Administer, None).map(drop)
            })
            .await
    }

    /// Authorizes an action that does not target an existing bucket. Returns the requester's
    /// identity.
    pub(super) fn administer<R: Refusal>(
        &self,
        tables: &dyn ReadTables,
        by: &api::Requester,
        action: AdminAction<'_>,
        of: Option<&UserId>,
    ) -> Result<Identity, ReadError<R>> {
        let identity = self.identity(tables, by)?;
        let volume = match (&identity, action) {
            (Identity::Member(member), AdminAction::CreateBucket(_) | AdminAction::ListBuckets) => {
                let home = identity.home();
                // Several accounts can have buckets in the same volume. The volume's native ACL
                // applies only to users of the account that owns the volume.
                let owner = if home.is_s3v() {
                    None
                } else {
                    namespace::volume(tables, home)?.map(|row| row.owner)
                };
                let is_theirs = owner.is_none_or(|owner| owner == member.account.id);
                if is_theirs { native_acl::of_volume(tables, home)? } else { None }
            }
            _ => None,
        };
        let properties =
            RequestProperties { volume: volume.as_ref(), ..properties(by, self.clock.now()) };
        om_access::administer(&identity, action, of, &properties).map_err(|why| {
            let bucket = match action {
                AdminAction::CreateBucket(path)
                | AdminAction::BeginBucket(_, path)
                | AdminAction::PlaceBucket(path) => Some(path),
                _ => None,
            };
            self.refused_bucket(by, &identity, bucket, || {
                om_access::explain(&identity, action, &properties)
            });
            denied(why)
        })?;
        Ok(identity)
    }

    /// Records why a request was refused, so that administrators can look it up. Only for requests
    /// that do not target a bucket.
    pub(super) fn refused(
        &self,
        by: &api::Requester,
        identity: &Identity,
        why: impl FnOnce() -> String,
    ) {
        self.refused_bucket(by, identity, None, why);
    }

    /// Like [`Self::refused`], for a request about a bucket that does not exist yet.
    pub(super) fn refused_bucket(
        &self,
        by: &api::Requester,
        identity: &Identity,
        bucket: Option<&BucketPath>,
        why: impl FnOnce() -> String,
    ) {
        let Some(request) = by.context().and_then(|context| context.request) else { return };
        let caller = identity.principal().to_string();
        let bucket = bucket.map(BucketPath::to_string);
        self.refusals
            .note(request, api::Explanation { at: self.clock.now(), caller, bucket, why: why() });
    }
}

/// Extracts the request properties that policy conditions are evaluated against.
pub(super) fn properties(by: &api::Requester, now: Timestamp) -> RequestProperties<'_> {
    let Some(context) = by.context() else {
        return RequestProperties { now, ..RequestProperties::default() };
    };
    RequestProperties {
        now,
        source: context.source,
        is_secure: context.is_secure,
        tls_version: context.tls_version.as_deref(),
        region: context.region.as_deref(),
        auth_type: context.auth_type,
        signature_version: context.signature_version.as_deref(),
        signature_age: context.signature_age,
        headers: &context.headers,
        query: &context.query,
        tags: &context.tags,
        resource_account: None,
        expected_owner: None,
        pays: context.pays,
        acl: context.acl.as_ref(),
        volume: None,
        more: Vec::new(),
    }
}

/// Looks up the request's target bucket.
pub(super) fn find_bucket(
    tables: &dyn ReadTables,
    path: &BucketPath,
) -> Result<Option<BucketRow>, StorageFault> {
    namespace::bucket_by_path(tables, path)
}

/// Returns the outcome of a call as a metric label.
pub(super) fn outcome_label<T, R>(outcome: &Result<T, CallError<R>>) -> &'static str {
    match outcome {
        Ok(_) => "ok",
        Err(CallError::Rejected(_)) => "rejected",
        Err(CallError::NotApplied(_)) => "not_applied",
        Err(CallError::Unknown(_)) => "unknown",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn each_kind_of_proposal_has_its_own_id() {
        let cx = CallContext::local(RequestId::from_u128(7), Duration::from_secs(1));
        assert_ne!(proposal_id(&cx, Kind::Commit), proposal_id(&cx, Kind::Close));
        assert_eq!(proposal_id(&cx, Kind::Commit), proposal_id(&cx, Kind::Commit));
    }
}
