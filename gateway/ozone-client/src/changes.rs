//! Renames and deletes files and directories.
//!
//! In a bucket with directories, a single command renames or deletes a whole directory. A flat
//! bucket stores only keys, so the client renames or deletes every key in the directory. If the
//! client is interrupted, rerunning the command handles the remaining keys.
//!
//! Retrying an interrupted move would find that the target exists and nest the remaining keys
//! inside it. To prevent this, an empty marker file in the target flags the move as unfinished.

use ozone_core::messages::files::{DeleteKeys, KeyArgs, KeyNames, KeyRequest, ListKeys, RenameKey};
use ozone_core::messages::namespace::{BucketLayout, BucketName as NamedBucket};
use ozone_core::messages::om::{Command, RequestBody, ResponseBody, Status};
use ozone_core::names::FilePath;
use types::{BucketName, VolumeName};

use crate::files::args;
use crate::{ClientError, Entry, OzoneClient};

/// Page size for listing the keys of a flat bucket. Each page is deleted with one request.
const PAGE: i32 = 1_000;

impl OzoneClient {
    /// Renames a file or directory. If `target` is a directory, moves the source into it, as `mv`
    /// does.
    pub async fn rename(
        &mut self,
        bucket: (&VolumeName, &BucketName),
        source: &FilePath,
        target: &FilePath,
    ) -> Result<(), ClientError> {
        if source == target || self.has_directories(bucket).await? {
            return self.rename_key(bucket, source.as_str(), target.as_str()).await;
        }
        if let Some(target) = self.unfinished_move(bucket, source, target).await? {
            return self.finish_move(bucket, source, &target).await;
        }
        let is_directory = self.status(bucket, source).await?.is_directory;
        let target = self.new_path(bucket, source, target).await?;
        if target == *source {
            return Ok(());
        }
        if !is_directory {
            return self.rename_key(bucket, source.as_str(), target.as_str()).await;
        }
        if target.directory_prefix().starts_with(&source.directory_prefix()) {
            let text = "a directory cannot be moved into itself";
            return Err(ClientError::status(Status::KeyRenameError, text));
        }
        if let Some(marker) = marker(source, &target) {
            match self.write::<ClientError>(bucket, &marker, true, |_| Ok(None)).await {
                // A move uses no additional space, so it must succeed even when the bucket's quota
                // is exhausted.
                Err(ClientError::Status { status: Status::QuotaExceeded, .. }) => {}
                outcome => outcome?,
            }
        }
        self.finish_move(bucket, source, &target).await
    }

    /// Returns the new path of the directory `source` if its move to `target` was interrupted.
    async fn unfinished_move(
        &mut self,
        bucket: (&VolumeName, &BucketName),
        source: &FilePath,
        target: &FilePath,
    ) -> Result<Option<FilePath>, ClientError> {
        if self.find(bucket, source).await?.is_some_and(|entry| !entry.is_directory) {
            return Ok(None);
        }
        for path in [Some(target.clone()), target.child(source.name()).ok()].into_iter().flatten() {
            if let Some(marker) = marker(source, &path)
                && self.find(bucket, &marker).await?.is_some()
            {
                return Ok(Some(path));
            }
        }
        Ok(None)
    }

    /// Moves all keys of the directory `source` to its new path, and deletes the marker.
    async fn finish_move(
        &mut self,
        bucket: (&VolumeName, &BucketName),
        source: &FilePath,
        target: &FilePath,
    ) -> Result<(), ClientError> {
        let (from, to) = (source.directory_prefix(), target.directory_prefix());
        let mut last = String::new();
        loop {
            let keys = self.keys(bucket, &from, last).await?;
            for key in &keys {
                let Some(name) = key.strip_prefix(&from) else { continue };
                match self.rename_key(bucket, key, &format!("{to}{name}")).await {
                    // The key was renamed by an earlier attempt whose response was lost, or deleted
                    // by another client.
                    Err(error) if error.is_not_found() => {}
                    outcome => outcome?,
                }
            }
            let Some(key) = keys.into_iter().last() else { break };
            last = key;
        }
        let Some(marker) = marker(source, target) else { return Ok(()) };
        self.delete_keys(bucket, vec![marker.as_str().to_owned()]).await
    }

    /// Resolves the destination path for moving `source` to `target` in a flat bucket. Fails if the
    /// destination exists or its parent is not a directory.
    async fn new_path(
        &mut self,
        bucket: (&VolumeName, &BucketName),
        source: &FilePath,
        target: &FilePath,
    ) -> Result<FilePath, ClientError> {
        let exists = |path: &FilePath| {
            let text = format!("{} exists", path.as_str());
            ClientError::status(Status::KeyAlreadyExists, text)
        };
        match self.find(bucket, target).await? {
            Some(found) if found.is_directory => {
                let path = target.child(source.name()).map_err(|error| {
                    ClientError::status(Status::InvalidKeyName, error.to_string())
                })?;
                let is_free = path == *source || self.find(bucket, &path).await?.is_none();
                if is_free { Ok(path) } else { Err(exists(&path)) }
            }
            Some(_) => Err(exists(target)),
            None => {
                let parent = target.parent().unwrap_or_else(|| target.clone());
                if self.status(bucket, &parent).await?.is_directory {
                    return Ok(target.clone());
                }
                let text = format!("{} is a file", parent.as_str());
                Err(ClientError::status(Status::KeyRenameError, text))
            }
        }
    }

