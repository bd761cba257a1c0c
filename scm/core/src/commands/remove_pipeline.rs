//! Removes a pipeline. Datanodes that still serve it are then told to destroy it.

use minicbor::{Decode, Encode};
use tables::{StorageFault, WriteTables};
use types::PipelineId;

use super::Change;
use crate::rows::{
    ContainerPhase, ContainerRow, PipelinePhase, PipelineRow, delete, get, note_finished, put,
    unfinished_in,
};

/// Removes a closing pipeline. Containers that are still closing become quasi-closed: each datanode
/// closes its own replica with the commits that it has. While a majority of the members is alive,
/// the leader proposes this only after all containers are closed.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RemovePipeline {
    #[n(0)]
    pub pipeline: PipelineId,
}

impl Change for RemovePipeline {
    /// Whether the pipeline existed and was closing.
    type Outcome = bool;

    fn apply(self, tables: &mut dyn WriteTables) -> Result<bool, StorageFault> {
        let Some(row) = get::<PipelineRow>(tables, self.pipeline)? else {
            return Ok(false);
        };
        if row.phase != PipelinePhase::Closing {
            return Ok(false);
        }
        for container in unfinished_in(tables, self.pipeline)? {
            let mut row = get::<ContainerRow>(tables, container)?.ok_or_else(|| {
                StorageFault(format!("{container} is in the index but has no row"))
            })?;
            // The log entry that creates a container also adds it to its pipeline's index.
            assert_eq!(row.pipeline, self.pipeline, "{container} is in the wrong index");
            // A container that is already closed stays closed, even if the index still lists it.
            if row.is_unfinished() {
                row.enter(ContainerPhase::QuasiClosed);
                put(tables, container, &row);
            }
            note_finished(tables, self.pipeline, container);
        }
        delete::<PipelineRow>(tables, self.pipeline);
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::ClosePipeline;
    use crate::commands::testing::{cluster, open_container, open_pipeline};

    #[test]
    fn removing_a_pipeline_quasi_closes_the_containers_that_are_still_closing() {
        let mut tables = cluster(3);
        let pipeline = open_pipeline(&mut tables);
        let container = open_container(&mut tables, pipeline);
        assert!(
            !RemovePipeline { pipeline }.apply(&mut tables).expect("applies"),
            "an open pipeline must be closed first"
        );
        ClosePipeline { pipeline }.apply(&mut tables).expect("applies");
        assert!(RemovePipeline { pipeline }.apply(&mut tables).expect("applies"));
        let row = get::<ContainerRow>(&tables, container).expect("reads").expect("the row exists");
        assert_eq!(row.phase, ContainerPhase::QuasiClosed);
        assert_eq!(unfinished_in(&tables, pipeline).expect("reads"), []);
    }
}
