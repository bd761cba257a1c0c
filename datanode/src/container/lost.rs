//! Startup recovery for containers whose file and index rows disagree.
//!
//! If a file is missing or truncated, the index still lists its blocks. They are marked as damaged,
//! and their data is fetched from other replicas. If there is no other replica, they are reported
//! as damaged until an operator restores the file.
//!
//! If the rows are missing, they are restored from the file.

use std::fs::File;
use std::sync::Arc;

use datanode_core::record::{ContainerState, Draft, FIRST_RECORD_AT, FileBody, Salt, align_record};
use datanode_core::replay::Rebuilt;
use datanode_core::rows::{BlockRow, BlockState, ContainerRow};
use types::ContainerId;

use super::{Container, FORMAT, Page, ROWS_AT_A_TIME, RowsLock, create_file, flush};
use crate::disk::scan::{read_file_body, rebuild};
use crate::disk::{Disk, DiskError, Need, protect};

/// Gap between the last indexed offset of a missing file and the first record of its replacement.
/// The missing file may contain unindexed data, but always less than this amount.
const GAP: u64 = 64 << 30;

impl Container {
    /// Opens a container whose file is missing, and creates an empty file for it.
    ///
    /// The rows still refer to positions in the missing file. The new file does not use these
    /// positions, so the rows are valid again if the missing file is restored.
    pub(crate) fn without_file(
        disk: &Arc<Disk>,
        id: ContainerId,
        mut row: ContainerRow,
    ) -> Result<Arc<Self>, DiskError> {
        let Some((cluster, _)) = disk.owner() else {
            return Err(DiskError::Failed("the disk is not registered yet".to_owned()));
        };
        let path = disk.container_path(id);
        let (pipeline, salt) = (row.pipeline, row.salt);
        let body = FileBody { format: FORMAT, cluster, container: id, pipeline, salt };
        create_file(&path, &disk.io, Need::Upkeep, body)
            .and_then(|_| protect(&path))
            .map_err(|error| disk.fails("replacing a missing container file", &error))?;
        disk.sync_containers_dir()?;
        row.indexed_to = align_record(row.indexed_to + GAP);
        let container = Arc::new(Self::new(Arc::clone(disk), id, row));
        container.mark_cut_off(FIRST_RECORD_AT)?;
        // Mark the new file as incomplete, in case the index is later rebuilt from it.
        let mut row = container.row();
        if !row.lacks_blocks {
            (row.lacks_blocks, row.expected_blocks) = (true, Some(row.blocks));
        }
        container.append(Need::Upkeep, &[(Draft::new(&row.state_record(), 0), &[])])?;
        Ok(container)
    }

    /// Returns the next batch of blocks that extend past the end of the file (`length`) and are not
    /// yet marked as damaged.
    fn cut_off(&self, from: u64, length: u64) -> Result<Page, DiskError> {
        let page = self.blocks(from, ROWS_AT_A_TIME);
        let (mut rows, next) = page.map_err(|fault| self.disk.fault(fault))?;
        rows.retain(|(_, row)| {
            row.state != BlockState::Damaged
                && row.length > 0
                && row.extents.iter().any(|extent| extent.end() > length)
        });
        Ok((rows, next))
    }

    /// Returns the number of blocks lost when the file was truncated to `length` bytes.
    pub(crate) fn count_cut_off(&self, length: u64) -> Result<usize, DiskError> {
        // A short file is not necessarily truncated, because reserved space at its end may never
        // have been written. Only the rows show which bytes should be there.
        let mut from = Some(0).filter(|_| length < self.row().indexed_to);
        let mut count = 0;
        while let Some(first) = from {
            let (rows, next) = self.cut_off(first, length)?;
            count += rows.len();
            from = next;
        }
        Ok(count)
    }

    /// Marks committed blocks as damaged if they extend past the end of a truncated file. The marks
    /// are durable when this returns: after the next write, the file's length no longer shows what
    /// is missing.
    pub(crate) fn mark_cut_off(self: &Arc<Self>, length: u64) -> Result<(), DiskError> {
        let mut from = Some(0);
        while let Some(first) = from {
            let (rows, next) = self.cut_off(first, length)?;
            let lock = self.lock_rows();
            for (local, row) in rows {
                let damaged = BlockRow { state: BlockState::Damaged, ..(*row).clone() };
                lock.set(local, Some(&row), Some(damaged).filter(|_| row.is_committed()));
            }
            drop(lock);
            self.mark_dirty(&mut self.live.lock());
            // Flush after each page of rows: if the disk has lost all of its files, there are too
            // many marks to keep them all in memory.
            flush(&self.disk, |id| (id == self.id).then(|| Arc::clone(self)), None)?;
            from = next;
        }
        Ok(())
    }

