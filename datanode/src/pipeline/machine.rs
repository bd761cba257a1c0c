//! Pipeline state machine: applies log entries to the containers on one disk.
//!
//! A disk failure must not affect the other disks. Pipelines on the failed disk fail every entry
//! and never flush again. Their entries stay in the log, and the SCM replaces the pipelines.
//!
//! A state machine also stops when its disk has no space for an entry: either for the data of a
//! small block, or for a short record that did not fit even after the ballast was released. That
//! entry and all later ones stay in the log until
//! [`Pipelines::maintain`](super::Pipelines::maintain) resumes the pipeline with enough space. If
//! the entry were skipped, the replica would count as complete without this block. If two of three
//! disks were full, an acknowledged block would then exist only once.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};

use datanode_core::command::{CommandAnswer, PipelineCommand};
use datanode_core::rows::GroupRow;
use parking_lot::Mutex;
use raft_node::Progress;
use runtime::Reconcilers;
use tables::StorageFault;
use tracing::{debug, error};
use types::{ContainerId, LogIndex, PipelineId};

use super::apply::Plan;
use crate::container::Container;
use crate::disk::{Disk, DiskError, Need};
use crate::store::Store;

/// Handle to a pipeline's state machine. Clones refer to the same state machine.
#[derive(Debug, Clone)]
pub(crate) struct PipelineMachine(Arc<Inner>);

#[derive(Debug)]
pub(crate) struct Inner {
    pub(crate) pipeline: PipelineId,
    pub(crate) disk: Arc<Disk>,
    pub(crate) store: Arc<Store>,
    pub(crate) services: Reconcilers,
    /// The pipeline's row, as stored in the index.
    row: Mutex<GroupRow>,
    pub(super) applied: Mutex<Progress>,
    pub(super) applied_bytes: AtomicU64,
    /// Reason why the state machine has stopped applying entries.
    stopped: OnceLock<DiskError>,
}

impl std::ops::Deref for PipelineMachine {
    type Target = Inner;

    fn deref(&self) -> &Inner {
        &self.0
    }
}

impl PipelineMachine {
    pub(crate) fn new(
        pipeline: PipelineId,
        disk: Arc<Disk>,
        store: Arc<Store>,
        row: GroupRow,
        services: Reconcilers,
    ) -> Result<Self, StorageFault> {
        let applied = match row.progress.as_slice() {
            [] => Progress::default(),
            progress => tables::decode(progress, "a pipeline's progress")?,
        };
        let (row, applied) = (Mutex::new(row), Mutex::new(applied));
        let (applied_bytes, stopped) = (AtomicU64::new(0), OnceLock::new());
        Ok(Self(Arc::new(Inner {
            pipeline,
            disk,
            store,
            services,
            row,
            applied,
            applied_bytes,
            stopped,
        })))
    }

    /// Returns why the state machine has stopped, or `None` if it is still running.
    pub(crate) fn failure(&self) -> Option<String> {
        self.disk.failure().or_else(|| self.stopped.get().map(ToString::to_string))
    }

    /// Returns whether the state machine stopped because its disk was full, rather than because the
    /// disk failed.
    pub(crate) fn is_out_of_space(&self) -> bool {
        self.disk.failure().is_none() && matches!(self.stopped.get(), Some(DiskError::Full))
    }

    /// Stops the state machine at an entry that could not be applied, because later entries may
    /// depend on it.
    pub(super) fn stop(&self, why: &DiskError) {
        if self.stopped.set(why.clone()).is_ok() {
            error!(
                pipeline = %self.pipeline,
                %why,
                "pipeline stopped applying log entries on this datanode"
            );
        }
    }

    /// Returns the last durable log index. Entries up to this index are not replayed.
    pub(super) fn durable_index(&self) -> u64 {
        self.row.lock().index
    }

    /// Makes everything that has been applied up to `progress` durable.
    pub(super) fn flush_as(&self, progress: &Progress) -> Result<(), DiskError> {
        self.flush_to(tables::encode(progress), progress.index().0)
    }

