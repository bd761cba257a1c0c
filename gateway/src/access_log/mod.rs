//! Server access logs: collects request records and delivers them to the target buckets.
//!
//! The gateway polls the OM every few seconds for the buckets with logging enabled ([`known`]), so
//! a request to any other bucket costs only a map lookup. Records are buffered in memory
//! ([`waiting`]) until they reach a size or age threshold, then written to the target bucket as an
//! object ([`crate::log_delivery`]). The write is made as S3's log delivery service, so the
//! target's policy must grant that service write access.
//!
//! Delivery is best effort, as in S3. Records are lost if the process is killed while they are
//! buffered, or if the buffer is full. `gateway_access_log_records_lost_total` counts lost records.

mod entry;
mod known;
mod waiting;

use std::sync::Arc;
use std::time::Duration;

use gateway_core::access_log::OperationNames;
use om_api::LoggedBucket;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;
use types::{BucketId, BucketPath};

use known::Known;
use waiting::Waiting;

pub(crate) use entry::{Arrival, Deletion, Entry, LogDetails};
pub(crate) use waiting::Lines;

/// Limits each bucket's records to one eighth of the buffer memory.
const SHARE_OF_ONE: usize = 8;

#[derive(Debug, Clone)]
pub struct AccessLogConfig {
    /// Maximum time that a record is buffered before delivery.
    pub roll_after: Duration,
    /// Buffered size at which a bucket's records are delivered immediately.
    pub roll_bytes: usize,
    /// Memory limit for undelivered records, in bytes. Records beyond the limit are dropped. No
    /// single bucket may use all of it.
    pub memory: usize,
    /// Refresh interval for the list of buckets with access logs. A change made through another
    /// gateway can take this long to take effect here.
    pub refresh_every: Duration,
    pub names: OperationNames,
}

impl Default for AccessLogConfig {
    fn default() -> Self {
        Self {
            roll_after: Duration::from_secs(300),
            roll_bytes: 4 << 20,
            memory: 64 << 20,
            refresh_every: Duration::from_secs(5),
            names: OperationNames::S3,
        }
    }
}

#[derive(Debug)]
pub(crate) struct AccessLogs {
    pub(crate) config: AccessLogConfig,
    pub(crate) known: Known,
    pub(crate) waiting: Mutex<Waiting>,
    /// Notified when the buffer receives its first record, and when a bucket has enough records to
    /// deliver.
    pub(crate) changed: Notify,
}

impl AccessLogs {
    pub(crate) fn new(config: AccessLogConfig) -> Self {
        Self { config, known: Known::default(), waiting: Mutex::default(), changed: Notify::new() }
    }

    /// Returns whether the bucket has access logging enabled.
    pub(crate) fn logs(&self, bucket: &BucketPath) -> bool {
        self.known.has_any() && self.known.get(bucket).is_some()
    }

    fn get(&self, bucket: &BucketPath) -> Option<Arc<LoggedBucket>> {
        self.known.get(bucket)
    }

    /// Adds a record. `line` ends with a line break.
    fn record(&self, logged: &LoggedBucket, day: u64, line: &str) {
        metrics::counter!("gateway_access_log_records_total").increment(1);
        let mut waiting = self.waiting.lock();
        let is_full = waiting.bytes() + line.len() > self.config.memory;
        // The per-bucket limit keeps one bucket's undeliverable records from crowding out those of
        // other buckets.
        if is_full || waiting.bytes_of(logged.id) + line.len() > self.config.memory / SHARE_OF_ONE {
            drop(waiting);
            return lost(1, "no room");
        }
        let now = Instant::now();
        let is_first = waiting.is_empty();
        let bytes = waiting.add(logged.id, day, line, now + self.config.roll_after);
        drop(waiting);
        if is_first || bytes >= self.config.roll_bytes {
            self.changed.notify_one();
        }
    }
}

/// Counts records that were lost.
pub(crate) fn lost(records: u64, why: &'static str) {
    metrics::counter!("gateway_access_log_records_lost_total", "reason" => why).increment(records);
}

/// Identifies the records of one bucket and day.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LogSpan {
    pub(crate) bucket: BucketId,
    /// First millisecond of the day.
    pub(crate) day: u64,
}

#[cfg(test)]
mod tests {
    use super::*;
    use bucket_config::LoggingConfiguration;
    use bucket_config::logging::LogKeyFormat;
    use om_api::UserId;
    use types::BucketName;

    fn logged(id: u64) -> LoggedBucket {
        let path = BucketPath::in_s3v(BucketName::parse("photos").expect("legal"));
        let logging = LoggingConfiguration {
            target: path.name().clone().into(),
            prefix: String::new(),
            key_format: LogKeyFormat::Simple,
        };
        LoggedBucket {
            id: BucketId(id),
            path,
            owner: UserId("ada".into()),
            location: None,
            logging,
        }
    }

    #[test]
    fn one_bucket_cannot_use_all_the_memory() {
        let logs = AccessLogs::new(AccessLogConfig { memory: 800, ..AccessLogConfig::default() });
        for _ in 0..20 {
            logs.record(&logged(1), 0, "ten bytes\n");
        }
        logs.record(&logged(2), 0, "ten bytes\n");
        let waiting = logs.waiting.lock();
        assert_eq!((waiting.bytes_of(BucketId(1)), waiting.bytes_of(BucketId(2))), (100, 10));
    }
}
