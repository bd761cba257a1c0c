//! Destination of a bucket's access log.
//!
//! Specification:
//! - <https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketLogging.html>

use minicbor::{Decode, Encode};
use types::BucketAddress;

use crate::Invalid;

const MAX_PREFIX: usize = 800;

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LoggingConfiguration {
    /// Target bucket, as the client specified it. An unqualified name is resolved in the source
    /// bucket's volume.
    #[n(0)]
    pub target: BucketAddress,
    #[n(1)]
    pub prefix: String,
    #[n(2)]
    pub key_format: LogKeyFormat,
}

/// Format of log object keys, after the prefix.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum LogKeyFormat {
    #[n(0)]
    Simple,
    /// Puts log objects under a prefix with the owner, the region, the bucket and the day.
    #[n(1)]
    Partitioned(#[n(0)] PartitionDate),
}

/// Date used to partition log objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum PartitionDate {
    #[n(0)]
    EventTime,
    #[n(1)]
    DeliveryTime,
}

impl PartitionDate {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::EventTime => "EventTime",
            Self::DeliveryTime => "DeliveryTime",
        }
    }

    pub fn parse(text: &str) -> Option<Self> {
        [Self::EventTime, Self::DeliveryTime].into_iter().find(|date| date.as_str() == text)
    }
}

impl LoggingConfiguration {
    pub(crate) fn check(&self) -> Result<(), Invalid> {
        // Log object keys append further path components, a date and a unique number to this
        // prefix, and must still fit within the key length limit.
        if self.prefix.len() > MAX_PREFIX {
            return Err(Invalid::argument(format!(
                "The TargetPrefix must not be longer than {MAX_PREFIX} bytes"
            )));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_leaves_room_for_the_rest_of_the_key() {
        let with = |prefix: String| {
            let target = BucketAddress::parse("logs").expect("valid");
            LoggingConfiguration { target, prefix, key_format: LogKeyFormat::Simple }.check()
        };
        assert_eq!(with("x".repeat(800)), Ok(()));
        assert!(matches!(with("x".repeat(801)), Err(Invalid::Argument(_))));
    }
}
