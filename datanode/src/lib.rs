//! Datanode: stores blocks in container files on its disks.
//!
//! Large blocks arrive through `write`; small blocks arrive inline in their `put`. An entry in the
//! pipeline's log commits the block. A datanode acknowledges data only when it is durable: in a
//! synced container file, or in the log.
//!
//! The logic is in `datanode-core`. `docs/formats/container-file.md` describes the files on a disk.

mod background;
mod config;
mod container;
mod datanode;
mod disk;
mod http;
mod ops;
mod pipeline;
mod shared;
mod store;
#[cfg(test)]
mod tests;
mod tokens;

pub use config::{Config, InvalidConfig, LostData};
pub use datanode::{Datanode, Parts};
pub use disk::{
    IdentityError, MissingDisk, Rebuilt, StartError, disk_capacity, has_owner, prepare_disk,
    rebuild_index,
};
pub use http::{Accept, PlainAccept, TlsAccept, serve, serve_connection};
pub use shared::Peers;

/// Name of the service that fetches missing blocks.
const FETCH_SERVICE: &str = "block-fetch";
