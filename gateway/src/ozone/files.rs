//! Files and directories.
//!
//! In a bucket with the file system layout, the OM stores directories, whose keys end in a slash.
//! In other buckets, a directory is either an empty object with such a key or just a common prefix
//! of other keys.

use om_api::{
    BlockSelection, CommitKey, ListEntry, ListKeys, ListStart, ObjectAttributes, ObjectInfo,
    ObjectRead, OpenKey, UpdateVersion, UpdateVersionRejected, VersionChange, WriteCondition,
};
use ozone_core::messages::common::{KeyValue, RATIS};
use ozone_core::messages::files::{
    FileFound, FileStatus, KeyArgs, KeyInfo, KeyLocations, SetTimes, StatusFound,
};
use ozone_core::messages::namespace::Empty;
use ozone_core::messages::om::Status;
use ozone_core::names::FilePath;
use rpc::CallError;
use types::{ETag, ObjectId, ObjectKey, Replication, Timestamp};

use super::call::{Bucket, Command, refused};
use super::data::READ_BLOCK;
use super::keys::parse_key;
use super::refusal::{Refusal, commit_refused, failed, open_refused, parent_gone};

/// The entry at a path.
#[derive(Debug)]
pub(super) enum PathTarget {
    /// The bucket itself.
    Root,
    File(Box<ObjectRead>),
    /// A directory. `None` if it has no object of its own and is only a prefix of other keys.
    Directory(Option<Box<ObjectInfo>>),
}

impl PathTarget {
    pub(super) fn is_directory(&self) -> bool {
        matches!(self, Self::Root | Self::Directory(_))
    }
}

