//! All disks and containers of this datanode.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use datanode_core::record::{ContainerState, FIRST_RECORD_AT};
use datanode_core::rows::{ContainerRow, GroupRow};
use parking_lot::{Mutex, RwLock};
use runtime::Entropy;
use tables::StorageFault;
use tracing::{error, info, warn};
use types::{ClusterId, ContainerId, DatanodeId, PipelineId};

use crate::container::{Container, Flushed, flush};
use crate::disk::{
    self, Changes, Disk, DiskError, KnownDisks, Need, OpenFiles, StartError, combine, unprotect,
};
use crate::{Config, LostData};

#[derive(Debug)]
pub(crate) struct Store {
    /// Disks that were opened successfully at startup. Some may have failed since then.
    pub(crate) disks: Vec<Arc<Disk>>,
    /// Configured disks that could not be opened, with the reason.
    pub(crate) unusable: Vec<(PathBuf, String)>,
    containers: RwLock<BTreeMap<ContainerId, Arc<Container>>>,
    /// Held while a container is created or removed, so that each container exists only once.
    creating: Mutex<()>,
    entropy: Arc<dyn Entropy>,
}

impl Store {
    /// Opens the disks and finds their containers. Skips disks that cannot be used, as long as at
    /// least one can. Blocks the calling thread.
    pub(crate) fn open(config: &Config, entropy: Arc<dyn Entropy>) -> Result<Self, StartError> {
        let found = find_disks(config, entropy.as_ref())?;
        let files = Arc::new(OpenFiles::new(config.open_files));
        let (mut disks, mut unusable) = (Vec::new(), Vec::new());
        let mut containers = BTreeMap::new();
        for (path, found) in config.disks.iter().zip(found) {
            match found.and_then(|()| open_disk(path, config, &files)) {
                Ok((disk, opened)) => {
                    info!(disk = %path.display(), containers = opened.len(), "opened disk");
                    opened.into_iter().for_each(|container| add(&mut containers, container));
                    disks.push(disk);
                }
                // Do not start with the remaining disks: the other process probably uses all disks
                // of this datanode.
                Err(error @ StartError::InUse(_)) => return Err(error),
                Err(error) => unusable.push((path, error)),
            }
        }
        for (path, error) in &unusable {
            error!(disk = %path.display(), %error, "cannot use this disk");
            metrics::counter!("datanode_disk_failures").increment(1);
        }
        if disks.is_empty() && !unusable.is_empty() {
            return Err(unusable.swap_remove(0).1);
        }
        let unusable =
            unusable.into_iter().map(|(path, error)| (path.clone(), error.to_string())).collect();
        let store = Self {
            disks,
            unusable,
            containers: RwLock::new(containers),
            creating: Mutex::default(),
            entropy,
        };
        store.owner()?;
        Ok(store)
    }

    /// Returns the cluster and the datanode that the disks belong to, or `None` before the datanode
    /// is registered. Disks of different datanodes must not be mixed.
    pub(crate) fn owner(&self) -> Result<Option<(ClusterId, DatanodeId)>, StartError> {
        let mut owners = self.disks.iter().filter_map(|disk| Some((disk, disk.owner()?)));
        let Some((_, first)) = owners.next() else { return Ok(None) };
        match owners.find(|(_, owner)| *owner != first) {
            None => Ok(Some(first)),
            Some((disk, owner)) => {
                let name = |(cluster, datanode): (ClusterId, DatanodeId)| {
                    format!("{datanode} of cluster {cluster}")
                };
                Err(StartError::ForeignDisk {
                    path: disk.root.clone(),
                    owner: name(owner),
                    others: name(first),
                })
            }
        }
    }

    pub(crate) fn set_owner(
        &self,
        cluster: ClusterId,
        datanode: DatanodeId,
    ) -> Result<(), DiskError> {
        for disk in &self.disks {
            disk.set_owner(cluster, datanode)
                .map_err(|error| disk.fails("writing the identity", &error))?;
        }
        Ok(())
    }

    pub(crate) fn get(&self, container: ContainerId) -> Option<Arc<Container>> {
        self.containers.read().get(&container).cloned()
    }

    pub(crate) fn containers(&self) -> Vec<Arc<Container>> {
        self.containers.read().values().cloned().collect()
    }

    pub(crate) fn of_pipeline(&self, pipeline: PipelineId) -> Vec<Arc<Container>> {
        self.containers().into_iter().filter(|container| container.pipeline() == pipeline).collect()
    }

