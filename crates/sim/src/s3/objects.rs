//! Objects with sizes around each internal limit. They are read whole and in ranges, copied (which
//! shares their blocks), and deleted.

use async_trait::async_trait;
use bytes::Bytes;
use datanode_api::{CHUNK_BYTES, MAX_INLINE_BLOCK};

use super::client::content;
use super::{Client, Presence, Workload};
use crate::counters::count;
use crate::os;
use crate::roles::node::BLOCK_SIZE;

const LIMITS: [usize; 6] = [1, 4096, CHUNK_BYTES, MAX_INLINE_BLOCK, BLOCK_SIZE, BLOCK_SIZE + 4096];

#[derive(Default)]
pub(super) struct Objects(Vec<(Bytes, Presence)>);

fn target(number: usize) -> String {
    format!("/plain/object-{number}")
}

impl Objects {
    async fn check(&self, client: &Client, number: usize) -> Result<(), String> {
        let ((body, presence), target) = (&self.0[number], target(number));
        let found = client.get(&target).await?;
        let exists = found.is_some();
        client.expect(presence.allows(exists), || format!("{target} should be {presence:?}"));
        client.expect(found.is_none_or(|found| found == body), || {
            format!("{target} has wrong content")
        });
        if *presence == Presence::Present && !body.is_empty() {
            let last = os::below(body.len() as u64) as usize;
            let first = os::below(last as u64 + 1) as usize;
            let range = format!("bytes={first}-{last}");
            let part = client.send("GET", &target, &[("range", &range)], Bytes::new()).await?;
            client.expect(part.body == body[first..=last], || {
                format!("{target} has wrong content in {range}")
            });
            count("CheckedObject");
        }
        Ok(())
    }
}

#[async_trait]
impl Workload for Objects {
    async fn step(&mut self, client: &Client) -> Result<(), String> {
        let (new, old) = (self.0.len(), os::below(self.0.len() as u64) as usize);
        match (os::below(8), self.0.get(old).cloned()) {
            (0, Some(_)) => self.check(client, old).await?,
            (1 | 2, Some((_, Presence::Present))) => {
                self.0[old].1 = Presence::Unknown;
                client.call("DELETE", &target(old)).await?;
                self.0[old].1 = Presence::Deleted;
            }
            (3, Some((body, Presence::Present))) => {
                self.0.push((body, Presence::Unknown));
                let source = [("x-amz-copy-source", &*target(old))];
                client.send("PUT", &target(new), &source, Bytes::new()).await?.success()?;
                self.0[new].1 = Presence::Present;
            }
            _ => {
                let limit = LIMITS[os::below(LIMITS.len() as u64) as usize];
                let body = content(os::random(), limit - 1 + os::below(3) as usize);
                self.0.push((body.clone(), Presence::Unknown));
                client.put(&target(new), body).await?;
                self.0[new].1 = Presence::Present;
            }
        }
        Ok(())
    }

    async fn verify(&self, client: &Client) -> Result<(), String> {
        for number in 0..self.0.len() {
            self.check(client, number).await?;
        }
        Ok(())
    }
}
