//! Delivers events to their destinations, in order for each key, and then removes them from the
//! table.
//!
//! Events are delivered at least once: a delivery is recorded in the table up to a second later,
//! and if this member crashes before that, the event is delivered again.
//!
//! If a delivery fails, it is retried with backoff. Meanwhile, only later events for the same key
//! have to wait. An event that cannot be delivered within the configured time, or that the
//! destination rejects several times, is dead-lettered, and administrators can inspect it. If all
//! deliveries to a destination fail, the service also backs off from the destination as a whole.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use om_core::rows::{EventRow, Sequence};
use om_core::{SettleEvents, Undeliverable, notifications};
use runtime::{PassError, PassStatus, Reconcile, Requeue};
use serde::Serialize;
use tokio::time::Instant;
use types::{Millis, Timestamp};

use crate::clock::OmClock;
use crate::log::{Log, propose};
use crate::notifications::{Backoffs, DeliveryError, DeliveryQueue, Destination, document};

/// Maximum number of events delivered per pass and removed per log entry.
const BATCH: usize = 100;
/// Batch size while some keys are in backoff. It is large enough to reach past their events to
/// those of other keys.
const BATCH_DURING_BACKOFF: usize = 2_000;
/// Maximum duration of a pass, which bounds the number of duplicate deliveries after a crash.
const SETTLE_EVERY: Duration = Duration::from_secs(1);
/// Maximum number of concurrent deliveries.
const MAX_IN_FLIGHT: usize = 8;
/// A pass gives up after this many failures without a single success, because the remaining events
/// would probably fail too.
const MAX_FAILED: usize = MAX_IN_FLIGHT;
/// Number of refusals after which an event is dead-lettered.
const REFUSALS: u32 = 5;
/// Maximum number of events dead-lettered per log entry.
const MAX_DEAD_EVENTS: u64 = 500;
/// Maximum number of events waiting for a destination that is no longer configured.
const UNKNOWN_WAITING: u64 = 100_000;
/// Time after which an event is dead-lettered if its destination is no longer configured.
const UNKNOWN_AGE: Millis = Millis(24 * 3600 * 1000);

/// Delivers events to one destination.
pub(crate) struct EventDelivery {
    log: Log,
    clock: Arc<OmClock>,
    name: String,
    destination: Destination,
    backoffs: Backoffs,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Report {
    delivered: usize,
    dead: usize,
}

/// Delivery results that have not been recorded in the table yet. If a shutdown interrupts a pass,
/// they are recorded when this value is dropped, so that the next leader does not deliver the
/// events again.
struct EventOutcomes {
    log: Log,
    destination: String,
    delivered: Vec<Sequence>,
    dead: Vec<Undeliverable>,
    now: Timestamp,
}

impl EventOutcomes {
    fn take(&mut self) -> Option<SettleEvents> {
        if self.delivered.is_empty() && self.dead.is_empty() {
            return None;
        }
        let (delivered, dead) =
            (std::mem::take(&mut self.delivered), std::mem::take(&mut self.dead));
        Some(SettleEvents { destination: self.destination.clone(), delivered, dead, now: self.now })
    }
}

impl Drop for EventOutcomes {
    fn drop(&mut self) {
        if let Some(settled) = self.take() {
            // If the command is lost, the events are delivered twice.
            let _ = self.log.propose_unawaited::<om_core::Never>(settled);
        }
    }
}

impl EventDelivery {
    pub(crate) fn new(
        log: Log,
        clock: Arc<OmClock>,
        name: String,
        destination: Destination,
    ) -> Self {
        Self { log, clock, name, destination, backoffs: Backoffs::default() }
    }

    /// Delivers as many events as possible within the time limit of a pass. Returns the number of
    /// failures and the reason for the last one, or `None` if there were no failures.
    async fn deliver(
        &mut self,
        events: &[(Sequence, EventRow)],
        outcomes: &mut EventOutcomes,
    ) -> Option<(usize, String)> {
        let now = outcomes.now;
        let (mut queue, began) =
            (DeliveryQueue::new(events, &self.backoffs, self.clock.steady()), Instant::now());
        let (mut in_flight, mut begun, mut failed, mut last_failure) =
            (FuturesUnordered::new(), 0, 0, None);
        loop {
            // Stop if this member is no longer the leader: the new leader delivers the events.
            let goes_on = |delivered: usize| {
                let is_down = failed >= MAX_FAILED && delivered == 0;
                begun < BATCH
                    && !is_down
                    && began.elapsed() < SETTLE_EVERY
                    && self.log.group().is_leader()
            };
            if in_flight.len() < MAX_IN_FLIGHT
                && goes_on(outcomes.delivered.len())
                && let Some(at) = queue.next()
            {
                let (sequence, event) = &events[at];
                let (destination, body) =
                    (&self.destination, Bytes::from(document(*sequence, event).to_string()));
                in_flight.push(async move { (at, destination.post(body).await) });
                begun += 1;
                continue;
            }
            let Some((at, outcome)) = in_flight.next().await else { return last_failure };
            let (sequence, event) = &events[at];
            let Err(why) = outcome else {
                outcomes.delivered.push(*sequence);
                self.backoffs.remove(event);
                queue.done(event);
                continue;
            };
            failed += 1;
            let refusals = self.backoffs.record_failure(
                event,
                *sequence,
                matches!(why, DeliveryError::Refused(_)),
                self.clock.steady(),
            );
            if refusals >= REFUSALS || event.waits_since() + self.give_up_after() <= now {
                outcomes.dead.push(Undeliverable { sequence: *sequence, why: why.to_string() });
                self.backoffs.remove(event);
                queue.done(event);
            }
            last_failure = Some((failed, why.to_string()));
        }
    }

