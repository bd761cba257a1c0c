//! Authorization for actions that do not target an existing bucket: account, identity, role and
//! volume management, and cluster administration.

use om_core::rows::{NativeAcl, NativeRights, RoleRow, UserId, UserRow};
use om_policy::{
    Action, Caller, Context, Decision, Grants, KeyName, Locality, Permission, Policies, Policy,
    PolicyKind, PrincipalMatch, Reason, Request, Resource, Source, decide,
};
use types::{BucketPath, VolumeName};

use super::identity::{Identity, Member};
use super::native::{RequiredRight, match_native_acls, required_right};
use super::{Denied, RequestProperties};

/// An action that does not affect an existing bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AdminAction<'a> {
    /// List the requester's own buckets.
    ListBuckets,
    CreateBucket(&'a BucketPath),
    /// Apply a setting while creating a bucket. As in S3, this requires the same permission as
    /// changing the setting of an existing bucket.
    BeginBucket(Permission, &'a BucketPath),
    CreateSecret,
    /// Create an access key with a given id and secret.
    ImportSecret,
    RevokeSecret,
    ListUsers,
    /// Any other action that only cluster administrators may perform.
    Administer,
    /// Read the account-level public access block.
    GetAccountBlock,
    PutAccountBlock,
    /// Create a bucket in another account's volume, or on behalf of another owner.
    PlaceBucket(&'a BucketPath),
}

impl<'a> AdminAction<'a> {
    /// Returns the action and resource names as they appear in policies.
    fn named(self, home: &VolumeName) -> (Action<'static>, Resource<'a>) {
        match self {
            Self::ListBuckets => (Permission::ListAllMyBuckets.into(), Resource::store()),
            Self::CreateBucket(path) => {
                let at = Locality::new(path.volume(), home);
                (Permission::CreateBucket.into(), Resource::bucket(path.name(), at))
            }
            Self::BeginBucket(permission, path) => (
                permission.into(),
                Resource::bucket(path.name(), Locality::new(path.volume(), home)),
            ),
            Self::CreateSecret => (Action::Other("trioxide:CreateSecret"), Resource::store()),
            Self::ImportSecret => (Action::Other("trioxide:ImportSecret"), Resource::store()),
            Self::RevokeSecret => (Action::Other("trioxide:RevokeSecret"), Resource::store()),
            Self::ListUsers => (Action::Other("trioxide:ListUsers"), Resource::store()),
            Self::Administer => (Action::Other("trioxide:Administer"), Resource::store()),
            Self::GetAccountBlock => {
                (Permission::GetAccountPublicAccessBlock.into(), Resource::store())
            }
            Self::PutAccountBlock => {
                (Permission::PutAccountPublicAccessBlock.into(), Resource::store())
            }
            Self::PlaceBucket(_) => (Action::Other("trioxide:PlaceBucket"), Resource::store()),
        }
    }
}

/// Authorizes an action on the account `of`. `None` means that the action does not affect a
/// particular account.
pub fn administer(
    identity: &Identity,
    action: AdminAction<'_>,
    of: Option<&UserId>,
    properties: &RequestProperties<'_>,
) -> Result<(), Denied> {
    let account = match identity {
        Identity::System => return Ok(()),
        // Anonymous requesters own no buckets, so listing them is always allowed.
        Identity::Anonymous if action == AdminAction::ListBuckets => return Ok(()),
        Identity::Anonymous | Identity::LogDelivery(_) => return Err(Denied::AccessDenied),
        Identity::User(user) => user,
        Identity::Member(member) => {
            if !credential_allows(member, action) {
                return Err(Denied::AccessDenied);
            }
            // Policies can allow these actions in the requester's own account. In other accounts,
            // only cluster administrators may perform them.
            let is_of_account =
                matches!(action, AdminAction::GetAccountBlock | AdminAction::PutAccountBlock);
            if is_of_account && of != Some(&member.account.id) {
                administer(identity, AdminAction::Administer, None, properties)?;
            }
            allow(evaluate(identity, member, action, properties, |decision| decision.is_allowed))?;
            &member.account
        }
    };
    let is_allowed = account.is_admin
        || match action {
            AdminAction::ListBuckets
            | AdminAction::CreateBucket(_)
            | AdminAction::BeginBucket(..) => true,
            AdminAction::CreateSecret | AdminAction::RevokeSecret => {
                identity.is_root() && of == Some(&account.id)
            }
            // The requester's policies have already been evaluated.
            AdminAction::GetAccountBlock | AdminAction::PutAccountBlock => of == Some(&account.id),
            AdminAction::ImportSecret
            | AdminAction::ListUsers
            | AdminAction::Administer
            | AdminAction::PlaceBucket(_) => false,
        };
    if is_allowed { Ok(()) } else { Err(Denied::AccessDenied) }
}

/// Explains to administrators why [`administer`] denied the action. Requesters must not see the
/// explanation, because it reveals policies.
pub fn explain(
    identity: &Identity,
    action: AdminAction<'_>,
    properties: &RequestProperties<'_>,
) -> String {
    let (name, _) = action.named(identity.home());
    let why = match identity {
        Identity::Member(member) if !credential_allows(member, action) => {
            "this type of temporary credential does not permit the action".to_owned()
        }
        Identity::Member(member) => evaluate(identity, member, action, properties, |decision| {
            let is_not_theirs =
                "policies allow it, but it requires the root user or a cluster administrator";
            if decision.is_allowed { is_not_theirs.to_owned() } else { decision.reason.to_string() }
        }),
        Identity::User(_) => "the caller must be a cluster administrator".to_owned(),
        Identity::Anonymous | Identity::LogDelivery(_) | Identity::System => {
            "the request must be signed".to_owned()
        }
    };
    format!("{name}: {why}")
}

/// Returns how specifically the volume's native ACL matches the caller, or `None` if the ACL does
/// not allow the action.
fn match_volume_acl(
    acl: &NativeAcl,
    identity: &Identity,
    caller: &Caller,
    action: AdminAction<'_>,
) -> Option<PrincipalMatch> {
    let permission = match action {
        AdminAction::ListBuckets => Permission::ListAllMyBuckets,
        AdminAction::CreateBucket(_) => Permission::CreateBucket,
        _ => return None,
    };
    match required_right(permission)? {
        RequiredRight::OnVolume(rights) => {
            match_native_acls(std::iter::once(acl), identity, caller, rights, false)
        }
        RequiredRight::OnBucket(_)
        | RequiredRight::Listing
        | RequiredRight::OnPrefix(_)
        | RequiredRight::OnObject(_) => None,
    }
}

/// An action on a volume's native ACL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VolumeAclAction {
    Get,
    Put,
}

impl VolumeAclAction {
    /// Returns the action name used in policies.
    fn name(self) -> &'static str {
        match self {
            Self::Get => "trioxide:GetVolumeAcl",
            Self::Put => "trioxide:PutVolumeAcl",
        }
    }

    /// Returns how specifically the ACL matches the caller, or `None` if it does not allow the
    /// action. The right to write the ACL includes the right to read it.
    fn match_acl(
        self,
        acl: &NativeAcl,
        identity: &Identity,
        caller: &Caller,
    ) -> Option<PrincipalMatch> {
        let given =
            |rights| match_native_acls(std::iter::once(acl), identity, caller, rights, false);
        match self {
            Self::Get => given(NativeRights::READ_ACL).or_else(|| given(NativeRights::WRITE_ACL)),
            Self::Put => given(NativeRights::WRITE_ACL),
        }
    }
}

