//! Lists directories and keys.

use om_api::{BlockSelection, KeySummary, ListEntry, ListStart};
use ozone_core::messages::files::{
    BasicKeyInfo, FileStatus, FileStatusLight, KeyInfo, KeysFound, LightKeysFound,
    LightStatusesFound, ListKeys, ListStatus, StatusesFound,
};
use ozone_core::messages::om::Status;
use ozone_core::names::FilePath;

use super::call::{Bucket, Command};
use super::data::READ_BLOCK;
use super::files::{no_such_file, plain_info};
use super::refusal::Refusal;

/// Maximum number of entries in a response. Clients ask for up to 1,024.
const MAX_ENTRIES: usize = 10_000;
/// Maximum number of keys to request from the OM at a time.
const PAGE: usize = 1_000;

/// Entries of a directory.
pub(super) struct Statuses(Vec<FileStatus>);

impl Statuses {
    pub(super) fn into_statuses(self) -> StatusesFound {
        StatusesFound { statuses: self.0 }
    }

    pub(super) fn into_light(self) -> LightStatusesFound {
        let light = |status: FileStatus| FileStatusLight {
            volume: status.info.as_ref().map(|info| info.volume.clone()),
            bucket: status.info.as_ref().map(|info| info.bucket.clone()),
            info: status.info.map(to_basic),
            block_size: status.block_size,
            is_directory: status.is_directory,
        };
        LightStatusesFound { statuses: self.0.into_iter().map(light).collect() }
    }
}

/// A page of keys, without their locations.
pub(super) struct Keys {
    keys: Vec<KeyInfo>,
    is_truncated: bool,
}

impl Keys {
    pub(super) fn into_keys(self) -> KeysFound {
        KeysFound { keys: self.keys, is_truncated: Some(self.is_truncated) }
    }

    pub(super) fn into_light(self) -> LightKeysFound {
        LightKeysFound {
            keys: self.keys.into_iter().map(to_basic).collect(),
            is_truncated: Some(self.is_truncated),
        }
    }
}

fn to_basic(info: KeyInfo) -> BasicKeyInfo {
    BasicKeyInfo {
        key: Some(info.key),
        size: Some(info.size),
        created: Some(info.created),
        modified: Some(info.modified),
        replication_type: Some(info.replication_type),
        factor: info.factor,
        etag: None,
        owner: info.owner,
        is_file: info.is_file,
    }
}

