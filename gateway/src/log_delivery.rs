//! Delivers access log records: writes them as objects to the target buckets.
//!
//! The target is looked up at delivery time, so a changed prefix also applies to records that are
//! already buffered. A failed write is retried under the same name, so an attempt with an unknown
//! outcome leaves no duplicate.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bucket_config::logging::{LogKeyFormat, PartitionDate};
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream;
use gateway_core::access_log::{Delivery, object_key};
use om_api::LoggedBucket;
use rpc::CallContext;
use tokio::time::Instant;
use tracing::{debug, warn};
use types::{BucketId, BucketPath, ObjectKey, Timestamp};

use crate::access_log::{AccessLogs, Lines, LogSpan, lost};
use crate::context::{CallIds, Shared};
use crate::ops::{LogObject, LogWriteError, write_log_object};

/// Maximum number of log objects that are written concurrently.
const AT_ONCE: usize = 8;
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const MAX_PAUSE: Duration = Duration::from_secs(60);
/// Maximum number of attempts to write a log object. Together, they take about an hour. A problem
/// that lasts longer is probably permanent, and other records need the memory.
const MAX_ATTEMPTS: u32 = 64;
/// Time limit for delivering the remaining records at shutdown.
const LAST_ATTEMPTS: Duration = Duration::from_secs(5);
/// Pause between delivery attempts at shutdown.
const LAST_PAUSE: Duration = Duration::from_millis(200);

/// A log object that has not been written yet.
#[derive(Debug)]
struct PendingLogObject {
    destination: LogDestination,
    key: ObjectKey,
    of: Vec<Lines>,
    attempts: u32,
    not_before: Instant,
}

/// Destination of a log object. Records with the same destination are delivered together.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct LogDestination {
    target: BucketPath,
    prefix: String,
    /// Source bucket and day embedded in the log object's key. Records from other buckets or days
    /// need separate objects. `None` if the key contains neither.
    alone: Option<(BucketId, Option<u64>)>,
}

impl LogDestination {
    fn new(logged: &LoggedBucket, of: LogSpan) -> Self {
        let alone = match logged.logging.key_format {
            LogKeyFormat::Simple => None,
            LogKeyFormat::Partitioned(PartitionDate::DeliveryTime) => Some((of.bucket, None)),
            LogKeyFormat::Partitioned(PartitionDate::EventTime) => Some((of.bucket, Some(of.day))),
        };
        Self {
            target: logged.logging.target.within(logged.path.volume()),
            prefix: logged.logging.prefix.clone(),
            alone,
        }
    }
}

enum Outcome {
    Delivered,
    /// The target bucket refused the object, possibly because its policy does not allow the logs of
    /// one of the source buckets.
    Refused(PendingLogObject),
    Failed(PendingLogObject),
}

/// Delivers records until `end` completes, and then tries to deliver the remaining ones.
pub(crate) async fn deliver_until(shared: Arc<Shared>, end: impl Future<Output = ()>) {
    let logs = Arc::clone(&shared.access_logs);
    let mut deliverer = Deliverer { shared, logs, unsent: Vec::new() };
    let mut end = std::pin::pin!(end);
    let mut refresh_at = Instant::now();
    loop {
        if Instant::now() >= refresh_at {
            deliverer.refresh().await;
            refresh_at = Instant::now() + deliverer.logs.config.refresh_every;
        }
        deliverer.pass().await;
        let wake = deliverer.next_due().map_or(refresh_at, |due| due.min(refresh_at));
        tokio::select! {
            () = &mut end => break,
            () = deliverer.logs.changed.notified() => {}
            () = tokio::time::sleep_until(wake) => {}
        }
    }
    deliverer.finish().await;
}

struct Deliverer {
    shared: Arc<Shared>,
    logs: Arc<AccessLogs>,
    unsent: Vec<PendingLogObject>,
}

impl Deliverer {
    async fn refresh(&self) {
        if let Err(error) =
            self.logs.refresh(&self.shared, &CallIds::new(self.shared.entropy.u128())).await
        {
            debug!(%error, "cannot get the list of buckets with access logs, will retry");
        }
    }

