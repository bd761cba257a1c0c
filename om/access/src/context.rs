//! Authorization context: a request, its bucket, and everything else that affects the decision.

mod authorizer;

use bucket_config::PublicAccessBlock;
use bucket_config::access::ObjectOwnership;
use om_core::rows::{BucketRow, KeyRow, NativeRights, UploadRow, UserId};
use om_core::{ApplyResult, ReplaceLimit};
use om_policy::{Caller, Permission, PrincipalMatch, Reason};
use tables::ReadTables;
use types::{Acl, AclRequest, CannedAcl, ObjectKey};

pub use authorizer::Authorizer;

use super::acl::{grants, is_enforced_acl, object_acl};
use super::actions::{RequiredAclPermission, required_acl_permission};
use super::native::{RequiredRight, match_native_acls, required_right};
use super::{BucketAccessRules, Denied, Identity, LogSource, RequestProperties};

/// Target of an action within a bucket.
#[derive(Debug, Clone, Copy)]
pub enum Target<'a> {
    Bucket,
    /// A key, which may or may not exist. The bucket's rules determine whether it can be written or
    /// deleted.
    Key(&'a ObjectKey),
    /// An object that the request overwrites or deletes. The object's native ACL may grant access
    /// even if the bucket does not.
    Replaced(&'a ObjectKey, &'a KeyRow),
    /// All keys with this prefix. A policy matches if it specifies the prefix, with or without a
    /// trailing wildcard.
    KeysUnder(&'a str),
    /// A directory in a file system bucket, including its contents. The action must be allowed for
    /// every key that the directory may contain.
    Directory(&'a ObjectKey),
    /// An existing object. Its owner controls access to it.
    Object(&'a ObjectKey, &'a KeyRow),
    Upload(&'a ObjectKey, &'a UploadRow),
    /// A listing of the bucket with this key as the prefix. Requesters without that list permission
    /// must not learn whether the key exists.
    ListingOf(&'a ObjectKey),
}

impl<'a> Target<'a> {
    fn key(self) -> Option<&'a ObjectKey> {
        match self {
            Self::Bucket | Self::ListingOf(_) | Self::KeysUnder(_) => None,
            Self::Key(key)
            | Self::Directory(key)
            | Self::Replaced(key, _)
            | Self::Object(key, _)
            | Self::Upload(key, _) => Some(key),
        }
    }

    fn object(self) -> Option<&'a KeyRow> {
        match self {
            Self::Object(_, row) => Some(row),
            Self::Bucket
            | Self::ListingOf(_)
            | Self::Key(_)
            | Self::Directory(_)
            | Self::Replaced(..)
            | Self::KeysUnder(_)
            | Self::Upload(..) => None,
        }
    }
}

/// Owner and ACL of the object that this request writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewObjectAccess {
    pub owner: UserId,
    /// `None` means the default ACL, which gives the owner full control.
    pub acl: Option<Acl>,
}

#[derive(Debug, Clone, Copy)]
pub struct AuthzContext<'a> {
    pub identity: &'a Identity,
    pub properties: &'a RequestProperties<'a>,
    pub bucket: &'a BucketRow,
    pub rules: &'a BucketAccessRules,
    /// Public access block of the bucket owner's account, which applies to all of its buckets.
    pub account_block: PublicAccessBlock,
}

