//! Flushes the in-memory changes of all containers on a disk in one batch.

use std::sync::Arc;

use datanode_core::record::{Body, Draft, FreeBody};
use datanode_core::rows::GroupRow;
use datanode_core::space::Span;
use tracing::warn;
use types::{ContainerId, PipelineId};

use super::{Container, drop_tombstones, progress_draft};
use crate::disk::{Changes, Disk, DiskError, Holes, Need, is_full};

/// Number of flushed containers and rows, for log messages.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Flushed {
    pub(crate) containers: usize,
    pub(crate) rows: usize,
}

/// Persists all pending changes to the disk's containers, along with a pipeline's applied log
/// position. The caller must read that position before calling, so that the containers reflect
/// every entry up to it.
///
/// Files are synced before the index references their data. The checkpoint record goes into the
/// last file to be synced, so its presence after a crash proves that the other files are durable.
///
/// A failed flush puts its pending changes back, so that the next flush retries them.
pub(crate) fn flush(
    disk: &Disk,
    container: impl Fn(ContainerId) -> Option<Arc<Container>>,
    group: Option<(PipelineId, &GroupRow)>,
) -> Result<Flushed, DiskError> {
    let _one_at_a_time = disk.commit.lock();
    disk.check()?;
    // Take the list only after acquiring the lock. Otherwise another flush could still be writing a
    // container from the list when this flush returns.
    let ids = std::mem::take(&mut *disk.dirty.lock());
    let mut dirty = Vec::new();
    for id in ids {
        match container(id) {
            Some(found) => dirty.push(found),
            // The container is being created. The next flush will include it.
            None => {
                disk.dirty.lock().insert(id);
            }
        }
    }
    let mut parts = Vec::with_capacity(dirty.len());
    let stored = store(disk, &mut dirty, group, &mut parts);
    let (flushed, mut holes) = match stored {
        Ok(stored) => stored,
        Err(error) => {
            for part in parts {
                part.take_back();
            }
            // Also put back the containers that this flush had not reached yet.
            disk.dirty.lock().extend(dirty.iter().map(|container| container.id));
            return Err(error);
        }
    };
    for part in parts {
        part.container.live.lock().flushing.clear();
    }
    for container in dirty.iter().filter(|container| !container.is_gone()) {
        container.punch(holes.remove(&container.id).unwrap_or_default())?;
    }
    Ok(flushed)
}

/// Writes the files and commits the index. Collects each container's changes in `parts`, so that
/// they can be restored if the flush fails.
fn store(
    disk: &Disk,
    dirty: &mut [Arc<Container>],
    group: Option<(PipelineId, &GroupRow)>,
    parts: &mut Vec<Part>,
) -> Result<(Flushed, Holes), DiskError> {
    let is_own =
        |container: &Container| group.is_some_and(|(pipeline, _)| container.pipeline() == pipeline);
    dirty.sort_by_key(|container| is_own(container));
    let mut changes = Changes::default();
    for (i, container) in dirty.iter().enumerate() {
        let own = group.filter(|_| i + 1 == dirty.len() && is_own(container));
        let draft = own.map(|(pipeline, row)| progress_draft(pipeline, row));
        parts.extend(container.begin_flush(draft, &mut changes)?);
    }
    for Part { container, records, at, .. } in parts.iter() {
        let file = container.file()?;
        let records: Vec<(Draft, &[u8])> =
            records.iter().map(|draft| (draft.clone(), [].as_slice())).collect();
        file.write_records(Need::Upkeep, container.salt, &records, *at)
            .map_err(|error| disk.fails("writing to a container file", &error))?;
        let synced = container.syncer.sync_blocking(&file);
        synced.map_err(|why| disk.fail(format!("syncing a container file: {why}")))?;
    }
    changes.groups.extend(group.map(|(pipeline, row)| (pipeline, Some(row.clone()))));
    let flushed = Flushed { containers: dirty.len(), rows: changes.blocks.len() };
    Ok((flushed, disk.commit_index(changes)?))
}

