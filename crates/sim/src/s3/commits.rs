//! Commits to a table, as in Apache Iceberg: each writer stores a file that names its parent, and
//! then swaps a pointer. The pointer also contains a counter, which each commit increments.

use std::collections::BTreeSet;

use async_trait::async_trait;
use futures_util::future::join_all;

use super::registers::{read, swap};
use super::{Client, Workload};
use crate::checkers::linearizable::Action;
use crate::counters::count;
use crate::os;
use crate::workload::Outcome;

/// Register that points to the last commit.
const POINTER: u64 = 50;
/// Number of random bits in the id of a commit. The higher bits are the counter.
const RANDOM_BITS: u32 = 32;

#[derive(Default)]
pub(super) struct Commits {
    acknowledged: BTreeSet<u64>,
    unknown: BTreeSet<u64>,
}

async fn commit(client: &Client) -> Result<(u64, Outcome), String> {
    let pointer = read(client, POINTER).await?;
    let parent = pointer.unwrap_or(0);
    let id = (((parent >> RANDOM_BITS) + 1) << RANDOM_BITS) | os::below(1 << RANDOM_BITS);
    client.put(&format!("/plain/commit-{id}"), parent.to_le_bytes().to_vec().into()).await?;
    Ok((id, swap(client, POINTER, pointer, id).await))
}

#[async_trait]
impl Workload for Commits {
    async fn step(&mut self, client: &Client) -> Result<(), String> {
        for (id, outcome) in join_all([commit(client), commit(client)]).await.into_iter().flatten()
        {
            match outcome {
                Outcome::Done(Action::Write { .. }) => self.acknowledged.insert(id),
                Outcome::Unknown(_) => self.unknown.insert(id),
                _ => continue,
            };
        }
        Ok(())
    }

    async fn verify(&self, client: &Client) -> Result<(), String> {
        let mut id = read(client, POINTER).await?.unwrap_or(0);
        let (counter, mut chain) = (id >> RANDOM_BITS, BTreeSet::new());
        while id != 0 && chain.insert(id) {
            let file = client.get(&format!("/plain/commit-{id}")).await?;
            client.expect(file.is_some(), || format!("the file of commit {id} is lost"));
            id = file.and_then(|file| file.first_chunk().copied()).map_or(0, u64::from_le_bytes);
            count("CheckedCommit");
        }
        client.expect(counter == chain.len() as u64, || {
            format!("the counter is {counter} after {} commits", chain.len())
        });
        let (lost, extra) =
            (&self.acknowledged - &chain, &(&chain - &self.acknowledged) - &self.unknown);
        client.expect(lost.is_empty(), || format!("commits are lost: {lost:?}"));
        client.expect(extra.is_empty(), || format!("refused commits took effect: {extra:?}"));
        Ok(())
    }
}
