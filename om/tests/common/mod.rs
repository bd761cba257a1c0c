//! A single-member OM that stores its data in a directory and uses an in-memory SCM.
#![expect(dead_code, reason = "each test file uses only some of these helpers")]

mod scm;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use om::{Config, MasterKey, OmMachine, OmService, StartError};
use om_api::*;
use raft_node::{
    CompactionPolicy, Group, HostConfig, NoPeers, RaftHost, StateMachine, TableOptions,
};
use rpc::{CallContext, CallError, PeerRole};
use runtime::{Entropy, ManualClock, SeededEntropy, Shutdown, SystemEntropy};
use scm_api::Scm;
use types::*;

pub(crate) use scm::FakeScm;

pub(crate) const START: Timestamp = Timestamp(1_700_000_000_000);
pub(crate) const ROOT: &str = "root";
pub(crate) const DENIED: BucketRejected = BucketRejected::Denied(Denied::AccessDenied);

pub(crate) struct Node {
    pub(crate) om: Arc<OmService>,
    pub(crate) scm: Arc<FakeScm>,
    pub(crate) clock: Arc<ManualClock>,
    pub(crate) machine: Arc<OmMachine>,
    pub(crate) group: Group,
    shutdown: Shutdown,
}

pub(crate) fn config() -> Config {
    Config {
        block_size: 1 << 20,
        min_part: 5,
        reclaim_every: Duration::from_millis(20),
        cleanup_every: Duration::from_millis(20),
        ..Config::new(MasterKey::new([7; 32]), Replication::One)
    }
}

impl Node {
    pub(crate) async fn start(dir: &Path) -> Self {
        Self::start_with(dir, config(), Arc::new(FakeScm::default())).await
    }

    pub(crate) async fn start_with(dir: &Path, config: Config, scm: Arc<FakeScm>) -> Self {
        Self::try_start(dir, config, scm).await.expect("the service starts")
    }

    pub(crate) async fn try_start(
        dir: &Path,
        config: Config,
        scm: Arc<FakeScm>,
    ) -> Result<Self, StartError> {
        let shutdown = Shutdown::default();
        // Write the tables to disk only at a clean shutdown. Tests that simulate a crash then find
        // the files as a real crash would leave them.
        let compaction = CompactionPolicy {
            flush_every: Duration::from_secs(3600),
            ..CompactionPolicy::default()
        };
        let host_config =
            HostConfig { compaction, ..HostConfig::new(dir.join("raft"), PeerRole::Om) };
        let host = RaftHost::open(host_config, Arc::new(NoPeers), shutdown.clone())
            .await
            .expect("the log opens");
        let machine =
            om::open_machine(&dir.join("om"), TableOptions::default()).expect("the tables open");
        let me = MemberId(1);
        let running =
            host.start_group(GroupId(1), me, Arc::clone(&machine) as Arc<dyn StateMachine>).await;
        let group = running.expect("the group runs");
        if !group.is_initialized() {
            let members = [(me, Endpoint("local".to_owned()))].into();
            group.bootstrap(members).await.expect("a new group");
        }
        group.leadership().wait_for(|now| now.is_me).await.expect("the only member leads");
        let clock = Arc::new(ManualClock::at(START));
        let om = OmService::start(
            config,
            group.clone(),
            Arc::clone(&machine),
            Arc::clone(&scm) as Arc<dyn Scm>,
            Arc::clone(&clock) as Arc<dyn runtime::Clock>,
            Arc::new(SystemEntropy),
            shutdown.clone(),
        );
        Ok(Self { om: om?, scm, clock, machine, group, shutdown })
    }

    pub(crate) async fn stop(self) {
        self.shutdown.start();
        assert!(self.shutdown.drained(Duration::from_secs(20)).await, "everything ends");
    }

    pub(crate) async fn ensure(&self, id: &str, is_admin: bool) -> Requester {
        let secret = format!("secret-of-{id}");
        self.ensure_with(id, is_admin, &secret).await;
        self.signed(id).await
    }

