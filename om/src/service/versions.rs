//! Bucket versioning, and per-version locks and tags.

use om_access::{Action, Target};
use om_api as api;
use om_core::namespace::{self, Missing};
use om_core::{AuthorizedSnapshot, VersioningStatus};
use om_policy::KeyName;
use rpc::{CallContext, CallError};
use types::{Bypass, RetentionMode};

use super::OmService;
use super::bucket_access::BucketAccess;
use super::calls::{Kind, ReadError, proposal_id, proposal_id_for_attempt, retry_on_conflict};
use crate::convert::IntoApi;

/// Returns the requested governance bypass, if the requester is authorized to use it. Otherwise,
/// the request continues without a bypass, and fails if the version is locked.
pub(super) fn granted(asked: Bypass, may: impl FnOnce(Action) -> bool) -> Bypass {
    match asked {
        Bypass::Governance if may(Action::BypassGovernanceRetention) => Bypass::Governance,
        Bypass::Governance | Bypass::No => Bypass::No,
    }
}

/// Exposes values from the request body to policy conditions.
fn describe<'r>(change: &'r api::VersionChange, entry: &mut BucketAccess<'r>) {
    match change {
        api::VersionChange::Tags(tags) => {
            entry.properties.tags = tags.as_deref().unwrap_or_default()
        }
        api::VersionChange::Retention { retention: Some(retention), .. } => {
            let mode = match retention.mode {
                RetentionMode::Governance => "GOVERNANCE",
                RetentionMode::Compliance => "COMPLIANCE",
            };
            entry.properties.more.push((KeyName::ObjectLockMode, mode.into()));
            entry
                .properties
                .more
                .push((KeyName::ObjectLockRetainUntilDate, retention.until.into()));
        }
        api::VersionChange::Retention { retention: None, .. } | api::VersionChange::Modified(_) => {
        }
        api::VersionChange::LegalHold(hold) => {
            entry
                .properties
                .more
                .push((KeyName::ObjectLockLegalHold, if *hold { "ON" } else { "OFF" }.into()));
        }
    }
}

impl OmService {
    pub(super) async fn set_versioning(
        &self,
        cx: CallContext,
        request: api::SetVersioning,
    ) -> Result<(), CallError<api::SetVersioningRejected>> {
        let bucket = self
            .log
            .read(cx.deadline, |tables| {
                let bucket = self
                    .enter(tables, &request.by, &request.bucket, None, Action::PutBucketVersioning)?
                    .bucket;
                Ok(bucket.id)
            })
            .await?;
        let status =
            if request.enabled { VersioningStatus::Enabled } else { VersioningStatus::Suspended };
        let set = self
            .log
            .propose(
                proposal_id(&cx, Kind::SetVersioning),
                om_core::SetVersioning { bucket, status },
                cx.deadline,
            )
            .await;
        set.map_err(|error| error.map_rejection(IntoApi::into_api))
    }

    pub(super) async fn set_bucket_lock(
        &self,
        cx: CallContext,
        request: api::SetBucketLock,
    ) -> Result<(), CallError<api::SetBucketLockRejected>> {
        let bucket = self
            .log
            .read(cx.deadline, |tables| {
                let action = Action::PutBucketObjectLockConfiguration;
                let bucket = self.enter(tables, &request.by, &request.bucket, None, action)?.bucket;
                Ok(bucket.id)
            })
            .await?;
        let command = om_core::SetBucketLock { bucket, default: request.default };
        let set =
            self.log.propose(proposal_id(&cx, Kind::SetBucketLock), command, cx.deadline).await;
        set.map_err(|error| error.map_rejection(IntoApi::into_api))
    }

    pub(super) async fn update_version(
        &self,
        cx: CallContext,
        request: api::UpdateVersion,
    ) -> Result<api::VersionUpdated, CallError<api::UpdateVersionRejected>> {
        retry_on_conflict(api::UpdateVersionRejected::Changed, |attempt| {
            self.try_to_update_version(&cx, request.clone(), attempt)
        })
        .await
    }

    async fn try_to_update_version(
        &self,
        cx: &CallContext,
        request: api::UpdateVersion,
        attempt: u8,
    ) -> Result<api::VersionUpdated, CallError<api::UpdateVersionRejected>> {
        type Rejected = api::UpdateVersionRejected;
        let action = match (&request.change, request.version) {
            (api::VersionChange::Tags(Some(_)), None) => Action::PutObjectTagging,
            (api::VersionChange::Tags(Some(_)), Some(_)) => Action::PutObjectVersionTagging,
            (api::VersionChange::Tags(None), None) => Action::DeleteObjectTagging,
            (api::VersionChange::Tags(None), Some(_)) => Action::DeleteObjectVersionTagging,
            (api::VersionChange::Retention { .. }, _) => Action::PutObjectRetention,
            (api::VersionChange::LegalHold(_), _) => Action::PutObjectLegalHold,
            (api::VersionChange::Modified(_), _) => Action::PutObject,
        };
        let (bucket, change, authorized, origin) = self
            .log
            .read(cx.deadline, |tables| {
                let mut entry = self.open::<Rejected>(tables, &request.by, &request.bucket)?;
                describe(&request.change, &mut entry);
                let row = if action == Action::PutObject {
                    // Permission to overwrite the object also covers changing its modification
                    // time.
                    entry.allow_replacing::<Rejected>(tables, action, &request.key)?;
                    namespace::version(tables, entry.bucket.id, &request.key, request.version)?
                } else {
                    entry.object(tables, action, &request.key, request.version)?
                };
                let row = row.map_err(|missing| {
                    ReadError::Rejected(match missing {
                        Missing::Key => Rejected::NoSuchKey,
                        Missing::Version => Rejected::NoSuchVersion,
                        Missing::DeleteMarker(version) => Rejected::DeleteMarker(version),
                    })
                })?;
                let change = match &request.change {
                    api::VersionChange::Tags(tags) => {
                        om_core::VersionChange::Tags(tags.clone().unwrap_or_default())
                    }
                    api::VersionChange::Retention { retention, bypass } => {
                        let bypass = granted(*bypass, |action| {
                            entry.authz().allow(action, Target::Key(&request.key)).is_ok()
                        });
                        om_core::VersionChange::Retention(*retention, bypass)
                    }
                    api::VersionChange::LegalHold(hold) => om_core::VersionChange::LegalHold(*hold),
                    api::VersionChange::Modified(time) => om_core::VersionChange::Modified(*time),
                };
                Ok((
                    entry.bucket.id,
                    change,
                    AuthorizedSnapshot::from_row(Some(&row)),
                    entry.origin(cx),
                ))
            })
            .await?;
        let command = om_core::UpdateVersion {
            bucket,
            key: request.key,
            version: request.version,
            change,
            now: self.clock.certain(),
            origin,
            authorized: Some(Box::new(authorized)),
        };
        let updated = self
            .log
            .propose(
                proposal_id_for_attempt(cx, Kind::UpdateVersion, attempt),
                command,
                cx.deadline,
            )
            .await;
        let version = updated.map_err(|error| error.map_rejection(IntoApi::into_api))?;
        Ok(api::VersionUpdated { version })
    }
}
