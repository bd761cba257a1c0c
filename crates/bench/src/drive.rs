//! Closed-loop load: each client sends its next request as soon as the previous one has finished.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tokio::task::JoinSet;

use crate::client::{Client, Target};
use crate::error::BenchError;

/// Request that a load repeats.
pub(crate) trait Repeat: Send + Sync + 'static {
    /// Sends the request with this number and checks the response.
    fn send(
        &self,
        client: &mut Client,
        number: u64,
    ) -> impl Future<Output = Result<(), BenchError>> + Send;
}

/// Load that ends when the numbers are used up or the duration has passed.
#[derive(Debug)]
pub(crate) struct Load {
    pub(crate) clients: usize,
    pub(crate) numbers: Range<u64>,
    pub(crate) duration: Duration,
}

/// Measurements from one benchmark run.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) took: Duration,
    /// Latencies of all requests, sorted.
    latencies: Vec<Duration>,
}

impl Load {
    /// Returns a load without a time limit.
    pub(crate) fn counted(clients: usize, count: u64) -> Self {
        Self { clients, numbers: 0..count, duration: Duration::MAX }
    }

    /// Sends the requests in the order of their numbers, at least one from each client. The first
    /// failure aborts the load, because failed requests would distort the results.
    pub(crate) async fn drive(
        self,
        target: &Arc<Target>,
        request: impl Repeat,
    ) -> Result<Outcome, BenchError> {
        let Self { clients, numbers: Range { start: first, end }, duration } = self;
        let shared = Arc::new((request, AtomicU64::new(first)));
        let start = Instant::now();
        let mut workers = JoinSet::new();
        for _ in 0..clients {
            let (shared, mut client) = (Arc::clone(&shared), Client::new(Arc::clone(target)));
            workers.spawn(async move {
                let ((request, next), mut latencies) = (&*shared, Vec::new());
                while latencies.is_empty() || start.elapsed() < duration {
                    let (number, sent) = (next.fetch_add(1, Ordering::Relaxed), Instant::now());
                    if number >= end {
                        break;
                    }
                    request.send(&mut client, number).await?;
                    latencies.push(sent.elapsed());
                }
                Ok::<_, BenchError>(latencies)
            });
        }
        let mut latencies = Vec::new();
        while let Some(result) = workers.join_next().await {
            latencies.extend(result??);
        }
        let took = start.elapsed();
        latencies.sort_unstable();
        Ok(Outcome { took, latencies })
    }
}

impl Outcome {
    pub(crate) fn requests(&self) -> u64 {
        self.latencies.len() as u64
    }

    /// Returns the latency at this percentile.
    pub(crate) fn percentile(&self, percent: f64) -> Duration {
        let rank = (self.latencies.len() as f64 * percent / 100.0).ceil() as usize;
        self.latencies.get(rank.saturating_sub(1)).copied().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentile_is_a_latency_that_was_measured() {
        let millis = |numbers: &[u64]| Outcome {
            took: Duration::ZERO,
            latencies: numbers.iter().copied().map(Duration::from_millis).collect(),
        };
        let hundred = millis(&(1..=100).collect::<Vec<_>>());
        assert_eq!(hundred.percentile(50.0), Duration::from_millis(50));
        assert_eq!(hundred.percentile(99.0), Duration::from_millis(99));
        assert_eq!(hundred.percentile(100.0), Duration::from_millis(100));
        assert_eq!(millis(&[7]).percentile(50.0), Duration::from_millis(7));
        assert_eq!(millis(&[]).percentile(99.0), Duration::ZERO);
    }
}