/// Authorizes an action on a volume's native ACL.
///
/// The action is allowed for the volume's owner, for administrators, and for everyone to whom the
/// ACL grants the right. If the requester is a user or a session, its own policies must usually
/// allow the action, too. This is not necessary if the volume belongs to the requester's account
/// and the ACL names this user or session.
pub fn authorize_volume_acl(
    identity: &Identity,
    action: VolumeAclAction,
    owner: Option<&UserId>,
    acl: &NativeAcl,
    properties: &RequestProperties<'_>,
) -> Result<(), Denied> {
    let given = action.match_acl(acl, identity, &identity.principal());
    let is_owner = identity.is_root() && identity.user_id().is_some_and(|id| Some(id) == owner);
    let administers = administer(identity, AdminAction::Administer, None, properties).is_ok();
    allow(match identity {
        Identity::System => true,
        Identity::Anonymous | Identity::LogDelivery(_) => false,
        Identity::User(_) => administers || is_owner || given.is_some(),
        // A delegation token must not set an ACL, because the ACL would outlive the token.
        Identity::Member(member)
            if member.is_delegated() || !(administers || is_owner || given.is_some()) =>
        {
            false
        }
        Identity::Member(member) => {
            // An administrator is treated as the owner of every volume. A volume without an owner
            // is treated as if it belonged to the requester's account.
            let (owner, granted) = match owner {
                Some(owner) if !administers => (owner, given),
                Some(_) | None => (
                    &member.account.id,
                    given.or_else(|| administers.then_some(PrincipalMatch::Exact)),
                ),
            };
            let context = properties.context(identity, &member.caller, None, None, None);
            let asked = (Action::Other(action.name()), &Resource::store());
            evaluate_for_owner(member, asked, &context, owner, granted, |decision| {
                decision.is_allowed
            })
        }
    })
}

