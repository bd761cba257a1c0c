//! SCM configuration.

use std::collections::BTreeSet;
use std::time::Duration;

use scm_core::cluster_view::HealthPolicy;
use scm_core::plan::containers::ContainerPolicy;
use scm_core::plan::deletions::DeletionPolicy;
use scm_core::plan::leases::LeasePolicy;
use scm_core::plan::pipelines::PipelinePolicy;
use scm_core::plan::repairs::RepairPolicy;
use scm_core::plan::safe_mode::SafeModePolicy;
use scm_core::plan::token_keys::KeyPolicy;
use types::Replication;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// Default replication, for which pipelines are created.
    pub replication: Replication,
    /// Additional replication types used by storage classes. Pipelines are created for these as
    /// well as for the default.
    pub replications_of_classes: BTreeSet<Replication>,
    pub heartbeat_every: Duration,
    /// Heartbeat timeout after which a datanode is no longer assigned new pipelines, blocks or
    /// replicas.
    pub stale_after: Duration,
    /// Heartbeat timeout after which a datanode is declared dead and its data is re-replicated.
    pub dead_after: Duration,
    /// Target container size in bytes. A nearly full container stops receiving new blocks and is
    /// closed after `close_full_after`.
    pub container_size: u64,
    /// Grace period before a full container is closed, so that clients can finish their writes.
    /// Must exceed `lease_for` plus the time needed to write a block.
    pub close_full_after: Duration,
    /// Number of open containers per pipeline.
    pub open_containers_per_pipeline: u32,
    /// Number of three-member pipelines that each datanode belongs to.
    pub pipelines_per_datanode: u32,
    /// Maximum number of block ids per lease.
    pub lease_blocks_max: u32,
    /// How long the OM may hand out leased blocks.
    pub lease_for: Duration,
    /// Minimum free space for a datanode to accept new blocks.
    pub min_free_space: u64,
    /// Time after which a new pipeline is closed if its members have not started it.
    pub pipeline_create_within: Duration,
    /// How long a live datanode may fail to serve an open pipeline it belongs to before the
    /// pipeline treats it as lost.
    pub pipeline_lost_after: Duration,
    /// How long the SCM waits for dead members to return after a pipeline has lost its majority.
    /// After that, the surviving members quasi-close its containers.
    pub quasi_close_after: Duration,
    /// Maximum number of concurrent inbound replica copies per datanode.
    pub copies_per_datanode: u32,
    /// How long to wait for a repair to take effect before requesting it again.
    pub repair_within: Duration,
    /// Fraction of written containers, in basis points, for which a replica must be reported before
    /// safe mode ends.
    pub safe_mode_containers_per_10_000: u32,
    /// Number of datanodes that must have reported before safe mode ends.
    pub safe_mode_datanodes: u32,
    pub token_keys: TokenKeySettings,
    /// Interval between passes of a background service, unless something wakes it earlier.
    pub pass_every: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenKeySettings {
    /// Age at which a key is rotated.
    pub rotate_after: Duration,
    /// Delay before a new key is used for signing, giving all datanodes time to receive it.
    pub activate_after: Duration,
    /// How long a key is kept after its successor has come into use. It must exceed the maximum
    /// lifetime of a token.
    pub keep_for: Duration,
}

impl Default for Config {
    /// Defaults for a multi-node cluster. The SCM stops using an unresponsive datanode within
    /// seconds, but waits longer to declare it dead, because that triggers re-replication of all
    /// its data.
    fn default() -> Self {
        Self {
            replication: Replication::Three,
            replications_of_classes: BTreeSet::new(),
            heartbeat_every: Duration::from_secs(1),
            stale_after: Duration::from_secs(5),
            dead_after: Duration::from_secs(30),
            container_size: 5 << 30,
            close_full_after: Duration::from_secs(360),
            open_containers_per_pipeline: 2,
            pipelines_per_datanode: 2,
            lease_blocks_max: 10_000,
            lease_for: Duration::from_secs(300),
            min_free_space: 256 << 20,
            pipeline_create_within: Duration::from_secs(60),
            pipeline_lost_after: Duration::from_secs(30),
            quasi_close_after: Duration::from_secs(600),
            copies_per_datanode: 4,
            repair_within: Duration::from_secs(1800),
            safe_mode_containers_per_10_000: 9990,
            safe_mode_datanodes: 1,
            token_keys: TokenKeySettings::default(),
            pass_every: Duration::from_secs(1),
        }
    }
}

