//! Rebuilds a disk's index from its container files, when the index is damaged or lost.

use std::collections::HashMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use datanode_core::record::ProgressBody;
use datanode_core::rows::GroupRow;
use tables::StorageFault;
use types::{ContainerId, PipelineId};

use super::errors::StartError;
use super::identity::{DiskLock, Identity, sync_dir};
use super::index::{Changes, Index};
use super::layout::{CONTAINERS, INDEX};
use super::replacement::combine;
use super::scan;

/// Summary of a rebuilt index.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rebuilt {
    pub containers: u64,
    pub blocks: u64,
    pub bytes: u64,
    pub pipelines: u64,
    /// Containers with damaged records. Some of their blocks may be missing from the index. In a
    /// cluster, these are restored from other replicas.
    pub lacking: Vec<ContainerId>,
    /// Files without a readable header. They are left unchanged, and the index contains none of
    /// their blocks.
    pub unreadable: Vec<PathBuf>,
}

/// Rows per commit.
const ROWS_AT_A_TIME: usize = 10_000;
const CACHE_BYTES: usize = 64 << 20;

/// Rebuilds the index of the disk at `root`, which must not be in use. The new index replaces the
/// old one only when it is complete. The old one is kept as `index.redb.replaced`.
pub fn rebuild_index(root: &Path) -> Result<Rebuilt, StartError> {
    let io_error = |what, path: &Path| {
        let path = path.to_path_buf();
        move |source| StartError::Io { what, path, source }
    };
    let Some(_lock) = DiskLock::take(root).map_err(io_error("locking", root))? else {
        return Err(StartError::InUse(root.to_path_buf()));
    };
    let identity = Identity::load(root)
        .map_err(|source| StartError::Identity { path: root.to_path_buf(), source })?;
    identity.ok_or_else(|| StartError::NoIdentity(root.to_path_buf()))?;
    rebuild(root)
}

/// Does the work of [`rebuild_index`] for a caller that holds the disk's lock.
pub(super) fn rebuild(root: &Path) -> Result<Rebuilt, StartError> {
    let io_error = |what, path: &Path| {
        let path = path.to_path_buf();
        move |source| StartError::Io { what, path, source }
    };
    let of_disk = |fault: StorageFault| StartError::Disk { path: root.to_path_buf(), fault };
    let making = root.join("index.redb.rebuild");
    match fs::remove_file(&making) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            return Err(io_error("removing", &making)(error));
        }
        _ => {}
    }
    let mut report = Rebuilt::default();
    {
        let index = Index::open(&making, CACHE_BYTES, &Arc::default())
            .map_err(|error| of_disk(error.into()))?;
        // If a missing file has been restored, merge its replacement into it before the rebuild. If
        // the merge waited until the next start, it would add records that are not in the new
        // index.
        combine(&root.join(CONTAINERS)).map_err(io_error("restoring files in", root))?;
        let paths = container_files(root)?;
        // Scan all files first, because a record in one file may prove that blocks in another one
        // were synced.
        let mut furthest: HashMap<PipelineId, ProgressBody> = HashMap::new();
        for path in &paths {
            let dropped = fs::File::open(path).and_then(|file| runtime::drop_cached_pages(&file));
            dropped.map_err(io_error("syncing", path))?;
            let progress = scan::last_progress(path).map_err(io_error("reading", path))?;
            if let Some(progress) = progress
                && furthest.get(&progress.pipeline).is_none_or(|known| known.index < progress.index)
            {
                furthest.insert(progress.pipeline, progress);
            }
        }
        let durable = |pipeline: PipelineId| furthest.get(&pipeline).map(|progress| progress.index);
        for path in paths {
            match scan::rebuild(&path, durable).map_err(io_error("reading", &path))? {
                Some(found) => store(&index, found, &mut report).map_err(of_disk)?,
                None => report.unreadable.push(path),
            }
        }
        let group = |(pipeline, progress): (PipelineId, ProgressBody)| {
            Ok((
                pipeline,
                Some(tables::decode::<GroupRow>(&progress.row, "a pipeline's progress")?),
            ))
        };
        let groups = furthest
            .into_iter()
            .map(group)
            .collect::<Result<Vec<_>, StorageFault>>()
            .map_err(of_disk)?;
        report.pipelines = groups.len() as u64;
        index
            .commit(Changes { groups, ..Changes::default() })
            .map_err(|error| of_disk(error.into()))?;
    }
    let index = root.join(INDEX);
    if index.exists() {
        fs::rename(&index, root.join("index.redb.replaced"))
            .map_err(io_error("renaming", &index))?;
    }
    fs::rename(&making, &index).map_err(io_error("renaming", &making))?;
    sync_dir(root).map_err(io_error("syncing", root))?;
    Ok(report)
}

/// Returns whether the disk holds containers, and must therefore have an index.
pub(super) fn has_containers(root: &Path) -> Result<bool, StartError> {
    Ok(!container_files(root)?.is_empty())
}

fn container_files(root: &Path) -> Result<Vec<PathBuf>, StartError> {
    let directory = root.join(CONTAINERS);
    let entries = fs::read_dir(&directory).and_then(|entries| {
        entries
            .map(|entry| entry.map(|entry| entry.path()))
            .collect::<std::io::Result<Vec<PathBuf>>>()
    });
    let mut paths =
        entries.map_err(|source| StartError::Io { what: "listing", path: directory, source })?;
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "data"));
    paths.sort();
    Ok(paths)
}

fn store(
    index: &Index,
    found: datanode_core::replay::Rebuilt,
    report: &mut Rebuilt,
) -> Result<(), StorageFault> {
    let id: ContainerId = found.file.container;
    report.containers += 1;
    report.blocks += found.row.blocks;
    report.bytes += found.row.used;
    report.lacking.extend(found.row.lacks_blocks.then_some(id));
    let blocks: Vec<_> =
        found.blocks.into_iter().map(|(local, row)| (id, local, Some(Arc::new(row)))).collect();
    for rows in blocks.chunks(ROWS_AT_A_TIME) {
        index.commit(Changes { blocks: rows.to_vec(), ..Changes::default() })?;
    }
    let dead = found.dead.into_iter().map(|span| (id, span)).collect();
    // Commit the spans without the row, so that they are not punched out. They may hold the
    // remains of a damaged block, which an operator can still recover.
    index.commit(Changes { dead, ..Changes::default() })?;
    index.commit(Changes { containers: vec![(id, found.row)], ..Changes::default() })?;
    Ok(())
}
