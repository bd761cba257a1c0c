//! Runs random sequences of operations on one disk and compares the disk with a simple model. After
//! any crash, acknowledged blocks exist, and deleted or uncommitted ones do not. An index that is
//! rebuilt from the file equals the original.
//!
//! The log is a list in memory. After a crash, the test replays it from the last log position that
//! was flushed to the disk, as Raft would do. There are two kinds of crashes: a killed process
//! loses its memory, and a power cut also loses some or all of the file's unsynced pages.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use datanode_api::ChunkChecksums;
use datanode_core::command::{CommandAnswer, PipelineCommand, PutBlock};
use datanode_core::record::ContainerState;
use datanode_core::rows::{BlockState, GroupRow};
use proptest::prelude::*;
use runtime::{Reconcilers, SeededEntropy, Shutdown, SystemClock};
use tokio::sync::Semaphore;
use types::{ClusterId, DatanodeId, Endpoint, GroupId, LogIndex, MemberId};

use super::rig::{CONTAINER, PIPELINE, content};
use crate::container::{Container, Incoming};
use crate::disk::{Changes, DiskError, EIO, ENOSPC, Index, Need, Step};
use crate::ops::read::Reading;
use crate::pipeline::PipelineMachine;
use crate::store::Store;
use crate::{Config, rebuild_index};

#[derive(Debug, Clone)]
enum Op {
    /// Small block that is stored in its log entry.
    Put(u8, u32),
    /// Streams a large block. The flag says whether the block is then committed.
    Stream(u8, u32, bool),
    /// Interrupted stream.
    Break(u8, u32),
    /// Commit of a block whose data was sent only to the other replicas.
    Missing(u8),
    Delete(u8),
    Flush,
    Close,
    Kill,
    PowerCut(Pages),
    /// Large block that is complete, including its last record, but loses its unsynced bytes in a
    /// power cut. The commit still arrives, because the other replicas have the block.
    Torn(u8, u32, Pages),
    /// Flush in which one step fails, either for lack of space or with an I/O error. After an I/O
    /// error, the process exits.
    FailingFlush(Step, usize, Failure),
    /// Writes a small block to a full disk. If the flag is set, the process is then killed and
    /// restarted. Otherwise, the pipeline resumes.
    NoSpace(u8, u32, bool),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Failure {
    Full,
    Broken,
}

/// Unsynced pages that reach the disk before a power cut.
#[derive(Debug, Clone, Copy)]
enum Pages {
    None,
    Some(u64),
}

impl Pages {
    const BYTES: usize = 4096;

    fn choose(self, synced: &[u8], written: &[u8]) -> Vec<u8> {
        let Self::Some(seed) = self else { return synced.to_vec() };
        let mut bytes = synced.to_vec();
        bytes.resize(written.len().max(synced.len()), 0);
        for (i, page) in written.chunks(Self::BYTES).enumerate() {
            if (seed ^ i as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 63 == 1 {
                bytes[i * Self::BYTES..][..page.len()].copy_from_slice(page);
            }
        }
        bytes
    }
}

fn ops() -> impl Strategy<Value = Vec<Op>> {
    let local = 0..12u8;
    let small = prop_oneof![Just(0), Just(1), Just(65_536), 0..131_072u32];
    let large =
        prop_oneof![Just(131_073), Just(1 << 20), Just((1 << 20) + 1), 131_073..3_000_000u32];
    let pages = || prop_oneof![Just(Pages::None), any::<u64>().prop_map(Pages::Some)];
    let torn = (local.clone(), large.clone(), pages())
        .prop_map(|(local, size, pages)| Op::Torn(local, size, pages));
    let step = prop_oneof![
        Just(Step::Write),
        Just(Step::Sync),
        Just(Step::IndexWrite),
        Just(Step::IndexSync)
    ];
    let failure = prop_oneof![Just(Failure::Full), Just(Failure::Broken)];
    let failing = (step, 0..6usize, failure)
        .prop_map(|(step, before, failure)| Op::FailingFlush(step, before, failure));
    let no_space = (local.clone(), small.clone(), any::<bool>());
    let no_space =
        no_space.prop_map(|(local, size, is_killed)| Op::NoSpace(local, size, is_killed));
    let op = prop_oneof![
        2 => failing,
        1 => no_space,
        6 => (local.clone(), small).prop_map(|(local, size)| Op::Put(local, size)),
        3 => (local.clone(), large.clone(), any::<bool>())
            .prop_map(|(local, size, is_put)| Op::Stream(local, size, is_put)),
        1 => (local.clone(), large).prop_map(|(local, size)| Op::Break(local, size)),
        1 => local.clone().prop_map(Op::Missing),
        3 => local.prop_map(Op::Delete),
        2 => Just(Op::Flush),
        1 => Just(Op::Close),
        2 => Just(Op::Kill),
        2 => pages().prop_map(Op::PowerCut),
        1 => torn,
    ];
    proptest::collection::vec(op, 1..40)
}

/// Log entry that owns its content.
#[derive(Debug, Clone)]
pub(super) enum Entry {
    Put { local: u64, content: Bytes, is_inline: bool },
    Close,
}

#[derive(Debug, Default)]
pub(super) struct Model {
    log: Vec<Entry>,
    committed: BTreeMap<u64, Bytes>,
    missing: BTreeSet<u64>,
    deleted: BTreeSet<u64>,
    is_closed: bool,
}

pub(super) struct Disk<'a> {
    dir: &'a Path,
    pub(super) store: Arc<Store>,
    pub(super) machine: PipelineMachine,
    /// Content of the file at the last sync.
    synced: Vec<u8>,
}

impl<'a> Disk<'a> {
    pub(super) fn open(dir: &'a Path, log: &[Entry]) -> Self {
        Self::open_with(dir, log, |_| {})
    }

