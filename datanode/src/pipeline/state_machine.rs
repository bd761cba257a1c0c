//! Implements the Raft state machine trait for pipelines.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use datanode_core::command::CommandAnswer;
use raft_node::{Entry, Progress, SnapshotSink, SnapshotSource, StateMachine};
use tables::StorageFault;
use tracing::debug;
use types::LogIndex;

use super::machine::PipelineMachine;
use super::snapshot::{Sink, Source, Unavailable};
use crate::disk::DiskError;

impl StateMachine for PipelineMachine {
    fn progress(&self) -> Result<Progress, StorageFault> {
        Ok(self.applied.lock().clone())
    }

    fn apply(&self, batch: &[Entry<'_>], progress: Progress) -> Result<Vec<Bytes>, StorageFault> {
        let mut commands = Vec::with_capacity(batch.len());
        let mut bytes = 0;
        for entry in batch {
            bytes += entry.command.map_or(0, |command| command.bytes.len() as u64);
            let command = entry
                .command
                .map(|command| tables::decode(command.bytes, "a pipeline's log entry"));
            commands.push((entry.index, command.transpose()?));
        }
        let answers = match self.apply_commands(&commands) {
            Ok(answers) => {
                self.set_applied(progress);
                self.applied_bytes.fetch_add(bytes, Ordering::Relaxed);
                answers
            }
            Err(DiskError::Full) => vec![CommandAnswer::DiskFull; batch.len()],
            Err(_) => vec![CommandAnswer::DiskFailed; batch.len()],
        };
        let encoded = |(entry, answer): (&Entry<'_>, CommandAnswer)| match entry.command {
            Some(_) => tables::encode(&answer).into(),
            None => Bytes::new(),
        };
        Ok(batch.iter().zip(answers).map(encoded).collect())
    }

    fn flush(&self) -> Result<LogIndex, StorageFault> {
        // Read the progress before the rows. The rows may then be ahead of the progress, but never
        // behind it.
        let progress = self.applied.lock().clone();
        self.applied_bytes.store(0, Ordering::Relaxed);
        match self.flush_as(&progress) {
            Ok(()) => Ok(progress.index()),
            Err(error) => {
                self.health()?;
                debug!(pipeline = %self.pipeline, %error, "cannot flush pipeline");
                Ok(LogIndex(self.durable_index()))
            }
        }
    }

    fn snapshot(&self) -> Result<(Progress, Box<dyn SnapshotSource>), StorageFault> {
        let progress = self.applied.lock().clone();
        if let Err(error) = self.flush_as(&progress) {
            // Returning an error here would stop the process, including its healthy disks. Instead,
            // return a snapshot that fails when it is read. The transfer is then retried.
            self.health()?;
            return Ok((progress, Box::new(Unavailable(StorageFault(error.to_string())))));
        }
        Ok((progress, Box::new(Source::new(self.store.of_pipeline(self.pipeline)))))
    }

    fn install(&self) -> Result<Box<dyn SnapshotSink>, StorageFault> {
        Ok(Box::new(Sink::new(self.clone())?))
    }

    fn applied_bytes(&self) -> u64 {
        self.applied_bytes.load(Ordering::Relaxed)
    }

    fn health(&self) -> Result<(), StorageFault> {
        if self.store.disks.iter().any(|disk| disk.failure().is_none()) {
            return Ok(());
        }
        // No disk is left to serve blocks from.
        Err(StorageFault(format!(
            "all disks are out of service; {}",
            self.disk.failure().unwrap_or_default()
        )))
    }
}
