//! Looks up, renames and deletes keys.

use om_api::{
    BlockSelection, DeleteKey, DeleteKeyRejected, DeleteKeys as DeleteMany, KeyDeletion,
    ReadConditions, RenameKey, RenameRejected, WriteCondition,
};
use ozone_core::messages::files::{
    DeleteError, DeleteKeys, FileFound, KeyArgs, KeyFound, KeyNames, KeysDeleted,
    RenameKey as Renaming,
};
use ozone_core::messages::namespace::Empty;
use ozone_core::messages::om::Status;
use ozone_core::names::FilePath;
use rpc::CallError;
use types::ObjectKey;

use super::call::{Bucket, Command, refused};
use super::files::PathTarget;
use super::refusal::{Refusal, conflict, failed};

/// Maximum number of keys per delete request.
const MAX_DELETES: usize = 100_000;
/// Maximum number of keys deleted per OM call (one Raft log entry).
const DELETES_PER_CALL: usize = 1_000;

fn no_such_key(key: &str) -> Refusal {
    Refusal::new(Status::KeyNotFound, format!("key {key} does not exist"))
}

pub(super) fn parse_key(key: &str) -> Result<ObjectKey, Refusal> {
    ObjectKey::parse(key)
        .map_err(|_| Refusal::new(Status::InvalidKeyName, format!("{key:?} is not a valid key")))
}

