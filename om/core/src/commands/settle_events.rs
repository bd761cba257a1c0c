//! Removes events from their destination queues.

use minicbor::{Decode, Encode};
use tables::WriteTables;
use types::{LogIndex, Timestamp};

use super::{ApplyResult, Never};
use crate::notifications::count_under;
use crate::rows::{self, DeadEventRow, EventRow, Sequence, event_key, events_of, keys_under};
use crate::tables::{DEAD_EVENTS, EVENTS};

/// Maximum number of dead-lettered events per destination. If there are more, the oldest are
/// deleted.
const MAX_DEAD: usize = 10_000;

/// Removes delivered events, and moves undeliverable ones to the dead-letter table [`DEAD_EVENTS`].
/// The leader proposes this command only after the destination has accepted the delivered events.
/// If the leader crashes in between, the events are delivered again, which at-least-once delivery
/// permits. If the OM removed the events first, a crash would lose them.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SettleEvents {
    #[n(0)]
    pub destination: String,
    #[n(1)]
    pub delivered: Vec<Sequence>,
    #[n(2)]
    pub dead: Vec<Undeliverable>,
    #[n(3)]
    pub now: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Undeliverable {
    #[n(0)]
    pub sequence: Sequence,
    #[n(1)]
    pub why: String,
}

impl SettleEvents {
    pub(super) fn apply(self, _: LogIndex, tables: &mut dyn WriteTables) -> ApplyResult<(), Never> {
        for sequence in self.delivered {
            tables.delete(EVENTS, &event_key(&self.destination, sequence));
        }
        let has_dead = !self.dead.is_empty();
        for Undeliverable { sequence, why } in self.dead {
            let key = event_key(&self.destination, sequence);
            let Some(event) = rows::get::<EventRow>(tables, EVENTS, &key)? else { continue };
            tables.delete(EVENTS, &key);
            rows::put(tables, DEAD_EVENTS, &key, &DeadEventRow { event, why, died: self.now });
        }
        if has_dead {
            let inside = events_of(&self.destination);
            let over = count_under(tables, DEAD_EVENTS, &inside, 2 * MAX_DEAD)?
                .saturating_sub(MAX_DEAD as u64);
            let (oldest, _) =
                keys_under(tables, DEAD_EVENTS, &inside, usize::try_from(over).unwrap_or(0))?;
            oldest.iter().for_each(|key| tables.delete(DEAD_EVENTS, key));
        }
        Ok(())
    }
}

/// Requeues dead-lettered events ahead of all other events. Returns the number of requeued events.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ReviveEvents {
    #[n(0)]
    pub destination: String,
    #[n(1)]
    pub max: u32,
    /// Requeue time, from which the events' age is measured.
    #[n(2)]
    pub now: Timestamp,
}

