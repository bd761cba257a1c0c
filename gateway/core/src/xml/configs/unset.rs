//! Canned responses for bucket configurations that Trioxide does not support. They match what S3
//! returns when the configuration is not set.

use bucket_config::ConfigKind;

use crate::error::{S3Error, S3ErrorCode};
use crate::xml::XmlOut;

/// A request for a configuration type that Trioxide does not store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unset {
    /// Gets a single configuration, by ID if a bucket can have several of this type.
    Get(ConfigKind),
    /// Lists all configurations of a type.
    List(ConfigKind),
}

impl Unset {
    pub fn kind(self) -> ConfigKind {
        match self {
            Self::Get(kind) | Self::List(kind) => kind,
        }
    }

    pub fn answer(self) -> Result<String, S3Error> {
        match self {
            Self::Get(ConfigKind::Replication) => {
                Err(S3ErrorCode::ReplicationConfigurationNotFoundError.into())
            }
            Self::Get(ConfigKind::Metadata) => {
                Err(S3ErrorCode::MetadataConfigurationNotFound.into())
            }
            // Attribute-based access control is always disabled.
            Self::Get(ConfigKind::AttributeAccess) => {
                Ok(XmlOut::with_root("AbacStatus", |out| out.text("Status", "Disabled")))
            }
            Self::Get(_) => Err(S3ErrorCode::NoSuchConfiguration.into()),
            Self::List(ConfigKind::Analytics) => {
                Ok(empty_list("ListBucketAnalyticsConfigurationResult"))
            }
            Self::List(ConfigKind::Inventory) => {
                Ok(empty_list("ListInventoryConfigurationsResult"))
            }
            Self::List(ConfigKind::Metrics) => Ok(empty_list("ListMetricsConfigurationsResult")),
            Self::List(_) => Ok(empty_list("ListBucketIntelligentTieringConfigurationsOutput")),
        }
    }
}

fn empty_list(root: &str) -> String {
    XmlOut::with_root(root, |out| out.value("IsTruncated", false))
}
