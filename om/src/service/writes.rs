//! Writes objects: opens sessions, adds blocks, and commits or abandons the write.

use std::time::Instant;

use om_access::{Action, Identity, Target};
use om_api as api;
use om_api::BucketRejected::NoSuchBucket;
use om_core::rows::{BucketRow, Encryption, Scheme, Session, SessionEncryption, Storage};
use om_core::{CommitInline, ConditionFailed, ExtendSession, OpenSession, namespace, paths, quota};
use rpc::{CallContext, CallError, Never, NotApplied};
use scm_api::token::Access;
use tables::ReadTables;
use types::sealed::stored_length;
use types::{
    BlockId, BlockLocation, BucketId, InlineData, ObjectId, ObjectKey, PipelineId, Replication,
    Timestamp,
};

use super::OmService;
use super::bucket_access::BucketAccess;
use super::calls::{Kind, ReadError, Refusal, proposal_id};
use super::encryption::{ResolvedEncryption, Sealing, named};
use crate::blocks::{LeasedBlock, NoBlocks};
use crate::convert::{IntoApi, IntoCore};
use crate::lifecycles::Rules;

const STANDARD: &str = "STANDARD";

/// A rejection type with a variant for an unknown storage class.
pub(super) trait StorageRefusal: Refusal {
    fn invalid_storage_class() -> Self;
}

macro_rules! refusals {
    ($($name:ident),* $(,)?) => {$(
        impl StorageRefusal for api::$name {
            fn invalid_storage_class() -> Self { Self::InvalidStorageClass }
        }
    )*};
}

refusals!(OpenKeyRejected, CopyRejected, CreateUploadRejected);

/// Maximum number of blocks in one reply. A writer requests more blocks as it goes, so a client
/// cannot reserve many blocks by declaring a large size.
const MAX_BLOCKS: u32 = 8;

/// Storage class and encryption of the bytes to be written.
enum WriteStorage {
    New {
        storage: Option<Storage>,
        encryption: Option<ResolvedEncryption>,
    },
    LikeExisting(Base),
    /// The OM stores the bytes itself, unencrypted and in the class STANDARD.
    Inline,
}

/// Append target, whose storage class and encryption the appended bytes inherit.
struct Base {
    object: ObjectId,
    storage: Option<Storage>,
    encryption: Option<Encryption>,
}

/// Returns the object to append to.
fn base_of(
    tables: &dyn ReadTables,
    identity: &Identity,
    bucket: &BucketRow,
    key: &ObjectKey,
    object: ObjectId,
) -> Result<Base, ReadError<api::OpenKeyRejected>> {
    let current = namespace::current(tables, bucket.id, key)?;
    let Some(row) = current.filter(|row| row.head.object == object) else {
        return Err(ReadError::Rejected(api::OpenKeyRejected::BaseChanged));
    };
    if matches!(row.body.encryption, Some(Encryption { scheme: Scheme::Kms(_), .. })) {
        named(identity)?;
    }
    let class = row.head.storage_class.unwrap_or_else(|| STANDARD.to_owned());
    let storage = row.body.replication.map(|replication| Storage { class, replication });
    Ok(Base { object, storage, encryption: row.body.encryption })
}

/// Reason why a session could not be opened or extended.
pub(super) enum NoSession<R> {
    NoBlocks(NoBlocks),
    Call(CallError<R>),
}

/// A rejection type with variants for failed block allocations.
pub(super) trait BlockRefusal {
    fn no_blocks(why: NoBlocks) -> Self;
}

macro_rules! block_refusals {
    ($($name:ident),* $(,)?) => {$(
        impl BlockRefusal for api::$name {
            fn no_blocks(why: NoBlocks) -> Self {
                match why {
                    NoBlocks::StorageFull => Self::StorageFull,
                    NoBlocks::Other(why) => Self::NoBlocks(why),
                }
            }
        }
    )*};
}

block_refusals!(OpenKeyRejected, AllocateRejected, OpenPartRejected, MoveRejected);