    pub(crate) async fn ensure_with(&self, id: &str, is_admin: bool, secret: &str) -> UserInfo {
        let request = EnsureUser { is_admin, ..wanted(id, secret) };
        self.om.ensure_user(cx(), request).await.expect("a good user")
    }

    /// Returns the requester that a gateway creates after it has verified a signature.
    pub(crate) async fn signed(&self, id: &str) -> Requester {
        let access_key = AccessKeyId(format!("AK{id}"));
        let key =
            self.om.signing_key(cx(), signing(&access_key)).await.expect("a known access key");
        Requester::signed(access_key, key.secret_version)
    }

    pub(crate) async fn create_bucket(&self, by: &Requester, name: &str) -> BucketInfo {
        self.om.create_bucket(cx(), new_bucket(by, name)).await.expect("a new bucket")
    }

    pub(crate) async fn create_upload(
        &self,
        by: &Requester,
        at: &str,
        checksum: Option<(ChecksumAlgorithm, ChecksumType)>,
    ) -> UploadId {
        let request = CreateUpload {
            by: by.clone(),
            bucket: bucket("photos"),
            key: key(at),
            attributes: ObjectAttributes::default(),
            storage_class: Some("STANDARD".into()),
            checksum,
            lock: None,
            encryption: None,
        };
        self.om.create_upload(cx(), request).await.expect("can be written").upload
    }

    pub(crate) async fn put_part(
        &self,
        by: &Requester,
        at: &str,
        upload: UploadId,
        n: u64,
        size: u64,
    ) -> PartCommitted {
        let open = OpenPart {
            by: by.clone(),
            bucket: bucket("photos"),
            key: key(at),
            upload,
            part: number(n),
            size: Some(size),
        };
        let opened = self.om.open_part(cx(), open).await.expect("the upload exists");
        let commit = CommitPart {
            by: by.clone(),
            session: opened.session,
            bucket: bucket("photos"),
            key: key(at),
            upload,
            part: number(n),
            blocks: vec![CommittedBlock { block: opened.blocks[0].block, length: size }],
            etag: etag(n as u8),
            checksum: None,
        };
        self.om.commit_part(cx(), commit).await.expect("a good part")
    }

    pub(crate) async fn open(&self, by: &Requester, in_bucket: &str, at: &str) -> OpenedKey {
        let request = OpenKey {
            by: by.clone(),
            bucket: bucket(in_bucket),
            key: key(at),
            size: Some(10),
            condition: WriteCondition::Always,
            locks: false,
            encryption: None,
            storage_class: None,
            appends_to: None,
            may_inline: false,
        };
        self.om.open_key(cx(), request).await.expect("can be written")
    }

    pub(crate) async fn put(
        &self,
        by: &Requester,
        in_bucket: &str,
        at: &str,
        size: u64,
    ) -> KeyCommitted {
        let opened = self.open(by, in_bucket, at).await;
        self.om
            .commit_key(cx(), commit(by, &opened, in_bucket, at, size))
            .await
            .expect("a good commit")
    }

    pub(crate) async fn look_up(
        &self,
        by: &Requester,
        in_bucket: &str,
        at: &str,
    ) -> Result<ObjectRead, CallError<LookupRejected>> {
        self.om.lookup_key(cx(), lookup(by, in_bucket, at)).await
    }

    pub(crate) async fn delete(&self, by: &Requester, in_bucket: &str, at: &str) {
        let deletion = KeyDeletion::new(key(at));
        let request = DeleteKey { by: by.clone(), bucket: bucket(in_bucket), deletion };
        self.om.delete_key(cx(), request).await.expect("may be deleted");
    }

    pub(crate) fn check_invariants(&self) {
        let violations = self.machine.read(|tables, _| om_core::invariants::violations(tables));
        assert_eq!(violations.expect("readable"), Vec::<String>::new());
    }

    /// Waits until the usage of all buckets is known.
    pub(crate) async fn until_counted(&self) {
        let is_counted =
            |node: &Self| node.machine.read(|tables, _| om_core::quota::is_counted(tables));
        self.until("the usage is known", |node| is_counted(node).expect("readable")).await;
    }

