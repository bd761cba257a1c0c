//! Commands for file system buckets and their directories.

use om_core::rows::BucketLayout;
use om_core::*;
use types::{BucketName, Replication, VolumeName};

use crate::values::{NOW, deletion, update, user};

pub(super) fn commands() -> Vec<Command> {
    vec![
        CreateBucket {
            volume: VolumeName::s3v(),
            name: BucketName::parse("photos").expect("legal"),
            owner: user(),
            location: None,
            replication: Replication::Three,
            limit: 100,
            now: NOW,
            object_lock: None,
            acl: None,
            ownership: None,
            tags: None,
            layout: Some(BucketLayout::FileSystem),
        }
        .into(),
        DeleteKey {
            bucket: types::BucketId::for_file_system(types::LogIndex(7)),
            deletion: KeyDeletion { recursive: true, ..deletion() },
            now: NOW,
            owner: None,
            origin: None,
            replace_limit: None,
        }
        .into(),
        PurgeDirectories { limit: 1000, now: NOW }.into(),
        update(VersionChange::Modified(NOW)),
    ]
}

/// Clones the command if it is a commit that requires a parent directory. Returns `None` otherwise.
pub(super) fn with_parent(command: &Command) -> Option<Command> {
    let mut command = command.clone();
    let Command::CommitKey(commit) = &mut command else { return None };
    commit.parent = Some(types::ObjectId(9));
    Some(command)
}
