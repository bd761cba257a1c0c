//! Hosts a process's Raft groups and their shared resources.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use openraft::Config;
use parking_lot::RwLock;
use rpc::Service;
use runtime::Shutdown;
use tokio::sync::{oneshot, watch};
use types::{GroupId, MemberId};

use crate::group::{Failure, Group, Parts};
use crate::opaque::Opaque;
use crate::raft::{
    GroupEntry, LeaderContact, LogStore, MachineAdapter, Network, RaftService, start_raft,
};
use crate::wal::{Done, StoredVote, Wal};
use crate::{HostConfig, OpenError, Progress, RaftTransport, StateMachine};

/// Host of all groups in a process. Clones share the same log and groups.
#[derive(Clone)]
pub struct RaftHost(Opaque<Host>);

struct Host {
    config: HostConfig,
    raft_config: Arc<Config>,
    wal: Wal,
    transport: Arc<dyn RaftTransport>,
    /// Running groups, to which the service delivers messages.
    entries: Arc<RwLock<HashMap<GroupId, Arc<GroupEntry>>>>,
    groups: tokio::sync::Mutex<HashMap<GroupId, Group>>,
    failure: Failure,
    shutdown: Shutdown,
}

impl fmt::Debug for RaftHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RaftHost").field("dir", &self.0.config.dir).finish_non_exhaustive()
    }
}

impl RaftHost {
    /// Opens and scans the log. When `shutdown` starts, the groups stop, their state machines are
    /// flushed, and the log is closed.
    pub async fn open(
        config: HostConfig,
        transport: Arc<dyn RaftTransport>,
        shutdown: Shutdown,
    ) -> Result<Self, OpenError> {
        let raft_config = Arc::new(config.raft()?);
        let (dir, options) = (config.dir.clone(), config.wal.clone());
        let wal = tokio::task::spawn_blocking(move || Wal::open(&dir, options));
        let wal = wal.await.map_err(|error| OpenError::Raft(error.to_string()))??;
        let host = Self(Opaque::new(Host {
            config,
            raft_config,
            wal,
            transport,
            entries: Arc::default(),
            groups: tokio::sync::Mutex::default(),
            failure: watch::Sender::new(None),
            shutdown: shutdown.clone(),
        }));
        let at_end = host.clone();
        shutdown.spawn(async move {
            at_end.0.shutdown.started().await;
            at_end.stop().await;
        });
        Ok(host)
    }

    /// Returns the groups with a log on this disk, running or not. After a restart, a datanode
    /// finds its pipelines this way.
    pub fn groups_on_disk(&self) -> Vec<GroupId> {
        self.0.wal.groups()
    }

    /// Returns the local member id for a group, if the group has a log on disk.
    pub fn member_on_disk(&self, group: GroupId) -> Option<MemberId> {
        self.0.wal.head(group).map(|head| MemberId(head.me))
    }

    /// Whether the group's log contains an entry or a vote. The answer comes from the disk, so it
    /// is valid even before the group runs.
    pub fn is_initialized(&self, group: GroupId) -> bool {
        self.0.wal.is_initialized(group)
    }

