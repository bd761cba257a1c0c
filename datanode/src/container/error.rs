//! Container error types.

use tables::StorageFault;

use crate::disk::{Disk, DiskError};

/// Error from an operation that reads rows and writes to the disk.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RowOrDiskError {
    #[error(transparent)]
    Fault(#[from] StorageFault),
    #[error(transparent)]
    Disk(#[from] DiskError),
}

impl RowOrDiskError {
    /// Converts this error to a disk error. Rows are read before any change is made, so a failed
    /// row read does not take the disk out of service.
    pub(crate) fn into_disk_error(self, disk: &Disk) -> DiskError {
        match self {
            Self::Fault(fault) => disk.unreadable(fault),
            Self::Disk(error) => error,
        }
    }
}
