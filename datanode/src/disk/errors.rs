//! Datanode startup errors and disk errors.

use std::path::PathBuf;

use tables::StorageFault;

use super::identity::IdentityError;
use super::known::MissingDisk;
use crate::InvalidConfig;

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Config(#[from] InvalidConfig),
    #[error("{what} {}: {source}", path.display())]
    Io { what: &'static str, path: PathBuf, source: std::io::Error },
    #[error("{}: another process is using this disk", _0.display())]
    InUse(PathBuf),
    #[error(
        "{path}: {fault}; to rebuild the index from the remaining container files, run `trioxide \
         repair index --disk {path} --yes`",
        path = path.display()
    )]
    Disk { path: PathBuf, fault: StorageFault },
    #[error("{}: the disk's identity cannot be read: {source}", path.display())]
    Identity { path: PathBuf, source: IdentityError },
    #[error("{}: the disk holds containers, but its `identity` file is missing", _0.display())]
    NoIdentity(PathBuf),
    #[error(
        "{}: this disk belongs to {owner}, but the other disks belong to {others}",
        path.display()
    )]
    ForeignDisk { path: PathBuf, owner: String, others: String },
    #[error(
        "{}: nothing is mounted at {}, which is listed in /etc/fstab",
        path.display(),
        mount_point.display()
    )]
    NotMounted { path: PathBuf, mount_point: PathBuf },
    #[error(
        "{path}: the directory is empty, and {missing} is missing. Mount that disk, or run \
         `trioxide repair disk --disk {path} --yes` if a new disk replaces it",
        path = path.display()
    )]
    MissingDisk { path: PathBuf, missing: MissingDisk },
    #[error("{}: this directory is already a datanode's disk", _0.display())]
    NotEmpty(PathBuf),
    #[error("cannot read the list of known disks {}: {source}", path.display())]
    KnownDisks { path: PathBuf, source: IdentityError },
    #[error("cannot start the pipelines: {0}")]
    Pipelines(String),
}

/// Error from a disk operation.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum DiskError {
    #[error("the disk is full")]
    Full,
    #[error("too many open files; try again later")]
    TooManyFiles,
    /// A read failed. The disk stays in service.
    #[error("disk read failed: {0}")]
    Unreadable(String),
    #[error("the disk is out of service: {0}")]
    Failed(String),
}