impl ReviveEvents {
    pub(super) fn apply(
        self,
        _: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<u32, Never> {
        let max = usize::try_from(self.max).unwrap_or(usize::MAX);
        let (keys, _) = keys_under(tables, DEAD_EVENTS, &events_of(&self.destination), max)?;
        let mut revived = 0;
        for key in keys {
            let Some(row) = rows::get::<DeadEventRow>(tables, DEAD_EVENTS, &key)? else { continue };
            tables.delete(DEAD_EVENTS, &key);
            rows::put(tables, EVENTS, &key, &EventRow { since: Some(self.now), ..row.event });
            revived += 1;
        }
        Ok(revived)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::{EventKind, Origin};
    use crate::testing::{Namespace, key, lifecycle_rule};
    use crate::{
        ConfigChange, DeleteKeys, KeyDeletion, MoveVersions, SetBucketConfig, UpdateVersion,
        VersionChange, VersionMove, VersionPlace, VersioningStatus, notifications,
    };
    use bucket_config::NotificationConfiguration;
    use bucket_config::notification::{NotificationTarget, TargetKind};
    use types::{BucketId, Replication, RequestId};

    fn notify(om: &mut Namespace, bucket: BucketId, targets: &[(&str, &str, Option<&str>)]) {
        let target =
            |(destination, event, prefix): &(&str, &str, Option<&str>)| NotificationTarget {
                id: format!("to-{destination}"),
                kind: TargetKind::Queue,
                arn: format!("arn:trioxide:sqs::{destination}:webhook"),
                events: vec![(*event).to_owned()],
                prefix: prefix.map(str::to_owned),
                suffix: None,
            };
        let document = NotificationConfiguration { targets: targets.iter().map(target).collect() };
        let now = om.now();
        let change = ConfigChange::Put(Box::new(document.into()));
        om.apply(SetBucketConfig { bucket, change, now }).expect("the bucket exists");
    }

    fn waiting(om: &Namespace, destination: &str) -> Vec<(EventKind, String)> {
        let found = notifications::waiting(&om.tables, destination, 100).expect("memory");
        found
            .into_iter()
            .map(|(_, row)| {
                (row.kind, row.key.map_or(String::new(), |key| key.as_str().to_owned()))
            })
            .collect()
    }

    fn settle(om: &mut Namespace, destination: &str, delivered: &[Sequence], dead: &[Sequence]) {
        let dead = dead
            .iter()
            .map(|sequence| Undeliverable { sequence: *sequence, why: "410".into() })
            .collect();
        let (destination, delivered, now) =
            (destination.to_owned(), delivered.to_vec(), Timestamp(9));
        om.apply(SettleEvents { destination, delivered, dead, now }).expect("never rejected");
    }

    #[test]
    fn a_change_queues_its_events_in_the_same_entry() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "before", [(1, 10)]);
        notify(
            &mut om,
            bucket,
            &[("made", "s3:ObjectCreated:*", Some("in/")), ("gone", "s3:ObjectRemoved:*", None)],
        );
        assert_eq!(waiting(&om, "made"), [(EventKind::Test, String::new())]);
        assert_eq!(waiting(&om, "gone"), [(EventKind::Test, String::new())]);
        om.write(bucket, "in/cat", [(2, 10)]);
        om.write(bucket, "out/cat", [(3, 10)]);
        let deletions =
            ["in/cat", "absent", "out/cat"].map(|name| KeyDeletion::new(key(name))).to_vec();
        om.apply(DeleteKeys {
            bucket,
            deletions,
            now: Timestamp(5),
            owner: None,
            origin: None,
            certain: None,
            replace_limits: None,
        })
        .expect("the bucket exists");
        assert_eq!(waiting(&om, "made")[1..], [(EventKind::Put, "in/cat".to_owned())]);
        assert_eq!(
            waiting(&om, "gone")[1..],
            [(EventKind::Delete, "in/cat".into()), (EventKind::Delete, "out/cat".into())]
        );
        om.apply(SetBucketConfig {
            bucket,
            change: ConfigChange::Delete(bucket_config::ConfigKind::Notification),
            now: Timestamp(6),
        })
        .expect("the bucket exists");
        om.write(bucket, "in/late", [(4, 10)]);
        assert_eq!(
            waiting(&om, "made").len(),
            2,
            "later changes queue no events, and earlier events stay queued"
        );
        om.check();
    }

