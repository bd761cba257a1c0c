//! Opens a bucket for a request. Checks the credential first, then the bucket, then the permission,
//! which is also the order in which S3 reports errors.

use std::sync::Arc;

use bucket_config::PublicAccessBlock;
use om_access::{
    Action, Authorizer, AuthzContext, BucketAccessRules, Denied, Identity, NewObjectAccess,
    RequestProperties, Target,
};
use om_api as api;
use om_core::ReplaceLimit;
use om_core::iam::account_by_id;
use om_core::namespace::{self, Missing};
use om_core::paths;
use om_core::rows::{BucketRow, KeyRow};
use runtime::RecentRequests;
use tables::{ReadTables, StorageFault};
use types::{BucketPath, ObjectId, ObjectKey, RequestId, VersionId};

use super::OmService;
use super::calls::{
    BucketRefusal, ReadError, Refusal, denied, find_bucket, properties, unauthorized,
};

/// A bucket opened for a request, with the context needed to authorize actions on it.
#[derive(Debug)]
pub(super) struct BucketAccess<'r> {
    pub(super) identity: Arc<Identity>,
    pub(super) bucket: Arc<BucketRow>,
    pub(super) rules: Arc<BucketAccessRules>,
    account_block: PublicAccessBlock,
    pub(super) properties: RequestProperties<'r>,
    is_logged: bool,
    pub(super) is_form: bool,
    request: Option<RequestId>,
    refusals: Arc<RecentRequests<api::Explanation>>,
}

