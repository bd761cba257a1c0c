//! Compares what the members of a cluster have stored. A successful GET proves only that one
//! replica exists, so the inspector asks every datanode for every block.
//!
//! A check returns an error while the cluster may still be working on the problem.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use bytes::BytesMut;
use datanode::Datanode;
use datanode_api::{BlockAccess, ReadBlock};
use futures_util::TryStreamExt;
use raft_node::{Core, StateDigest, TableMachine};
use rpc::{LeaderCaller, PeerRole};
use scm_api::OperationalState::{Decommissioned, InService};
use scm_api::token::{Access, BlockToken, Target};
use scm_api::{ContainerPageRequest, Scm, ScmClient};
use tables::{ReadTables, StorageFault, Visit};
use types::{BlockId, DatanodeId, Endpoint, LogIndex, Replica, Timestamp};

use crate::cluster::Violations;
use crate::counters::count;
use crate::process::Probe;
use crate::roles::node::{Deployment, GroupMember};
use crate::roles::{context, live_blocks};

type Invariants = fn(&dyn ReadTables) -> Result<Vec<String>, StorageFault>;
/// Intact copies of a block, by the number in the name of their datanode.
type Copies = BTreeMap<usize, BytesMut>;

/// Results of the earlier checks of a datanode that is being decommissioned.
#[derive(Default)]
pub(super) struct Drain {
    was_draining: bool,
    /// Blocks that have had three copies.
    complete: BTreeSet<BlockId>,
}

pub(super) struct Inspector {
    pub(super) deployment: Arc<Deployment>,
    pub(super) oms: Vec<GroupMember<om::OmCore>>,
    pub(super) scms: Vec<GroupMember<scm::ScmCore>>,
    pub(super) datanodes: Vec<Probe<Arc<Datanode>>>,
    pub(super) violations: Violations,
}

impl Inspector {
    /// Checks that all members of the OM and of the SCM vote, have identical rows, and violate no
    /// invariant. The OM's invariants include reference counts and the usage of each bucket.
    pub(super) async fn check_groups(&self) -> Result<(), String> {
        self.check_group(&self.oms, om_core::invariants::violations).await?;
        self.check_group(&self.scms, scm_core::invariants::violations).await?;
        count("CheckedRows");
        Ok(())
    }

    async fn check_group<C: Core>(
        &self,
        members: &[GroupMember<C>],
        invariants: Invariants,
    ) -> Result<(), String> {
        let mut first = None;
        for member in members {
            let inspect = member.run(|(group, machine)| async move {
                let violations = machine.read(|tables, _| invariants(tables))?;
                Ok::<_, StorageFault>((group.status(), full_digest(&machine)?, violations))
            });
            let inspected = inspect.await.ok_or("a member is not running")?;
            let (status, digest, violations) = inspected.map_err(|fault| fault.to_string())?;
            violations.into_iter().for_each(|what| self.violations.add(what));
            let voters: Vec<_> =
                status.members.iter().filter(|one| one.voter).map(|one| one.id).collect();
            if voters.len() != members.len() || !voters.contains(&status.me) {
                return Err(format!("not all members vote: {status:?}"));
            }
            match &first {
                None => first = Some(digest),
                Some(first) if first.indexes() != digest.indexes() => {
                    return Err(format!("members are at different indexes: {first:?}, {status:?}"));
                }
                Some(first) if *first != digest => self
                    .violations
                    .add(format!("members have different rows: {first:?}, {digest:?}")),
                Some(_) => {}
            }
        }
        Ok(())
    }

    /// Checks that each block of an object or a part has exactly three identical copies.
    pub(super) async fn check_replicas(&self) -> Result<(), String> {
        let live = self.live().await?;
        let mut wrong = BTreeMap::new();
        for (block, copies) in self.copies(|block| live.contains_key(block)).await? {
            if copies.values().any(|copy| Some(copy) != copies.values().next()) {
                self.violations.add(format!("the copies of {block} differ"));
            }
            if copies.len() != 3 {
                wrong.insert(block, copies.into_keys().collect::<Vec<_>>());
            }
        }
        if !wrong.is_empty() {
            return Err(format!("blocks without three copies, and their datanodes: {wrong:?}"));
        }
        count("CheckedReplicas");
        Ok(())
    }

    /// Checks that no datanode is still draining, and that a decommissioned one has no blocks.
    /// Between calls, no block may fall below three copies. No fault may be active.
    pub(super) async fn check_decommission(&self, drain: &mut Drain) -> Result<(), String> {
        let datanodes = self.scm(PeerRole::Admin).datanodes(context(), ()).await;
        let datanodes = datanodes.map_err(|error| error.to_string())?;
        let Some(info) = datanodes.iter().find(|one| one.operational_state != InService) else {
            return Ok(());
        };
        let is_finished = info.operational_state == Decommissioned;
        let is_leaving = |number: &usize| format!("dn-{number}") == info.name;
        let (found, live) = (self.copies(|_| true).await?, self.live().await?);
        for (block, copies) in found.iter().filter(|(block, _)| live.contains_key(block)) {
            let is_gone = |number: &&usize| is_finished && drain.was_draining && is_leaving(number);
            if copies.len() - copies.keys().filter(is_gone).count() >= 3 {
                drain.complete.insert(*block);
            } else if drain.complete.contains(block) {
                let what = format!("{block} has too few copies: {:?}, {info:?}", copies.keys());
                self.violations.add(what);
            }
        }
        drain.was_draining = !is_finished;
        // A datanode that was dead for a while can return with its old replicas.
        if !is_finished || found.values().any(|copies| copies.keys().any(is_leaving)) {
            return Err(format!("a datanode is still draining: {info:?}"));
        }
        count("CheckedDecommission");
        Ok(())
    }

