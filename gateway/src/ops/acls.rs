//! Code shared by the ACL operations: reads and sets ACLs through the OM, and parses the new ACL in
//! a request.

use gateway_core::payload::PayloadPlan;
use gateway_core::xml::{AccessControlPolicy, ListedGrantee, access_control_policy};
use gateway_core::{S3Error, S3ErrorCode, acl};
use om_api::{AclInfo, AclRejected, AclSet, AclTarget, GetAcl, GranteeInfo, SetAcl};
use rpc::CallError;
use types::{AclRequest, BucketPath, ObjectKey};

use super::attributes::owner;
use super::object_reading::unreadable_version;
use super::versions::no_such_version;
use crate::context::OpContext;
use crate::operation::S3Request;
use crate::rejections::{call_failed, no_such_key};

/// Maximum document size. Enough for a hundred grants with names of typical length.
const MAX_ACL_BODY: usize = 128 << 10;

pub(super) async fn get(
    cx: &OpContext,
    bucket: &BucketPath,
    of: AclTarget,
) -> Result<AclInfo, S3Error> {
    let request = GetAcl { by: cx.by(), bucket: bucket.clone(), of: of.clone() };
    match cx.om().get_acl(cx.call(), request).await {
        Ok(shown) => Ok(shown),
        Err(CallError::Rejected(rejected)) => Err(refused(cx, bucket, &of, rejected)),
        Err(failure) => Err(call_failed(&failure)),
    }
}

pub(super) fn to_xml(shown: &AclInfo) -> String {
    let grants = shown.grants.iter().map(|grant| {
        let grantee = match &grant.grantee {
            GranteeInfo::User(user) => ListedGrantee::User(owner(user)),
            GranteeInfo::Group(group) => ListedGrantee::Group(*group),
        };
        (grantee, grant.permission)
    });
    access_control_policy(&owner(&shown.owner), &grants.collect::<Vec<_>>())
}

fn refused(cx: &OpContext, bucket: &BucketPath, of: &AclTarget, rejected: AclRejected) -> S3Error {
    let named = match of {
        AclTarget::Bucket => None,
        AclTarget::Object { key, version } => Some((key, *version)),
    };
    match (rejected, named) {
        (AclRejected::Bucket(why), _) => cx.refused(why, bucket),
        (AclRejected::NoSuchKey, Some((key, _))) => no_such_key(key),
        (AclRejected::NoSuchVersion, Some((key, _))) => no_such_version(key),
        (AclRejected::DeleteMarker(marker), Some((key, version))) => {
            unreadable_version(key, version, marker)
        }
        (AclRejected::Changed, _) => S3ErrorCode::OperationAborted.into(),
        // Key and version errors cannot occur when the target is a bucket.
        (
            AclRejected::NoSuchKey | AclRejected::NoSuchVersion | AclRejected::DeleteMarker(_),
            None,
        ) => S3ErrorCode::InternalError.into(),
    }
}

/// The ACL to set, taken from either the request headers or the body.
#[derive(Debug)]
pub(super) struct NewAcl {
    plan: PayloadPlan,
    of_headers: Option<AclRequest>,
}

impl NewAcl {
    pub(super) fn parse(request: &S3Request) -> Result<Self, S3Error> {
        Ok(Self { plan: request.bodyless_plan()?, of_headers: acl::parse_headers(request)? })
    }

    pub(super) async fn set(
        self,
        cx: &mut OpContext,
        bucket: BucketPath,
        of: AclTarget,
    ) -> Result<AclSet, S3Error> {
        let body = cx.read_document(self.plan, MAX_ACL_BODY).await?;
        let (acl, owner) = match self.of_headers {
            Some(_) if !body.is_empty() => return Err(S3ErrorCode::UnexpectedContent.into()),
            Some(acl) => (acl, None),
            None if body.is_empty() => return Err(acl::none_given()),
            None => {
                let AccessControlPolicy { owner, acl } = AccessControlPolicy::parse(&body)?;
                (acl, owner)
            }
        };
        let request = SetAcl { by: cx.by(), bucket: bucket.clone(), of: of.clone(), acl, owner };
        match cx.om().set_acl(cx.call(), request).await {
            Ok(set) => Ok(set),
            Err(CallError::Rejected(rejected)) => Err(refused(cx, &bucket, &of, rejected)),
            Err(failure) => Err(call_failed(&failure)),
        }
    }
}

/// Returns the object whose ACL the request reads or sets.
pub(super) fn of_object(request: &S3Request) -> Result<AclTarget, S3Error> {
    let key: ObjectKey = request.key()?;
    Ok(AclTarget::Object { key, version: request.version()? })
}