impl Command<'_> {
    /// Finds a file or directory. Returns `None` if neither exists.
    pub(super) async fn find(
        &self,
        bucket: &Bucket,
        path: &FilePath,
        wanted: BlockSelection,
    ) -> Result<Option<PathTarget>, Refusal> {
        let Some(file) = path.file_key() else { return Ok(Some(PathTarget::Root)) };
        if let Some(read) = self.look_up(&bucket.path, &file, wanted, None).await? {
            return Ok(Some(PathTarget::File(Box::new(read))));
        }
        // A maximum-length path leaves no room for a directory's trailing slash.
        let Some(directory) = path.directory_key() else { return Ok(None) };
        let own = self.look_up(&bucket.path, &directory, BlockSelection::None, None).await?;
        if let Some(read) = own {
            return Ok(Some(PathTarget::Directory(Some(Box::new(read.info)))));
        }
        if !bucket.has_directories() && self.has_keys(bucket, &directory).await? {
            return Ok(Some(PathTarget::Directory(None)));
        }
        Ok(None)
    }

    pub(super) async fn has_keys(
        &self,
        bucket: &Bucket,
        prefix: &ObjectKey,
    ) -> Result<bool, Refusal> {
        let page = self.page(bucket, prefix.as_str(), None, ListStart::Beginning, 1).await?;
        Ok(!page.0.is_empty())
    }

    /// Returns a page of keys, and where the next page starts.
    pub(super) async fn page(
        &self,
        bucket: &Bucket,
        prefix: &str,
        delimiter: Option<&str>,
        start: ListStart,
        limit: u32,
    ) -> Result<(Vec<ListEntry>, Option<ListStart>), Refusal> {
        let request = ListKeys {
            by: self.cx.by(),
            bucket: bucket.path.clone(),
            prefix: prefix.to_owned(),
            delimiter: delimiter.map(str::to_owned),
            start,
            limit,
            directories: true,
        };
        match self.cx.om().list_keys(self.cx.call(), request).await {
            Ok(page) => Ok((page.entries, page.next)),
            Err(CallError::Rejected(why)) => Err(refused(why, &bucket.path)),
            Err(error) => Err(failed(&error)),
        }
    }

    pub(super) async fn get_status(&self, args: KeyArgs) -> Result<StatusFound, Refusal> {
        let bucket = self.bucket(&args.volume, &args.bucket).await?;
        let path = FilePath::parse(&args.key)?;
        let found = self.find(&bucket, &path, BlockSelection::None).await?;
        let found = found.ok_or_else(|| no_such_file(&path))?;
        Ok(StatusFound { status: self.status(&bucket, &path, &found) })
    }

    pub(super) fn status(
        &self,
        bucket: &Bucket,
        path: &FilePath,
        found: &PathTarget,
    ) -> FileStatus {
        let info = match found {
            PathTarget::Root => None,
            PathTarget::File(read) => Some(self.key_info(bucket, path.as_str(), &read.info)),
            PathTarget::Directory(info) => Some(self.directory_info(bucket, path, info.as_deref())),
        };
        FileStatus {
            info,
            block_size: Some(if found.is_directory() { 0 } else { READ_BLOCK }),
            is_directory: Some(found.is_directory()),
        }
    }

    /// Describes a file, without its block locations.
    pub(super) fn key_info(&self, bucket: &Bucket, key: &str, object: &ObjectInfo) -> KeyInfo {
        let metadata = object.attributes.metadata.iter();
        KeyInfo {
            size: object.size,
            is_file: Some(true),
            object_id: Some(object.object.0),
            update_id: Some(object.object.0),
            owner: Some(object.owner.id.0.clone()),
            metadata: metadata
                .map(|(key, value)| KeyValue { key: key.clone(), value: Some(value.clone()) })
                .collect(),
            ..plain_info(bucket, key, object.last_modified)
        }
    }

    fn directory_info(
        &self,
        bucket: &Bucket,
        path: &FilePath,
        object: Option<&ObjectInfo>,
    ) -> KeyInfo {
        // In flat buckets, directory names end in a slash, as in Ozone.
        let key = if bucket.has_directories() {
            path.as_str().to_owned()
        } else {
            path.directory_prefix()
        };
        let modified = object.map_or(bucket.info.created, |object| object.last_modified);
        KeyInfo {
            is_file: Some(false),
            owner: object.map(|object| object.owner.id.0.clone()),
            ..plain_info(bucket, &key, modified)
        }
    }

    /// Describes a file, including its block locations.
    pub(super) fn located_info(
        &self,
        bucket: &Bucket,
        key: &ObjectKey,
        read: &ObjectRead,
    ) -> KeyInfo {
        let locations = self.read_locations(&bucket.path, key, &read.info);
        KeyInfo {
            locations: vec![KeyLocations { version: Some(0), locations }],
            latest_version: Some(0),
            ..self.key_info(bucket, key.as_str(), &read.info)
        }
    }

    pub(super) async fn look_up_file(&self, args: KeyArgs) -> Result<FileFound, Refusal> {
        let bucket = self.bucket(&args.volume, &args.bucket).await?;
        let path = FilePath::parse(&args.key)?;
        match (self.find(&bucket, &path, BlockSelection::None).await?, path.file_key()) {
            (Some(PathTarget::File(read)), Some(key)) => {
                Ok(FileFound { info: Some(self.located_info(&bucket, &key, &read)) })
            }
            (Some(_), _) => {
                Err(Refusal::new(Status::NotAFile, format!("{} is a directory", path.as_str())))
            }
            (None, _) => Err(no_such_file(&path)),
        }
    }

    pub(super) async fn create_directory(&self, args: &KeyArgs) -> Result<Empty, Refusal> {
        let bucket = self.bucket(&args.volume, &args.bucket).await?;
        let path = FilePath::parse(&args.key)?;
        let exists = || {
            let text = format!("the directory {} already exists", path.as_str());
            Refusal::new(Status::DirectoryAlreadyExists, text)
        };
        let is_file = |path: &FilePath| {
            Refusal::new(Status::FileAlreadyExists, format!("{} is a file", path.as_str()))
        };
        match self.find(&bucket, &path, BlockSelection::None).await? {
            Some(PathTarget::File(_)) => return Err(is_file(&path)),
            Some(PathTarget::Root | PathTarget::Directory(_)) => return Err(exists()),
            None => {}
        }
        let key = parse_key(&path.directory_prefix())?;
        if !bucket.has_directories() {
            self.check_parents(&bucket, &path, is_file).await?;
        }
        match self.put_empty(&bucket, key).await {
            // Another client created the directory concurrently.
            Err(refusal) if refusal.status == Status::FileAlreadyExists => Err(exists()),
            // One of the parents is a file.
            Err(refusal) if refusal.status == Status::NotAFile => {
                Err(Refusal::new(Status::FileAlreadyExists, refusal.message))
            }
            outcome => outcome.map(|()| Empty {}),
        }
    }

    /// Checks that no ancestor of a path is a file. In buckets with directories, the OM does this
    /// itself.
    pub(super) async fn check_parents(
        &self,
        bucket: &Bucket,
        path: &FilePath,
        refuse: impl Fn(&FilePath) -> Refusal,
    ) -> Result<(), Refusal> {
        let mut parent = path.parent();
        while let Some(directory) = parent.filter(|parent| !parent.is_root()) {
            let key = directory.file_key();
            let Some(key) = key else { break };
            if self.look_up(&bucket.path, &key, BlockSelection::None, None).await?.is_some() {
                return Err(refuse(&directory));
            }
            parent = directory.parent();
        }
        Ok(())
    }

    /// Returns the id of a new file's directory, and creates the directory if it is missing.
    ///
    /// The commit fails unless this directory still exists. Without that check, a task that
    /// outlives its job would recreate the job's deleted output directory, or add a file to the
    /// output of the next job.
    pub(super) async fn prepare_parent(
        &self,
        bucket: &Bucket,
        key: &ObjectKey,
    ) -> Result<Option<ObjectId>, Refusal> {
        if !bucket.has_directories() {
            return Ok(None);
        }
        let parent = FilePath::parse(key.as_str())?.parent();
        let Some(parent) = parent.and_then(|path| path.directory_key()) else { return Ok(None) };
        match self.find_or_create_directory(bucket, &parent).await {
            // A policy may allow writing the file but not creating its directory. In that case the
            // commit creates the directory implicitly, as it does for S3.
            Err(refusal) if refusal.status == Status::PermissionDenied => Ok(None),
            outcome => outcome.map(Some),
        }
    }

    async fn find_or_create_directory(
        &self,
        bucket: &Bucket,
        key: &ObjectKey,
    ) -> Result<ObjectId, Refusal> {
        if let Some(id) = self.object_id(bucket, key).await? {
            return Ok(id);
        }
        match self.put_empty(bucket, key.clone()).await {
            // Another client has created it in the meantime.
            Err(refusal) if refusal.status == Status::FileAlreadyExists => {}
            outcome => outcome?,
        }
        self.object_id(bucket, key).await?.ok_or_else(parent_gone)
    }

    /// Returns whether this session has already committed the file. An object's id equals the id of
    /// the session that wrote it, so any gateway can recognize a retried commit.
    pub(super) async fn is_committed(&self, args: &KeyArgs, session: u64) -> Result<bool, Refusal> {
        let bucket = self.bucket(&args.volume, &args.bucket).await?;
        let found = self.object_id(&bucket, &parse_key(&args.key)?).await?;
        Ok(found == Some(ObjectId(session)))
    }

    async fn object_id(
        &self,
        bucket: &Bucket,
        key: &ObjectKey,
    ) -> Result<Option<ObjectId>, Refusal> {
        let found = self.look_up(&bucket.path, key, BlockSelection::None, None).await?;
        Ok(found.map(|read| read.info.object))
    }

    /// Creates an empty object, which must not exist yet.
    async fn put_empty(&self, bucket: &Bucket, key: ObjectKey) -> Result<(), Refusal> {
        let open = OpenKey {
            by: self.cx.by(),
            bucket: bucket.path.clone(),
            key: key.clone(),
            size: Some(0),
            condition: WriteCondition::IfAbsent,
            locks: false,
            encryption: None,
            storage_class: None,
            appends_to: None,
            may_inline: false,
        };
        let opened = self.cx.om().open_key(self.cx.call(), open).await.map_err(open_refused)?;
        let commit = CommitKey {
            by: self.cx.by(),
            session: opened.session,
            bucket: bucket.path.clone(),
            key,
            blocks: Vec::new(),
            etag: ETag::EMPTY,
            checksum: None,
            attributes: ObjectAttributes::default(),
            condition: WriteCondition::IfAbsent,
            lock: None,
            parent: None,
            inline: None,
        };
        self.cx.om().commit_key(self.cx.call(), commit).await.map_err(commit_refused)?;
        Ok(())
    }

    /// Sets the modification time. Trioxide does not record access times.
    pub(super) async fn set_times(&self, request: SetTimes) -> Result<Empty, Refusal> {
        let SetTimes { args, modified, accessed: _ } = request;
        let bucket = self.bucket(&args.volume, &args.bucket).await?;
        let path = FilePath::parse(&args.key)?;
        let missing = || Refusal::new(Status::KeyNotFound, format!("{} not found", path.as_str()));
        let key = match self.find(&bucket, &path, BlockSelection::None).await? {
            Some(PathTarget::File(_)) => path.file_key(),
            Some(PathTarget::Directory(_)) => path.directory_key(),
            Some(PathTarget::Root) => {
                return Err(Refusal::not_supported("changing a bucket's modification time"));
            }
            None => None,
        };
        let key = key.ok_or_else(missing)?;
        // −1 leaves the time unchanged.
        if modified.cast_signed() < 0 {
            return Ok(Empty {});
        }
        let request = UpdateVersion {
            by: self.cx.by(),
            bucket: bucket.path.clone(),
            key,
            version: None,
            change: VersionChange::Modified(Timestamp(modified)),
        };
        match self.cx.om().update_version(self.cx.call(), request).await {
            Ok(_) => Ok(Empty {}),
            Err(CallError::Rejected(UpdateVersionRejected::Bucket(why))) => {
                Err(refused(why, &bucket.path))
            }
            Err(CallError::Rejected(UpdateVersionRejected::NoSuchKey)) => Err(missing()),
            Err(error) => Err(failed(&error)),
        }
    }
}

pub(super) fn no_such_file(path: &FilePath) -> Refusal {
    Refusal::new(Status::FileNotFound, format!("no such file or directory: {}", path.as_str()))
}

/// Returns the fields that are common to all keys.
pub(super) fn plain_info(bucket: &Bucket, key: &str, modified: Timestamp) -> KeyInfo {
    KeyInfo {
        volume: bucket.path.volume().as_str().to_owned(),
        bucket: bucket.path.name().as_str().to_owned(),
        key: key.to_owned(),
        replication_type: RATIS,
        factor: Some(match bucket.info.replication {
            Replication::One => 1,
            Replication::Three => 3,
        }),
        created: modified.0,
        modified: modified.0,
        ..KeyInfo::default()
    }
}
