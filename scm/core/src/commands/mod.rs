//! Commands, which are the only way to change rows. Each command has its own file.
//!
//! The leader reads the clock, generates secrets and chooses datanodes before it proposes a
//! command. `apply` uses only the command and the rows, so a replay years later produces the same
//! bytes. If the rows have changed since the leader planned a command, the command applies the part
//! that is still valid and skips the rest. The next plan covers what remains.

mod acknowledge_deletions;
mod add_token_key;
mod adopt_containers;
mod allocate_blocks;
mod close_containers;
mod close_pipeline;
mod create_pipeline;
mod delete_blocks;
mod drop_containers;
mod finish_containers;
mod finish_deletions;
mod initialize;
mod note_containers;
mod open_pipeline;
mod register_datanode;
mod release_deletions;
mod remove_pipeline;
mod retain_deletions;
mod set_decommission;
mod skip_ids;
#[cfg(test)]
pub(crate) mod testing;

use minicbor::{Decode, Encode};
use tables::{StorageFault, WriteTables, decode, encode};

pub use acknowledge_deletions::{AcknowledgeDeletions, Acknowledgement};
pub use add_token_key::{AddTokenKey, KeyAdded};
pub use adopt_containers::{AdoptContainers, LostContainer};
pub(crate) use adopt_containers::{LOST_PIPELINE, may_be_lost};
pub use allocate_blocks::{AllocateBlocks, AllocateRejected, Allocation, Slot, SlotShare};
pub use close_containers::CloseContainers;
pub use close_pipeline::ClosePipeline;
pub use create_pipeline::{CreatePipeline, CreatePipelineRejected};
pub use delete_blocks::{BLOCKS_PER_DELETION, DeleteBlocks};
pub use drop_containers::DropContainers;
pub use finish_containers::{FinishContainers, FinishedContainer};
pub use finish_deletions::FinishDeletions;
pub use initialize::{Initialize, Initialized};
pub use note_containers::{ContainerNote, NoteContainers};
pub use open_pipeline::OpenPipeline;
pub use register_datanode::{RegisterDatanode, RegisterRejected};
pub use release_deletions::ReleaseDeletions;
pub use remove_pipeline::RemovePipeline;
pub use retain_deletions::RetainDeletions;
pub use set_decommission::SetDecommission;
pub use skip_ids::SkipIds;

/// A change to the rows, and its outcome.
pub trait Change: Into<Command> {
    /// Value returned to the proposer. It is a `Result` if the command can be rejected. All
    /// replicas reach the same decision.
    type Outcome: Encode<()> + for<'b> Decode<'b, ()>;

    /// Applies the command. It fails only if this replica's storage fails.
    fn apply(self, tables: &mut dyn WriteTables) -> Result<Self::Outcome, StorageFault>;
}

macro_rules! commands {
    ($($number:literal $name:ident)*) => {
        /// A log entry. Variant numbers are never reused.
        #[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
        pub enum Command {
            $(#[n($number)] $name(#[n(0)] $name),)*
        }

        impl Command {
            fn dispatch(self, tables: &mut dyn WriteTables) -> Result<Vec<u8>, StorageFault> {
                match self {
                    $(Self::$name(change) => Ok(encode(&change.apply(tables)?)),)*
                }
            }
        }

        $(impl From<$name> for Command {
            fn from(change: $name) -> Self {
                Self::$name(change)
            }
        })*
    };
}

commands! {
    0 Initialize
    1 RegisterDatanode
    2 CreatePipeline
    3 OpenPipeline
    4 ClosePipeline
    5 RemovePipeline
    6 AllocateBlocks
    7 CloseContainers
    8 FinishContainers
    9 NoteContainers
    10 DropContainers
    11 AddTokenKey
    12 DeleteBlocks
    13 AcknowledgeDeletions
    14 FinishDeletions
    15 SkipIds
    16 AdoptContainers
    17 RetainDeletions
    18 ReleaseDeletions
    19 SetDecommission
}

/// Applies a log entry and returns the encoded outcome, which [`outcome`] decodes.
pub fn apply(command: &[u8], tables: &mut dyn WriteTables) -> Result<Vec<u8>, StorageFault> {
    decode::<Command>(command, "an SCM command")?.dispatch(tables)
}

/// Decodes the outcome that [`apply`] returned for a command of type `C`.
pub fn outcome<C: Change>(answer: &[u8]) -> Result<C::Outcome, StorageFault> {
    decode(answer, "the outcome of an SCM command")
}
