//! Simple model of the namespace. It uses maps, and has no rows, reference counts or log.

mod uploads;

use std::collections::{BTreeMap, BTreeSet};

use om_core::namespace::{self, ByteRange, Missing};
use om_core::rows::{
    Encryption, ObjectAttributes, Scheme, SealedKey, Session, SessionEncryption, UploadKey, UserId,
};
use om_core::{
    AbortUpload, CloseSession, CommitKey, CommitPart, CommittedBlock, CompleteUpload,
    CompletedPart, CopyAttributes, CopyEncryption, CopyKey, CopyPart, CopyScheme, CopySource,
    CreateBucket, CreateUpload, DeleteBucket, DeleteKey, DeleteKeys, DeletedKey, EnsureUser,
    ExpireSessions, ExtendSession, ForgetCompleted, KeyDeletion, OpenSession, PurgeBucket,
    ReadConditions, RemoveReclaimed, RenameKey, SetVersioning, UpdateVersion, VersionChange,
    VersioningStatus, WriteCondition, pending,
};
use types::{
    BlockId, BucketAddress, BucketId, ContainerId, ETag, Md5, ObjectId, PartNumber, Replication,
    Salt, Timestamp, UploadId, VersionId, VolumeName,
};

use crate::Real;
use crate::ops::{BUCKETS, KEYS, Op, Seal, key};

/// An object. Each piece consists of a block, an offset and a length.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Object {
    pub(crate) pieces: Vec<(u64, u64, u64)>,
    /// Plaintext size of each separately encrypted write. `None` if the object is not encrypted.
    pub(crate) streams: Option<Vec<u64>>,
    pub(crate) etag: ETag,
}

impl Object {
    pub(crate) fn size(&self) -> u64 {
        match &self.streams {
            None => self.pieces.iter().map(|(_, _, length)| length).sum(),
            Some(streams) => streams.iter().sum(),
        }
    }