    /// Returns the container, creating it if necessary. Creation blocks the calling thread.
    pub(crate) fn get_or_create(
        &self,
        disk: &Arc<Disk>,
        need: Need,
        container: ContainerId,
        pipeline: PipelineId,
    ) -> Result<Arc<Container>, DiskError> {
        if let Some(found) = self.get(container) {
            return Ok(found);
        }
        let _one_at_a_time = self.creating.lock();
        if let Some(found) = self.get(container) {
            return Ok(found);
        }
        disk.check()?;
        let Some((cluster, _)) = disk.owner() else {
            return Err(DiskError::Failed("the disk is not registered yet".to_owned()));
        };
        let mut salt = [0; 16];
        self.entropy.fill(&mut salt);
        let made = Container::create(disk, need, cluster, container, pipeline, salt)?;
        info!(%container, %pipeline, disk = %disk.root.display(), "created container");
        self.containers.write().insert(container, Arc::clone(&made));
        Ok(made)
    }

    /// Registers a fully copied container. The `adopt` callback installs its file and index rows.
    pub(crate) fn adopt(
        &self,
        container: ContainerId,
        adopt: impl FnOnce() -> Result<Arc<Container>, DiskError>,
    ) -> Result<(), DiskError> {
        let _one_at_a_time = self.creating.lock();
        match self.get(container) {
            // The removal of this container was interrupted. Complete it first. Otherwise the old
            // rows would be used for the new file.
            Some(found) if found.is_gone() => self.remove(&found)?,
            Some(_) => return Ok(()),
            None => {}
        }
        let adopted = adopt()?;
        // The copy must have the requested id. Otherwise readers would get the blocks of a
        // different container.
        assert_eq!(adopted.id, container, "a copy must have the requested container id");
        self.containers.write().insert(container, adopted);
        Ok(())
    }

    /// Makes all changes to the disk's containers durable.
    pub(crate) fn flush(
        &self,
        disk: &Disk,
        group: Option<(PipelineId, &GroupRow)>,
    ) -> Result<Flushed, DiskError> {
        disk.contain("a flush", || flush(disk, |id| self.get(id), group))
    }

    /// Removes a replica's file and rows. The file is renamed first, so that startup can recognize
    /// and finish a removal interrupted by a crash.
    pub(crate) fn delete(&self, container: ContainerId) -> Result<(), DiskError> {
        let _one_at_a_time = self.creating.lock();
        self.get(container).map_or(Ok(()), |found| self.remove(&found))
    }

    /// Completes removals that were interrupted, for example by a full disk. Blocks the calling
    /// thread.
    pub(crate) fn finish_removals(&self) {
        for found in self
            .containers()
            .into_iter()
            .filter(|found| found.is_gone() && found.disk.failure().is_none())
        {
            let _one_at_a_time = self.creating.lock();
            let is_still_there = self.get(found.id).is_some_and(|now| Arc::ptr_eq(&now, &found));
            if is_still_there && let Err(error) = self.remove(&found) {
                warn!(container = %found.id, %error, "cannot remove container yet, will retry");
            }
        }
    }

    /// Removes a container's file and rows. The caller holds `creating`. Steps that an earlier
    /// attempt completed are skipped.
    fn remove(&self, found: &Container) -> Result<(), DiskError> {
        let (container, disk) = (found.id, &found.disk);
        disk.check()?;
        found.lock_rows().mark_gone();
        let path = disk.container_path(container);
        let doomed = doomed_path(&path);
        unprotect(&path).map_err(|error| disk.fails("removing a container file", &error))?;
        match fs::rename(&path, &doomed) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && doomed.exists() => {}
            renamed => renamed.map_err(|error| disk.fails("renaming a container file", &error))?,
        }
        disk.sync_containers_dir()?;
        {
            let _flush = disk.commit.lock();
            let changes = Changes { dropped: vec![container], ..Changes::default() };
            disk.commit_index(changes)?;
        }
        self.containers.write().remove(&container);
        disk.dirty.lock().remove(&container);
        fs::remove_file(&doomed)
            .map_err(|error| disk.fails("removing a container file", &error))?;
        info!(%container, "removed container");
        Ok(())
    }

    /// Returns the disk for the next pipeline or copy, or `None` if no disk is in service. Disks
    /// that are not full come first, then those with the lowest `load`, then those with the most
    /// free space.
    pub(crate) fn choose_disk(&self, load: impl Fn(&Disk) -> usize) -> Option<Arc<Disk>> {
        let fit = self.disks.iter().filter(|disk| disk.failure().is_none());
        let preference = |disk: &&Arc<Disk>| {
            let remaining = disk.space().remaining;
            (remaining == 0, load(disk), std::cmp::Reverse(remaining))
        };
        fit.min_by_key(preference).cloned()
    }

    /// Reallocates released ballast on disks that have enough free space again. Blocks the calling
    /// thread.
    pub(crate) fn restore_ballast(&self) {
        for disk in self.disks.iter().filter(|disk| disk.failure().is_none()) {
            disk.io.ballast.restore();
        }
    }

    pub(crate) fn lacks_ballast(&self) -> bool {
        self.disks.iter().any(|disk| disk.io.ballast.is_released())
    }
}