    /// Checks that the datanodes have no blocks besides those of objects and parts.
    pub(super) async fn check_leaks(&self) -> Result<(), String> {
        let live = self.live().await?;
        let unused = self.copies(|block| !live.contains_key(block)).await?;
        let leaked = unused.iter().filter(|(_, copies)| !copies.is_empty());
        let leaked: BTreeMap<_, _> = leaked.map(|(block, copies)| (block, copies.keys())).collect();
        if !leaked.is_empty() {
            return Err(format!("unused blocks, and their datanodes: {leaked:?}"));
        }
        count("CheckedLeaks");
        Ok(())
    }

    /// Logs the SCM's view of the cluster, which helps to explain a violation.
    pub(super) async fn log_state(&self) {
        let scm = self.scm(PeerRole::Admin);
        let overview = scm.overview(context(), ()).await;
        let datanodes = scm.datanodes(context(), ()).await;
        let pipelines = scm.pipelines(context(), ()).await;
        let all = ContainerPageRequest { after: None, limit: 1000 };
        let containers = scm.containers(context(), all).await;
        tracing::warn!(?overview, ?datanodes, ?pipelines, ?containers, "state of the SCM");
    }

    fn scm(&self, role: PeerRole) -> ScmClient {
        scm_client(&self.deployment, role)
    }

    async fn live(&self) -> Result<BTreeMap<BlockId, u64>, String> {
        for member in &self.oms {
            let read = member.run(|(group, machine)| async move {
                group.read_barrier(context().deadline).await.ok()?;
                Some(machine.read(|tables, _| live_blocks(tables)))
            });
            if let Some(live) = read.await.flatten() {
                return live.map_err(|fault| fault.to_string());
            }
        }
        Err("the OM has no leader".to_owned())
    }

    /// Reads blocks from every datanode. `is_wanted` selects among all blocks that were written.
    async fn copies(
        &self,
        is_wanted: impl Fn(&BlockId) -> bool,
    ) -> Result<BTreeMap<BlockId, Copies>, String> {
        let keys = self.scm(PeerRole::Om).token_keys(context(), ()).await;
        let keys = keys.map_err(|error| error.to_string())?;
        let key = keys.sealing().ok_or("the SCM has no token key")?;
        let written = self.deployment.written.lock().clone();
        let request = |(block, length)| {
            let token = BlockToken {
                target: Target::Block(block),
                access: Access::Read,
                max_length: length,
                expires: Timestamp(u64::MAX),
                caller: "inspector".to_owned(),
            };
            ReadBlock { block, token: token.seal(key), offset: 0, length }
        };
        let wanted = written.into_iter().filter(|(block, _)| is_wanted(block));
        let requests: Arc<[ReadBlock]> = wanted.map(request).collect();
        let mut found: BTreeMap<_, _> =
            requests.iter().map(|one| (one.block, Copies::new())).collect();
        for (number, datanode) in (1..).zip(&self.datanodes) {
            let copies = datanode.run(|datanode| read_all(datanode, requests.clone())).await;
            for (block, copy) in copies.ok_or_else(|| format!("dn-{number} does not respond"))? {
                found.entry(block).or_default().insert(number, copy);
            }
        }
        Ok(found)
    }
}

pub(super) fn scm_client(deployment: &Deployment, role: PeerRole) -> ScmClient {
    let connector = deployment.network.connect(&Endpoint("inspector".to_owned()), role);
    ScmClient(Arc::new(LeaderCaller::new(&*connector, &deployment.scms)))
}

/// Digest of a member, with a hash of the inline data that [`TableMachine::digest`] skips.
#[derive(Debug, PartialEq, Eq)]
struct FullDigest {
    rows: StateDigest,
    data_index: LogIndex,
    data_hash: u64,
}

impl FullDigest {
    /// Returns the log indexes of the two hashes. An entry may be applied between them.
    fn indexes(&self) -> (LogIndex, LogIndex) {
        (self.rows.index, self.data_index)
    }
}

fn full_digest<C: Core>(machine: &TableMachine<C>) -> Result<FullDigest, StorageFault> {
    let rows = machine.digest()?;
    machine.read(|tables, data_index| {
        let mut hasher = DefaultHasher::new();
        if let Some(table) = machine.core().data_table() {
            tables.scan(table, b"", &mut |key, value| {
                (key, value).hash(&mut hasher);
                Ok(Visit::Next)
            })?;
        }
        Ok(FullDigest { rows, data_index, data_hash: hasher.finish() })
    })
}

/// Returns the blocks of which this datanode has an intact copy.
async fn read_all(datanode: Arc<Datanode>, requests: Arc<[ReadBlock]>) -> Vec<(BlockId, BytesMut)> {
    datanode.ready().await;
    let here = Replica { datanode: DatanodeId(0), endpoint: Endpoint(String::new()) };
    let mut copies = Vec::new();
    for request in requests.iter() {
        if let Ok(data) = datanode.read(&here, context(), request.clone()).await
            && let Ok(copy) = data.stream.try_collect().await
        {
            copies.push((request.block, copy));
        }
    }
    copies
}
