//! State shared by a datanode's operations and background services.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use datanode_api::{BlockAccess, ContainerAccess};
use parking_lot::Mutex;
use runtime::{Clock, Entropy, Reconcilers, Shutdown};
use scm_api::Scm;
use tokio::sync::{Notify, Semaphore, watch};
use types::{ContainerId, Replica, ReplicaId};

use crate::Config;
use crate::pipeline::Pipelines;
use crate::store::Store;
use crate::tokens::TokenVerifier;

/// Calls that a datanode makes to other datanodes.
pub trait Peers: BlockAccess + ContainerAccess {}

impl<T: BlockAccess + ContainerAccess> Peers for T {}

pub(crate) struct Inner {
    pub(crate) config: Config,
    pub(crate) store: Arc<Store>,
    pub(crate) pipelines: Pipelines,
    pub(crate) tokens: TokenVerifier,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) scm: Arc<dyn Scm>,
    pub(crate) peers: Arc<dyn Peers>,
    pub(crate) entropy: Arc<dyn Entropy>,
    pub(crate) shutdown: Shutdown,
    pub(crate) orders: Orders,
    pub(crate) sources: Sources,
    pub(crate) disk_reads: Arc<Semaphore>,
    pub(crate) write_streams: Arc<Semaphore>,
    /// Random number that is chosen when the process starts. It lets the SCM distinguish a restart
    /// from a pause.
    pub(crate) incarnation: u64,
    /// Wakes the heartbeat task early when there is something to report.
    pub(crate) beat: Notify,
    pub(crate) report_in_full: AtomicBool,
    pub(crate) is_registered: AtomicBool,
    /// Whether the datanode has received token keys.
    pub(crate) ready: watch::Sender<bool>,
    /// Whether an SCM responded to the last heartbeat.
    pub(crate) is_heard: AtomicBool,
    pub(crate) services: Reconcilers,
}

impl fmt::Debug for Inner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Datanode").field("name", &self.config.name).finish_non_exhaustive()
    }
}

/// Maximum number of concurrent container copies. Each copy can saturate a disk and a network link.
const COPIES: usize = 2;

/// Transaction number of a deletion, and its replica. `None` if there was no replica.
pub(crate) type Deleted = (u64, Option<ReplicaId>);

#[derive(Debug)]
pub(crate) struct Orders {
    pub(crate) under_way: Mutex<HashSet<String>>,
    /// Block deletions that are durable on this datanode, but have not been reported to the SCM
    /// yet, each with the replica that it has changed.
    pub(crate) deleted: Mutex<BTreeSet<Deleted>>,
    pub(crate) copies: Semaphore,
}

impl Default for Orders {
    fn default() -> Self {
        Self {
            under_way: Mutex::default(),
            deleted: Mutex::default(),
            copies: Semaphore::new(COPIES),
        }
    }
}

impl Orders {
    pub(crate) fn deleted(&self) -> Vec<Deleted> {
        self.deleted.lock().iter().copied().collect()
    }

    /// Removes deletions that have been reported to the SCM.
    pub(crate) fn reported(&self, reported: &[Deleted]) {
        let mut deleted = self.deleted.lock();
        for deletion in reported {
            deleted.remove(deletion);
        }
    }
}

/// Source replicas supplied by the SCM for each incomplete local container.
#[derive(Debug, Default)]
pub(crate) struct Sources(Mutex<HashMap<ContainerId, Vec<Replica>>>);

impl Sources {
    /// Sets a container's sources and returns whether they changed.
    pub(crate) fn set(&self, container: ContainerId, replicas: Vec<Replica>) -> bool {
        let mut sources = self.0.lock();
        let is_new = sources.get(&container) != Some(&replicas);
        sources.insert(container, replicas);
        is_new
    }

    pub(crate) fn get(&self, container: ContainerId) -> Option<Vec<Replica>> {
        self.0.lock().get(&container).cloned()
    }

    pub(crate) fn retain(&self, is_needed: impl Fn(ContainerId) -> bool) {
        self.0.lock().retain(|container, _| is_needed(*container));
    }
}
