//! Metadata-only object copies: the copy shares the source's blocks.

use om_access::{Action, AuthzContext, Target};
use om_api as api;
use om_core::namespace::Missing;
use om_core::rows::KeyRow;
use om_core::{AuthorizedSnapshot, CopySource};
use rpc::{CallContext, CallError};
use tables::ReadTables;
use types::{BucketPath, ObjectKey, VersionId};

use super::OmService;
use super::bucket_access::BucketAccess;
use super::calls::{
    BucketRefusal, Kind, ReadError, denied, proposal_id_for_attempt, retry_on_conflict,
};
use crate::convert::{IntoApi, shown};

/// A rejection type that distinguishes a missing source bucket from a missing destination bucket.
pub(super) trait CopyRefusal: BucketRefusal {
    fn no_such_source_bucket() -> Self;
}

impl CopyRefusal for api::CopyRejected {
    fn no_such_source_bucket() -> Self {
        Self::NoSuchSourceBucket
    }
}

impl CopyRefusal for api::CopyPartRejected {
    fn no_such_source_bucket() -> Self {
        Self::NoSuchSourceBucket
    }
}

/// Source of a copy.
pub(super) struct Source<'r> {
    pub(super) entry: BucketAccess<'r>,
    /// `Err` if the source is missing. The command checks this again and reports it.
    pub(super) row: Result<KeyRow, Missing>,
}

impl Source<'_> {
    pub(super) fn authorized(&self) -> Option<Box<AuthorizedSnapshot>> {
        Some(Box::new(AuthorizedSnapshot::from_row(self.row.as_ref().ok())))
    }
}

impl OmService {
    /// Opens the source of a copy for reading.
    pub(super) fn enter_source<'r, R: CopyRefusal>(
        &self,
        tables: &dyn ReadTables,
        by: &'r api::Requester,
        (bucket, key, version): (&BucketPath, &ObjectKey, Option<VersionId>),
    ) -> Result<Source<'r>, ReadError<R>> {
        let entry = self.open_as::<R>(tables, by, bucket, R::no_such_source_bucket, |context| {
            context.expected_source_owner.as_deref()
        })?;
        let read = if version.is_some() { Action::GetObjectVersion } else { Action::GetObject };
        let row = entry.object(tables, read, key, version)?;
        Ok(Source { entry, row })
    }

    pub(super) async fn copy_key(
        &self,
        cx: CallContext,
        request: api::CopyKey,
    ) -> Result<api::KeyCopied, CallError<api::CopyRejected>> {
        retry_on_conflict(api::CopyRejected::Changed, |attempt| {
            self.try_to_copy_key(&cx, request.clone(), attempt)
        })
        .await
    }

    async fn try_to_copy_key(
        &self,
        cx: &CallContext,
        request: api::CopyKey,
        attempt: u8,
    ) -> Result<api::KeyCopied, CallError<api::CopyRejected>> {
        type Rejected = api::CopyRejected;
        let (written, bucket, rules, (source, authorized), wanted, storage, origin, replace_limit) =
            self.log
                .read(cx.deadline, |tables| {
                    let entry = self.open::<Rejected>(tables, &request.by, &request.bucket)?;
                    let limit = entry.allow_write_if(tables, &request.key, &request.condition)?;
                    let from =
                        (&request.source_bucket, &request.source_key, request.source_version);
                    let source = self.enter_source::<Rejected>(tables, &request.by, from)?;
                    allow_tags(&entry, &source, &request)?;
                    let written = entry.new_object_access::<Rejected>(tables)?;
                    let BucketAccess { identity, bucket, .. } = &entry;
                    let wanted = self.wanted_encryption(
                        tables,
                        identity,
                        bucket,
                        request.encryption.as_ref(),
                    )?;
                    let storage = self.storage(request.storage_class.as_deref())?;
                    let of = (
                        bucket.id,
                        self.lifecycles.get(tables, bucket)?,
                        (source.entry.bucket.id, source.authorized()),
                    );
                    Ok((written, of.0, of.1, of.2, wanted, storage, entry.origin(cx), limit))
                })
                .await?;
        let encryption = self.copy_encryption(wanted, request.same_key_as).await?;
        let shown = encryption.as_ref().and_then(shown);
        let object = self.ids.next(cx.deadline).await?;
        let key = request.key.clone();
        let command = om_core::CopyKey {
            source: CopySource {
                bucket: source,
                key: request.source_key,
                version: request.source_version,
                conditions: request.source_conditions,
                authorized,
            },
            bucket,
            key: request.key,
            attributes: request.attributes,
            replication: storage.as_ref().map(|storage| storage.replication),
            storage_class: request.storage_class,
            condition: request.condition,
            object,
            owner: Some(written.owner),
            max_size: self.config.max_put,
            now: self.clock.stamp(),
            checksum: request.checksum,
            lock: request.lock,
            tags: request.tags,
            encryption,
            acl: written.acl,
            website_redirect: request.website_redirect,
            origin,
            replace_limit,
        };
        let copied = self
            .log
            .propose(proposal_id_for_attempt(cx, Kind::Copy, attempt), command, cx.deadline)
            .await;
        let copied: api::KeyCopied = copied
            .map(IntoApi::into_api)
            .map_err(|error| error.map_rejection(IntoApi::into_api))?;
        let committed = self.with_end(rules, (bucket, &key), copied.committed);
        Ok(api::KeyCopied { committed, encryption: shown, ..copied })
    }
}

/// Authorizes reading the source's tags and writing tags to the copy.
fn allow_tags(
    entry: &BucketAccess<'_>,
    source: &Source<'_>,
    request: &api::CopyKey,
) -> Result<(), ReadError<api::CopyRejected>> {
    let Ok(row) = &source.row else { return Ok(()) };
    if request.tags.is_some() || row.body.attributes.tags.is_empty() {
        return Ok(());
    }
    let versioned = request.source_version.is_some();
    let read = if versioned { Action::GetObjectVersionTagging } else { Action::GetObjectTagging };
    source.entry.allow(read, Target::Object(&request.source_key, row))?;
    let mut written = entry.properties.clone();
    written.tags = &row.body.attributes.tags;
    let authz = AuthzContext { properties: &written, ..entry.authz() };
    authz.allow(Action::PutObjectTagging, Target::Key(&request.key)).map_err(denied)
}
