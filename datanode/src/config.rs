//! Datanode configuration.

use std::path::{Path, PathBuf};
use std::time::Duration;

use types::Endpoint;

#[derive(Debug, Clone)]
pub struct Config {
    /// Human-readable name. Other components use the id that the SCM assigns.
    pub name: String,
    /// Data directories, one per disk.
    pub disks: Vec<PathBuf>,
    /// File that lists the ids of these disks, so that a missing disk is noticed at startup. It
    /// must not be on one of these disks.
    pub known_disks: PathBuf,
    pub lost_data: LostData,
    /// Address at which gateways and other datanodes reach the data listener.
    pub data_endpoint: Endpoint,
    /// Address at which other processes reach this process's Raft members.
    pub rpc_endpoint: Endpoint,
    /// The machine's topology path, for example `/rack1`.
    pub rack: Option<String>,
    /// Space to keep free on each disk, so that deletes remain possible. `None` keeps 5% of the
    /// disk free, but at most 1 GiB.
    pub reserve_bytes: Option<u64>,
    /// Size of the ballast file, which reserves space on each disk until the disk is full (see
    /// `disk::ballast`). `None` uses 0.1% of the disk, but at least 64 MiB and at most 1 GiB. Zero
    /// disables the file.
    pub ballast_bytes: Option<u64>,
    /// Index cache size per disk, in bytes.
    pub index_cache_bytes: usize,
    /// Maximum number of open container files, capped at a quarter of the process's open file
    /// limit.
    pub open_files: usize,
    /// Maximum number of concurrent incoming block streams. Each one uses about 2 MiB of memory.
    pub write_streams: usize,
    /// Maximum number of concurrent reads from disk. Each one uses about 1 MiB of memory.
    pub disk_reads: usize,
    /// Idle timeout for incoming writes. After this long without data, the sender is presumed gone
    /// and the write is aborted.
    pub stream_idle: Duration,
    /// Per-disk scrub rate limit, in bytes per second. Zero disables the scrubber.
    pub scrub_bytes_per_second: u64,
    /// Minimum duration of a full scrub of a disk. The scrubber slows down if there is little to
    /// verify.
    pub scrub_round: Duration,
    /// Heartbeat interval, until the SCM overrides it.
    pub heartbeat_every: Duration,
    /// Maximum number of connections to the data listener.
    pub connections: usize,
}

/// Policy for a disk that is found to have lost data when the datanode starts: its index is
/// missing, or containers that the index lists are missing or truncated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LostData {
    /// Refuses to use the disk. Use this policy if the datanode holds the only copy of the data,
    /// which an operator may still be able to recover.
    Refuse,
    /// Keeps using the disk and its remaining data. The SCM restores the lost replicas from other
    /// datanodes.
    Replace,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {what}")]
pub struct InvalidConfig {
    pub field: &'static str,
    pub what: String,
}

impl Config {
    /// Returns a configuration with default values. `data` is the directory for the list of known
    /// disks.
    pub fn new(
        name: impl Into<String>,
        data: &Path,
        disks: Vec<PathBuf>,
        data_endpoint: Endpoint,
        rpc_endpoint: Endpoint,
    ) -> Self {
        Self {
            name: name.into(),
            disks,
            known_disks: data.join("disks"),
            lost_data: LostData::Replace,
            data_endpoint,
            rpc_endpoint,
            rack: None,
            reserve_bytes: None,
            ballast_bytes: None,
            index_cache_bytes: 32 << 20,
            open_files: 1024,
            write_streams: 64,
            disk_reads: 32,
            stream_idle: Duration::from_secs(120),
            scrub_bytes_per_second: 8 << 20,
            scrub_round: Duration::from_secs(3600),
            heartbeat_every: Duration::from_secs(1),
            connections: 4096,
        }
    }

    pub fn validate(&self) -> Result<(), InvalidConfig> {
        let invalid = |field, what: &str| Err(InvalidConfig { field, what: what.to_owned() });
        if self.disks.is_empty() {
            return invalid("disks", "at least one directory is required");
        }
        let mut disks = self.disks.clone();
        disks.sort();
        if disks.windows(2).any(|pair| pair[0] == pair[1]) {
            return invalid("disks", "the same directory is listed twice");
        }
        for (field, number) in [
            ("open_files", self.open_files),
            ("write_streams", self.write_streams),
            ("disk_reads", self.disk_reads),
            ("connections", self.connections),
        ] {
            if number == 0 {
                return invalid(field, "must not be zero");
            }
        }
        if self.rack.as_deref().is_some_and(|rack| !rack.starts_with('/')) {
            return invalid("rack", "must begin with a slash");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_setting_is_named() {
        let endpoint = || Endpoint("h:1".into());
        let good = Config::new(
            "dn1",
            Path::new("/d"),
            vec!["/a".into(), "/b".into()],
            endpoint(),
            endpoint(),
        );
        assert_eq!(good.validate(), Ok(()));
        let field = |config: Config| config.validate().expect_err("refused").field;
        assert_eq!(field(Config { disks: vec![], ..good.clone() }), "disks");
        assert_eq!(
            field(Config { disks: vec!["/a".into(), "/a".into()], ..good.clone() }),
            "disks"
        );
        assert_eq!(field(Config { rack: Some("r1".into()), ..good.clone() }), "rack");
        assert_eq!(field(Config { disk_reads: 0, ..good }), "disk_reads");
    }
}