/// Returns whether the requester's credential type allows the action. Temporary credentials cannot
/// manage secrets, unless they belong to a role session. Delegation tokens cannot change the
/// account's settings or administer the cluster.
fn credential_allows(member: &Member, action: AdminAction<'_>) -> bool {
    match action {
        AdminAction::ListBuckets
        | AdminAction::CreateBucket(_)
        | AdminAction::BeginBucket(..)
        | AdminAction::GetAccountBlock => true,
        // IAM lets a role session manage secrets if its policies allow it.
        AdminAction::CreateSecret | AdminAction::ImportSecret | AdminAction::RevokeSecret => {
            !member.is_temporary() || member.has_role()
        }
        AdminAction::ListUsers
        | AdminAction::Administer
        | AdminAction::PlaceBucket(_)
        | AdminAction::PutAccountBlock => !member.is_delegated(),
    }
}

/// Authorizes an IAM action in the requester's own account. The account's root user has full
/// access; users and sessions need policies that allow the action. `more` contains condition keys
/// that are specific to this call, such as `iam:PolicyARN`.
pub fn authorize_iam(
    identity: &Identity,
    action: &str,
    arn: &str,
    more: &[(String, Vec<String>)],
    properties: &RequestProperties<'_>,
) -> Result<(), Denied> {
    match identity {
        Identity::System | Identity::User(_) => Ok(()),
        Identity::Member(member) => {
            allow(evaluate_iam(identity, member, action, arn, more, properties, |decision| {
                decision.is_allowed
            }))
        }
        Identity::Anonymous | Identity::LogDelivery(_) => Err(Denied::AccessDenied),
    }
}

/// Explains why [`authorize_iam`] denied the action.
pub fn explain_iam(
    identity: &Identity,
    action: &str,
    arn: &str,
    more: &[(String, Vec<String>)],
    properties: &RequestProperties<'_>,
) -> String {
    let why = match identity {
        Identity::Member(member) => {
            evaluate_iam(identity, member, action, arn, more, properties, |decision| {
                decision.reason.to_string()
            })
        }
        Identity::System | Identity::User(_) | Identity::Anonymous | Identity::LogDelivery(_) => {
            "the caller must have an account".to_owned()
        }
    };
    format!("{action} on {arn}: {why}")
}

