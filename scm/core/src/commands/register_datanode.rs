//! Assigns an id to a new datanode, or updates the endpoints of a known one.

use minicbor::{Decode, Encode};
use tables::{ReadTables, StorageFault, WriteTables};
use types::{DatanodeId, Endpoint, Timestamp};

use super::Change;
use crate::rows::{Counters, DatanodeRow, DecommissionPhase, all, get, put, superseded};

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RegisterDatanode {
    /// `None` if the datanode's disks are empty.
    #[n(0)]
    pub id: Option<DatanodeId>,
    #[n(1)]
    pub name: String,
    #[n(2)]
    pub data_endpoint: Endpoint,
    #[n(3)]
    pub rpc_endpoint: Endpoint,
    #[n(4)]
    pub rack: Option<String>,
    #[n(5)]
    pub now: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum RegisterRejected {
    #[n(0)]
    #[error("the datanode id was not assigned by this cluster")]
    UnknownId,
}

impl Change for RegisterDatanode {
    type Outcome = Result<DatanodeId, RegisterRejected>;

    fn apply(self, tables: &mut dyn WriteTables) -> Result<Self::Outcome, StorageFault> {
        let row = match self.id {
            Some(id) => get::<DatanodeRow>(tables, id)?,
            None => None,
        };
        Ok(match (self.id, row) {
            (Some(_), None) => Err(RegisterRejected::UnknownId),
            (id, row) => Ok(self.register(id.zip(row), tables)?),
        })
    }
}

impl RegisterDatanode {
    /// Returns the phase of a new datanode. A datanode that was wiped while it was draining gets a
    /// new id, but must keep draining.
    fn inherited_phase(
        &self,
        tables: &dyn ReadTables,
    ) -> Result<Option<DecommissionPhase>, StorageFault> {
        let rows = all::<DatanodeRow>(tables)?.into_iter().map(|(_, row)| row);
        let earlier = rows.filter(|row| row.rpc_endpoint == self.rpc_endpoint);
        let phase = earlier.max_by_key(|row| row.registration).and_then(|row| row.decommission);
        Ok(phase.filter(|phase| *phase == DecommissionPhase::Draining))
    }

    /// Stores the datanode and returns its id. `known` is its row from an earlier registration.
    fn register(
        self,
        known: Option<(DatanodeId, DatanodeRow)>,
        tables: &mut dyn WriteTables,
    ) -> Result<DatanodeId, StorageFault> {
        let mut counters = Counters::read(tables)?;
        let registration = match &known {
            // The endpoint has not changed, and no other datanode has registered with it in the
            // meantime. The datanode therefore keeps its registration number.
            Some((id, row))
                if row.rpc_endpoint == self.rpc_endpoint
                    && !superseded(&all::<DatanodeRow>(tables)?).contains(id) =>
            {
                row.registration
            }
            _ => counters.next_registration(),
        };
        // Registration numbers increase monotonically. If several datanodes have registered with
        // the same endpoint, the one with the highest number currently owns the endpoint.
        assert!(
            known.as_ref().is_none_or(|(_, row)| row.registration <= registration),
            "the registration number decreased to {registration}"
        );
        let (id, registered, decommission) = match known {
            Some((id, row)) => {
                // The id must be below the counter, or it could later be assigned to another
                // datanode.
                assert!(id.0 < counters.datanode, "{id} has a row but was never assigned");
                (id, row.registered, row.decommission)
            }
            None => (counters.next_datanode(), self.now, self.inherited_phase(tables)?),
        };
        let Self { name, data_endpoint, rpc_endpoint, rack, .. } = self;
        let row = DatanodeRow {
            name,
            data_endpoint,
            rpc_endpoint,
            rack,
            registration,
            registered,
            decommission,
        };
        put(tables, id, &row);
        counters.write(tables)?;
        Ok(id)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::commands::testing::{cluster, registration};
    use tables::MemoryTables;

    fn superseded_in(tables: &MemoryTables) -> BTreeSet<DatanodeId> {
        superseded(&all::<DatanodeRow>(tables).expect("reads"))
    }

    #[test]
    fn a_wiped_datanode_gets_a_new_id_that_supersedes_the_old_one_until_the_old_disks_return() {
        let mut tables = cluster(3);
        let wiped =
            registration("dn2").apply(&mut tables).expect("applies").expect("a new datanode");
        assert_eq!(wiped, DatanodeId(4));
        assert_eq!(superseded_in(&tables), BTreeSet::from([DatanodeId(2)]));

        let old_disks = RegisterDatanode { id: Some(DatanodeId(2)), ..registration("dn2") };
        assert_eq!(old_disks.apply(&mut tables).expect("applies"), Ok(DatanodeId(2)));
        assert_eq!(superseded_in(&tables), BTreeSet::from([DatanodeId(4)]));
    }

    #[test]
    fn registering_again_changes_nothing_and_a_datanode_may_move_to_a_new_endpoint() {
        let mut tables = cluster(2);
        let before = tables.clone();
        let again = RegisterDatanode { id: Some(DatanodeId(1)), ..registration("dn1") };
        assert_eq!(again.clone().apply(&mut tables).expect("applies"), Ok(DatanodeId(1)));
        assert_eq!(tables, before);

        let moved = RegisterDatanode { rpc_endpoint: Endpoint("elsewhere:9859".into()), ..again };
        moved.apply(&mut tables).expect("applies").expect("known");
        assert_eq!(superseded_in(&tables), BTreeSet::new());
    }

    #[test]
    fn an_id_of_another_cluster_is_refused() {
        let mut tables = cluster(1);
        let foreign = RegisterDatanode { id: Some(DatanodeId(9)), ..registration("dn9") };
        assert_eq!(foreign.apply(&mut tables).expect("applies"), Err(RegisterRejected::UnknownId));
    }
}
