//! Handles read errors on index rows and container files.
//!
//! The request fails, and the disk stays in service. The block is marked as suspect, and
//! `background/fetch.rs` rereads it later. If the error persists, the replica is reported as
//! damaged, so that the SCM restores the number of intact copies.

use std::sync::Arc;

use datanode_core::rows::BlockRow;
use tracing::warn;

use super::Container;
use crate::disk::{DataFile, DiskError, is_too_many_files};

impl Container {
    /// Looks up a block for a request that has not changed anything yet.
    pub(crate) fn row_to_read(&self, local: u64) -> Result<Option<Arc<BlockRow>>, DiskError> {
        self.lookup(local).map_err(|fault| {
            warn!(container = %self.id, block = local, %fault, "cannot read a block's row");
            self.suspect(local);
            self.disk.unreadable(fault)
        })
    }

    /// Opens the container's data file to read a block.
    pub(crate) fn file_to_read(&self, local: u64) -> Result<Arc<DataFile>, DiskError> {
        self.open_file().map_err(|error| {
            let is_gone = self.is_gone();
            if is_gone || is_too_many_files(&error) {
                return self.not_opened(&error, is_gone);
            }
            warn!(container = %self.id, %error, "cannot open a container file");
            self.disk.io.count_read_error();
            self.suspect(local);
            DiskError::Unreadable(format!("opening a container file: {error}"))
        })
    }

    /// Sets or clears the container-level flag for damage that cannot be recorded in a block's row.
    pub(crate) async fn set_damage_mark(self: &Arc<Self>, is_damaged: bool) {
        if self.row().is_damaged == is_damaged {
            return;
        }
        let container = Arc::clone(self);
        let changing = tokio::task::spawn_blocking(move || {
            let lock = container.lock_rows();
            if let Err(error) = lock.change_state(lock.state(), is_damaged) {
                warn!(container = %container.id, %error, "cannot update a container's damage flag");
            }
        });
        let _ = changing.await;
    }
}