    pub(super) fn open_with(
        dir: &'a Path,
        log: &[Entry],
        configure: impl FnOnce(&mut Config),
    ) -> Self {
        let endpoint = Endpoint("here:1".into());
        let mut config =
            Config::new("dn", dir, vec![dir.to_path_buf()], endpoint.clone(), endpoint);
        config.reserve_bytes = Some(0);
        config.ballast_bytes = Some(0);
        configure(&mut config);
        let store = Arc::new(Store::open(&config, Arc::new(SeededEntropy::new(1))).expect("opens"));
        store.set_owner(ClusterId::from_u128(1), DatanodeId(1)).expect("written");
        let (machine, replay_from) = machine(&store);
        let mut opened = Self { dir, store, machine, synced: Vec::new() };
        opened.synced = opened.file_bytes();
        opened.replay(log, replay_from);
        opened
    }

    /// Replaces the state machine of a stopped pipeline, as the datanode does when there is space
    /// again.
    fn resume(&mut self, log: &[Entry]) {
        let (machine, replay_from) = machine(&self.store);
        self.machine = machine;
        self.replay(log, replay_from);
    }

    fn replay(&self, log: &[Entry], from: u64) {
        for (index, entry) in (1..).zip(log).filter(|(index, _)| *index > from) {
            self.apply(index, entry);
        }
    }

    fn file_bytes(&self) -> Vec<u8> {
        std::fs::read(self.dir.join("containers/3.data")).unwrap_or_default()
    }

    pub(super) fn container(&self) -> Arc<Container> {
        self.store
            .get_or_create(&self.store.disks[0], Need::Data, CONTAINER, PIPELINE)
            .expect("made")
    }

    pub(super) fn apply(&self, index: u64, entry: &Entry) -> CommandAnswer {
        self.try_apply(index, entry).expect("applies")
    }

    pub(super) fn try_apply(&self, index: u64, entry: &Entry) -> Result<CommandAnswer, DiskError> {
        let sums;
        let command = match entry {
            Entry::Put { local, content, is_inline } => {
                sums = ChunkChecksums::compute(content).to_le_bytes();
                PipelineCommand::PutBlock(PutBlock {
                    container: CONTAINER,
                    local: *local,
                    length: content.len() as u64,
                    sums: sums.as_slice().into(),
                    content: is_inline.then(|| (&content[..]).into()),
                })
            }
            Entry::Close => PipelineCommand::CloseContainer(CONTAINER),
        };
        self.machine.apply_commands(&[(LogIndex(index), Some(command))]).map(|answers| answers[0])
    }

