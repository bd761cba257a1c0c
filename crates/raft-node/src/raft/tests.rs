//! Tests a member's responses to individual messages.

use std::time::Duration;

use bytes::Bytes;
use minicbor::{Decode, Encode};
use rpc::{CallContext, PeerRole, Reply};
use runtime::Shutdown;
use tables::{StorageFault, WriteTables};
use tempfile::TempDir;
use types::{Endpoint, GroupId, LogIndex, MemberId, RequestId};

use super::wire::{self, Address, Append, Appended, Ballot, StreamPosition, Voted};
use crate::wal::StoredVote;
use crate::{Core, HostConfig, LocalNetwork, LogPosition, RaftHost, TableMachine, TableOptions};

struct Nothing;

impl Core for Nothing {
    fn apply(
        &self,
        _: LogIndex,
        _: &[u8],
        _: &mut dyn WriteTables,
    ) -> Result<Vec<u8>, StorageFault> {
        Ok(Vec::new())
    }
}

const GROUP: GroupId = GroupId(3);

async fn start(dir: &TempDir) -> (RaftHost, Shutdown) {
    let mut config = HostConfig::new(dir.path(), PeerRole::Om);
    config.timings.election = Duration::from_millis(500)..Duration::from_millis(600);
    let transport = LocalNetwork::default().transport(Endpoint("one:1".to_owned()), PeerRole::Om);
    let shutdown = Shutdown::default();
    let host = RaftHost::open(config, transport, shutdown.clone()).await.expect("opens");
    let machine =
        TableMachine::open(&dir.path().join("rows.redb"), Nothing, TableOptions::default())
            .expect("opens");
    host.start_group(GROUP, MemberId(1), machine).await.expect("starts");
    (host, shutdown)
}

const TO: Address = Address { group: GROUP, member: 1 };

async fn ask<A: for<'b> Decode<'b, ()>>(
    host: &RaftHost,
    method: u8,
    question: &impl Encode<()>,
) -> A {
    let cx = CallContext::local(RequestId::from_u128(1), Duration::from_secs(5));
    match host.service().handle(method, cx, tables::encode(question).into()).await.expect("answers")
    {
        Reply::Done(answer) => minicbor::decode(&answer).expect("decodes"),
        other => panic!("{other:?}"),
    }
}

/// Returns whether the member votes for a candidate whose log is longer than its own.
async fn granted(host: &RaftHost, method: u8, term: u64, transfer: bool) -> bool {
    let vote = StoredVote { term, leader: 2, committed: false };
    ask::<Voted>(host, method, &Ballot { to: TO, vote, last: Some(at(1000)), transfer })
        .await
        .granted
}

fn at(index: u64) -> LogPosition {
    LogPosition { term: 1, leader: 2, index }
}

async fn stop(host: RaftHost, shutdown: Shutdown) {
    shutdown.start();
    assert!(shutdown.drained(Duration::from_secs(20)).await);
    drop(host);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_member_does_not_vote_until_a_forgotten_lease_has_expired() {
    let dir = TempDir::new().expect("a folder");
    let (host, shutdown) = start(&dir).await;
    assert!(granted(&host, wire::VOTE, 1, false).await, "no lease was granted yet");
    stop(host, shutdown).await;

    let (host, _shutdown) = start(&dir).await;
    assert!(!granted(&host, wire::PRE_VOTE, 2, false).await);
    assert!(!granted(&host, wire::VOTE, 2, false).await);
    assert!(granted(&host, wire::VOTE, 2, true).await, "the leader itself transfers leadership");
    let mut term = 3;
    while !granted(&host, wire::VOTE, term, false).await {
        assert!(term < 1000, "the member never votes again");
        term += 1;
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    assert!(term > 3, "the member voted too early");
}

/// The leader knows that this member has synced entries up to 9. The first message that reveals
/// their loss may be a heartbeat or an append with entries. Leaders running earlier releases report
/// the last acknowledged entry only in heartbeats.
#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_lost_synced_entries_does_not_vote_until_they_are_restored() {
    let stream = |number| Some(StreamPosition { stream: 7, number });
    for (position, acknowledged) in [(stream(0), Some(at(9))), (None, Some(at(9))), (None, None)] {
        let dir = TempDir::new().expect("a folder");
        let (host, shutdown) = start(&dir).await;
        let vote = StoredVote { term: 1, leader: 2, committed: true };
        let nothing = Append {
            to: TO,
            vote,
            previous: Some(at(9)),
            committed: Some(at(9)),
            entries: &[],
            position,
            reads_by_lease: Some(false),
            acknowledged,
        };
        assert!(matches!(ask(&host, wire::APPEND, &nothing).await, Appended::Conflict));
        assert!(!granted(&host, wire::VOTE, 2, true).await, "{position:?}");
        assert!(!granted(&host, wire::PRE_VOTE, 2, true).await);
        stop(host, shutdown).await;

        let (host, shutdown) = start(&dir).await;
        assert!(!granted(&host, wire::VOTE, 2, true).await, "after a restart");
        let entries: Vec<_> = (0..10).map(|index| (at(index), Bytes::from_static(&[0]))).collect();
        let some = Append {
            previous: None,
            entries: &wire::pack(&entries[..9]),
            position: stream(0),
            ..nothing
        };
        assert!(matches!(ask(&host, wire::APPEND, &some).await, Appended::Success));
        assert!(!granted(&host, wire::VOTE, 2, true).await, "one entry is still missing");
        let last = Append {
            previous: Some(at(8)),
            entries: &wire::pack(&entries[9..]),
            position: stream(1),
            ..some
        };
        assert!(matches!(ask(&host, wire::APPEND, &last).await, Appended::Success));
        assert!(granted(&host, wire::VOTE, 2, true).await, "all entries are restored");
        stop(host, shutdown).await;
        let (host, shutdown) = start(&dir).await;
        assert!(granted(&host, wire::VOTE, 3, true).await);
        stop(host, shutdown).await;
    }
}