impl<R: BlockRefusal> NoSession<R> {
    pub(super) fn into_call(self) -> CallError<R> {
        match self {
            Self::NoBlocks(why) => CallError::Rejected(R::no_blocks(why)),
            Self::Call(error) => error,
        }
    }
}

impl OmService {
    /// Returns how objects in a storage class are stored. Returns `None` for STANDARD or if no
    /// class is given, in which case the bucket's setting applies.
    pub(super) fn storage<R: StorageRefusal>(
        &self,
        class: Option<&str>,
    ) -> Result<Option<Storage>, ReadError<R>> {
        let Some(class) = class.filter(|class| *class != STANDARD) else { return Ok(None) };
        match self.config.storage_classes.get(class) {
            Some(replication) => {
                Ok(Some(Storage { class: class.to_owned(), replication: *replication }))
            }
            None => Err(ReadError::Rejected(R::invalid_storage_class())),
        }
    }

    pub(super) async fn open_key(
        &self,
        cx: CallContext,
        request: api::OpenKey,
    ) -> Result<api::OpenedKey, CallError<api::OpenKeyRejected>> {
        type Rejected = api::OpenKeyRejected;
        let (caller, bucket, how, needed_acl) = self
            .log
            .read(cx.deadline, |tables| {
                let entry = self.open::<Rejected>(tables, &request.by, &request.bucket)?;
                entry.allow_write_if(tables, &request.key, &request.condition)?;
                // Reject an invalid ACL before the client uploads any data. The ACL itself is
                // created at commit time.
                entry.new_object_access::<Rejected>(tables)?;
                let needed_acl = entry.needed_acl(Action::PutObject, Target::Key(&request.key));
                let BucketAccess { identity, bucket, .. } = entry;
                if request.size.is_some_and(|size| size > self.config.max_put) {
                    return Err(ReadError::Rejected(Rejected::TooLarge));
                }
                let size = request.size.unwrap_or(0);
                paths::check(tables, bucket.id, &request.key, size)
                    .map_err(|error| error.map_rejection(Rejected::Path))?;
                if request.locks && bucket.object_lock.is_none() {
                    return Err(ReadError::Rejected(Rejected::NoObjectLock));
                }
                let current = match request.condition {
                    api::WriteCondition::Always => None,
                    _ => namespace::current_head(tables, bucket.id, &request.key)?,
                };
                request.condition.check(current.as_ref().map(|head| &head.etag)).map_err(
                    |failed| {
                        ReadError::Rejected(match failed {
                            ConditionFailed::Mismatch(which) => {
                                Rejected::PreconditionFailed(Some(which))
                            }
                            ConditionFailed::Absent => Rejected::NoSuchKey,
                        })
                    },
                )?;
                if let Some(size) = request.size {
                    let before = match request.appends_to {
                        Some(_) => namespace::current_head(tables, bucket.id, &request.key)?,
                        None => None,
                    };
                    let size = size.saturating_add(before.map_or(0, |head| head.size));
                    quota::check_object(tables, &bucket, &request.key, size)
                        .map_err(|error| error.map_rejection(Rejected::QuotaExceeded))?;
                }
                let how = match request.appends_to {
                    Some(object) => WriteStorage::LikeExisting(base_of(
                        tables,
                        &identity,
                        &bucket,
                        &request.key,
                        object,
                    )?),
                    None => self.storage_of_new(tables, &identity, &bucket, &request)?,
                };
                Ok((identity.caller().to_owned(), bucket, how, needed_acl))
            })
            .await?;
        let (storage, sealing) = match how {
            WriteStorage::Inline => {
                let opened = self.open_inline(bucket.id, cx.deadline).await?;
                return Ok(api::OpenedKey { needed_acl, ..opened });
            }
            WriteStorage::New { storage, encryption } => {
                (storage, self.object_sealing(encryption, &cx).await?)
            }
            WriteStorage::LikeExisting(Base { object, storage, encryption }) => {
                let noted = |salt| SessionEncryption::Append { object, salt };
                (storage, self.stream_sealing(encryption, noted).await?)
            }
        };
        let opened =
            self.open_session(&bucket, request.size, sealing, storage, &caller, cx.deadline).await;
        let opened = opened.map_err(NoSession::into_call)?;
        Ok(api::OpenedKey { needed_acl, ..opened })
    }