    #[test]
    fn the_event_of_a_move_contains_the_storage_class() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.set_lifecycle(bucket, [lifecycle_rule("")]);
        notify(&mut om, bucket, &[("moved", "s3:LifecycleTransition", None)]);
        om.write(bucket, "cat", [(1, 10)]);
        om.write(bucket, "dog", [(2, 10)]);
        let planned = |name: &str| VersionMove {
            key: key(name),
            sequence: om.current(bucket, name).expect("it exists").head.sequence,
            place: VersionPlace::Current,
            class: "COLD".into(),
            replication: Replication::One,
            tags: None,
        };
        let rules = crate::namespace::bucket(&om.tables, bucket)
            .expect("memory")
            .and_then(|row| row.lifecycle)
            .expect("rules");
        let stale = VersionMove { sequence: Sequence(1), ..planned("cat") };
        let moves = vec![planned("cat"), stale, planned("dog")];
        assert_eq!(om.apply(MoveVersions { bucket, rules, moves, now: Some(Timestamp(9)) }), Ok(2));
        let [_, (_, row), (_, other)] = notifications::waiting(&om.tables, "moved", 9)
            .expect("memory")
            .try_into()
            .expect("a test event and two other events");
        assert_eq!(
            (row.kind, row.at, row.size, row.class.as_deref()),
            (EventKind::Moved, Timestamp(9), Some(10), Some("COLD"))
        );
        assert_eq!(other.key, Some(key("dog")));
        om.check();
    }

    #[test]
    fn an_event_contains_the_origin_and_the_version() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.set_versioning(bucket, VersioningStatus::Enabled);
        notify(
            &mut om,
            bucket,
            &[
                ("all", "s3:ObjectCreated:Put", None),
                ("tags", "s3:ObjectTagging:*", None),
                ("gone", "s3:ObjectRemoved:*", None),
            ],
        );
        let origin = Origin {
            user: None,
            source: None,
            request: RequestId::from_u128(7),
            region: Some("eu-1".into()),
            is_form: false,
        };
        let session = om.open(bucket, [1]);
        let commit = crate::CommitKey {
            origin: Some(origin.clone()),
            ..om.commit_of(session, "cat", [(1, 10)])
        };
        let made = om.apply(commit).expect("a good commit");
        let [_, (_, row)] = notifications::waiting(&om.tables, "all", 9)
            .expect("memory")
            .try_into()
            .expect("a test event and one other event");
        assert_eq!(
            (row.size, row.etag, row.version, row.origin),
            (Some(10), Some(made.etag), made.version, Some(origin))
        );
        let change = VersionChange::Tags(Vec::new());
        om.apply(UpdateVersion {
            bucket,
            key: key("cat"),
            version: None,
            change,
            now: Timestamp(9),
            origin: None,
            authorized: None,
        })
        .expect("it exists");
        let rename = crate::RenameKey {
            replace_limit: None,
            bucket,
            source: key("cat"),
            source_conditions: crate::ReadConditions::default(),
            key: key("tom"),
            condition: crate::WriteCondition::Always,
            conditions: crate::ReadConditions::default(),
            owner: None,
            now: Timestamp(10),
            origin: None,
            authorized: None,
        };
        om.apply(rename).expect("it exists");
        let moved = notifications::waiting(&om.tables, "gone", 9)
            .expect("memory")
            .pop()
            .expect("an event for the old name")
            .1;
        let marker = om
            .versions(bucket)
            .iter()
            .find_map(|shown| shown.strip_prefix("cat ")?.strip_suffix("x*").map(str::to_owned));
        assert_eq!(
            (moved.kind, moved.version.map(|version| version.to_string())),
            (EventKind::DeleteMarker, marker)
        );
        om.delete(bucket, "cat");
        assert_eq!(waiting(&om, "tags")[1..], [(EventKind::DeleteTags, "cat".to_owned())]);
        assert_eq!(
            waiting(&om, "gone")[1..],
            [(EventKind::DeleteMarker, "cat".to_owned()), (EventKind::DeleteMarker, "cat".into())]
        );
        om.check();
    }

    #[test]
    fn browser_forms_and_lifecycle_rules_have_events_of_their_own() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.set_lifecycle(bucket, [crate::testing::lifecycle_rule("")]);
        notify(
            &mut om,
            bucket,
            &[("made", "s3:ObjectCreated:Post", None), ("over", "s3:LifecycleExpiration:*", None)],
        );
        let origin = Origin {
            user: None,
            source: None,
            request: RequestId::from_u128(7),
            region: None,
            is_form: true,
        };
        for is_form in [true, false] {
            let session = om.open(bucket, [1 + u64::from(is_form)]);
            let block = (1 + u64::from(is_form), 10);
            let origin = Some(Origin { is_form, ..origin.clone() });
            let commit = crate::CommitKey { origin, ..om.commit_of(session, "cat", [block]) };
            om.apply(commit).expect("a good commit");
        }
        assert_eq!(waiting(&om, "made")[1..], [(EventKind::Post, "cat".to_owned())]);
        let sequence = om.current(bucket, "cat").expect("it exists").head.sequence;
        let rules = crate::namespace::bucket(&om.tables, bucket)
            .expect("memory")
            .and_then(|row| row.lifecycle)
            .expect("rules");
        let end = crate::PlannedExpiration {
            key: key("cat"),
            sequence,
            how: crate::VersionExpiry::Current,
            tags: None,
        };
        om.apply(crate::ExpireVersions {
            bucket,
            rules,
            ends: vec![end],
            now: Timestamp(100_000),
            certain: None,
        })
        .expect("never rejected");
        assert_eq!(waiting(&om, "over")[1..], [(EventKind::Expired, "cat".to_owned())]);
        om.check();
    }

    #[test]
    fn delivered_events_are_removed_and_undeliverable_ones_can_be_revived() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        notify(
            &mut om,
            bucket,
            &[("a", "s3:ObjectCreated:*", None), ("ab", "s3:ObjectRemoved:*", None)],
        );
        for (name, block) in [("one", 1), ("two", 2)] {
            om.write(bucket, name, [(block, 10)]);
        }
        assert_eq!(
            notifications::destinations_waited_for(&om.tables).expect("memory"),
            ["a", "ab"]
        );
        let sequences: Vec<_> = notifications::waiting(&om.tables, "a", 9)
            .expect("memory")
            .into_iter()
            .map(|(sequence, _)| sequence)
            .collect();
        settle(&mut om, "a", &sequences[..1], &sequences[1..2]);
        assert_eq!(waiting(&om, "a"), [(EventKind::Put, "two".to_owned())]);
        let [dead] =
            notifications::dead(&om.tables, None, 9).expect("memory").try_into().expect("one");
        assert_eq!(
            (dead.destination.as_str(), dead.row.why.as_str(), dead.row.died),
            ("a", "410", Timestamp(9))
        );
        assert_eq!(notifications::dead(&om.tables, Some("ab"), 9).expect("memory"), []);
        let revive = ReviveEvents { destination: "a".into(), max: 9, now: Timestamp(10) };
        assert_eq!(om.apply(revive), Ok(1));
        assert_eq!(
            waiting(&om, "a"),
            [(EventKind::Put, "one".to_owned()), (EventKind::Put, "two".to_owned())]
        );
        om.check();
    }
}
