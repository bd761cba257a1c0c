//! Deletes blocks and releases their space at the SCM's request.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use types::{BlockId, ContainerId, ReplicaId};

use crate::disk::{Disk, DiskError};
use crate::shared::Inner;

/// Deletes the given blocks, ignoring any that are not on this datanode. The deletion is durable
/// when this function returns. Blocks the calling thread.
///
/// Returns the replica from which the blocks were deleted, or `None` if there is none. The SCM
/// names only one container in a command.
pub(crate) fn run(datanode: &Inner, blocks: &[BlockId]) -> Result<Option<ReplicaId>, DiskError> {
    let mut by_container: BTreeMap<ContainerId, BTreeSet<u64>> = BTreeMap::new();
    for block in blocks {
        by_container.entry(block.container).or_default().insert(block.local);
    }
    let mut disks: Vec<Arc<Disk>> = Vec::new();
    let mut replica = None;
    for (id, locals) in by_container {
        let Some(container) = datanode.store.get(id) else { continue };
        container.disk.check()?;
        let locals: Vec<u64> = locals.into_iter().collect();
        let deleted = container.lock_rows().delete(&locals);
        deleted.map_err(|error| error.into_disk_error(&container.disk))?;
        replica = Some(container.row().replica_id());
        if !disks.iter().any(|disk| Arc::ptr_eq(disk, &container.disk)) {
            disks.push(Arc::clone(&container.disk));
        }
    }
    for disk in disks {
        datanode.store.flush(&disk, None)?;
        disk.refresh_space();
    }
    metrics::counter!("datanode_blocks_deleted").increment(blocks.len() as u64);
    Ok(replica)
}
