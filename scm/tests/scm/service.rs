//! Tests the real service on a real Raft log, from the perspective of datanodes, the OM and
//! administrators.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::harness::{Cluster, FakeDatanode, Member, cx, introduction, quick};
use pki::enroll::{Refused, Signer};
use pki::{ClusterCa, JoinToken, KeyRequest, NodeName};
use raft_node::NoPeers;
use rpc::{CallContext, CallError, NotApplied, Peer, PeerRole};
use runtime::{Clock, ManualClock, SeededEntropy};
use scm::{AuthorityParts, Config, TokenKeySettings};
use scm_api::DecommissionAction::{self, Cancel, Force, Start};
use scm_api::token::{Access, BlockToken, Target};
use scm_api::{
    ContainerState, DatanodeState, Decommission, DecommissionRejected, DeleteBlocks,
    HeartbeatRejected, LeaseRejected, LocateContainers, OperationalState, RegisterRejected,
    ReplicaState, Scm,
};
use types::{BlockId, ClusterId, DatanodeId, MemberId, Millis, RaftRole, Replication, Timestamp};

async fn trio() -> Cluster {
    let mut cluster = Cluster::start(quick()).await;
    for name in ["dn1", "dn2", "dn3"] {
        cluster.add(name).await;
    }
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn datanodes_form_a_pipeline_and_each_of_its_blocks_is_leased_once() {
    let mut cluster = trio().await;
    assert_eq!(cluster.lease(10).await, Err(CallError::Rejected(LeaseRejected::SafeMode)));
    cluster.until_writable().await;
    let mut seen = BTreeSet::new();
    for _ in 0..5 {
        let leased = cluster.lease(100).await.expect("writable");
        assert!(leased.expires > cluster.clock.now());
        assert_eq!(leased.ranges.iter().map(|range| range.count).sum::<u32>(), 100);
        for range in &leased.ranges {
            assert_eq!(range.replicas.len(), 3);
            for local in range.first..range.first + u64::from(range.count) {
                assert!(
                    seen.insert((range.container, local)),
                    "{local} of {} leased twice",
                    range.container
                );
            }
        }
    }
    let overview = cluster.scm().overview(cx(), ()).await.expect("answers");
    assert_eq!((overview.safe_mode.is_on, overview.healthy_datanodes), (false, 3));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retried_lease_gets_the_same_blocks() {
    let mut cluster = trio().await;
    cluster.until_writable().await;
    let request =
        scm_api::LeaseBlocks { replication: Replication::Three, count: 10, exclude: Vec::new() };
    let again = cx();
    let first = cluster.scm().lease_blocks(again.clone(), request.clone()).await.expect("writable");
    let second = cluster.scm().lease_blocks(again, request).await.expect("writable");
    assert_eq!(first.ranges, second.ranges);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_is_writable_as_soon_as_its_datanode_reports() {
    let mut cluster =
        Cluster::start(Config { pass_every: Duration::from_millis(20), ..Config::single_node() })
            .await;
    cluster.add("dn1").await;
    cluster.until_writable().await;
    let leased = cluster.lease(5).await.expect("writable");
    assert!(leased.ranges.iter().all(|range| range.replicas.len() == 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_container_is_closed_on_all_its_replicas() {
    let mut cluster = trio().await;
    cluster.until_writable().await;
    let range = cluster.lease(1).await.expect("writable").ranges[0].clone();
    cluster.write(range.container, range.pipeline, 5 << 30);
    cluster
        .until("closed everywhere", async |cluster| {
            let info = cluster.container(range.container).await;
            info.state == ContainerState::Closed
                && info.replicas.iter().all(|(_, state)| *state == ReplicaState::Closed)
        })
        .await;
    let info = cluster.container(range.container).await;
    assert_eq!((info.replicas.len(), info.is_healthy, info.used), (3, true, 5 << 30));
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_continue_with_two_datanodes_and_a_wiped_third_gets_its_replicas_back() {
    let mut cluster = trio().await;
    cluster.until_writable().await;
    let range = cluster.lease(1).await.expect("writable").ranges[0].clone();
    cluster.write(range.container, range.pipeline, 1000);
    cluster.beat().await;

    cluster.down.insert("dn3");
    cluster
        .until("dn3 is dead", async |cluster| {
            cluster.lease(1).await.expect("writes continue");
            cluster.scm().overview(cx(), ()).await.expect("answers").dead_datanodes == 1
        })
        .await;
    let overview = cluster.scm().overview(cx(), ()).await.expect("answers");
    assert!(overview.under_replicated >= 1 && overview.missing == 0, "{overview:?}");
    cluster.write(range.container, range.pipeline, 1000);

    cluster.wipe("dn3").await;
    let mut refused = 0;
    cluster
        .until("the wiped datanode has its replica", async |cluster| {
            refused += u32::from(cluster.lease(1).await.is_err());
            cluster.holders(range.container).len() == 3
        })
        .await;
    assert_eq!(refused, 0, "leases never stopped");
    assert_eq!(cluster.datanodes["dn3"].replicas[&range.container].blocks, 2);
    cluster
        .until("all is well", async |cluster| {
            cluster.scm().overview(cx(), ()).await.expect("answers").under_replicated == 0
        })
        .await;
    let pipelines = cluster.scm().pipelines(cx(), ()).await.expect("answers");
    assert!(
        pipelines.iter().all(|pipeline| !pipeline.members.contains(&DatanodeId(3))),
        "{pipelines:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_datanode_is_replaced_by_another_one() {
    let mut cluster = trio().await;
    cluster.until_writable().await;
    let range = cluster.lease(1).await.expect("writable").ranges[0].clone();
    cluster.write(range.container, range.pipeline, 1000);
    cluster.beat().await;
    cluster.add("dn4").await;
    cluster.down.insert("dn2");
    cluster
        .until("the fourth holds a copy", async |cluster| {
            cluster.datanodes["dn4"].replicas.contains_key(&range.container)
        })
        .await;

    cluster.down.remove("dn2");
    cluster
        .until("one of four replicas is removed", async |cluster| {
            cluster.holders(range.container).len() == 3
                && cluster.container(range.container).await.replicas.len() == 3
        })
        .await;
    for _ in 0..50 {
        cluster.beat().await;
        assert!(cluster.holders(range.container).len() >= 3, "only the surplus replica is removed");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_restart_ids_continue_and_only_writes_wait_for_reports() {
    let mut cluster = trio().await;
    cluster.until_writable().await;
    let before = cluster.lease(50).await.expect("writable").ranges;
    for range in &before {
        cluster.write(range.container, range.pipeline, 10);
    }
    cluster
        .until("the containers are known", async |cluster| {
            cluster.scm().overview(cx(), ()).await.expect("answers").under_replicated == 0
        })
        .await;
    let cluster_id = cluster.scm().cluster_id();
    cluster.restart().await;

    assert_eq!(cluster.lease(1).await, Err(CallError::Rejected(LeaseRejected::SafeMode)));
    let asked = LocateContainers { containers: vec![before[0].container] };
    let located = cluster.scm().locate_containers(cx(), asked).await.expect("reads continue");
    assert_eq!(located.locations[0].replicas.len(), 3);

    cluster.until_writable().await;
    assert_eq!(cluster.scm().cluster_id(), cluster_id);
    for range in cluster.lease(50).await.expect("writable").ranges {
        for old in before.iter().filter(|old| old.container == range.container) {
            assert!(range.first >= old.first + u64::from(old.count), "{range:?} overlaps {old:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn full_storage_is_reported_even_if_full_disks_have_stopped_the_pipelines() {
    let mut cluster = trio().await;
    cluster.until_writable().await;
    for datanode in cluster.datanodes.values_mut() {
        datanode.is_full = true;
        datanode.pipelines.clear();
    }
    cluster.restart().await;
    let refused = |why| Err(CallError::Rejected(why));
    assert_eq!(cluster.lease(1).await, refused(LeaseRejected::SafeMode), "nothing is known yet");
    // The first reply asks for a full report.
    cluster.beat().await;
    cluster.beat().await;
    assert_eq!(cluster.lease(1).await, refused(LeaseRejected::StorageFull));
}

async fn decommission(
    cluster: &Cluster,
    name: &str,
    action: DecommissionAction,
) -> Result<(), CallError<DecommissionRejected>> {
    cluster.scm().decommission(cx(), Decommission { datanode: name.to_owned(), action }).await
}

async fn operational_state(cluster: &Cluster, name: &str) -> OperationalState {
    let datanodes = cluster.scm().datanodes(cx(), ()).await.expect("answers");
    datanodes.iter().rfind(|info| info.name == name).expect("registered").operational_state
}

#[tokio::test(flavor = "multi_thread")]
async fn a_datanode_leaves_only_if_enough_others_remain() {
    let mut cluster = trio().await;
    cluster.until_writable().await;
    let too_few =
        Err(CallError::Rejected(DecommissionRejected::TooFewDatanodes { left: 2, copies: 3 }));
    assert_eq!(decommission(&cluster, "dn2", Start).await, too_few);
    let unknown = Err(CallError::Rejected(DecommissionRejected::NoSuchDatanode));
    assert_eq!(decommission(&cluster, "dn9", Start).await, unknown);

    cluster.add("dn4").await;
    cluster.wipe("dn2").await;
    decommission(&cluster, "dn2", Start).await.expect("the old row of dn2 is ignored");
    decommission(&cluster, "dn2", Start).await.expect("the request can be repeated");
    assert_eq!(decommission(&cluster, "1", Start).await, too_few, "dn2 no longer counts");
    decommission(&cluster, "dn2", Cancel).await.expect("canceled");
    assert_eq!(operational_state(&cluster, "dn2").await, OperationalState::InService);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_dead_datanode_is_decommissioned_by_force() {
    let mut cluster = trio().await;
    cluster.until_writable().await;
    let not_dead = Err(CallError::Rejected(DecommissionRejected::NotDead));
    assert_eq!(decommission(&cluster, "dn2", Force).await, not_dead);
    cluster.down.insert("dn2");
    let dead = async |cluster: &Cluster| {
        cluster.scm().overview(cx(), ()).await.expect("answers").dead_datanodes
    };
    cluster.until("dn2 is dead", async |cluster| dead(cluster).await == 1).await;
    decommission(&cluster, "dn2", Force).await.expect("accepted");
    assert_eq!(operational_state(&cluster, "dn2").await, OperationalState::Decommissioned);
    assert_eq!(dead(&cluster).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn decommissioning_moves_an_open_container_and_survives_a_restart() {
    let mut cluster = trio().await;
    cluster.until_writable().await;
    let range = cluster.lease(1).await.expect("writable").ranges[0].clone();
    cluster.write(range.container, range.pipeline, 1000);
    cluster.add("dn4").await;
    decommission(&cluster, "dn2", Start).await.expect("three others remain");
    cluster.restart().await;
    cluster
        .until("dn2 is decommissioned", async |cluster| {
            assert!(cluster.holders(range.container).len() >= 3);
            operational_state(cluster, "dn2").await == OperationalState::Decommissioned
        })
        .await;
    assert_eq!(cluster.holders(range.container), ["dn1", "dn3", "dn4"].into());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_administrator_can_end_safe_mode() {
    let mut cluster = Cluster::start(Config { safe_mode_datanodes: 4, ..quick() }).await;
    for name in ["dn1", "dn2", "dn3"] {
        cluster.add(name).await;
    }
    cluster
        .until("safe mode waits only for datanodes", async |cluster| {
            let safe_mode = cluster.scm().overview(cx(), ()).await.expect("answers").safe_mode;
            safe_mode.reasons == ["3 of 4 datanodes have reported"]
        })
        .await;
    assert_eq!(cluster.lease(1).await, Err(CallError::Rejected(LeaseRejected::SafeMode)));
    cluster.scm().leave_safe_mode(cx(), ()).await.expect("allowed");
    cluster.lease(1).await.expect("writable");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_is_finished_only_after_every_replica_has_acknowledged_it() {
    let mut cluster = trio().await;
    cluster.until_writable().await;
    let range = cluster.lease(3).await.expect("writable").ranges[0].clone();
    cluster.write(range.container, range.pipeline, 1000);
    cluster.datanodes.get_mut("dn2").expect("known").holds_back_deletions = true;
    let blocks = vec![BlockId { container: range.container, local: range.first }];
    cluster
        .scm()
        .delete_blocks(cx(), DeleteBlocks { blocks })
        .await
        .expect("the deletion is queued");
    cluster
        .until("every datanode got the command, and dn2 got it twice", async |cluster| {
            cluster.datanodes["dn2"].deletion_orders >= 2
                && cluster.datanodes.values().all(|d| d.deletion_orders > 0)
        })
        .await;
    assert_eq!(cluster.scm().overview(cx(), ()).await.expect("answers").blocks_to_delete, 1);

    cluster.restart().await;
    cluster.until_writable().await;
    assert_eq!(
        cluster.scm().overview(cx(), ()).await.expect("answers").blocks_to_delete,
        1,
        "it is durable"
    );
    cluster.datanodes.get_mut("dn2").expect("known").holds_back_deletions = false;
    cluster
        .until("the deletion is done", async |cluster| {
            cluster.scm().overview(cx(), ()).await.expect("answers").blocks_to_delete == 0
        })
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_container_is_deleted_with_its_replicas() {
    let mut cluster = trio().await;
    cluster.until_writable().await;
    let range = cluster.lease(1).await.expect("writable").ranges[0].clone();
    cluster.write(range.container, range.pipeline, 5 << 30);
    cluster
        .until("closed", async |cluster| {
            cluster.container(range.container).await.state == ContainerState::Closed
        })
        .await;
    let blocks = vec![BlockId { container: range.container, local: range.first }];
    cluster
        .scm()
        .delete_blocks(cx(), DeleteBlocks { blocks })
        .await
        .expect("the deletion is queued");
    cluster
        .until("no replica is left", async |cluster| cluster.holders(range.container).is_empty())
        .await;
    assert_eq!(cluster.container(range.container).await.state, ContainerState::Deleted);
}

#[tokio::test(flavor = "multi_thread")]
async fn heartbeats_are_accepted_only_from_the_process_that_registered() {
    let mut cluster = Cluster::start(quick()).await;
    cluster.add("dn1").await;
    cluster.beat().await;
    let mut impostor = cluster.datanodes["dn1"].clone();
    impostor.incarnation += 1000;
    let unknown = Err(CallError::Rejected(HeartbeatRejected::NotRegistered));
    assert_eq!(impostor.beat(cluster.scm()).await, unknown);
    impostor.id = DatanodeId(77);
    assert_eq!(impostor.beat(cluster.scm()).await, unknown);

    // After a restart, the datanode registers again with its id, and is asked for a full report.
    let id = cluster.datanodes["dn1"].id;
    let mut restarted =
        FakeDatanode::register(cluster.scm(), "dn1", Some(id)).await.expect("admitted");
    assert_eq!(restarted.id, id);
    restarted.must_report_in_full = false;
    let reply = restarted.beat(cluster.scm()).await.expect("heard");
    assert!(reply.orders.contains(&scm_api::Order::ReportInFull));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_id_and_endpoint_of_a_live_datanode_cannot_be_taken_over() {
    let mut cluster = Cluster::start(quick()).await;
    cluster.add("dn1").await;
    cluster.beat().await;
    let in_use = Err(CallError::Rejected(RegisterRejected::IdInUse));
    let id = Some(cluster.datanodes["dn1"].id);
    let copied = scm_api::RegisterDatanode {
        rpc_endpoint: types::Endpoint("elsewhere:1".into()),
        ..introduction("dn1", id)
    };
    assert_eq!(cluster.scm().register_datanode(cx(), copied.clone()).await, in_use);
    let same_place = scm_api::RegisterDatanode { name: "dn2".into(), ..introduction("dn1", None) };
    assert_eq!(cluster.scm().register_datanode(cx(), same_place).await, in_use);
    let foreign = introduction("dn9", Some(DatanodeId(55)));
    let unknown = Err(CallError::Rejected(RegisterRejected::UnknownId));
    assert_eq!(cluster.scm().register_datanode(cx(), foreign).await, unknown);

    let certified =
        CallContext { peer: Peer::Node { role: PeerRole::Datanode, name: "dn2".into() }, ..cx() };
    let refused = cluster.scm().register_datanode(certified.clone(), introduction("dn1", id)).await;
    assert!(matches!(refused, Err(CallError::NotApplied(NotApplied::Refused(_)))), "{refused:?}");
    let refused = cluster.scm().heartbeat(certified, cluster.datanodes["dn1"].heartbeat()).await;
    assert!(matches!(refused, Err(CallError::NotApplied(NotApplied::Refused(_)))), "{refused:?}");

    cluster.down.insert("dn1");
    cluster
        .until("dn1 is stale", async |cluster| {
            let datanodes = cluster.scm().datanodes(cx(), ()).await.expect("answers");
            datanodes[0].state != DatanodeState::Healthy
        })
        .await;
    cluster.scm().register_datanode(cx(), copied).await.expect("its disks have moved");
}

/// Checks that the datanode can verify a token that was signed with the current key. Returns the id
/// of the key.
async fn seals_a_token_that_opens(cluster: &Cluster) -> u32 {
    let now = Timestamp(0);
    let keys = cluster.scm().token_keys(cx(), ()).await.expect("answers");
    let key = keys.sealing().expect("there is always a signing key");
    let block = BlockId { container: types::ContainerId(1), local: 1 };
    let (target, expires) = (Target::Block(block), now + Millis(300_000));
    let token =
        BlockToken { target, access: Access::Read, max_length: 1, expires, caller: "om".into() };
    let opened = cluster.datanodes["dn1"].keys.open(&token.seal(key), now);
    assert_eq!(opened, Ok(token), "the datanode accepts tokens that the OM signs");
    key.id
}

async fn cluster_that_rotates_keys() -> Cluster {
    let token_keys = TokenKeySettings {
        rotate_after: Duration::from_secs(300),
        activate_after: Duration::from_secs(60),
        keep_for: Duration::from_secs(600),
    };
    let mut cluster = Cluster::start(Config { token_keys, ..quick() }).await;
    cluster.add("dn1").await;
    cluster.beat().await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn datanodes_know_a_token_key_before_the_om_seals_with_it() {
    let mut cluster = cluster_that_rotates_keys().await;
    let mut sealed_with = BTreeSet::new();
    let three = async |cluster: &mut Cluster| {
        sealed_with.insert(seals_a_token_that_opens(cluster).await);
        sealed_with.len() == 3
    };
    cluster.until("three keys have been used for signing", three).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clock_that_jumps_invalidates_no_token() {
    let mut cluster = cluster_that_rotates_keys().await;
    let right = cluster.clock.now();
    let mut sealed_with = BTreeSet::new();
    for hours in [49, 0, -49, 0, 25, 0] {
        cluster.clock.set(Timestamp(right.0.saturating_add_signed(hours * 3_600_000)));
        // Run for two simulated minutes. A key becomes active after one minute.
        for _ in 0..240 {
            cluster.beat().await;
            sealed_with.insert(seals_a_token_that_opens(&cluster).await);
        }
        // Wait in real time, because the SCM's background services do not use the simulated clock.
        tokio::time::sleep(Duration::from_millis(60)).await;
    }
    assert!(sealed_with.len() > 1, "keys were rotated in the meantime");
}

#[tokio::test(flavor = "multi_thread")]
async fn any_member_signs_certificates_with_the_authority_in_the_rows() {
    let entropy = SeededEntropy::new(9);
    let token = JoinToken::generate(&entropy);
    let now = Timestamp(1_790_000_000_000);
    let genesis = Arc::new(ClusterCa::generate(ClusterId::from_u128(42), now).expect("made"));
    let parts =
        AuthorityParts { join_tokens: vec![token.clone()], genesis: Some(Arc::clone(&genesis)) };
    let mut cluster = Cluster::with_authority(quick(), Some(parts)).await;
    cluster.until("initialized", async |cluster| cluster.scm().cluster_id().is_some()).await;
    assert_eq!(cluster.scm().cluster_id(), Some(genesis.cluster()));
    assert_eq!(cluster.scm().join_tokens().await.len(), 1);

    // After the restart, the SCM loads the certificate authority from its tables.
    cluster.restart().await;
    let request = KeyRequest::generate().expect("made");
    let name = NodeName::parse("dn1").expect("legal");
    let issued =
        cluster.scm().sign(PeerRole::Datanode, &name, request.csr()).await.expect("signed");
    let identity = request.accept(&issued).expect("the certificate matches the request");
    assert_eq!(identity.node().cluster, genesis.cluster());
    let renewed =
        cluster.scm().renew(identity.node(), KeyRequest::generate().expect("made").csr()).await;
    assert!(renewed.is_ok());
    let garbage = cluster.scm().sign(PeerRole::Datanode, &name, b"not a request").await;
    assert!(matches!(garbage, Err(Refused::No(_))), "{garbage:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_leader_only_roles_is_answered() {
    let temporary = tempfile::tempdir().expect("a folder");
    let clock = Arc::new(ManualClock::at(Timestamp(1_790_000_000_000)));
    let (member, _) =
        Member::start(temporary.path(), MemberId(1), Arc::new(NoPeers), quick(), clock, None).await;
    let not_leader = CallError::NotApplied(NotApplied::NotLeader(None));
    assert_eq!(member.scm.overview(cx(), ()).await.expect_err("no leader"), not_leader);
    let refused =
        crate::harness::lease(&*member.scm, Replication::Three, 1).await.expect_err("no leader");
    assert_eq!(refused, CallError::NotApplied(NotApplied::NotLeader(None)));
    let roles = member.scm.roles(cx(), ()).await.expect("always answers");
    assert_ne!(roles.role, RaftRole::Leader);
    member.stop().await;
}