    /// Simulates a power cut, and opens the disk again. `written` is the content of the file before
    /// the power cut, including bytes that were not synced.
    fn cut(mut self, pages: Pages, written: &[u8], model: &Model) -> Self {
        let synced = std::mem::take(&mut self.synced);
        let dir = self.dir;
        drop(self);
        if !synced.is_empty() {
            std::fs::write(dir.join("containers/3.data"), pages.choose(&synced, written))
                .expect("written");
        }
        Self::open(dir, &model.log)
    }

    fn flush(&mut self, model: &Model) {
        self.machine.flush_to(Vec::new(), model.log.len() as u64).expect("flushes");
        self.synced = self.file_bytes();
    }

    pub(super) async fn stream(&mut self, local: u64, bytes: &Bytes) {
        let mut incoming = Incoming::begin(&self.container(), local, 64 << 20);
        for piece in bytes.chunks(300_000) {
            incoming.write(vec![bytes.slice_ref(piece)]).expect("written");
        }
        incoming.finish().await.expect("synced");
        self.synced = self.file_bytes();
    }

    pub(super) async fn read(&self, local: u64) -> Result<Option<Vec<u8>>, String> {
        let Some(container) = self.store.get(CONTAINER) else { return Ok(None) };
        let row = container.lookup(local).expect("reads");
        let Some(row) = row.filter(|row| row.state == BlockState::Stored) else { return Ok(None) };
        let end = row.length;
        let reading = Reading::new(container, local, row, 0, end, Arc::new(Semaphore::new(1)));
        let mut reading = reading.map_err(|error| error.to_string())?;
        let mut bytes = Vec::new();
        while let Some(piece) = reading.next().await.map_err(|error| error.to_string())? {
            bytes.extend_from_slice(&piece);
        }
        Ok(Some(bytes))
    }

    async fn check(&self, model: &Model) {
        for local in 0..12 {
            let expected = model.committed.get(&local).filter(|_| !model.missing.contains(&local));
            let read =
                self.read(local).await.unwrap_or_else(|error| panic!("block {local}: {error}"));
            let length = |bytes: Option<&[u8]>| bytes.map(<[u8]>::len);
            let (read, expected) = (read.as_deref(), expected.map(|bytes| &bytes[..]));
            assert!(
                read == expected,
                "block {local}: {:?} bytes read, {:?} expected",
                length(read),
                length(expected)
            );
        }
        if let Some(container) = self.store.get(CONTAINER) {
            let row = container.row();
            assert_eq!(row.blocks, model.committed.len() as u64);
            assert_eq!(
                row.used,
                model.committed.values().map(|bytes| bytes.len() as u64).sum::<u64>()
            );
            assert_eq!(row.missing, model.missing.len() as u64);
            assert_eq!(row.state == ContainerState::Closed, model.is_closed);
        }
    }

