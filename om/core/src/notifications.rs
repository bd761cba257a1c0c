//! Bucket event notifications.
//!
//! The log entry that makes a change also writes the event row. The event therefore exists if, and
//! only if, the change does, even after a crash. Only buckets with a notification configuration
//! emit events. An event costs one more row, but no additional fsync. The leader delivers the
//! events and then removes the rows ([`SettleEvents`](crate::SettleEvents)). A destination receives
//! each key's events in order.

use std::collections::BTreeSet;

use bucket_config::NotificationConfiguration;
use tables::{ReadTables, StorageFault, Visit, WriteTables};
use types::{ETag, ObjectKey, Timestamp, VersionId};

use crate::commands::KeyCommitted;
use crate::namespace;
use crate::rows::{
    self, BucketRow, DeadEventRow, EventKind, EventRow, Origin, Sequence, decode_event_key,
    event_key, events_of,
};
use crate::tables::{DEAD_EVENTS, EVENTS};

/// A change to a key.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Event<'a> {
    pub(crate) kind: EventKind,
    pub(crate) key: &'a ObjectKey,
    pub(crate) size: Option<u64>,
    pub(crate) etag: Option<ETag>,
    pub(crate) version: Option<VersionId>,
    pub(crate) at: Timestamp,
    /// New storage class, if the object has moved to another one.
    pub(crate) class: Option<&'a str>,
}

impl<'a> Event<'a> {
    pub(crate) fn new(kind: EventKind, key: &'a ObjectKey, at: Timestamp) -> Self {
        Self { kind, key, size: None, etag: None, version: None, at, class: None }
    }

    /// Creates the event for a new object.
    pub(crate) fn created(kind: EventKind, key: &'a ObjectKey, made: &KeyCommitted) -> Self {
        let version = made.version.filter(|version| !version.is_null());
        Self {
            kind,
            key,
            size: Some(made.size),
            etag: Some(made.etag),
            version,
            at: made.modified,
            class: None,
        }
    }
}

/// Writes the event rows for a change, if the bucket's notification configuration matches it.
/// Events from the same log entry must have distinct sequence numbers.
pub(crate) fn note(
    tables: &mut dyn WriteTables,
    bucket: &BucketRow,
    event: Event<'_>,
    sequence: Sequence,
    origin: Option<&Origin>,
) -> Result<(), StorageFault> {
    if bucket.notifications.is_none() {
        return Ok(());
    }
    let Some(configuration): Option<NotificationConfiguration> =
        namespace::bucket_document(tables, bucket.id)?
    else {
        return Ok(());
    };
    for target in configuration.matching(event.kind.name(), event.key.as_str()) {
        let Some(destination) = target.destination() else { continue };
        let row = EventRow {
            kind: event.kind,
            bucket: bucket.path(),
            owner: bucket.owner.clone(),
            configuration: target.id.clone(),
            key: Some(event.key.clone()),
            size: event.size,
            etag: event.etag,
            version: event.version,
            at: event.at,
            region: bucket.location.clone(),
            origin: origin.cloned(),
            since: None,
            class: event.class.map(str::to_owned),
        };
        rows::put(tables, EVENTS, &event_key(destination, sequence), &row);
    }
    Ok(())
}

/// Queues a test event for each destination in a new configuration.
pub(crate) fn test(
    tables: &mut dyn WriteTables,
    bucket: &BucketRow,
    configuration: &NotificationConfiguration,
    sequence: Sequence,
    at: Timestamp,
) {
    let mut tested = BTreeSet::new();
    for target in &configuration.targets {
        let Some(destination) =
            target.destination().filter(|destination| tested.insert(*destination))
        else {
            continue;
        };
        let row = EventRow {
            kind: EventKind::Test,
            bucket: bucket.path(),
            owner: bucket.owner.clone(),
            configuration: target.id.clone(),
            key: None,
            size: None,
            etag: None,
            version: None,
            at,
            region: bucket.location.clone(),
            origin: None,
            since: None,
            class: None,
        };
        rows::put(tables, EVENTS, &event_key(destination, sequence), &row);
    }
}

/// Returns a destination's pending events, oldest first.
pub fn waiting(
    tables: &dyn ReadTables,
    destination: &str,
    limit: usize,
) -> Result<Vec<(Sequence, EventRow)>, StorageFault> {
    let inside = events_of(destination);
    let mut found = Vec::new();
    tables.scan(EVENTS, &inside, &mut |key, value| {
        if found.len() == limit || !key.starts_with(&inside) {
            return Ok(Visit::Stop);
        }
        found.push((decode_event_key(EVENTS, key)?.1, tables::decode(value, EVENTS.name)?));
        Ok(Visit::Next)
    })?;
    Ok(found)
}

/// Counts a destination's pending events, up to `max`.
pub fn count_waiting(
    tables: &dyn ReadTables,
    destination: &str,
    max: usize,
) -> Result<u64, StorageFault> {
    count_under(tables, EVENTS, &events_of(destination), max)
}

/// Counts a destination's dead-lettered events, up to `max`.
pub fn count_dead(
    tables: &dyn ReadTables,
    destination: &str,
    max: usize,
) -> Result<u64, StorageFault> {
    count_under(tables, DEAD_EVENTS, &events_of(destination), max)
}

pub(crate) fn count_under(
    tables: &dyn ReadTables,
    table: tables::Table,
    prefix: &[u8],
    max: usize,
) -> Result<u64, StorageFault> {
    let mut counted = 0;
    tables.scan(table, prefix, &mut |key, _| {
        if counted == max || !key.starts_with(prefix) {
            return Ok(Visit::Stop);
        }
        counted += 1;
        Ok(Visit::Next)
    })?;
    Ok(counted as u64)
}

/// Returns all destinations with pending events, including those that are no longer configured.
pub fn destinations_waited_for(tables: &dyn ReadTables) -> Result<Vec<String>, StorageFault> {
    let mut found: Vec<String> = Vec::new();
    loop {
        let mut from = found.last().map_or(Vec::new(), |last| last.as_bytes().to_vec());
        if !from.is_empty() {
            // Seek past the previous destination's events.
            from.push(1);
        }
        let mut next = None;
        tables.scan(EVENTS, &from, &mut |key, _| {
            next = Some(decode_event_key(EVENTS, key)?.0.to_owned());
            Ok(Visit::Stop)
        })?;
        match next {
            Some(name) => found.push(name),
            None => return Ok(found),
        }
    }
}

/// A dead-lettered event and its destination.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeadEvent {
    pub destination: String,
    pub sequence: Sequence,
    pub row: DeadEventRow,
}

/// Returns dead-lettered events, oldest first. `None` selects all destinations.
pub fn dead(
    tables: &dyn ReadTables,
    destination: Option<&str>,
    limit: usize,
) -> Result<Vec<DeadEvent>, StorageFault> {
    let inside = destination.map_or(Vec::new(), events_of);
    let mut found = Vec::new();
    tables.scan(DEAD_EVENTS, &inside, &mut |key, value| {
        if found.len() == limit || !key.starts_with(&inside) {
            return Ok(Visit::Stop);
        }
        let (destination, sequence) = decode_event_key(DEAD_EVENTS, key)?;
        let row = tables::decode(value, DEAD_EVENTS.name)?;
        found.push(DeadEvent { destination: destination.to_owned(), sequence, row });
        Ok(Visit::Next)
    })?;
    Ok(found)
}
