//! Workloads of S3 clients. Each one checks responses while faults occur, and verifies its objects
//! afterwards. A write without a clear response may take effect at any later time, or never.

mod archive;
mod client;
mod commits;
mod listing;
mod multipart;
mod objects;
mod quota;
mod registers;
pub(crate) mod script;
mod versions;

use std::sync::Arc;
use std::time::Duration;

pub(crate) use archive::Archive;
use async_trait::async_trait;
pub(crate) use client::{ACCESS_KEY, Client, SECRET_KEY};
pub(crate) use quota::Quota;
use runtime::Shutdown;
use tokio::task::JoinSet;

use crate::os;

/// Both methods report violations to the client. Their errors only mean that a request has failed.
#[async_trait]
pub(crate) trait Workload: Send + Sync {
    async fn step(&mut self, client: &Client) -> Result<(), String>;
    async fn verify(&self, client: &Client) -> Result<(), String>;
}

/// Running workloads.
pub(crate) struct Workloads(JoinSet<Box<dyn Workload>>);

impl Workloads {
    /// Starts all workloads, each at a pace that the seed chooses. They run until `stop` starts.
    pub(crate) fn start(client: &Arc<Client>, archive: Option<Archive>, stop: &Shutdown) -> Self {
        let all: [(Box<dyn Workload>, u64); 10] = [
            (Box::new(registers::Registers::new(0)), 1),
            (Box::new(registers::Registers::new(1)), 1),
            (Box::new(registers::Burst), 5),
            (Box::<objects::Objects>::default(), 1),
            (Box::<listing::Listing>::default(), 2),
            (Box::<versions::Versions>::default(), 3),
            (Box::<registers::CreateOnce>::default(), 8),
            (Box::<multipart::Multipart>::default(), 8),
            (Box::<commits::Commits>::default(), 8),
            (Box::new(Quota), 12),
        ];
        let mut tasks = JoinSet::new();
        let archive = archive.map(|archive| (Box::new(archive) as Box<dyn Workload>, 20));
        for (mut workload, slowness) in all.into_iter().chain(archive) {
            let (client, stop) = (Arc::clone(client), stop.clone());
            let max_pause = slowness * (300 + os::below(1000));
            tasks.spawn(async move {
                while !stop.has_started() {
                    if client.is_connected()
                        && let Err(why) = workload.step(&client).await
                    {
                        tracing::debug!(why, "a request failed");
                    }
                    let pause = Duration::from_millis(os::below(max_pause));
                    let _ = tokio::time::timeout(pause, stop.started()).await;
                }
                workload
            });
        }
        Self(tasks)
    }

    pub(crate) async fn finish(self) -> Vec<Box<dyn Workload>> {
        self.0.join_all().await
    }
}

/// Knowledge of a client about an object that is written once and deleted at most once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Presence {
    Present,
    Deleted,
    Unknown,
}

impl Presence {
    fn allows(self, exists: bool) -> bool {
        self == Self::Unknown || exists == (self == Self::Present)
    }
}
