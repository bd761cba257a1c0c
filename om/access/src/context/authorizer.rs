//! Batch authorization for multi-object requests.

use std::cell::OnceCell;

use om_core::ReplaceLimit;
use om_core::rows::KeyRow;
use om_policy::{
    Budget, Caller, Context, Grants, KnownConditions, Layer, Locality, Permission, Policies,
    PolicyOutcome, PrincipalMatch, Reason, Request, Resource, Source, decide,
};
use types::ObjectKey;

use super::{AuthzContext, Target};
use crate::bucket_access_rules::ParsedPolicy;
use crate::{Denied, Identity, Member};

/// Authorizes a multi-object request, such as DeleteObjects.
///
/// Everything that does not depend on the object is computed once: the condition keys, the
/// policies, and the results of their conditions. All decisions share one work budget.
#[derive(Debug)]
pub struct Authorizer<'s> {
    authz: AuthzContext<'s>,
    caller: &'s Caller,
    own: Vec<Source<'s>>,
    session: Vec<Source<'s>>,
    administration: Vec<Source<'s>>,
    budget: Budget,
    /// Context for decisions that do not depend on an existing object. Created on first use.
    context: OnceCell<Context<'s>>,
    /// Policy condition results cached for this context.
    known: KnownConditions,
}

impl<'s> Authorizer<'s> {
    /// Work budget for each additional object, in nanoseconds. This is enough to compare the
    /// object's name with the resources in the policies.
    const WORK_PER_OBJECT: usize = 50_000;

    /// Creates an authorizer. `caller` must be the principal of the context's identity.
    pub fn new(authz: AuthzContext<'s>, caller: &'s Caller) -> Self {
        let member = match authz.identity {
            Identity::Member(member) => Some(member.as_ref()),
            Identity::User(_)
            | Identity::Anonymous
            | Identity::System
            | Identity::LogDelivery(_) => None,
        };
        Self {
            authz,
            caller,
            own: member.map(|member| member.policies.own()).unwrap_or_default(),
            session: member.map(Member::session_sources).unwrap_or_default(),
            administration: member
                .map(|member| member.policies.administration())
                .unwrap_or_default(),
            budget: Budget::default(),
            context: OnceCell::new(),
            known: KnownConditions::default(),
        }
    }

    /// Extends the work budget to cover this many objects.
    pub fn with_objects(self, objects: usize) -> Self {
        self.budget.add(Self::WORK_PER_OBJECT.saturating_mul(objects));
        self
    }

