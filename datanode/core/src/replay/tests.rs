use super::*;
use crate::record::RECORD_ALIGN;
use types::{ClusterId, ContainerId, PipelineId};

/// Container file under construction. Each record is placed after the previous one.
struct File {
    replay: Replay,
    at: u64,
    /// Position of the record whose data did not reach the disk.
    torn: Option<u64>,
}

impl File {
    fn new() -> Self {
        let mut file = Self { replay: Replay::default(), at: 0, torn: None };
        let body = FileBody {
            format: 1,
            cluster: ClusterId::from_u128(1),
            container: ContainerId(1),
            pipeline: PipelineId(3),
            salt: [0; 16],
        };
        file.put(Body::File(body), 0);
        file.at = FIRST_RECORD_AT;
        file
    }

    fn put(&mut self, body: Body, payload: u32) -> u64 {
        let layout = Layout { at: self.at, body: 8, payload_at: RECORD_ALIGN as u32, payload };
        let torn = self.torn;
        self.replay.record(layout, body, |extent, _| Some(extent.record) != torn);
        self.at = layout.end();
        layout.at
    }

    fn stream(&mut self, local: u64, lengths: &[u32]) -> Vec<u64> {
        let mut offset = 0;
        let mut extents = Vec::new();
        for length in lengths {
            extents.push(self.put(
                Body::Extent(ExtentBody { local, offset, sums: vec![local as u8; 4] }),
                *length,
            ));
            offset += u64::from(*length);
        }
        self.put(Body::Written(WrittenBody { local, length: offset, extents: extents.clone() }), 0);
        extents
    }
}

#[test]
fn a_streamed_block_consists_of_its_extents_and_counts_once_it_is_committed() {
    let mut file = File::new();
    file.stream(5, &[65536, 10]);
    file.stream(6, &[20]);
    file.put(Body::Commit(CommitBody { local: 5, index: 9 }), 0);
    let rebuilt = file.replay.rebuilt().expect("a file record");
    assert_eq!((rebuilt.row.blocks, rebuilt.row.used, rebuilt.row.commit_index), (1, 65546, 9));
    assert_eq!(rebuilt.blocks[&5].state, BlockState::Stored);
    assert_eq!(rebuilt.blocks[&5].sums, [5; 8]);
    assert_eq!(rebuilt.blocks[&6].state, BlockState::Written);
}

#[test]
fn a_block_written_twice_keeps_the_second_copy_and_frees_the_first() {
    let mut file = File::new();
    let first = file.stream(5, &[100]);
    let second = file.stream(5, &[200]);
    let rebuilt = file.replay.rebuilt().expect("a file record");
    assert_eq!(rebuilt.blocks[&5].extents[0].record, second[0]);
    assert_eq!(rebuilt.dead.iter().map(|span| span.start).collect::<Vec<_>>(), first);
}

#[test]
fn a_streamed_block_whose_bytes_did_not_reach_the_disk_is_ignored() {
    let mut file = File::new();
    let first = file.stream(5, &[100])[0];
    file.torn = Some(file.at);
    let torn = file.stream(5, &[65536, 10]);
    let tail = file.replay.tail();
    assert_eq!(tail.written[&5].extents[0].record, first, "the complete block is kept");
    assert_eq!(
        tail.abandoned.iter().map(|(local, span)| (*local, span.start)).collect::<Vec<_>>(),
        [(5, torn[0]), (5, torn[1])]
    );
}

#[test]
fn records_in_free_space_create_no_blocks() {
    let mut file = File::new();
    let torn = Span { start: FIRST_RECORD_AT, end: FIRST_RECORD_AT + 192 };
    file.replay.expect_free(vec![torn, Span { start: 4000, end: 4100 }]);
    file.put(Body::Inline(InlineBody { local: 5, sums: vec![1; 4], index: 3 }), 100);
    let again = file.put(Body::Inline(InlineBody { local: 5, sums: vec![1; 4], index: 3 }), 100);
    let rebuilt = file.replay.rebuilt().expect("a file record");
    assert_eq!(rebuilt.blocks[&5].extents[0].record, again);
}

#[test]
fn unfinished_extents_are_free_space() {
    let mut file = File::new();
    let at = file.put(Body::Extent(ExtentBody { local: 5, offset: 0, sums: vec![1; 4] }), 100);
    let rebuilt = file.replay.rebuilt().expect("a file record");
    assert!(rebuilt.blocks.is_empty());
    assert_eq!(rebuilt.dead, [Span { start: at, end: at + 192 }]);
}

#[test]
fn a_deleted_block_stays_deleted_when_its_commit_comes_again() {
    let mut file = File::new();
    file.put(Body::Inline(InlineBody { local: 5, sums: vec![1; 4], index: 3 }), 100);
    file.put(
        Body::Delete(DeleteBody { locals: vec![5], leaves_tombstones: true, committed: Some(1) }),
        0,
    );
    file.put(Body::Inline(InlineBody { local: 5, sums: vec![1; 4], index: 3 }), 100);
    let rebuilt = file.replay.rebuilt().expect("a file record");
    assert_eq!(rebuilt.blocks[&5], BlockRow::tombstone());
    assert_eq!(rebuilt.row.blocks, 0);
}

