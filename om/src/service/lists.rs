//! Lists keys and versions, one page at a time.

use om_access::{Action, Target};
use om_api as api;
use om_core::listing::{self, ListEntry, ListedObject, VersionEntry};
use om_core::rows::VersionHead;
use rpc::{CallContext, CallError};
use tables::StorageFault;
use types::ObjectKey;

use super::OmService;
use super::buckets::Names;

/// Maximum number of entries in one page, as in S3.
pub(super) const MAX_ENTRIES: usize = 1_000;

pub(super) fn page_size(limit: u32) -> usize {
    usize::try_from(limit).unwrap_or(usize::MAX).min(MAX_ENTRIES)
}

/// Returns the delimiter, or `None` if it is empty.
pub(super) fn delimiter(text: Option<&String>) -> Option<&str> {
    text.map(String::as_str).filter(|text| !text.is_empty())
}

impl OmService {
    pub(super) async fn list_keys(
        &self,
        cx: CallContext,
        request: api::ListKeys,
    ) -> Result<api::KeyPage, CallError<api::BucketRejected>> {
        self.log
            .read(cx.deadline, |tables| {
                let entry =
                    self.enter(tables, &request.by, &request.bucket, None, Action::ListBucket)?;
                let needed_acl = entry.needed_acl(Action::ListBucket, Target::Bucket);
                let bucket = entry.bucket;
                let delimiter = delimiter(request.delimiter.as_ref());
                let limit = page_size(request.limit);
                let (prefix, start) = (request.prefix.as_str(), &request.start);
                let is_directory = request.directories && bucket.id.is_file_system();
                let page = if is_directory && delimiter == Some("/") {
                    listing::list_directory(tables, bucket.id, prefix, start, limit)?
                } else {
                    listing::list_keys(tables, bucket.id, prefix, delimiter, start, limit)?
                };
                let mut names = Names::new(tables);
                let mut entries = Vec::with_capacity(page.entries.len());
                for entry in page.entries {
                    entries.push(show(entry, &mut names)?);
                }
                Ok(api::KeyPage { entries, next: page.next, seeks: page.seeks, needed_acl })
            })
            .await
    }

    pub(super) async fn list_versions(
        &self,
        cx: CallContext,
        request: api::ListVersions,
    ) -> Result<api::VersionPage, CallError<api::BucketRejected>> {
        self.log
            .read(cx.deadline, |tables| {
                let entry = self.enter(
                    tables,
                    &request.by,
                    &request.bucket,
                    None,
                    Action::ListBucketVersions,
                )?;
                let needed_acl = entry.needed_acl(Action::ListBucketVersions, Target::Bucket);
                let bucket = entry.bucket;
                let delimiter = delimiter(request.delimiter.as_ref());
                let limit = page_size(request.limit);
                let page = listing::list_versions(
                    tables,
                    bucket.id,
                    &request.prefix,
                    delimiter,
                    &request.start,
                    limit,
                )?;
                let mut names = Names::new(tables);
                let entries = page.entries.into_iter().map(|entry| show_version(entry, &mut names));
                Ok(api::VersionPage {
                    entries: entries.collect::<Result<_, _>>()?,
                    more: page.more,
                    seeks: page.seeks,
                    needed_acl,
                })
            })
            .await
    }
}

fn show(entry: ListEntry, names: &mut Names<'_>) -> Result<api::ListEntry, StorageFault> {
    Ok(match entry {
        ListEntry::CommonPrefix(prefix) => api::ListEntry::CommonPrefix(prefix),
        ListEntry::Key(key, object) => api::ListEntry::Key(summary(key, object, names)?),
    })
}

fn summary(
    key: ObjectKey,
    object: ListedObject,
    names: &mut Names<'_>,
) -> Result<api::KeySummary, StorageFault> {
    Ok(api::KeySummary {
        key,
        size: object.size,
        etag: object.etag,
        last_modified: object.modified,
        storage_class: object.storage_class,
        owner: names.shared(&object.owner)?,
        checksum: object.checksum,
    })
}

fn show_version(
    entry: VersionEntry,
    names: &mut Names<'_>,
) -> Result<api::VersionEntry, StorageFault> {
    Ok(match entry {
        VersionEntry::CommonPrefix(prefix) => api::VersionEntry::CommonPrefix(prefix),
        VersionEntry::Version { key, head: VersionHead::Object(head), is_latest } => {
            let version = head.version;
            let object = summary(key, head.into(), names)?;
            api::VersionEntry::Object { object, version, is_latest }
        }
        VersionEntry::Version { key, head: VersionHead::Marker(marker), is_latest } => {
            api::VersionEntry::DeleteMarker {
                version: marker.version,
                marker: api::MarkerSummary {
                    key,
                    last_modified: marker.modified,
                    owner: names.show(&marker.owner)?,
                },
                is_latest,
            }
        }
    })
}