/// Identifies the disk at each configured path, and initializes empty directories as new disks.
fn find_disks(
    config: &Config,
    entropy: &dyn Entropy,
) -> Result<Vec<Result<(), StartError>>, StartError> {
    let record = &config.known_disks;
    let known = KnownDisks::load(record)
        .map_err(|source| StartError::KnownDisks { path: record.clone(), source })?;
    let found: Vec<_> = config.disks.iter().map(|path| (path, disk::identify(path))).collect();
    let mut identified = Vec::new();
    let mut unidentified = Vec::new();
    for (path, found) in &found {
        match found {
            Ok(Some(id)) => identified.push((*id, PathBuf::clone(path))),
            Ok(None) => {}
            Err(_) => unidentified.push(PathBuf::clone(path)),
        }
    }
    let missing = known.find_missing(&identified, &unidentified);
    let mut ready = Vec::with_capacity(found.len());
    for (path, found) in found {
        ready.push(match (found, &missing) {
            (Ok(Some(_)), _) => Ok(()),
            (Ok(None), Some(missing)) => {
                Err(StartError::MissingDisk { path: path.clone(), missing: missing.clone() })
            }
            (Ok(None), None) => {
                let id = entropy.u128();
                let io_error = |source| StartError::Io {
                    what: "creating a disk in",
                    path: path.clone(),
                    source,
                };
                disk::format(path, id)
                    .map_err(io_error)
                    .inspect(|()| identified.push((id, path.clone())))
            }
            (Err(error), _) => Err(error),
        });
    }
    let now_known = known.after_start(&identified, ready.iter().all(Result::is_ok));
    if now_known != known
        && let Err(error) = now_known.store(record)
    {
        // Continue without saving the disk list. It is not needed until the next startup, and the
        // disks must stay readable even if the data directory is full.
        warn!(
            file = %record.display(),
            %error,
            "cannot save the list of known disks, will retry at the next startup"
        );
    }
    Ok(ready)
}

fn open_disk(
    path: &Path,
    config: &Config,
    files: &Arc<OpenFiles>,
) -> Result<(Arc<Disk>, Vec<Arc<Container>>), StartError> {
    let disk = Arc::new(Disk::open(path, config, files)?);
    match open_containers(&disk, config.lost_data) {
        Ok(containers) => Ok((disk, containers)),
        Err(error) => {
            let why = if let DiskError::Failed(why) = error { why } else { error.to_string() };
            Err(StartError::Disk { path: path.to_path_buf(), fault: StorageFault(why) })
        }
    }
}

/// Adds a container that was found on a disk.
///
/// While a disk is missing, its containers may be copied to another disk of this datanode. If the
/// disk comes back, the datanode uses the more complete of the two replicas. The other replica's
/// file is kept as a spare.
fn add(containers: &mut BTreeMap<ContainerId, Arc<Container>>, found: Arc<Container>) {
    let fullness = |container: &Container| {
        let row = container.row();
        (
            !row.is_damaged,
            !row.lacks_blocks,
            !row.needs_bytes(),
            row.commit_index,
            row.state == ContainerState::Closed,
            row.blocks,
        )
    };
    let Some(other) = containers.get(&found.id) else {
        containers.insert(found.id, found);
        return;
    };
    let (used, ignored) = if fullness(&found) > fullness(other) {
        (found, Arc::clone(other))
    } else {
        (Arc::clone(other), found)
    };
    warn!(
        container = %used.id,
        used = %used.disk.root.display(),
        ignored = %ignored.disk.root.display(),
        "found two replicas of a container, using the more complete one"
    );
    // Remove the ignored replica from its disk's dirty list. A flush looks up the containers in
    // this list by id, so it would find the active replica instead.
    ignored.disk.dirty.lock().remove(&ignored.id);
    containers.insert(used.id, used);
}

fn doomed_path(path: &Path) -> PathBuf {
    path.with_extension("deleted")
}

