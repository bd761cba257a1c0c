//! Command-line arguments.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};

/// Measures an S3 server's throughput, latency and per-request resource usage.
///
/// Without a scenario, this runs the whole suite. `--server target/release/trioxide` starts a new
/// single-node server for the measurement and stops it afterwards. To measure a running server,
/// pass its endpoint and keys.
#[derive(Debug, Parser)]
#[command(name = "trioxide-bench", version)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) target: TargetArgs,
    /// Prints all results as one JSON document
    #[arg(long, global = true)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) suite: SuiteArgs,
    #[command(subcommand)]
    pub(crate) command: Option<Command>,
}

#[derive(Debug, Args)]
pub(crate) struct TargetArgs {
    /// Starts a server from this `trioxide` binary for the measurement
    #[arg(long, value_name = "BINARY", global = true)]
    #[arg(conflicts_with_all = ["endpoint", "server_pid"])]
    pub(crate) server: Option<PathBuf>,
    /// Data directory for a server started by --server. It is removed afterwards. Use a directory
    /// on a real disk, because fsync does nothing on tmpfs
    #[arg(long, value_name = "DIR", default_value = "data", global = true)]
    pub(crate) data: PathBuf,
    /// Endpoint of a running server
    #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:9878", global = true)]
    pub(crate) endpoint: String,
    /// Access key for a running server
    #[arg(long, value_name = "KEY", env = "AWS_ACCESS_KEY_ID", global = true)]
    pub(crate) access_key: Option<String>,
    /// Secret key for a running server
    #[arg(
        long,
        value_name = "SECRET",
        env = "AWS_SECRET_ACCESS_KEY",
        hide_env_values = true,
        global = true
    )]
    pub(crate) secret_key: Option<String>,
    /// Region for signing requests
    #[arg(long, default_value = "us-east-1", global = true)]
    pub(crate) region: String,
    /// Bucket to work in. It is created if it does not exist
    #[arg(long, default_value = "trioxide-bench", global = true)]
    pub(crate) bucket: String,
    /// Process id of the server, for measuring CPU time and memory. Repeat this option for each
    /// process of a cluster
    #[arg(long, value_name = "PID", global = true)]
    pub(crate) server_pid: Vec<u32>,
    /// URL of the server's metrics endpoint, for counting fsyncs and seeks. Repeat this option for
    /// each process of a cluster
    #[arg(long, value_name = "URL", global = true)]
    pub(crate) metrics_url: Vec<String>,
    /// Counts fsyncs with strace instead of the server's metrics. This slows the server down, so
    /// ignore the latencies of such a run
    #[arg(long, global = true)]
    pub(crate) strace: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Runs all scenarios, to evaluate a release
    Suite(SuiteArgs),
    /// Writes objects
    Put(LoadArgs),
    /// Writes some objects, then reads them
    Get(LoadArgs),
    /// Writes some objects, then sends a HEAD request for each
    Head(LoadArgs),
    /// Writes some objects, then lists them in pages of 1,000 keys
    List(LoadArgs),
    /// Writes some objects, then deletes them
    Delete(LoadArgs),
    /// Writes objects with multipart uploads
    Multipart(MultipartArgs),
    /// Reads large objects and compares the throughput with that of a plain file server on the same
    /// machine
    Stream(StreamArgs),
    /// Lists many keys page by page, then lists their common prefixes by using a delimiter
    Pages(PagesArgs),
    /// Runs the plain file server that serves as the baseline for `stream`
    #[command(hide = true)]
    PlainServer {
        #[arg(long)]
        listen: SocketAddr,
        #[arg(long)]
        file: PathBuf,
    },
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct SuiteArgs {
    /// Number of clients in the small-object scenarios
    #[arg(long = "suite-clients", default_value_t = 32)]
    pub(crate) clients: usize,
    /// Number of requests in each small-object scenario
    #[arg(long = "suite-requests", default_value_t = 20_000)]
    pub(crate) requests: u64,
    /// Number of keys in the listing scenarios
    #[arg(long = "suite-keys", default_value_t = 100_000)]
    pub(crate) keys: u64,
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct LoadArgs {
    /// Size of each object, in bytes or with a unit (KiB, MiB or GiB)
    #[arg(long, default_value = "4KiB", value_parser = parse_size)]
    pub(crate) size: u64,
    /// Number of concurrent clients, each with one persistent connection
    #[arg(long, default_value_t = 32)]
    pub(crate) clients: usize,
    /// Total number of requests
    #[arg(long, default_value_t = 10_000)]
    pub(crate) requests: u64,
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct MultipartArgs {
    /// Size of each object, in bytes or with a unit (KiB, MiB or GiB)
    #[arg(long, default_value = "64MiB", value_parser = parse_size)]
    pub(crate) size: u64,
    /// Size of each part, in bytes or with a unit (KiB, MiB or GiB)
    #[arg(long, default_value = "8MiB", value_parser = parse_size)]
    pub(crate) part: u64,
    /// Number of concurrent clients
    #[arg(long, default_value_t = 4)]
    pub(crate) clients: usize,
    /// Total number of objects
    #[arg(long, default_value_t = 16)]
    pub(crate) objects: u64,
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct StreamArgs {
    /// Size of each object, in bytes or with a unit (KiB, MiB or GiB)
    #[arg(long, default_value = "64MiB", value_parser = parse_size)]
    pub(crate) size: u64,
    /// Number of concurrent clients
    #[arg(long, default_value_t = 2)]
    pub(crate) clients: usize,
    /// Total number of requests
    #[arg(long, default_value_t = 40)]
    pub(crate) requests: u64,
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct PagesArgs {
    /// Number of keys to list
    #[arg(long, default_value_t = 100_000)]
    pub(crate) keys: u64,
    /// Number of prefixes over which the keys are distributed
    #[arg(long, default_value_t = 10)]
    pub(crate) prefixes: u64,
    /// Number of clients that write the keys
    #[arg(long, default_value_t = 32)]
    pub(crate) clients: usize,
}

fn parse_size(text: &str) -> Result<u64, String> {
    let (digits, unit) = match text.find(|c: char| !c.is_ascii_digit()) {
        Some(end) => text.split_at(end),
        None => (text, ""),
    };
    let shift = match unit.trim() {
        "" | "B" => 0,
        "KiB" => 10,
        "MiB" => 20,
        "GiB" => 30,
        _ => return Err("expected a size in bytes, or with a KiB, MiB or GiB suffix".to_owned()),
    };
    let number: u64 = digits
        .parse()
        .map_err(|_| "expected a size in bytes, or with a KiB, MiB or GiB suffix".to_owned())?;
    number.checked_mul(1 << shift).ok_or_else(|| "the size is too large".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_parsed_with_their_units() {
        assert_eq!(parse_size("0"), Ok(0));
        assert_eq!(parse_size("4KiB"), Ok(4096));
        assert_eq!(parse_size("64MiB"), Ok(64 << 20));
        assert_eq!(parse_size("2GiB"), Ok(2 << 30));
        for bad in ["", "KiB", "4K", "-1", "4 KB", "99999999999GiB"] {
            assert!(parse_size(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn the_command_line_is_well_defined() {
        use clap::CommandFactory;
        Cli::command().debug_assert();
    }
}