#[test]
fn free_space_stays_known_when_its_records_are_punched_out() {
    let mut file = File::new();
    let extents = file.stream(5, &[65536]);
    let free = vec![(extents[0], extents[0] + 100_000), (1 << 30, 2 << 30)];
    file.put(Body::Free(crate::record::FreeBody { spans: free.clone() }), 0);
    file.put(
        Body::Delete(DeleteBody { locals: vec![5], leaves_tombstones: false, committed: Some(0) }),
        0,
    );
    let rebuilt = file.replay.rebuilt().expect("a file record");
    assert_eq!(
        rebuilt.dead,
        free.into_iter().map(|(start, end)| Span { start, end }).collect::<Vec<_>>()
    );
    assert!(rebuilt.blocks.is_empty());
}

#[test]
fn closing_a_container_removes_its_tombstones() {
    let mut file = File::new();
    file.put(
        Body::Delete(DeleteBody { locals: vec![5], leaves_tombstones: true, committed: Some(0) }),
        0,
    );
    file.put(
        Body::State(StateBody {
            state: ContainerState::Closed,
            commit_index: 12,
            is_damaged: false,
            blocks: None,
            lacks_blocks: false,
        }),
        0,
    );
    let rebuilt = file.replay.rebuilt().expect("a file record");
    assert!(rebuilt.blocks.is_empty());
    assert_eq!((rebuilt.row.state, rebuilt.row.commit_index), (ContainerState::Closed, 12));
}

#[test]
fn a_missing_block_is_stored_after_it_was_fetched() {
    let mut file = File::new();
    file.put(Body::Missing(MissingBody { local: 5, length: 100, sums: vec![5; 4], index: 8 }), 0);
    file.stream(5, &[100]);
    file.put(Body::Commit(CommitBody { local: 5, index: 8 }), 0);
    let rebuilt = file.replay.rebuilt().expect("a file record");
    assert_eq!((rebuilt.row.blocks, rebuilt.row.missing), (1, 0));
    assert_eq!(rebuilt.blocks[&5].state, BlockState::Stored);
}

#[test]
fn committed_bytes_win_over_bytes_written_before_or_after_them() {
    let history = || {
        let mut file = File::new();
        let before = file.stream(5, &[100])[0];
        let committed =
            file.put(Body::Inline(InlineBody { local: 5, sums: vec![1; 4], index: 3 }), 50);
        let after = file.stream(5, &[200])[0];
        (file.replay, before, committed, after)
    };
    let (replay, _, committed, _) = history();
    let rebuilt = replay.rebuilt().expect("a file record");
    assert_eq!(
        (rebuilt.blocks[&5].state, rebuilt.blocks[&5].extents[0].record),
        (BlockState::Stored, committed)
    );
    let (replay, before, committed, after) = history();
    let tail = replay.tail();
    assert_eq!(tail.written[&5].extents[0].record, committed);
    assert_eq!(
        tail.abandoned.iter().map(|(_, span)| span.start).collect::<Vec<_>>(),
        [before, after]
    );
}

#[test]
fn a_tail_returns_committed_blocks_as_written() {
    let mut file = File::new();
    file.put(Body::Inline(InlineBody { local: 4, sums: vec![1; 4], index: 3 }), 100);
    file.stream(5, &[100]);
    file.put(Body::Commit(CommitBody { local: 5, index: 8 }), 0);
    let tail = file.replay.tail();
    assert!(tail.written.values().all(|row| row.state == BlockState::Written && row.index == 0));
    assert_eq!(tail.written.keys().copied().collect::<Vec<_>>(), [4, 5]);
}

/// Builds a closed container file with three small blocks and corrupts the second block's record.
fn with_damaged_record(blocks: Option<u64>) -> File {
    let mut file = File::new();
    file.replay.expect_synced(u64::MAX);
    for local in [1, 3] {
        file.put(Body::Inline(InlineBody { local, sums: vec![1; 4], index: local }), 100);
    }
    file.replay.damaged_record(FIRST_RECORD_AT);
    file.put(
        Body::State(StateBody {
            state: ContainerState::Closed,
            commit_index: 12,
            is_damaged: false,
            blocks,
            lacks_blocks: false,
        }),
        0,
    );
    file
}

#[test]
fn a_rebuilt_container_knows_that_it_lacks_a_block() {
    assert!(with_damaged_record(None).replay.rebuilt().expect("a file record").row.lacks_blocks);
    assert!(with_damaged_record(Some(3)).replay.rebuilt().expect("a file record").row.lacks_blocks);
    assert!(
        !with_damaged_record(Some(2)).replay.rebuilt().expect("a file record").row.lacks_blocks,
        "the damaged record was not a block"
    );
    let mut file = with_damaged_record(Some(3));
    file.put(
        Body::Delete(DeleteBody { locals: vec![2], leaves_tombstones: false, committed: Some(1) }),
        0,
    );
    assert!(
        !file.replay.rebuilt().expect("a file record").row.lacks_blocks,
        "the block was deleted later"
    );
}