    pub(crate) fn flush_to(&self, progress: Vec<u8>, index: u64) -> Result<(), DiskError> {
        // Hold the lock until the row is stored. Concurrent flushes can reach this point out of
        // order. Older progress must never replace newer progress, because the log may already have
        // been purged up to the newer position.
        let mut stored = self.row.lock();
        let row = if index < stored.index {
            stored.clone()
        } else {
            GroupRow { progress, index, ..stored.clone() }
        };
        let flushed = self.store.flush(&self.disk, Some((self.pipeline, &row)))?;
        debug!(
            pipeline = %self.pipeline,
            index = row.index,
            containers = flushed.containers,
            rows = flushed.rows,
            "flushed"
        );
        *stored = row;
        Ok(())
    }

    pub(super) fn set_applied(&self, progress: Progress) {
        *self.applied.lock() = progress;
    }

    /// Applies entries. If this fails, none of them counts as applied, and the state machine stops.
    pub(crate) fn apply_commands(
        &self,
        batch: &[(LogIndex, Option<PipelineCommand<'_>>)],
    ) -> Result<Vec<CommandAnswer>, DiskError> {
        if let Some(why) = self.failure() {
            return Err(DiskError::Failed(why));
        }
        let applied = self.disk.contain("applying log entries", || self.carry_out(batch));
        applied.inspect_err(|error| {
            self.stop(error);
            if matches!(error, DiskError::Full) {
                // Release the ballast. The disk is then reported as full until there is room to
                // allocate the ballast again. The file system's free space is not a reliable
                // signal, because a quota may be exhausted.
                self.disk.io.ballast.release();
            }
        })
    }

    fn carry_out(
        &self,
        batch: &[(LogIndex, Option<PipelineCommand<'_>>)],
    ) -> Result<Vec<CommandAnswer>, DiskError> {
        let mut answers = vec![CommandAnswer::Done; batch.len()];
        let mut containers: HashMap<ContainerId, Option<Arc<Container>>> = HashMap::new();
        for command in batch.iter().filter_map(|(_, command)| command.as_ref()) {
            let id = match command {
                PipelineCommand::PutBlock(put) => put.container,
                PipelineCommand::CloseContainer(id) => *id,
            };
            if let std::collections::hash_map::Entry::Vacant(entry) = containers.entry(id) {
                entry.insert(self.own_container(id)?);
            }
        }
        let mut plans: BTreeMap<ContainerId, Plan<'_>> = containers
            .iter()
            .filter_map(|(id, container)| Some((*id, Plan::new(container.as_ref()?))))
            .collect();
        for (slot, (index, command)) in batch.iter().enumerate() {
            let answer = match command {
                None => continue,
                Some(PipelineCommand::PutBlock(put)) => {
                    plans.get_mut(&put.container).map(|plan| plan.put(*index, put))
                }
                Some(PipelineCommand::CloseContainer(id)) => {
                    plans.get_mut(id).map(|plan| Ok(plan.close(*index)))
                }
            };
            // There is no plan if the container belongs to another pipeline.
            answers[slot] = answer
                .unwrap_or(Ok(CommandAnswer::Closed))
                .map_err(|fault| self.disk.fault(fault))?;
        }
        let mut is_missing = false;
        for plan in plans.into_values() {
            is_missing |= plan.carry_out()?;
        }
        if is_missing {
            self.services.wake(crate::FETCH_SERVICE);
        }
        Ok(answers)
    }

    /// Returns the container, creating it if necessary. Returns `None` if it belongs to another
    /// pipeline.
    pub(super) fn own_container(
        &self,
        id: ContainerId,
    ) -> Result<Option<Arc<Container>>, DiskError> {
        let container = self.store.get_or_create(&self.disk, Need::Upkeep, id, self.pipeline)?;
        Ok(Some(container).filter(|found| found.pipeline() == self.pipeline && !found.is_gone()))
    }
}