    async fn rename_key(
        &mut self,
        (volume, bucket): (&VolumeName, &BucketName),
        key: &str,
        to: &str,
    ) -> Result<(), ClientError> {
        let args = KeyArgs {
            volume: volume.as_str().into(),
            bucket: bucket.as_str().into(),
            key: key.into(),
            ..KeyArgs::default()
        };
        let request = RequestBody::RenameKey(RenameKey { args, to: to.into() });
        self.ask(Command::RenameKey, request).await.map(drop)
    }

    /// Deletes a file or an empty directory. If `recursive` is set, non-empty directories are
    /// deleted too.
    pub async fn delete(
        &mut self,
        bucket: (&VolumeName, &BucketName),
        path: &FilePath,
        recursive: bool,
    ) -> Result<(), ClientError> {
        let is_one_key = path.is_root()
            || self.has_directories(bucket).await?
            || !self.status(bucket, path).await?.is_directory;
        if is_one_key {
            let args = KeyArgs { recursive: Some(recursive), ..args(bucket, path) };
            let request = RequestBody::DeleteKey(KeyRequest { args });
            return self.ask(Command::DeleteKey, request).await.map(drop);
        }
        let prefix = path.directory_prefix();
        let mut last = String::new();
        loop {
            let keys = self.keys(bucket, &prefix, last).await?;
            if !recursive && keys.iter().any(|key| *key != prefix) {
                let text = format!("the directory {} is not empty", path.as_str());
                return Err(ClientError::status(Status::DirectoryNotEmpty, text));
            }
            let Some(key) = keys.last().cloned() else { return Ok(()) };
            last = key;
            self.delete_keys(bucket, keys).await?;
        }
    }

    async fn delete_keys(
        &mut self,
        (volume, bucket): (&VolumeName, &BucketName),
        keys: Vec<String>,
    ) -> Result<(), ClientError> {
        let keys =
            KeyNames { volume: volume.as_str().into(), bucket: bucket.as_str().into(), keys };
        let request = RequestBody::DeleteKeys(DeleteKeys { keys: Some(keys) });
        let response = self.send(Command::DeleteKeys, request).await?;
        let Some(ResponseBody::DeleteKeys(deleted)) = response.body else {
            return Err(ClientError::refused(response));
        };
        // Missing keys were deleted by another client, or by an earlier attempt whose response was
        // lost.
        let missing = Some(Status::KeyNotFound.as_str());
        match deleted.errors.into_iter().find(|error| error.code.as_deref() != missing) {
            None => Ok(()),
            Some(error) => {
                let (key, reason) = (error.key, error.message);
                let text = format!("{}: {}", key.unwrap_or_default(), reason.unwrap_or_default());
                Err(ClientError::status(Status::PartialDelete, text))
            }
        }
    }

    /// Returns the next page of keys that have this prefix and come after `last`. The page is empty
    /// at the end of the listing.
    async fn keys(
        &mut self,
        (volume, bucket): (&VolumeName, &BucketName),
        prefix: &str,
        last: String,
    ) -> Result<Vec<String>, ClientError> {
        let list = ListKeys {
            volume: volume.as_str().into(),
            bucket: bucket.as_str().into(),
            start: Some(last),
            prefix: Some(prefix.into()),
            limit: Some(PAGE),
        };
        match self.ask(Command::ListKeys, RequestBody::ListKeys(list)).await? {
            ResponseBody::ListKeys(page) => {
                Ok(page.keys.into_iter().map(|info| info.key).collect())
            }
            _ => Err(ClientError::Unexpected),
        }
    }

    /// Returns `None` if nothing exists at this path.
    async fn find(
        &mut self,
        bucket: (&VolumeName, &BucketName),
        path: &FilePath,
    ) -> Result<Option<Entry>, ClientError> {
        match self.status(bucket, path).await {
            Err(error) if error.is_not_found() => Ok(None),
            found => found.map(Some),
        }
    }

    /// Returns `true` if the bucket has real directories, and `false` if it is flat.
    async fn has_directories(
        &mut self,
        (volume, bucket): (&VolumeName, &BucketName),
    ) -> Result<bool, ClientError> {
        let name = NamedBucket { volume: volume.as_str().into(), bucket: bucket.as_str().into() };
        match self.ask(Command::InfoBucket, RequestBody::InfoBucket(name)).await? {
            ResponseBody::InfoBucket(found) => {
                let layout = found.info.and_then(|info| info.layout);
                Ok(layout == Some(BucketLayout::FileSystemOptimized as i32))
            }
            _ => Err(ClientError::Unexpected),
        }
    }
}

/// Returns the path of the file that marks an unfinished move, or `None` if it would be too long.
/// Hadoop's jobs ignore files whose names begin with an underscore.
fn marker(source: &FilePath, target: &FilePath) -> Option<FilePath> {
    let paths = format!("{}:{}", source.as_str(), target.as_str());
    target.child(&format!("_MOVING_{:08x}", crc_fast::crc32_iscsi(paths.as_bytes()))).ok()
}