    fn give_up_after(&self) -> Millis {
        self.destination.give_up_after.into()
    }
}

impl Reconcile for EventDelivery {
    const NAME: &'static str = "event-delivery";
    type Report = Report;

    async fn pass(&mut self, now: Timestamp) -> Result<PassStatus<Report>, PassError> {
        let max = if self.backoffs.is_empty() { BATCH } else { BATCH_DURING_BACKOFF };
        let events =
            self.log.read_local(|tables| notifications::waiting(tables, &self.name, max))?;
        self.backoffs.retain(&events);
        let oldest = events.first().map_or(Millis(0), |(_, event)| now.since(event.waits_since()));
        metrics::gauge!("om_events_oldest_seconds", "destination" => self.name.clone())
            .set(oldest.0 as f64 / 1000.0);
        if events.is_empty() {
            return Ok(PassStatus { requeue: Requeue::AfterInterval, report: Report::default() });
        }
        let (log, destination) = (self.log.clone(), self.name.clone());
        let mut outcomes =
            EventOutcomes { log, destination, delivered: Vec::new(), dead: Vec::new(), now };
        let last_failure = self.deliver(&events, &mut outcomes).await;
        let report = Report { delivered: outcomes.delivered.len(), dead: outcomes.dead.len() };
        let count = |name: &'static str, events: usize| {
            metrics::counter!(name, "destination" => self.name.clone()).increment(events as u64);
        };
        count("om_events_delivered_total", report.delivered);
        count("om_events_dead_total", report.dead);
        if let Some(settled) = outcomes.take() {
            propose(&self.log, settled).await?;
        }
        let settled = report.delivered + report.dead;
        if let Some((failed, why)) = last_failure {
            count("om_event_delivery_failures_total", failed);
            if failed >= MAX_FAILED && settled == 0 {
                return Err(PassError::Failed(format!(
                    "cannot deliver events to {}: {why}",
                    self.name
                )));
            }
            tracing::warn!(
                destination = self.name,
                failed,
                why,
                "cannot deliver some events, will retry"
            );
        }
        // If nothing was delivered or dead-lettered, all remaining events are waiting for a retry.
        let is_more = settled > 0 && (settled < events.len() || events.len() == max);
        Ok(PassStatus {
            requeue: if is_more { Requeue::Now } else { Requeue::AfterInterval },
            report,
        })
    }
}

/// Caps the event backlog of each destination, including destinations that are no longer
/// configured.
pub(crate) struct EventLimits {
    log: Log,
    max: BTreeMap<String, u64>,
}

impl EventLimits {
    pub(crate) fn new(log: Log, destinations: &BTreeMap<String, Destination>) -> Self {
        Self {
            log,
            max: destinations
                .iter()
                .map(|(name, destination)| (name.clone(), destination.max_waiting))
                .collect(),
        }
    }

    fn too_many(&self, name: &str, now: Timestamp) -> Result<Vec<Undeliverable>, PassError> {
        let known = self.max.get(name).copied();
        let max = known.unwrap_or(UNKNOWN_WAITING);
        self.log.read_local(|tables| {
            let bound = usize::try_from(max.saturating_add(MAX_DEAD_EVENTS)).unwrap_or(usize::MAX);
            let over = notifications::count_waiting(tables, name, bound)?.saturating_sub(max);
            let look = if known.is_some() { over } else { MAX_DEAD_EVENTS };
            let oldest = notifications::waiting(tables, name, usize::try_from(look).unwrap_or(0))?;
            let is_over = |at: usize, event: &EventRow| {
                (at as u64) < over || (known.is_none() && event.waits_since() + UNKNOWN_AGE <= now)
            };
            let aside =
                oldest.into_iter().enumerate().filter(|(at, (_, event))| is_over(*at, event));
            let why = if known.is_some() {
                "too many events are waiting"
            } else {
                "no such destination is configured"
            };
            Ok(aside
                .map(|(_, (sequence, _))| Undeliverable { sequence, why: why.to_owned() })
                .collect())
        })
    }
}

impl Reconcile for EventLimits {
    const NAME: &'static str = "event-limits";
    type Report = Report;

    async fn pass(&mut self, now: Timestamp) -> Result<PassStatus<Report>, PassError> {
        let mut report = Report::default();
        for name in self.log.read_local(notifications::destinations_waited_for)? {
            let dead = self.too_many(&name, now)?;
            if dead.is_empty() {
                continue;
            }
            report.dead += dead.len();
            metrics::counter!("om_events_dead_total", "destination" => name.clone())
                .increment(dead.len() as u64);
            propose(
                &self.log,
                SettleEvents { destination: name, delivered: Vec::new(), dead, now },
            )
            .await?;
        }
        let requeue = if report.dead > 0 { Requeue::Now } else { Requeue::AfterInterval };
        Ok(PassStatus { requeue, report })
    }
}