impl BucketAccess<'_> {
    pub(super) fn authz(&self) -> AuthzContext<'_> {
        AuthzContext {
            identity: &self.identity,
            properties: &self.properties,
            bucket: &self.bucket,
            rules: &self.rules,
            account_block: self.account_block,
        }
    }

    /// Records why the request was refused, so that administrators can look it up.
    fn note_refusal(&self, why: String) {
        let Some(request) = self.request else { return };
        let caller = self.authz().caller();
        let bucket = Some(self.bucket.path().to_string());
        self.refusals
            .note(request, api::Explanation { at: self.properties.now, caller, bucket, why });
    }

    pub(super) fn allow<R: Refusal>(
        &self,
        action: Action,
        target: Target<'_>,
    ) -> Result<(), ReadError<R>> {
        self.authz().allow(action, target).map_err(|why| {
            self.note_refusal(self.authz().explain(action, target));
            denied(why)
        })
    }

    /// Authorizes writing or deleting the key. If the request may replace only some objects,
    /// returns a condition that the command must enforce.
    pub(super) fn allow_replacing<R: Refusal>(
        &self,
        tables: &dyn ReadTables,
        action: Action,
        key: &ObjectKey,
    ) -> Result<Option<ReplaceLimit>, ReadError<R>> {
        let limit = self
            .authz()
            .allow_replacing(action, key)
            .map_err(|why| self.refuse(action, key, why))?;
        self.check_limit(tables, action, key, limit)
    }

    /// Like [`may_with_contents`], but also records a refusal for administrators.
    pub(super) fn allow_contents<R: Refusal>(
        &self,
        action: Action,
        key: &ObjectKey,
        limit: Option<ReplaceLimit>,
    ) -> Result<Option<ReplaceLimit>, ReadError<R>> {
        let caller = self.identity.principal();
        let authorizer = Authorizer::new(self.authz(), &caller);
        may_with_contents(&authorizer, action, key, limit).map_err(|why| {
            let reason = self.authz().explain(action, Target::Directory(key));
            self.note_refusal(format!(
                "{reason}; the permission is required for everything in {key}"
            ));
            denied(why)
        })
    }

    /// Authorizes a write to the key, including everything that the request sets on the new object.
    /// If the request may replace only some objects, returns a condition that the command must
    /// enforce.
    pub(super) fn allow_write<R: Refusal>(
        &self,
        tables: &dyn ReadTables,
        key: &ObjectKey,
    ) -> Result<Option<ReplaceLimit>, ReadError<R>> {
        let limit = self.allow_commit(key)?;
        self.check_limit(tables, Action::PutObject, key, limit)
    }

    /// Like [`Self::allow_write`], but does not check the key's current object. That object may
    /// have been written by an earlier attempt of the same call, and only the command can detect
    /// this.
    pub(super) fn allow_commit<R: Refusal>(
        &self,
        key: &ObjectKey,
    ) -> Result<Option<ReplaceLimit>, ReadError<R>> {
        self.authz()
            .allow_write(key)
            .map_err(|action| self.refuse(action, key, Denied::AccessDenied))
    }

    fn refuse<R: Refusal>(&self, action: Action, key: &ObjectKey, why: Denied) -> ReadError<R> {
        self.note_refusal(self.authz().explain(action, Target::Key(key)));
        denied(why)
    }

    /// Fails early, before the client uploads any data, if the `ReplaceLimit` forbids replacing the
    /// key's current object. The command repeats this check.
    fn check_limit<R: Refusal>(
        &self,
        tables: &dyn ReadTables,
        action: Action,
        key: &ObjectKey,
        limit: Option<ReplaceLimit>,
    ) -> Result<Option<ReplaceLimit>, ReadError<R>> {
        if let Some(limit) = &limit
            && limit.forbids(tables, &self.bucket, key)?
        {
            self.note_refusal(format!(
                "{action}: the bucket's ACL allows other accounts to replace and delete only their \
                 own objects"
            ));
            return Err(denied(Denied::AccessDenied));
        }
        Ok(limit)
    }

    /// Checks whether the requester may make a request conditional on the object's properties.
    /// Otherwise, a client without read permission could find out the object's ETag or size by
    /// trying conditions until one holds.
    pub(super) fn may_probe(
        &self,
        tables: &dyn ReadTables,
        key: &ObjectKey,
        version: Option<VersionId>,
    ) -> Result<Result<(), Denied>, StorageFault> {
        let caller = self.identity.principal();
        may_probe(&Authorizer::new(self.authz(), &caller), tables, key, version)
    }

    /// Authorizes a write to the key. If the write is conditional, also checks whether the
    /// requester is authorized to evaluate the precondition.
    pub(super) fn allow_write_if<R: Refusal>(
        &self,
        tables: &dyn ReadTables,
        key: &ObjectKey,
        condition: &api::WriteCondition,
    ) -> Result<Option<ReplaceLimit>, ReadError<R>> {
        let limit = self.allow_write(tables, key)?;
        self.allow_condition(tables, key, condition)?;
        Ok(limit)
    }

    pub(super) fn allow_condition<R: Refusal>(
        &self,
        tables: &dyn ReadTables,
        key: &ObjectKey,
        condition: &api::WriteCondition,
    ) -> Result<(), ReadError<R>> {
        if condition.probes() { self.may_probe(tables, key, None)?.map_err(denied) } else { Ok(()) }
    }

    /// Returns whether the request is allowed only because of an ACL. Only access logs need this,
    /// so the result is `false` if the bucket has no access log.
    pub(super) fn needed_acl(&self, action: Action, target: Target<'_>) -> bool {
        self.is_logged && self.authz().needs_acl(action, target)
    }

    /// Returns the owner and the ACL of the object that this request writes.
    pub(super) fn new_object_access<R: Refusal>(
        &self,
        tables: &dyn ReadTables,
    ) -> Result<NewObjectAccess, ReadError<R>> {
        self.authz().new_object_access(tables).map_err(unauthorized)
    }

    /// Returns the object version pinned by an in-progress read, even if it has since been
    /// superseded. The inner error means that the version no longer exists.
    ///
    /// In an unversioned bucket, overwriting an object deletes its row, so the OM can no longer
    /// locate its blocks. Readers that already know the locations can continue, because the blocks
    /// are kept for a grace period. The OM never locates a block just because a gateway names it:
    /// the block must belong to an object that the requester may read.
    pub(super) fn pinned<R: Refusal>(
        &self,
        tables: &dyn ReadTables,
        action: Action,
        key: &ObjectKey,
        object: ObjectId,
    ) -> Result<Result<KeyRow, Missing>, ReadError<R>> {
        match namespace::object(tables, self.bucket.id, key, object)? {
            Some(row) => {
                self.allow(action, Target::Object(key, &row))?;
                Ok(Ok(row))
            }
            None => Ok(Err(Missing::Key)),
        }
    }

    /// Authorizes `action` on the requested object and returns the object. The inner error means
    /// that the object does not exist and the requester is allowed to know that.
    pub(super) fn object<R: Refusal>(
        &self,
        tables: &dyn ReadTables,
        action: Action,
        key: &ObjectKey,
        version: Option<VersionId>,
    ) -> Result<Result<KeyRow, Missing>, ReadError<R>> {
        match namespace::version(tables, self.bucket.id, key, version)? {
            Ok(row) => {
                self.allow(action, Target::Object(key, &row))?;
                Ok(Ok(row))
            }
            Err(missing) if self.authz().may_see_missing_key(action, key) => Ok(Err(missing)),
            Err(_) => {
                self.note_refusal(format!(
                    "{key} does not exist, but the response does not reveal this, because the \
                     caller may not list the bucket"
                ));
                Err(denied(Denied::AccessDenied))
            }
        }
    }
}

