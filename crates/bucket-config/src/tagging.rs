//! Tags: key-value pairs that an owner attaches to a bucket or an object.
//!
//! Specification:
//! - <https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-tagging.html>
//! - <https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketTagging.html>

use minicbor::{Decode, Encode};

use crate::Invalid;

pub const MAX_BUCKET_TAGS: usize = 50;
pub const MAX_OBJECT_TAGS: usize = 10;
/// Maximum lengths of keys and values, in characters.
const MAX_KEY: usize = 128;
const MAX_VALUE: usize = 256;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct Tag {
    #[n(0)]
    pub key: String,
    #[n(1)]
    pub value: String,
}

/// Tags of a bucket, ordered by key.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct BucketTags {
    #[n(0)]
    pub tags: Vec<Tag>,
}

impl BucketTags {
    pub fn new(mut tags: Vec<Tag>) -> Self {
        tags.sort_unstable();
        Self { tags }
    }

    pub fn check(&self) -> Result<(), Invalid> {
        if self.tags.len() > MAX_BUCKET_TAGS {
            return Err(Invalid::Tag(format!(
                "Bucket tags cannot be greater than {MAX_BUCKET_TAGS}"
            )));
        }
        check_tags(self.tags.iter().map(|tag| (tag.key.as_str(), tag.value.as_str())))
    }
}

/// A partial update of a bucket's tags.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct TagChange {
    /// Tags to add or overwrite.
    #[n(0)]
    pub set: Vec<Tag>,
    #[n(1)]
    pub remove: Vec<String>,
}

impl TagChange {
    pub fn apply(self, tags: BucketTags) -> BucketTags {
        let is_changed =
            |key: &String| self.remove.contains(key) || self.set.iter().any(|tag| tag.key == *key);
        let kept = tags.tags.into_iter().filter(|tag| !is_changed(&tag.key)).collect::<Vec<_>>();
        BucketTags::new(kept.into_iter().chain(self.set).collect())
    }
}

/// Checks the rules that bucket tags and object tags have in common. Callers check the number of
/// tags, because buckets and objects have different limits.
pub fn check_tags<'t>(tags: impl Iterator<Item = (&'t str, &'t str)>) -> Result<(), Invalid> {
    let mut keys = std::collections::BTreeSet::new();
    for (key, value) in tags {
        if key.is_empty() || key.chars().count() > MAX_KEY || !key.chars().all(is_allowed) {
            return Err(Invalid::Tag("The TagKey you have provided is invalid".into()));
        }
        if key.get(..4).is_some_and(|start| start.eq_ignore_ascii_case("aws:")) {
            return Err(Invalid::Tag("System tags cannot be added/updated by requester".into()));
        }
        if value.chars().count() > MAX_VALUE || !value.chars().all(is_allowed) {
            return Err(Invalid::Tag("The TagValue you have provided is invalid".into()));
        }
        if !keys.insert(key) {
            return Err(Invalid::Tag("Cannot provide multiple Tags with the same key".into()));
        }
    }
    Ok(())
}

/// Allows letters, digits and spaces of any script, and `+ - = . _ : / @`.
fn is_allowed(character: char) -> bool {
    character.is_alphanumeric() || character == ' ' || "+-=._:/@".contains(character)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_are_short_and_unique_without_special_characters() {
        let ok = |key: &str, value: &str| check_tags([(key, value)].into_iter()).is_ok();
        for (key, value, expected) in [
            ("k", "", true),
            ("", "v", false),
            ("Größe + - = . _ : / @", "1 ö", true),
            ("aws:owner", "x", false),
            ("k", "a&b", false),
            ("k\n", "v", false),
        ] {
            assert_eq!(ok(key, value), expected, "{key:?} {value:?}");
        }
        assert!(ok(&"é".repeat(128), &"é".repeat(256)));
        assert!(!ok(&"é".repeat(129), ""));
        assert!(!ok("k", &"é".repeat(257)));
        assert!(check_tags([("a", "1"), ("a", "2")].into_iter()).is_err());
    }

    #[test]
    fn a_bucket_has_at_most_fifty_tags_ordered_by_key() {
        let tags = |n: usize| {
            BucketTags::new(
                (0..n)
                    .rev()
                    .map(|n| Tag { key: format!("k{n:02}"), value: String::new() })
                    .collect(),
            )
        };
        assert_eq!(tags(50).check(), Ok(()));
        assert!(matches!(tags(51).check(), Err(Invalid::Tag(_))));
        assert_eq!(tags(2).tags[0].key, "k00");
    }
}