    pub fn authz(&self) -> &AuthzContext<'s> {
        &self.authz
    }

    /// Returns the values of the condition keys. For `listed`, see [`RequestProperties::context`].
    fn context_of<'c>(
        &self,
        object: Option<&'c KeyRow>,
        listed: Option<&'c ObjectKey>,
    ) -> Context<'c>
    where
        's: 'c,
    {
        let AuthzContext { identity, properties, bucket, .. } = self.authz;
        properties.context(identity, self.caller, Some(bucket), object, listed).within(&self.budget)
    }

    pub fn allow(&self, action: Permission, target: Target<'_>) -> Result<(), Denied> {
        self.authz.allow_by(action, target, || {
            self.evaluate(action, target, None, |is_allowed, _| is_allowed)
        })
    }

    /// Checks a write or delete of the key, without reading the current object. If the action is
    /// allowed solely because of the bucket's ACL, returns a condition that the command must
    /// enforce.
    pub fn allow_replacing(
        &self,
        action: Permission,
        key: &ObjectKey,
    ) -> Result<Option<ReplaceLimit>, Denied> {
        let target = Target::Key(key);
        if !self.authz.may_be_limited() {
            return self.allow(action, target).map(|()| None);
        }
        let (is_allowed, is_granted) = self.evaluate(action, target, None, |is_allowed, reason| {
            (is_allowed, reason == Reason::Granted)
        });
        if !is_allowed {
            return Err(Denied::AccessDenied);
        }
        let is_by_acl =
            is_granted && self.authz.match_native(action, target, self.caller).is_none();
        Ok(is_by_acl.then(|| ReplaceLimit { account: self.authz.identity.user_id().cloned() }))
    }

    pub(super) fn evaluate<T>(
        &self,
        action: Permission,
        target: Target<'_>,
        granted: Option<PrincipalMatch>,
        map: impl FnOnce(bool, Reason<'_>) -> T,
    ) -> T {
        let Self { authz, caller, own, session, administration, .. } = self;
        let is_of_owners =
            authz.identity.user_id() == Some(&authz.bucket.owner) || authz.identity.is_admin();
        let is_owner = is_of_owners && authz.identity.is_root();
        let policy =
            authz.rules.policy.as_ref().filter(|parsed| !(is_owner && frees_owner(parsed, action)));
        let is_service = matches!(caller, Caller::Service(_));
        if authz.block().restrict_public_buckets
            && policy.is_some_and(|parsed| parsed.is_public)
            && !is_of_owners
            && !is_service
        {
            return map(false, Reason::NotAllowed(Layer::Resource));
        }
        let listed = match target {
            Target::ListingOf(key) => Some(key),
            _ => None,
        };
        let of_object;
        // A tag condition can evaluate differently for a directory and for a key, so the cached
        // results do not apply.
        let has_own_conditions =
            target.object().is_some() || matches!(target, Target::Directory(_));
        let (context, known) = if has_own_conditions || listed.is_some() {
            of_object = self.context_of(target.object(), listed);
            (&of_object, None)
        } else {
            (self.context.get_or_init(|| self.context_of(None, None)), Some(&self.known))
        };
        let at = Locality::new(&authz.bucket.volume, authz.identity.home());
        let resource = match (target.key(), target) {
            (_, Target::Directory(path)) => Resource::directory(&authz.bucket.name, at, path),
            (Some(key), _) => Resource::object(&authz.bucket.name, at, key),
            (None, Target::KeysUnder(prefix)) => {
                Resource::objects_under(&authz.bucket.name, at, prefix)
            }
            (None, _) => Resource::bucket(&authz.bucket.name, at),
        };
        let owner = authz.owner_of(action, target);
        let member = match authz.identity {
            Identity::Member(member) => Some(member.as_ref()),
            Identity::User(_)
            | Identity::Anonymous
            | Identity::System
            | Identity::LogDelivery(_) => None,
        };
        let policies = Policies {
            resource: policy
                .map(|parsed| Source { name: authz.bucket.name.as_str(), policy: &parsed.policy }),
            // A bucket policy cannot allow access to an object that belongs to another account.
            resource_only_denies: *owner != authz.bucket.owner,
            grants: match authz.identity {
                Identity::User(_) => Grants::Everything,
                Identity::Member(member) => member.grants(own),
                Identity::Anonymous | Identity::System | Identity::LogDelivery(_) => Grants::None,
            },
            boundary: member.and_then(|member| member.policies.boundary()),
            session,
            administration,
            // An administrator is treated as the owner of every bucket.
            owner: match caller.account() {
                Some(account) if authz.identity.is_admin() => &account.canonical,
                _ => &owner.0,
            },
            // A native ACL may name the caller itself. An S3 ACL names only accounts.
            granted_by_acl: authz
                .match_native(action, target, caller)
                .or_else(|| {
                    authz
                        .is_granted_by_acl(action, target, caller)
                        .then_some(PrincipalMatch::Account)
                })
                .or(granted),
        };
        let request =
            Request { caller, action: action.into(), resource: &resource, context, known };
        let decision = decide(&request, &policies);
        // A service acts on behalf of others. A wildcard principal covers only clients, so a
        // statement must name the service explicitly.
        let is_meant = || {
            policy.is_some_and(|parsed| {
                matches!(
                    parsed.policy.evaluate(&request),
                    PolicyOutcome::Allowed { matched: PrincipalMatch::Exact, .. }
                )
            })
        };
        let is_allowed = decision.is_allowed
            && (!is_service || decision.reason == Reason::Granted || is_meant());
        map(is_allowed, decision.reason)
    }
}

/// Returns whether the owner may perform the action despite the policy. Owners can always replace a
/// policy that locks everybody out, unless they have given up this right.
fn frees_owner(parsed: &ParsedPolicy, action: Permission) -> bool {
    let is_about_policy = matches!(
        action,
        Permission::GetBucketPolicy | Permission::PutBucketPolicy | Permission::DeleteBucketPolicy
    );
    is_about_policy && !parsed.binds_owner
}
