//! Lifecycle rules, which move and expire objects and their versions, and abort incomplete uploads.
//!
//! [`LifecycleConfiguration`] is the document, [`mod@check`] decides whether S3 would accept it,
//! and [`mod@plan`] applies it to a single object, version or upload at a given time.

mod check;
mod plan;

use minicbor::{Decode, Encode};
use types::Timestamp;

pub use plan::{
    Current, Day, Expiry, LifecycleAction, LifecycleObject, Noncurrent, NoncurrentVersion,
    StaleUpload,
};

use crate::tagging::Tag;

#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct LifecycleConfiguration {
    #[n(0)]
    pub rules: Vec<LifecycleRule>,
    /// Minimum object size for storage class transitions. In the S3 API, this setting is a header,
    /// not part of the document. `None` means the default, `AllClasses128K`.
    #[n(1)]
    pub transition_minimum: Option<TransitionMinimum>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum TransitionMinimum {
    /// 128 KiB for all storage classes.
    #[n(0)]
    AllClasses128K,
    /// In S3, the minimum depends on the storage class. With this setting, Trioxide has no minimum.
    #[n(1)]
    VariesByClass,
}

impl TransitionMinimum {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::AllClasses128K => "all_storage_classes_128K",
            Self::VariesByClass => "varies_by_storage_class",
        }
    }

    pub fn parse(text: &str) -> Option<Self> {
        [Self::AllClasses128K, Self::VariesByClass]
            .into_iter()
            .find(|minimum| minimum.as_str() == text)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LifecycleRule {
    /// Rule id, unique within the configuration. Generated if omitted.
    #[n(0)]
    pub id: String,
    #[n(1)]
    pub is_enabled: bool,
    #[n(2)]
    pub scope: RuleScope,
    #[n(3)]
    pub expiration: Option<Expiration>,
    #[n(4)]
    pub noncurrent_expiration: Option<NoncurrentExpiration>,
    #[n(5)]
    pub transitions: Vec<Transition>,
    #[n(6)]
    pub noncurrent_transitions: Vec<NoncurrentTransition>,
    /// Number of days after which an incomplete upload is aborted.
    #[n(7)]
    pub abort_uploads_after: Option<u32>,
}

/// Selects the objects that a rule applies to. S3 accepts two syntaxes, and Trioxide preserves
/// whichever the client used.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum RuleScope {
    /// S3's older form: a prefix directly in the rule.
    #[n(0)]
    Prefix(#[n(0)] String),
    #[n(1)]
    Filter(#[n(0)] RuleFilter),
}

/// A filter. All of its conditions must hold. S3 documents contain either one condition or an `And`
/// of several. If both are present, both apply.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct RuleFilter {
    #[n(0)]
    pub conditions: RuleConditions,
    #[n(1)]
    pub and: Option<RuleConditions>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct RuleConditions {
    #[n(0)]
    pub prefix: Option<String>,
    #[n(1)]
    pub tags: Vec<Tag>,
    #[n(2)]
    pub size_greater_than: Option<u64>,
    #[n(3)]
    pub size_less_than: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum Expiration {
    /// Number of days after the object was created.
    #[n(0)]
    Days(#[n(0)] u32),
    #[n(1)]
    Date(#[n(0)] Timestamp),
    /// Whether to remove delete markers that no longer hide any version.
    #[n(2)]
    ExpiredDeleteMarker(#[n(0)] bool),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct NoncurrentExpiration {
    /// Number of days after the version became noncurrent.
    #[n(0)]
    pub days: u32,
    /// Number of newer noncurrent versions to retain. A version expires only if there are at least
    /// this many newer ones.
    #[n(1)]
    pub newer_versions: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Transition {
    #[n(0)]
    pub after: TransitionTime,
    #[n(1)]
    pub storage_class: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum TransitionTime {
    #[n(0)]
    Days(#[n(0)] u32),
    #[n(1)]
    Date(#[n(0)] Timestamp),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct NoncurrentTransition {
    #[n(0)]
    pub days: u32,
    #[n(1)]
    pub newer_versions: Option<u32>,
    #[n(2)]
    pub storage_class: String,
}

impl RuleScope {
    /// Returns the conditions of the filter. The rule applies only if all of them hold.
    fn conditions(&self) -> impl Iterator<Item = &RuleConditions> {
        let filter = match self {
            Self::Prefix(_) => None,
            Self::Filter(filter) => Some(filter),
        };
        filter.into_iter().flat_map(|filter| std::iter::once(&filter.conditions).chain(&filter.and))
    }

    fn prefixes(&self) -> impl Iterator<Item = &str> {
        let legacy = match self {
            Self::Prefix(prefix) => Some(prefix.as_str()),
            Self::Filter(_) => None,
        };
        legacy
            .into_iter()
            .chain(self.conditions().filter_map(|conditions| conditions.prefix.as_deref()))
    }

    /// Returns the common prefix of all keys in the rule's scope. Scans read only keys with this
    /// prefix.
    pub fn prefix(&self) -> &str {
        self.prefixes().max_by_key(|prefix| prefix.len()).unwrap_or("")
    }

    fn tags(&self) -> impl Iterator<Item = &Tag> {
        self.conditions().flat_map(|conditions| &conditions.tags)
    }

    fn has_size(&self) -> bool {
        self.conditions().any(|conditions| {
            conditions.size_greater_than.is_some() || conditions.size_less_than.is_some()
        })
    }

    fn holds_prefixes(&self, key: &str) -> bool {
        self.prefixes().all(|prefix| key.starts_with(prefix))
    }
}

/// The part of a bucket that a lifecycle scan reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScanScope {
    /// Current object versions.
    Current,
    /// Noncurrent versions, and delete markers.
    Noncurrent,
    Uploads,
}

impl LifecycleRule {
    fn reaches(&self, scope: ScanScope) -> bool {
        match scope {
            ScanScope::Current => {
                matches!(self.expiration, Some(Expiration::Days(_) | Expiration::Date(_)))
                    || !self.transitions.is_empty()
            }
            ScanScope::Noncurrent => {
                let ends_markers = self
                    .expiration
                    .is_some_and(|expiration| expiration != Expiration::ExpiredDeleteMarker(false));
                ends_markers
                    || self.noncurrent_expiration.is_some()
                    || !self.noncurrent_transitions.is_empty()
            }
            ScanScope::Uploads => self.abort_uploads_after.is_some(),
        }
    }
}

impl LifecycleConfiguration {
    /// Returns the prefixes to scan. Together, they cover all keys to which an enabled rule can
    /// apply. They are sorted, and none of them is a prefix of another.
    pub fn prefixes(&self, scope: ScanScope) -> Vec<&str> {
        let rules = self.rules.iter().filter(|rule| rule.is_enabled && rule.reaches(scope));
        let mut prefixes: Vec<&str> = rules.map(|rule| rule.scope.prefix()).collect();
        prefixes.sort_unstable();
        prefixes.dedup_by(|next, before| next.starts_with(*before));
        prefixes
    }

    /// Returns whether the rules need object tags.
    pub fn needs_tags(&self) -> bool {
        self.rules.iter().any(|rule| rule.is_enabled && rule.scope.tags().next().is_some())
    }

    /// Assigns a new unique ID to each rule that has none.
    pub fn name_rules(&mut self) {
        let taken: std::collections::BTreeSet<String> =
            self.rules.iter().map(|rule| rule.id.clone()).collect();
        let mut free = (1..).map(|n: u64| format!("rule-{n}")).filter(|name| !taken.contains(name));
        for rule in self.rules.iter_mut().filter(|rule| rule.id.is_empty()) {
            rule.id = free.next().unwrap_or_default();
        }
    }

    /// Returns the target storage classes of all transitions.
    pub fn storage_classes(&self) -> impl Iterator<Item = &str> {
        self.rules.iter().flat_map(|rule| {
            let transitions =
                rule.transitions.iter().map(|transition| transition.storage_class.as_str());
            transitions.chain(
                rule.noncurrent_transitions
                    .iter()
                    .map(|transition| transition.storage_class.as_str()),
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rule(prefix: &str, expiration: Option<Expiration>) -> LifecycleRule {
        LifecycleRule {
            id: prefix.into(),
            is_enabled: true,
            scope: RuleScope::Prefix(prefix.into()),
            expiration,
            noncurrent_expiration: None,
            transitions: Vec::new(),
            noncurrent_transitions: Vec::new(),
            abort_uploads_after: None,
        }
    }

    #[test]
    fn a_scan_covers_the_scope_of_each_rule_without_overlap() {
        let days = |prefix| rule(prefix, Some(Expiration::Days(1)));
        let marker = |prefix, goes| rule(prefix, Some(Expiration::ExpiredDeleteMarker(goes)));
        let off = LifecycleRule { is_enabled: false, ..days("off/") };
        let aborting = LifecycleRule { abort_uploads_after: Some(1), ..rule("up/", None) };
        let noncurrent_expiration = Some(NoncurrentExpiration { days: 1, newer_versions: None });
        let noncurrent = LifecycleRule { noncurrent_expiration, ..rule("old/", None) };
        let rules = vec![
            days("b/"),
            days("a/1/"),
            days("a/"),
            days("a/"),
            off,
            aborting,
            noncurrent,
            marker("m/", true),
            marker("n/", false),
        ];
        let lifecycle = LifecycleConfiguration { rules, transition_minimum: None };
        assert_eq!(lifecycle.prefixes(ScanScope::Current), ["a/", "b/"]);
        assert_eq!(lifecycle.prefixes(ScanScope::Noncurrent), ["a/", "b/", "m/", "old/"]);
        assert_eq!(lifecycle.prefixes(ScanScope::Uploads), ["up/"]);
        let everywhere =
            LifecycleConfiguration { rules: vec![days("a/"), days("")], transition_minimum: None };
        assert_eq!(everywhere.prefixes(ScanScope::Current), [""]);
        assert_eq!(everywhere.prefixes(ScanScope::Uploads), Vec::<&str>::new());
    }
}
