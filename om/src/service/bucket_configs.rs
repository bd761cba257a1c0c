//! Gets and sets bucket configuration.

use bucket_config::access::ObjectOwnership;
use bucket_config::{BucketDocument, ConfigKind, Invalid};
use om_access::{Denied, permission_to_delete, permission_to_get, permission_to_put};
use om_api as api;
use om_core::namespace;
use om_policy::Policy;
use rpc::{CallContext, CallError};

use super::OmService;
use super::access_logs::only_the_owner;
use super::bucket_access::BucketAccess;
use super::calls::{Kind, ReadError, denied, find_bucket, proposal_id};
use crate::convert::IntoApi;

impl OmService {
    pub(super) async fn get_bucket_config(
        &self,
        cx: CallContext,
        request: api::GetBucketConfig,
    ) -> Result<api::BucketConfig, CallError<api::BucketRejected>> {
        self.log
            .read(cx.deadline, |tables| {
                let action = permission_to_get(request.kind);
                let entry = self.enter(tables, &request.by, &request.bucket, None, action)?;
                let row = namespace::bucket_config(tables, entry.bucket.id, request.kind)?;
                let is_public =
                    (request.kind == ConfigKind::PolicyStatus).then(|| entry.authz().is_public());
                let (document, changed) = row.map(|row| (row.document, row.changed)).unzip();
                Ok(api::BucketConfig { document, is_public, changed })
            })
            .await
    }

    pub(super) async fn set_bucket_config(
        &self,
        cx: CallContext,
        request: api::SetBucketConfig,
    ) -> Result<(), CallError<api::SetBucketConfigRejected>> {
        let action = match &request.change {
            api::ConfigChange::Put(document) => permission_to_put(document.kind()),
            api::ConfigChange::Delete(kind) => permission_to_delete(*kind),
            api::ConfigChange::Retag(_) => permission_to_put(ConfigKind::Tagging),
        };
        let bucket = self
            .log
            .read(cx.deadline, |tables| {
                let entry = self.enter(tables, &request.by, &request.bucket, None, action)?;
                let kind = match &request.change {
                    api::ConfigChange::Put(document) => document.kind(),
                    api::ConfigChange::Delete(kind) => *kind,
                    api::ConfigChange::Retag(_) => ConfigKind::Tagging,
                };
                if kind == ConfigKind::Logging {
                    only_the_owner(&entry)?;
                }
                match &request.change {
                    api::ConfigChange::Put(document) => {
                        check(document, &entry)?;
                        if let BucketDocument::Logging(logging) = document.as_ref() {
                            self.check_log_target(tables, &entry, logging)?;
                        }
                        self.check_classes(document)?;
                        if let BucketDocument::Notification(configuration) = document.as_ref() {
                            self.check_destinations(configuration)?;
                        }
                    }
                    api::ConfigChange::Delete(ConfigKind::Acl) => {
                        return Err(invalid(Invalid::Schema));
                    }
                    api::ConfigChange::Delete(_) | api::ConfigChange::Retag(_) => {}
                }
                Ok(entry.bucket.id)
            })
            .await?;
        let command =
            om_core::SetBucketConfig { bucket, change: request.change, now: self.clock.now() };
        let set = self.log.propose(proposal_id(&cx, Kind::SetConfig), command, cx.deadline).await;
        set.map_err(|error| error.map_rejection(IntoApi::into_api))
    }

    /// Checks that lifecycle rules transition objects only to configured storage classes. STANDARD
    /// is not a valid target, because objects cannot transition back to it.
    fn check_classes(
        &self,
        document: &BucketDocument,
    ) -> Result<(), ReadError<api::SetBucketConfigRejected>> {
        let BucketDocument::Lifecycle(lifecycle) = document else { return Ok(()) };
        match lifecycle
            .storage_classes()
            .find(|class| !self.config.storage_classes.contains_key(*class))
        {
            Some(class) => Err(ReadError::Rejected(
                api::SetBucketConfigRejected::NoSuchStorageClass(class.to_owned()),
            )),
            None => Ok(()),
        }
    }

    pub(super) async fn serving_settings(
        &self,
        cx: CallContext,
        request: api::GetServingSettings,
    ) -> Result<api::ServingSettings, CallError<api::ServingSettingsRejected>> {
        self.log
            .read(cx.deadline, |tables| {
                let Some(bucket) = find_bucket(tables, &request.bucket)? else {
                    return Err(ReadError::Rejected(api::ServingSettingsRejected::NoSuchBucket));
                };
                let mut documents = Vec::new();
                for kind in &request.kinds {
                    documents.extend(
                        namespace::bucket_config(tables, bucket.id, *kind)?.map(|row| row.document),
                    );
                }
                Ok(api::ServingSettings { id: bucket.id, owner: bucket.owner, documents })
            })
            .await
    }
}

fn invalid(why: Invalid) -> ReadError<api::SetBucketConfigRejected> {
    ReadError::Rejected(api::SetBucketConfigRejected::Invalid(why))
}

/// Validates a document. The gateway has already validated it, but the OM is responsible for what
/// it stores.
fn check(
    document: &BucketDocument,
    entry: &BucketAccess<'_>,
) -> Result<(), ReadError<api::SetBucketConfigRejected>> {
    document.validate().map_err(invalid)?;
    match document {
        BucketDocument::Policy(policy) => {
            let policy = Policy::of_bucket(&policy.text, &entry.bucket.path())
                .map_err(|error| invalid(Invalid::Policy(sentence(&error.to_string()))))?;
            if entry.authz().block().block_public_policy && policy.is_public() {
                return Err(denied(Denied::AccessDenied));
            }
        }
        BucketDocument::OwnershipControls(controls) => {
            let ends_acls = controls.ownership == ObjectOwnership::BucketOwnerEnforced;
            if ends_acls && !entry.rules.acl(&entry.bucket).is_private_to(&entry.bucket.owner.0) {
                return Err(ReadError::Rejected(api::SetBucketConfigRejected::AclIsNotPrivate));
            }
        }
        // ACLs are set with a separate call, because their grantees must be looked up first.
        BucketDocument::Acl(_) => return Err(invalid(Invalid::Schema)),
        _ => {}
    }
    Ok(())
}

/// Capitalizes the first letter, because S3's messages start with a capital.
fn sentence(text: &str) -> String {
    let mut chars = text.chars();
    chars.next().map(|first| first.to_uppercase().chain(chars).collect()).unwrap_or_default()
}
