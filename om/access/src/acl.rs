//! ACLs: converts a requested ACL to its stored form, and evaluates stored ACLs.

use om_core::rows::UserId;
use om_core::{ApplyResult, namespace};
use om_policy::Caller;
use tables::ReadTables;
use types::{Acl, AclGroup, AclPermission, AclRequest, CannedAcl, Grant, Grantee, GranteeName};

use super::Denied;

/// Name of the service that delivers access logs.
pub(super) const LOG_DELIVERY: &str = "logging.s3.amazonaws.com";

/// Converts a requested bucket ACL to its stored form, resolving the grantees. `None` means the
/// default ACL, which gives the owner full control.
pub fn bucket_acl(
    tables: &dyn ReadTables,
    request: Option<&AclRequest>,
    owner: &UserId,
) -> ApplyResult<Option<Acl>, Denied> {
    resolve(tables, request, owner, owner)
}

/// Like [`bucket_acl`], but for an object owned by `owner` in `bucket_owner`'s bucket.
pub fn object_acl(
    tables: &dyn ReadTables,
    request: Option<&AclRequest>,
    owner: &UserId,
    bucket_owner: &UserId,
) -> ApplyResult<Option<Acl>, Denied> {
    resolve(tables, request, owner, bucket_owner)
}

fn resolve(
    tables: &dyn ReadTables,
    request: Option<&AclRequest>,
    owner: &UserId,
    bucket_owner: &UserId,
) -> ApplyResult<Option<Acl>, Denied> {
    let acl = match request {
        None => return Ok(None),
        Some(AclRequest::Canned(canned)) => canned_acl(*canned, owner, bucket_owner),
        Some(AclRequest::Grants(requests)) => {
            let mut grants = Vec::with_capacity(requests.len());
            for request in requests {
                let grantee = grantee(tables, &request.grantee)?;
                grants.push(Grant { grantee, permission: request.permission });
            }
            // S3 lists group grants first. The stable sort otherwise preserves request order.
            grants.sort_by_key(|grant: &Grant| matches!(grant.grantee, Grantee::User(_)));
            Acl { grants }
        }
    };
    Ok((acl != Acl::private(&owner.0)).then_some(acl))
}

fn canned_acl(canned: CannedAcl, owner: &UserId, bucket_owner: &UserId) -> Acl {
    let of_user =
        |user: &UserId, permission| Grant { grantee: Grantee::User(user.0.clone()), permission };
    let groups = canned.groups().iter();
    let mut grants: Vec<Grant> = groups
        .map(|(group, permission)| Grant {
            grantee: Grantee::Group(*group),
            permission: *permission,
        })
        .collect();
    grants.push(of_user(owner, AclPermission::FullControl));
    let to_bucket_owner = match canned {
        CannedAcl::BucketOwnerRead => Some(AclPermission::Read),
        CannedAcl::BucketOwnerFullControl => Some(AclPermission::FullControl),
        CannedAcl::Private
        | CannedAcl::PublicRead
        | CannedAcl::PublicReadWrite
        | CannedAcl::AuthenticatedRead
        | CannedAcl::LogDeliveryWrite => None,
    };
    grants.extend(
        to_bucket_owner
            .filter(|_| owner != bucket_owner)
            .map(|permission| of_user(bucket_owner, permission)),
    );
    Acl { grants }
}

fn grantee(tables: &dyn ReadTables, name: &GranteeName) -> ApplyResult<Grantee, Denied> {
    Ok(match name {
        GranteeName::Group(group) => Grantee::Group(*group),
        GranteeName::Id(id) => {
            namespace::user(tables, &UserId(id.clone()))?.ok_or(Denied::UnknownGrantee)?;
            Grantee::User(id.clone())
        }
        GranteeName::Email(address) => {
            let found = namespace::user_by_email(tables, address)?;
            Grantee::User(found.ok_or(Denied::UnknownEmail)?.0)
        }
    })
}

/// Returns whether the ACL grants the bucket's owner full control and nothing else. Requests may
/// contain such an ACL even if ACLs are disabled, because it changes nothing.
pub(super) fn is_enforced_acl(request: &AclRequest, bucket_owner: &UserId) -> bool {
    match request {
        AclRequest::Canned(canned) => *canned == CannedAcl::BucketOwnerFullControl,
        AclRequest::Grants(grants) => match grants.as_slice() {
            [only] => {
                only.grantee == GranteeName::Id(bucket_owner.0.clone())
                    && only.permission == AclPermission::FullControl
            }
            _ => false,
        },
    }
}

/// Returns whether the ACL grants the caller a permission. With `ignores_public`, grants to public
/// groups have no effect.
pub(super) fn grants(
    acl: &Acl,
    caller: &Caller,
    permission: AclPermission,
    ignores_public: bool,
) -> bool {
    acl.grants.iter().any(|grant| {
        let is_meant = match &grant.grantee {
            Grantee::User(id) => caller.account().is_some_and(|account| account.canonical == *id),
            Grantee::Group(group) if ignores_public && group.is_public() => false,
            Grantee::Group(AclGroup::AllUsers) => true,
            Grantee::Group(AclGroup::AuthenticatedUsers) => caller.account().is_some(),
            Grantee::Group(AclGroup::LogDelivery) => {
                *caller == Caller::Service(LOG_DELIVERY.to_owned())
            }
        };
        is_meant && grant.permission.includes(permission)
    })
}
