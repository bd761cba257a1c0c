//! Command-line arguments.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Parser, ValueEnum, value_parser};

use crate::operation::Operation;

/// Measures what S3 requests cost on this machine, and prints a report in Markdown.
#[derive(Debug, Parser)]
#[command(name = "trioxide-bench", version)]
pub(crate) struct Cli {
    /// Trioxide binaries to compare, the oldest first [default: `trioxide` next to this program]
    #[arg(value_name = "NAME=PATH", value_parser = parse_binary)]
    pub(crate) binaries: Vec<Binary>,
    /// Servers to start, separated by commas [default: all]
    #[arg(long, value_delimiter = ',')]
    servers: Vec<ServerKind>,
    /// Operations to measure, separated by commas: put, get, head, delete, list (together: small),
    /// put-1m, get-1m, multipart, get-256m (together: large)
    #[arg(long, value_delimiter = ',', default_value = "small,large", value_parser = parse_group)]
    operations: Vec<&'static [Operation]>,
    /// Duration of a round. Rounds with large objects take twice as long
    #[arg(long, default_value_t = 1000, value_parser = value_parser!(u64).range(1..))]
    pub(crate) milliseconds: u64,
    /// Number of rounds of each small operation. Other stores get one round
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u32).range(1..))]
    pub(crate) rounds: u32,
    /// Number of rounds of each large operation. Other stores get one round
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u32).range(1..))]
    pub(crate) large_rounds: u32,
    /// Number of small objects that GET, HEAD and LIST choose from
    #[arg(long, default_value_t = 2000, value_parser = value_parser!(u64).range(1000..))]
    pub(crate) objects: u64,
    /// Leaves bodies out of the signature, so that the servers compute no SHA-256 of them
    #[arg(long)]
    pub(crate) unsigned_payload: bool,
    /// Skips the passes that count system calls, allocations and other events with perf
    #[arg(long)]
    pub(crate) no_counters: bool,
    /// Instead of the report: writes this many keys, and times each page of their listing
    #[arg(long, value_name = "KEYS")]
    pub(crate) pages: Option<u64>,
    /// Parent of the servers' temporary directories. Use a real disk: fsync does nothing on tmpfs
    #[arg(long, value_name = "DIR", default_value = "data")]
    pub(crate) data: PathBuf,
    /// Measures this running server instead of starting any. The objects stay in its bucket
    /// `trioxide-bench`
    #[arg(long, value_name = "URL", conflicts_with_all = ["binaries", "servers"])]
    pub(crate) endpoint: Option<String>,
    /// Process ids of the running server, separated by commas
    #[arg(long, value_delimiter = ',', requires = "endpoint")]
    pub(crate) pids: Vec<u32>,
    /// Access key for the running server
    #[arg(long, value_name = "KEY", env = "AWS_ACCESS_KEY_ID")]
    pub(crate) access_key: Option<String>,
    /// Secret key for the running server
    #[arg(long, value_name = "SECRET", env = "AWS_SECRET_ACCESS_KEY", hide_env_values = true)]
    pub(crate) secret_key: Option<String>,
    /// Runs the bare server
    #[arg(long, hide = true)]
    pub(crate) serve_bare: Option<SocketAddr>,
}

/// Trioxide binary and the name of its column.
#[derive(Debug, Clone)]
pub(crate) struct Binary {
    pub(crate) name: String,
    pub(crate) path: PathBuf,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ServerKind {
    /// One process of each Trioxide binary
    Trioxide,
    /// A hyper server that answers from memory and discards uploads
    Bare,
    /// A local cluster of each Trioxide binary, with three copies
    Cluster,
    /// SeaweedFS, if `weed` is on the PATH
    Seaweedfs,
    /// One node of Garage, if `garage` is on the PATH
    Garage,
    /// Three nodes of Garage, with three copies
    GarageCluster,
    /// MinIO, if `minio` is on the PATH
    Minio,
    /// versitygw, which does not sync, if `versitygw` is on the PATH
    Versitygw,
    /// Ceph with one monitor, one OSD and one gateway, if `radosgw` is on the PATH
    Ceph,
}

impl ServerKind {
    pub(crate) fn is_cluster(self) -> bool {
        matches!(self, Self::Cluster | Self::GarageCluster)
    }

    /// Returns the name of a server of this kind in messages.
    pub(crate) fn label(self, name: &str) -> String {
        if self.is_cluster() { format!("{name} (cluster)") } else { name.to_owned() }
    }
}

impl Cli {
    pub(crate) fn starts(&self, kind: ServerKind) -> bool {
        self.endpoint.is_none() && (self.servers.is_empty() || self.servers.contains(&kind))
    }

    /// Returns the selected operations in the order of the report.
    pub(crate) fn operations(&self) -> Vec<Operation> {
        let selected = self.operations.concat();
        Operation::ALL.iter().copied().filter(|operation| selected.contains(operation)).collect()
    }
}

fn parse_binary(text: &str) -> Result<Binary, String> {
    let (name, path) = text.split_once('=').ok_or("expected NAME=PATH")?;
    let path = std::fs::canonicalize(path).map_err(|error| error.to_string())?;
    Ok(Binary { name: name.to_owned(), path })
}

fn parse_group(text: &str) -> Result<&'static [Operation], String> {
    let (small, large) = Operation::ALL.split_at(Operation::ALL.partition_point(|o| o.is_small()));
    match text {
        "small" => Ok(small),
        "large" => Ok(large),
        _ => {
            let operation = Operation::from_str(text, false).map_err(|_| "unknown operation")?;
            Ok(&Operation::ALL[operation as usize..=operation as usize])
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_are_selected_by_name_or_by_group() {
        use Operation::*;
        let selected = |list| Cli::parse_from(["bench", "--operations", list]).operations();
        assert_eq!(selected("get-1m,small,head"), [Put, Get, Head, Delete, List, Get1m]);
        assert_eq!(selected("large"), [Put1m, Get1m, Multipart, Get256m]);
        assert_eq!(Cli::parse_from(["bench"]).operations(), Operation::ALL);
    }
}