    /// Decides how a new object is stored.
    fn storage_of_new(
        &self,
        tables: &dyn ReadTables,
        identity: &Identity,
        bucket: &BucketRow,
        request: &api::OpenKey,
    ) -> Result<WriteStorage, ReadError<api::OpenKeyRejected>> {
        let storage = self.storage(request.storage_class.as_deref())?;
        let encryption =
            self.wanted_encryption(tables, identity, bucket, request.encryption.as_ref())?;
        // A storage class and a data key are recorded in a session row, which an inline object
        // does not have.
        if let Some(size) = request.size
            && request.may_inline
            && storage.is_none()
            && encryption.is_none()
            && !self.pool.is_storage_full()
            && self.inline.admits(self.log.machine(), tables, size)?
        {
            return Ok(WriteStorage::Inline);
        }
        Ok(WriteStorage::New { storage, encryption })
    }

    /// Assigns an id to the write of an inline object. The log gets no entry until the commit.
    async fn open_inline<R>(
        &self,
        bucket: BucketId,
        deadline: Instant,
    ) -> Result<api::OpenedKey, CallError<R>> {
        let object = self.ids.next(deadline).await?;
        Ok(api::OpenedKey {
            session: Session { object, bucket, opened: self.clock.stamp() }.into_api(),
            blocks: Vec::new(),
            block_size: self.config.block_size,
            encryption: None,
            needed_acl: false,
            inline_until: Some(self.log.machine().deduplicates_until()),
        })
    }

    /// Assigns an id and the first blocks to a write, and records them in the log.
    pub(super) async fn open_session<R>(
        &self,
        bucket: &BucketRow,
        size: Option<u64>,
        sealing: Option<Sealing>,
        storage: Option<Storage>,
        caller: &str,
        deadline: Instant,
    ) -> Result<api::OpenedKey, NoSession<R>> {
        let size = if sealing.is_some() { size.map(stored_length) } else { size };
        let count = match size {
            None => 1,
            Some(size) => u32::try_from(size.div_ceil(self.config.block_size))
                .unwrap_or(u32::MAX)
                .min(MAX_BLOCKS),
        };
        let replication = storage.as_ref().map(|storage| storage.replication);
        let is_plain = count == 1 && sealing.is_none() && storage.is_none();
        let spare = is_plain.then(|| self.spare_sessions.take(bucket.id, bucket.replication));
        let (encryption, seal_with) =
            sealing.map(|Sealing { noted, seal_with }| (noted, seal_with)).unzip();
        let (session, blocks) = match spare.flatten() {
            Some(spare) => {
                (spare.session, self.with_tokens(vec![spare.block], caller, deadline).await?)
            }
            None => {
                let object =
                    self.ids.next(deadline).await.map_err(|error| NoSession::Call(error.into()))?;
                let kept = replication.unwrap_or(bucket.replication);
                let (handed_out, blocks) = self.lease(kept, count, &[], caller, deadline).await?;
                let session = Session { object, bucket: bucket.id, opened: self.clock.stamp() };
                let open = OpenSession { session, blocks: handed_out, encryption, storage };
                self.record_session(open, deadline).await.map_err(NoSession::Call)?;
                (session, blocks)
            }
        };
        let session = api::WriteSession { replication, ..session.into_api() };
        Ok(api::OpenedKey {
            session,
            blocks,
            block_size: self.config.block_size,
            encryption: seal_with,
            needed_acl: false,
            inline_until: None,
        })
    }

    /// Appends a session to the log. Waits until a majority has stored it, unless it has no block
    /// that could leak.
    async fn record_session<R>(
        &self,
        open: OpenSession,
        deadline: Instant,
    ) -> Result<(), CallError<R>> {
        if open.blocks.is_empty() {
            return self.log.propose_unawaited(open);
        }
        let recorded = self.log.propose(None, open, deadline).await;
        recorded.map_err(|error| error.map_rejection(|never| match never {}))
    }

