//! Starts and cancels the decommissioning of datanodes.

use rpc::CallError;
use scm_api::{Decommission, DecommissionAction, DecommissionRejected};
use scm_core::cluster_view::Nodes;
use scm_core::commands::SetDecommission;
use scm_core::plan::decommission::remaining_without;
use scm_core::rows::{DatanodeRow, DecommissionPhase, all, superseded};
use tracing::info;
use types::DatanodeId;

use super::ScmService;
use crate::log::{refuse, storage_fault};
use crate::wakeups::wake;

impl ScmService {
    pub(super) async fn set_decommission(
        &self,
        request: Decommission,
    ) -> Result<(), CallError<DecommissionRejected>> {
        let rows = self.log().read(all::<DatanodeRow>).map_err(|fault| storage_fault(&fault))?;
        let datanode = find(&rows, &request.datanode).map_err(CallError::Rejected)?;
        let nodes = self.leader().with(|state| state.view.nodes(&rows))?;
        let phases: &[_] = match request.action {
            DecommissionAction::Cancel => &[None],
            DecommissionAction::Start => {
                self.check_enough_remain(&nodes, datanode).map_err(CallError::Rejected)?;
                &[Some(DecommissionPhase::Draining)]
            }
            DecommissionAction::Force if nodes.is_dead(datanode) => {
                &[Some(DecommissionPhase::Draining), Some(DecommissionPhase::Finished)]
            }
            DecommissionAction::Force => {
                return Err(CallError::Rejected(DecommissionRejected::NotDead));
            }
        };
        for &phase in phases {
            self.log().carry_out(SetDecommission { datanode, phase }).await.map_err(refuse)?;
        }
        info!(%datanode, action = ?request.action, "decommission request accepted");
        wake(self.reconcilers());
        Ok(())
    }

    /// Checks that the other datanodes can hold all copies. Concurrent requests can both pass this
    /// check. Their datanodes then keep their replicas until another one joins.
    fn check_enough_remain(
        &self,
        nodes: &Nodes,
        datanode: DatanodeId,
    ) -> Result<(), DecommissionRejected> {
        let left = remaining_without(nodes, datanode) as u64;
        let kinds = self.config().pipelines().replications;
        let copies = kinds.iter().map(|kind| kind.copies() as u64).max().unwrap_or(1);
        if left < copies && !nodes.is_leaving(datanode) {
            return Err(DecommissionRejected::TooFewDatanodes { left, copies });
        }
        Ok(())
    }
}

/// Finds a datanode by its name, or else by its id. A datanode that has lost its disks keeps its
/// old row under the same name, so superseded rows are ignored.
fn find(
    rows: &[(DatanodeId, DatanodeRow)],
    wanted: &str,
) -> Result<DatanodeId, DecommissionRejected> {
    let superseded = superseded(rows);
    let current = rows.iter().filter(|(id, _)| !superseded.contains(id));
    let mut named = current.clone().filter(|(_, row)| row.name == wanted);
    match (named.next(), named.next()) {
        (Some((id, _)), None) => Ok(*id),
        (Some(_), Some(_)) => Err(DecommissionRejected::AmbiguousName),
        (None, _) => current
            .map(|(id, _)| *id)
            .find(|id| wanted.parse() == Ok(id.0))
            .ok_or(DecommissionRejected::NoSuchDatanode),
    }
}
