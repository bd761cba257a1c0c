//! Objects as registers, with `If-Match` and `If-None-Match`. Their history must be linearizable.

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::future::join_all;
use md5::{Digest, Md5};

use super::client::content;
use super::{Client, Workload};
use crate::checkers::linearizable::{Action, Value};
use crate::counters::count;
use crate::os;
use crate::workload::{self, Outcome, Store};

/// Number of keys that [`Registers`] uses.
const KEYS: u64 = 2;
/// First key that [`CreateOnce`] uses.
const CREATED: u64 = 100;

fn body(value: u64) -> Bytes {
    [&value.to_le_bytes(), &content(value, value as usize % 2000)[..]].concat().into()
}

#[async_trait]
impl Store for Client {
    async fn read(&self, key: u64) -> Outcome {
        let Ok(found) = self.get(&format!("/plain/register-{key}")).await else {
            return Outcome::Failed;
        };
        let value =
            found.as_ref().and_then(|found| Some(u64::from_le_bytes(*found.first_chunk()?)));
        self.expect(found == value.map(body), || format!("register {key} has wrong content"));
        Outcome::Done(Action::Read(value))
    }

    async fn write(&self, key: u64, expected: Option<Value>, value: Value) -> Outcome {
        let etag =
            expected.flatten().map(|old| format!("\"{}\"", hex::encode(Md5::digest(body(old)))));
        let condition = expected
            .map(|_| etag.as_deref().map_or(("if-none-match", "*"), |etag| ("if-match", etag)));
        let (method, body) = value.map_or(("DELETE", Bytes::new()), |value| ("PUT", body(value)));
        let answer =
            self.send(method, &format!("/plain/register-{key}"), condition.as_slice(), body).await;
        match (answer.map(|response| response.status), expected) {
            (Ok(200..300), _) => Outcome::Done(Action::Write { expected, value }),
            (Ok(_), Some(expected)) => Outcome::Done(Action::Rejected { expected }),
            (Ok(_), None) => Outcome::Failed,
            (Err(_), _) => Outcome::Unknown(Action::Write { expected, value }),
        }
    }
}

/// Reads a register, and adds the read to the history.
pub(super) async fn read(client: &Client, key: u64) -> Result<Value, String> {
    let (began, outcome) = (os::now(), client.read(key).await);
    client.history.add(0, key, began, outcome);
    match outcome {
        Outcome::Done(Action::Read(value)) => Ok(value),
        _ => Err(format!("cannot read register {key}")),
    }
}

/// Replaces the expected value of a register, and adds the write to the history.
pub(super) async fn swap(client: &Client, key: u64, expected: Value, value: u64) -> Outcome {
    let (began, outcome) = (os::now(), client.write(key, Some(expected), Some(value)).await);
    client.history.add(0, key, began, outcome);
    outcome
}

/// One of several clients that read, write and delete the same keys.
pub(super) struct Registers {
    number: usize,
    known: [Value; KEYS as usize],
}

impl Registers {
    pub(super) fn new(number: usize) -> Self {
        Self { number, known: Default::default() }
    }
}

#[async_trait]
impl Workload for Registers {
    async fn step(&mut self, client: &Client) -> Result<(), String> {
        let key = os::below(KEYS);
        workload::step(client, &client.history, self.number, key, &mut self.known[key as usize])
            .await;
        Ok(())
    }

    async fn verify(&self, client: &Client) -> Result<(), String> {
        for key in 0..KEYS {
            read(client, key).await?;
        }
        Ok(())
    }
}

/// Clients that use the same register at the same moment. Operations at random times would rarely
/// overlap.
pub(super) struct Burst;

#[async_trait]
impl Workload for Burst {
    async fn step(&mut self, client: &Client) -> Result<(), String> {
        let key = os::below(KEYS);
        let latest = read(client, key).await?;
        let step = async |number| {
            let mut known = latest;
            workload::step(client, &client.history, number, key, &mut known).await;
        };
        join_all((10..15).map(step)).await;
        Ok(())
    }

    /// [`Registers`] verifies the same keys.
    async fn verify(&self, _: &Client) -> Result<(), String> {
        Ok(())
    }
}

/// Clients that race to create the same key. A linearizable history has at most one winner.
#[derive(Default)]
pub(super) struct CreateOnce {
    races: u64,
}

#[async_trait]
impl Workload for CreateOnce {
    async fn step(&mut self, client: &Client) -> Result<(), String> {
        let key = CREATED + self.races;
        self.races += 1;
        join_all((0..3).map(|_| swap(client, key, None, os::random() >> 16))).await;
        Ok(())
    }

    async fn verify(&self, client: &Client) -> Result<(), String> {
        for key in CREATED..CREATED + self.races {
            if read(client, key).await?.is_some() {
                count("CheckedCreation");
            }
        }
        Ok(())
    }
}
