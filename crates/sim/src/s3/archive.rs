//! Objects that an earlier release has written. They must be intact after an upgrade.

use async_trait::async_trait;
use bytes::Bytes;
use datanode_api::MAX_INLINE_BLOCK;

use super::{Client, Workload};
use crate::counters::count;

const LENGTHS: [usize; 4] = [0, 1, 4097, MAX_INLINE_BLOCK + 1];

pub(crate) struct Archive;

/// Returns content that is the same in each run. It is mostly zeros, which take no space in the
/// saved disks.
fn content(length: usize) -> Bytes {
    (0..length).map(|at| if at % 1024 == 0 { (at / 1024 + length) as u8 } else { 0 }).collect()
}

impl Archive {
    pub(crate) async fn write(client: &Client) -> Result<(), String> {
        client.call("PUT", "/archive").await?;
        for length in LENGTHS {
            client.put(&format!("/archive/object-{length}"), content(length)).await?;
        }
        let source = [("x-amz-copy-source", "/archive/object-4097")];
        client.send("PUT", "/archive/copy", &source, Bytes::new()).await?.success()?;
        client.put("/archive/deleted", content(100)).await?;
        client.call("DELETE", "/archive/deleted").await.map(drop)
    }
}

#[async_trait]
impl Workload for Archive {
    async fn step(&mut self, client: &Client) -> Result<(), String> {
        self.verify(client).await
    }

    async fn verify(&self, client: &Client) -> Result<(), String> {
        let objects = LENGTHS.map(|length| (format!("object-{length}"), Some(length)));
        let others = [("copy".to_owned(), Some(4097)), ("deleted".to_owned(), None)];
        for (key, length) in objects.into_iter().chain(others) {
            let found = client.get(&format!("/archive/{key}")).await?;
            client.expect(found == length.map(content), || format!("the upgrade changed {key}"));
        }
        count("CheckedUpgrade");
        Ok(())
    }
}
