//! Tests that permission changes take effect with the next request.

mod common;

use bucket_config::access::ObjectOwnership;
use bucket_config::logging::LogKeyFormat;
use bucket_config::{
    BucketPolicy, ConfigKind, LoggingConfiguration, OwnershipControls, PublicAccessBlock,
};
use common::*;
use om_api::*;
use rpc::CallError;
use tempfile::TempDir;
use types::{AclRequest, BucketAddress, CannedAcl};

const READ: &str = r#"{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/*"}]}"#;

struct Photos {
    node: Node,
    ada: Requester,
    bob: Requester,
    dir: TempDir,
}

impl Photos {
    async fn new() -> Self {
        let dir = TempDir::new().expect("a directory");
        let node = Node::start(dir.path()).await;
        let (ada, bob) = (node.ensure("ada", false).await, node.ensure("bob", false).await);
        node.create_bucket(&ada, "photos").await;
        node.put(&ada, "photos", "cat", 10).await;
        Self { node, ada, bob, dir }
    }

    async fn set(
        &self,
        by: &Requester,
        change: ConfigChange,
    ) -> Result<(), CallError<SetBucketConfigRejected>> {
        let request = SetBucketConfig { by: by.clone(), bucket: bucket("photos"), change };
        self.node.om.set_bucket_config(cx(), request).await
    }

    async fn policy(&self, text: &str) {
        let policy = BucketPolicy { text: text.into(), binds_owner: false };
        self.set(&self.ada, ConfigChange::Put(Box::new(policy.into())))
            .await
            .expect("a good policy");
    }

    async fn take_away(&self, kind: ConfigKind) {
        self.set(&self.ada, ConfigChange::Delete(kind)).await.expect("the owner is allowed");
    }

    async fn acl(&self, of: AclTarget, canned: CannedAcl) {
        let (by, acl) = (self.ada.clone(), AclRequest::Canned(canned));
        let request = SetAcl { by, bucket: bucket("photos"), of, acl, owner: None };
        self.node.om.set_acl(cx(), request).await.expect("the owner is allowed");
    }

    async fn reads(&self, who: &Requester) -> bool {
        match self.node.look_up(who, "photos", "cat").await {
            Ok(_) => true,
            Err(CallError::Rejected(LookupRejected::Bucket(DENIED))) => false,
            other => panic!("{other:?}"),
        }
    }

    async fn lists(&self, who: &Requester) -> bool {
        match self.node.om.list_keys(cx(), list(who, "photos")).await {
            Ok(_) => true,
            Err(CallError::Rejected(BucketRejected::Denied(Denied::AccessDenied))) => false,
            other => panic!("{other:?}"),
        }
    }
}

fn of_cat() -> AclTarget {
    AclTarget::Object { key: key("cat"), version: None }
}