    /// Takes blocks from the pool, and adds tokens for writing them.
    async fn lease<R>(
        &self,
        replication: Replication,
        count: u32,
        exclude: &[PipelineId],
        caller: &str,
        deadline: Instant,
    ) -> Result<(Vec<BlockId>, Vec<BlockLocation>), NoSession<R>> {
        let leased = self
            .pool
            .take(replication, count, exclude, deadline)
            .await
            .map_err(NoSession::NoBlocks)?;
        let blocks = leased.iter().map(|leased| leased.block).collect();
        Ok((blocks, self.with_tokens(leased, caller, deadline).await?))
    }

    /// Returns the locations of leased blocks, with tokens for writing them.
    async fn with_tokens<R>(
        &self,
        leased: Vec<LeasedBlock>,
        caller: &str,
        deadline: Instant,
    ) -> Result<Vec<BlockLocation>, NoSession<R>> {
        if leased.is_empty() {
            return Ok(Vec::new());
        }
        let sealer = self
            .tokens
            .sealer(deadline)
            .await
            .map_err(|why| NoSession::NoBlocks(NoBlocks::Other(why)))?;
        let length = self.config.block_size;
        let lifetime = self.config.write_token_lifetime.into();
        let locate = |LeasedBlock { block, pipeline, replicas }: LeasedBlock| BlockLocation {
            token: sealer.seal(block, Access::Write, length, lifetime, caller),
            block,
            pipeline,
            replicas: replicas.to_vec(),
            length,
            inline: None,
        };
        Ok(leased.into_iter().map(locate).collect())
    }

    pub(super) async fn allocate_blocks(
        &self,
        cx: CallContext,
        request: api::AllocateBlocks,
    ) -> Result<Vec<BlockLocation>, CallError<api::AllocateRejected>> {
        type Rejected = api::AllocateRejected;
        let asked = request.session.replication;
        let session = request.session.into_core();
        self.moves.go_on(session.object, self.clock.steady());
        let (caller, replication) = self
            .log
            .read(cx.deadline, |tables| {
                let identity = self.identity::<Rejected>(tables, &request.by)?;
                // Check only whether the session's bucket exists. The session's own row may not
                // have been applied yet.
                let Some(bucket) =
                    namespace::bucket(tables, session.bucket)?.filter(|_| !self.is_over(&session))
                else {
                    return Err(ReadError::Rejected(Rejected::NoSuchSession));
                };
                if let Some((key, written)) = &request.reached {
                    // The write needs space for at least one more byte.
                    quota::check_object(tables, &bucket, key, written.saturating_add(1))
                        .map_err(|error| error.map_rejection(Rejected::QuotaExceeded))?;
                }
                // No permission is needed here: the commit will be authorized, and nobody can read
                // these blocks before the commit.
                Ok((identity.caller().to_owned(), asked.unwrap_or(bucket.replication)))
            })
            .await?;
        let count = request.count.clamp(1, MAX_BLOCKS);
        let leased = self.lease(replication, count, &request.exclude, &caller, cx.deadline).await;
        let (handed_out, blocks) = leased.map_err(NoSession::into_call)?;
        let extension = ExtendSession { session, blocks: handed_out, now: self.clock.stamp() };
        let extended = self.log.propose(None, extension, cx.deadline).await;
        extended.map_err(|error| error.map_rejection(|never| match never {}))?;
        Ok(blocks)
    }

    fn is_over(&self, session: &Session) -> bool {
        session.opened + self.config.session_lifetime() <= self.clock.certain()
    }

