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
    /// Converts the error. Rows are read before anything is changed, so a row that cannot be read
    /// leaves the disk in service.
    pub(crate) fn into_disk_error(self, disk: &Disk) -> DiskError {
        match self {
            Self::Fault(fault) => disk.unreadable(fault),
            Self::Disk(error) => error,
        }
    }
}