impl Command<'_> {
    pub(super) async fn look_up_key(&self, args: KeyArgs) -> Result<KeyFound, Refusal> {
        self.get_key_info(args).await.map(|found| KeyFound { info: found.info })
    }

    /// Returns a file and its block locations, or a directory.
    pub(super) async fn get_key_info(&self, args: KeyArgs) -> Result<FileFound, Refusal> {
        let bucket = self.bucket(&args.volume, &args.bucket).await?;
        if !bucket.has_directories() {
            let key = parse_key(&args.key)?;
            let read = self.look_up(&bucket.path, &key, BlockSelection::None, None).await?;
            let read = read.ok_or_else(|| no_such_key(&args.key))?;
            return Ok(FileFound { info: Some(self.located_info(&bucket, &key, &read)) });
        }
        let path = FilePath::parse(&args.key)?;
        let found = self.find(&bucket, &path, BlockSelection::None).await?;
        let info = match (&found, path.file_key()) {
            (Some(PathTarget::File(read)), Some(key)) => {
                Some(self.located_info(&bucket, &key, read))
            }
            (Some(found), _) => self.status(&bucket, &path, found).info,
            (None, _) => None,
        };
        info.map(|info| FileFound { info: Some(info) }).ok_or_else(|| no_such_key(&args.key))
    }

    pub(super) async fn rename(&self, request: Renaming) -> Result<Empty, Refusal> {
        let Renaming { args, to } = request;
        let bucket = self.bucket(&args.volume, &args.bucket).await?;
        if !bucket.has_directories() {
            let (source, target) = (parse_key(&args.key)?, parse_key(&to)?);
            return self.rename_key(&bucket, source, target).await;
        }
        let (source, target) = (FilePath::parse(&args.key)?, FilePath::parse(&to)?);
        let found = self.find(&bucket, &source, BlockSelection::None).await?;
        let Some(found) = found else {
            // If the source is missing, an earlier attempt may have renamed it. Only the OM can
            // tell.
            let target = if target.is_root() { target.child(source.name())? } else { target };
            return match source.file_key().zip(target.file_key()) {
                Some((from, to)) if from != to => self.rename_key(&bucket, from, to).await,
                _ => Err(no_such_key(&args.key)),
            };
        };
        if source == target {
            return Ok(Empty {});
        }
        // Renaming to an existing directory moves the source into it, as `mv` does.
        let target = match self.find(&bucket, &target, BlockSelection::None).await? {
            Some(PathTarget::File(_)) => return Err(exists(&target)),
            Some(PathTarget::Root | PathTarget::Directory(_)) => target.child(source.name())?,
            None => {
                self.check_parent(&bucket, &target).await?;
                target
            }
        };
        let key = |path: &FilePath| {
            if found.is_directory() { path.directory_key() } else { path.file_key() }
        };
        match (key(&source), key(&target)) {
            (Some(source), Some(target)) => self.rename_key(&bucket, source, target).await,
            _ => Err(Refusal::new(Status::KeyRenameError, "a bucket cannot be renamed")),
        }
    }

    /// Checks that the rename target's parent directory exists. Other writes create missing
    /// parents.
    async fn check_parent(&self, bucket: &Bucket, target: &FilePath) -> Result<(), Refusal> {
        let Some(parent) = target.parent() else { return Ok(()) };
        match self.find(bucket, &parent, BlockSelection::None).await? {
            Some(found) if found.is_directory() => Ok(()),
            _ => Err(Refusal::new(
                Status::KeyRenameError,
                format!("the directory {} does not exist", parent.as_str()),
            )),
        }
    }

    async fn rename_key(
        &self,
        bucket: &Bucket,
        source: ObjectKey,
        key: ObjectKey,
    ) -> Result<Empty, Refusal> {
        if source == key {
            return Ok(Empty {});
        }
        let request = RenameKey {
            by: self.cx.by(),
            bucket: bucket.path.clone(),
            source: source.clone(),
            source_conditions: ReadConditions::default(),
            key: key.clone(),
            condition: WriteCondition::IfAbsent,
            conditions: ReadConditions::default(),
            token: None,
        };
        match self.cx.om().rename_key(self.only_change(), request).await {
            Ok(_) => Ok(Empty {}),
            Err(CallError::Rejected(rejection)) => Err(match rejection {
                RenameRejected::Bucket(why) => refused(why, &bucket.path),
                RenameRejected::NoSuchSource | RenameRejected::NoSuchKey => {
                    no_such_key(source.as_str())
                }
                RenameRejected::PreconditionFailed(_) => Refusal::new(
                    Status::KeyAlreadyExists,
                    format!("the key {} already exists", key.as_str()),
                ),
                RenameRejected::Path(path) => {
                    Refusal { status: Status::KeyRenameError, ..conflict(path) }
                }
                other => Refusal::new(Status::KeyRenameError, other.to_string()),
            }),
            Err(error) => Err(failed(&error)),
        }
    }

    pub(super) async fn delete_key(&self, args: KeyArgs) -> Result<Empty, Refusal> {
        let bucket = self.bucket(&args.volume, &args.bucket).await?;
        self.delete(&bucket, &args.key, args.recursive.unwrap_or(false)).await?;
        Ok(Empty {})
    }

    async fn delete(&self, bucket: &Bucket, name: &str, recursive: bool) -> Result<(), Refusal> {
        let deletion = KeyDeletion { recursive, ..self.deletion(bucket, name).await? };
        let request = DeleteKey { by: self.cx.by(), bucket: bucket.path.clone(), deletion };
        match self.cx.om().delete_key(self.only_change(), request).await {
            Ok(_) => Ok(()),
            Err(CallError::Rejected(rejection)) => Err(not_deleted(bucket, name, rejection)),
            Err(error) => Err(failed(&error)),
        }
    }

    /// Returns the [`KeyDeletion`] for a file or an empty directory.
    async fn deletion(&self, bucket: &Bucket, name: &str) -> Result<KeyDeletion, Refusal> {
        let key = if bucket.has_directories() {
            let path = FilePath::parse(name)?;
            match self.find(bucket, &path, BlockSelection::None).await? {
                // If the key is missing, an earlier attempt may have deleted it. Only the OM can
                // tell.
                Some(PathTarget::File(_)) | None => path.file_key(),
                Some(PathTarget::Directory(_)) => path.directory_key(),
                Some(PathTarget::Root) => None,
            }
        } else {
            Some(parse_key(name)?)
        };
        let key = key.ok_or_else(|| no_such_key(name))?;
        Ok(KeyDeletion { condition: WriteCondition::IfPresent, ..KeyDeletion::new(key) })
    }

    /// Deletes files and empty directories. The response lists the keys that could not be deleted,
    /// with the reasons.
    pub(super) async fn delete_keys(&self, request: DeleteKeys) -> Result<KeysDeleted, Refusal> {
        let KeyNames { volume, bucket, keys } = request.keys.unwrap_or_default();
        if keys.len() > MAX_DELETES {
            return Err(Refusal::new(Status::InvalidRequest, "too many keys in one request"));
        }
        let found = self.bucket(&volume, &bucket).await?;
        let (mut remaining, mut errors) = (Vec::new(), Vec::new());
        for names in keys.chunks(DELETES_PER_CALL) {
            for (key, outcome) in names.iter().zip(self.delete_many(&found, names).await) {
                let Err(refusal) = outcome else { continue };
                errors.push(DeleteError {
                    key: Some(key.clone()),
                    code: Some(refusal.status.as_str().to_owned()),
                    message: Some(refusal.message),
                });
                remaining.push(key.clone());
            }
        }
        let status = Some(errors.is_empty());
        Ok(KeysDeleted {
            remaining: Some(KeyNames { volume, bucket, keys: remaining }),
            status,
            errors,
        })
    }

    /// Deletes up to [`DELETES_PER_CALL`] keys in a single OM call. Returns the outcome for each
    /// key.
    async fn delete_many(&self, bucket: &Bucket, names: &[String]) -> Vec<Result<(), Refusal>> {
        let mut deletions = Vec::with_capacity(names.len());
        let mut outcomes = Vec::with_capacity(names.len());
        for name in names {
            let deletion = self.deletion(bucket, name).await;
            outcomes.push(deletion.map(|deletion| deletions.push(deletion)));
        }
        if deletions.is_empty() {
            return outcomes;
        }
        let request = DeleteMany { by: self.cx.by(), bucket: bucket.path.clone(), deletions };
        let deleted = match self.cx.om().delete_keys(self.cx.call(), request).await {
            Ok(deleted) => deleted,
            Err(error) => {
                let refusal = match error {
                    CallError::Rejected(why) => refused(why, &bucket.path),
                    error => failed(&error),
                };
                return outcomes
                    .into_iter()
                    .map(|outcome| outcome.and_then(|()| Err(refusal.clone())))
                    .collect();
            }
        };
        let mut deleted = deleted.into_iter();
        let outcome_of = |(name, outcome): (&String, Result<(), Refusal>)| {
            outcome?;
            match deleted.next() {
                Some(Ok(_)) => Ok(()),
                Some(Err(rejection)) => Err(not_deleted(bucket, name, rejection)),
                None => Err(Refusal::new(Status::InternalError, "the outcome is unknown")),
            }
        };
        names.iter().zip(outcomes).map(outcome_of).collect()
    }
}

fn not_deleted(bucket: &Bucket, name: &str, rejection: DeleteKeyRejected) -> Refusal {
    match rejection {
        DeleteKeyRejected::Bucket(why) => refused(why, &bucket.path),
        DeleteKeyRejected::NoSuchKey | DeleteKeyRejected::PreconditionFailed(_) => {
            no_such_key(name)
        }
        DeleteKeyRejected::NotEmpty => {
            Refusal::new(Status::DirectoryNotEmpty, format!("the directory {name} is not empty"))
        }
        DeleteKeyRejected::Locked => {
            Refusal::new(Status::PermissionDenied, "the key is protected by Object Lock")
        }
    }
}

fn exists(path: &FilePath) -> Refusal {
    Refusal::new(Status::KeyAlreadyExists, format!("{} exists", path.as_str()))
}
