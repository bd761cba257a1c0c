//! Question: how much more does each operation cost than the same request to a bare HTTP server?
//!
//! Estimate, in CPU seconds per 1,000 requests: HEAD 0.1 (HTTP 0.05, signature 0.02, lookup 0.03).
//! GET adds the read of an inline row, 0.01. PUT adds two digests and a Raft entry with data, 0.15.
//! DELETE writes a small entry, and adds half of that. A page of 1,000 keys takes 4 µs per key.
//! For large objects, the digests dominate a write (5 s per GiB), and the copies a read (0.3 s).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use clap::ValueEnum;
use http::Method;

use crate::client::{Ask, Client, Payload, Target, encoded};
use crate::drive::{Load, Outcome, Repeat};
use crate::error::BenchError;
use crate::multipart;

pub(crate) const PAGE_KEYS: u64 = 1000;
pub(crate) const SMALL_CLIENTS: usize = 32;
pub(crate) const LARGE_CLIENTS: usize = 8;
/// Number of objects of 1 MiB to read. Together they do not fit in a CPU's cache.
const MEDIUM_OBJECTS: u64 = 64;

/// Row of the report. The small operations come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Operation {
    Put,
    Get,
    Head,
    Delete,
    List,
    #[value(name = "put-1m")]
    Put1m,
    #[value(name = "get-1m")]
    Get1m,
    Multipart,
    #[value(name = "get-256m")]
    Get256m,
}

use Operation::{Delete, Get, Get1m, Get256m, Head, List, Multipart, Put, Put1m};

impl Operation {
    pub(crate) const ALL: &[Self] =
        &[Put, Get, Head, Delete, List, Put1m, Get1m, Multipart, Get256m];
    pub(crate) const IN_CLUSTER: &[Self] = &[Put, Get, Put1m, Get1m];

    pub(crate) fn label(self) -> &'static str {
        match self {
            Put => "PUT 4 KiB",
            Get => "GET 4 KiB",
            Head => "HEAD",
            Delete => "DELETE",
            List => "LIST 1,000 keys",
            Put1m => "PUT 1 MiB",
            Get1m => "GET 1 MiB",
            Multipart => "multipart 256 MiB",
            Get256m => "GET 256 MiB",
        }
    }

    pub(crate) fn object_size(self) -> u64 {
        match self {
            Put | Get | Head | Delete | List => 4096,
            Put1m | Get1m => 1 << 20,
            Multipart | Get256m => multipart::OBJECT_SIZE,
        }
    }

    pub(crate) fn is_small(self) -> bool {
        self.object_size() < 1 << 20
    }

    fn clients(self) -> usize {
        match self {
            // One upload at a time, which opens its own connections for the parts.
            Multipart => 1,
            _ if self.is_small() => SMALL_CLIENTS,
            _ => LARGE_CLIENTS,
        }
    }
}

/// Objects in one server's bucket.
///
/// Reads choose from a fixed set, which is the same for all servers. Each write creates a new
/// object outside this set, and DELETE removes the small ones among them.
#[derive(Debug)]
pub(crate) struct Workload {
    target: Arc<Target>,
    small_objects: u64,
    /// Write operations whose fixed set exists.
    populated: BTreeSet<Operation>,
    /// Number of requests so far, for each operation.
    sent: [u64; Operation::ALL.len()],
}

impl Workload {
    pub(crate) fn new(target: Arc<Target>, small_objects: u64) -> Self {
        Self { target, small_objects, populated: BTreeSet::new(), sent: Default::default() }
    }

    /// Writes the objects that a round needs. The fixed set also warms up the server.
    pub(crate) async fn prepare(
        &mut self,
        operation: Operation,
        duration: Duration,
    ) -> Result<(), BenchError> {
        let write = match operation {
            Put | Get | Head | Delete | List => Put,
            Put1m | Get1m => Put1m,
            Get256m => Multipart,
            Multipart => return Ok(()),
        };
        if self.populated.insert(write) {
            let requests = self.requests(write, "fixed");
            Load::counted(write.clients(), requests.objects).drive(&self.target, requests).await?;
        }
        if operation == Delete && self.sent[Delete as usize] == self.sent[Put as usize] {
            self.run(Put, duration).await?;
        }
        Ok(())
    }

