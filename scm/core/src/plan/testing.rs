//! A simulated cluster, consisting of the replicated rows and a cluster view fed by simulated
//! reports.

use std::collections::{BTreeMap, BTreeSet};

use tables::MemoryTables;
use types::{BlockId, ContainerId, DatanodeId, Millis, PipelineId, ReplicaId, Replication};

use crate::cluster_view::{
    ClusterView, HealthPolicy, HeartbeatReport, Nodes, Replica, ReplicaPhase, Scope, Service, Space,
};
use crate::commands::testing::{cluster, registration};
use crate::commands::*;
use crate::plan::pipelines::Waiting;
use crate::rows::{ContainerRow, DatanodeRow, DecommissionPhase, all, get};

pub(crate) const STALE_AFTER: Millis = Millis(5_000);
pub(crate) const DEAD_AFTER: Millis = Millis(30_000);
const ROOM: u64 = 1_000_000;

#[derive(Debug)]
pub(crate) struct World {
    pub(crate) tables: MemoryTables,
    pub(crate) view: ClusterView,
    pub(crate) waiting: Waiting,
    now: Millis,
    /// State that each datanode reports in its next heartbeat.
    datanodes: BTreeMap<DatanodeId, ReportedState>,
    silent: BTreeSet<DatanodeId>,
}

#[derive(Debug, Clone, Default)]
struct ReportedState {
    remaining: u64,
    pipelines: BTreeMap<PipelineId, Service>,
    replicas: BTreeMap<ContainerId, Replica>,
}

fn replica(phase: ReplicaPhase, commit_index: u64) -> Replica {
    Replica {
        id: Some(ReplicaId(0)),
        phase,
        commit_index,
        blocks: 1,
        used: 100,
        missing_blocks: 0,
        damaged_blocks: 0,
        lost_blocks: 0,
    }
}

impl World {
    /// Creates a cluster of datanodes 1 to `n`, which have registered and sent a full report.
    pub(crate) fn with_datanodes(n: u64) -> Self {
        let policy = HealthPolicy { stale_after: STALE_AFTER, dead_after: DEAD_AFTER };
        let now = Millis(1_000_000);
        let mut world = Self {
            tables: cluster(n),
            view: ClusterView::begin(policy, now),
            waiting: Waiting::default(),
            now,
            datanodes: BTreeMap::new(),
            silent: BTreeSet::new(),
        };
        for datanode in 1..=n {
            world.datanodes.insert(
                DatanodeId(datanode),
                ReportedState { remaining: ROOM, ..ReportedState::default() },
            );
        }
        world.report_all();
        world
    }

    pub(crate) fn with_racks(racks: &[&str]) -> Self {
        let mut world = Self::with_datanodes(racks.len() as u64);
        for (id, rack) in (1..).map(DatanodeId).zip(racks) {
            let place = RegisterDatanode {
                id: Some(id),
                rack: Some((*rack).into()),
                ..registration(&format!("dn{}", id.0))
            };
            place.apply(&mut world.tables).expect("applies").expect("known");
        }
        world
    }

    pub(crate) fn new_leader(&mut self) {
        let policy = HealthPolicy { stale_after: STALE_AFTER, dead_after: DEAD_AFTER };
        self.view = ClusterView::begin(policy, self.now);
    }

    pub(crate) fn nodes(&self) -> Nodes {
        self.view.nodes(&all::<DatanodeRow>(&self.tables).expect("reads"))
    }

    pub(crate) fn container(&self, id: ContainerId) -> ContainerRow {
        get(&self.tables, id).expect("reads").expect("the row exists")
    }

    // Time and heartbeats

    pub(crate) fn advance(&mut self, span: Millis) {
        self.now = Millis(self.now.0 + span.0);
        self.view.advance(self.now);
    }

    /// Advances the time while all datanodes that have not been silenced keep sending heartbeats.
    pub(crate) fn pass_time(&mut self, span: Millis) {
        self.advance(span);
        let speaking: Vec<DatanodeId> =
            self.datanodes.keys().filter(|id| !self.silent.contains(id)).copied().collect();
        for datanode in speaking {
            self.send_heartbeat(datanode, Scope::Changes);
        }
    }

    pub(crate) fn pass_time_without(&mut self, silent: &[u64], span: Millis) {
        self.silent.extend(silent.iter().copied().map(DatanodeId));
        self.pass_time(span);
    }

    /// Silences the datanode and advances the time.
    pub(crate) fn silence(&mut self, datanode: u64, span: Millis) {
        self.pass_time_without(&[datanode], span);
    }

    pub(crate) fn report_all(&mut self) {
        let all: Vec<DatanodeId> = self.datanodes.keys().copied().collect();
        for datanode in all {
            self.send_heartbeat(datanode, Scope::Everything);
        }
    }

