//! Leader failover tests: how quickly a failed leader is replaced, and by which member.

use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use bytes::Bytes;
use raft_node::{HostConfig, RaftTransport, Timings};
use rpc::{CallContext, CallFault, MethodId, NotApplied, Reply};
use types::{Endpoint, LogIndex, MemberId};

use crate::support::{Cluster, Member, soon};

/// Election timeout, long enough that a test fails if an election has to wait for it.
const ELECTION: std::ops::Range<Duration> = Duration::from_secs(1)..Duration::from_secs(20);

fn use_long_timeouts(config: &mut HostConfig) {
    config.timings = Timings { heartbeat: Duration::from_millis(100), election: ELECTION };
    config.compaction.flush_every = Duration::from_secs(3600);
}

async fn start_with_long_timeouts(ids: &[u64]) -> Cluster {
    Cluster::start_with(ids, |config, transport| {
        use_long_timeouts(config);
        transport
    })
    .await
}

/// Silently drops undeliverable messages, like a lossy network.
struct Dropping(Arc<dyn RaftTransport>);

#[async_trait]
impl RaftTransport for Dropping {
    async fn call(
        &self,
        to: (MemberId, &Endpoint),
        method: MethodId,
        cx: CallContext,
        body: Bytes,
    ) -> Result<Reply, CallFault> {
        match self.0.call(to, method, cx, body).await {
            Err(CallFault::NotApplied(NotApplied::Unreachable(_)) | CallFault::Unknown(_)) => {
                std::future::pending().await
            }
            answer => answer,
        }
    }

    async fn disconnected(&self, endpoint: &Endpoint) {
        self.0.disconnected(endpoint).await;
    }
}

