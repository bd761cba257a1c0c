//! OM configuration.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use bucket_config::notification::is_destination;
use om_api::BucketLayout;
use types::{InlineData, Millis, Replication};
use zeroize::Zeroizing;

use crate::notifications::Destination;
use crate::oidc::OidcConfig;

/// Key that encrypts secrets at rest. All members must have the same key, and it must be stored
/// separately from the secrets.
#[derive(Clone)]
pub struct MasterKey(Zeroizing<[u8; 32]>);

impl MasterKey {
    pub fn new(bytes: [u8; 32]) -> Self {
        Self(Zeroizing::new(bytes))
    }

    pub(crate) fn bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl fmt::Debug for MasterKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MasterKey(…)")
    }
}

const KIB: u64 = 1 << 10;
const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
const TIB: u64 = 1 << 40;

fn is_class_name(name: &str) -> bool {
    (1..=64).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

/// Shortest `lifecycle_day`. With shorter days, the lifecycle service would scan continuously.
const MIN_DAY: Duration = Duration::from_millis(100);

#[derive(Debug, Clone)]
pub struct Config {
    pub master_key: MasterKey,
    /// Default key for SSE-KMS. `None` means that the request or the bucket must specify a key.
    pub default_kms_key: Option<String>,
    pub oidc: OidcConfig,
    /// Whether administrators can manage an account's policies as if the account were an IAM user,
    /// by passing the account id as the user name. Ceph does this for users that do not belong to
    /// an account.
    pub accounts_as_users: bool,
    /// How long the wall clock must run steadily after a jump before the OM trusts it again. Until
    /// then, object locks and lifecycle rules ignore the jump, so a clock that is wrong only
    /// briefly cannot make anything expire early.
    pub trust_clock_after: Duration,
    /// How long a delegation token stays valid without renewal.
    pub token_renew_interval: Duration,
    /// Maximum total lifetime of a delegation token, including renewals.
    pub token_max_lifetime: Duration,
    /// Default replication for new buckets.
    pub replication: Replication,
    /// Storage classes other than STANDARD, mapped to their replication. Must be identical on every
    /// member.
    pub storage_classes: BTreeMap<String, Replication>,
    /// Maximum size of a block. It is large enough for most objects to need only one block, and
    /// small enough that retrying a failed write is cheap.
    pub block_size: u64,
    /// Number of writes in quick succession after which the OM opens a bucket's sessions in
    /// advance. This saves each further write a sync, but leaves unused sessions at the end.
    pub spare_sessions_after: u32,
    /// Maximum size of an object that the OM stores inline. Zero disables inline objects.
    pub max_inline_size: u64,
    /// Maximum number of inline objects. At the limit, small objects are stored on the datanodes.
    /// This limits the size of the namespace and of its snapshots.
    pub max_inline_objects: u64,
    /// Maximum size of one PUT, part or copy. The default is S3's limit.
    pub max_put: u64,
    /// Maximum size of an object.
    pub max_object: u64,
    /// Minimum size of a part, except for the last part of an upload.
    pub min_part: u64,
    pub max_buckets_per_user: u32,
    /// Default layout for new buckets.
    pub bucket_layout: BucketLayout,
    /// Time after which an uncommitted write is abandoned. One day is enough to upload 5 GiB, S3's
    /// limit for a single PUT, at 64 KiB/s. This also limits how long interrupted writes take up
    /// space.
    pub session_lifetime: Duration,
    /// Lifetime of write tokens, which limits the time for writing one block. Four hours is enough
    /// for a whole block at 10 KiB/s. Such a long lifetime is safe, because a token gives access to
    /// a single block, which nobody reads before it is committed.
    pub write_token_lifetime: Duration,
    /// Lifetime of read tokens. A reader whose permission has been revoked can continue to read
    /// until its token expires.
    pub read_token_lifetime: Duration,
    /// Grace period before freed blocks are reclaimed, so that in-progress reads can finish.
    pub reclaim_after: Duration,
    /// How long a completed upload is remembered, so that a repeated CompleteMultipartUpload
    /// request gets the same reply.
    pub remember_completed: Duration,
    /// Number of blocks per lease. Doubles, up to `lease_batch_max`, whenever a lease is exhausted
    /// within a second.
    pub lease_batch: u32,
    pub lease_batch_max: u32,
    /// Age at which the cached locations of a container are refreshed in the background.
    pub locations_fresh: Duration,
    /// Age at which cached locations must be refreshed before a request uses them.
    pub locations_stale: Duration,
    /// Interval between passes that report deleted blocks to the SCM.
    pub reclaim_every: Duration,
    /// Interval between passes that remove expired sessions, uploads, credentials and events.
    pub cleanup_every: Duration,
    /// Interval between lifecycle scans.
    pub lifecycle_every: Duration,
    /// Whether lifecycle rules transition objects smaller than 128 KiB, if the bucket does not
    /// configure a minimum size. S3 does not transition such small objects.
    pub move_small_objects: bool,
    /// Event destinations, keyed by the name used in bucket configurations.
    pub notifications: BTreeMap<String, Destination>,
    /// Interval between passes that deliver events.
    pub events_every: Duration,
    /// Memory limit for the change feed that namespace followers read. Zero disables the feed.
    pub change_feed: usize,
    /// Length of a day for lifecycle rules. `None` means calendar days. Only tests set a length,
    /// because they cannot wait for midnight.
    pub lifecycle_day: Option<Duration>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {why}")]
pub struct ConfigError {
    pub field: &'static str,
    pub why: String,
}

impl Config {
    pub fn new(master_key: MasterKey, replication: Replication) -> Self {
        Self {
            master_key,
            default_kms_key: None,
            oidc: OidcConfig::default(),
            accounts_as_users: false,
            trust_clock_after: Duration::from_secs(3600),
            // These are Hadoop's defaults.
            token_renew_interval: Duration::from_secs(24 * 3600),
            token_max_lifetime: Duration::from_secs(7 * 24 * 3600),
            replication,
            storage_classes: BTreeMap::new(),
            block_size: 128 * MIB,
            spare_sessions_after: 16,
            max_inline_size: 4 * KIB,
            max_inline_objects: 1_000_000,
            max_put: 5 * GIB,
            max_object: 5 * TIB,
            min_part: 5 * MIB,
            max_buckets_per_user: 10_000,
            bucket_layout: BucketLayout::ObjectStore,
            session_lifetime: Duration::from_secs(24 * 3600),
            write_token_lifetime: Duration::from_secs(4 * 3600),
            read_token_lifetime: Duration::from_secs(15 * 60),
            reclaim_after: Duration::from_secs(60),
            remember_completed: Duration::from_secs(24 * 3600),
            lease_batch: 256,
            lease_batch_max: 8192,
            locations_fresh: Duration::from_secs(10),
            locations_stale: Duration::from_secs(60),
            reclaim_every: Duration::from_secs(10),
            cleanup_every: Duration::from_secs(60),
            // Objects become due at midnight. More frequent scans pick up new rules sooner.
            lifecycle_every: Duration::from_secs(3600),
            move_small_objects: false,
            notifications: BTreeMap::new(),
            events_every: Duration::from_millis(500),
            change_feed: 16 << 20,
            lifecycle_day: None,
        }
    }

    pub fn validate(&self) -> Result<(), ConfigError> {
        let wrong = |field, why: &str| Err(ConfigError { field, why: why.to_owned() });
        if self.block_size < 64 * KIB {
            return wrong("block_size", "must be at least 64 KiB");
        }
        if let Some(class) = self.storage_classes.keys().find(|class| !is_class_name(class)) {
            return wrong(
                "storage_classes",
                &format!("{class:?} is not a valid name: use 1 to 64 letters, digits, - and _"),
            );
        }
        if self.storage_classes.contains_key("STANDARD") {
            return wrong(
                "storage_classes",
                "STANDARD cannot be configured here: it always uses the default replication",
            );
        }
        if self.max_inline_size > InlineData::MAX_LENGTH {
            return wrong("max_inline_size", "must not exceed 32 KiB");
        }
        if self.max_put > self.max_object {
            return wrong("max_put", "must not exceed max_object");
        }
        if self.write_token_lifetime > self.session_lifetime {
            return wrong(
                "write_token_lifetime",
                "must not exceed session_lifetime: a token could outlive its write session",
            );
        }
        if self.lease_batch == 0 || self.lease_batch > self.lease_batch_max {
            return wrong("lease_batch", "must be between 1 and lease_batch_max");
        }
        if self.token_renew_interval.is_zero()
            || self.token_renew_interval > self.token_max_lifetime
        {
            return wrong(
                "token_renew_interval",
                "must be greater than zero and must not exceed token_max_lifetime",
            );
        }
        if self.lifecycle_day.is_some_and(|day| day < MIN_DAY) {
            return wrong("lifecycle_day", "must be at least 100 ms");
        }
        if let Some(name) = self.notifications.keys().find(|name| !is_destination(name)) {
            return wrong(
                "notifications",
                &format!(
                    "{name:?} is not a valid name: use 1 to 64 letters, digits, hyphens and \
                     underscores"
                ),
            );
        }
        if self.locations_fresh > self.locations_stale {
            return wrong("locations_fresh", "must not exceed locations_stale");
        }
        Ok(())
    }

    pub(crate) fn session_lifetime(&self) -> Millis {
        self.session_lifetime.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_names_the_invalid_setting() {
        let good = Config::new(MasterKey::new([1; 32]), Replication::One);
        assert_eq!(good.validate(), Ok(()));
        let bad = Config { write_token_lifetime: Duration::from_secs(48 * 3600), ..good.clone() };
        assert_eq!(bad.validate().expect_err("too long").field, "write_token_lifetime");
        let bad = Config { lifecycle_day: Some(Duration::ZERO), ..good.clone() };
        assert_eq!(bad.validate().expect_err("the day is too short").field, "lifecycle_day");
        let bad = Config { token_max_lifetime: Duration::from_secs(60), ..good.clone() };
        assert_eq!(
            bad.validate().expect_err("the renewal interval exceeds the maximum lifetime").field,
            "token_renew_interval"
        );
        for class in ["STANDARD", "", "COLD STORE"] {
            let storage_classes = [(class.to_owned(), Replication::One)].into();
            let bad = Config { storage_classes, ..good.clone() };
            assert_eq!(
                bad.validate().expect_err("no such name").field,
                "storage_classes",
                "{class:?}"
            );
        }
        let bad = Config { block_size: 1, ..good };
        assert_eq!(bad.validate().expect_err("too small").field, "block_size");
    }
}