    /// Polls until the condition is true. Panics after ten seconds.
    pub(crate) async fn until(&self, what: &str, holds: impl Fn(&Self) -> bool) {
        for _ in 0..1_000 {
            if holds(self) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        panic!("never: {what}");
    }
}

pub(crate) fn cx() -> CallContext {
    CallContext::local(RequestId::from_u128(SystemEntropy.u128()), Duration::from_secs(10))
}

pub(crate) fn seeded(seed: u64) -> Arc<dyn Entropy> {
    Arc::new(SeededEntropy::new(seed))
}

/// Returns the path of a bucket in the `s3v` volume, or in another volume if the name is
/// `volume:name`.
pub(crate) fn bucket(name: &str) -> BucketPath {
    BucketAddress::parse(name).expect("legal").within(VolumeName::s3v_ref())
}

pub(crate) fn new_bucket(by: &Requester, name: &str) -> CreateBucket {
    CreateBucket {
        by: by.clone(),
        bucket: bucket(name),
        location: None,
        owner: None,
        object_lock: false,
        ownership: None,
        tags: None,
        layout: None,
    }
}

pub(crate) fn wanted(id: &str, secret: &str) -> EnsureUser {
    EnsureUser {
        user: DisplayUser { id: UserId(id.into()), display_name: format!("{id} of Trioxide") },
        email: None,
        is_admin: false,
        pair: Some(KeyPair {
            access_key: AccessKeyId(format!("AK{id}")),
            secret_key: SecretKey(secret.into()),
        }),
        volume: None,
    }
}

pub(crate) fn key(text: &str) -> ObjectKey {
    ObjectKey::parse(text).expect("legal")
}

pub(crate) fn number(n: u64) -> PartNumber {
    PartNumber::new(n).expect("legal")
}

pub(crate) fn etag(n: u8) -> ETag {
    ETag::whole(Md5([n; 16]))
}

pub(crate) fn signing(access_key: &AccessKeyId) -> SigningKeyRequest {
    SigningKeyRequest {
        access_key: access_key.clone(),
        date: "20260101".into(),
        region: "us-east-1".into(),
        service: "s3".into(),
    }
}

/// Returns a request that commits the first `size` bytes of the session's first block.
pub(crate) fn commit(
    by: &Requester,
    opened: &OpenedKey,
    in_bucket: &str,
    at: &str,
    size: u64,
) -> CommitKey {
    let blocks = opened
        .blocks
        .first()
        .map(|location| CommittedBlock { block: location.block, length: size });
    CommitKey {
        by: by.clone(),
        session: opened.session.clone(),
        bucket: bucket(in_bucket),
        key: key(at),
        blocks: blocks.into_iter().collect(),
        etag: etag(1),
        checksum: None,
        attributes: ObjectAttributes::default(),
        condition: WriteCondition::Always,
        lock: None,
        parent: None,
        inline: None,
    }
}

pub(crate) fn lookup(by: &Requester, in_bucket: &str, at: &str) -> LookupKey {
    LookupKey {
        by: by.clone(),
        bucket: bucket(in_bucket),
        key: key(at),
        version: None,
        wanted: BlockSelection::All,
        pinned: None,
        refresh: false,
        gave_up: false,
        purpose: LookupPurpose::Object,
    }
}

pub(crate) fn list(by: &Requester, in_bucket: &str) -> ListKeys {
    ListKeys {
        by: by.clone(),
        bucket: bucket(in_bucket),
        prefix: String::new(),
        delimiter: None,
        start: ListStart::Beginning,
        limit: 1_000,
        directories: false,
    }
}

/// Takes a crash-consistent copy of a running member's data directory.
pub(crate) fn copy_dir(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("a directory");
    for entry in std::fs::read_dir(from).expect("readable") {
        let entry = entry.expect("readable");
        let target = to.join(entry.file_name());
        if entry.file_type().expect("readable").is_dir() {
            copy_dir(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).expect("copies");
        }
    }
}