#[test]
fn deleting_an_uncommitted_block_does_not_make_up_for_a_lost_one() {
    let rebuilt = |blocks: u64, committed: Option<u64>| {
        let mut file = with_damaged_record(Some(blocks));
        let body = DeleteBody { locals: vec![9], leaves_tombstones: false, committed };
        file.put(Body::Delete(body), 0);
        let row = file.replay.rebuilt().expect("a file record").row;
        (row.lacks_blocks, row.expected_blocks)
    };
    assert_eq!(rebuilt(3, Some(0)), (true, Some(3)));
    assert_eq!(rebuilt(3, None), (true, None), "an earlier release deleted the block");
    assert_eq!(rebuilt(2, None), (false, None), "all blocks are here");
}

#[test]
fn a_container_lacks_blocks_until_a_later_state_says_otherwise() {
    let state = |lacks_blocks: bool| {
        Body::State(StateBody {
            state: ContainerState::Closed,
            commit_index: 12,
            is_damaged: false,
            blocks: Some(0).filter(|_| !lacks_blocks),
            lacks_blocks,
        })
    };
    let lacks_blocks = |states: &[Body]| {
        let mut file = File::new();
        for state in states {
            file.put(state.clone(), 0);
        }
        file.replay.rebuilt().expect("a file record").row.lacks_blocks
    };
    assert!(lacks_blocks(&[state(true)]));
    assert!(!lacks_blocks(&[state(true), state(false)]));
}

#[test]
fn a_block_that_was_missing_is_stored_if_an_earlier_part_of_the_file_has_its_bytes() {
    let mut file = File::new();
    let extents = file.stream(5, &[100]);
    let missing = |local, sums| MissingBody { local, length: 100, sums, index: 8 };
    file.put(Body::Missing(missing(5, vec![5; 4])), 0);
    file.stream(6, &[100]);
    file.put(Body::Missing(missing(6, vec![7; 4])), 0);
    let rebuilt = file.replay.rebuilt().expect("a file record");
    assert_eq!(rebuilt.blocks[&5].state, BlockState::Stored);
    assert_eq!(rebuilt.blocks[&5].extents[0].record, extents[0]);
    assert_eq!(rebuilt.blocks[&6].state, BlockState::Missing, "the bytes differ");
}

#[test]
fn a_commit_whose_bytes_cannot_be_found_is_a_lost_block() {
    let mut file = File::new();
    file.replay.expect_synced(u64::MAX);
    file.put(Body::Commit(CommitBody { local: 5, index: 9 }), 0);
    assert!(file.replay.rebuilt().expect("a file record").row.lacks_blocks);
}

#[test]
fn a_block_that_is_cut_off_by_the_end_of_the_file_is_lost() {
    let mut file = File::new();
    file.replay.expect_synced(u64::MAX);
    file.replay.expect_end(file.at + 100);
    file.put(Body::Inline(InlineBody { local: 5, sums: vec![1; 4], index: 3 }), 100);
    let row = file.replay.rebuilt().expect("a file record").row;
    assert_eq!((row.blocks, row.lacks_blocks), (0, true));
}

#[test]
fn a_container_that_lacks_blocks_remembers_the_deleted_ones() {
    let mut file = with_damaged_record(Some(4));
    file.put(
        Body::Delete(DeleteBody { locals: vec![3], leaves_tombstones: false, committed: Some(1) }),
        0,
    );
    assert_eq!(file.replay.rebuilt().expect("a file record").blocks[&3], BlockRow::tombstone());
}

#[test]
fn a_container_stays_open_until_the_log_has_brought_its_torn_blocks_again() {
    let mut file = File::new();
    file.torn = Some(file.at);
    file.put(Body::Inline(InlineBody { local: 5, sums: vec![1; 4], index: 3 }), 100);
    file.put(
        Body::State(StateBody {
            state: ContainerState::Closed,
            commit_index: 4,
            is_damaged: false,
            blocks: Some(1),
            lacks_blocks: false,
        }),
        0,
    );
    let row = file.replay.rebuilt().expect("a file record").row;
    assert_eq!((row.state, row.lacks_blocks), (ContainerState::Open, false));
}

#[test]
fn a_second_copy_of_a_damaged_block_replaces_the_first() {
    let mut file = File::new();
    let first = file.put(Body::Inline(InlineBody { local: 5, sums: vec![5; 4], index: 3 }), 100);
    let second = file.stream(5, &[100])[0];
    file.put(Body::Commit(CommitBody { local: 5, index: 3 }), 0);
    let rebuilt = file.replay.rebuilt().expect("a file record");
    assert_eq!(rebuilt.blocks[&5].extents[0].record, second);
    assert_eq!(rebuilt.dead.iter().map(|span| span.start).collect::<Vec<_>>(), [first]);
    assert_eq!(rebuilt.row.blocks, 1);
}