/// Authorizes deleting the key or one of its versions. Either the bucket's rules or the object's
/// own native ACL can allow this. If the request may delete only some objects, returns a condition
/// that the command must enforce.
pub(super) fn may_delete(
    authorizer: &Authorizer<'_>,
    tables: &dyn ReadTables,
    action: Action,
    key: &ObjectKey,
    version: Option<VersionId>,
) -> Result<Result<Option<ReplaceLimit>, Denied>, StorageFault> {
    let authz = authorizer.authz();
    let allowed = match authorizer.allow_replacing(action, key) {
        Ok(Some(limit)) if limit.forbids(tables, authz.bucket, key)? => Err(Denied::AccessDenied),
        allowed => allowed,
    };
    if allowed.is_ok() || !authz.has_native_acls() {
        return Ok(allowed);
    }
    let found = namespace::version(tables, authz.bucket.id, key, version)?;
    Ok(found.map_or(allowed, |row| {
        authorizer.allow(action, Target::Replaced(key, &row)).map(|()| None)
    }))
}

/// Authorizes an action on everything in a directory of a file system bucket. Succeeds for all
/// other keys, because they have no contents. `limit` is the result of authorizing the key itself.
pub(super) fn may_with_contents(
    authorizer: &Authorizer<'_>,
    action: Action,
    key: &ObjectKey,
    limit: Option<ReplaceLimit>,
) -> Result<Option<ReplaceLimit>, Denied> {
    if !paths::is_directory(authorizer.authz().bucket.id, key) {
        return Ok(limit);
    }
    match limit {
        // The directory may contain objects of other accounts.
        Some(_) => Err(Denied::AccessDenied),
        None => authorizer.allow(action, Target::Directory(key)).map(|()| None),
    }
}

/// Checks whether the requester may make a request conditional on the object's properties.
/// Otherwise, a client without read permission could find out the object's ETag or size by trying
/// conditions until one holds.
pub(super) fn may_probe(
    authorizer: &Authorizer<'_>,
    tables: &dyn ReadTables,
    key: &ObjectKey,
    version: Option<VersionId>,
) -> Result<Result<(), Denied>, StorageFault> {
    let read = if version.is_some() { Action::GetObjectVersion } else { Action::GetObject };
    let found = namespace::version(tables, authorizer.authz().bucket.id, key, version)?;
    Ok(found.map_or(Ok(()), |row| authorizer.allow(read, Target::Object(key, &row))))
}

/// Reason why a bucket cannot be opened.
enum NotOpened {
    NoSuchBucket,
    Denied(Denied),
}