/// One container's part of a flush: the changes taken from memory, and the records for the
/// container's file.
#[derive(Debug)]
struct Part {
    container: Arc<Container>,
    records: Vec<Draft>,
    /// Position of the records.
    at: u64,
    dead: Vec<Span>,
    drops_tombstones: bool,
}

impl Part {
    /// Puts the changes back into memory after a failed flush, so that the next one includes them.
    fn take_back(self) {
        let mut live = self.container.live.lock();
        if live.is_gone {
            return;
        }
        let mut rows = std::mem::take(&mut live.flushing);
        if !live.row.keeps_tombstones() {
            drop_tombstones(&mut rows);
        }
        // Rows that changed during the flush are newer, so they replace the old ones.
        rows.append(&mut live.dirty);
        live.dirty = rows;
        live.dead.extend(self.dead);
        live.drops_tombstones |= self.drops_tombstones;
        self.container.mark_dirty(&mut live);
    }
}

/// Maximum number of spans per record, which keeps records well below the size limit.
const SPANS_A_RECORD: usize = 4096;

impl Container {
    /// Punches the pending holes of the committed row. The next flush syncs the file and removes
    /// them from the row, except for those that a full disk has refused.
    pub(super) fn punch(&self, holes: Vec<Span>) -> Result<(), DiskError> {
        if holes.is_empty() {
            return Ok(());
        }
        let file = self.file()?;
        let mut refused = Vec::new();
        for hole in holes {
            match file.punch(hole) {
                Err(error) if is_full(&error) => refused.push(hole),
                punched => punched.map_err(|error| {
                    self.disk.fails("punching a hole in a container file", &error)
                })?,
            }
        }
        if !refused.is_empty() {
            warn!(
                container = %self.id,
                holes = refused.len(),
                "cannot release freed space because the disk is full, will retry"
            );
        }
        let mut live = self.live.lock();
        live.row.pending_holes = refused;
        self.mark_dirty(&mut live);
        Ok(())
    }

    /// Takes the changes that the flush will write. Readers still see them until the flush is over.
    /// Waits for the row lock, because another thread may have reserved space in the file and still
    /// be writing its record.
    fn begin_flush(
        self: &Arc<Self>,
        progress: Option<Draft>,
        changes: &mut Changes,
    ) -> Result<Option<Part>, DiskError> {
        let _lock = self.lock_rows();
        let mut live = self.live.lock();
        if live.is_gone {
            return Ok(None);
        }
        let free = |spans: &[Span]| {
            let spans = spans.iter().map(|span| (span.start, span.end)).collect();
            Draft::new(&Body::Free(FreeBody { spans }), 0)
        };
        let records: Vec<Draft> =
            live.dead.chunks(SPANS_A_RECORD).map(free).chain(progress).collect();
        let at = match records.as_slice() {
            [] => 0,
            records => self.reserve(&mut live, records.iter().map(Draft::span).sum())?,
        };
        // Nothing can fail from here on.
        live.is_dirty = false;
        live.flushing = std::mem::take(&mut live.dirty);
        changes
            .blocks
            .extend(live.flushing.iter().map(|(local, row)| (self.id, *local, row.clone())));
        let dead = std::mem::take(&mut live.dead);
        changes.dead.extend(dead.iter().map(|span| (self.id, *span)));
        let drops_tombstones = std::mem::take(&mut live.drops_tombstones);
        if drops_tombstones {
            changes.without_tombstones.push(self.id);
        }
        if let Some(indexed_to) = live.unfinished.values().min().copied().or(live.tail) {
            // The position is monotonic: the tail never moves back, and no unfinished block starts
            // before the old position.
            assert!(
                indexed_to >= live.row.indexed_to,
                "{}: the indexed position would move backward from {}",
                self.id,
                live.row.indexed_to
            );
            live.row.indexed_to = indexed_to;
        }
        changes.containers.push((self.id, live.row.clone()));
        Ok(Some(Part { container: Arc::clone(self), records, at, dead, drops_tombstones }))
    }
}