    fn next_due(&self) -> Option<Instant> {
        let retries = self.unsent.iter().map(|pending| pending.not_before);
        self.logs.waiting.lock().next_due().into_iter().chain(retries).min()
    }

    async fn pass(&mut self) {
        let due = self.logs.waiting.lock().due(Instant::now(), self.logs.config.roll_bytes);
        self.pack(due);
        self.send(Instant::now()).await;
    }

    async fn finish(&mut self) {
        let give_up = Instant::now() + LAST_ATTEMPTS;
        let left = self.logs.waiting.lock().all();
        self.pack(left);
        let attempts = async {
            while !self.unsent.is_empty() {
                // Send every object now, even if its next attempt is not due yet.
                self.send(Instant::now() + MAX_PAUSE).await;
                if !self.unsent.is_empty() {
                    tokio::time::sleep(LAST_PAUSE).await;
                }
            }
        };
        if tokio::time::timeout_at(give_up, attempts).await.is_err() {
            warn!("shutdown: some access logs were not delivered and are lost");
        }
        for pending in std::mem::take(&mut self.unsent) {
            pending
                .of
                .into_iter()
                .for_each(|lines| self.give_up(&lines, "the process is shutting down"));
        }
    }

    /// Packs records that are due for delivery into log objects, along with any other buffered
    /// records bound for the same destinations.
    fn pack(&mut self, due: Vec<LogSpan>) {
        if due.is_empty() {
            return;
        }
        let mut waiting = self.logs.waiting.lock();
        let destination_of = |of: LogSpan| {
            self.logs.known.by_id(of.bucket).map(|logged| LogDestination::new(&logged, of))
        };
        let mut destinations: BTreeMap<LogDestination, Vec<Lines>> = BTreeMap::new();
        let mut nowhere = Vec::new();
        for of in due {
            match destination_of(of) {
                Some(destination) => {
                    destinations.entry(destination).or_default();
                }
                None => nowhere.extend(waiting.take(of)),
            }
        }
        for of in waiting.all() {
            if let Some(lines) =
                destination_of(of).and_then(|destination| destinations.get_mut(&destination))
            {
                lines.extend(waiting.take(of));
            }
        }
        drop(waiting);
        nowhere.iter().for_each(|lines| self.give_up(lines, "no longer logged"));
        for (destination, lines) in destinations {
            self.address(destination, lines);
        }
    }

    fn address(&mut self, destination: LogDestination, of: Vec<Lines>) {
        let Some(logged) = of.first().and_then(|lines| self.logs.known.by_id(lines.of.bucket))
        else {
            of.iter().for_each(|lines| self.give_up(lines, "no longer logged"));
            return;
        };
        let key = object_key(&Delivery {
            prefix: &destination.prefix,
            format: logged.logging.key_format,
            account: &logged.owner.0,
            region: self.shared.config.region.for_bucket(logged.location.as_deref()),
            bucket: logged.path.name().as_str(),
            day: Timestamp(of.first().map_or(0, |lines| lines.of.day)),
            delivered: self.shared.clock.now(),
            unique: self.shared.entropy.u128() as u64,
        });
        match ObjectKey::parse(&key) {
            Ok(key) => self.unsent.push(PendingLogObject {
                destination,
                key,
                of,
                attempts: 0,
                not_before: Instant::now(),
            }),
            Err(_) => of.iter().for_each(|lines| self.give_up(lines, "no name")),
        }
    }

