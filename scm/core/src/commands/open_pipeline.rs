//! Opens a pipeline for writes.

use minicbor::{Decode, Encode};
use tables::{StorageFault, WriteTables};
use types::PipelineId;

use super::Change;
use crate::rows::{PipelinePhase, PipelineRow, get, put};

/// The leader proposes this once every member has reported the pipeline. From then on, a member
/// that does not serve the pipeline has lost its log, and must not be told to create the pipeline
/// again.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct OpenPipeline {
    #[n(0)]
    pub pipeline: PipelineId,
}

impl Change for OpenPipeline {
    /// Whether the pipeline is open now.
    type Outcome = bool;

    fn apply(self, tables: &mut dyn WriteTables) -> Result<bool, StorageFault> {
        let Some(mut row) = get::<PipelineRow>(tables, self.pipeline)? else {
            return Ok(false);
        };
        match row.phase {
            PipelinePhase::Allocated => {
                row.enter(PipelinePhase::Open);
                put(tables, self.pipeline, &row);
                Ok(true)
            }
            PipelinePhase::Open => Ok(true),
            PipelinePhase::Closing => Ok(false),
        }
    }
}