    /// Runs one round. A round of DELETE ends early if no objects are left.
    pub(crate) async fn run(
        &mut self,
        operation: Operation,
        duration: Duration,
    ) -> Result<Outcome, BenchError> {
        let set = match operation {
            Put | Delete | Put1m | Multipart => "new",
            Get | Head | List | Get1m | Get256m => "fixed",
        };
        let end = if operation == Delete { self.sent[Put as usize] } else { u64::MAX };
        let numbers = self.sent[operation as usize]..end;
        let load = Load { clients: operation.clients(), numbers, duration };
        let outcome = load.drive(&self.target, self.requests(operation, set)).await?;
        self.sent[operation as usize] += outcome.requests();
        Ok(outcome)
    }

    fn requests(&self, operation: Operation, set: &str) -> Requests {
        let size = operation.object_size();
        let objects = match operation {
            Put | Get | Head | Delete | List => self.small_objects,
            Put1m | Get1m => MEDIUM_OBJECTS,
            Multipart | Get256m => 1,
        };
        let payload = Payload::noise(if matches!(operation, Put | Put1m) { size } else { 0 });
        // The bare server takes the size from the key.
        Requests { operation, prefix: format!("{size}/{set}/"), objects, payload }
    }
}

/// Requests of one round.
struct Requests {
    operation: Operation,
    prefix: String,
    /// Number of objects in the fixed set.
    objects: u64,
    payload: Payload,
}

impl Repeat for Requests {
    async fn send(&self, client: &mut Client, number: u64) -> Result<(), BenchError> {
        // Consecutive reads go to keys that are far apart, so that read-ahead does not help.
        let scattered = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let index = match self.operation {
            Put | Put1m | Delete | Multipart => number,
            Get | Get1m | Get256m | Head => scattered % self.objects,
            List => scattered % (self.objects - PAGE_KEYS + 1),
        };
        let path = client.target().path(&format!("{}{index:08}", self.prefix));
        let (method, expected) = match self.operation {
            Put | Put1m => (Method::PUT, 0),
            Get | Get1m | Get256m => (Method::GET, self.operation.object_size()),
            Head => (Method::HEAD, 0),
            Delete => (Method::DELETE, 0),
            List => return self.list(client, number, index).await,
            Multipart => return multipart::upload(client, &path, LARGE_CLIENTS).await,
        };
        let ask = Ask { method, path, query: String::new(), payload: self.payload.clone() };
        match client.send(&ask).await?.body_bytes {
            length if length == expected => Ok(()),
            length => Err(BenchError::Unexpected(format!(
                "{} {} returned {length} bytes, expected {expected}",
                ask.method, ask.path
            ))),
        }
    }
}

impl Requests {
    /// Lists the page that starts with the object `first`.
    async fn list(&self, client: &mut Client, number: u64, first: u64) -> Result<(), BenchError> {
        let prefix = encoded(&self.prefix);
        let mut query = format!("list-type=2&max-keys={PAGE_KEYS}&prefix={prefix}");
        if let Some(previous) = first.checked_sub(1) {
            query += &format!("&start-after={prefix}{previous:08}");
        }
        let ask = Ask { query, ..Ask::new(Method::GET, format!("/{}", client.target().bucket)) };
        // Counting the keys of every page would take CPU time away from the server.
        if !number.is_multiple_of(100) {
            return client.send(&ask).await.map(drop);
        }
        match String::from_utf8_lossy(&client.fetch(&ask).await?).matches("<Key>").count() as u64 {
            PAGE_KEYS => Ok(()),
            keys => {
                Err(BenchError::Unexpected(format!("a page has {keys} keys, expected {PAGE_KEYS}")))
            }
        }
    }
}
