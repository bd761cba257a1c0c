//! A growing set of keys. A listing contains each key that was acknowledged before it began, in
//! order and exactly once, and no key that was never written.

use std::collections::BTreeSet;

use async_trait::async_trait;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{Client, Workload};
use crate::counters::count;
use crate::os;

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

#[derive(Default)]
pub(super) struct Listing {
    attempted: BTreeSet<String>,
    acknowledged: BTreeSet<String>,
}

#[async_trait]
impl Workload for Listing {
    async fn step(&mut self, client: &Client) -> Result<(), String> {
        let key = format!("set/{}/{}", os::below(3), os::random());
        let target = format!("/plain/{key}");
        self.attempted.insert(key.clone());
        let list = async { if os::below(3) == 0 { self.verify(client).await } else { Ok(()) } };
        let (put, listed) = tokio::join!(client.call("PUT", &target), list);
        put?;
        self.acknowledged.insert(key);
        listed
    }

    async fn verify(&self, client: &Client) -> Result<(), String> {
        let (mut keys, mut after) = (Vec::new(), String::new());
        loop {
            let page = client
                .call("GET", &format!("/plain?{after}list-type=2&max-keys=7&prefix=set"))
                .await?;
            keys.extend(page.elements("Key"));
            let Some(token) = page.elements("NextContinuationToken").pop() else { break };
            after = format!("continuation-token={}&", utf8_percent_encode(&token, RESERVED));
        }
        client.expect(keys.is_sorted_by(|a, b| a < b), || {
            format!("a listing is out of order: {keys:?}")
        });
        let keys = BTreeSet::from_iter(keys);
        let (lost, extra) = (&self.acknowledged - &keys, &keys - &self.attempted);
        client.expect(lost.is_empty(), || format!("a listing lacks {lost:?}"));
        client.expect(extra.is_empty(), || format!("a listing has unknown keys: {extra:?}"));
        count("CheckedListing");
        Ok(())
    }
}
