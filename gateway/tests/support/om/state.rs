//! State of the in-memory OM.

use super::*;

#[derive(Debug)]
pub struct State {
    pub secret: (String, u64),
    pub buckets: BTreeMap<String, Bucket>,
    pub sessions: BTreeMap<ObjectId, Session>,
    pub uploads: BTreeMap<UploadId, Upload>,
    pub request_ids: BTreeSet<RequestId>,
    pub abandoned: u64,
    pub failed_reads: u64,
    pub(super) next: u64,
}

impl Default for State {
    fn default() -> Self {
        Self {
            secret: (SECRET_KEY.to_owned(), 1),
            buckets: BTreeMap::new(),
            sessions: BTreeMap::new(),
            uploads: BTreeMap::new(),
            request_ids: BTreeSet::new(),
            abandoned: 0,
            failed_reads: 0,
            next: 1,
        }
    }
}

#[derive(Debug, Default)]
pub struct Bucket {
    pub(super) location: Option<String>,
    pub(super) configs: BTreeMap<ConfigKind, BucketDocument>,
    pub keys: BTreeMap<String, Object>,
}

#[derive(Debug, Clone)]
pub struct Object {
    pub(super) info: ObjectInfo,
    pub(super) blocks: Vec<CommittedBlock>,
    /// Number, size and checksum of each part.
    pub(super) parts: Vec<(PartNumber, u64, Option<Checksum>)>,
    /// Streams of an encrypted object. `None` if the object is not encrypted.
    pub(super) streams: Option<Streams>,
}

#[derive(Debug)]
pub struct Session {
    pub(super) blocks: Vec<BlockId>,
    pub(super) sealed: Option<EncryptionParameters>,
}

#[derive(Debug)]
pub struct Upload {
    pub(super) key: String,
    pub(super) bucket: String,
    pub(super) attributes: ObjectAttributes,
    pub(super) checksum: Option<(ChecksumAlgorithm, ChecksumType)>,
    pub(super) parts: BTreeMap<PartNumber, (PartSummary, Vec<CommittedBlock>, Option<Salt>)>,
    pub(super) encryption: Option<EncryptionInfo>,
    pub(super) completed: Option<Box<KeyCommitted>>,
}

impl State {
    pub(super) fn number(&mut self) -> u64 {
        self.next += 1;
        self.next
    }

    pub(super) fn hand_out(&mut self, object: ObjectId, count: u64) -> Vec<BlockLocation> {
        let mut blocks = Vec::new();
        for _ in 0..count {
            let block = BlockId { container: ContainerId(1), local: self.number() };
            let pipeline = PipelineId(self.next);
            self.sessions.get_mut(&object).expect("open").blocks.push(block);
            blocks.push(location(block, BLOCK, pipeline));
        }
        blocks
    }

    pub(super) fn open(
        &mut self,
        size: Option<u64>,
        sealed: Option<EncryptionParameters>,
    ) -> OpenedKey {
        let object = ObjectId(self.number());
        self.sessions.insert(object, Session { blocks: Vec::new(), sealed: sealed.clone() });
        let blocks = self.hand_out(object, u64::from(size != Some(0)));
        let session = WriteSession { object, bucket: BucketId(1), opened: AT, replication: None };
        OpenedKey {
            session,
            blocks,
            block_size: BLOCK,
            encryption: sealed,
            needed_acl: false,
            inline_until: None,
        }
    }

    /// Closes a session. Returns how its bytes were encrypted, or `None` if there is no such
    /// session.
    pub(super) fn close(
        &mut self,
        session: &WriteSession,
        blocks: &[CommittedBlock],
    ) -> Option<Option<EncryptionParameters>> {
        let open = self.sessions.remove(&session.object)?;
        assert!(blocks.iter().all(|block| open.blocks.contains(&block.block)), "foreign blocks");
        Some(open.sealed)
    }
}
