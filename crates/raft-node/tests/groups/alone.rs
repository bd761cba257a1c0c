//! Single-member group tests on a real disk.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use raft_node::{
    BootstrapError, HostConfig, NoPeers, OpenError, ProposeError, RaftHost, RaftTransport,
    TableMachine, TableOptions,
};
use runtime::Shutdown;
use types::{GroupId, LogIndex, MemberId};

use crate::support::{GROUP, Member, Words, copy_as_after_a_crash, endpoint, quick, request, soon};

fn nobody() -> Arc<dyn RaftTransport> {
    Arc::new(NoPeers)
}

async fn alone(dir: &Path) -> Member {
    let member = Member::start(quick(dir), 1, nobody()).await;
    if !member.group.is_initialized() {
        let members = BTreeMap::from([(MemberId(1), endpoint(1))]);
        member.group.bootstrap(members).await.expect("an empty group");
    }
    member
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_writes_are_visible_at_once_and_after_a_restart() {
    let dir = tempfile::tempdir().expect("a folder");
    let member = alone(dir.path()).await;
    member.set("colour", "red").await;
    assert_eq!(member.word("colour").as_deref(), Some("red"), "at once");
    member.stop().await;

    let started = Instant::now();
    let member = alone(dir.path()).await;
    member.group.read_barrier(soon()).await.expect("leads again");
    assert!(
        started.elapsed() < Duration::from_millis(300),
        "a single member must not wait for an election timeout: {:?}",
        started.elapsed()
    );
    assert_eq!(member.word("colour").as_deref(), Some("red"));
    member.set("colour", "blue").await;
    assert_eq!(member.word("colour").as_deref(), Some("blue"));
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_crash_without_a_flush_the_log_is_replayed() {
    let (dir, copy) =
        (tempfile::tempdir().expect("a folder"), tempfile::tempdir().expect("a folder"));
    let mut config = quick(dir.path());
    config.compaction.flush_every = Duration::from_secs(3600);
    let member = Member::start(config, 1, nobody()).await;
    member
        .group
        .bootstrap(BTreeMap::from([(MemberId(1), endpoint(1))]))
        .await
        .expect("an empty group");
    for number in 0..200 {
        member.group.propose(request(number), b"hit+".to_vec(), soon()).await.expect("written");
        member.set("last", &number.to_string()).await;
    }
    assert_eq!(member.group.status().durable, LogIndex(0), "nothing has been flushed yet");
    copy_as_after_a_crash(dir.path(), copy.path());
    member.stop().await;

    let mut config = quick(copy.path());
    config.compaction.flush_every = Duration::from_secs(3600);
    let again = Member::start(config, 1, nobody()).await;
    again.group.read_barrier(soon()).await.expect("leads again");
    let status = again.group.status();
    assert_eq!(
        (status.durable, status.snapshot),
        (LogIndex(0), LogIndex(0)),
        "replayed entries are only in memory, so the log must keep them"
    );
    assert_eq!((again.count("hit"), again.word("last").as_deref()), (200, Some("199")));
    let answer =
        again.group.propose(request(7), b"hit+".to_vec(), soon()).await.expect("answered").answer;
    assert_eq!(
        (answer.as_ref(), again.count("hit")),
        (&[8][..], 200),
        "a retry gets the first result even after a crash"
    );
    again.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_is_bootstrapped_once() {
    let dir = tempfile::tempdir().expect("a folder");
    let member = Member::start(quick(dir.path()), 1, nobody()).await;
    assert!(!member.group.is_initialized());
    let others = BTreeMap::from([(MemberId(2), endpoint(2))]);
    assert_eq!(member.group.bootstrap(others).await, Err(BootstrapError::NotAMember));
    let members = BTreeMap::from([(MemberId(1), endpoint(1))]);
    assert_eq!(member.group.bootstrap(members.clone()).await, Ok(()));
    assert_eq!(
        member.group.bootstrap(members.clone()).await,
        Err(BootstrapError::AlreadyInitialized)
    );
    member.stop().await;
    let member = Member::start(quick(dir.path()), 1, nobody()).await;
    assert!(member.group.is_initialized());
    assert_eq!(member.group.bootstrap(members).await, Err(BootstrapError::AlreadyInitialized));
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn log_and_state_that_do_not_belong_together_are_refused() {
    let dir = tempfile::tempdir().expect("a folder");
    let member = alone(dir.path()).await;
    member.set("colour", "red").await;
    member.stop().await;

    let rows = dir.path().join("rows.redb");
    let start = async |id: u64| {
        let shutdown = Shutdown::default();
        let host = RaftHost::open(quick(dir.path()), nobody(), shutdown.clone())
            .await
            .expect("the log opens");
        let machine =
            TableMachine::open(&rows, Words, TableOptions::default()).expect("the tables open");
        let started = host.start_group(GROUP, MemberId(id), machine).await;
        shutdown.start();
        assert!(shutdown.drained(Duration::from_secs(10)).await);
        started.map(drop)
    };
    assert!(matches!(start(2).await, Err(OpenError::Mismatch { .. })), "another member's log");
    start(1).await.expect("its own log");
    for entry in std::fs::read_dir(dir.path()).expect("a folder") {
        let path = entry.expect("an entry").path();
        if path.extension().is_some_and(|extension| extension == "seg") || path.ends_with("synced")
        {
            std::fs::remove_file(path).expect("removes");
        }
    }
    assert!(
        matches!(start(1).await, Err(OpenError::Mismatch { .. })),
        "a member that lost its votes must not start"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_state_older_than_the_log_is_refused() {
    let dir = tempfile::tempdir().expect("a folder");
    let member = alone(dir.path()).await;
    for number in 0..50 {
        member.set("n", &number.to_string()).await;
    }
    member.group.compact().await.expect("compacts");
    member.until("purged", |member| member.group.status().purged > LogIndex(20)).await;
    member.stop().await;
    std::fs::remove_file(dir.path().join("rows.redb")).expect("removes");

    let shutdown = Shutdown::default();
    let host =
        RaftHost::open(quick(dir.path()), nobody(), shutdown.clone()).await.expect("the log opens");
    let machine = TableMachine::open(&dir.path().join("rows.redb"), Words, TableOptions::default())
        .expect("opens");
    let started = host.start_group(GROUP, MemberId(1), machine).await;
    assert!(matches!(started, Err(OpenError::Mismatch { .. })), "{started:?}");
    shutdown.start();
    assert!(shutdown.drained(Duration::from_secs(10)).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_whose_log_was_cut_off_continues_in_a_later_term() {
    let (dir, cut) =
        (tempfile::tempdir().expect("a folder"), tempfile::tempdir().expect("a folder"));
    let member = alone(dir.path()).await;
    member.set("colour", "red").await;
    member.stop().await;
    copy_as_after_a_crash(dir.path(), cut.path());
    for colour in ["green", "blue"] {
        let member = alone(dir.path()).await;
        member.set("colour", colour).await;
        member.stop().await;
    }
    // The state contains entries from later terms than the log.
    std::fs::copy(dir.path().join("rows.redb"), cut.path().join("rows.redb")).expect("copies");
    for (before, colour) in [("blue", "black"), ("black", "white")] {
        let member = alone(cut.path()).await;
        member.group.read_barrier(soon()).await.expect("leads");
        assert_eq!(member.word("colour").as_deref(), Some(before));
        member.set("colour", colour).await;
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_entries_are_kept_for_followers_that_do_not_exist() {
    let dir = tempfile::tempdir().expect("a folder");
    let member = alone(dir.path()).await;
    let value = "v".repeat(200 << 10);
    for _ in 0..100 {
        member.set("n", &value).await;
    }
    member.until("purged", |member| member.group.status().purged > LogIndex(50)).await;
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_on_disk_are_listed_until_they_are_removed() {
    let dir = tempfile::tempdir().expect("a folder");
    let member = alone(dir.path()).await;
    let second =
        TableMachine::open(&dir.path().join("second.redb"), Words, TableOptions::default())
            .expect("opens");
    let other = member.host.start_group(GroupId(9), MemberId(4), second).await.expect("starts");
    other.bootstrap(BTreeMap::from([(MemberId(4), endpoint(1))])).await.expect("an empty group");
    other.propose(None, b"a=b".to_vec(), soon()).await.expect("written");
    assert_eq!(member.host.groups_on_disk(), [GROUP, GroupId(9)]);
    assert_eq!(member.host.member_on_disk(GroupId(9)), Some(MemberId(4)));
    member.host.remove_group(GroupId(9)).await.expect("removed");
    assert!(matches!(
        other.propose(None, b"a=c".to_vec(), soon()).await,
        Err(ProposeError::Stopped(_))
    ));
    assert_eq!(member.host.groups_on_disk(), [GROUP]);
    member.stop().await;
    let member = alone(dir.path()).await;
    assert_eq!(member.host.groups_on_disk(), [GROUP]);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unawaited_command_precedes_later_proposals() {
    let dir = tempfile::tempdir().expect("a folder");
    let member = alone(dir.path()).await;
    member.group.read_barrier(soon()).await.expect("leads");
    for number in 0..50 {
        member.group.propose_unawaited(format!("step={number}").into_bytes()).expect("queued");
        let proposed =
            member.group.propose(None, b"mark=1".to_vec(), soon()).await.expect("written");
        assert_eq!(member.word("step"), Some(number.to_string()), "at {}", proposed.index);
    }
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_member_accepts_unawaited_commands_long_after_its_election() {
    let dir = tempfile::tempdir().expect("a folder");
    let member = alone(dir.path()).await;
    member.group.read_barrier(soon()).await.expect("leads");
    // Run for longer than a leader lease. This leader has no followers that could renew its lease.
    let until = Instant::now() + quick(dir.path()).timings.election.end * 2;
    while Instant::now() < until {
        member.group.propose_unawaited(b"step=1".to_vec()).expect("queued");
        member.set("mark", "1").await;
    }
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn refused_proposals_report_that_nothing_happened() {
    let dir = tempfile::tempdir().expect("a folder");
    let member = alone(dir.path()).await;
    let large = vec![b'='; (256 << 10) + 1];
    assert!(matches!(
        member.group.propose(None, large, soon()).await,
        Err(ProposeError::TooLarge { .. })
    ));
    let late = Instant::now() - Duration::from_millis(1);
    assert_eq!(member.group.propose(None, b"a=b".to_vec(), late).await, Err(ProposeError::TooLate));
    assert_eq!(member.word("a"), None);
    member.shutdown.start();
    assert!(member.shutdown.drained(Duration::from_secs(10)).await);
    assert!(matches!(
        member.group.propose(None, b"a=b".to_vec(), soon()).await,
        Err(ProposeError::Stopped(_))
    ));
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_proposals_share_syncs() {
    let dir = tempfile::tempdir().expect("a folder");
    let member = alone(dir.path()).await;
    member.group.read_barrier(soon()).await.expect("leads");
    let before = member.host.wal_syncs();
    let proposers: Vec<_> = (0..64)
        .map(|proposer| {
            let group = member.group.clone();
            tokio::spawn(async move {
                for number in 0..20 {
                    let command = format!("p{proposer}={number}").into_bytes();
                    group.propose(None, command, soon()).await.expect("written");
                }
            })
        })
        .collect();
    for proposer in proposers {
        proposer.await.expect("ends");
    }
    let syncs = member.host.wal_syncs() - before;
    assert!(syncs * 4 < 64 * 20, "{syncs} syncs for {} proposals", 64 * 20);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fault_of_the_state_machine_is_reported_to_the_process() {
    let dir = tempfile::tempdir().expect("a folder");
    let member = alone(dir.path()).await;
    let outcome = member.group.propose(None, b"no such command".to_vec(), soon()).await;
    assert!(matches!(outcome, Err(ProposeError::Unknown(_))), "{outcome:?}");
    let why = tokio::time::timeout(Duration::from_secs(10), member.host.failed())
        .await
        .expect("reported");
    assert!(why.contains("neither set nor count"), "{why}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_that_breaks_an_invariant_is_reported_until_it_is_corrected() {
    let dir = tempfile::tempdir().expect("a folder");
    let member = alone(dir.path()).await;
    for colour in ["red", "green", "blue", "black", "white"] {
        member.set(colour, "right").await;
    }
    member.set("sky", "wrong").await;
    member.group.compact().await.expect("takes a snapshot");
    member
        .until("the problem to be reported", |member| {
            member.group.status().problem.is_some_and(|what| what.contains("sky is wrong"))
        })
        .await;
    assert!(member.group.is_caught_up(), "the member continues");
    member.set("sky", "blue").await;
    member.group.compact().await.expect("takes a snapshot");
    member.until("the problem to clear", |member| member.group.status().problem.is_none()).await;
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_are_checked_after_a_start_without_a_snapshot() {
    let dir = tempfile::tempdir().expect("a folder");
    let member = alone(dir.path()).await;
    member.set("sky", "wrong").await;
    member.stop().await;
    let config = HostConfig { first_check: Duration::from_millis(500), ..quick(dir.path()) };
    let member = Member::start(config, 1, nobody()).await;
    member
        .until("the problem to be reported", |member| {
            member.group.status().problem.is_some_and(|what| what.contains("sky is wrong"))
        })
        .await;
    member.stop().await;
}
