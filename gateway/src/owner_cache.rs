//! Caches the owners of buckets that may be named in the `Host` header, which saves one call to the
//! OM for each write.

use std::time::{Duration, Instant};

use om_api::UserId;
use quick_cache::sync::Cache;
use types::BucketPath;

/// Maximum number of cached buckets. Clients reach a gateway under only a few host names, so each
/// volume needs only a few entries.
const MAX_CACHED: usize = 10_000;
/// Cache TTL. It is short, because another gateway may create the bucket in the meantime. It still
/// eliminates almost all OM calls for a busy client.
const CACHED_FOR: Duration = Duration::from_secs(5);

#[derive(Debug, Clone)]
struct CachedOwner {
    /// `None` if the bucket does not exist.
    owner: Option<UserId>,
    since: Instant,
}

#[derive(Debug)]
pub(crate) struct OwnerCache(Cache<BucketPath, CachedOwner>);

impl Default for OwnerCache {
    fn default() -> Self {
        Self(Cache::new(MAX_CACHED))
    }
}

impl OwnerCache {
    /// Returns `true` if the cache shows that the bucket is missing or owned by another user. On
    /// `false`, the caller must ask the OM.
    pub(crate) fn belongs_to_other(
        &self,
        bucket: &BucketPath,
        user: &UserId,
        now: Instant,
    ) -> bool {
        self.0.get(bucket).is_some_and(|cached| {
            now.saturating_duration_since(cached.since) < CACHED_FOR
                && cached.owner.as_ref() != Some(user)
        })
    }

    /// Caches the result of a lookup that started at `since`.
    pub(crate) fn put(&self, bucket: BucketPath, owner: Option<UserId>, since: Instant) {
        self.0.insert(bucket, CachedOwner { owner, since });
    }

    /// Invalidates the entry for a newly created bucket.
    pub(crate) fn forget(&self, bucket: &BucketPath) {
        self.0.remove(bucket);
    }
}

#[cfg(test)]
mod tests {
    use types::{BucketName, VolumeName};

    use super::*;

    #[test]
    fn only_a_recent_answer_about_other_users_saves_the_call() {
        let bucket = |name| {
            BucketPath::new(VolumeName::s3v_ref().clone(), BucketName::parse(name).expect("valid"))
        };
        let (ada, bob) = (UserId("ada".into()), UserId("bob".into()));
        let (cache, now) = (OwnerCache::default(), Instant::now());
        assert!(!cache.belongs_to_other(&bucket("storage"), &ada, now), "not known yet");
        cache.put(bucket("storage"), None, now);
        cache.put(bucket("photos"), Some(ada.clone()), now);
        assert!(cache.belongs_to_other(&bucket("storage"), &ada, now));
        assert!(cache.belongs_to_other(&bucket("photos"), &bob, now));
        assert!(!cache.belongs_to_other(&bucket("photos"), &ada, now), "the bucket may be gone");
        assert!(!cache.belongs_to_other(&bucket("storage"), &ada, now + CACHED_FOR));
        cache.forget(&bucket("storage"));
        assert!(!cache.belongs_to_other(&bucket("storage"), &ada, now));
    }
}
