//! Container file that is being copied from another datanode. It is written under a temporary name
//! and renamed once it is complete.

use std::fs::{self, File};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use datanode_core::record::{
    Body, CommitBody, ContainerState, Draft, ExtentBody, FIRST_RECORD_AT, FileBody, InlineBody,
    MissingBody, RECORD_ALIGN, Salt, StateBody, WrittenBody,
};
use datanode_core::rows::{BlockRow, ContainerRow};
use types::{ClusterId, ContainerId, PipelineId};

use super::{Container, FORMAT, create_file};
use crate::disk::scan::rebuild;
use crate::disk::{Changes, DataFile, Disk, DiskError, Need};

/// Write buffer size, in bytes.
const BUFFER: usize = 4 << 20;
/// Rows per index commit.
const ROWS_AT_A_TIME: usize = 10_000;

/// State of the source replica, which the copy inherits.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CopyOrigin {
    pub(crate) state: ContainerState,
    pub(crate) commit_index: u64,
    pub(crate) lacks_blocks: bool,
}

#[derive(Debug)]
pub(crate) struct CopyFile {
    disk: Arc<Disk>,
    container: ContainerId,
    path: PathBuf,
    file: DataFile,
    salt: Salt,
    /// Position of the buffer's first byte in the file.
    at: u64,
    buffer: Vec<u8>,
    blocks: u64,
    /// Whether the index may have rows for this copy.
    has_rows: bool,
}

impl CopyFile {
    pub(crate) fn create(
        disk: &Arc<Disk>,
        cluster: ClusterId,
        container: ContainerId,
        pipeline: PipelineId,
        salt: [u8; 16],
    ) -> Result<Self, DiskError> {
        let path = disk.temporary_path(container);
        let body = FileBody { format: FORMAT, cluster, container, pipeline, salt };
        let file = create_file(&path, &disk.io, Need::Data, body)
            .map_err(|error| disk.fails("creating a container file", &error))?;
        Ok(Self {
            disk: Arc::clone(disk),
            container,
            path,
            file,
            salt: Salt(salt),
            at: FIRST_RECORD_AT,
            buffer: Vec::with_capacity(BUFFER),
            blocks: 0,
            has_rows: false,
        })
    }

    fn record(&mut self, body: &Body, payload: &[u8]) -> Result<u64, DiskError> {
        let draft = Draft::new(body, payload.len() as u32);
        let at = self.at + self.buffer.len() as u64;
        draft.encode(self.salt, at, &mut self.buffer);
        self.buffer.extend_from_slice(payload);
        self.buffer.resize(self.buffer.len().next_multiple_of(RECORD_ALIGN as usize), 0);
        if self.buffer.len() >= BUFFER {
            self.write()?;
        }
        Ok(at)
    }

    fn write(&mut self) -> Result<(), DiskError> {
        self.disk.check_space(self.buffer.len() as u64)?;
        let written = self.file.write_at(Need::Data, &self.buffer, self.at);
        written.map_err(|error| self.disk.fails("writing to a container file", &error))?;
        self.disk.count_written(self.buffer.len() as u64);
        self.at += self.buffer.len() as u64;
        self.buffer.clear();
        Ok(())
    }

    pub(crate) fn inline(
        &mut self,
        local: u64,
        index: u64,
        sums: Vec<u8>,
        content: &[u8],
    ) -> Result<(), DiskError> {
        self.blocks += 1;
        self.record(&Body::Inline(InlineBody { local, sums, index }), content).map(|_| ())
    }

    /// Writes part of a large block, and returns the position of its record.
    pub(crate) fn extent(
        &mut self,
        local: u64,
        offset: u64,
        sums: Vec<u8>,
        content: &[u8],
    ) -> Result<u64, DiskError> {
        self.record(&Body::Extent(ExtentBody { local, offset, sums }), content)
    }

    pub(crate) fn streamed(
        &mut self,
        local: u64,
        index: u64,
        length: u64,
        extents: Vec<u64>,
    ) -> Result<(), DiskError> {
        self.blocks += 1;
        self.record(&Body::Written(WrittenBody { local, length, extents }), &[])?;
        self.record(&Body::Commit(CommitBody { local, index }), &[]).map(|_| ())
    }

    /// Writes the record of a block whose data the source could not provide.
    pub(crate) fn missing(&mut self, block: MissingBody) -> Result<(), DiskError> {
        self.blocks += 1;
        self.record(&Body::Missing(block), &[]).map(|_| ())
    }

    /// Installs the copy as a replica. The file is renamed last: after a crash, the next start
    /// either finds the whole replica, or removes the file and its rows.
    pub(crate) fn install(mut self, source: &CopyOrigin) -> Result<Arc<Container>, DiskError> {
        let row = self.commit(source)?;
        let disk = &self.disk;
        fs::rename(&self.path, disk.container_path(self.container))
            .map_err(|error| disk.fails("installing a container file", &error))?;
        disk.sync_containers_dir()?;
        Container::known(Arc::clone(disk), self.container, row, self.at)
    }

    /// Finalizes the file and commits its rows, leaving the file under its temporary name.
    pub(crate) fn commit(&mut self, source: &CopyOrigin) -> Result<ContainerRow, DiskError> {
        let CopyOrigin { state, commit_index, lacks_blocks } = *source;
        let blocks = Some(self.blocks).filter(|_| !lacks_blocks);
        let is_damaged = false;
        let body = StateBody { state, commit_index, is_damaged, blocks, lacks_blocks };
        self.record(&Body::State(body), &[])?;
        self.write()?;
        let disk = &self.disk;
        self.file
            .sync_all()
            .map_err(|error| disk.fail(format!("syncing a container file: {error}")))?;
        let failed = |error: io::Error| disk.fails("installing a container file", &error);
        // Treat nothing as synced, so that every byte is verified.
        let rebuilt = rebuild(&self.path, |_| Some(0)).map_err(failed)?;
        let rebuilt = rebuilt.filter(|rebuilt| rebuilt.row.blocks == self.blocks);
        let rebuilt =
            rebuilt.ok_or_else(|| DiskError::Failed("the copy cannot be read back".to_owned()))?;
        let blocks: Vec<(u64, BlockRow)> = rebuilt.blocks.into_iter().collect();
        // Block rows are ignored until their container has a row, so they can be committed in
        // several steps. First remove any rows that an earlier crash left behind.
        disk.commit_index_alone(Changes { dropped: vec![self.container], ..Changes::default() })?;
        for rows in blocks.chunks(ROWS_AT_A_TIME) {
            let row = |(local, row): &(u64, BlockRow)| {
                (self.container, *local, Some(Arc::new(row.clone())))
            };
            disk.commit_index_alone(Changes {
                blocks: rows.iter().map(row).collect(),
                ..Changes::default()
            })?;
        }
        self.has_rows = true;
        disk.commit_index_alone(Changes {
            containers: vec![(self.container, rebuilt.row.clone())],
            ..Changes::default()
        })?;
        Ok(rebuilt.row)
    }
}

impl Drop for CopyFile {
    fn drop(&mut self) {
        // Ignore errors: if the copy was installed, its file has been renamed. If a file is left
        // behind, the next start removes it together with its rows.
        let _ = match self.has_rows {
            true => File::options().write(true).open(&self.path).and_then(|file| file.set_len(0)),
            false => fs::remove_file(&self.path),
        };
    }
}
