//! Attributes events to the request that caused them, and lists undelivered events for
//! administrators.

use bucket_config::NotificationConfiguration;
use bucket_config::notification::NotificationTarget;
use om_api as api;
use om_core::ReviveEvents;
use om_core::notifications::{self, DeadEvent};
use om_core::rows::Origin;
use rpc::{CallContext, CallError};

use super::OmService;
use super::bucket_access::BucketAccess;
use super::calls::ReadError;
use crate::notifications::document;

/// Maximum number of undelivered events to show at once.
const MAX_SHOWN: usize = 1_000;
/// Maximum number of events to count.
const MAX_COUNTED: usize = 100_000;

impl BucketAccess<'_> {
    /// Returns the origin of a change to report in its events: the requester, their address and the
    /// request id. `None` if the bucket has no notifications.
    pub(super) fn origin(&self, cx: &CallContext) -> Option<Origin> {
        self.bucket.notifications?;
        Some(Origin {
            user: self.identity.user_id().cloned(),
            source: self.properties.source,
            request: cx.request_id.of_client(),
            region: self.properties.region.map(str::to_owned),
            is_form: self.is_form,
        })
    }
}

impl OmService {
    /// Checks that a bucket's notification configuration references only administrator-defined
    /// destinations.
    pub(super) fn check_destinations(
        &self,
        configuration: &NotificationConfiguration,
    ) -> Result<(), ReadError<api::SetBucketConfigRejected>> {
        let is_known = |target: &NotificationTarget| {
            target.destination().is_some_and(|name| self.config.notifications.contains_key(name))
        };
        match configuration.targets.iter().find(|target| !is_known(target)) {
            Some(unknown) => Err(ReadError::Rejected(
                api::SetBucketConfigRejected::NoSuchDestination(unknown.arn.clone()),
            )),
            None => Ok(()),
        }
    }

    pub(super) async fn undelivered(
        &self,
        cx: CallContext,
        request: api::GetUndelivered,
    ) -> Result<api::Undelivered, CallError<api::Denied>> {
        let mut names: Vec<String> = self.config.notifications.keys().cloned().collect();
        self.authorize_admin(cx.clone(), request.by).await?;
        let mut revived = 0;
        if let (true, Some(destination)) = (request.revive, request.destination.clone()) {
            let max = u32::try_from(MAX_SHOWN).unwrap_or(u32::MAX);
            let command = ReviveEvents { destination, max, now: self.clock.now() };
            let outcome = self.log.propose(None, command, cx.deadline).await;
            revived = outcome.map_err(|error| error.map_rejection(|never| match never {}))?;
        }
        self.log
            .read(cx.deadline, |tables| {
                let only = request.destination.as_deref();
                names.extend(notifications::destinations_waited_for(tables)?);
                names.sort_unstable();
                names.dedup();
                let mut destinations = Vec::new();
                for name in names.into_iter().filter(|name| only.is_none_or(|only| only == name)) {
                    destinations.push(api::DestinationState {
                        waiting: notifications::count_waiting(tables, &name, MAX_COUNTED)?,
                        dead: notifications::count_dead(tables, &name, MAX_COUNTED)?,
                        is_known: self.config.notifications.contains_key(&name),
                        name,
                    });
                }
                let dead =
                    notifications::dead(tables, only, MAX_SHOWN)?.into_iter().map(show).collect();
                Ok(api::Undelivered { destinations, dead, revived })
            })
            .await
    }
}

fn show(dead: DeadEvent) -> api::DeadEvent {
    api::DeadEvent {
        event: document(dead.sequence, &dead.row.event).to_string(),
        destination: dead.destination,
        why: dead.row.why,
        died: dead.row.died,
    }
}