    pub(crate) fn report<const N: usize>(
        &mut self,
        datanode: u64,
        scope: Scope,
        replicas: [(ContainerId, ReplicaPhase, u64); N],
    ) {
        let state = self.state(datanode);
        if scope == Scope::Everything {
            state.replicas.clear();
        }
        state
            .replicas
            .extend(replicas.map(|(container, phase, index)| (container, replica(phase, index))));
        self.send_heartbeat(DatanodeId(datanode), scope);
    }

    fn state(&mut self, datanode: u64) -> &mut ReportedState {
        self.datanodes
            .entry(DatanodeId(datanode))
            .or_insert_with(|| ReportedState { remaining: ROOM, ..ReportedState::default() })
    }

    fn send_heartbeat(&mut self, datanode: DatanodeId, scope: Scope) {
        self.silent.remove(&datanode);
        let state = self.state(datanode.0).clone();
        let report = HeartbeatReport {
            incarnation: 1,
            space: Space { capacity: ROOM, used: 0, remaining: state.remaining },
            pipelines: state.pipelines,
            scope,
            replicas: state.replicas.into_iter().map(|(id, replica)| (id, Some(replica))).collect(),
        };
        self.view.record_heartbeat(datanode, report);
    }

    pub(crate) fn set_remaining(&mut self, datanode: u64, remaining: u64) {
        self.state(datanode).remaining = remaining;
        self.send_heartbeat(DatanodeId(datanode), Scope::Changes);
    }

    /// Registers a new datanode with this name.
    pub(crate) fn register(&mut self, name: &str) -> u64 {
        let id =
            registration(name).apply(&mut self.tables).expect("applies").expect("a new datanode");
        self.view.expect(id);
        id.0
    }

    pub(crate) fn set_decommission(&mut self, datanode: u64, phase: Option<DecommissionPhase>) {
        let command = SetDecommission { datanode: DatanodeId(datanode), phase };
        assert!(command.apply(&mut self.tables).expect("applies"));
    }

    // Pipelines

    pub(crate) fn allocate_pipeline(&mut self, members: [u64; 3]) -> PipelineId {
        let members = members.map(DatanodeId).to_vec();
        let command = CreatePipeline { replication: Replication::Three, members };
        command.apply(&mut self.tables).expect("applies").expect("created")
    }

    pub(crate) fn serve(&mut self, pipeline: PipelineId, datanode: u64, is_leader: bool) {
        self.state(datanode)
            .pipelines
            .insert(pipeline, Service { is_leader, term: 1, is_lagging: false });
        self.send_heartbeat(DatanodeId(datanode), Scope::Changes);
    }

    pub(crate) fn leave(&mut self, pipeline: PipelineId, datanode: u64) {
        self.state(datanode).pipelines.remove(&pipeline);
        self.send_heartbeat(DatanodeId(datanode), Scope::Changes);
    }

    pub(crate) fn open(&mut self, pipeline: PipelineId) {
        assert!(OpenPipeline { pipeline }.apply(&mut self.tables).expect("applies"));
    }

    pub(crate) fn open_pipeline(&mut self, members: [u64; 3]) -> PipelineId {
        let pipeline = self.allocate_pipeline(members);
        for member in members {
            self.serve(pipeline, member, member == members[0]);
        }
        self.open(pipeline);
        pipeline
    }

    /// Opens a pipeline with one member.
    pub(crate) fn open_lone_pipeline(&mut self, member: u64) -> PipelineId {
        let command =
            CreatePipeline { replication: Replication::One, members: vec![DatanodeId(member)] };
        let pipeline = command.apply(&mut self.tables).expect("applies").expect("created");
        self.serve(pipeline, member, true);
        self.open(pipeline);
        pipeline
    }

    pub(crate) fn close_pipeline(&mut self, pipeline: PipelineId) {
        assert!(ClosePipeline { pipeline }.apply(&mut self.tables).expect("applies"));
    }

    pub(crate) fn remove_pipeline(&mut self, pipeline: PipelineId) {
        assert!(RemovePipeline { pipeline }.apply(&mut self.tables).expect("applies"));
    }

    // Containers

    pub(crate) fn allocate(&mut self, shares: Vec<SlotShare>) -> Vec<Allocation> {
        AllocateBlocks { shares }
            .apply(&mut self.tables)
            .expect("applies")
            .expect("something is open")
    }

    /// Opens a container and leases blocks from it without writing them.
    pub(crate) fn open_container(&mut self, pipeline: PipelineId) -> ContainerId {
        self.allocate(vec![SlotShare { slot: Slot::New(pipeline), count: 100 }])[0].container
    }

    /// Opens a container and writes one block to each replica.
    pub(crate) fn written_container(&mut self, pipeline: PipelineId) -> ContainerId {
        let container = self.open_container(pipeline);
        self.fill(container, 100);
        self.note(container, 100);
        container
    }