    fn cut(&self, first: u64, end: u64) -> Vec<(u64, u64, u64)> {
        let bytes: Vec<(u64, u64)> = self
            .pieces
            .iter()
            .flat_map(|(block, offset, length)| (0..*length).map(move |n| (*block, offset + n)))
            .collect();
        let mut pieces: Vec<(u64, u64, u64)> = Vec::new();
        let mut at = 0;
        for (block, offset, length) in &self.pieces {
            let (start, stop) = (first.max(at), end.min(at + length));
            if start < stop {
                assert_eq!(bytes[start as usize], (*block, offset + (start - at)));
                pieces.push((*block, offset + (start - at), stop - start));
            }
            at += length;
        }
        pieces
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Version {
    pub(crate) id: VersionId,
    /// `None` for a delete marker.
    pub(crate) object: Option<Object>,
}

#[derive(Debug, Clone)]
pub(crate) struct Part {
    pub(crate) id: ObjectId,
    pub(crate) object: Object,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct UploadAt {
    pub(crate) bucket: BucketId,
    pub(crate) key: String,
    pub(crate) upload: UploadId,
}

impl UploadAt {
    pub(crate) fn to_core(&self) -> UploadKey {
        UploadKey { bucket: self.bucket, key: key(&self.key), upload: self.upload }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Model {
    pub(crate) buckets: BTreeMap<&'static str, BucketId>,
    /// Versions of each key, newest first.
    pub(crate) stacks: BTreeMap<(BucketId, String), Vec<Version>>,
    versioning: BTreeMap<BucketId, VersioningStatus>,
    pub(crate) uploads: BTreeMap<UploadAt, BTreeMap<u16, Part>>,
    pub(crate) reclaimed: BTreeSet<u64>,
    /// Not-yet-purged uploads from deleted buckets.
    ending: BTreeMap<UploadAt, BTreeMap<u16, Part>>,
    sessions: BTreeMap<ObjectId, (BucketId, Vec<u64>)>,
    /// All sessions and uploads in creation order, including ended ones.
    all_sessions: Vec<Session>,
    all_uploads: Vec<UploadAt>,
    /// Encryption mode of each session.
    seals: BTreeMap<ObjectId, Seal>,
    sealed_uploads: BTreeSet<UploadAt>,
    handed_out: u64,
    objects: u64,
}

fn block(local: u64) -> BlockId {
    BlockId { container: ContainerId(1), local }
}

/// Returns fixed encryption settings. The model ignores key material and tracks only which writes
/// are encrypted.
fn encryption() -> Encryption {
    Encryption {
        scheme: Scheme::Store(SealedKey { version: 0, bytes: vec![1] }),
        salt: Salt([1; 16]),
    }
}

/// Returns the plaintext size, or `None` if no write produces this stored size.
fn sealed_size(stored: u64) -> Option<u64> {
    match stored {
        0 => Some(0),
        1..=16 => None,
        // All writes are much smaller than a segment, so there is only one authentication tag, of
        // 16 bytes.
        _ => Some(stored - 16),
    }
}

/// Returns an ETag that identifies a write. The tests only compare such ETags with each other, so
/// any unique value works.
fn tag(n: u64) -> ETag {
    ETag::whole(Md5((u128::from(n) << 1).to_be_bytes()))
}

/// Indexes from the end, so slot 0 is the most recent element.
fn recent<T: Clone>(all: &[T], slot: usize) -> Option<T> {
    all.len().checked_sub(slot + 1).map(|at| all[at].clone())
}

impl Model {
    pub(crate) fn with_users(real: &mut Real) -> Self {
        let ada = EnsureUser {
            user: UserId("ada".into()),
            display_name: "Ada".into(),
            email: None,
            is_admin: false,
            pair: None,
            now: real.now(),
            origin: None,
            volume: None,
        };
        // This account owns the volume `red`, in which Ada also has a bucket.
        let red = EnsureUser {
            user: UserId("red".into()),
            volume: VolumeName::parse("red").ok(),
            ..ada.clone()
        };
        for account in [ada, red] {
            real.apply(account).expect("a new account");
        }
        Self::default()
    }

    /// Returns the allocated blocks that nothing references, sorted.
    pub(crate) fn freed(&self) -> Vec<u64> {
        let parts = self.uploads.values().chain(self.ending.values()).flat_map(BTreeMap::values);
        let versions = self.stacks.values().flatten().filter_map(|version| version.object.as_ref());
        let objects = versions.chain(parts.map(|part| &part.object));
        let live: BTreeSet<u64> = objects
            .flat_map(|object| object.pieces.iter().map(|(block, _, _)| *block))
            .chain(self.sessions.values().flat_map(|(_, blocks)| blocks.iter().copied()))
            .collect();
        (0..self.handed_out).filter(|block| !live.contains(block)).collect()
    }

    pub(crate) fn forget_sessions(&mut self) {
        self.sessions.clear();
    }

    fn hand_out(&mut self, count: u64) -> Vec<u64> {
        let first = self.handed_out;
        self.handed_out += count;
        (first..self.handed_out).collect()
    }

    fn next_object(&mut self) -> ObjectId {
        self.objects += 1;
        ObjectId(self.objects)
    }

    /// Returns a bucket's id, or an unused id if the bucket does not exist.
    fn bucket(&self, slot: usize) -> BucketId {
        self.buckets.get(BUCKETS[slot]).copied().unwrap_or(BucketId(u64::MAX))
    }

    pub(crate) fn current(&self, place: &(BucketId, String)) -> Option<&Object> {
        self.stacks.get(place)?.first()?.object.as_ref()
    }

    fn put(&mut self, place: (BucketId, String), object: Object, answered: Option<VersionId>) {
        let id = match self.versioning.get(&place.0) {
            Some(VersioningStatus::Enabled) => {
                answered.expect("a versioned bucket names the version")
            }
            Some(VersioningStatus::Suspended) => {
                assert_eq!(answered, Some(VersionId::NULL));
                VersionId::NULL
            }
            None => {
                assert_eq!(answered, None);
                VersionId::NULL
            }
        };
        self.push(place, Version { id, object: Some(object) });
    }

    /// Removes a renamed object from its old key. The id of the delete marker is read from the
    /// tables, because the reply does not contain it.
    fn leave(&mut self, real: &Real, place: (BucketId, String)) {
        if !self.versioning.contains_key(&place.0) {
            self.stacks.remove(&place);
            return;
        }
        let found =
            namespace::version(&real.tables, place.0, &key(&place.1), None).expect("memory");
        let Err(Missing::DeleteMarker(id)) = found else {
            panic!("no marker under the old name: {found:?}")
        };
        self.push(place, Version { id, object: None });
    }

    fn delete(&mut self, place: (BucketId, String), deleted: &DeletedKey) {
        let Some(status) = self.versioning.get(&place.0) else {
            assert_eq!(*deleted, DeletedKey::default());
            self.stacks.remove(&place);
            return;
        };
        let id = deleted.version.expect("a marker has a version");
        assert!(deleted.delete_marker && id.is_null() == (*status == VersioningStatus::Suspended));
        self.push(place, Version { id, object: None });
    }

    fn push(&mut self, place: (BucketId, String), version: Version) {
        let stack = self.stacks.entry(place).or_default();
        if version.id.is_null() {
            stack.retain(|older| !older.id.is_null());
        }
        stack.insert(0, version);
    }

    fn exists(&self, bucket: BucketId) -> bool {
        self.buckets.values().any(|id| *id == bucket)
    }

    pub(crate) fn step(&mut self, real: &mut Real, op: &Op, step: usize) {
        let now = real.now();
        match op {
            Op::CreateBucket(slot) => self.create_bucket(real, BUCKETS[*slot], now),
            Op::DeleteBucket(slot) => self.delete_bucket(real, BUCKETS[*slot], *slot),
            Op::PurgeOne => self.purge(real, now),
            Op::Open { bucket, blocks, seal } => {
                let session = Session {
                    object: self.next_object(),
                    bucket: self.bucket(*bucket),
                    opened: now,
                };
                let blocks = self.hand_out(*blocks);
                let open = OpenSession {
                    session,
                    blocks: blocks.iter().copied().map(block).collect(),
                    encryption: match seal {
                        Seal::Nothing => None,
                        Seal::Object => Some(SessionEncryption::Object(encryption())),
                        Seal::Part => Some(SessionEncryption::Part(Salt(
                            u128::from(session.object.0).to_be_bytes(),
                        ))),
                    },
                    storage: None,
                };
                real.apply(open).expect("never rejected");
                self.sessions.insert(session.object, (session.bucket, blocks));
                self.all_sessions.push(session);
                self.seals.insert(session.object, *seal);
            }
            Op::Extend { session, blocks } => {
                let Some(session) = recent(&self.all_sessions, *session) else { return };
                let blocks = self.hand_out(*blocks);
                let extend = ExtendSession {
                    session,
                    blocks: blocks.iter().copied().map(block).collect(),
                    now,
                };
                real.apply(extend).expect("never rejected");
                if let Some((_, known)) = self.sessions.get_mut(&session.object) {
                    known.extend(blocks);
                }
            }
            Op::Close { session } => {
                let Some(session) = recent(&self.all_sessions, *session) else { return };
                real.apply(CloseSession { session, now }).expect("never rejected");
                self.sessions.remove(&session.object);
            }
            Op::ExpireAll => {
                let objects = self.sessions.keys().copied().collect();
                let expire = ExpireSessions { objects, opened_before: now, now };
                assert_eq!(real.apply(expire), Ok(self.sessions.len() as u32));
                self.sessions.clear();
            }
            Op::Commit { session, key, skip, reverse, condition } => {
                let Some(session) = recent(&self.all_sessions, *session) else { return };
                let known = self.sessions.get(&session.object).map(|(_, blocks)| blocks.clone());
                let mut blocks: Vec<u64> =
                    known.clone().unwrap_or_default().into_iter().skip(*skip).collect();
                if *reverse {
                    blocks.reverse();
                }
                let current = self
                    .current(&(session.bucket, KEYS[*key].to_owned()))
                    .map(|object| object.etag);
                let (condition, holds) = condition.resolve(current);
                let is_good = known.is_some() && self.exists(session.bucket) && holds;
                self.commit(real, session, KEYS[*key], &blocks, condition, is_good, step as u64);
            }
            Op::CommitForeign { session, other, key } => {
                let (Some(session), Some(other)) =
                    (recent(&self.all_sessions, *session), recent(&self.all_sessions, *other))
                else {
                    return;
                };
                let foreign = self
                    .sessions
                    .get(&other.object)
                    .map(|(_, blocks)| blocks.clone())
                    .unwrap_or_default();
                let own = session.object == other.object || foreign.is_empty();
                let is_good = own
                    && self.sessions.contains_key(&session.object)
                    && self.exists(session.bucket);
                self.commit(
                    real,
                    session,
                    KEYS[*key],
                    &foreign,
                    WriteCondition::Always,
                    is_good,
                    step as u64,
                );
            }
            Op::Delete { bucket, key: at, condition } => {
                let bucket = self.bucket(*bucket);
                let place = (bucket, KEYS[*at].to_owned());
                let is_absent = !self.stacks.contains_key(&place);
                let is_marker = !is_absent && self.current(&place).is_none();
                let (condition, holds) =
                    condition.resolve(self.current(&place).map(|object| object.etag));
                // A delete marker exists, but it has no ETag.
                let holds = if is_marker {
                    matches!(condition, WriteCondition::Always | WriteCondition::IfPresent)
                } else {
                    holds && !(is_absent && condition != WriteCondition::Always)
                };
                let deletion = KeyDeletion { condition, ..KeyDeletion::new(key(KEYS[*at])) };
                let outcome = real.apply(DeleteKey {
                    origin: None,
                    bucket,
                    deletion,
                    now,
                    owner: None,
                    replace_limit: None,
                });
                assert_eq!(outcome.is_ok(), self.exists(bucket) && holds);
                if let Ok(deleted) = outcome {
                    self.delete(place, &deleted);
                }
            }
            Op::DeleteAll { bucket } => {
                let bucket = self.bucket(*bucket);
                let deletions = KEYS.iter().map(|name| KeyDeletion::new(key(name))).collect();
                let outcome = real.apply(DeleteKeys {
                    origin: None,
                    bucket,
                    deletions,
                    now,
                    owner: None,
                    certain: None,
                    replace_limits: None,
                });
                assert_eq!(outcome.is_ok(), self.exists(bucket));
                for (name, deleted) in KEYS.iter().zip(outcome.into_iter().flatten()) {
                    self.delete((bucket, (*name).to_owned()), &deleted.expect("unconditional"));
                }
            }
            Op::DeleteVersion { bucket, key: at, version } => {
                let bucket = self.bucket(*bucket);
                let place = (bucket, KEYS[*at].to_owned());
                let there = self.stacks.get(&place).and_then(|stack| stack.get(*version)).cloned();
                let named = there.as_ref().map_or(VersionId(u64::MAX), |there| there.id);
                let deletion =
                    KeyDeletion { version: Some(named), ..KeyDeletion::new(key(KEYS[*at])) };
                let outcome = real.apply(DeleteKey {
                    origin: None,
                    bucket,
                    deletion,
                    now,
                    owner: None,
                    replace_limit: None,
                });
                let is_marker = there.as_ref().is_some_and(|there| there.object.is_none());
                let expected = DeletedKey { version: Some(named), delete_marker: is_marker };
                assert_eq!(outcome.ok(), self.exists(bucket).then_some(expected));
                if let Some(stack) = self.stacks.get_mut(&place) {
                    stack.retain(|version| version.id != named);
                }
                self.stacks.retain(|_, stack| !stack.is_empty());
            }
            Op::Rename { bucket, from, to } => {
                let bucket = self.bucket(*bucket);
                let (old, new) = ((bucket, KEYS[*from].to_owned()), (bucket, KEYS[*to].to_owned()));
                let rename = RenameKey {
                    replace_limit: None,
                    origin: None,
                    authorized: None,
                    bucket,
                    source: key(KEYS[*from]),
                    source_conditions: ReadConditions::default(),
                    key: key(KEYS[*to]),
                    condition: WriteCondition::Always,
                    conditions: ReadConditions::default(),
                    owner: None,
                    now,
                };
                let object = self.current(&old).cloned();
                let outcome = real.apply(rename);
                assert_eq!(outcome.is_ok(), object.is_some() && from != to, "{outcome:?}");
                if let (Ok(renamed), Some(object)) = (outcome, object) {
                    self.leave(real, old);
                    self.put(new, object, renamed.version);
                }
            }
            Op::SetVersioning { bucket, suspend } => {
                let bucket = self.bucket(*bucket);
                let status =
                    if *suspend { VersioningStatus::Suspended } else { VersioningStatus::Enabled };
                assert_eq!(
                    real.apply(SetVersioning { bucket, status }).is_ok(),
                    self.exists(bucket)
                );
                if self.exists(bucket) {
                    self.versioning.insert(bucket, status);
                }
            }
            Op::Tag { bucket, key: at, version } => {
                let bucket = self.bucket(*bucket);
                let place = (bucket, KEYS[*at].to_owned());
                let there = self.stacks.get(&place).and_then(|stack| stack.get(*version)).cloned();
                let version = there.as_ref().map_or(VersionId(u64::MAX), |there| there.id);
                let change = VersionChange::Tags(vec![("step".into(), step.to_string())]);
                let tag = UpdateVersion {
                    origin: None,
                    authorized: None,
                    bucket,
                    key: key(KEYS[*at]),
                    version: Some(version),
                    change,
                    now,
                };
                assert_eq!(
                    real.apply(tag).is_ok(),
                    there.is_some_and(|there| there.object.is_some())
                );
            }
            Op::Copy { from, to, replace, sealed } => {
                self.copy(real, *from, *to, (*replace, *sealed), now)
            }
            Op::CreateUpload { bucket, key, sealed } => {
                let upload = UploadId::from_u128(self.all_uploads.len() as u128);
                let at =
                    UploadAt { bucket: self.bucket(*bucket), key: KEYS[*key].to_owned(), upload };
                let create = CreateUpload {
                    at: at.to_core(),
                    initiator: None,
                    attributes: ObjectAttributes::default(),
                    storage_class: None,
                    checksum: None,
                    now,
                    lock: None,
                    encryption: sealed.then(encryption),
                    acl: None,
                    owner: None,
                    replication: None,
                };
                let outcome = real.apply(create);
                assert_eq!(outcome.is_ok(), self.exists(at.bucket));
                if outcome.is_ok() {
                    self.uploads.insert(at.clone(), BTreeMap::new());
                    if *sealed {
                        self.sealed_uploads.insert(at.clone());
                    }
                }
                self.all_uploads.push(at);
            }
            Op::CommitPart { session, upload, part } => {
                self.commit_part(real, *session, *upload, *part, step as u64)
            }
            Op::CopyPart { from, upload, part, range } => {
                self.copy_part(real, *from, *upload, *part, *range, now)
            }
            Op::Complete { upload, parts } => self.complete(real, *upload, *parts, step as u64),
            Op::Abort { upload } => {
                let Some(at) = recent(&self.all_uploads, *upload) else { return };
                let outcome = real.apply(AbortUpload { at: at.to_core(), now });
                assert_eq!(outcome.is_ok(), self.uploads.remove(&at).is_some());
            }
            Op::ForgetCompleted => {
                real.apply(ForgetCompleted { completed_before: now, limit: 1000 })
                    .expect("never rejected");
            }
            Op::Reclaim => {
                let found = pending::reclaim(&real.tables, now, usize::MAX).expect("memory");
                self.reclaimed.extend(found.blocks.iter().map(|block| block.local));
                real.apply(RemoveReclaimed { rows: found.rows }).expect("never rejected");
            }
        }
    }

    fn create_bucket(&mut self, real: &mut Real, name: &'static str, now: Timestamp) {
        let path = BucketAddress::parse(name).expect("legal").within(VolumeName::s3v_ref());
        let create = CreateBucket {
            volume: path.volume().clone(),
            name: path.into_name(),
            owner: UserId("ada".into()),
            location: None,
            replication: Replication::One,
            limit: 100,
            now,
            object_lock: None,
            acl: None,
            ownership: None,
            tags: None,
            layout: None,
        };
        let outcome = real.apply(create);
        assert_eq!(outcome.is_ok(), !self.buckets.contains_key(name));
        if let Ok(row) = outcome {
            self.buckets.insert(name, row.id);
        }
    }

    fn delete_bucket(&mut self, real: &mut Real, name: &'static str, slot: usize) {
        let bucket = self.bucket(slot);
        let is_empty = !self.stacks.keys().any(|(owner, _)| *owner == bucket);
        let outcome = real.apply(DeleteBucket { bucket });
        assert_eq!(outcome.is_ok(), self.exists(bucket) && is_empty);
        if outcome.is_ok() {
            self.buckets.remove(name);
            let (ending, uploads) = std::mem::take(&mut self.uploads)
                .into_iter()
                .partition(|(at, _)| at.bucket == bucket);
            self.uploads = uploads;
            self.ending.extend::<BTreeMap<_, _>>(ending);
        }
    }

    fn purge(&mut self, real: &mut Real, now: Timestamp) {
        let Some(bucket) = pending::ending_bucket(&real.tables).expect("memory") else {
            assert!(self.ending.is_empty(), "uploads of a bucket that is gone wait to be purged");
            return;
        };
        // The model cannot represent a partly purged bucket, so the loop purges it completely.
        while real
            .apply(PurgeBucket { bucket, limit: 1, now: real.now().max(now) })
            .expect("never rejected")
        {}
        self.ending.retain(|at, _| at.bucket != bucket);
    }

    #[expect(clippy::too_many_arguments, reason = "mirrors the parameters of a commit")]
    fn commit(
        &mut self,
        real: &mut Real,
        session: Session,
        name: &str,
        blocks: &[u64],
        condition: WriteCondition,
        is_good: bool,
        n: u64,
    ) {
        let pieces: Vec<(u64, u64, u64)> = blocks.iter().map(|local| (*local, 0, 10)).collect();
        let stored = 10 * pieces.len() as u64;
        let (fits, streams) = match self.seals.get(&session.object) {
            None | Some(Seal::Nothing) => (true, None),
            Some(Seal::Object) => {
                (sealed_size(stored).is_some(), sealed_size(stored).map(|size| vec![size]))
            }
            Some(Seal::Part) => (false, None),
        };
        let commit = CommitKey {
            replace_limit: None,
            origin: None,
            session,
            key: key(name),
            blocks: blocks
                .iter()
                .map(|local| CommittedBlock { block: block(*local), length: 10 })
                .collect(),
            etag: tag(n),
            checksum: None,
            attributes: ObjectAttributes::default(),
            storage_class: None,
            condition,
            owner: None,
            now: real.now(),
            lock: None,
            acl: None,
            parent: None,
        };
        let outcome = real.apply(commit);
        assert_eq!(outcome.is_ok(), is_good && fits, "{outcome:?}");
        self.sessions.remove(&session.object);
        if let Ok(committed) = outcome {
            self.put(
                (session.bucket, name.to_owned()),
                Object { pieces, streams, etag: tag(n) },
                committed.version,
            );
        }
    }

    fn source(&self, (bucket, at): (usize, usize)) -> (CopySource, Option<Object>) {
        let bucket = self.bucket(bucket);
        let object = self.current(&(bucket, KEYS[at].to_owned())).cloned();
        let conditions = ReadConditions::default();
        (
            CopySource { bucket, key: key(KEYS[at]), version: None, conditions, authorized: None },
            object,
        )
    }

    fn copy(
        &mut self,
        real: &mut Real,
        from: (usize, usize),
        to: (usize, usize),
        (replace, sealed): (bool, bool),
        now: Timestamp,
    ) {
        let (source, object) = self.source(from);
        let bucket = self.bucket(to.0);
        let attributes = if replace {
            CopyAttributes::Replace(ObjectAttributes::default())
        } else {
            CopyAttributes::Source
        };
        let copy = CopyKey {
            replace_limit: None,
            origin: None,
            source,
            bucket,
            key: key(KEYS[to.1]),
            attributes,
            storage_class: None,
            condition: WriteCondition::Always,
            object: self.next_object(),
            owner: None,
            max_size: u64::MAX,
            now,
            checksum: None,
            lock: None,
            tags: None,
            encryption: sealed.then_some(CopyEncryption { scheme: CopyScheme::Store }),
            acl: None,
            replication: None,
            website_redirect: None,
        };
        let outcome = real.apply(copy);
        let is_alike = object.as_ref().is_some_and(|object| object.streams.is_some() == sealed);
        // S3 accepts copying an object onto itself only if the copy changes something or is
        // encrypted.
        let is_good = is_alike && self.exists(bucket) && (from != to || replace || sealed);
        assert_eq!(outcome.is_ok(), is_good, "{outcome:?}");
        if let (Some(object), Ok(copied)) = (object, outcome) {
            self.put((bucket, KEYS[to.1].to_owned()), object, copied.committed.version);
        }
    }
}