impl Command<'_> {
    /// Returns the entries of a directory, beginning with `start`, which clients set to the last
    /// entry of the previous page. A page with fewer entries than requested is the last one.
    pub(super) async fn list_status(&self, request: ListStatus) -> Result<Statuses, Refusal> {
        let ListStatus { args, recursive, start, limit, .. } = request;
        let bucket = self.bucket(&args.volume, &args.bucket).await?;
        let path = FilePath::parse(&args.key)?;
        let found = self.find(&bucket, &path, BlockSelection::None).await?;
        let found = found.ok_or_else(|| no_such_file(&path))?;
        if !found.is_directory() {
            return Ok(Statuses(vec![self.status(&bucket, &path, &found)]));
        }
        let limit = usize::try_from(limit).unwrap_or(MAX_ENTRIES).min(MAX_ENTRIES);
        let prefix = path.directory_prefix();
        let mut next = Some(self.start(&bucket, &prefix, &start).await?);
        let mut statuses = Vec::new();
        while let Some(at) = next.filter(|_| statuses.len() < limit) {
            // The directory itself may be among the keys, so request one more.
            let count = (limit - statuses.len() + 1).min(PAGE) as u32;
            let delimiter = (!recursive).then_some("/");
            let (entries, following) = self.page(&bucket, &prefix, delimiter, at, count).await?;
            let entries =
                entries.into_iter().filter_map(|entry| self.entry(&bucket, &prefix, entry));
            statuses.extend(entries);
            next = following;
        }
        statuses.truncate(limit);
        Ok(Statuses(statuses))
    }

    /// Resolves a name to a listing cursor. Clients omit a directory's trailing slash, so this
    /// method must find out whether the entry is a directory. It uses a listing instead of a
    /// lookup, because the requester may have only list permission.
    async fn start(
        &self,
        bucket: &Bucket,
        prefix: &str,
        start: &str,
    ) -> Result<ListStart, Refusal> {
        let path = FilePath::parse(start)?;
        if path.is_root() || !path.as_str().starts_with(prefix) {
            return Ok(ListStart::Beginning);
        }
        let file = ListStart::At(path.as_str().to_owned());
        let (first, _) = self.page(bucket, path.as_str(), None, file.clone(), 1).await?;
        let is_file = matches!(
            first.first(),
            Some(ListEntry::Key(summary)) if summary.key.as_str() == path.as_str()
        );
        let directory = path.directory_key().filter(|_| !is_file);
        match directory {
            Some(key) if self.has_keys(bucket, &key).await? => {
                Ok(ListStart::At(path.directory_prefix()))
            }
            _ => Ok(file),
        }
    }

    /// Returns the status of a listed key. Returns `None` for the listed directory itself, and for
    /// names that clients cannot use as paths, such as `a//b`.
    fn entry(&self, bucket: &Bucket, prefix: &str, entry: ListEntry) -> Option<FileStatus> {
        let key = match &entry {
            ListEntry::Key(summary) => summary.key.as_str(),
            ListEntry::CommonPrefix(common) => common,
        };
        let path = FilePath::parse(key).ok()?;
        let is_directory = key.ends_with('/');
        if key == prefix || path.as_str() != key.strip_suffix('/').unwrap_or(key) {
            return None;
        }
        let info = match &entry {
            ListEntry::Key(summary) if !is_directory => self.summary_info(bucket, summary),
            ListEntry::Key(summary) => {
                let name = if bucket.has_directories() { path.as_str() } else { key };
                let info = self.summary_info(bucket, summary);
                KeyInfo { key: name.to_owned(), is_file: Some(false), ..info }
            }
            ListEntry::CommonPrefix(_) => {
                let info = plain_info(bucket, key, bucket.info.created);
                KeyInfo { is_file: Some(false), ..info }
            }
        };
        Some(FileStatus {
            info: Some(info),
            block_size: Some(if is_directory { 0 } else { READ_BLOCK }),
            is_directory: Some(is_directory),
        })
    }

    fn summary_info(&self, bucket: &Bucket, summary: &KeySummary) -> KeyInfo {
        KeyInfo {
            size: summary.size,
            is_file: Some(true),
            owner: Some(summary.owner.id.0.clone()),
            ..plain_info(bucket, summary.key.as_str(), summary.last_modified)
        }
    }

    pub(super) async fn list_keys(&self, request: ListKeys) -> Result<Keys, Refusal> {
        let bucket = self.bucket(&request.volume, &request.bucket).await?;
        let prefix = request.prefix.unwrap_or_default();
        let limit = usize::try_from(request.limit.unwrap_or(PAGE as i32))
            .map_err(|_| Refusal::new(Status::InvalidRequest, "the number of keys is negative"))?
            .min(MAX_ENTRIES);
        let start = request.start.filter(|start| !start.is_empty());
        let mut next = Some(start.map_or(ListStart::Beginning, ListStart::After));
        let mut keys = Vec::new();
        while keys.len() < limit
            && let Some(at) = next.take()
        {
            let count = (limit - keys.len()).min(PAGE) as u32;
            let (entries, following) = self.page(&bucket, &prefix, None, at, count).await?;
            keys.extend(entries.into_iter().filter_map(|entry| match entry {
                ListEntry::Key(summary) => Some(self.summary_info(&bucket, &summary)),
                ListEntry::CommonPrefix(_) => None,
            }));
            next = following;
        }
        Ok(Keys { keys, is_truncated: next.is_some() })
    }
}
