use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::TryStreamExt;
use types::{DatanodeId, RequestId};

use super::Piece;
use crate::fake::{Behavior, Fake, content, location};
use crate::{BlockClient, ClientConfig};

const SIZE: usize = 100_000;

fn stored() -> Fake {
    let fake = Fake::led_by(1);
    fake.state().committed = Some(content(SIZE).to_vec());
    fake
}

fn piece(offset: u64, length: u64) -> Piece {
    Piece { location: location(3), offset, length }
}

async fn read(fake: &Fake, pieces: Vec<Piece>) -> Result<Vec<u8>, String> {
    let stream = fake
        .client()
        .read(pieces, RequestId::from_u128(1))
        .await
        .map_err(|error| error.to_string())?;
    let bytes: Vec<Bytes> = stream.try_collect().await.map_err(|error| error.to_string())?;
    Ok(bytes.concat())
}

#[tokio::test]
async fn pieces_are_returned_in_order_and_each_byte_once() {
    let fake = stored();
    let pieces = vec![piece(10, 50_000), piece(0, 0), piece(90_000, 10_000), piece(0, 1)];
    let whole = content(SIZE);
    let expected = [&whole[10..50_010], &whole[90_000..], &whole[..1]].concat();
    assert_eq!(read(&fake, pieces).await, Ok(expected));
    assert_eq!(read(&fake, vec![]).await, Ok(vec![]));
}

#[tokio::test]
async fn a_replica_that_fails_anywhere_is_replaced_at_the_exact_byte() {
    let ways = [
        Behavior::Away,
        Behavior::Stuck,
        Behavior::BreaksAfter(0),
        Behavior::BreaksAfter(33_333),
        Behavior::SilentAfter(0),
        Behavior::SilentAfter(77_777),
        Behavior::ShortBy(1),
    ];
    for first in ways {
        for second in ways {
            let fake = stored();
            fake.set(1, first).set(2, second);
            assert_eq!(
                read(&fake, vec![piece(0, SIZE as u64)]).await,
                Ok(content(SIZE).to_vec()),
                "{first:?} {second:?}"
            );
        }
    }
}

#[tokio::test]
async fn the_stream_ends_with_an_error_if_no_replica_has_the_bytes() {
    let fake = stored();
    for datanode in 1..=3 {
        fake.set(datanode, Behavior::DamagedAt(10_000));
    }
    let mut stream = fake
        .client()
        .read(vec![piece(0, SIZE as u64)], RequestId::from_u128(1))
        .await
        .expect("the read starts");
    let mut got = 0;
    let error = loop {
        match stream.try_next().await {
            Ok(Some(bytes)) => got += bytes.len(),
            Ok(None) => panic!("a truncated read ended without an error"),
            Err(error) => break error,
        }
    };
    assert!(got < SIZE && error.to_string().contains("block-1-2"), "{got} {error}");
}

#[tokio::test]
async fn replicas_that_are_damaged_in_different_places_provide_the_block_together() {
    let fake = stored();
    for datanode in 1..=3 {
        fake.set(datanode, Behavior::DamagedAt(50_000 - datanode * 10_000));
    }
    assert_eq!(read(&fake, vec![piece(0, SIZE as u64)]).await, Ok(content(SIZE).to_vec()));
}

#[tokio::test]
async fn a_block_that_cannot_be_opened_is_an_error_before_any_byte() {
    let fake = stored();
    for datanode in 1..=3 {
        fake.set(datanode, Behavior::Away);
    }
    assert!(fake.client().read(vec![piece(0, 10)], RequestId::from_u128(1)).await.is_err());
    let mut nowhere = piece(0, 10);
    nowhere.location.replicas.clear();
    assert!(fake.client().read(vec![nowhere], RequestId::from_u128(1)).await.is_err());
}

#[tokio::test]
async fn a_replica_that_failed_is_asked_last_the_next_time() {
    let fake = stored();
    fake.set(1, Behavior::Away);
    let client = fake.client();
    for _ in 0..3 {
        let stream = client.read(vec![piece(0, 10)], RequestId::from_u128(1)).await;
        drop(stream.expect("another replica has the block"));
    }
    let asked: Vec<u64> = fake.state().calls.iter().map(|(datanode, _)| datanode.0).collect();
    assert_eq!(asked, [1, 2, 2, 2]);
}

/// Reads a block that has three replicas, and returns the replicas that were asked, in order. The
/// first replica has this `behavior`. If `answers_others` is set, it responds to other readers in
/// the meantime.
async fn asked_if_first(behavior: Behavior, answers_others: bool) -> Vec<u64> {
    let fake = stored();
    fake.set(1, behavior);
    let config =
        ClientConfig { read_silence: Duration::from_millis(100), ..ClientConfig::default() };
    let limit = config.read_stall / 2;
    let client = BlockClient::new(Arc::new(fake.clone()), config);
    if answers_others {
        let client = client.clone();
        tokio::spawn(async move {
            for _ in 0..200 {
                client.hints.record_answer(DatanodeId(1));
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        });
    }
    let began = Instant::now();
    let stream =
        client.read(vec![piece(0, SIZE as u64)], RequestId::from_u128(1)).await.expect("opens");
    let bytes: Vec<Bytes> = stream.try_collect().await.expect("reads");
    assert_eq!(bytes.concat(), content(SIZE));
    assert!(began.elapsed() < limit, "{:?}", began.elapsed());
    fake.state().calls.iter().map(|(datanode, _)| datanode.0).collect()
}

#[tokio::test]
async fn the_reader_leaves_a_dead_replica_soon_and_waits_for_a_slow_one() {
    assert_eq!(asked_if_first(Behavior::Stuck, false).await, [1, 2]);
    assert_eq!(asked_if_first(Behavior::SilentAfter(33_333), false).await, [1, 2]);
    assert_eq!(asked_if_first(Behavior::Slow(Duration::from_millis(500)), false).await, [1, 2]);
    assert_eq!(
        asked_if_first(Behavior::Slow(Duration::from_millis(500)), true).await,
        [1],
        "it responds to other readers"
    );
}
