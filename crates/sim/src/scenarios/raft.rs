//! Simulation of `raft-node`: openraft, the write-ahead log, and a state machine in redb.

use std::path::Path;
use std::sync::Arc;

use rpc::{Connect, LeaderCaller, PeerRole};
use types::Endpoint;

use super::group::{self, GroupUnderTest};
use super::{Plan, Report, Violations};
use crate::counters::count;
use crate::nemesis::Fault;
use crate::network::Network;
use crate::os;
use crate::planted::Bug;
use crate::roles::registers::{RegistersClient, RegistersRole};
use crate::workload::AnyOf;

pub(crate) async fn run(dir: &Path, plan: &Plan) -> Report {
    let (network, violations) = (Network::default(), Violations::default());
    let members = if os::below(4) == 0 { 5 } else { 3 };
    // Lease reads are correct only if no machine is paused.
    let lease_reads = os::below(4) == 0 || Bug::StaleLease.is_planted();
    let mut plan = Plan { faults: plan.faults.clone(), length: plan.length };
    if lease_reads && !Bug::StaleLease.is_planted() {
        count("LeaseReads");
        plan.faults.retain(|fault| *fault != Fault::Pause);
    }
    let group = GroupUnderTest::new("member", members, lease_reads, dir, &network, &RegistersRole);
    let connector = network.connect(&Endpoint("client:1".to_owned()), PeerRole::Gateway);
    let client = |_| RegistersClient(Arc::new(LeaderCaller::new(&*connector, &group.endpoints)));
    let mut clients: Vec<_> = (0..1 + os::below(16)).map(client).collect();
    if os::below(2) == 0 {
        // These clients never learn of a new leader, so they also reach one that was replaced.
        clients.extend(group.endpoints.iter().map(|one| RegistersClient(connector.caller(one))));
    }
    let store = Arc::new(AnyOf(clients));
    group::test(group, network, violations, store, &plan).await
}
