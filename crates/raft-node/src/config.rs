//! Per-process Raft configuration: group, log and timeout settings.

use std::path::PathBuf;
use std::time::Duration;

use openraft::{Config, SnapshotPolicy, StepDownPolicy};
use rpc::PeerRole;

use crate::{OpenError, WalOptions};

/// Heartbeat and election timeouts. Each member measures them with its own clock. Clock skew
/// between members does not matter, and neither does slight clock drift.
#[derive(Debug, Clone)]
pub struct Timings {
    pub heartbeat: Duration,
    /// Election timeout range. A member that misses three heartbeats asks its leader whether it is
    /// still the leader. If no response arrives within half of the minimum, the member starts an
    /// election, and retries with backoff until there is a leader. A leader that has not heard from
    /// a majority for the maximum timeout stops accepting writes.
    pub election: std::ops::Range<Duration>,
}

impl Timings {
    /// Duration of the read lease, which the leader renews whenever a majority responds to it.
    /// During the lease, no other member can become the leader: running members do not vote for
    /// another candidate until some time after the lease has ended, and a restarted member does not
    /// vote until the minimum election timeout has passed. The margin allows for clock drift. Used
    /// only if [`HostConfig::lease_reads`] is set.
    pub(crate) fn read_lease(&self) -> Duration {
        self.election.start * 2 / 3
    }
}

impl Default for Timings {
    /// The election timeout is several heartbeats long, because a busy CPU can delay some of them.
    /// A busy disk delays them only by milliseconds.
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(250),
            election: Duration::from_millis(1000)..Duration::from_millis(2000),
        }
    }
}

/// Policy for state machine flushes and log retention.
#[derive(Debug, Clone)]
pub struct CompactionPolicy {
    /// Interval between flushes, if there is anything to flush.
    pub flush_every: Duration,
    /// Approximate number of applied bytes that triggers an early flush.
    pub flush_bytes: u64,
    /// Entry count and byte size thresholds that trigger a log purge.
    pub log_entries: u64,
    pub log_bytes: u64,
    /// Number of entries to keep for followers that are slightly behind. Followers that are further
    /// behind receive a snapshot.
    pub keep_entries: u64,
}

impl Default for CompactionPolicy {
    fn default() -> Self {
        Self {
            flush_every: Duration::from_secs(1),
            flush_bytes: 8 << 20,
            log_entries: 50_000,
            log_bytes: 256 << 20,
            keep_entries: 20_000,
        }
    }
}

#[derive(Debug, Clone)]
pub struct HostConfig {
    /// Directory for the log segments.
    pub dir: PathBuf,
    /// Role of this process. All members of its groups have the same role.
    pub role: PeerRole,
    pub timings: Timings,
    pub wal: WalOptions,
    pub compaction: CompactionPolicy,
    /// Per-group limit on in-flight command bytes. Commands over the limit wait.
    pub proposal_bytes: usize,
    /// Lets a leader serve reads on its own for a short time after a majority has responded to it.
    /// This saves a round trip, but reads can return stale data if the leader's virtual machine is
    /// paused: another member may become the leader during the pause, and the old leader's clock
    /// does not show that time has passed.
    pub lease_reads: bool,
    /// Delay after startup before stored rows are checked for the first time.
    pub first_check: Duration,
}

impl HostConfig {
    pub fn new(dir: impl Into<PathBuf>, role: PeerRole) -> Self {
        Self {
            dir: dir.into(),
            role,
            timings: Timings::default(),
            wal: WalOptions::default(),
            compaction: CompactionPolicy::default(),
            proposal_bytes: 64 << 20,
            lease_reads: false,
            first_check: Duration::from_secs(300),
        }
    }

    /// Sets every openraft option explicitly, so that a changed default cannot go unnoticed.
    #[expect(deprecated, reason = "a struct literal without defaults names every field")]
    pub(crate) fn raft(&self) -> Result<Config, OpenError> {
        let millis = |span: Duration| u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
        let config = Config {
            // Used only in traces.
            cluster_name: format!("{:?}", self.role),
            heartbeat_interval: millis(self.timings.heartbeat),
            election_timeout_min: millis(self.timings.election.start),
            election_timeout_max: millis(self.timings.election.end),
            // Send heartbeats even if there is other traffic, because followers need them to detect
            // leader failure.
            heartbeat_min_interval: Some(0),
            // `group/timers.rs` stops the ticks while they are not needed.
            enable_tick: true,
            enable_heartbeat: true,
            enable_elect: true,
            // Without a pre-vote, a member that cannot win an election could still depose the
            // leader, because it raises the term.
            enable_pre_vote: Some(true),
            // A restarted leader must be elected again. If it resumed its old term, it would serve
            // reads as of the last saved commit index, which may not include all the writes that it
            // had acknowledged.
            enable_leader_restore: Some(false),
            // Disabled. This option helps if followers receive the leader's messages but cannot
            // respond. It is not needed here, because connections work in both directions or not at
            // all.
            quorum_loss_probe_interval: None,
            // A leader that has been removed from the group remains the leader for 150 ms, so that
            // the other members learn about its removal. Then it transfers leadership.
            removed_leader_step_down: StepDownPolicy::After(150),
            reset_backoff_on_transfer_leader: Some(true),
            // If a follower's disk loses synced entries, the leader resends them instead of
            // rejecting the follower forever. The follower does not vote until the entries are
            // restored; see `LeaderContact::missing`. This does not apply to a member that lost its
            // whole log, because such a member cannot start under its old id.
            allow_log_reversion: Some(true),
            // openraft never takes snapshots or purges the log on its own. `group/compaction.rs`
            // does both, and purges only entries that the state machine has stored.
            snapshot_policy: SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: u64::MAX,
            purge_batch_size: 1,
            // Not used: the network module sends snapshots in its own frames and has its own
            // timeouts.
            install_snapshot_timeout: 200,
            send_snapshot_timeout: 0,
            snapshot_max_chunk_size: 3 << 20,
            // These limits are high, because `LogStore` and `proposal_bytes` already bound message
            // and write sizes.
            max_payload_entries: 4096,
            max_append_entries: Some(4096),
            // Used only by a blocking `add_learner`. This crate calls it without blocking.
            replication_lag_threshold: 5000,
            // Sizes of in-memory queues. Senders wait while a queue is full, but `proposal_bytes`
            // limits the commands long before that happens.
            api_channel_size: Some(65536),
            notification_channel_size: Some(65536),
            state_machine_channel_size: Some(1024),
            // Write all commands that have already arrived as one batch, without waiting for more.
            api_batch_capacity: 4096,
            api_batch_linger_ms: 0,
            // Disabled, because sending entries before their batch is complete makes the batches
            // smaller.
            broadcast_submitted_on_append: Some(false),
            // Unused: these statistics are compiled out.
            log_stage_capacity: None,
            backoff: "50ms 100ms ...1s".to_owned(),
        };
        config.validate().map_err(|error| OpenError::Config(error.to_string()))
    }
}
