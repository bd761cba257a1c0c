//! Applies lifecycle rules to a single object, version or upload at a given time.
//!
//! Specification:
//! - <https://docs.aws.amazon.com/AmazonS3/latest/userguide/intro-lifecycle-rules.html>
//! - <https://docs.aws.amazon.com/AmazonS3/latest/userguide/lifecycle-transition-general-considerations.html>

use types::{Millis, Timestamp};

use super::{
    Expiration, LifecycleConfiguration, LifecycleRule, RuleConditions, RuleScope,
    TransitionMinimum, TransitionTime,
};

const DAY: Millis = Millis(24 * 60 * 60 * 1000);
/// Objects smaller than this stay in their storage class by default.
const SMALL_OBJECT: u64 = 128 << 10;

/// Length of a day in lifecycle rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Day {
    /// 24 hours. Actions become due at the following midnight (UTC).
    Calendar,
    /// A shortened day for tests. Due times are exact instead of being rounded up to midnight.
    Short(Millis),
}

impl Day {
    /// Returns whether more actions may have become due since the last complete scan at `since`.
    pub fn has_turned(self, since: Timestamp, now: Timestamp) -> bool {
        match self {
            Self::Short(_) => true,
            Self::Calendar => since.0 / DAY.0 < now.0 / DAY.0,
        }
    }

    /// Returns the due time of an action that is scheduled `days` days after `start`.
    fn after(self, start: Timestamp, days: u32) -> Timestamp {
        match self {
            Self::Short(day) => start + Millis(day.0.saturating_mul(days.into())),
            Self::Calendar => {
                let due = start + Millis(DAY.0.saturating_mul(days.into()));
                Timestamp(due.0.div_ceil(DAY.0).saturating_mul(DAY.0))
            }
        }
    }
}

/// Object properties that rules are evaluated against.
#[derive(Debug, Clone, Copy)]
pub struct LifecycleObject<'a> {
    pub key: &'a str,
    pub size: u64,
    pub tags: &'a [(String, String)],
    /// Current storage class of the object.
    pub storage_class: &'a str,
}

/// When an object, version or upload expires, and by which rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Expiry<'a> {
    pub at: Timestamp,
    pub rule: &'a str,
}

/// Action to perform now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LifecycleAction<'a> {
    Stay,
    Expire,
    /// Move to this storage class.
    Move(&'a str),
}

/// The current version of a key.
#[derive(Debug, Clone, Copy)]
pub enum Current<'a> {
    Object {
        properties: LifecycleObject<'a>,
        modified: Timestamp,
    },
    /// A delete marker that does not hide any version. Other delete markers must not expire,
    /// because the newest version that they hide would become current again.
    LoneMarker {
        key: &'a str,
        modified: Timestamp,
    },
}

/// A noncurrent version: one that was replaced or deleted.
#[derive(Debug, Clone, Copy)]
pub struct Noncurrent<'a> {
    pub what: NoncurrentVersion<'a>,
    /// Time when the version became noncurrent, which is the creation time of the next newer
    /// version.
    pub since: Timestamp,
    /// Number of newer noncurrent versions of the key, not counting delete markers.
    pub newer: u32,
}

#[derive(Debug, Clone, Copy)]
pub enum NoncurrentVersion<'a> {
    Object(LifecycleObject<'a>),
    /// A delete marker, identified by its key.
    Marker(&'a str),
}

#[derive(Debug, Clone, Copy)]
pub struct StaleUpload<'a> {
    pub key: &'a str,
    pub initiated: Timestamp,
}