impl Default for TokenKeySettings {
    fn default() -> Self {
        Self {
            rotate_after: Duration::from_secs(24 * 3600),
            activate_after: Duration::from_secs(60),
            keep_for: Duration::from_secs(24 * 3600),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {why}")]
pub struct ConfigError {
    pub field: &'static str,
    pub why: &'static str,
}

impl Config {
    /// Settings for a single process with one datanode. Heartbeats are function calls there, so
    /// frequent ones cost nothing and make startup faster.
    pub fn single_node() -> Self {
        Self {
            replication: Replication::One,
            heartbeat_every: Duration::from_millis(200),
            pass_every: Duration::from_millis(500),
            ..Self::default()
        }
    }

    pub fn validate(&self) -> Result<(), ConfigError> {
        let keys = &self.token_keys;
        let checks = [
            (
                "heartbeat_every",
                self.heartbeat_every >= Duration::from_millis(10),
                "must be at least 10 ms",
            ),
            (
                "stale_after",
                self.stale_after >= self.heartbeat_every * 2,
                "must be at least two heartbeat intervals",
            ),
            ("dead_after", self.dead_after > self.stale_after, "must be longer than stale_after"),
            ("container_size", self.container_size >= 1 << 20, "must be at least 1 MiB"),
            (
                "open_containers_per_pipeline",
                (1..=64).contains(&self.open_containers_per_pipeline),
                "must be 1 to 64",
            ),
            (
                "pipelines_per_datanode",
                (1..=64).contains(&self.pipelines_per_datanode),
                "must be 1 to 64",
            ),
            (
                "lease_blocks_max",
                (1..=1_000_000).contains(&self.lease_blocks_max),
                "must be 1 to 1,000,000",
            ),
            ("lease_for", self.lease_for >= Duration::from_secs(1), "must be at least one second"),
            ("copies_per_datanode", self.copies_per_datanode > 0, "must be at least 1"),
            (
                "safe_mode_containers_per_10_000",
                self.safe_mode_containers_per_10_000 <= 10_000,
                "must be at most 10,000",
            ),
            ("pass_every", self.pass_every >= Duration::from_millis(10), "must be at least 10 ms"),
            (
                "token_keys.activate_after",
                keys.activate_after >= self.heartbeat_every * 3,
                "must be at least three heartbeat intervals",
            ),
            (
                "token_keys.rotate_after",
                keys.rotate_after > keys.activate_after * 2,
                "must be more than twice token_keys.activate_after",
            ),
            (
                "token_keys.keep_for",
                keys.keep_for > keys.activate_after,
                "must be longer than token_keys.activate_after",
            ),
        ];
        match checks.into_iter().find(|(_, holds, _)| !holds) {
            None => Ok(()),
            Some((field, _, why)) => Err(ConfigError { field, why }),
        }
    }

    pub(crate) fn health(&self) -> HealthPolicy {
        HealthPolicy { stale_after: self.stale_after.into(), dead_after: self.dead_after.into() }
    }

    pub(crate) fn safe_mode(&self) -> SafeModePolicy {
        SafeModePolicy {
            containers_per_10_000: self.safe_mode_containers_per_10_000,
            datanodes: self.safe_mode_datanodes,
        }
    }

    pub(crate) fn leases(&self) -> LeasePolicy {
        LeasePolicy {
            open_per_pipeline: self.open_containers_per_pipeline,
            full_at: self.full_at(),
            min_free: self.min_free_space,
            spread: LEASE_SPREAD,
        }
    }

    pub(crate) fn pipelines(&self) -> PipelinePolicy {
        PipelinePolicy {
            replications: self
                .replications_of_classes
                .iter()
                .copied()
                .chain([self.replication])
                .collect(),
            per_datanode: self.pipelines_per_datanode,
            create_within: self.pipeline_create_within.into(),
            lost_after: self.pipeline_lost_after.into(),
            quasi_close_after: self.quasi_close_after.into(),
            min_free: self.min_free_space,
        }
    }

    pub(crate) fn containers(&self) -> ContainerPolicy {
        ContainerPolicy {
            full_at: self.full_at(),
            close_full_after: self.close_full_after.into(),
            overfull_at: self.container_size.saturating_mul(OVERFULL),
            note_every: self.container_size / 16,
            quasi_close_after: self.quasi_close_after.into(),
            per_pass: ROWS_PER_PASS,
        }
    }

    pub(crate) fn repairs(&self) -> RepairPolicy {
        RepairPolicy {
            copies_per_datanode: self.copies_per_datanode as usize,
            per_pass: ROWS_PER_PASS,
            give_up_after: self.repair_within.into(),
            min_free: self.min_free_space,
        }
    }

    pub(crate) fn deletions(&self) -> DeletionPolicy {
        DeletionPolicy {
            rows_per_pass: ROWS_PER_PASS,
            per_datanode: DELETIONS_PER_DATANODE,
            repeat_after: (self.stale_after * 6).into(),
        }
    }

    pub(crate) fn token_keys(&self) -> KeyPolicy {
        let TokenKeySettings { rotate_after, activate_after, keep_for } = self.token_keys;
        KeyPolicy {
            rotate_after: rotate_after.into(),
            activate_after: activate_after.into(),
            keep_for: keep_for.into(),
        }
    }

    /// Returns the size at which a container counts as full. It is below `container_size`, because
    /// blocks that are already leased will still be written.
    fn full_at(&self) -> u64 {
        self.container_size / 10 * 9
    }
}

/// Multiple of `container_size` at which a container is closed immediately, even if that interrupts
/// writes. Normal writes to a full container stay far below it.
const OVERFULL: u64 = 4;
/// Maximum number of rows changed per log entry, which keeps entries to a few tens of kilobytes.
const ROWS_PER_PASS: usize = 1000;
/// Maximum number of in-flight deletions per datanode. Each covers up to a thousand blocks, so
/// together they take a few seconds.
const DELETIONS_PER_DATANODE: usize = 32;
/// Maximum number of containers per lease: enough to spread out an OM's concurrent writers while
/// keeping the reply small.
const LEASE_SPREAD: u32 = 16;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_defaults_are_valid_and_a_wrong_field_is_named() {
        assert_eq!(Config::default().validate(), Ok(()));
        assert_eq!(Config::single_node().validate(), Ok(()));
        let hasty = Config { stale_after: Duration::from_secs(1), ..Config::default() };
        assert_eq!(hasty.validate().expect_err("refused").field, "stale_after");
        let keys =
            TokenKeySettings { keep_for: Duration::from_secs(60), ..TokenKeySettings::default() };
        let forgetful = Config { token_keys: keys, ..Config::default() };
        assert_eq!(forgetful.validate().expect_err("refused").field, "token_keys.keep_for");
    }
}
