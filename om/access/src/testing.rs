//! In-memory namespace for tests. It changes only through commands, as in production.

use om_core::iam::{Caller, ChangeIam, IamChange, Own, Query, Work, read};
use om_core::rows::{
    AccessKeyId, IamId, KeyRow, ObjectAttributes, Session, UploadKey, UploadRow, UserId, UserRow,
};
use om_core::{
    Command, CommitKey, CommittedBlock, CreateBucket, CreateUpload, EnsureUser, OpenSession,
    Proposal, SealedAccessKey, WriteCondition, namespace,
};
use tables::MemoryTables;
use types::{
    BlockId, BucketId, BucketName, ContainerId, ETag, LogIndex, Md5, ObjectId, ObjectKey,
    Replication, Timestamp, UploadId, VolumeName,
};

/// Secret version shared by all test access keys.
pub(crate) const SECRET_VERSION: u64 = 7;

#[derive(Debug, Default)]
pub(crate) struct Namespace {
    pub(crate) tables: MemoryTables,
    log: u64,
}

pub(crate) fn key(text: &str) -> ObjectKey {
    ObjectKey::parse(text).expect("a legal key")
}

impl Namespace {
    pub(crate) fn with_users<const N: usize>(users: [&str; N]) -> Self {
        let mut om = Self::default();
        for user in users {
            om.apply(om.account(user)).expect("a new user");
        }
        om
    }

    /// Returns a command that creates an account without access keys.
    pub(crate) fn account(&self, id: &str) -> EnsureUser {
        EnsureUser {
            user: UserId(id.into()),
            display_name: id.into(),
            email: None,
            is_admin: false,
            pair: None,
            now: self.now(),
            origin: None,
            volume: None,
        }
    }

    pub(crate) fn apply<C: Proposal>(&mut self, command: C) -> Result<C::Reply, C::Rejected> {
        self.log += 1;
        let command: Command = command.into();
        let answer =
            command.apply(LogIndex(self.log), &mut self.tables).expect("memory does not fail");
        C::answer(&answer).expect("the encoded value decodes")
    }

    /// Returns the simulated time, which advances with each log entry.
    pub(crate) fn now(&self) -> Timestamp {
        Timestamp(1_000 * (self.log + 1))
    }

    pub(crate) fn user(&self, id: &str) -> UserRow {
        let row = namespace::user(&self.tables, &UserId(id.into())).expect("memory does not fail");
        row.expect("the account exists")
    }

    pub(crate) fn bucket(&self, owner: &str, name: &str) -> CreateBucket {
        CreateBucket {
            volume: VolumeName::s3v(),
            name: BucketName::parse(name).expect("legal"),
            owner: UserId(owner.into()),
            location: None,
            replication: Replication::One,
            limit: 100,
            now: self.now(),
            object_lock: None,
            acl: None,
            ownership: None,
            tags: None,
            layout: None,
        }
    }

    pub(crate) fn create_bucket(&mut self, owner: &str, name: &str) -> BucketId {
        self.apply(self.bucket(owner, name)).expect("a new bucket").id
    }

    /// Opens a session and returns the command that commits its object.
    pub(crate) fn commit_of(&mut self, bucket: BucketId, name: &str) -> CommitKey {
        let block = BlockId { container: ContainerId(1), local: self.log };
        let session = Session { object: ObjectId(self.log), bucket, opened: self.now() };
        self.apply(OpenSession { session, blocks: vec![block], encryption: None, storage: None })
            .expect("never rejected");
        CommitKey {
            replace_limit: None,
            origin: None,
            session,
            key: key(name),
            blocks: vec![CommittedBlock { block, length: 10 }],
            etag: ETag::whole(Md5([1; 16])),
            checksum: None,
            attributes: ObjectAttributes::default(),
            storage_class: None,
            condition: WriteCondition::Always,
            owner: None,
            now: self.now(),
            lock: None,
            acl: None,
            parent: None,
        }
    }

    pub(crate) fn current(&self, bucket: BucketId, name: &str) -> Option<KeyRow> {
        namespace::current(&self.tables, bucket, &key(name)).expect("memory does not fail")
    }

    pub(crate) fn create_upload(&mut self, bucket: BucketId, name: &str) -> UploadRow {
        let at = UploadKey { bucket, key: key(name), upload: UploadId::from_u128(1) };
        let create = CreateUpload {
            at: at.clone(),
            initiator: None,
            attributes: ObjectAttributes::default(),
            storage_class: None,
            checksum: None,
            now: self.now(),
            lock: None,
            encryption: None,
            acl: None,
            owner: None,
            replication: None,
        };
        self.apply(create).expect("the bucket exists");
        namespace::upload(&self.tables, &at).expect("memory does not fail").expect("it exists")
    }

    /// Applies an IAM call as the account's root user.
    pub(crate) fn iam(&mut self, account: &str, action: &str, fields: &[(&str, &str)]) {
        let pairs: Vec<(String, String)> =
            fields.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        let caller = Caller { own: Own::Root, means_account: false };
        let mut new_id = |prefix: &'static str| IamId(format!("{prefix}{account}"));
        let call = read(action, Query(&pairs), caller, &mut new_id).expect("a good call");
        let Work::Change(change) = call.work else { panic!("{action} changes nothing") };
        self.change_iam(account, change);
    }

    /// Creates an access key for an IAM user.
    pub(crate) fn create_key(&mut self, account: &str, user: &str) -> AccessKeyId {
        let access_key = AccessKeyId(format!("AKIA{}", self.log));
        let pair = SealedAccessKey {
            access_key: access_key.clone(),
            sealed: vec![1],
            secret_version: SECRET_VERSION,
        };
        self.change_iam(account, IamChange::CreateKey { user: Some(user.into()), pair });
        access_key
    }

    fn change_iam(&mut self, account: &str, change: IamChange) {
        let account = UserId(account.into());
        self.apply(ChangeIam { account, change, now: Timestamp(5_000) }).expect("accepted");
    }
}