impl LifecycleConfiguration {
    /// Returns when the current version expires, for the `x-amz-expiration` header.
    pub fn expiry(
        &self,
        properties: LifecycleObject<'_>,
        modified: Timestamp,
        day: Day,
    ) -> Option<Expiry<'_>> {
        let ends = self.rules_for(properties).filter_map(|rule| {
            let at = match rule.expiration? {
                Expiration::Days(days) => day.after(modified, days),
                Expiration::Date(date) => date,
                Expiration::ExpiredDeleteMarker(_) => return None,
            };
            Some(Expiry { at, rule: &rule.id })
        });
        ends.min_by_key(|expiry| expiry.at)
    }

    pub fn action_for_current(
        &self,
        current: Current<'_>,
        now: Timestamp,
        day: Day,
    ) -> LifecycleAction<'_> {
        let (properties, modified) = match current {
            Current::Object { properties, modified } => (properties, modified),
            Current::LoneMarker { key, modified } => {
                return if self.ends_marker(key, modified, now, day) {
                    LifecycleAction::Expire
                } else {
                    LifecycleAction::Stay
                };
            }
        };
        if self.expiry(properties, modified, day).is_some_and(|expiry| expiry.at <= now) {
            return LifecycleAction::Expire;
        }
        let due = self
            .rules_for(properties)
            .filter(|rule| self.may_move(properties, rule))
            .flat_map(|rule| {
                rule.transitions.iter().map(|transition| {
                    let at = match transition.after {
                        TransitionTime::Days(days) => day.after(modified, days),
                        TransitionTime::Date(date) => date,
                    };
                    (at, transition.storage_class.as_str())
                })
            });
        latest(due, now, properties.storage_class)
    }

    /// Returns `None` if no rule expires this noncurrent version yet. Otherwise, returns the number
    /// of newer noncurrent versions that the rule retains.
    pub fn end_of_noncurrent(
        &self,
        version: Noncurrent<'_>,
        now: Timestamp,
        day: Day,
    ) -> Option<u32> {
        let about_it = |rule: &&LifecycleRule| match version.what {
            NoncurrentVersion::Object(properties) => rule.scope.holds(properties),
            NoncurrentVersion::Marker(key) => rule.scope.holds_marker(key),
        };
        let keeps = self.enabled().filter(about_it).filter_map(|rule| {
            let expiration = rule.noncurrent_expiration?;
            let keep = expiration.newer_versions.unwrap_or(0);
            (day.after(version.since, expiration.days) <= now && version.newer >= keep)
                .then_some(keep)
        });
        keeps.min()
    }

    pub fn action_for_noncurrent(
        &self,
        version: Noncurrent<'_>,
        now: Timestamp,
        day: Day,
    ) -> LifecycleAction<'_> {
        if self.end_of_noncurrent(version, now, day).is_some() {
            return LifecycleAction::Expire;
        }
        let NoncurrentVersion::Object(properties) = version.what else {
            return LifecycleAction::Stay;
        };
        let due = self
            .rules_for(properties)
            .filter(|rule| self.may_move(properties, rule))
            .flat_map(|rule| {
                rule.noncurrent_transitions
                    .iter()
                    .filter(|transition| {
                        transition.newer_versions.is_none_or(|keep| version.newer >= keep)
                    })
                    .map(|transition| {
                        (
                            day.after(version.since, transition.days),
                            transition.storage_class.as_str(),
                        )
                    })
            });
        latest(due, now, properties.storage_class)
    }

    pub fn aborts(&self, upload: StaleUpload<'_>, now: Timestamp, day: Day) -> bool {
        self.abort_of(upload, day).is_some_and(|expiry| expiry.at <= now)
    }

    /// Returns when an upload will be aborted and by which rule, for the response to
    /// `CreateMultipartUpload`.
    pub fn abort_of(&self, upload: StaleUpload<'_>, day: Day) -> Option<Expiry<'_>> {
        let rules = self.enabled().filter(|rule| rule.scope.holds_prefixes(upload.key));
        let ends = rules.filter_map(|rule| {
            Some(Expiry {
                at: day.after(upload.initiated, rule.abort_uploads_after?),
                rule: &rule.id,
            })
        });
        ends.min_by_key(|expiry| expiry.at)
    }

    fn ends_marker(&self, key: &str, modified: Timestamp, now: Timestamp, day: Day) -> bool {
        self.enabled().filter(|rule| rule.scope.holds_marker(key)).any(|rule| {
            match rule.expiration {
                Some(Expiration::ExpiredDeleteMarker(goes)) => goes,
                Some(Expiration::Days(days)) => day.after(modified, days) <= now,
                Some(Expiration::Date(date)) => date <= now,
                None => false,
            }
        })
    }

    fn enabled(&self) -> impl Iterator<Item = &LifecycleRule> {
        self.rules.iter().filter(|rule| rule.is_enabled)
    }

    fn rules_for<'c>(
        &'c self,
        properties: LifecycleObject<'_>,
    ) -> impl Iterator<Item = &'c LifecycleRule> {
        self.enabled().filter(move |rule| rule.scope.holds(properties))
    }

    /// Returns whether the rule may move the object. Small objects stay in their storage class
    /// unless the rule has a size condition.
    fn may_move(&self, properties: LifecycleObject<'_>, rule: &LifecycleRule) -> bool {
        let minimum = self.transition_minimum.unwrap_or(TransitionMinimum::AllClasses128K);
        properties.size >= SMALL_OBJECT
            || minimum == TransitionMinimum::VariesByClass
            || rule.scope.has_size()
    }
}

