//! Reads and sets ACLs. Replies contain the names of grantees, while requests contain their ids.

use bucket_config::BucketAcl;
use om_access::{Action, Denied, Target};
use om_api as api;
use om_api::BucketRejected::NoSuchBucket;
use om_core::namespace::Missing;
use om_core::rows::{Origin, UserId};
use om_core::{
    AuthorizedSnapshot, ConfigChange, SetBucketConfig, UpdateVersion, UpdateVersionRejected,
    VersionChange,
};
use rpc::{CallContext, CallError};
use tables::StorageFault;
use types::{Acl, BucketId, Grantee, VersionId};

use super::OmService;
use super::buckets::Names;
use super::calls::{
    Kind, ReadError, denied, proposal_id, proposal_id_for_attempt, retry_on_conflict, unauthorized,
};

type Rejected = api::AclRejected;

fn missing(missing: Missing) -> ReadError<Rejected> {
    ReadError::Rejected(match missing {
        Missing::Key => Rejected::NoSuchKey,
        Missing::Version => Rejected::NoSuchVersion,
        Missing::DeleteMarker(version) => Rejected::DeleteMarker(version),
    })
}

fn show(
    owner: &UserId,
    acl: Acl,
    version: Option<VersionId>,
    names: &mut Names<'_>,
) -> Result<api::AclInfo, StorageFault> {
    let grants = acl.grants.into_iter().map(|grant| {
        let grantee = match grant.grantee {
            Grantee::User(id) => api::GranteeInfo::User(names.show(&UserId(id))?),
            Grantee::Group(group) => api::GranteeInfo::Group(group),
        };
        Ok(api::GrantInfo { grantee, permission: grant.permission })
    });
    Ok(api::AclInfo {
        grants: grants.collect::<Result<_, StorageFault>>()?,
        owner: names.show(owner)?,
        version,
    })
}

impl OmService {
    pub(super) async fn get_acl(
        &self,
        cx: CallContext,
        request: api::GetAcl,
    ) -> Result<api::AclInfo, CallError<Rejected>> {
        self.log
            .read(cx.deadline, |tables| {
                let entry = self.open::<Rejected>(tables, &request.by, &request.bucket)?;
                let mut names = Names::new(tables);
                match &request.of {
                    api::AclTarget::Bucket => {
                        entry.allow(Action::GetBucketAcl, Target::Bucket)?;
                        Ok(show(
                            &entry.bucket.owner,
                            entry.rules.acl(&entry.bucket),
                            None,
                            &mut names,
                        )?)
                    }
                    api::AclTarget::Object { key, version } => {
                        let action = if version.is_some() {
                            Action::GetObjectVersionAcl
                        } else {
                            Action::GetObjectAcl
                        };
                        let row = entry.object(tables, action, key, *version)?.map_err(missing)?;
                        let (owner, acl) = entry.authz().acl_of(&row);
                        Ok(show(
                            &owner,
                            acl,
                            row.head.shown_version(entry.bucket.versioning),
                            &mut names,
                        )?)
                    }
                }
            })
            .await
    }

    pub(super) async fn set_acl(
        &self,
        cx: CallContext,
        request: api::SetAcl,
    ) -> Result<api::AclSet, CallError<Rejected>> {
        retry_on_conflict(Rejected::Changed, |attempt| self.try_to_set_acl(&cx, &request, attempt))
            .await
    }

    async fn try_to_set_acl(
        &self,
        cx: &CallContext,
        request: &api::SetAcl,
        attempt: u8,
    ) -> Result<api::AclSet, CallError<Rejected>> {
        let (bucket, acl, authorized, origin) = self.acl_to_set(cx, request).await?;
        match &request.of {
            api::AclTarget::Bucket => {
                let change = match acl {
                    Some(acl) => ConfigChange::Put(Box::new(BucketAcl { acl }.into())),
                    None => ConfigChange::Delete(bucket_config::ConfigKind::Acl),
                };
                let command = SetBucketConfig { bucket, change, now: self.clock.now() };
                let set =
                    self.log.propose(proposal_id(cx, Kind::SetAcl), command, cx.deadline).await;
                // Setting an ACL fails only if the bucket does not exist. The command's other
                // rejections apply to other kinds of documents.
                set.map_err(|error| error.map_rejection(|_| Rejected::Bucket(NoSuchBucket)))?;
                Ok(api::AclSet { version: None })
            }
            api::AclTarget::Object { key, version } => {
                let (key, version, change) = (key.clone(), *version, VersionChange::Acl(acl));
                let command = UpdateVersion {
                    bucket,
                    key,
                    version,
                    change,
                    now: self.clock.now(),
                    origin,
                    authorized,
                };
                let set = self
                    .log
                    .propose(
                        proposal_id_for_attempt(cx, Kind::SetAcl, attempt),
                        command,
                        cx.deadline,
                    )
                    .await;
                let version = set.map_err(|error| {
                    error.map_rejection(|rejected| match rejected {
                        UpdateVersionRejected::NoSuchBucket => Rejected::Bucket(NoSuchBucket),
                        UpdateVersionRejected::NoSuchKey => Rejected::NoSuchKey,
                        UpdateVersionRejected::NoSuchVersion => Rejected::NoSuchVersion,
                        UpdateVersionRejected::DeleteMarker(version) => {
                            Rejected::DeleteMarker(version)
                        }
                        UpdateVersionRejected::Changed => Rejected::Changed,
                        // These two rejections occur only when a lock is changed.
                        UpdateVersionRejected::NoObjectLock | UpdateVersionRejected::Locked => {
                            Rejected::Bucket(Denied::AccessDenied.into())
                        }
                    })
                })?;
                Ok(api::AclSet { version })
            }
        }
    }

    /// Authorizes the request and returns the ACL to store, along with the object state it was
    /// authorized against.
    async fn acl_to_set(
        &self,
        cx: &CallContext,
        request: &api::SetAcl,
    ) -> Result<
        (BucketId, Option<Acl>, Option<Box<AuthorizedSnapshot>>, Option<Origin>),
        CallError<Rejected>,
    > {
        self.log
            .read(cx.deadline, |tables| {
                let entry = self.open::<Rejected>(tables, &request.by, &request.bucket)?;
                let (owner, authorized) = match &request.of {
                    api::AclTarget::Bucket => {
                        entry.allow(Action::PutBucketAcl, Target::Bucket)?;
                        (entry.bucket.owner.clone(), None)
                    }
                    api::AclTarget::Object { key, version } => {
                        let action = if version.is_some() {
                            Action::PutObjectVersionAcl
                        } else {
                            Action::PutObjectAcl
                        };
                        let row = entry.object(tables, action, key, *version)?.map_err(missing)?;
                        (
                            entry.authz().acl_of(&row).0,
                            Some(Box::new(AuthorizedSnapshot::from_row(Some(&row)))),
                        )
                    }
                };
                if request.owner.as_ref().is_some_and(|named| *named != owner.0) {
                    return Err(denied(Denied::AccessDenied));
                }
                let acl =
                    entry.authz().new_acl(tables, &request.acl, &owner).map_err(unauthorized)?;
                Ok((entry.bucket.id, acl, authorized, entry.origin(cx)))
            })
            .await
    }
}