fn evaluate_iam<T>(
    identity: &Identity,
    member: &Member,
    action: &str,
    arn: &str,
    more: &[(String, Vec<String>)],
    properties: &RequestProperties<'_>,
    map: impl FnOnce(Decision<'_>) -> T,
) -> T {
    let resource = Resource::arn(arn).unwrap_or_else(Resource::store);
    let tags = properties.tags;
    let mut context = properties.context(identity, &member.caller, None, None, None);
    for (key, values) in more {
        context.set_foreign(key, values.iter().map(String::as_str));
    }
    if !tags.is_empty() {
        context.set_tags(KeyName::RequestTag, tags);
        context.set_many(KeyName::TagKeys, tags.iter().map(|(key, _)| key.as_str()));
    }
    evaluate_resource(member, Action::Other(action), &resource, &context, None, map)
}

fn allow(is_allowed: bool) -> Result<(), Denied> {
    if is_allowed { Ok(()) } else { Err(Denied::AccessDenied) }
}

/// Evaluates an action on the requester's own account. Accounts have no resource policies.
fn evaluate<T>(
    identity: &Identity,
    member: &Member,
    action: AdminAction<'_>,
    properties: &RequestProperties<'_>,
    map: impl FnOnce(Decision<'_>) -> T,
) -> T {
    let (name, resource) = action.named(member.account.home());
    let granted =
        properties.volume.and_then(|acl| match_volume_acl(acl, identity, &member.caller, action));
    evaluate_resource(
        member,
        name,
        &resource,
        &properties.context(identity, &member.caller, None, None, None),
        granted,
        map,
    )
}

fn evaluate_resource<T>(
    member: &Member,
    action: Action<'_>,
    resource: &Resource<'_>,
    context: &Context<'_>,
    granted: Option<PrincipalMatch>,
    map: impl FnOnce(Decision<'_>) -> T,
) -> T {
    evaluate_for_owner(member, (action, resource), context, &member.account.id, granted, map)
}

/// Evaluates an action on a resource owned by `owner`. If an ACL allows the action, `granted` is
/// how specifically that ACL matches the requester.
fn evaluate_for_owner<T>(
    member: &Member,
    (action, resource): (Action<'_>, &Resource<'_>),
    context: &Context<'_>,
    owner: &UserId,
    granted: Option<PrincipalMatch>,
    map: impl FnOnce(Decision<'_>) -> T,
) -> T {
    let request = Request { caller: &member.caller, action, resource, context, known: None };
    let own = member.policies.own();
    let (session, administration) = (member.session_sources(), member.policies.administration());
    map(decide(
        &request,
        &Policies {
            resource: None,
            resource_only_denies: false,
            grants: member.grants(&own),
            boundary: member.policies.boundary(),
            session: &session,
            administration: &administration,
            owner: &owner.0,
            granted_by_acl: granted,
        },
    ))
}

/// A request for a role's temporary credentials.
#[derive(Debug, Clone, Copy)]
pub enum Sts<'a> {
    Assume(&'a Identity),
    /// A request from a federated user. `provider` is the identity provider's ARN, and `claims`
    /// holds the token's claims, indexed by condition key.
    WebIdentity {
        provider: &'a str,
        claims: &'a [(String, Vec<String>)],
    },
}

/// Authorizes a request to assume a role. The role's trust policy must allow it. If the trust
/// policy names the requester's account but not the requester, the requester's own policies must
/// also allow it. `more` contains condition keys that are specific to this call.
pub fn authorize_assume_role(
    role: &RoleRow,
    account: &UserRow,
    arn: &str,
    how: Sts<'_>,
    tags: &[(String, String)],
    more: &[(String, Vec<String>)],
    properties: &RequestProperties<'_>,
) -> Result<(), Denied> {
    let nobody = Identity::Anonymous;
    let (identity, caller, action) = match how {
        Sts::Assume(identity) => (identity, identity.principal(), "sts:AssumeRole"),
        Sts::WebIdentity { provider, .. } => {
            (&nobody, Caller::Federated(provider.to_owned()), "sts:AssumeRoleWithWebIdentity")
        }
    };
    let Some(resource) = Resource::arn(arn) else { return Err(Denied::AccessDenied) };
    let Ok(trust) = Policy::parse(&role.trust, PolicyKind::Trust) else {
        return Err(Denied::AccessDenied);
    };
    let mut context = properties.context(identity, &caller, None, None, None);
    if let Sts::WebIdentity { provider, claims } = how {
        context.set(KeyName::FederatedProvider, provider);
        for (key, values) in claims {
            context.set_foreign(key, values.iter().map(String::as_str));
        }
    }
    for (key, values) in more {
        context.set_foreign(key, values.iter().map(String::as_str));
    }
    if !tags.is_empty() {
        context.set_tags(KeyName::RequestTag, tags);
        context.set_many(KeyName::TagKeys, tags.iter().map(|(key, _)| key.as_str()));
    }
    if !role.tags.is_empty() {
        context.set_tags(KeyName::ResourceTag, &role.tags);
    }
    let member = match identity {
        Identity::Member(member) => Some(member.as_ref()),
        Identity::User(_) | Identity::Anonymous | Identity::System | Identity::LogDelivery(_) => {
            None
        }
    };
    let own = member.map(|member| member.policies.own()).unwrap_or_default();
    let session = member.map(Member::session_sources).unwrap_or_default();
    let administration = member.map(|member| member.policies.administration()).unwrap_or_default();
    let ask = |action| {
        let (action, resource, context) = (Action::Other(action), &resource, &context);
        let request = Request { caller: &caller, action, resource, context, known: None };
        let policies = Policies {
            resource: Some(Source { name: &role.name, policy: &trust }),
            resource_only_denies: false,
            grants: match identity {
                // The root user has full access to its account, but can only assume roles whose
                // trust policies allow it.
                Identity::User(_) => Grants::None,
                Identity::Member(member) if member.is_root() => Grants::None,
                Identity::Member(_) => Grants::Policies(&own),
                Identity::Anonymous | Identity::System | Identity::LogDelivery(_) => Grants::None,
            },
            boundary: member.and_then(|member| member.policies.boundary()),
            session: &session,
            administration: &administration,
            owner: &account.id.0,
            granted_by_acl: None,
        };
        let Decision { is_allowed, reason } = decide(&request, &policies);
        // The requester's own policies are not sufficient if the role does not trust the requester.
        let by_trust = |reason| matches!(reason, Reason::Allowed(_)) && trusts(&trust, &request);
        is_allowed && by_trust(reason)
    };
    // Setting tags on the session requires a separate permission.
    allow(ask(action) && (tags.is_empty() || ask("sts:TagSession")))
}

fn trusts(trust: &Policy, request: &Request<'_>) -> bool {
    matches!(trust.evaluate(request), om_policy::PolicyOutcome::Allowed { .. })
}
