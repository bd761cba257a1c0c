//! Model test with random damage and outages, in which simulated datanodes carry out the planned
//! commands. No command may remove the last intact copy of a block, and every block that still has
//! an intact copy must end up with the required number of copies.

use proptest::prelude::*;

use super::*;
use crate::plan::testing::{DEAD_AFTER, World};

const POLICY: RepairPolicy = RepairPolicy {
    copies_per_datanode: 2,
    per_pass: 100,
    give_up_after: Millis(600_000),
    min_free: 0,
};
const BLOCKS: usize = 4;
const COPIES: usize = 3;

#[derive(Debug, Clone)]
enum Event {
    Damage(u64, usize),
    /// The datanode stops sending heartbeats, but keeps its data.
    Die(u64),
    Return(u64),
    /// The leader plans repairs, and the datanodes carry them out.
    Pass,
    /// Time advances by this many minutes.
    Wait(u64),
}

fn events() -> impl Strategy<Value = (u64, Vec<Event>)> {
    let datanode = 1..=5u64;
    let event = prop_oneof![
        4 => (datanode.clone(), 0..BLOCKS)
            .prop_map(|(datanode, block)| Event::Damage(datanode, block)),
        1 => datanode.clone().prop_map(Event::Die),
        2 => datanode.prop_map(Event::Return),
        4 => Just(Event::Pass),
        2 => (1..20u64).prop_map(Event::Wait),
    ];
    (3..=5u64, proptest::collection::vec(event, 1..60))
}

struct Model {
    world: World,
    underway: PendingRepairs,
    container: ContainerId,
    /// Per-block integrity flags for each replica, keyed by datanode.
    replicas: BTreeMap<u64, [bool; BLOCKS]>,
    dead: BTreeSet<u64>,
}

impl Model {
    fn new(datanodes: u64) -> Self {
        let mut world = World::with_datanodes(datanodes);
        let pipeline = world.open_pipeline([1, 2, 3]);
        let container = world.closed_container(pipeline, 7);
        let replicas = [1, 2, 3].map(|datanode| (datanode, [true; BLOCKS])).into();
        Self {
            world,
            underway: PendingRepairs::default(),
            container,
            replicas,
            dead: BTreeSet::new(),
        }
    }

    /// Returns the number of intact copies of a block on live datanodes other than `except`.
    fn copies(&self, block: usize, except: u64) -> usize {
        let living = self
            .replicas
            .iter()
            .filter(|(datanode, _)| !self.dead.contains(datanode) && **datanode != except);
        living.filter(|(_, blocks)| blocks[block]).count()
    }

    fn report(&mut self, datanode: u64, lost_blocks: u64) {
        if self.dead.contains(&datanode) {
            return;
        }
        let Some(blocks) = self.replicas.get(&datanode) else {
            self.world.lose(datanode, self.container);
            return;
        };
        let damaged_blocks = blocks.iter().filter(|is_good| !**is_good).count() as u64;
        let replica = Replica {
            id: None,
            phase: ReplicaPhase::Closed,
            commit_index: 7,
            blocks: BLOCKS as u64,
            used: 100,
            missing_blocks: 0,
            damaged_blocks,
            lost_blocks,
        };
        self.world.set(datanode, self.container, replica);
    }

    fn pass(&mut self) {
        let nodes = self.world.nodes();
        let view = &self.world.view;
        let plan = plan_repairs(&self.world.tables, view, &nodes, &mut self.underway, POLICY)
            .expect("reads");
        let row = self.world.container(self.container);
        let sources_of_copies = sources(self.container, &row, view, &nodes);
        let living: Vec<u64> = nodes
            .0
            .keys()
            .map(|datanode| datanode.0)
            .filter(|one| !self.dead.contains(one))
            .collect();
        let completions: Vec<_> = living
            .iter()
            .map(|one| {
                (
                    *one,
                    plan_completions(&self.world.tables, view, &nodes, DatanodeId(*one))
                        .expect("reads"),
                )
            })
            .collect();
        for (_, DatanodeId(datanode), repair) in plan.begun {
            if self.dead.contains(&datanode) {
                continue;
            }
            match repair {
                Repair::Copy => {
                    let source = sources_of_copies
                        .iter()
                        .find(|source| !self.dead.contains(&source.0))
                        .expect("a source");
                    let blocks = self.replicas[&source.0];
                    self.replicas.insert(datanode, blocks);
                    self.report(datanode, 0);
                }
                Repair::Delete => {
                    let blocks = self.replicas[&datanode];
                    for block in (0..BLOCKS).filter(|block| blocks[*block]) {
                        assert!(
                            self.copies(block, datanode) >= COPIES,
                            "block {block} was intact on {datanode}"
                        );
                    }
                    self.replicas.remove(&datanode);
                    self.world.lose(datanode, self.container);
                }
            }
        }
        for (datanode, completions) in completions {
            for (_, sources) in completions {
                let Some(mut blocks) = self.replicas.get(&datanode).copied() else { continue };
                let is_good = |block: usize| {
                    sources
                        .iter()
                        .any(|one| self.replicas.get(&one.0).is_some_and(|blocks| blocks[block]))
                };
                blocks.iter_mut().enumerate().for_each(|(block, own)| *own |= is_good(block));
                self.replicas.insert(datanode, blocks);
                self.report(datanode, blocks.iter().filter(|is_good| !**is_good).count() as u64);
            }
        }
    }

    fn wait(&mut self, span: Millis) {
        let dead: Vec<u64> = self.dead.iter().copied().collect();
        self.world.pass_time_without(&dead, span);
    }

    fn happen(&mut self, event: &Event, datanodes: u64) {
        match *event {
            Event::Damage(datanode, block) => {
                if let Some(blocks) = self.replicas.get_mut(&datanode) {
                    blocks[block] = false;
                    self.report(datanode, 0);
                }
            }
            Event::Die(datanode)
                if datanode <= datanodes && self.dead.len() + 1 < datanodes as usize =>
            {
                self.dead.insert(datanode);
                self.wait(DEAD_AFTER);
            }
            Event::Return(datanode) => {
                if self.dead.remove(&datanode) {
                    self.report(datanode, 0);
                    self.wait(Millis(1));
                }
            }
            Event::Die(_) => {}
            Event::Pass => self.pass(),
            Event::Wait(minutes) => self.wait(Millis(minutes * 60_000)),
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 300,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn no_good_block_is_lost_and_each_one_gets_all_its_copies_back(
        (datanodes, events) in events(),
    ) {
        let mut model = Model::new(datanodes);
        for event in &events {
            model.happen(event, datanodes);
        }
        let good: Vec<usize> = (0..BLOCKS).filter(|block| model.copies(*block, 0) > 0).collect();
        for _ in 0..20 {
            model.pass();
            model.wait(POLICY.give_up_after);
        }
        let living = datanodes as usize - model.dead.len();
        for block in good {
            prop_assert!(
                model.copies(block, 0) >= COPIES.min(living),
                "block {} has {} copies",
                block,
                model.copies(block, 0)
            );
        }
    }
}
