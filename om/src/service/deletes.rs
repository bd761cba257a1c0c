//! Single-object and batch deletes.

use om_access::{Action, Authorizer, Denied, Identity, Target};
use om_api as api;
use rpc::{CallContext, CallError};
use tables::{ReadTables, StorageFault};

use super::OmService;
use super::bucket_access::{may_delete, may_probe, may_with_contents};
use super::calls::{Kind, denied, proposal_id};
use super::versions::granted;
use crate::convert::IntoApi;

type DeletionResult = Result<api::DeletedKey, api::DeleteKeyRejected>;

impl OmService {
    pub(super) async fn delete_key(
        &self,
        cx: CallContext,
        request: api::DeleteKey,
    ) -> Result<api::DeletedKey, CallError<api::DeleteKeyRejected>> {
        let mut deletion = request.deletion;
        let (bucket, owner, origin, replace_limit) = self
            .log
            .read(cx.deadline, |tables| {
                let entry =
                    self.open::<api::DeleteKeyRejected>(tables, &request.by, &request.bucket)?;
                let caller = entry.identity.principal();
                let authorizer = Authorizer::new(entry.authz(), &caller);
                let limit = match may_delete(
                    &authorizer,
                    tables,
                    action(&deletion),
                    &deletion.key,
                    deletion.version,
                )? {
                    Ok(limit) => limit,
                    Err(why) => {
                        // Rerun the failed check, this time recording the denial reason for
                        // administrators.
                        entry.allow_replacing(tables, action(&deletion), &deletion.key)?;
                        return Err(denied(why));
                    }
                };
                let limit = match deletion.recursive {
                    true => entry.allow_contents::<api::DeleteKeyRejected>(
                        action(&deletion),
                        &deletion.key,
                        limit,
                    )?,
                    false => limit,
                };
                if deletion.probes() {
                    may_probe(&authorizer, tables, &deletion.key, deletion.version)?
                        .map_err(denied)?;
                }
                let may = |action| authorizer.allow(action, Target::Key(&deletion.key)).is_ok();
                deletion.bypass = granted(deletion.bypass, may);
                Ok((entry.bucket.id, entry.identity.user_id().cloned(), entry.origin(&cx), limit))
            })
            .await?;
        // Deleting a specific version is permanent. Use the lower bound of the current time, so
        // that the version's object lock cannot expire too early.
        let now =
            if deletion.version.is_some() { self.clock.certain() } else { self.clock.stamp() };
        let is_recursive = deletion.recursive;
        let command = om_core::DeleteKey { bucket, deletion, now, owner, origin, replace_limit };
        let deleted = self.log.propose(proposal_id(&cx, Kind::Delete), command, cx.deadline).await;
        if is_recursive {
            self.background.wake(crate::background::DIRECTORY_PURGE);
        }
        deleted.map_err(|error| error.map_rejection(IntoApi::into_api))
    }

    /// Authorizes each key separately, then deletes the permitted keys in a single log entry.
    ///
    /// An empty list acts as a probe and deletes nothing. The gateway sends one before reading the
    /// request body, to check that the bucket exists and whether an anonymous client has any delete
    /// permission.
    pub(super) async fn delete_keys(
        &self,
        cx: CallContext,
        request: api::DeleteKeys,
    ) -> Result<Vec<DeletionResult>, CallError<api::BucketRejected>> {
        if request.deletions.len() > MAX_DELETIONS {
            return Err(CallError::NotApplied(rpc::NotApplied::Refused(format!(
                "{} deletions in one call, but at most {MAX_DELETIONS} are allowed",
                request.deletions.len()
            ))));
        }
        let mut deletions = request.deletions;
        if deletions.is_empty() {
            let look = |tables: &dyn ReadTables| {
                let entry =
                    self.open::<api::BucketRejected>(tables, &request.by, &request.bucket)?;
                let is_hopeless = matches!(*entry.identity, Identity::Anonymous)
                    && !entry.authz().may_delete_some();
                if is_hopeless { Err(denied(Denied::AccessDenied)) } else { Ok(Vec::new()) }
            };
            return self.log.read(cx.deadline, look).await;
        }
        let (bucket, owner, origin, decided) = self
            .log
            .read(cx.deadline, |tables| {
                let entry =
                    self.open::<api::BucketRejected>(tables, &request.by, &request.bucket)?;
                let caller = entry.identity.principal();
                let authorizer =
                    Authorizer::new(entry.authz(), &caller).with_objects(deletions.len());
                let decide = |deletion: &mut api::KeyDeletion| {
                    let may = |action| authorizer.allow(action, Target::Key(&deletion.key)).is_ok();
                    deletion.bypass = granted(deletion.bypass, may);
                    let allowed = may_delete(
                        &authorizer,
                        tables,
                        action(deletion),
                        &deletion.key,
                        deletion.version,
                    )?;
                    let allowed = allowed.and_then(|limit| match deletion.recursive {
                        true => {
                            may_with_contents(&authorizer, action(deletion), &deletion.key, limit)
                        }
                        false => Ok(limit),
                    });
                    if allowed.is_ok() && deletion.probes() {
                        let probed =
                            may_probe(&authorizer, tables, &deletion.key, deletion.version)?;
                        return Ok::<_, StorageFault>(probed.and(allowed));
                    }
                    Ok(allowed)
                };
                let decided = deletions.iter_mut().map(decide).collect::<Result<Vec<_>, _>>()?;
                Ok((entry.bucket.id, entry.identity.user_id().cloned(), entry.origin(&cx), decided))
            })
            .await?;
        let allowed = deletions.into_iter().zip(&decided);
        let allowed = allowed
            .filter_map(|(deletion, decided)| Some((deletion, decided.as_ref().ok()?.clone())));
        let (deletions, limits): (Vec<_>, Vec<_>) = allowed.unzip();
        let replace_limits = limits.iter().any(Option::is_some).then_some(limits);
        let is_recursive = deletions.iter().any(|deletion| deletion.recursive);
        let (now, certain) = (self.clock.stamp(), Some(self.clock.certain()));
        let command =
            om_core::DeleteKeys { bucket, deletions, now, owner, origin, certain, replace_limits };
        let deleted =
            self.log.propose(proposal_id(&cx, Kind::DeleteMany), command, cx.deadline).await;
        if is_recursive {
            self.background.wake(crate::background::DIRECTORY_PURGE);
        }
        let mut deleted =
            deleted.map_err(|error| error.map_rejection(IntoApi::into_api))?.into_iter();
        let outcomes = decided.into_iter().map(|decided| match decided {
            Err(denied) => Some(Err(api::DeleteKeyRejected::Bucket(denied.into()))),
            Ok(_) => deleted.next().map(|outcome| outcome.map_err(IntoApi::into_api)),
        });
        outcomes
            .collect::<Option<Vec<_>>>()
            .ok_or_else(|| CallError::Unknown("fewer outcomes than deletions".to_owned()))
    }
}

/// Returns the action to authorize. Deleting a specific version is permanent, and needs its own
/// permission.
fn action(deletion: &api::KeyDeletion) -> Action {
    if deletion.version.is_some() { Action::DeleteObjectVersion } else { Action::DeleteObject }
}

/// Maximum number of deletions in one call, as in DeleteObjects. It also limits the size of the log
/// entry.
const MAX_DELETIONS: usize = 1_000;
