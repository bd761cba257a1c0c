//! Registered datanodes.

use std::collections::{BTreeMap, BTreeSet};

use minicbor::{Decode, Encode};
use tables::Table;
use types::{DatanodeId, Endpoint, Timestamp};

use super::{DATANODES, Row};

/// Stored under `datanodes / id`. Liveness is tracked separately, in the cluster view.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DatanodeRow {
    #[n(0)]
    pub name: String,
    #[n(1)]
    pub data_endpoint: Endpoint,
    #[n(2)]
    pub rpc_endpoint: Endpoint,
    #[n(3)]
    pub rack: Option<String>,
    /// Registration number, taken from a counter when the datanode takes over an endpoint. If
    /// several datanodes have registered with the same endpoint, the one with the highest number
    /// currently owns the endpoint.
    #[n(4)]
    pub registration: u64,
    #[n(5)]
    pub registered: Timestamp,
    /// `None` if the datanode is in service.
    #[n(6)]
    pub decommission: Option<DecommissionPhase>,
}

/// Progress of a datanode that an administrator is removing from the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum DecommissionPhase {
    /// The datanode gets no new pipelines or replicas, and its replicas move to other datanodes.
    #[n(0)]
    Draining,
    /// The cluster no longer needs the datanode.
    #[n(1)]
    Finished,
}

impl Row for DatanodeRow {
    type Key = DatanodeId;
    const TABLE: Table = DATANODES;
}

/// Returns the datanodes whose endpoint has been taken over by a later registration. Their
/// processes cannot be running, so the leader does not wait for them. Their rows are kept, because
/// their disks may come back.
pub fn superseded<'a>(
    rows: impl IntoIterator<Item = &'a (DatanodeId, DatanodeRow)>,
) -> BTreeSet<DatanodeId> {
    let mut holders: BTreeMap<&Endpoint, (u64, DatanodeId)> = BTreeMap::new();
    let mut superseded = BTreeSet::new();
    for (id, row) in rows {
        let claim = (row.registration, *id);
        let holder = holders.entry(&row.rpc_endpoint).or_insert(claim);
        if claim > *holder {
            superseded.insert(holder.1);
            *holder = claim;
        } else if claim < *holder {
            superseded.insert(*id);
        }
    }
    superseded
}