/// Reconciles the files in the directory with the index rows.
fn open_containers(
    disk: &Arc<Disk>,
    lost_data: LostData,
) -> Result<Vec<Arc<Container>>, DiskError> {
    let combined = combine(&disk.root.join("containers"))
        .map_err(|error| disk.fails("restoring a container file", &error))?;
    let mut rows = disk.index.containers().map_err(|fault| disk.fault(fault))?;
    let mut leftovers = Vec::new();
    let mut found = Vec::new();
    for (path, length) in list(disk)? {
        let stem = path.file_stem().and_then(|stem| stem.to_str());
        let id = stem.and_then(|stem| stem.parse().ok()).map(ContainerId);
        match (id, path.extension().and_then(|extension| extension.to_str())) {
            // Treat a file without any records as missing.
            (Some(id), Some("data"))
                if length <= FIRST_RECORD_AT && rows.get(&id).is_some_and(|row| row.blocks > 0) => {
            }
            (Some(id), Some("data")) => {
                let opened = open_container(disk, id, rows.remove(&id), length, lost_data)?;
                if let Some(container) = opened.as_ref().filter(|_| combined.contains(&path)) {
                    info!(container = %id, "missing container file has been restored");
                    container.find_missing()?;
                    unprotect(&path)
                        .map_err(|error| disk.fails("removing a replacement file", &error))?;
                }
                found.extend(opened);
            }
            (Some(id), Some("tmp" | "deleted")) => leftovers.push((id, path)),
            (Some(_), Some("unreadable" | "replacement")) => {}
            _ => warn!(path = %path.display(), "ignoring unknown file in the containers directory"),
        }
    }
    remove_leftovers(disk, leftovers, &mut rows)?;
    for (container, row) in rows {
        let path = disk.container_path(container);
        if row.blocks > 0 && lost_data == LostData::Refuse {
            return Err(DiskError::Failed(format!(
                "{} is missing; according to the index, it held {} blocks",
                path.display(),
                row.blocks
            )));
        }
        error!(
            %container,
            path = %path.display(),
            blocks = row.blocks,
            "container file is missing. Fetching its blocks from other replicas; if there are \
             none, stop the datanode and move the file back"
        );
        found.push(Container::without_file(disk, container, row)?);
    }
    Ok(found)
}

/// Cleans up after interrupted copies and removals: deletes their files, and the rows of containers
/// that have no other file.
fn remove_leftovers(
    disk: &Disk,
    leftovers: Vec<(ContainerId, PathBuf)>,
    rows: &mut BTreeMap<ContainerId, ContainerRow>,
) -> Result<(), DiskError> {
    // Truncate the files first, because the index may need the space. Remove them only after their
    // rows: if a crash left rows without a file, the containers would seem to have lost their
    // files.
    for (_, path) in &leftovers {
        File::options()
            .write(true)
            .open(path)
            .and_then(|file| file.set_len(0))
            .map_err(|error| disk.fails("truncating a leftover file", &error))?;
    }
    let dropped: Vec<ContainerId> =
        leftovers.iter().map(|(id, _)| *id).filter(|id| rows.remove(id).is_some()).collect();
    if !dropped.is_empty() {
        disk.commit_index(Changes { dropped, ..Changes::default() })?;
    }
    leftovers.iter().try_for_each(|(_, path)| remove(disk, path))
}

fn list(disk: &Disk) -> Result<Vec<(PathBuf, u64)>, DiskError> {
    let entries = fs::read_dir(disk.root.join("containers")).and_then(|entries| {
        entries
            .map(|entry| entry.and_then(|entry| Ok((entry.path(), entry.metadata()?.len()))))
            .collect::<std::io::Result<Vec<_>>>()
    });
    entries.map_err(|error| disk.fails("listing the containers", &error))
}

fn open_container(
    disk: &Arc<Disk>,
    id: ContainerId,
    row: Option<ContainerRow>,
    length: u64,
    lost_data: LostData,
) -> Result<Option<Arc<Container>>, DiskError> {
    if let Some(row) = row {
        let container = Container::known(Arc::clone(disk), id, row, length)?;
        let cut_off = container.count_cut_off(length)?;
        if cut_off > 0 {
            let why = format!(
                "{} is truncated at byte {length}, which cuts off {cut_off} of its blocks",
                disk.container_path(id).display()
            );
            if lost_data == LostData::Refuse {
                return Err(DiskError::Failed(why));
            }
            error!(
                container = %id,
                %why,
                "container file is truncated, marked its incomplete blocks as damaged"
            );
            container.mark_cut_off(length)?;
        }
        return Ok(Some(container));
    }
    let opened = Container::unknown(Arc::clone(disk), id)?;
    if opened.is_none() {
        // A file that is too short for a second record was created just before a crash, and holds
        // no data. A longer file is damaged, and an operator may want to inspect it.
        let path = disk.container_path(id);
        if length <= FIRST_RECORD_AT {
            remove(disk, &path)?;
        } else {
            error!(
                container = %id,
                "container file has no readable header and no rows in the index, renaming it to \
                 .unreadable"
            );
            let aside = path.with_extension("unreadable");
            fs::rename(&path, &aside)
                .map_err(|error| disk.fails("renaming a container file", &error))?;
        }
    }
    Ok(opened)
}

fn remove(disk: &Disk, path: &Path) -> Result<(), DiskError> {
    fs::remove_file(path).map_err(|error| disk.fails("removing a leftover file", &error))
}
