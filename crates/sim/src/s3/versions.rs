//! Versions and delete markers of one key. A request that is applied twice leaves an extra version,
//! so this workload also checks exactly-once execution. While versioning is suspended, each write
//! replaces the version `null`.

use async_trait::async_trait;
use bytes::Bytes;

use super::client::content;
use super::{Client, Presence, Workload};
use crate::counters::count;
use crate::os;

const KEY: &str = "/versioned/key";
const NULL: &str = "null";

#[derive(Default)]
pub(super) struct Versions {
    /// Acknowledged versions, oldest first.
    known: Vec<Version>,
    /// Number of requests that may have added a version.
    unknown: usize,
}

struct Version {
    id: String,
    /// `None` for a delete marker.
    body: Option<Bytes>,
    presence: Presence,
}

#[async_trait]
impl Workload for Versions {
    async fn step(&mut self, client: &Client) -> Result<(), String> {
        match os::below(20) {
            0 => return client.set_versioning("Suspended").await,
            1..4 => return client.set_versioning("Enabled").await,
            _ => {}
        }
        // One step in four deletes a version.
        let chosen = os::below(4 * self.known.len() as u64) as usize;
        if let Some(version) = self.known.get_mut(chosen)
            && version.presence != Presence::Deleted
            && version.id != NULL
        {
            version.presence = Presence::Unknown;
            client.call("DELETE", &format!("{KEY}?versionId={}", version.id)).await?;
            version.presence = Presence::Deleted;
            return Ok(());
        }
        let body = (os::below(3) > 0).then(|| content(os::random(), 500));
        let answer = match &body {
            Some(body) => client.put(KEY, body.clone()).await,
            None => client.call("DELETE", KEY).await,
        };
        self.unknown += usize::from(answer.is_err());
        let mut id = answer?.header("x-amz-version-id");
        // The response to a PUT does not name the version `null`.
        if id.is_empty() || id == NULL {
            id = NULL.to_owned();
            self.known.retain(|version| version.id != NULL);
        }
        self.known.push(Version { id, body, presence: Presence::Present });
        Ok(())
    }

    async fn verify(&self, client: &Client) -> Result<(), String> {
        let listed = client.call("GET", "/versioned?versions=").await?.elements("VersionId");
        let nulls = listed.iter().filter(|id| *id == NULL).count();
        client.expect(nulls <= 1, || format!("a key has {nulls} versions `null`"));
        let mut positions = Vec::new();
        for Version { id, body, presence } in self.known.iter().rev() {
            // A write with an unknown outcome may have replaced this version.
            if id == NULL && self.unknown > 0 {
                continue;
            }
            let position = listed.iter().position(|listed| listed == id);
            client.expect(presence.allows(position.is_some()), || {
                format!("version {id} should be {presence:?}")
            });
            positions.extend(position);
            if *presence == Presence::Present && body.is_some() {
                let found = client.get(&format!("{KEY}?versionId={id}")).await?;
                client.expect(found == *body, || format!("version {id} has wrong content"));
            }
            count("CheckedVersion");
        }
        client.expect(positions.is_sorted_by(|a, b| a < b), || {
            format!("versions are out of order: {listed:?}")
        });
        client.expect(listed.len() <= positions.len() + self.unknown + nulls, || {
            format!("there are more versions than requests: {listed:?}")
        });
        Ok(())
    }
}
