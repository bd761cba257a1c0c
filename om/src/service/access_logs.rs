//! Access logging: lists the buckets that have it enabled, and authorizes configuration changes.
//! The gateways write the logs.

use bucket_config::LoggingConfiguration;
use om_access::{AuthzContext, Denied, Identity, LogSource, RequestProperties};
use om_api as api;
use om_core::access_logs;
use om_core::namespace;
use rpc::{CallContext, CallError, Never};
use tables::ReadTables;

use super::OmService;
use super::bucket_access::BucketAccess;
use super::calls::{ReadError, denied, find_bucket};

/// Maximum number of buckets in one page. Each takes about 200 bytes.
const PAGE: usize = 1_000;

impl OmService {
    pub(super) async fn logged_buckets(
        &self,
        cx: CallContext,
        request: api::GetLoggedBuckets,
    ) -> Result<api::LoggedBuckets, CallError<Never>> {
        self.log
            .read(cx.deadline, |tables| {
                let state = access_logs::changed(tables)?;
                if request.after.is_none() && request.known == state && state.is_some() {
                    return Ok(api::LoggedBuckets::Unchanged);
                }
                let found = access_logs::logged_buckets(tables, request.after, PAGE)?;
                let more = found.len() == PAGE;
                let show = |logged: access_logs::LoggedBucket| api::LoggedBucket {
                    id: logged.bucket.id,
                    path: logged.bucket.path(),
                    owner: logged.bucket.owner,
                    location: logged.bucket.location,
                    logging: logged.logging,
                };
                Ok::<_, ReadError<Never>>(api::LoggedBuckets::Page {
                    state,
                    buckets: found.into_iter().map(show).collect(),
                    more,
                })
            })
            .await
    }

    /// Rejects a cross-account target bucket that the log delivery service is not allowed to write
    /// to.
    ///
    /// Skips the check if the target bucket is in the same account: as in AWS, the owner may enable
    /// logging before granting write access to the log delivery service. Every delivery is still
    /// authorized. A missing target bucket is reported by the command.
    pub(super) fn check_log_target(
        &self,
        tables: &dyn ReadTables,
        source: &BucketAccess<'_>,
        logging: &LoggingConfiguration,
    ) -> Result<(), ReadError<api::SetBucketConfigRejected>> {
        let Some(target) = find_bucket(tables, &logging.target.within(&source.bucket.volume))?
        else {
            return Ok(());
        };
        if target.owner == source.bucket.owner {
            return Ok(());
        }
        let rules = self.bucket_access_cache.get(tables, &target)?;
        let identity = Identity::LogDelivery(vec![LogSource::for_bucket(
            tables,
            &source.bucket,
            logging,
            Some(target.id),
        )?]);
        // Check with the same context as a delivery, which has no client address, headers or tags.
        let properties =
            RequestProperties { now: self.clock.now(), ..RequestProperties::default() };
        let account_block = namespace::user(tables, &target.owner)?
            .and_then(|owner| owner.block)
            .unwrap_or_default();
        let authz = AuthzContext {
            identity: &identity,
            properties: &properties,
            bucket: &target,
            rules: &rules,
            account_block,
        };
        if authz.accepts_logs() { Ok(()) } else { Err(denied(Denied::AccessDenied)) }
    }
}

/// Allows only the bucket's owner and administrators, regardless of policies. A log reveals who
/// accesses which objects, so a policy must not let anyone else choose where it is stored.
pub(super) fn only_the_owner(
    entry: &BucketAccess<'_>,
) -> Result<(), ReadError<api::SetBucketConfigRejected>> {
    match &*entry.identity {
        Identity::System => Ok(()),
        Identity::User(user) if user.is_admin || user.id == entry.bucket.owner => Ok(()),
        Identity::Member(member)
            if member.account.is_admin || member.account.id == entry.bucket.owner =>
        {
            Ok(())
        }
        Identity::User(_)
        | Identity::Member(_)
        | Identity::Anonymous
        | Identity::LogDelivery(_) => Err(denied(Denied::AccessDenied)),
    }
}