fn denied<T>(outcome: &Result<T, CallError<impl std::fmt::Debug>>) -> bool {
    matches!(
        outcome,
        Err(CallError::Rejected(why)) if format!("{why:?}").contains("Denied(AccessDenied)")
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_applies_from_the_next_call_until_it_is_deleted() {
    let photos = Photos::new().await;
    for _ in 0..20 {
        assert!(!photos.reads(&photos.bob).await);
        photos.policy(READ).await;
        assert!(photos.reads(&photos.bob).await && photos.reads(&Requester::anonymous()).await);
        photos.policy(&READ.replace("Allow", "Deny")).await;
        assert!(!photos.reads(&photos.bob).await && !photos.reads(&photos.ada).await);
        photos.take_away(ConfigKind::Policy).await;
        assert!(photos.reads(&photos.ada).await);
    }
    photos.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn acls_ownership_controls_and_the_public_access_block_apply_at_once() {
    let photos = Photos::new().await;
    photos.acl(of_cat(), CannedAcl::PublicRead).await;
    assert!(photos.reads(&photos.bob).await && !photos.lists(&photos.bob).await);
    photos.acl(AclTarget::Bucket, CannedAcl::PublicRead).await;
    assert!(photos.lists(&photos.bob).await);

    let block = PublicAccessBlock { ignore_public_acls: true, ..PublicAccessBlock::default() };
    photos
        .set(&photos.ada, ConfigChange::Put(Box::new(block.into())))
        .await
        .expect("the owner is allowed");
    assert!(!photos.reads(&photos.bob).await && !photos.lists(&photos.bob).await);
    photos.take_away(ConfigKind::PublicAccessBlock).await;
    assert!(photos.reads(&photos.bob).await && photos.lists(&photos.bob).await);

    photos.acl(AclTarget::Bucket, CannedAcl::Private).await;
    let enforced = OwnershipControls { ownership: ObjectOwnership::BucketOwnerEnforced };
    photos
        .set(&photos.ada, ConfigChange::Put(Box::new(enforced.into())))
        .await
        .expect("the bucket's ACL is private");
    assert!(!photos.reads(&photos.bob).await);
    photos.take_away(ConfigKind::OwnershipControls).await;
    assert!(photos.reads(&photos.bob).await);
    photos.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn permission_to_write_does_not_allow_deleting_other_accounts_objects() {
    let photos = Photos::new().await;
    photos.acl(AclTarget::Bucket, CannedAcl::PublicReadWrite).await;
    photos.node.put(&photos.bob, "photos", "dog", 10).await;
    let delete = |by: &Requester, at: &str| {
        let request = DeleteKey {
            by: by.clone(),
            bucket: bucket("photos"),
            deletion: KeyDeletion::new(key(at)),
        };
        photos.node.om.delete_key(cx(), request)
    };
    for (by, at) in
        [(&Requester::anonymous(), "cat"), (&Requester::anonymous(), "dog"), (&photos.bob, "cat")]
    {
        let refused = delete(by, at).await;
        assert!(denied(&refused), "{at}: {refused:?}");
    }
    assert!(photos.reads(&photos.ada).await, "the object is still there");
    delete(&photos.bob, "dog").await.expect("the object is his own");
    photos.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_authorized_write_does_not_replace_an_object_that_was_written_since() {
    let photos = Photos::new().await;
    photos.acl(AclTarget::Bucket, CannedAcl::PublicReadWrite).await;
    for by in [&photos.bob, &Requester::anonymous()] {
        let opened = photos.node.open(by, "photos", "dog").await;
        photos.node.put(&photos.ada, "photos", "dog", 20).await;
        let late = photos.node.om.commit_key(cx(), commit(by, &opened, "photos", "dog", 10)).await;
        assert!(denied(&late), "{late:?}");
        assert_eq!(
            photos.node.look_up(&photos.ada, "photos", "dog").await.expect("it exists").info.size,
            20
        );
        photos.node.delete(&photos.ada, "photos", "dog").await;
    }
    let opened = photos.node.open(&Requester::anonymous(), "photos", "dog").await;
    let (cx, write) = (cx(), commit(&Requester::anonymous(), &opened, "photos", "dog", 10));
    let first =
        photos.node.om.commit_key(cx.clone(), write.clone()).await.expect("the key is free");
    assert_eq!(
        photos.node.om.commit_key(cx, write).await,
        Ok(first),
        "a retry gets the first answer"
    );
    photos.node.check_invariants();
    photos.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tags_are_hidden_from_readers_without_permission_for_them() {
    let photos = Photos::new().await;
    let opened = photos.node.open(&photos.ada, "photos", "cat").await;
    let attributes =
        ObjectAttributes { tags: vec![("a".into(), "b".into())], ..ObjectAttributes::default() };
    let write = CommitKey { attributes, ..commit(&photos.ada, &opened, "photos", "cat", 10) };
    photos.node.om.commit_key(cx(), write).await.expect("a good commit");
    photos.acl(of_cat(), CannedAcl::PublicRead).await;
    let tags = async |by: &Requester| {
        let read = photos.node.look_up(by, "photos", "cat").await.expect("everybody may read it");
        (read.info.attributes.tags.len(), read.hides_tags)
    };
    assert_eq!(tags(&photos.ada).await, (1, false));
    assert_eq!(tags(&photos.bob).await, (0, true));
    photos.policy(&READ.replace("GetObject", "GetObjectTagging")).await;
    assert_eq!(tags(&photos.bob).await, (1, false));
    photos.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_delivery_that_an_acl_allows_can_be_repeated() {
    let photos = Photos::new().await;
    photos.acl(AclTarget::Bucket, CannedAcl::LogDeliveryWrite).await;
    let films = photos.node.create_bucket(&photos.ada, "films").await.id;
    let target = BucketAddress::parse("photos").expect("legal");
    let logging =
        LoggingConfiguration { target, prefix: "log/".into(), key_format: LogKeyFormat::Simple };
    let change = ConfigChange::Put(Box::new(logging.into()));
    let request = SetBucketConfig { by: photos.ada.clone(), bucket: bucket("films"), change };
    photos.node.om.set_bucket_config(cx(), request).await.expect("a good target");
    let delivery = Requester::LogDelivery { of: vec![films] };
    for _ in 0..2 {
        photos.node.put(&delivery, "photos", "log/1", 10).await;
    }
    photos.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn policies_and_acls_survive_a_restart() {
    let photos = Photos::new().await;
    photos.policy(READ).await;
    photos.acl(AclTarget::Bucket, CannedAcl::PublicRead).await;
    let Photos { node, ada, bob, dir } = photos;
    node.stop().await;
    let photos = Photos { node: Node::start(dir.path()).await, ada, bob, dir };
    assert!(photos.reads(&photos.bob).await && photos.lists(&photos.bob).await);
    photos.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn permission_to_write_is_checked_again_at_the_commit() {
    let photos = Photos::new().await;
    let put = READ.replace("GetObject", "PutObject");
    photos.policy(&put).await;
    let opened = photos.node.open(&photos.bob, "photos", "dog").await;
    photos.take_away(ConfigKind::Policy).await;
    let late =
        photos.node.om.commit_key(cx(), commit(&photos.bob, &opened, "photos", "dog", 10)).await;
    assert!(denied(&late), "{late:?}");
    photos.policy(&put).await;
    let committed =
        photos.node.om.commit_key(cx(), commit(&photos.bob, &opened, "photos", "dog", 10)).await;
    committed.expect("the session still belongs to bob");
    photos.node.check_invariants();
    photos.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn conditions_on_etags_need_permission_to_read() {
    let photos = Photos::new().await;
    photos
        .policy(&READ.replace(r#""s3:GetObject""#, r#"["s3:PutObject", "s3:DeleteObject"]"#))
        .await;
    let open = |condition: WriteCondition, at: &'static str| {
        let (by, bucket) = (photos.bob.clone(), bucket("photos"));
        let request = OpenKey {
            by,
            bucket,
            key: key(at),
            size: Some(1),
            condition,
            locks: false,
            encryption: None,
            storage_class: None,
            appends_to: None,
            may_inline: false,
        };
        photos.node.om.open_key(cx(), request)
    };
    for condition in [
        WriteCondition::IfMatch(etag(1)),
        WriteCondition::IfMatch(etag(9)),
        WriteCondition::IfNoneMatch(etag(9)),
    ] {
        let refused = open(condition, "cat").await;
        assert!(denied(&refused), "{refused:?}");
    }
    open(WriteCondition::IfPresent, "cat").await.expect("reveals only whether the object exists");
    let absent = open(WriteCondition::IfMatch(etag(1)), "absent").await;
    assert!(matches!(absent, Err(CallError::Rejected(OpenKeyRejected::NoSuchKey))), "{absent:?}");

    let conditional = KeyDeletion { if_size: Some(10), ..KeyDeletion::new(key("cat")) };
    let deletions = vec![conditional.clone(), KeyDeletion::new(key("absent"))];
    let request = DeleteKeys { by: photos.bob.clone(), bucket: bucket("photos"), deletions };
    let outcomes = photos.node.om.delete_keys(cx(), request).await.expect("the bucket exists");
    assert!(matches!(outcomes[..], [Err(DeleteKeyRejected::Bucket(_)), Ok(_)]), "{outcomes:?}");
    let request =
        DeleteKey { by: photos.bob.clone(), bucket: bucket("photos"), deletion: conditional };
    let refused = photos.node.om.delete_key(cx(), request).await;
    assert!(denied(&refused), "{refused:?}");

    photos.acl(of_cat(), CannedAcl::PublicRead).await;
    open(WriteCondition::IfMatch(etag(1)), "cat").await.expect("bob is allowed to read it");
    photos.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn policy_conditions_use_only_the_context_of_the_same_request() {
    let photos = Photos::new().await;
    let from_home = r#"{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/*",
        "Condition": {"IpAddress": {"aws:SourceIp": "203.0.113.0/24"}, "StringEquals": {"aws:Referer": "home"}}}]}"#;
    photos.policy(from_home).await;
    let context = |source: &str, referer: &str| RequestContext {
        source: Some(source.parse().expect("an address")),
        headers: vec![("referer".into(), referer.into())],
        ..RequestContext::default()
    };
    let as_bob = |context| photos.bob.clone().with_context(context);
    assert!(photos.reads(&as_bob(context("203.0.113.7", "home"))).await);
    assert!(!photos.reads(&as_bob(context("198.51.100.7", "home"))).await);
    assert!(!photos.reads(&as_bob(context("203.0.113.7", "elsewhere"))).await);
    assert!(!photos.reads(&photos.bob).await, "the request has no context");
    let expecting =
        RequestContext { expected_owner: Some("bob".into()), ..RequestContext::default() };
    assert!(
        !photos.reads(&photos.ada.clone().with_context(expecting)).await,
        "the bucket is ada's"
    );
    photos.node.stop().await;
}
