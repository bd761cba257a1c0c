//! `trioxide admin volume|quota`: volumes, and the quotas of volumes and buckets.

use clap::{ArgGroup, Subcommand};
use server_config::Size;

/// A new quota limit; `None` means unlimited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limit(pub Option<u64>);

fn bytes(text: &str) -> Result<Limit, String> {
    if text == "none" {
        return Ok(Limit(None));
    }
    let size = Size::parse(text).ok_or("expected a size such as 10GiB, or `none`")?;
    Ok(Limit(Some(size.0)))
}

fn objects(text: &str) -> Result<Limit, String> {
    if text == "none" {
        return Ok(Limit(None));
    }
    text.parse()
        .map(|number| Limit(Some(number)))
        .map_err(|_| "expected a number or `none`".to_owned())
}

/// Requires at least one limit.
fn limits() -> ArgGroup {
    ArgGroup::new("limit").required(true).multiple(true).args(["bytes", "objects"])
}

#[derive(Debug, Subcommand)]
pub enum VolumeCommand {
    /// List the volumes with their quotas and usage
    List {
        /// List only volumes owned by this account
        #[arg(long, value_name = "ID")]
        owner: Option<String>,
    },
    /// Show one volume
    Info { name: String },
    /// Create a volume
    Create {
        name: String,
        /// Account that owns the volume [default: you]
        #[arg(long, value_name = "ID")]
        owner: Option<String>,
        /// Maximum total size of the volume's buckets, such as 10TiB
        #[arg(long, value_name = "SIZE", value_parser = bytes)]
        bytes: Option<Limit>,
        /// Maximum total number of objects in the volume's buckets
        #[arg(long, value_name = "NUMBER", value_parser = objects)]
        objects: Option<Limit>,
    },
    /// Transfer a volume to another account
    Give { name: String, owner: String },
    /// Delete a volume that has no buckets
    Delete { name: String },
}

#[derive(Debug, Subcommand)]
pub enum QuotaCommand {
    /// Show the quota and usage of a volume or bucket
    Show {
        /// VOLUME or VOLUME/BUCKET; S3 buckets are in the volume s3v by default
        target: String,
    },
    /// Change the quota of a volume or bucket. Omitted limits stay unchanged
    #[command(group(limits()))]
    Set {
        /// VOLUME or VOLUME/BUCKET; S3 buckets are in the volume s3v by default
        target: String,
        /// Maximum size, such as 10GiB, or "none" to remove the limit
        #[arg(long, value_name = "SIZE", value_parser = bytes)]
        bytes: Option<Limit>,
        /// Maximum number of objects, or "none" to remove the limit
        #[arg(long, value_name = "NUMBER", value_parser = objects)]
        objects: Option<Limit>,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_sizes_numbers_or_none() {
        assert_eq!(bytes("10GiB"), Ok(Limit(Some(10 << 30))));
        assert_eq!(objects("7"), Ok(Limit(Some(7))));
        assert_eq!((bytes("none"), objects("none")), (Ok(Limit(None)), Ok(Limit(None))));
        assert!(bytes("ten").is_err() && objects("7GiB").is_err() && objects("-1").is_err());
    }
}