impl OmService {
    /// Opens the bucket without authorizing any action. The caller is responsible for
    /// authorization.
    pub(super) fn open<'r, R: BucketRefusal>(
        &self,
        tables: &dyn ReadTables,
        by: &'r api::Requester,
        bucket: &BucketPath,
    ) -> Result<BucketAccess<'r>, ReadError<R>> {
        self.open_as(tables, by, bucket, R::no_such_bucket, |context| {
            context.expected_owner.as_deref()
        })
    }

    /// Like [`Self::open`], for a bucket that is not the one in the request's URL, such as the
    /// source of a copy.
    pub(super) fn open_as<'r, R: Refusal>(
        &self,
        tables: &dyn ReadTables,
        by: &'r api::Requester,
        bucket: &BucketPath,
        no_such_bucket: impl FnOnce() -> R,
        expected_owner: fn(&api::RequestContext) -> Option<&str>,
    ) -> Result<BucketAccess<'r>, ReadError<R>> {
        let refusal = |why| match why {
            NotOpened::NoSuchBucket => no_such_bucket(),
            NotOpened::Denied(why) => R::denied(why),
        };
        let opened = self.try_open(tables, by, bucket, by.context().and_then(expected_owner));
        opened.map_err(|error| error.map_rejection(refusal))
    }

    fn try_open<'r>(
        &self,
        tables: &dyn ReadTables,
        by: &'r api::Requester,
        bucket: &BucketPath,
        expected_owner: Option<&'r str>,
    ) -> Result<BucketAccess<'r>, ReadError<NotOpened>> {
        let identity = self.shared_identity(tables, by);
        let identity = identity.map_err(|error| error.map_rejection(NotOpened::Denied))?;
        let bucket = self.buckets.get(tables, bucket, |tables| {
            find_bucket(tables, bucket)?.ok_or(ReadError::Rejected(NotOpened::NoSuchBucket))
        })?;
        // The request may also identify the expected owner by account number, as in AWS.
        let is_named = |id: &&str| id.len() == 12 && bucket.owner.0 != **id;
        let named = expected_owner
            .filter(is_named)
            .map(|id| account_by_id(tables, id))
            .transpose()?
            .flatten();
        let expected_owner =
            expected_owner.filter(|_| named.is_none_or(|account| account.id != bucket.owner));
        let rules = self.bucket_access_cache.get(tables, &bucket)?;
        // Most requests come from the bucket's owner, whose row has already been loaded.
        let looked_up = match identity.account() {
            Some(account) if account.id == bucket.owner => None,
            _ => namespace::user(tables, &bucket.owner)?,
        };
        let owner =
            looked_up.as_ref().or(identity.account().filter(|account| account.id == bucket.owner));
        let account_block = owner.and_then(|owner| owner.block).unwrap_or_default();
        let is_weighed = rules.has_policy() || matches!(*identity, Identity::Member(_));
        let resource_account = owner.filter(|_| is_weighed).map(|owner| owner.account_id());
        let properties = RequestProperties {
            expected_owner,
            resource_account,
            ..properties(by, self.clock.now())
        };
        let is_logged = by.context().is_some_and(|context| context.is_logged);
        let is_form = by.context().is_some_and(|context| context.is_form);
        let entry = BucketAccess {
            identity,
            rules,
            account_block,
            bucket,
            properties,
            is_logged,
            is_form,
            request: by.context().and_then(|context| context.request),
            refusals: Arc::clone(&self.refusals),
        };
        if !entry.authz().is_expected() {
            entry.note_refusal(
                "the bucket owner does not match the expected owner in the request".to_owned(),
            );
            return Err(ReadError::Rejected(NotOpened::Denied(Denied::AccessDenied)));
        }
        if !entry.authz().is_paid_for() {
            entry.note_refusal(
                "this is a Requester Pays bucket, but the request does not agree to pay".to_owned(),
            );
            return Err(ReadError::Rejected(NotOpened::Denied(Denied::AccessDenied)));
        }
        Ok(entry)
    }

    /// Opens the bucket and authorizes one action on it or on one of its keys. The decision must
    /// not depend on the key's current object.
    pub(super) fn enter<'r, R: BucketRefusal>(
        &self,
        tables: &dyn ReadTables,
        by: &'r api::Requester,
        bucket: &BucketPath,
        key: Option<&ObjectKey>,
        action: Action,
    ) -> Result<BucketAccess<'r>, ReadError<R>> {
        let entry = self.open(tables, by, bucket)?;
        entry.allow(action, key.map_or(Target::Bucket, Target::Key))?;
        Ok(entry)
    }
}

#[cfg(test)]
mod tests {
    use om_access::PASSED_HEADERS;

    #[test]
    fn gateways_pass_on_the_headers_that_policies_can_use() {
        let asked: Vec<&str> = PASSED_HEADERS.iter().map(|(name, _)| *name).collect();
        assert_eq!(asked, super::api::RequestContext::HEADERS);
    }
}