    /// Writes the log objects whose next attempt is due at or before `by`.
    async fn send(&mut self, by: Instant) {
        self.follow_logs(by);
        let (now, later) = std::mem::take(&mut self.unsent)
            .into_iter()
            .partition(|pending| pending.not_before <= by);
        let now: Vec<PendingLogObject> = now;
        self.unsent = later;
        let shared = &self.shared;
        let outcomes: Vec<Outcome> = stream::iter(now)
            .map(|pending| deliver(shared, pending))
            .buffer_unordered(AT_ONCE)
            .collect()
            .await;
        let mut refused = Vec::new();
        for outcome in outcomes {
            match outcome {
                Outcome::Delivered => {}
                Outcome::Refused(pending) => refused.push(pending),
                Outcome::Failed(pending) if pending.attempts >= MAX_ATTEMPTS => {
                    pending.of.iter().for_each(|lines| self.give_up(lines, "never delivered"));
                }
                Outcome::Failed(mut pending) => {
                    pending.not_before = Instant::now() + pause(pending.attempts);
                    pending.attempts += 1;
                    self.unsent.push(pending);
                }
            }
        }
        if !refused.is_empty() {
            // The target may have refused the object because the logging configuration has changed.
            self.refresh().await;
            refused.into_iter().for_each(|pending| self.send_apart(pending));
        }
    }

    /// Updates the destinations of undelivered log objects to match the current logging
    /// configuration.
    fn follow_logs(&mut self, by: Instant) {
        let has_moved = |pending: &PendingLogObject| {
            pending.of.iter().any(|lines| {
                let destination = self
                    .logs
                    .known
                    .by_id(lines.of.bucket)
                    .map(|logged| LogDestination::new(&logged, lines.of));
                destination.as_ref() != Some(&pending.destination)
            })
        };
        let (moved, rest) = std::mem::take(&mut self.unsent).into_iter().partition(|pending| {
            pending.attempts > 0 && pending.not_before <= by && has_moved(pending)
        });
        self.unsent = rest;
        let moved: Vec<PendingLogObject> = moved;
        moved.into_iter().for_each(|pending| self.send_apart(pending));
    }

    /// Splits a log object into one object for each source bucket. If the target refuses one
    /// bucket's records, the other buckets' records can still be delivered.
    fn send_apart(&mut self, pending: PendingLogObject) {
        let was_alone = pending.of.len() == 1;
        for lines in pending.of {
            match self
                .logs
                .known
                .by_id(lines.of.bucket)
                .map(|logged| LogDestination::new(&logged, lines.of))
            {
                Some(destination) if !was_alone || destination != pending.destination => {
                    self.address(destination, vec![lines])
                }
                Some(_) => self.give_up(&lines, "refused"),
                None => self.give_up(&lines, "no longer logged"),
            }
        }
    }

    fn give_up(&self, lines: &Lines, why: &'static str) {
        lost(lines.records, why);
        self.logs.waiting.lock().forget(lines);
    }
}

impl AccessLogs {
    /// Refreshes the list of buckets with access logging enabled.
    pub(crate) async fn refresh(
        &self,
        shared: &Shared,
        ids: &CallIds,
    ) -> Result<(), rpc::CallError<rpc::Never>> {
        self.known
            .refresh(shared.om.as_ref(), || {
                CallContext::local(ids.next(), shared.config.om_timeout)
            })
            .await
    }
}

async fn deliver(shared: &Arc<Shared>, pending: PendingLogObject) -> Outcome {
    let text: Vec<u8> = pending.of.iter().flat_map(|lines| lines.text.iter().copied()).collect();
    let object = LogObject {
        target: pending.destination.target.clone(),
        key: pending.key.clone(),
        of: pending.of.iter().map(|lines| lines.of.bucket).collect(),
        body: Bytes::from(text),
    };
    match write_log_object(shared, object).await {
        Ok(()) => {
            metrics::counter!("gateway_access_log_objects_total").increment(1);
            let mut waiting = shared.access_logs.waiting.lock();
            pending.of.iter().for_each(|lines| waiting.forget(lines));
            Outcome::Delivered
        }
        Err(LogWriteError::Refused) => Outcome::Refused(pending),
        Err(LogWriteError::Failed(error)) => {
            warn!(
                %error,
                target = %pending.destination.target,
                "cannot deliver an access log, will retry"
            );
            Outcome::Failed(pending)
        }
    }
}

fn pause(attempts: u32) -> Duration {
    FIRST_PAUSE.saturating_mul(2_u32.saturating_pow(attempts)).min(MAX_PAUSE)
}
