//! A bucket with a quota. Concurrent writes never exceed the quota, and failed ones do not use it
//! up.

use async_trait::async_trait;
use futures_util::future::join_all;

use super::{Client, Workload};
use crate::counters::count;
use crate::os;

pub(crate) struct Quota;

impl Quota {
    pub(crate) const BUCKET: &str = "limited";
    pub(crate) const MAX_OBJECTS: u64 = 2;
}

fn target(key: impl std::fmt::Display) -> String {
    format!("/{}/{key}", Quota::BUCKET)
}

/// Lists the bucket, which must be within its quota.
async fn list(client: &Client) -> Result<Vec<String>, String> {
    let keys = client.call("GET", &target("")).await?.elements("Key");
    client.expect(keys.len() as u64 <= Quota::MAX_OBJECTS, || {
        format!("a bucket exceeds its quota: {keys:?}")
    });
    Ok(keys)
}

#[async_trait]
impl Workload for Quota {
    async fn step(&mut self, client: &Client) -> Result<(), String> {
        let write = async |_| client.call("PUT", &target(os::below(8))).await;
        join_all((0..Self::MAX_OBJECTS).map(write)).await;
        let Some(key) = list(client).await?.pop() else { return Ok(()) };
        client.call("DELETE", &target(key)).await.map(drop)
    }

    /// Empties the bucket and fills it again. Exactly the quota must be available.
    async fn verify(&self, client: &Client) -> Result<(), String> {
        for key in list(client).await? {
            client.call("DELETE", &target(key)).await?;
        }
        for key in 0..Self::MAX_OBJECTS {
            client.call("PUT", &target(key)).await?;
        }
        match client.call("PUT", &target("surplus")).await {
            Err(why) if why.contains("QuotaExceeded") => count("CheckedQuota"),
            Err(why) => return Err(why),
            Ok(_) => client.expect(false, || "a write beyond the quota succeeded".to_owned()),
        }
        Ok(())
    }
}