    pub(super) async fn commit_key(
        &self,
        cx: CallContext,
        request: api::CommitKey,
    ) -> Result<api::KeyCommitted, CallError<api::CommitRejected>> {
        type Rejected = api::CommitRejected;
        let session = request.session.into_core();
        let length = request.inline.as_ref().map_or(0, |write| write.data.0.len() as u64);
        if length > InlineData::MAX_LENGTH {
            let why = format!("an inline object cannot have {length} bytes");
            return Err(CallError::NotApplied(NotApplied::Refused(why)));
        }
        // Check that this is still the bucket that was written to, and determine who will own the
        // object.
        let found = self
            .log
            .read(cx.deadline, |tables| {
                let entry = match self.open::<Rejected>(tables, &request.by, &request.bucket) {
                    Ok(entry) if entry.bucket.id == session.bucket => entry,
                    Ok(_) | Err(ReadError::Rejected(Rejected::Bucket(NoSuchBucket))) => {
                        return Ok(None);
                    }
                    Err(stop) => return Err(stop),
                };
                let limit = entry.allow_commit(&request.key)?;
                entry.allow_condition(tables, &request.key, &request.condition)?;
                Ok(Some((
                    entry.new_object_access(tables)?,
                    self.lifecycles.get(tables, &entry.bucket)?,
                    entry.origin(&cx),
                    limit,
                )))
            })
            .await?;
        let Some((written, rules, origin, replace_limit)) = found else {
            self.close(&cx, session)
                .await
                .map_err(|error| error.map_rejection(|never| match never {}))?;
            return Err(CallError::Rejected(Rejected::Bucket(NoSuchBucket)));
        };
        let key = request.key.clone();
        let command = om_core::CommitKey {
            session,
            key: request.key,
            blocks: request.blocks,
            etag: request.etag,
            checksum: request.checksum,
            attributes: request.attributes,
            // The session already contains the storage class.
            storage_class: None,
            condition: request.condition,
            owner: Some(written.owner),
            now: self.now_after(session.opened),
            lock: request.lock,
            acl: written.acl,
            origin,
            replace_limit,
            parent: request.parent,
        };
        let id = proposal_id(&cx, Kind::Commit);
        let committed = match request.inline {
            None => self.log.propose(id, command, cx.deadline).await,
            Some(api::InlineWrite { data, until }) => {
                let command = CommitInline { commit: command, data, last_index: until };
                self.log.propose(id, command, cx.deadline).await
            }
        };
        let committed = committed
            .map(IntoApi::into_api)
            .map_err(|error| error.map_rejection(IntoApi::into_api))?;
        Ok(self.with_end(rules, (session.bucket, &key), committed))
    }

    /// Adds the object's expiration date, according to the bucket's lifecycle rules. An object that
    /// is no longer the current version has no expiration date.
    pub(super) fn with_end(
        &self,
        rules: Option<Rules>,
        (bucket, key): (BucketId, &ObjectKey),
        committed: api::KeyCommitted,
    ) -> api::KeyCommitted {
        let Some(rules) = rules else { return committed };
        // The write has succeeded, even if this read fails.
        let row = self
            .log
            .machine()
            .read(|tables, _| namespace::current(tables, bucket, key))
            .ok()
            .flatten();
        let row = row.filter(|row| {
            row.head.etag == committed.etag && row.head.modified == committed.last_modified
        });
        api::KeyCommitted { ends: row.and_then(|row| rules.end_of_object(key, &row)), ..committed }
    }

    /// Returns the commit timestamp. It never precedes the start of the session, even if a new
    /// leader's clock is behind.
    pub(super) fn now_after(&self, opened: Timestamp) -> Timestamp {
        self.clock.stamp().max(opened)
    }

    pub(super) async fn abandon_key(
        &self,
        cx: CallContext,
        request: api::AbandonKey,
    ) -> Result<(), CallError<Never>> {
        self.close(&cx, request.session.into_core()).await
    }

    pub(super) async fn close(
        &self,
        cx: &CallContext,
        session: Session,
    ) -> Result<(), CallError<Never>> {
        self.moves.end(session.object);
        let command = om_core::CloseSession { session, now: self.clock.stamp() };
        let closed = self.log.propose(proposal_id(cx, Kind::Close), command, cx.deadline).await;
        closed.map_err(|error| error.map_rejection(|never| match never {}))
    }
}