impl AuthzContext<'_> {
    /// Returns the bucket's public access block, merged with its owner's account-level block.
    pub fn block(&self) -> PublicAccessBlock {
        self.rules.block.and(self.account_block)
    }

    /// Returns whether S3 considers the bucket public, because of its policy or its ACL.
    pub fn is_public(&self) -> bool {
        self.rules.is_public(self.block())
    }

    /// Checks the `x-amz-expected-bucket-owner` header: returns whether the bucket belongs to the
    /// account in the header. Returns `true` if there is no such header.
    pub fn is_expected(&self) -> bool {
        self.properties.expected_owner.is_none_or(|expected| expected == self.bucket.owner.0)
    }

    /// Returns whether the bucket's owner pays for the request, or the requester has agreed to pay.
    /// Anonymous requesters cannot pay.
    pub fn is_paid_for(&self) -> bool {
        !self.rules.requester_pays
            || match (self.identity, self.identity.account()) {
                (Identity::System | Identity::LogDelivery(_), _) => true,
                (_, Some(account)) => {
                    account.is_admin || account.id == self.bucket.owner || self.properties.pays
                }
                (_, None) => false,
            }
    }

    /// Checks whether the requester may perform the action.
    pub fn allow(&self, action: Permission, target: Target<'_>) -> Result<(), Denied> {
        self.allow_by(action, target, || self.evaluate(action, target, |is_allowed, _| is_allowed))
    }

    /// Checks the action. Calls `evaluate` only if policies or ACLs must be evaluated.
    fn allow_by(
        &self,
        action: Permission,
        target: Target<'_>,
        evaluate: impl FnOnce() -> bool,
    ) -> Result<(), Denied> {
        let is_allowed = match self.identity {
            Identity::System => true,
            // Fast path: the requester owns the bucket and there is no policy to evaluate.
            Identity::User(user)
                if self.rules.policy.is_none()
                    && (user.is_admin || user.id == *self.owner_of(action, target)) =>
            {
                true
            }
            Identity::User(_) | Identity::Member(_) | Identity::Anonymous => evaluate(),
            Identity::LogDelivery(_) => match target {
                Target::Key(key) => {
                    action == Permission::PutObject
                        && self.accepts_each_log(|authz, source| authz.accepts_log(source, key))
                }
                _ => false,
            },
        };
        if is_allowed { Ok(()) } else { Err(Denied::AccessDenied) }
    }

    /// Returns whether access logs may be delivered to this bucket. This is checked when logging is
    /// configured, before the keys of the log objects are known.
    pub fn accepts_logs(&self) -> bool {
        self.accepts_each_log(|authz, source| authz.accepts_log_source(source))
    }

    /// Checks each log separately, because a policy may accept the log of one source bucket and
    /// reject another bucket's log.
    fn accepts_each_log(&self, takes: impl Fn(&AuthzContext<'_>, &LogSource) -> bool) -> bool {
        let Identity::LogDelivery(sources) = self.identity else { return false };
        !sources.is_empty()
            && sources.iter().all(|source| {
                let identity = Identity::LogDelivery(vec![source.clone()]);
                takes(&AuthzContext { identity: &identity, ..*self }, source)
            })
    }

    fn accepts_log_source(&self, source: &LogSource) -> bool {
        self.is_target_of(source)
            && self.evaluate_log(source, Target::KeysUnder(&source.prefix)) == Some(true)
    }

    /// Checks a log object's key. If no rule allows or denies that exact key, falls back to the
    /// rules for the log prefix.
    fn accepts_log(&self, source: &LogSource, key: &ObjectKey) -> bool {
        self.is_target_of(source)
            && key.as_str().starts_with(&source.prefix)
            && self
                .evaluate_log(source, Target::Key(key))
                .unwrap_or_else(|| self.accepts_log_source(source))
    }

    /// Returns whether this bucket is the originally configured log target. If that bucket was
    /// deleted, another account may have created one with the same name. That account must not
    /// receive the log.
    fn is_target_of(&self, source: &LogSource) -> bool {
        self.bucket.path() == source.target
            && (self.bucket.owner == source.owner || source.target_id == Some(self.bucket.id))
    }

    /// Returns whether the bucket accepts the log: `Some(false)` if a policy denies it, and `None`
    /// if nothing allows it.
    ///
    /// Cross-account log delivery requires a policy statement specific to the source. ACLs, and
    /// statements that accept logs from any account, apply only to same-account delivery.
    fn evaluate_log(&self, source: &LogSource, target: Target<'_>) -> Option<bool> {
        let evaluate = |authz: &AuthzContext<'_>| {
            authz.evaluate(Permission::PutObject, target, |is_allowed, reason| match reason {
                Reason::Denied(_) | Reason::TooExpensive => Some(false),
                _ => is_allowed.then_some(true),
            })
        };
        let verdict = evaluate(self);
        if verdict != Some(true) || self.bucket.owner == source.owner {
            return verdict;
        }
        let lets_anybody_in = source.strangers().into_iter().any(|stranger| {
            let stranger = Identity::LogDelivery(vec![stranger]);
            evaluate(&AuthzContext { identity: &stranger, ..*self }) == Some(true)
        });
        (!lets_anybody_in).then_some(true)
    }

    /// Returns whether the action is allowed solely because of an ACL. Access logs record this, so
    /// that owners can find out whether they still need ACLs.
    pub fn needs_acl(&self, action: Permission, target: Target<'_>) -> bool {
        match self.identity {
            Identity::System | Identity::LogDelivery(_) => false,
            Identity::User(user) if user.is_admin || user.id == *self.owner_of(action, target) => {
                false
            }
            Identity::User(_) | Identity::Member(_) | Identity::Anonymous => {
                self.evaluate(action, target, |is_allowed, reason| {
                    is_allowed && reason == Reason::Granted
                })
            }
        }
    }

    /// Returns the requester's name as shown to administrators.
    pub fn caller(&self) -> String {
        self.identity.principal().to_string()
    }

    /// Explains the decision to administrators.
    pub fn explain(&self, action: Permission, target: Target<'_>) -> String {
        self.evaluate(action, target, |_, reason| format!("{action}: {reason}"))
    }

    /// Returns `false` if no deletion in this bucket could be authorized. `true` is not a grant:
    /// each key must still be checked.
    pub fn may_delete_some(&self) -> bool {
        let depends_on_key = self.has_policies() || self.has_native_acls();
        depends_on_key || self.allow(Permission::DeleteObject, Target::KeysUnder("")).is_ok()
    }

    /// Returns whether a policy denies the action. Also returns `true` if evaluating the policies
    /// exceeds the work budget, because an unevaluated policy might deny the action.
    fn is_explicitly_denied(&self, action: Permission, target: Target<'_>) -> bool {
        self.has_policies()
            && self.evaluate(action, target, |_, reason| {
                matches!(reason, Reason::Denied(_) | Reason::TooExpensive)
            })
    }

    /// Returns whether any policy applies to the request: a bucket policy, or one attached to the
    /// requester, its session or its account.
    fn has_policies(&self) -> bool {
        self.rules.policy.is_some() || matches!(self.identity, Identity::Member(_))
    }

    /// Returns whether a write or delete might be allowed solely because of the bucket's ACL. The
    /// requester may then replace and delete only its own objects (see [`ReplaceLimit`]).
    fn may_be_limited(&self) -> bool {
        let is_exempt = match self.identity {
            // A log delivery whose outcome is unknown is retried. The retry must be able to replace
            // the object from the first attempt.
            Identity::System | Identity::LogDelivery(_) => true,
            Identity::User(_) | Identity::Member(_) | Identity::Anonymous => {
                self.identity.is_admin() || self.identity.user_id() == Some(&self.bucket.owner)
            }
        };
        self.rules.acl.is_some() && !self.rules.is_owner_enforced() && !is_exempt
    }

    /// Like [`Authorizer::allow_replacing`].
    pub fn allow_replacing(
        &self,
        action: Permission,
        key: &ObjectKey,
    ) -> Result<Option<ReplaceLimit>, Denied> {
        if !self.may_be_limited() {
            return self.allow(action, Target::Key(key)).map(|()| None);
        }
        let caller = self.identity.principal();
        Authorizer::new(*self, &caller).allow_replacing(action, key)
    }

    /// Checks a write to the key, and the tags, locks and ACL that the request sets on the new
    /// object. Returns a condition that the command must enforce, or the missing permission as an
    /// error.
    pub fn allow_write(&self, key: &ObjectKey) -> Result<Option<ReplaceLimit>, Permission> {
        let target = Target::Key(key);
        let limit =
            self.allow_replacing(Permission::PutObject, key).map_err(|_| Permission::PutObject)?;
        let may = |action| self.allow(action, target).is_ok();
        let header = |name| self.properties.header(name).is_some();
        let wanted = [
            (Permission::PutObjectTagging, self.properties.tags.is_empty() || self.may_tag(target)),
            (
                Permission::PutObjectRetention,
                !header("x-amz-object-lock-mode") || may(Permission::PutObjectRetention),
            ),
            (
                Permission::PutObjectLegalHold,
                !header("x-amz-object-lock-legal-hold") || may(Permission::PutObjectLegalHold),
            ),
            (
                Permission::PutObjectAcl,
                self.properties.acl.is_none_or(|acl| self.may_set_acl(acl, target)),
            ),
        ];
        wanted
            .into_iter()
            .find(|(_, is_allowed)| !is_allowed)
            .map_or(Ok(limit), |(action, _)| Err(action))
    }

    /// Returns whether the write may set this ACL on its object.
    ///
    /// A requester who may write an object to a bucket may also choose who can read the object.
    /// S3's own examples rely on this. If the requester is a user or a session, its own policies
    /// must also allow `s3:PutObjectAcl`, and no policy may deny it.
    fn may_set_acl(&self, acl: &AclRequest, target: Target<'_>) -> bool {
        if grants_nothing_to_others(acl) {
            return !self.is_explicitly_denied(Permission::PutObjectAcl, target);
        }
        self.may_set_with_write(Permission::PutObjectAcl, target)
    }

    /// Returns whether the write may tag its object. ACLs have no tagging permission, so an ACL
    /// that allows the write also allows tagging.
    fn may_tag(&self, target: Target<'_>) -> bool {
        if self.is_granted_by_acl(Permission::PutObject, target, &self.identity.principal()) {
            self.may_set_with_write(Permission::PutObjectTagging, target)
        } else {
            self.allow(Permission::PutObjectTagging, target).is_ok()
        }
    }

    /// Checks an action that is part of a write, such as setting the object's ACL. Permission to
    /// write to the bucket is enough, unless the requester has policies: those must also allow the
    /// action. An explicit denial always applies.
    fn may_set_with_write(&self, action: Permission, target: Target<'_>) -> bool {
        !self.has_policies()
            || self.evaluate_granted(
                action,
                target,
                Some(PrincipalMatch::Account),
                |is_allowed, _| is_allowed,
            )
    }

    /// Returns whether a key's absence may be revealed to the requester. This requires permission
    /// to list the bucket with the key as the prefix.
    pub fn may_see_missing_key(&self, action: Permission, key: &ObjectKey) -> bool {
        !self.is_explicitly_denied(action, Target::Key(key))
            && self.allow(Permission::ListBucket, Target::ListingOf(key)).is_ok()
    }

    /// Returns the account that owns the target of the action, and may therefore perform it without
    /// a grant. An object belongs to its writer, but its tags belong to the bucket's owner:
    /// <https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObjectTagging.html>
    fn owner_of<'t>(&'t self, action: Permission, target: Target<'t>) -> &'t UserId {
        match target {
            Target::Object(_, row) if !self.rules.is_owner_enforced() && !is_about_tags(action) => {
                &row.head.owner
            }
            _ => &self.bucket.owner,
        }
    }

    /// Evaluates all policies and ACLs, and passes the result and its reason to `map`.
    fn evaluate<T>(
        &self,
        action: Permission,
        target: Target<'_>,
        map: impl FnOnce(bool, Reason<'_>) -> T,
    ) -> T {
        self.evaluate_granted(action, target, None, map)
    }

    /// Like `evaluate`. If `granted` is set, the action is evaluated as if a bucket ACL allowed it.
    fn evaluate_granted<T>(
        &self,
        action: Permission,
        target: Target<'_>,
        granted: Option<PrincipalMatch>,
        map: impl FnOnce(bool, Reason<'_>) -> T,
    ) -> T {
        let caller = self.identity.principal();
        Authorizer::new(*self, &caller).evaluate(action, target, granted, map)
    }

    fn is_granted_by_acl(&self, action: Permission, target: Target<'_>, caller: &Caller) -> bool {
        let is_initiator = match target {
            Target::Upload(_, upload) => {
                caller.account().is_some_and(|account| account.canonical == upload.initiator.0)
            }
            _ => false,
        };
        // The initiator of an upload may list its parts and abort it.
        if is_initiator
            && matches!(
                action,
                Permission::ListMultipartUploadParts | Permission::AbortMultipartUpload
            )
        {
            return true;
        }
        if self.rules.is_owner_enforced() || matches!(target, Target::Replaced(..)) {
            return false;
        }
        let (acl, permission) = match required_acl_permission(action) {
            Some(RequiredAclPermission::OnBucket(permission)) => {
                (self.rules.acl.as_ref(), permission)
            }
            Some(RequiredAclPermission::OnObject(permission)) => {
                (target.object().and_then(|row| row.body.acl.as_ref()), permission)
            }
            None => return false,
        };
        acl.is_some_and(|acl| grants(acl, caller, permission, self.block().ignore_public_acls))
    }

    /// Returns how specifically native ACLs match the caller, or `None` if they do not grant the
    /// permission. Combines the ACLs on the bucket, the object and the longest matching prefix.
    fn match_native(
        &self,
        action: Permission,
        target: Target<'_>,
        caller: &Caller,
    ) -> Option<PrincipalMatch> {
        self.bucket.native_acls?;
        let (rights, of_bucket, of_prefix, of_object) = match required_right(action)? {
            RequiredRight::OnVolume(_) => return None,
            RequiredRight::OnBucket(rights) => (rights, true, None, None),
            RequiredRight::Listing => {
                let prefix = match target {
                    Target::ListingOf(key) => Some(key.as_str()),
                    _ => self.properties.prefix(),
                };
                (NativeRights::LIST, true, prefix, None)
            }
            RequiredRight::OnPrefix(rights) => {
                (rights, true, target.key().map(ObjectKey::as_str), None)
            }
            RequiredRight::OnObject(rights) => {
                let object = match target {
                    Target::Object(_, row) | Target::Replaced(_, row) => Some(row),
                    _ => None,
                };
                // A write that creates the object can also set its tags and locks. There is no
                // object yet, so the caller needs the right on the bucket or the prefix.
                let is_along = rights == NativeRights::WRITE && matches!(target, Target::Key(_));
                (rights, is_along, target.key().map(ObjectKey::as_str), object)
            }
        };
        // The bucket's native ACLs do not apply to objects owned by other accounts.
        let is_bucket_s = of_object.is_none_or(|row| self.is_of_bucket(row));
        let native = self.rules.native.as_ref().filter(|_| is_bucket_s);
        let of_bucket = native.filter(|_| of_bucket).map(|native| &native.bucket);
        let of_prefix = native.zip(of_prefix).and_then(|(native, key)| match target {
            // A longer prefix within the directory has its own ACL, which overrides this one.
            Target::Directory(_) if native.has_within(key) => None,
            _ => native.above(key),
        });
        let of_object = of_object.and_then(|row| row.body.native_acl.as_ref());
        let acls = [of_bucket, of_prefix, of_object].into_iter().flatten();
        match_native_acls(acls, self.identity, caller, rights, self.block().ignore_public_acls)
    }

    /// Returns whether the requester may read or set the native ACL of a prefix or an object.
    ///
    /// The S3 permission to read or set ACLs is not sufficient, because a native ACL can grant
    /// rights that an S3 ACL cannot grant. If the native ACL names only the requester's account,
    /// the requester's own policies must allow the action, too.
    pub fn has_native_right(&self, action: Permission, target: Target<'_>) -> bool {
        let caller = self.identity.principal();
        self.match_native(action, target, &caller).is_some() && self.allow(action, target).is_ok()
    }

    /// Returns whether this bucket's prefixes and keys can have native ACLs.
    pub fn has_native_acls(&self) -> bool {
        self.bucket.native_acls.is_some()
    }

    /// Returns whether the object belongs to the bucket's owner.
    pub fn is_of_bucket(&self, row: &KeyRow) -> bool {
        self.rules.is_owner_enforced() || row.head.owner == self.bucket.owner
    }

    /// Derives a new object's owner and ACL from the request and the bucket settings.
    pub fn new_object_access(
        &self,
        tables: &dyn ReadTables,
    ) -> ApplyResult<NewObjectAccess, Denied> {
        let bucket_owner = &self.bucket.owner;
        // Objects written by anonymous requesters and administrators belong to the bucket's owner.
        let writer =
            self.identity.user_id().filter(|_| !self.identity.is_admin()).unwrap_or(bucket_owner);
        if self.rules.is_owner_enforced() {
            let is_right = self.properties.acl.is_none_or(|acl| is_enforced_acl(acl, bucket_owner));
            let written = NewObjectAccess { owner: bucket_owner.clone(), acl: None };
            return if is_right { Ok(written) } else { Err(Denied::AclNotSupported.into()) };
        }
        let gives_up =
            self.properties.acl == Some(&AclRequest::Canned(CannedAcl::BucketOwnerFullControl));
        let is_given_up =
            gives_up && self.rules.ownership == Some(ObjectOwnership::BucketOwnerPreferred);
        let owner = if is_given_up { bucket_owner } else { writer };
        let acl =
            self.check_public_block(object_acl(tables, self.properties.acl, owner, bucket_owner)?)?;
        Ok(NewObjectAccess { owner: owner.clone(), acl })
    }

    /// Converts a requested ACL to its stored form. The ACL is for the bucket, or for an object in
    /// it that belongs to `owner`.
    pub fn new_acl(
        &self,
        tables: &dyn ReadTables,
        request: &AclRequest,
        owner: &UserId,
    ) -> ApplyResult<Option<Acl>, Denied> {
        if self.rules.is_owner_enforced() {
            let is_right = is_enforced_acl(request, &self.bucket.owner);
            return if is_right { Ok(None) } else { Err(Denied::AclNotSupported.into()) };
        }
        Ok(self.check_public_block(object_acl(
            tables,
            Some(request),
            owner,
            &self.bucket.owner,
        )?)?)
    }

    fn check_public_block(&self, acl: Option<Acl>) -> Result<Option<Acl>, Denied> {
        let is_blocked = self.block().block_public_acls && acl.as_ref().is_some_and(Acl::is_public);
        if is_blocked { Err(Denied::AccessDenied) } else { Ok(acl) }
    }

    /// Returns the owner and the effective ACL of an object.
    pub fn acl_of(&self, row: &KeyRow) -> (UserId, Acl) {
        if self.rules.is_owner_enforced() {
            return (self.bucket.owner.clone(), Acl::private(&self.bucket.owner.0));
        }
        let owner = row.head.owner.clone();
        let acl = row.body.acl.clone().unwrap_or_else(|| Acl::private(&owner.0));
        (owner, acl)
    }
}

/// Returns whether the ACL gives access only to the owners of the object and the bucket. Setting
/// such an ACL needs no additional permission.
fn grants_nothing_to_others(acl: &AclRequest) -> bool {
    use CannedAcl::{BucketOwnerFullControl, BucketOwnerRead, Private};
    matches!(acl, AclRequest::Canned(Private | BucketOwnerRead | BucketOwnerFullControl))
}

fn is_about_tags(action: Permission) -> bool {
    matches!(
        action,
        Permission::GetObjectTagging
            | Permission::GetObjectVersionTagging
            | Permission::PutObjectTagging
            | Permission::PutObjectVersionTagging
            | Permission::DeleteObjectTagging
            | Permission::DeleteObjectVersionTagging
    )
}
