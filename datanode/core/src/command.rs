//! Commands in a pipeline's log, and the rules by which a replica applies them.
//!
//! All replicas must agree on whether a block is committed, even if some of them do not have its
//! data. This decision therefore depends only on earlier log entries, never on the state of a
//! replica's disk or network.

use minicbor::bytes::ByteSlice;
use minicbor::{Decode, Encode};
use types::ContainerId;

use crate::record::ContainerState;
use crate::rows::{BlockRow, BlockState};

/// Entry in a pipeline's log. Variant numbers are never reused.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub enum PipelineCommand<'b> {
    #[n(0)]
    PutBlock(#[b(0)] PutBlock<'b>),
    /// Closes the container: it accepts no more blocks. From this entry on, all its replicas agree
    /// on the committed blocks.
    #[n(1)]
    CloseContainer(#[n(0)] ContainerId),
}

#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct PutBlock<'b> {
    #[n(0)]
    pub container: ContainerId,
    #[n(1)]
    pub local: u64,
    #[n(2)]
    pub length: u64,
    #[b(3)]
    pub sums: &'b ByteSlice,
    /// Content of the block; `None` if the client has already streamed it to the replicas.
    #[b(4)]
    pub content: Option<&'b ByteSlice>,
}

/// Result of a log entry, which the state machine returns to the proposer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum CommandAnswer {
    #[n(0)]
    Done,
    #[n(1)]
    Closed,
    /// The block is already committed with different content.
    #[n(2)]
    Exists,
    /// The block was deleted before this commit arrived.
    #[n(3)]
    Deleted,
    /// The block is committed, but this replica has no space for it yet.
    #[n(4)]
    DiskFull,
    /// The block is committed, but this replica's disk is out of service.
    #[n(5)]
    DiskFailed,
}

/// Effect of a put on this replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PutDecision {
    /// The block is already committed with this content.
    AlreadyDone,
    Refuse(CommandAnswer),
    /// Stores the data that came with the entry.
    StoreInline,
    /// Commits the data that was streamed to this replica earlier.
    CommitWritten,
    /// Marks the block as missing: this replica has no data for it, or the wrong data.
    MarkMissing,
}

pub fn decide_put(
    state: ContainerState,
    existing: Option<&BlockRow>,
    put: &PutBlock<'_>,
) -> PutDecision {
    match existing {
        Some(row) if row.state == BlockState::Tombstone => {
            PutDecision::Refuse(CommandAnswer::Deleted)
        }
        Some(row) if row.is_committed() => {
            if row.has_content(put.length, put.sums) {
                PutDecision::AlreadyDone
            } else {
                PutDecision::Refuse(CommandAnswer::Exists)
            }
        }
        _ if state != ContainerState::Open => PutDecision::Refuse(CommandAnswer::Closed),
        Some(row) if row.has_content(put.length, put.sums) => PutDecision::CommitWritten,
        // The leader has verified the content. If the length is nevertheless wrong, the leader is
        // faulty, so the block is marked as missing.
        _ if put.content.is_some_and(|content| content.len() as u64 == put.length) => {
            PutDecision::StoreInline
        }
        _ => PutDecision::MarkMissing,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(state: BlockState, length: u64, sums: &[u8]) -> BlockRow {
        BlockRow { state, length, index: 1, extents: vec![], sums: sums.to_vec() }
    }

    fn put<'a>(length: u64, sums: &'a [u8], content: Option<&'a [u8]>) -> PutBlock<'a> {
        PutBlock {
            container: ContainerId(1),
            local: 1,
            length,
            sums: sums.into(),
            content: content.map(Into::into),
        }
    }

    #[test]
    fn an_entry_reads_back_without_copying_its_content() {
        let command = PipelineCommand::PutBlock(put(3, &[1, 2, 3, 4], Some(b"abc")));
        let bytes = tables::encode(&command);
        assert_eq!(
            tables::decode::<PipelineCommand<'_>>(&bytes, "command").expect("decodes"),
            command
        );
    }

    #[test]
    fn a_repeated_put_changes_nothing_even_after_the_container_is_closed() {
        let stored = row(BlockState::Stored, 3, &[1; 4]);
        for state in [ContainerState::Open, ContainerState::Closed] {
            assert_eq!(
                decide_put(state, Some(&stored), &put(3, &[1; 4], None)),
                PutDecision::AlreadyDone
            );
            let other = put(3, &[2; 4], None);
            assert_eq!(
                decide_put(state, Some(&stored), &other),
                PutDecision::Refuse(CommandAnswer::Exists)
            );
        }
    }

    #[test]
    fn a_closed_container_commits_nothing_new() {
        let written = row(BlockState::Written, 3, &[1; 4]);
        for existing in [None, Some(&written)] {
            let decision =
                decide_put(ContainerState::Closed, existing, &put(3, &[1; 4], Some(b"abc")));
            assert_eq!(decision, PutDecision::Refuse(CommandAnswer::Closed));
        }
    }

    #[test]
    fn streamed_bytes_count_only_if_they_are_the_committed_ones() {
        let written = row(BlockState::Written, 3, &[1; 4]);
        assert_eq!(
            decide_put(ContainerState::Open, Some(&written), &put(3, &[1; 4], None)),
            PutDecision::CommitWritten
        );
        assert_eq!(
            decide_put(ContainerState::Open, Some(&written), &put(3, &[2; 4], None)),
            PutDecision::MarkMissing
        );
        assert_eq!(
            decide_put(ContainerState::Open, None, &put(3, &[1; 4], None)),
            PutDecision::MarkMissing
        );
    }

    #[test]
    fn content_of_another_length_is_not_stored() {
        assert_eq!(
            decide_put(ContainerState::Open, None, &put(3, &[1; 4], Some(b"abc"))),
            PutDecision::StoreInline
        );
        assert_eq!(
            decide_put(ContainerState::Open, None, &put(3, &[1; 4], Some(b"ab"))),
            PutDecision::MarkMissing
        );
    }

    #[test]
    fn a_commit_that_comes_after_the_delete_is_refused() {
        let decision = decide_put(
            ContainerState::Open,
            Some(&BlockRow::tombstone()),
            &put(3, &[1; 4], Some(b"abc")),
        );
        assert_eq!(decision, PutDecision::Refuse(CommandAnswer::Deleted));
    }
}