    /// Starts this process's member of a group. `me` must be the member id for which its log was
    /// created.
    pub fn start_group(
        &self,
        group: GroupId,
        me: MemberId,
        machine: Arc<dyn StateMachine>,
    ) -> BoxFuture<'_, Result<Group, OpenError>> {
        // The box makes this package compile the future, instead of the caller's.
        Box::pin(self.open_group(group, me, machine))
    }

    async fn open_group(
        &self,
        group: GroupId,
        me: MemberId,
        machine: Arc<dyn StateMachine>,
    ) -> Result<Group, OpenError> {
        let mut groups = self.0.groups.lock().await;
        if groups.contains_key(&group) {
            return Err(OpenError::AlreadyRunning(group));
        }
        let progress = self.begin_log(group, me, &machine).await?;
        self.restore_vote(group, &progress).await?;
        let host = &*self.0;
        let head = host.wal.head(group);
        let (vote, missing) = head.map_or((None, None), |head| (head.vote, head.missing));
        // `missing` is the last of the lost log entries. If the log contains it again, the leader
        // has already resent the lost entries, but this process exited before it could clear
        // `missing`.
        let missing = missing.filter(|missing| host.wal.extent(group).last < Some(*missing));
        let promised = vote.is_some_and(|vote| vote.term > 0 && vote.leader != me.0);
        let silence = if promised { host.config.timings.election.start } else { Duration::ZERO };
        let silent_until = Instant::now() + silence;
        let adapter = MachineAdapter::new(machine, progress, host.config.compaction.flush_bytes);
        let append_timeout = host.config.timings.election.end;
        let network = Network::new(
            group,
            Arc::clone(&host.transport),
            append_timeout,
            host.config.lease_reads,
        );
        let contact = Arc::new(LeaderContact::new(Instant::now(), missing));
        let log = LogStore::new(host.wal.clone(), group);
        let raft =
            start_raft(me.0, Arc::clone(&host.raft_config), network.clone(), log, adapter.clone());
        let raft = raft.await.map_err(|error| OpenError::Raft(error.to_string()))?;
        if let Some(missing) = missing {
            raft.runtime_config().elect(false);
            tracing::error!(
                %group,
                last_acknowledged = missing.index,
                "the log still lacks entries that were synced; this member does not vote until the \
                 leader has sent them again"
            );
        }
        adapter.set_running();
        let (machine, wal) = (Arc::clone(adapter.machine()), host.wal.clone());
        let entry =
            GroupEntry::new(me.0, raft.clone(), machine, Arc::clone(&contact), wal, silent_until);
        host.entries.write().insert(group, Arc::new(entry));
        let parts = Parts { raft, adapter, wal: host.wal.clone(), network, contact };
        let started = Group::start(group, parts, host.config.clone(), host.failure.clone());
        started.elect_if_single().await;
        groups.insert(group, started.clone());
        Ok(started)
    }

    /// Checks that the log, the state machine and the member are consistent with each other, and
    /// creates the log if there is none. [`Self::start_group`] does this too. Call this method
    /// separately to create the log before the member can vote.
    pub async fn begin_log(
        &self,
        group: GroupId,
        me: MemberId,
        machine: &Arc<dyn StateMachine>,
    ) -> Result<Progress, OpenError> {
        let asked = Arc::clone(machine);
        let progress = tokio::task::spawn_blocking(move || asked.progress()).await;
        let progress = progress.map_err(|error| OpenError::Raft(error.to_string()))??;
        let dir = &self.0.config.dir;
        let mismatch = |what: String| OpenError::Mismatch { dir: dir.clone(), group, what };
        match self.0.wal.head(group) {
            Some(head) if head.me != me.0 => {
                Err(mismatch(format!("the log belongs to {}, not to {me}", MemberId(head.me))))
            }
            Some(head) if progress.applied < head.purged => Err(mismatch(format!(
                "the state machine has only applied up to entry {}, leaving a gap before the log",
                progress.index()
            ))),
            Some(_) => Ok(progress),
            // Losing the log also lost the member's vote history, so it must not vote again under
            // the same id.
            None if progress.applied.is_some() => Err(mismatch(format!(
                "the state contains entries up to {}, but the log is missing; delete the state to \
                 let the member join again",
                progress.index()
            ))),
            None => {
                self.synced(|wal, done| wal.start_group(group, me.0, done)).await?;
                Ok(progress)
            }
        }
    }

    /// Raises the stored vote's term to that of the last log entry, in case a log repair removed
    /// newer votes. Otherwise this member could become leader in an older term and append entries
    /// with decreasing terms.
    async fn restore_vote(&self, group: GroupId, progress: &Progress) -> Result<(), OpenError> {
        let wal = &self.0.wal;
        let Some(last) = progress.applied.max(wal.extent(group).last) else { return Ok(()) };
        let voted = wal.head(group).and_then(|head| head.vote).map_or(0, |vote| vote.term);
        if last.term <= voted {
            return Ok(());
        }
        tracing::warn!(
            %group,
            term = last.term,
            voted,
            "a log repair removed this member's last vote; restoring the term from its last \
             entry"
        );
        let vote = StoredVote { term: last.term, leader: last.leader, committed: false };
        self.synced(|wal, done| wal.save_vote(group, vote, done)).await
    }

    /// Queues a log operation and waits until it is on disk.
    async fn synced(&self, queue: impl FnOnce(&Wal, Done)) -> Result<(), OpenError> {
        let (done, synced) = oneshot::channel();
        queue(&self.0.wal, Box::new(move |outcome| drop(done.send(outcome))));
        let synced =
            synced.await.unwrap_or_else(|_| Err(std::io::Error::other("the log was closed")));
        synced.map_err(OpenError::io("writing to the log in", &self.0.config.dir))
    }

    /// Stops a group if it is running. Its log is kept, so that the group can be started again.
    pub fn stop_group(&self, group: GroupId) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.stop_one(&mut *self.0.groups.lock().await, group).await;
        })
    }

    async fn stop_one(&self, groups: &mut HashMap<GroupId, Group>, group: GroupId) {
        if let Some(entry) = self.0.entries.write().remove(&group) {
            entry.close();
        }
        if let Some(running) = groups.remove(&group) {
            running.shutdown().await;
        }
    }

    /// Stops a group if it is running, and deletes its log. The caller deletes the state machine's
    /// storage afterwards.
    pub fn remove_group(&self, group: GroupId) -> BoxFuture<'_, Result<(), OpenError>> {
        Box::pin(async move {
            let mut groups = self.0.groups.lock().await;
            self.stop_one(&mut groups, group).await;
            if self.0.wal.head(group).is_none() {
                return Ok(());
            }
            self.synced(|wal, done| wal.remove_group(group, done)).await
        })
    }

    /// For each group that this process leads, transfers leadership to another member. Called
    /// before a shutdown, so that the groups continue without waiting for an election timeout.
    pub async fn hand_over(&self, at_most: Duration) {
        let groups: Vec<Group> = self.0.groups.lock().await.values().cloned().collect();
        let deadline = Instant::now() + at_most;
        let handing_over = groups.iter().map(|group| async move {
            match group.hand_over(deadline).await {
                Ok(None) => {}
                Ok(Some(to)) => {
                    tracing::info!(group = %group.id(), %to, "transferred leadership")
                }
                Err(error) => {
                    tracing::warn!(group = %group.id(), %error, "cannot transfer leadership")
                }
            }
        });
        futures_util::future::join_all(handing_over).await;
    }

    /// Returns the RPC service that handles incoming Raft messages for all groups.
    pub fn service(&self) -> Arc<dyn Service> {
        Arc::new(RaftService::new(self.0.config.role, Arc::clone(&self.0.entries)))
    }

    /// Resolves when the log, a group or its state machine hits a fault that requires this process
    /// to exit.
    pub async fn failed(&self) -> String {
        let mut log = self.0.wal.failure();
        let mut groups = self.0.failure.subscribe();
        let of_log = log.wait_for(Option::is_some);
        let of_groups = groups.wait_for(Option::is_some);
        let failed = tokio::select! {
            failed = of_log => failed.map(|text| text.clone()),
            failed = of_groups => failed.map(|text| text.clone()),
        };
        match failed {
            Ok(Some(text)) => text,
            // Without a failure, the channel closes only when the host is dropped.
            _ => std::future::pending().await,
        }
    }

    /// Number of syncs since the log was opened.
    pub fn wal_syncs(&self) -> u64 {
        self.0.wal.syncs()
    }

    async fn stop(&self) {
        let groups: Vec<Group> =
            self.0.groups.lock().await.drain().map(|(_, group)| group).collect();
        self.0.entries.write().drain().for_each(|(_, entry)| entry.close());
        for group in groups {
            group.shutdown().await;
        }
        let wal = self.0.wal.clone();
        if tokio::task::spawn_blocking(move || wal.close()).await.is_err() {
            tracing::error!("the log panicked while closing");
        }
    }
}
