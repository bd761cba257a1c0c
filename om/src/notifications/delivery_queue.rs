//! Delivery ordering: events for the same key are delivered sequentially, and events for different
//! keys in parallel.

use std::collections::{HashMap, VecDeque};

use om_core::rows::{EventRow, Sequence};
use types::{BucketPath, ObjectKey, SteadyTime};

/// Bucket and key of an event. A test event has no key.
pub(crate) type Subject = (BucketPath, Option<ObjectKey>);

pub(crate) fn subject(event: &EventRow) -> Subject {
    (event.bucket.clone(), event.key.clone())
}

/// Per-key backoff state for failed deliveries. It is not persisted, so a new leader starts with no
/// backoffs.
#[derive(Debug, Default)]
pub(crate) struct Backoffs(HashMap<Subject, Backoff>);

#[derive(Debug)]
struct Backoff {
    sequence: Sequence,
    refusals: u32,
    failures: u32,
    until: SteadyTime,
}

impl Backoffs {
    /// Records a failed delivery and increases the backoff. Returns how many times the event has
    /// been refused.
    pub(crate) fn record_failure(
        &mut self,
        event: &EventRow,
        sequence: Sequence,
        is_refusal: bool,
        now: SteadyTime,
    ) -> u32 {
        let new = || Backoff { sequence, refusals: 0, failures: 0, until: now };
        let backoff = self.0.entry(subject(event)).or_insert_with(new);
        if backoff.sequence != sequence {
            *backoff = new();
        }
        backoff.until = now + pause(backoff.failures);
        backoff.failures = backoff.failures.saturating_add(1);
        backoff.refusals += u32::from(is_refusal);
        backoff.refusals
    }

    pub(crate) fn remove(&mut self, event: &EventRow) {
        self.0.remove(&subject(event));
    }

    fn is_waiting(&self, subject: &Subject, now: SteadyTime) -> bool {
        self.0.get(subject).is_some_and(|backoff| now < backoff.until)
    }

    /// Drops backoff state for events that have left the queue, for example because the backlog
    /// overflowed and they were dead-lettered.
    pub(crate) fn retain(&mut self, events: &[(Sequence, EventRow)]) {
        self.0.retain(|_, backoff| {
            events.binary_search_by_key(&backoff.sequence, |(sequence, _)| *sequence).is_ok()
        });
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

fn pause(failures: u32) -> types::Millis {
    types::Millis((500_u64 << failures.min(6)).min(30_000))
}

/// Events of one batch, in the order in which they may be delivered.
#[derive(Debug)]
pub(crate) struct DeliveryQueue {
    /// Indices of each subject's remaining events. The front event is either in flight or next in
    /// line.
    left: HashMap<Subject, VecDeque<usize>>,
    ready: VecDeque<Subject>,
}

impl DeliveryQueue {
    pub(crate) fn new(
        events: &[(Sequence, EventRow)],
        backoffs: &Backoffs,
        now: SteadyTime,
    ) -> Self {
        let (mut left, mut ready) = (HashMap::<Subject, VecDeque<usize>>::new(), VecDeque::new());
        for (at, (_, event)) in events.iter().enumerate() {
            let subject = subject(event);
            if backoffs.is_waiting(&subject, now) {
                continue;
            }
            let queue = left.entry(subject.clone()).or_default();
            if queue.is_empty() {
                ready.push_back(subject);
            }
            queue.push_back(at);
        }
        Self { left, ready }
    }

    /// Returns the batch index of the next event to deliver.
    pub(crate) fn next(&mut self) -> Option<usize> {
        let subject = self.ready.pop_front()?;
        self.left.get(&subject).and_then(VecDeque::front).copied()
    }

    /// Marks an event as delivered or dead-lettered, which unblocks the next event of its key.
    pub(crate) fn done(&mut self, event: &EventRow) {
        let subject = subject(event);
        let Some(queue) = self.left.get_mut(&subject) else { return };
        queue.pop_front();
        if !queue.is_empty() {
            self.ready.push_back(subject);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use om_core::rows::{EventKind, UserId};
    use types::{BucketName, Timestamp};

    fn events(keys: &[&str]) -> Vec<(Sequence, EventRow)> {
        let event = |key: &str| EventRow {
            kind: EventKind::Put,
            bucket: BucketPath::in_s3v(BucketName::parse("photos").expect("legal")),
            owner: UserId("ada".into()),
            configuration: String::new(),
            key: (!key.is_empty()).then(|| ObjectKey::parse(key).expect("legal")),
            size: None,
            etag: None,
            version: None,
            at: Timestamp(0),
            region: None,
            origin: None,
            since: None,
            class: None,
        };
        keys.iter().zip(1..).map(|(key, sequence)| (Sequence(sequence), event(key))).collect()
    }

    #[test]
    fn events_of_a_key_are_delivered_one_by_one_and_other_keys_in_parallel() {
        let events = events(&["", "a", "b", "a", "a", "c"]);
        let mut queue = DeliveryQueue::new(&events, &Backoffs::default(), SteadyTime(0));
        let ready =
            |queue: &mut DeliveryQueue| std::iter::from_fn(|| queue.next()).collect::<Vec<_>>();
        assert_eq!(ready(&mut queue), [0, 1, 2, 5]);
        queue.done(&events[2].1);
        assert!(ready(&mut queue).is_empty());
        queue.done(&events[1].1);
        assert_eq!(ready(&mut queue), [3]);
        queue.done(&events[3].1);
        assert_eq!(ready(&mut queue), [4]);
        queue.done(&events[4].1);
        assert!(ready(&mut queue).is_empty());
    }

    #[test]
    fn a_failed_event_delays_only_its_own_key_with_growing_pauses() {
        let events = events(&["a", "b", "a"]);
        let mut backoffs = Backoffs::default();
        let first = |backoffs: &Backoffs, now| {
            DeliveryQueue::new(&events, backoffs, SteadyTime(now)).next()
        };
        let (sequence, event) = &events[0];
        assert_eq!(backoffs.record_failure(event, *sequence, true, SteadyTime(1_000)), 1);
        assert_eq!((first(&backoffs, 1_499), first(&backoffs, 1_500)), (Some(1), Some(0)));
        assert_eq!(backoffs.record_failure(event, *sequence, false, SteadyTime(1_500)), 1);
        assert_eq!(backoffs.record_failure(event, *sequence, true, SteadyTime(2_500)), 2);
        assert_eq!((first(&backoffs, 4_499), first(&backoffs, 4_500)), (Some(1), Some(0)));
        // The backoff resets for the key's next event.
        let (sequence, event) = &events[2];
        assert_eq!(backoffs.record_failure(event, *sequence, true, SteadyTime(9_000)), 1);
        assert_eq!(first(&backoffs, 9_500), Some(0));
        backoffs.retain(&events[..2]);
        assert!(backoffs.is_empty());
    }
}
