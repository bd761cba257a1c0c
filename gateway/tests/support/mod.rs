//! A gateway with an in-memory OM and datanode, on a real socket ([`World`]) or without one
//! ([`gateway`]).

#![allow(dead_code, reason = "each test file uses a part of it")]

pub mod blocks;
pub mod client;
pub mod om;
pub mod sealing;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use gateway::{AuditSink, Config, Gateway};
use runtime::{ManualClock, SeededEntropy, Shutdown};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use types::Timestamp;

use blocks::MemoryBlocks;
use client::Client;
use om::MemoryOm;

/// 2026-07-01T00:00:00Z
pub const NOW: Timestamp = Timestamp(1_782_864_000_000);

#[derive(Debug, Default)]
pub struct Lines(std::sync::Mutex<Vec<String>>);

impl AuditSink for Lines {
    fn record(&self, line: String) {
        self.0.lock().expect("the lock is not poisoned").push(line);
    }
}

impl Lines {
    pub fn all(&self) -> Vec<String> {
        self.0.lock().expect("the lock is not poisoned").clone()
    }
}

/// Fake dependencies of a gateway.
pub struct Fakes {
    pub om: Arc<MemoryOm>,
    pub blocks: Arc<MemoryBlocks>,
    pub clock: Arc<ManualClock>,
    pub audit: Arc<Lines>,
    pub shutdown: Shutdown,
}

/// Creates a gateway that is not listening yet.
pub fn gateway(config: Config) -> (Gateway, Fakes) {
    let fakes = Fakes {
        om: Arc::default(),
        blocks: Arc::default(),
        clock: Arc::new(ManualClock::at(NOW)),
        audit: Arc::default(),
        shutdown: Shutdown::default(),
    };
    let config = Config { domains: vec!["s3.test".into()], ..config };
    config.validate().expect("a valid configuration");
    let gateway = Gateway::with_audit(
        config,
        Arc::clone(&fakes.om) as _,
        Arc::clone(&fakes.blocks) as _,
        Arc::clone(&fakes.clock) as _,
        Arc::new(SeededEntropy::new(7)),
        fakes.shutdown.clone(),
        Arc::clone(&fakes.audit) as _,
    );
    (gateway, fakes)
}

pub struct World {
    pub addr: SocketAddr,
    pub om: Arc<MemoryOm>,
    pub blocks: Arc<MemoryBlocks>,
    pub clock: Arc<ManualClock>,
    pub audit: Arc<Lines>,
    pub shutdown: Shutdown,
    pub served: JoinHandle<std::io::Result<()>>,
}

impl World {
    /// Starts a gateway that accepts SSE-C over plain HTTP, because the tests' client has no TLS.
    pub async fn start() -> Self {
        Self::with(Config { sse_c_over_http: true, ..Config::default() }).await
    }

    pub async fn with(config: Config) -> Self {
        let (gateway, Fakes { om, blocks, clock, audit, shutdown }) = gateway(config);
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let addr = listener.local_addr().expect("bound");
        let served = tokio::spawn(gateway.serve(listener));
        Self { addr, om, blocks, clock, audit, shutdown, served }
    }

    /// Returns a client that signs with the test user's key.
    pub fn client(&self) -> Client {
        Client::new(self.addr, om::ACCESS_KEY, om::SECRET_KEY)
    }

    /// Starts a gateway that already has a bucket.
    pub async fn with_bucket() -> (Self, Client) {
        let world = Self::start().await;
        let client = world.client();
        assert_eq!(client.put("/bucket", "").await.status, 200);
        (world, client)
    }
}

/// Waits until `is_so` returns `true`. The condition is polled, so it must stay true once it is
/// met.
pub async fn until(what: &str, is_so: impl Fn() -> bool) {
    let wait = async {
        while !is_so() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(10), wait)
        .await
        .unwrap_or_else(|_| panic!("timed out while waiting for this: {what}"));
}

/// Returns bytes without a repeating pattern.
pub fn pattern(length: usize) -> Vec<u8> {
    (0..length).map(|i| (i.wrapping_mul(2_654_435_761) >> 13) as u8).collect()
}