    /// Creates a container that is closed on every member.
    pub(crate) fn closed_container(&mut self, pipeline: PipelineId, sequence: u64) -> ContainerId {
        let container = self.open_container(pipeline);
        for member in self.container(container).members {
            self.hold(member.0, container, ReplicaPhase::Closed, sequence);
        }
        self.finish(container, sequence);
        container
    }

    pub(crate) fn finish(&mut self, container: ContainerId, sequence: u64) {
        let containers = vec![FinishedContainer { container, sequence, used: 100, blocks: 1 }];
        assert_eq!(FinishContainers { containers }.apply(&mut self.tables).expect("applies"), 1);
    }

    pub(crate) fn note(&mut self, container: ContainerId, used: u64) {
        let notes = vec![ContainerNote { container, used, blocks: 1 }];
        NoteContainers { notes }.apply(&mut self.tables).expect("applies");
    }

    pub(crate) fn drop_container(&mut self, container: ContainerId) {
        assert_eq!(
            DropContainers { containers: vec![container] }
                .apply(&mut self.tables)
                .expect("applies"),
            1
        );
    }

    // Replicas

    pub(crate) fn set(&mut self, datanode: u64, container: ContainerId, replica: Replica) {
        self.state(datanode).replicas.insert(container, replica);
        self.send_heartbeat(DatanodeId(datanode), Scope::Changes);
    }

    pub(crate) fn hold(
        &mut self,
        datanode: u64,
        container: ContainerId,
        phase: ReplicaPhase,
        commit_index: u64,
    ) {
        self.set(datanode, container, replica(phase, commit_index));
    }

    pub(crate) fn hold_missing(
        &mut self,
        datanode: u64,
        container: ContainerId,
        missing_blocks: u64,
    ) {
        let known = *self.view.replica(container, DatanodeId(datanode)).expect("held");
        self.set(datanode, container, Replica { missing_blocks, ..known });
    }

    pub(crate) fn hold_damaged(
        &mut self,
        datanode: u64,
        container: ContainerId,
        damaged_blocks: u64,
    ) {
        let known = *self.view.replica(container, DatanodeId(datanode)).expect("held");
        self.set(datanode, container, Replica { damaged_blocks, ..known });
    }

    /// Reports this replica's missing blocks as unrecoverable.
    pub(crate) fn give_up_blocks(&mut self, datanode: u64, container: ContainerId) {
        let known = *self.view.replica(container, DatanodeId(datanode)).expect("held");
        self.set(datanode, container, Replica { lost_blocks: known.incomplete_blocks(), ..known });
    }

    /// Replaces a replica by a new copy, without a report in between.
    pub(crate) fn copy_again(&mut self, datanode: u64, container: ContainerId) {
        let known = *self.view.replica(container, DatanodeId(datanode)).expect("held");
        let id = known.id.map(|id| ReplicaId(id.0 + 1));
        self.set(datanode, container, Replica { id, ..known });
    }

    pub(crate) fn lose(&mut self, datanode: u64, container: ContainerId) {
        self.state(datanode).replicas.remove(&container);
        self.send_heartbeat(DatanodeId(datanode), Scope::Everything);
    }

    /// Reports the given size for each of the container's open replicas.
    pub(crate) fn fill(&mut self, container: ContainerId, used: u64) {
        for member in self.container(container).members {
            self.set(member.0, container, Replica { used, ..replica(ReplicaPhase::Open, 1) });
        }
    }

    /// Reports that the replicas on these datanodes no longer hold any blocks.
    pub(crate) fn empty(&mut self, container: ContainerId, datanodes: &[u64]) {
        for datanode in datanodes {
            let known = *self.view.replica(container, DatanodeId(*datanode)).expect("held");
            self.set(*datanode, container, Replica { blocks: 0, used: 0, ..known });
        }
    }

    pub(crate) fn delete_block(&mut self, container: ContainerId, local: u64) {
        let blocks = vec![BlockId { container, local }];
        assert_eq!(DeleteBlocks { blocks }.apply(&mut self.tables).expect("applies"), 1);
    }

    pub(crate) fn acknowledge(&mut self, transaction: u64, datanodes: &[u64]) {
        let row = crate::rows::get::<crate::rows::DeletionRow>(&self.tables, transaction);
        let container = row.expect("reads").expect("a pending deletion").container;
        let by = |id: &u64| Acknowledgement {
            datanode: DatanodeId(*id),
            transactions: vec![transaction],
            replica: self.view.replica(container, DatanodeId(*id)).and_then(|replica| replica.id),
        };
        let acknowledgements = datanodes.iter().map(by).collect();
        AcknowledgeDeletions { acknowledgements }.apply(&mut self.tables).expect("applies");
    }
}
