//! Caches of parsed policies, bounded by the total length of the policy texts.

use std::hash::Hash;

use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{DefaultHashBuilder, OptionsBuilder, Weighter};

/// Maximum total length of the policy texts in one cache, in bytes. A parsed policy takes about
/// five times as much memory as its text.
const MAX_TEXT: u64 = 16 << 20;
/// Fixed per-entry weight, covering the key and cache overhead.
const MIN_WEIGHT: usize = 512;

/// A cacheable value derived from policy documents.
pub(crate) trait PolicyText {
    /// Returns the total length of the policy source text, in bytes. The result never changes.
    fn text_length(&self) -> usize;
}

/// Weighs each entry by the length of its policy text.
#[derive(Debug, Clone)]
pub(crate) struct ByText;

impl<K, V: PolicyText> Weighter<K, V> for ByText {
    fn weight(&self, _: &K, value: &V) -> u64 {
        (value.text_length() + MIN_WEIGHT) as u64
    }
}

pub(crate) type TextCache<K, V> = Cache<K, V, ByText>;

pub(crate) fn text_cache<K: Eq + Hash, V: PolicyText + Clone>() -> TextCache<K, V> {
    // Use a single shard, so that a value can use the whole cache. A value that is larger than its
    // shard would not be cached, and every request would parse it again.
    let options = OptionsBuilder::new()
        .shards(1)
        .weight_capacity(MAX_TEXT)
        .estimated_items_capacity(10_000)
        .build();
    #[expect(clippy::expect_used, reason = "both capacities are set in the line above")]
    let options = options.expect("complete options");
    Cache::with_options(options, ByText, DefaultHashBuilder::default(), DefaultLifecycle::default())
}
