//! Starts, finishes or cancels the decommissioning of a datanode.

use minicbor::{Decode, Encode};
use tables::{StorageFault, WriteTables};
use types::DatanodeId;

use super::Change;
use crate::rows::{DatanodeRow, DecommissionPhase, get, put};

/// Moves a datanode to the next phase. A command that would skip a phase, or return from the last
/// phase to the first, has no effect.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SetDecommission {
    #[n(0)]
    pub datanode: DatanodeId,
    /// `None` returns the datanode to service.
    #[n(1)]
    pub phase: Option<DecommissionPhase>,
}

impl Change for SetDecommission {
    /// Whether the phase has changed.
    type Outcome = bool;

    fn apply(self, tables: &mut dyn WriteTables) -> Result<bool, StorageFault> {
        use DecommissionPhase::{Draining, Finished};
        let Some(row) = get::<DatanodeRow>(tables, self.datanode)? else { return Ok(false) };
        let is_next = matches!(
            (row.decommission, self.phase),
            (None, Some(Draining)) | (Some(Draining), Some(Finished)) | (Some(_), None)
        );
        if is_next {
            put(tables, self.datanode, &DatanodeRow { decommission: self.phase, ..row });
        }
        Ok(is_next)
    }
}

#[cfg(test)]
mod tests {
    use super::DecommissionPhase::{Draining, Finished};
    use super::*;
    use crate::commands::RegisterDatanode;
    use crate::commands::testing::{cluster, registration};

    const FIRST: DatanodeId = DatanodeId(1);

    fn set(tables: &mut dyn WriteTables, phase: Option<DecommissionPhase>) -> bool {
        SetDecommission { datanode: FIRST, phase }.apply(tables).expect("applies")
    }

    #[test]
    fn a_canceled_decommission_does_not_finish() {
        let mut tables = cluster(1);
        assert!(set(&mut tables, Some(Draining)));
        assert!(set(&mut tables, None));
        assert!(!set(&mut tables, Some(Finished)));
    }

    #[test]
    fn a_repeated_request_does_not_restart_a_finished_decommission() {
        let mut tables = cluster(1);
        assert!(set(&mut tables, Some(Draining)));
        assert!(set(&mut tables, Some(Finished)));
        assert!(!set(&mut tables, Some(Draining)));
    }

    #[test]
    fn a_wiped_datanode_joins_in_service_unless_it_was_draining() {
        for (phases, expected) in [(&[Draining][..], Some(Draining)), (&[Draining, Finished], None)]
        {
            let mut tables = cluster(1);
            phases.iter().for_each(|phase| assert!(set(&mut tables, Some(*phase))));
            let new = registration("dn1").apply(&mut tables).expect("applies").expect("accepted");
            let row = get::<DatanodeRow>(&tables, new).expect("reads").expect("registered");
            assert_eq!(row.decommission, expected);
        }
    }

    #[test]
    fn a_datanode_keeps_its_phase_when_it_registers_again() {
        let mut tables = cluster(1);
        set(&mut tables, Some(Draining));
        let again = RegisterDatanode { id: Some(FIRST), ..registration("dn1") };
        again.apply(&mut tables).expect("applies").expect("known");
        let row = get::<DatanodeRow>(&tables, FIRST).expect("reads").expect("registered");
        assert_eq!(row.decommission, Some(Draining));
    }
}