    fn commit(&self, model: &mut Model, entry: Entry) {
        model.log.push(entry.clone());
        let answer = self.apply(model.log.len() as u64, &entry);
        match entry {
            Entry::Close => model.is_closed = true,
            Entry::Put { local, .. } if model.deleted.contains(&local) => {
                assert!(answer != CommandAnswer::Done)
            }
            Entry::Put { local, .. } if model.committed.contains_key(&local) => {
                assert!(matches!(answer, CommandAnswer::Done | CommandAnswer::Exists));
            }
            Entry::Put { .. } if model.is_closed => assert_eq!(answer, CommandAnswer::Closed),
            Entry::Put { local, content, .. } => {
                assert_eq!(answer, CommandAnswer::Done);
                model.committed.insert(local, content);
            }
        }
    }
}

/// Returns a state machine restored from the disk's last flush, along with the flushed log index.
fn machine(store: &Arc<Store>) -> (PipelineMachine, u64) {
    let disk = Arc::clone(&store.disks[0]);
    let fresh = GroupRow {
        group: GroupId(7),
        me: MemberId(1),
        members: vec![],
        progress: vec![],
        index: 0,
    };
    // A pipeline's row exists before its log does.
    let row = disk.index.groups().expect("reads").remove(&PIPELINE).unwrap_or_else(|| {
        let groups = vec![(PIPELINE, Some(fresh.clone()))];
        disk.commit_index_alone(Changes { groups, ..Changes::default() }).expect("committed");
        fresh
    });
    let services = Reconcilers::new(Arc::new(SystemClock), Shutdown::default());
    let replay_from = row.index;
    let row = GroupRow { progress: vec![], ..row };
    let machine =
        PipelineMachine::new(PIPELINE, disk, Arc::clone(store), row, services).expect("a machine");
    (machine, replay_from)
}

async fn run(dir: &Path, ops: Vec<Op>) {
    let mut model = Model::default();
    let mut disk = Disk::open(dir, &[]);
    for (step, op) in ops.into_iter().enumerate() {
        // Each step writes different data, even for the same block. A gateway that abandoned a
        // write may write different data for the block later, and only one version is committed.
        let bytes =
            |local: u8, size: u32| content(u64::from(local) + 100 * step as u64, size as usize);
        match op {
            Op::Put(local, size) => {
                let entry = Entry::Put {
                    local: local.into(),
                    content: bytes(local, size),
                    is_inline: true,
                };
                disk.commit(&mut model, entry);
            }
            Op::Stream(local, size, is_put) => {
                let (local, content) = (u64::from(local), bytes(local, size));
                if model.committed.contains_key(&local)
                    || model.deleted.contains(&local)
                    || model.is_closed
                {
                    continue;
                }
                disk.stream(local, &content).await;
                if is_put {
                    disk.commit(&mut model, Entry::Put { local, content, is_inline: false });
                }
            }
            Op::Break(local, size) => {
                let mut incoming = Incoming::begin(&disk.container(), local.into(), 64 << 20);
                incoming.write(vec![bytes(local, size)]).expect("written");
            }
            Op::Missing(local) => {
                let local = u64::from(local);
                if model.committed.contains_key(&local)
                    || model.deleted.contains(&local)
                    || model.is_closed
                {
                    continue;
                }
                disk.commit(
                    &mut model,
                    Entry::Put { local, content: bytes(local as u8, 200_000), is_inline: false },
                );
                model.missing.insert(local);
            }
            Op::Delete(local) => {
                let local = u64::from(local);
                disk.container().lock_rows().delete(&[local]).expect("deleted");
                disk.store.flush(&disk.store.disks[0], None).expect("flushed");
                disk.synced = disk.file_bytes();
                model.committed.remove(&local);
                model.missing.remove(&local);
                model.deleted.insert(local);
            }
            Op::Flush => disk.flush(&model),
            Op::Close => disk.commit(&mut model, Entry::Close),
            Op::Kill => {
                drop(disk);
                disk = Disk::open(dir, &model.log);
            }
            Op::PowerCut(pages) => {
                let written = disk.file_bytes();
                disk = disk.cut(pages, &written, &model);
            }
            Op::FailingFlush(step, before, failure) => {
                let served = Arc::clone(&disk.store.disks[0]);
                served.io.faults.one(
                    step,
                    before,
                    if failure == Failure::Full { ENOSPC } else { EIO },
                );
                let flushed = disk.machine.flush_to(Vec::new(), model.log.len() as u64);
                served.io.faults.clear();
                if flushed.is_ok() {
                    disk.synced = disk.file_bytes();
                }
                if served.failure().is_some() {
                    assert!(flushed.is_err());
                    drop((served, disk));
                    disk = Disk::open(dir, &model.log);
                }
            }
            Op::NoSpace(local, size, is_killed) => {
                let local = u64::from(local);
                if model.committed.contains_key(&local)
                    || model.deleted.contains(&local)
                    || model.is_closed
                {
                    continue;
                }
                let content = bytes(local as u8, size);
                disk.container();
                let served = Arc::clone(&disk.store.disks[0]);
                served.io.faults.one(Step::Write, 0, ENOSPC);
                model.log.push(Entry::Put { local, content: content.clone(), is_inline: true });
                let answer =
                    disk.try_apply(model.log.len() as u64, &model.log[model.log.len() - 1]);
                served.io.faults.clear();
                assert!(matches!(answer, Err(DiskError::Full)), "{answer:?}");
                assert!(
                    disk.container()
                        .lookup(local)
                        .expect("reads")
                        .is_none_or(|row| !row.is_committed())
                );
                model.committed.insert(local, content);
                if is_killed {
                    drop((served, disk));
                    disk = Disk::open(dir, &model.log);
                } else {
                    disk.resume(&model.log);
                }
            }
            Op::Torn(local, size, pages) => {
                let (local, content) = (u64::from(local), bytes(local, size));
                if model.committed.contains_key(&local)
                    || model.deleted.contains(&local)
                    || model.is_closed
                {
                    continue;
                }
                let written = {
                    let mut incoming = Incoming::begin(&disk.container(), local, 64 << 20);
                    incoming.write(vec![content.clone()]).expect("written");
                    incoming.complete().expect("written");
                    disk.file_bytes()
                };
                disk = disk.cut(pages, &written, &model);
                disk.commit(&mut model, Entry::Put { local, content, is_inline: false });
                let row = disk.container().lookup(local).expect("reads").expect("committed");
                if row.state == BlockState::Missing {
                    model.missing.insert(local);
                }
            }
        }
        disk.check(&model).await;
    }
    disk.flush(&model);
    disk.check(&model).await;
    drop(disk);
    let dump =
        || Index::open(&dir.join("index.redb"), 1 << 20, &Arc::default()).expect("opens").dump();
    let before = dump();
    rebuild_index(dir).expect("rebuilt");
    let rows = |rows: Vec<(&'static str, Vec<u8>, Vec<u8>)>| -> Vec<_> {
        rows.into_iter().filter(|(table, ..)| *table == "blocks").collect()
    };
    assert!(rows(dump()) == rows(before), "the rebuilt index equals the original");
    let disk = Disk::open(dir, &model.log);
    disk.check(&model).await;
    assert!(
        disk.store.get(CONTAINER).is_none_or(|container| !container.row().lacks_blocks),
        "nothing was damaged"
    );
}

/// Regression test: replays histories that once failed.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn known_histories_keep_exactly_the_acknowledged_blocks() {
    let histories = [
        // Bug: after a restart, data that was sent earlier replaced the committed data.
        vec![Op::Stream(7, 131_073, false), Op::Put(7, 0), Op::Kill],
        // Bug: a repeated commit restored a block that had been durable and was then deleted.
        vec![Op::Put(7, 0), Op::Flush, Op::Delete(7), Op::Put(7, 0)],
        // Bug: after a flush, newly acknowledged data was replaced by the data that the index
        // referred to.
        vec![
            Op::Stream(1, 131_073, false),
            Op::Flush,
            Op::Stream(1, 200_000, true),
            Op::Kill,
            Op::PowerCut(Pages::None),
        ],
        // Bug: a rebuilt index restored a block that was deleted after the container was closed.
        vec![
            Op::Put(2, 0),
            Op::FailingFlush(Step::Write, 1, Failure::Full),
            Op::NoSpace(1, 0, false),
            Op::Kill,
            Op::Close,
            Op::Delete(1),
        ],
        // Bug: a rebuilt index reported missing blocks because of a torn extent record.
        vec![
            Op::Put(4, 105_921),
            Op::Stream(0, 131_073, true),
            Op::Put(1, 0),
            Op::Flush,
            Op::Torn(2, 1 << 20, Pages::Some(2_696_755_609_228_192_561)),
        ],
    ];
    // The records of the streamed block reach the disk, but its data does not.
    let torn = (0..16)
        .map(|seed| vec![Op::Put(1, 100), Op::Flush, Op::Torn(2, 200_000, Pages::Some(seed))]);
    for history in histories.into_iter().chain(torn) {
        let dir = tempfile::tempdir().expect("a directory");
        run(dir.path(), history).await;
    }
}

/// Returns the number of cases. The default is enough for routine test runs; set `PROPTEST_CASES`
/// for a longer run.
fn cases() -> u32 {
    std::env::var("PROPTEST_CASES").ok().and_then(|cases| cases.parse().ok()).unwrap_or(40)
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: cases(),
        max_shrink_iters: 200,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn any_history_keeps_exactly_the_acknowledged_blocks(ops in ops()) {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .expect("a runtime");
        let dir = tempfile::tempdir().expect("a directory");
        runtime.block_on(run(dir.path(), ops));
    }
}