/// Returns the first member other than `old` that accepts a write, and how long that took.
async fn successor(cluster: &Cluster, old: MemberId) -> (&Member, Duration) {
    let began = Instant::now();
    let deadline = soon();
    loop {
        for member in cluster
            .members
            .values()
            .filter(|member| member.group.me() != old && member.group.is_leader())
        {
            let soon = Instant::now() + Duration::from_secs(1);
            if member.group.propose(None, b"successor=1".to_vec(), soon).await.is_ok() {
                return (member, began.elapsed());
            }
        }
        assert!(Instant::now() < deadline, "no new leader");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_process_died_is_replaced_at_once() {
    let mut cluster = start_with_long_timeouts(&[1, 2, 3]).await;
    for _ in 0..3 {
        let old = cluster.leader().await.group.me();
        cluster.leader().await.set("a", "1").await;
        cluster.kill(old.0).await;
        let (_, took) = successor(&cluster, old).await;
        assert!(took < ELECTION.start, "{took:?}");
        cluster.restart(old.0).await;
        // A restarted member does not vote until the minimum election timeout has passed.
        tokio::time::sleep(ELECTION.start).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silent_leader_is_replaced_before_the_followers_promise_expires() {
    let cluster = Cluster::start_with(&[1, 2, 3], |config, transport| {
        use_long_timeouts(config);
        Arc::new(Dropping(transport))
    })
    .await;
    let old = cluster.leader().await;
    old.set("a", "1").await;
    cluster.network.isolate(&old.endpoint);
    let (new, took) = successor(&cluster, old.group.me()).await;
    // This covers three missed heartbeats, the wait for the old leader's response (half of the
    // minimum election timeout), and the election.
    assert!(took > ELECTION.start / 2 && took < ELECTION.start * 3 / 2, "{took:?}");
    cluster.network.heal();
    old.until("follows", |old| {
        old.group.leader().is_some_and(|(leader, _)| leader == new.group.me())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silent_leader_with_a_read_lease_is_replaced_after_the_election_timeout() {
    let cluster = Cluster::start_with(&[1, 2, 3], |config, transport| {
        config.lease_reads = true;
        Arc::new(Dropping(transport))
    })
    .await;
    for _ in 0..2 {
        let old = cluster.leader().await;
        old.set("a", "1").await;
        // Without writes, only heartbeats keep the followers from an election.
        let term = old.group.status().term;
        tokio::time::sleep(Duration::from_secs(2)).await;
        assert_eq!(old.group.status().term, term);
        cluster.network.isolate(&old.endpoint);
        successor(&cluster, old.group.me()).await;
        cluster.network.heal();
        old.until("follows", |old| !old.group.is_leader()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_alone_cannot_reach_the_leader_does_not_replace_it() {
    let cluster = start_with_long_timeouts(&[1, 2, 3]).await;
    let leader = cluster.leader().await;
    let term = leader.group.status().term;
    let alone = cluster.follower().await;
    cluster.network.cut(&leader.endpoint, &alone.endpoint);
    let until = Instant::now() + ELECTION.start * 3;
    while Instant::now() < until {
        leader.set("a", "1").await;
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    assert_eq!((leader.group.status().term, leader.group.is_leader()), (term, true));
    assert!(alone.group.status().problem.is_none(), "a short lag is not a problem");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_stops_hands_its_leadership_over_first() {
    let cluster = start_with_long_timeouts(&[1, 2, 3]).await;
    let old = cluster.leader().await;
    old.set("a", "1").await;
    let began = Instant::now();
    old.host.hand_over(Duration::from_secs(5)).await;
    let (new, _) = successor(&cluster, old.group.me()).await;
    assert!(began.elapsed() < ELECTION.start, "{:?}", began.elapsed());
    assert_eq!(new.word("a").as_deref(), Some("1"));
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_is_not_handed_to_a_member_that_is_gone() {
    let mut cluster = start_with_long_timeouts(&[1, 2, 3]).await;
    let leader = cluster.leader().await.group.me();
    let gone = cluster.follower().await.group.me();
    cluster.leader().await.set("a", "1").await;
    cluster.kill(gone.0).await;
    tokio::time::sleep(ELECTION.start).await;
    let successor = cluster.members[&leader.0].group.successor();
    assert!(successor.is_some_and(|member| member != gone && member != leader), "{successor:?}");
}

/// Overwrites the last used page of a member's log with zeros, and deletes the sync marker, which
/// would reveal the loss. A real log can look like this if a power failure lost both, or after
/// `trioxide repair wal`.
fn lose_last_page(cluster: &Cluster, id: u64) {
    const PAGE: usize = 4096;
    std::fs::remove_file(cluster.folder(id).join("synced")).expect("removes");
    let segments = std::fs::read_dir(cluster.folder(id))
        .expect("a folder")
        .map(|entry| entry.expect("an entry").path());
    let last = segments
        .filter(|path| path.extension().is_some_and(|extension| extension == "seg"))
        .max()
        .expect("a segment");
    let bytes = std::fs::read(&last).expect("reads");
    let used =
        bytes.chunks(PAGE).rposition(|page| page.iter().any(|byte| *byte != 0)).expect("entries");
    let file = std::fs::File::options().write(true).open(&last).expect("opens");
    file.write_all_at(&[0; PAGE], (used * PAGE) as u64).expect("writes");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_lost_synced_entries_gets_them_again_and_then_votes() {
    let mut cluster = start_with_long_timeouts(&[1, 2, 3]).await;
    let damaged = cluster.follower().await.group.me().0;
    for number in 0..100 {
        cluster.leader().await.set("last", &format!("{number} {}", "x".repeat(100))).await;
    }
    let last = cluster.leader().await.group.status().last_log;
    cluster.members[&damaged]
        .until("caught up", |member| member.group.status().last_log == last)
        .await;
    cluster.kill(damaged).await;
    lose_last_page(&cluster, damaged);
    cluster.restart(damaged).await;
    let member = &cluster.members[&damaged];
    assert!(
        member.group.status().last_log < LogIndex(last.0 - 10),
        "entries must be missing: {:?}",
        member.group.status()
    );
    member
        .until("caught up again", |member| {
            member.group.status().applied >= last && member.group.is_caught_up()
        })
        .await;

    // With another member down, the member that lost entries is needed for a quorum.
    let leader = cluster.leader().await.group.me().0;
    let other = [1, 2, 3].into_iter().find(|id| *id != leader && *id != damaged).expect("three");
    cluster.kill(other).await;
    cluster.leader().await.set("last", "needs both").await;
    let member = &cluster.members[&damaged];
    member.until("has it", |member| member.word("last").as_deref() == Some("needs both")).await;
}
