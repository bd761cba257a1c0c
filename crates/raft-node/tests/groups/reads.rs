//! Tests that reads stay linearizable across leader failures and changes.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use raft_node::{RaftTransport, Timings};
use rpc::{CallContext, CallFault, MethodId, NotApplied, Reply, Service};
use types::{Endpoint, MemberId};

use crate::support::{Cluster, Member, endpoint, soon};

/// Method number of the request that asks whether a member still accepts the leader.
const HELD_VOTE: u8 = 9;

async fn lead(cluster: &Cluster, id: u64) -> &Member {
    loop {
        let leader = cluster.leader().await;
        if leader.group.me() == MemberId(id) {
            return leader;
        }
        // The member may have lost leadership again. The next round finds the new leader.
        let _ = leader.group.transfer_leadership(MemberId(id), soon()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_has_just_lost_its_followers_answers_no_reads() {
    let cluster = Cluster::start(&[1, 2, 3]).await;
    let leader = cluster.leader().await;
    leader.set("a", "1").await;
    cluster.network.isolate(&leader.endpoint);
    let read = leader.group.read_barrier(Instant::now() + Duration::from_millis(100)).await;
    assert!(
        read.is_err(),
        "without a majority, only a lease would allow this read, and leases are disabled"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_restarts_at_once_returns_everything_it_acknowledged() {
    let mut cluster = Cluster::start_with(&[1, 2, 3], |config, transport| {
        // Without flushes, only the log is left after a crash.
        config.compaction.flush_every = Duration::from_secs(3600);
        // With lease reads, the followers do not elect another member before the restarted leader
        // is back. This test can therefore detect a leader that continues in its old term.
        config.lease_reads = true;
        transport
    })
    .await;
    for round in 0..3 {
        let leader = cluster.leader().await;
        let id = leader.group.me().0;
        for number in 0..20 {
            leader.set("last", &format!("{round}.{number}")).await;
        }
        cluster.kill(id).await;
        cluster.restart(id).await;
        let until = Instant::now() + Duration::from_secs(2);
        let mut answered = 0;
        while Instant::now() < until {
            for member in cluster.members.values() {
                if member
                    .group
                    .read_barrier(Instant::now() + Duration::from_millis(20))
                    .await
                    .is_ok()
                {
                    assert_eq!(
                        member.word("last"),
                        Some(format!("{round}.19")),
                        "read from {}",
                        member.group.me()
                    );
                    answered += 1;
                }
            }
        }
        assert!(answered > 0, "no leader was elected");
    }
}

/// Counts the `HELD_VOTE` calls to other members.
struct Counting(Arc<dyn RaftTransport>, &'static AtomicUsize);

#[async_trait]
impl RaftTransport for Counting {
    async fn call(
        &self,
        to: (MemberId, &Endpoint),
        method: MethodId,
        cx: CallContext,
        body: Bytes,
    ) -> Result<Reply, CallFault> {
        self.1.fetch_add(usize::from(method.method == HELD_VOTE), Ordering::Relaxed);
        self.0.call(to, method, cx, body).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_that_wait_at_the_same_time_share_their_messages() {
    static QUESTIONS: AtomicUsize = AtomicUsize::new(0);
    let cluster =
        Cluster::start_with(&[1, 2, 3], |_, transport| Arc::new(Counting(transport, &QUESTIONS)))
            .await;
    let leader = cluster.leader().await;
    let before = QUESTIONS.load(Ordering::Relaxed);
    let readers: Vec<_> = (0..100)
        .map(|_| {
            let group = leader.group.clone();
            tokio::spawn(async move {
                for _ in 0..10 {
                    group.read_barrier(soon()).await.expect("leads");
                }
            })
        })
        .collect();
    for reader in readers {
        reader.await.expect("ends");
    }
    let questions = QUESTIONS.load(Ordering::Relaxed) - before;
    assert!((2..400).contains(&questions), "{questions} messages for 1000 reads");
}

/// Once armed, delivers the next non-empty append to each follower and delays its response. Drops
/// all other messages.
struct LateAnswers {
    transport: Arc<dyn RaftTransport>,
    script: &'static Mutex<Script>,
}

struct Script {
    is_armed: bool,
    received: Vec<(MemberId, Instant)>,
}

#[async_trait]
impl RaftTransport for LateAnswers {
    async fn call(
        &self,
        to: (MemberId, &Endpoint),
        method: MethodId,
        cx: CallContext,
        body: Bytes,
    ) -> Result<Reply, CallFault> {
        let late = {
            let mut script = self.script.lock();
            match script.is_armed {
                false => None,
                true if body.len() > 5000
                    && script.received.iter().all(|(member, _)| *member != to.0) =>
                {
                    script.received.push((to.0, Instant::now()));
                    Some(Duration::from_millis(950 + 50 * script.received.len() as u64))
                }
                true => {
                    return Err(CallFault::NotApplied(NotApplied::Unreachable("lost".to_owned())));
                }
            }
        };
        let answer = self.transport.call(to, method, cx, body).await;
        if let Some(late) = late {
            tokio::time::sleep(late).await;
        }
        answer
    }
}

/// Both followers respond late to the same entry. The first response commits it, so the leader
/// sends the new commit position to the other follower. That message is lost. Just after that, the
/// other follower's late response arrives. The leader must not mistake it for a response to the
/// lost message and extend its lease.
#[tokio::test(flavor = "multi_thread")]
async fn a_lease_counts_from_messages_that_were_answered() {
    static SCRIPT: Mutex<Script> = Mutex::new(Script { is_armed: false, received: Vec::new() });
    const ELECTION: Duration = Duration::from_millis(600);
    let cluster = Cluster::start_with(&[1, 2, 3], |config, transport| {
        config.timings =
            Timings { heartbeat: Duration::from_millis(100), election: ELECTION..ELECTION * 2 };
        config.lease_reads = true;
        if config.dir.ends_with("1") {
            Arc::new(LateAnswers { transport, script: &SCRIPT })
        } else {
            transport
        }
    })
    .await;
    let leader = lead(&cluster, 1).await;
    leader.set("a", "1").await;

    SCRIPT.lock().is_armed = true;
    let group = leader.group.clone();
    let large = format!("b={}", "x".repeat(10_000)).into_bytes();
    let write = tokio::spawn(async move { group.propose(None, large, soon()).await });
    let (began, mut last_read) = (Instant::now(), None);
    while began.elapsed() < Duration::from_millis(1700) {
        let asked = Instant::now();
        if leader.group.read_barrier(asked + Duration::from_millis(5)).await.is_ok() {
            last_read = Some(asked);
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    write.abort();
    let received = SCRIPT.lock().received.clone();
    assert_eq!(received.len(), 2, "both followers got the entry");
    let last_message = received.iter().map(|(_, at)| *at).max().expect("two");
    let last_read = last_read.expect("the lease held for a while");
    let beyond = last_read.saturating_duration_since(last_message);
    assert!(
        beyond < ELECTION * 2 / 3,
        "a read was answered {beyond:?} after the last message that a follower got"
    );
}

/// Process that runs an older version, which does not support the `HELD_VOTE` call.
struct Older(Arc<dyn Service>);

#[async_trait]
impl Service for Older {
    fn id(&self) -> u8 {
        self.0.id()
    }

    async fn handle(
        &self,
        method: u8,
        cx: CallContext,
        request: Bytes,
    ) -> Result<Reply, CallFault> {
        match method {
            HELD_VOTE => {
                Err(CallFault::NotApplied(NotApplied::Refused("raft has no method 9".to_owned())))
            }
            _ => self.0.handle(method, cx, request).await,
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_answers_reads_among_members_of_an_older_version() {
    let cluster = Cluster::start(&[1, 2, 3]).await;
    let leader = lead(&cluster, 1).await;
    for id in [2, 3] {
        cluster.network.attach(endpoint(id), Arc::new(Older(cluster.members[&id].host.service())));
    }
    leader.group.read_barrier(soon()).await.expect("leads");
    cluster.network.isolate(&leader.endpoint);
    let read = leader.group.read_barrier(Instant::now() + Duration::from_millis(100)).await;
    assert!(read.is_err(), "nobody answered");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_voter_replays_its_log_before_it_serves_reads() {
    let mut cluster = Cluster::start_with(&[1], |config, transport| {
        config.compaction.flush_every = Duration::from_secs(3600);
        transport
    })
    .await;
    for round in 0..3 {
        for number in 0..20 {
            cluster.leader().await.set("last", &format!("{round}.{number}")).await;
        }
        cluster.kill(1).await;
        cluster.restart(1).await;
        let (member, deadline) = (&cluster.members[&1], soon());
        while member.group.read_barrier(deadline).await.is_err() {
            assert!(Instant::now() < deadline, "the member serves no reads");
        }
        assert_eq!(member.word("last"), Some(format!("{round}.19")));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_reads_without_a_round_only_while_it_is_the_only_voter() {
    let mut cluster = Cluster::start(&[1]).await;
    let group = cluster.leader().await.group.clone();
    group.read_barrier(soon()).await.expect("the only voter can read");
    let immediate = futures_util::FutureExt::now_or_never(group.read_barrier(soon()));
    assert!(matches!(immediate, Some(Ok(()))), "the second read waited");

    let other = group.allocate_member_id(soon()).await.expect("an id");
    cluster.restart(other.0).await;
    group.add_learner(other, endpoint(other.0), soon()).await.expect("added");
    group.promote(other, soon()).await.expect("promoted");
    cluster.stop(other.0).await;
    let read = group.read_barrier(Instant::now() + Duration::from_millis(300)).await;
    assert!(read.is_err(), "one of two voters served a read");
}