    /// Restores the rows of missing blocks whose data is in a restored file. These blocks were
    /// committed from the log while the file was missing. The rows are durable when this returns.
    pub(crate) fn find_missing(self: &Arc<Self>) -> Result<(), DiskError> {
        let path = self.disk.container_path(self.id);
        let found = rebuild(&path, |_| None)
            .map_err(|error| self.disk.fails("reading a container file", &error))?;
        let lock = self.lock_rows();
        for (local, found) in found.into_iter().flat_map(|found| found.blocks) {
            let known = lock.lookup(local).map_err(|fault| self.disk.fault(fault))?;
            let is_found = |known: &&BlockRow| {
                known.state == BlockState::Missing
                    && found.is_readable()
                    && known.has_content(found.length, &found.sums)
            };
            if let Some(known) = known.as_deref().filter(is_found) {
                // Mark the block as damaged until its data has been verified.
                let row = BlockRow { state: BlockState::Damaged, index: known.index, ..found };
                lock.set(local, Some(known), Some(row));
            }
        }
        drop(lock);
        self.append(Need::Upkeep, &[(Draft::new(&self.row().state_record(), 0), &[])])?;
        flush(&self.disk, |id| (id == self.id).then(|| Arc::clone(self)), None)?;
        Ok(())
    }

    /// Opens a container that has no row in the index. Returns `None` if the file is invalid or
    /// belongs to another container.
    ///
    /// There are two possible causes. Usually, the process crashed before the first flush of a new
    /// container, and the log still contains the commits. Otherwise, an earlier release removed the
    /// rows because the file was missing at startup, and they are restored from the file.
    pub(crate) fn unknown(
        disk: Arc<Disk>,
        id: ContainerId,
    ) -> Result<Option<Arc<Self>>, DiskError> {
        let path = disk.container_path(id);
        let fails = |error| disk.fails("reading a container file", &error);
        let Some(body) = File::open(&path).and_then(|file| read_file_body(&file)).map_err(fails)?
        else {
            return Ok(None);
        };
        if body.container != id || body.format > FORMAT {
            return Ok(None);
        }
        let groups = disk.index.groups().map_err(|fault| disk.fault(fault))?;
        let durable = groups.get(&body.pipeline).map(|group| group.index);
        let is_durable = |row: &BlockRow| {
            row.is_committed() && durable.is_none_or(|durable| row.index <= durable)
        };
        let rebuilt = rebuild(&path, |_| durable).map_err(fails)?;
        if let Some(rebuilt) = rebuilt.filter(|found| found.blocks.values().any(is_durable)) {
            return Ok(Some(Self::with_rows(disk, id, rebuilt)));
        }
        let row = ContainerRow::new(body.pipeline, Salt(body.salt));
        let container = Arc::new(Self::new(disk, id, row));
        container.recover(FIRST_RECORD_AT, Vec::new())?;
        container.mark_dirty(&mut container.live.lock());
        Ok(Some(container))
    }

    /// Creates a container with rows that are not in the index yet.
    fn with_rows(disk: Arc<Disk>, id: ContainerId, found: Rebuilt) -> Arc<Self> {
        let Rebuilt { mut row, blocks, dead, .. } = found;
        // While the rows were missing, log entries may have added blocks to a different file for
        // this container.
        row.lacks_blocks |= row.state == ContainerState::Open;
        let container = Arc::new(Self::new(disk, id, row));
        let mut live = container.live.lock();
        live.dirty = blocks.into_iter().map(|(local, row)| (local, Some(Arc::new(row)))).collect();
        live.dead = dead;
        container.mark_dirty(&mut live);
        drop(live);
        container
    }
}

impl RowsLock<'_> {
    /// Sets the flag indicating that committed blocks may be missing from the index.
    pub(crate) fn set_lacks_blocks(&self, lacks_blocks: bool) -> Result<(), DiskError> {
        let before = self.container.row();
        if before.lacks_blocks == lacks_blocks {
            return Ok(());
        }
        let row = ContainerRow { lacks_blocks, expected_blocks: None, ..before };
        self.container.append(Need::Upkeep, &[(Draft::new(&row.state_record(), 0), &[])])?;
        let mut live = self.container.live.lock();
        (live.row.lacks_blocks, live.row.expected_blocks) = (lacks_blocks, None);
        self.container.mark_dirty(&mut live);
        Ok(())
    }
}