impl RuleScope {
    fn holds(&self, properties: LifecycleObject<'_>) -> bool {
        self.holds_prefixes(properties.key)
            && self.conditions().all(|conditions| conditions.hold(properties))
    }

    /// A delete marker has neither a size nor tags, so rules with such conditions do not apply to
    /// it.
    fn holds_marker(&self, key: &str) -> bool {
        self.holds_prefixes(key) && self.tags().next().is_none() && !self.has_size()
    }
}

impl RuleConditions {
    /// Checks all conditions except the prefix.
    fn hold(&self, properties: LifecycleObject<'_>) -> bool {
        let has =
            |key: &str, value: &str| properties.tags.iter().any(|(k, v)| k == key && v == value);
        self.tags.iter().all(|tag| has(&tag.key, &tag.value))
            && self.size_greater_than.is_none_or(|above| properties.size > above)
            && self.size_less_than.is_none_or(|below| properties.size < below)
    }
}

/// Returns the transition that became due most recently, so that an object that missed several
/// transitions moves only once.
fn latest<'a>(
    due: impl Iterator<Item = (Timestamp, &'a str)>,
    now: Timestamp,
    in_class: &str,
) -> LifecycleAction<'a> {
    match due.filter(|(at, _)| *at <= now).max_by_key(|(at, _)| *at) {
        Some((_, class)) if class != in_class => LifecycleAction::Move(class),
        Some(_) | None => LifecycleAction::Stay,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lifecycle::{NoncurrentExpiration, NoncurrentTransition, RuleFilter, Transition};
    use crate::tagging::Tag;

    const HOUR: u64 = 60 * 60 * 1000;

    fn day(n: u64) -> Timestamp {
        Timestamp(n * DAY.0)
    }

    fn rule(id: &str, prefix: &str) -> LifecycleRule {
        LifecycleRule {
            id: id.into(),
            is_enabled: true,
            scope: RuleScope::Prefix(prefix.into()),
            expiration: None,
            noncurrent_expiration: None,
            transitions: Vec::new(),
            noncurrent_transitions: Vec::new(),
            abort_uploads_after: None,
        }
    }

    fn expiring(id: &str, prefix: &str, days: u32) -> LifecycleRule {
        LifecycleRule { expiration: Some(Expiration::Days(days)), ..rule(id, prefix) }
    }

    fn with(rules: impl Into<Vec<LifecycleRule>>) -> LifecycleConfiguration {
        LifecycleConfiguration { rules: rules.into(), transition_minimum: None }
    }

    fn object(key: &str, size: u64) -> LifecycleObject<'_> {
        LifecycleObject { key, size, tags: &[], storage_class: "STANDARD" }
    }

    #[test]
    fn calendar_days_are_rounded_up_to_midnight_and_short_ones_are_exact() {
        assert_eq!(Day::Calendar.after(Timestamp(10 * HOUR), 1), day(2));
        assert_eq!(Day::Calendar.after(day(1), 1), day(2));
        assert_eq!(Day::Short(Millis(4_000)).after(Timestamp(5), 2), Timestamp(8_005));
    }

    #[test]
    fn the_expiry_names_the_rule_that_expires_the_object_first() {
        let off = LifecycleRule { is_enabled: false, ..expiring("off", "", 1) };
        let lifecycle = with([expiring("slow", "", 9), expiring("logs", "logs/", 3), off]);
        let expiry = |key| {
            lifecycle
                .expiry(object(key, 1), day(0), Day::Calendar)
                .map(|expiry| (expiry.at, expiry.rule))
        };
        assert_eq!(expiry("logs/a"), Some((day(3), "logs")));
        assert_eq!(expiry("a"), Some((day(9), "slow")));
        let dated = with([LifecycleRule {
            expiration: Some(Expiration::Date(day(2))),
            ..rule("dated", "")
        }]);
        assert_eq!(
            dated.expiry(object("a", 1), day(7), Day::Calendar),
            Some(Expiry { at: day(2), rule: "dated" })
        );
        assert_eq!(with([rule("none", "")]).expiry(object("a", 1), day(0), Day::Calendar), None);
    }

    #[test]
    fn all_conditions_of_a_filter_must_hold() {
        let tags = |words: &[(&str, &str)]| -> Vec<(String, String)> {
            words.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
        };
        let tag = |key: &str, value: &str| Tag { key: key.into(), value: value.into() };
        let filter = RuleFilter {
            conditions: RuleConditions {
                prefix: Some("a/".into()),
                size_greater_than: Some(10),
                ..RuleConditions::default()
            },
            and: Some(RuleConditions {
                tags: vec![tag("k", "1"), tag("l", "2")],
                size_less_than: Some(20),
                ..RuleConditions::default()
            }),
        };
        let lifecycle =
            with([LifecycleRule { scope: RuleScope::Filter(filter), ..expiring("r", "", 1) }]);
        let (both, one) =
            (tags(&[("l", "2"), ("m", ""), ("k", "1")]), tags(&[("k", "1"), ("l", "3")]));
        for (key, size, tags, expected) in [
            ("a/x", 11, &both, true),
            ("a/x", 10, &both, false),
            ("a/x", 20, &both, false),
            ("b/x", 11, &both, false),
            ("a/x", 11, &one, false),
        ] {
            let properties = LifecycleObject { key, size, tags, storage_class: "STANDARD" };
            assert_eq!(
                lifecycle.expiry(properties, day(0), Day::Calendar).is_some(),
                expected,
                "{key} {size} {tags:?}"
            );
        }
    }

    #[test]
    fn an_object_moves_to_the_last_class_that_is_due_and_then_expires() {
        let to = |days, class: &str| Transition {
            after: TransitionTime::Days(days),
            storage_class: class.into(),
        };
        let transitions = vec![to(7, "COLDER"), to(1, "COLD")];
        let lifecycle = with([LifecycleRule { transitions, ..expiring("r", "", 9) }]);
        let action_for = |now, storage_class| {
            let properties = LifecycleObject { storage_class, ..object("a", 1 << 20) };
            lifecycle.action_for_current(
                Current::Object { properties, modified: day(0) },
                day(now),
                Day::Calendar,
            )
        };
        assert_eq!(action_for(0, "STANDARD"), LifecycleAction::Stay);
        assert_eq!(action_for(1, "STANDARD"), LifecycleAction::Move("COLD"));
        assert_eq!(action_for(6, "COLD"), LifecycleAction::Stay);
        assert_eq!(action_for(7, "STANDARD"), LifecycleAction::Move("COLDER"));
        assert_eq!(action_for(8, "COLDER"), LifecycleAction::Stay);
        assert_eq!(action_for(9, "COLDER"), LifecycleAction::Expire);
    }

    #[test]
    fn small_objects_are_not_moved_unless_the_configuration_says_so() {
        let transitions =
            vec![Transition { after: TransitionTime::Days(0), storage_class: "COLD".into() }];
        let moving = LifecycleRule { transitions, ..rule("r", "") };
        let action_for = |lifecycle: &LifecycleConfiguration, size| {
            let current = Current::Object { properties: object("a", size), modified: day(0) };
            lifecycle.action_for_current(current, day(1), Day::Calendar)
                == LifecycleAction::Move("COLD")
        };
        assert!(!action_for(&with([moving.clone()]), SMALL_OBJECT - 1));
        assert!(action_for(&with([moving.clone()]), SMALL_OBJECT));
        let varies = Some(TransitionMinimum::VariesByClass);
        assert!(action_for(
            &LifecycleConfiguration { transition_minimum: varies, ..with([moving.clone()]) },
            1
        ));
        let sized = RuleConditions { size_greater_than: Some(0), ..RuleConditions::default() };
        let scope = RuleScope::Filter(RuleFilter { conditions: sized, and: None });
        assert!(action_for(&with([LifecycleRule { scope, ..moving }]), 1));
    }

    #[test]
    fn noncurrent_versions_expire_by_age_except_for_the_newest() {
        let noncurrent_expiration = Some(NoncurrentExpiration { days: 2, newer_versions: Some(5) });
        let noncurrent_transitions = vec![NoncurrentTransition {
            days: 1,
            newer_versions: None,
            storage_class: "COLD".into(),
        }];
        let lifecycle = with([LifecycleRule {
            noncurrent_expiration,
            noncurrent_transitions,
            ..rule("r", "")
        }]);
        let action_for = |now, newer| {
            let version = Noncurrent {
                what: NoncurrentVersion::Object(object("a", 1 << 20)),
                since: day(0),
                newer,
            };
            lifecycle.action_for_noncurrent(version, day(now), Day::Calendar)
        };
        assert_eq!(action_for(0, 9), LifecycleAction::Stay);
        assert_eq!(action_for(1, 9), LifecycleAction::Move("COLD"));
        assert_eq!(action_for(2, 5), LifecycleAction::Expire);
        assert_eq!(action_for(2, 4), LifecycleAction::Move("COLD"));
        let hidden =
            Noncurrent { what: NoncurrentVersion::Object(object("a", 1)), since: day(0), newer: 9 };
        assert_eq!(
            with([expiring("r", "", 1)]).action_for_noncurrent(hidden, day(9), Day::Calendar),
            LifecycleAction::Stay
        );
    }

    #[test]
    fn the_rule_that_keeps_the_fewest_versions_applies() {
        let ending = |id, prefix, days, newer_versions| LifecycleRule {
            noncurrent_expiration: Some(NoncurrentExpiration { days, newer_versions }),
            ..rule(id, prefix)
        };
        let lifecycle = with([
            ending("many", "", 1, Some(5)),
            ending("few", "", 3, Some(2)),
            ending("all", "x/", 1, None),
        ]);
        let end = |what, newer, now| {
            lifecycle.end_of_noncurrent(
                Noncurrent { what, since: day(0), newer },
                day(now),
                Day::Calendar,
            )
        };
        let of = |key| NoncurrentVersion::Object(object(key, 1));
        assert_eq!(end(of("a"), 9, 0), None);
        assert_eq!(end(of("a"), 9, 1), Some(5));
        assert_eq!(end(of("a"), 4, 1), None);
        assert_eq!(end(of("a"), 9, 3), Some(2));
        assert_eq!(end(of("x/a"), 9, 1), Some(0));
        assert_eq!(end(NoncurrentVersion::Marker("x/a"), 0, 1), Some(0));
        let sized = RuleConditions { size_less_than: Some(9), ..RuleConditions::default() };
        let scope = RuleScope::Filter(RuleFilter { conditions: sized, and: None });
        let lifecycle = with([LifecycleRule { scope, ..ending("small", "", 1, None) }]);
        let ends = |what| {
            let version = Noncurrent { what, since: day(0), newer: 0 };
            lifecycle.end_of_noncurrent(version, day(1), Day::Calendar).is_some()
        };
        assert!(ends(of("a")));
        assert!(!ends(NoncurrentVersion::Marker("a")));
    }

    #[test]
    fn actions_become_due_at_midnight_or_at_any_time_with_short_days() {
        assert!(!Day::Calendar.has_turned(day(3), Timestamp(day(4).0 - 1)));
        assert!(Day::Calendar.has_turned(Timestamp(day(4).0 - 1), day(4)));
        assert!(!Day::Calendar.has_turned(day(4), day(3)));
        assert!(Day::Short(Millis(4_000)).has_turned(day(3), day(3)));
    }

    #[test]
    fn a_lone_delete_marker_expires_at_once_or_after_the_days_of_its_rule() {
        let action_for = |rule: LifecycleRule, now| {
            with([rule]).action_for_current(
                Current::LoneMarker { key: "a", modified: day(0) },
                day(now),
                Day::Calendar,
            ) == LifecycleAction::Expire
        };
        let marker = |goes| LifecycleRule {
            expiration: Some(Expiration::ExpiredDeleteMarker(goes)),
            ..rule("r", "")
        };
        assert!(action_for(marker(true), 0));
        assert!(!action_for(marker(false), 9));
        assert!(!action_for(expiring("r", "", 5), 4));
        assert!(action_for(expiring("r", "", 5), 5));
        assert!(!action_for(expiring("r", "b", 5), 9));
        let tags = vec![Tag { key: "k".into(), value: String::new() }];
        let scope = RuleScope::Filter(RuleFilter {
            conditions: RuleConditions { tags, ..Default::default() },
            and: None,
        });
        assert!(!action_for(LifecycleRule { scope, ..expiring("r", "", 1) }, 9));
    }

    #[test]
    fn uploads_are_aborted_by_prefix_and_age() {
        let lifecycle = with([LifecycleRule { abort_uploads_after: Some(2), ..rule("r", "a/") }]);
        let aborts = |key, now| {
            lifecycle.aborts(StaleUpload { key, initiated: day(0) }, day(now), Day::Calendar)
        };
        assert!(!aborts("a/x", 1));
        assert!(aborts("a/x", 2));
        assert!(!aborts("b/x", 9));
    }
}
