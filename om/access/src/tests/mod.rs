//! Tests authorization within a bucket.

mod acls;
mod costs;
mod identities;
mod logs;
mod members;
mod native;
mod payers;
mod tenants;

use std::net::IpAddr;

use bucket_config::access::ObjectOwnership;
use bucket_config::{
    BucketAcl, BucketDocument, BucketPolicy, OwnershipControls, PublicAccessBlock,
};
use om_core::rows::{AccessKeyRow, BucketRow, KeyRow, UploadRow, UserId, UserRow};
use om_core::tables::ACCESS_KEYS;
use om_core::{
    CommitKey, ConfigChange, ReplaceLimit, SetAccountBlock, SetBucketConfig, UpdateVersion,
    VersionChange, namespace, outcome,
};
use om_policy::Permission;
use tables::WriteTables;
use types::{
    Acl, AclGroup, AclPermission, AclRequest, BucketId, BucketName, BucketPath, CannedAcl, Grant,
    GrantRequest, Grantee, GranteeName, ObjectKey, Timestamp,
};

use super::*;
use crate::testing::{Namespace, key};
use Permission::*;

/// Test fixture: Ada's `photos` bucket, which other accounts try to access.
struct Photos {
    om: Namespace,
    bucket: BucketId,
}

fn user(id: &str) -> UserRow {
    UserRow {
        id: UserId(id.into()),
        display_name: id.into(),
        email: None,
        is_admin: id == "root",
        created: Timestamp(1),
        number: None,
        is_governed: None,
        block: None,
        volume: None,
    }
}

fn who(id: &str) -> Identity {
    if id == "nobody" { Identity::Anonymous } else { Identity::User(user(id)) }
}

fn canned(acl: CannedAcl) -> AclRequest {
    AclRequest::Canned(acl)
}

impl Photos {
    fn new() -> Self {
        let mut om = Namespace::with_users(["ada", "bob", "root"]);
        let bucket = om.create_bucket("ada", "photos");
        Self { om, bucket }
    }

    fn set(&mut self, document: impl Into<BucketDocument>) -> &mut Self {
        let now = self.om.now();
        let change = ConfigChange::Put(Box::new(document.into()));
        self.om
            .apply(SetBucketConfig { bucket: self.bucket, change, now })
            .expect("the bucket exists");
        self
    }

    fn policy(&mut self, statements: &str) -> &mut Self {
        let text = format!(r#"{{"Version":"2012-10-17","Statement":[{statements}]}}"#);
        self.set(BucketPolicy { text, binds_owner: false })
    }

    fn bucket_acl(&mut self, acl: CannedAcl) -> &mut Self {
        let owner = UserId("ada".into());
        let acl =
            bucket_acl(&self.om.tables, Some(&canned(acl)), &owner).expect("all grantees exist");
        self.set(BucketAcl { acl: acl.unwrap_or_else(|| Acl::private("ada")) })
    }

    fn block(&mut self, block: PublicAccessBlock) -> &mut Self {
        self.set(block)
    }

    fn ownership(&mut self, ownership: ObjectOwnership) -> &mut Self {
        self.set(OwnershipControls { ownership })
    }

    /// Adds an object that belongs to `owner`.
    fn object(&mut self, name: &str, owner: &str, acl: Option<CannedAcl>) -> &mut Self {
        let owner = UserId(owner.into());
        let ada = UserId("ada".into());
        let request = acl.map(canned);
        let acl = object_acl(&self.om.tables, request.as_ref(), &owner, &ada).expect("known users");
        let commit = CommitKey { owner: Some(owner), acl, ..self.om.commit_of(self.bucket, name) };
        self.om.apply(commit).expect("a good commit");
        self
    }

    fn row(&self) -> BucketRow {
        namespace::bucket(&self.om.tables, self.bucket).expect("memory").expect("it exists")
    }

    fn ask<T>(
        &self,
        id: &str,
        properties: &RequestProperties<'_>,
        question: impl FnOnce(&AuthzContext<'_>) -> T,
    ) -> T {
        self.authz(&who(id), properties, question)
    }

    fn authz<T>(
        &self,
        identity: &Identity,
        properties: &RequestProperties<'_>,
        question: impl FnOnce(&AuthzContext<'_>) -> T,
    ) -> T {
        let bucket = self.row();
        let rules = BucketAccessRules::load(&self.om.tables, &bucket).expect("it can be read");
        let owner =
            namespace::user(&self.om.tables, &bucket.owner).expect("memory").expect("there is one");
        let account_block = owner.block.unwrap_or_default();
        question(&AuthzContext {
            identity,
            properties,
            bucket: &bucket,
            rules: &rules,
            account_block,
        })
    }

    fn is_public(&self) -> bool {
        self.ask("ada", &RequestProperties::default(), |authz| authz.is_public())
    }

    fn may(&self, id: &str, action: Permission) -> bool {
        self.ask(id, &RequestProperties::default(), |authz| {
            authz.allow(action, Target::Bucket).is_ok()
        })
    }

    fn may_at(&self, id: &str, action: Permission, name: &str) -> bool {
        self.ask(id, &RequestProperties::default(), |authz| {
            authz.allow(action, Target::Key(&key(name))).is_ok()
        })
    }

    fn may_with(&self, id: &str, action: Permission, name: &str) -> bool {
        self.may_knowing(id, action, name, &RequestProperties::default())
    }

    fn may_knowing(
        &self,
        id: &str,
        action: Permission,
        name: &str,
        properties: &RequestProperties<'_>,
    ) -> bool {
        let row = self.object_row(name);
        self.ask(id, properties, |authz| {
            authz.allow(action, Target::Object(&key(name), &row)).is_ok()
        })
    }

    fn object_row(&self, name: &str) -> KeyRow {
        self.om.current(self.bucket, name).expect("it exists")
    }

    fn new_access(&self, id: &str, acl: Option<&AclRequest>) -> Result<NewObjectAccess, Denied> {
        let properties = RequestProperties { acl, ..RequestProperties::default() };
        self.ask(id, &properties, |authz| {
            outcome(authz.new_object_access(&self.om.tables)).expect("memory")
        })
    }
}

const ALLOW_GET: &str = r#"{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::photos/*"}"#;
const ALLOW_ALL: &str = r#"{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":["arn:aws:s3:::photos","arn:aws:s3:::photos/*"]}"#;
const DENY_ALL: &str = r#"{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":["arn:aws:s3:::photos","arn:aws:s3:::photos/*"]}"#;

#[test]
fn only_its_owner_and_administrators_have_access_to_a_new_bucket() {
    let mut photos = Photos::new();
    photos.object("cat", "ada", None);
    for id in ["ada", "root"] {
        assert!(
            photos.may(id, PutBucketPolicy)
                && photos.may_at(id, PutObject, "cat")
                && photos.may_with(id, GetObject, "cat")
        );
    }
    for id in ["bob", "nobody"] {
        assert!(
            !photos.may(id, ListBucket)
                && !photos.may_at(id, PutObject, "cat")
                && !photos.may_with(id, GetObject, "cat")
        );
    }
    let system = Identity::System;
    let (bucket, properties, rules) =
        (photos.row(), RequestProperties::default(), BucketAccessRules::default());
    let authz = AuthzContext {
        identity: &system,
        properties: &properties,
        bucket: &bucket,
        rules: &rules,
        account_block: PublicAccessBlock::default(),
    };
    assert_eq!(authz.allow(DeleteBucket, Target::Bucket), Ok(()));
}

#[test]
fn a_policy_can_allow_everybody_and_deny_even_the_owner() {
    let mut photos = Photos::new();
    photos.object("cat", "ada", Some(CannedAcl::PublicRead)).policy(ALLOW_GET);
    assert!(
        photos.may_with("nobody", GetObject, "cat") && photos.may_with("bob", GetObject, "cat")
    );
    photos.policy(DENY_ALL);
    for id in ["ada", "bob", "nobody", "root"] {
        assert!(!photos.may_with(id, GetObject, "cat") && !photos.may(id, ListBucket), "{id}");
    }
    for action in [GetBucketPolicy, PutBucketPolicy, DeleteBucketPolicy] {
        assert!(
            photos.may("ada", action) && photos.may("root", action),
            "an owner can replace the policy: {action}"
        );
        assert!(!photos.may("bob", action));
    }
    let text = format!(r#"{{"Version":"2012-10-17","Statement":[{DENY_ALL}]}}"#);
    photos.set(BucketPolicy { text, binds_owner: true });
    assert!(
        !photos.may("ada", DeleteBucketPolicy),
        "an owner who gave up this right is locked out"
    );
}

#[test]
fn conditions_use_the_properties_of_the_request() {
    let mut photos = Photos::new();
    photos.object("cat", "ada", None);
    let tags = vec![("security".to_owned(), "public".to_owned())];
    let now = photos.om.now();
    let change = VersionChange::Tags(tags);
    let tagged = UpdateVersion {
        origin: None,
        authorized: None,
        bucket: photos.bucket,
        key: key("cat"),
        version: None,
        change,
        now,
    };
    photos.om.apply(tagged).expect("it exists");
    let allow = |condition: &str| {
        format!(
            r#"{{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::photos/*","Condition":{condition}}}"#
        )
    };
    let headers = [
        ("x-amz-acl", "private"),
        ("referer", "https://a.example/"),
        ("x-amz-object-lock-retain-until-date", "1970-01-03"),
    ]
    .map(|(name, value)| (name.to_owned(), value.to_owned()));
    let query = [("versionId".to_owned(), "null".to_owned())];
    let request_tags = [("team".to_owned(), "x".to_owned())];
    let properties = RequestProperties {
        now: Timestamp(86_400_001),
        source: Some(IpAddr::from([203, 0, 113, 7])),
        is_secure: true,
        tls_version: Some("1.3"),
        region: Some("eu-1"),
        auth_type: Some(AuthType::Query),
        signature_version: Some("AWS4-HMAC-SHA256"),
        signature_age: Some(types::Millis(5000)),
        headers: &headers,
        query: &query,
        tags: &request_tags,
        ..RequestProperties::default()
    };
    for condition in [
        r#"{"StringEquals":{"s3:ExistingObjectTag/security":"public"}}"#,
        r#"{"StringEquals":{"s3:RequestObjectTag/team":"x"}}"#,
        r#"{"ForAllValues:StringEquals":{"s3:RequestObjectTagKeys":"team"}}"#,
        r#"{"IpAddress":{"aws:SourceIp":"203.0.113.0/24"}}"#,
        r#"{"Bool":{"aws:SecureTransport":"true"}}"#,
        r#"{"NumericGreaterThanEquals":{"s3:TlsVersion":"1.2"}}"#,
        r#"{"StringEquals":{"aws:RequestedRegion":"eu-1"}}"#,
        r#"{"StringEquals":{"s3:authType":"REST-QUERY-STRING"}}"#,
        r#"{"StringEquals":{"s3:signatureversion":"AWS4-HMAC-SHA256"}}"#,
        r#"{"NumericLessThan":{"s3:signatureAge":"5001"}}"#,
        r#"{"StringEquals":{"s3:x-amz-acl":"private"}}"#,
        r#"{"StringLike":{"aws:Referer":"https://a.example/*"}}"#,
        r#"{"StringEquals":{"s3:VersionId":"null"}}"#,
        r#"{"NumericEquals":{"s3:object-lock-remaining-retention-days":"1"}}"#,
        r#"{"DateLessThan":{"aws:CurrentTime":"1970-01-03"}}"#,
        r#"{"NumericEquals":{"aws:EpochTime":"86400"}}"#,
        r#"{"StringEquals":{"aws:PrincipalArn":"arn:aws:iam::bob:root"}}"#,
        r#"{"StringEquals":{"aws:PrincipalAccount":"bob","aws:PrincipalType":"Account","aws:userid":"bob"}}"#,
        r#"{"StringEquals":{"s3:ResourceAccount":"ada","aws:ResourceAccount":"ada"}}"#,
        r#"{"Null":{"aws:username":"true","s3:prefix":"true","aws:TokenIssueTime":"true"}}"#,
    ] {
        photos.policy(&allow(condition));
        assert!(photos.may_knowing("bob", GetObject, "cat", &properties), "{condition}");
    }
    photos.policy(&allow(r#"{"StringEquals":{"aws:PrincipalType":"Anonymous"}}"#));
    assert!(photos.may_knowing("nobody", GetObject, "cat", &properties));
    assert!(!photos.may_knowing("bob", GetObject, "cat", &properties));
}

#[test]
fn headers_cannot_change_the_identity_of_the_requester() {
    let mut photos = Photos::new();
    photos.object("cat", "ada", None).policy(
        r#"{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"*","Condition":{"StringEquals":{"aws:userid":"ada"}}}"#,
    );
    let headers =
        [("aws:userid", "ada"), ("userid", "ada"), ("aws:principalarn", "arn:aws:iam::ada:root")]
            .map(|(name, value)| (name.to_owned(), value.to_owned()));
    let properties = RequestProperties { headers: &headers, ..RequestProperties::default() };
    assert!(!photos.may_knowing("bob", GetObject, "cat", &properties));
}

#[test]
fn only_requesters_who_may_list_a_key_learn_that_it_is_absent() {
    let mut photos = Photos::new();
    let knows = |photos: &Photos, id: &str, name: &str| {
        photos.ask(id, &RequestProperties::default(), |authz| {
            authz.may_see_missing_key(GetObject, &key(name))
        })
    };
    assert!(knows(&photos, "ada", "gone") && !knows(&photos, "bob", "gone"));
    photos.policy(
        r#"{"Effect":"Allow","Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::photos",
            "Condition":{"StringLike":{"s3:prefix":"public/*"}}}"#,
    );
    assert!(knows(&photos, "bob", "public/gone") && !knows(&photos, "bob", "private/gone"));
    photos.bucket_acl(CannedAcl::PublicRead);
    assert!(knows(&photos, "nobody", "private/gone"));
    photos.policy(r#"{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"*"}"#);
    assert!(
        !knows(&photos, "nobody", "gone"),
        "a requester who may not read the key learns nothing"
    );
}

#[test]
fn a_public_access_block_ignores_public_acls_and_limits_public_policies() {
    let mut photos = Photos::new();
    photos.object("cat", "ada", Some(CannedAcl::PublicRead)).bucket_acl(CannedAcl::PublicReadWrite);
    photos.block(PublicAccessBlock { ignore_public_acls: true, ..PublicAccessBlock::default() });
    assert!(!photos.may("bob", ListBucket) && !photos.may_with("nobody", GetObject, "cat"));
    photos
        .policy(ALLOW_ALL)
        .block(PublicAccessBlock { restrict_public_buckets: true, ..PublicAccessBlock::default() });
    assert!(
        !photos.may_with("nobody", GetObject, "cat") && !photos.may("bob", ListBucket),
        "an ACL cannot allow it either"
    );
    assert!(photos.may_with("ada", GetObject, "cat") && photos.may("root", ListBucket));
    photos.policy(r#"{"Effect":"Allow","Principal":{"AWS":"bob"},"Action":"s3:*","Resource":"*"}"#);
    assert!(photos.may("bob", ListBucket), "a policy for one account is not public");
}

#[test]
fn a_public_access_block_rejects_new_public_acls() {
    let mut photos = Photos::new();
    photos.block(PublicAccessBlock { block_public_acls: true, ..PublicAccessBlock::default() });
    for acl in [CannedAcl::PublicRead, CannedAcl::PublicReadWrite, CannedAcl::AuthenticatedRead] {
        assert_eq!(photos.new_access("ada", Some(&canned(acl))), Err(Denied::AccessDenied));
        let set = photos.ask("ada", &RequestProperties::default(), |authz| {
            outcome(authz.new_acl(&photos.om.tables, &canned(acl), &UserId("ada".into())))
                .expect("memory")
        });
        assert_eq!(set, Err(Denied::AccessDenied));
    }
    assert!(photos.new_access("ada", Some(&canned(CannedAcl::Private))).is_ok());
}

#[test]
fn a_new_object_belongs_to_its_writer_unless_the_bucket_says_otherwise() {
    let mut photos = Photos::new();
    let full_control = canned(CannedAcl::BucketOwnerFullControl);
    let private = canned(CannedAcl::Private);
    let owner = |written: Result<NewObjectAccess, Denied>| written.map(|written| written.owner.0);
    let both = Acl {
        grants: ["bob", "ada"]
            .map(|id| Grant {
                grantee: Grantee::User(id.into()),
                permission: AclPermission::FullControl,
            })
            .to_vec(),
    };
    for ownership in [None, Some(ObjectOwnership::ObjectWriter)] {
        if let Some(ownership) = ownership {
            photos.ownership(ownership);
        }
        assert_eq!(owner(photos.new_access("bob", None)), Ok("bob".into()));
        let given = photos.new_access("bob", Some(&full_control)).expect("allowed");
        assert_eq!((given.owner.0.as_str(), given.acl), ("bob", Some(both.clone())));
    }
    assert_eq!(owner(photos.new_access("nobody", None)), Ok("ada".into()));
    assert_eq!(
        owner(photos.new_access("root", None)),
        Ok("ada".into()),
        "an administrator writes on behalf of the owner"
    );

    photos.ownership(ObjectOwnership::BucketOwnerPreferred);
    assert_eq!(owner(photos.new_access("bob", None)), Ok("bob".into()));
    assert_eq!(owner(photos.new_access("bob", Some(&private))), Ok("bob".into()));
    assert_eq!(
        photos.new_access("bob", Some(&full_control)),
        Ok(NewObjectAccess { owner: UserId("ada".into()), acl: None })
    );

    photos.ownership(ObjectOwnership::BucketOwnerEnforced);
    assert_eq!(owner(photos.new_access("bob", None)), Ok("ada".into()));
    assert_eq!(owner(photos.new_access("bob", Some(&full_control))), Ok("ada".into()));
    assert_eq!(photos.new_access("bob", Some(&private)), Err(Denied::AclNotSupported));
    let by_grant = |id: &str| {
        let grantee = GranteeName::Id(id.into());
        AclRequest::Grants(vec![GrantRequest { grantee, permission: AclPermission::FullControl }])
    };
    assert_eq!(owner(photos.new_access("bob", Some(&by_grant("ada")))), Ok("ada".into()));
    assert_eq!(photos.new_access("bob", Some(&by_grant("bob"))), Err(Denied::AclNotSupported));
}

#[test]
fn tags_and_locks_of_a_write_require_their_own_permissions() {
    let mut photos = Photos::new();
    let put = r#"{"Effect":"Allow","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::photos/*"}"#;
    photos.policy(put);
    let may = |photos: &Photos, properties: &RequestProperties<'_>| {
        photos.ask("bob", properties, |authz| authz.allow_write(&key("new"))).is_ok()
    };
    let (tags, acl) = ([("a".to_owned(), "b".to_owned())], canned(CannedAcl::PublicRead));
    let header = |name: &str| [(name.to_owned(), "x".to_owned())];
    let (mode, hold) = (header("x-amz-object-lock-mode"), header("x-amz-object-lock-legal-hold"));
    let plain = RequestProperties::default();
    let tagged = RequestProperties { tags: &tags, ..RequestProperties::default() };
    let locked = [
        RequestProperties { headers: &mode, ..RequestProperties::default() },
        RequestProperties { headers: &hold, ..RequestProperties::default() },
    ];
    let granting = RequestProperties { acl: Some(&acl), ..RequestProperties::default() };
    assert!(
        may(&photos, &plain)
            && !may(&photos, &tagged)
            && !locked.iter().any(|properties| may(&photos, properties))
    );
    assert!(may(&photos, &granting), "permission to write includes the object's ACL");
    photos.policy(&format!(
        r#"{put},{{"Effect":"Allow","Principal":"*","Action":["s3:PutObjectTagging","s3:PutObjectRetention","s3:PutObjectLegalHold"],"Resource":"*"}},
        {{"Effect":"Deny","Principal":"*","Action":"s3:PutObjectAcl","Resource":"*"}}"#
    ));
    assert!(may(&photos, &tagged) && locked.iter().all(|properties| may(&photos, properties)));
    assert!(!may(&photos, &granting), "unless a policy denies this");
}

#[test]
fn the_initiator_of_an_upload_may_list_its_parts_and_abort_it() {
    let mut photos = Photos::new();
    let upload = photos.om.create_upload(photos.bucket, "big");
    let upload = UploadRow { initiator: UserId("bob".into()), ..upload };
    let may = |photos: &Photos, id: &str, action| {
        photos.ask(id, &RequestProperties::default(), |authz| {
            authz.allow(action, Target::Upload(&key("big"), &upload)).is_ok()
        })
    };
    for action in [ListMultipartUploadParts, AbortMultipartUpload] {
        assert!(
            may(&photos, "bob", action)
                && may(&photos, "ada", action)
                && !may(&photos, "nobody", action)
        );
    }
    assert!(!may(&photos, "bob", PutObject));
    photos.policy(DENY_ALL);
    assert!(!may(&photos, "bob", AbortMultipartUpload));
}

#[test]
fn cached_access_rules_are_valid_until_one_of_them_changes() {
    let mut photos = Photos::new();
    assert_eq!(photos.row().access_rules, None);
    assert!(BucketAccessRules::default().is_of(&photos.row()));
    photos.policy(ALLOW_GET);
    let rules = BucketAccessRules::load(&photos.om.tables, &photos.row()).expect("it can be read");
    assert!(
        rules.is_of(&photos.row())
            && photos.is_public()
            && !BucketAccessRules::default().is_of(&photos.row())
    );
    photos.set(bucket_config::BucketTags::default());
    assert!(rules.is_of(&photos.row()), "tags do not affect access");
    let now = photos.om.now();
    let change = ConfigChange::Delete(bucket_config::ConfigKind::Policy);
    photos
        .om
        .apply(SetBucketConfig { bucket: photos.bucket, change, now })
        .expect("the bucket exists");
    assert!(!rules.is_of(&photos.row()));
    assert!(!photos.is_public());
}

#[test]
fn an_unreadable_policy_denies_everything() {
    let mut photos = Photos::new();
    photos.set(BucketPolicy { text: "{".into(), binds_owner: false });
    let rules = BucketAccessRules::load(&photos.om.tables, &photos.row()).expect("it can be read");
    assert!(rules.unreadable().is_some() && !photos.is_public());
    for who in ["ada", "bob", "root", ""] {
        assert!(!photos.may_at(who, GetObject, "k") && !photos.may(who, ListBucket), "{who}");
    }
    assert!(
        photos.may("ada", PutBucketPolicy)
            && photos.may("root", DeleteBucketPolicy)
            && !photos.may("bob", GetBucketPolicy)
    );
}

#[test]
fn a_policy_or_an_acl_can_make_a_bucket_public() {
    let mut photos = Photos::new();
    assert!(!photos.is_public());
    photos.bucket_acl(CannedAcl::AuthenticatedRead);
    assert!(photos.is_public());
    photos.block(PublicAccessBlock { ignore_public_acls: true, ..PublicAccessBlock::default() });
    assert!(!photos.is_public());
    photos.policy(ALLOW_GET);
    assert!(photos.is_public());
}

#[test]
fn the_public_access_block_of_an_account_applies_to_all_its_buckets() {
    let mut photos = Photos::new();
    photos.object("cat", "ada", Some(CannedAcl::PublicRead));
    assert!(photos.may_with("nobody", GetObject, "cat"));
    let ada = UserId("ada".into());
    let block = |block| SetAccountBlock { account: ada.clone(), block: Some(block) };
    // The bucket itself has no access settings.
    photos
        .om
        .apply(block(PublicAccessBlock {
            ignore_public_acls: true,
            ..PublicAccessBlock::default()
        }))
        .expect("Ada's");
    assert!(
        !photos.may_with("nobody", GetObject, "cat") && !photos.may_with("bob", GetObject, "cat")
    );
    assert!(photos.may_with("ada", GetObject, "cat"));
    photos
        .om
        .apply(block(PublicAccessBlock { block_public_acls: true, ..PublicAccessBlock::default() }))
        .expect("Ada's");
    assert!(photos.may_with("nobody", GetObject, "cat"), "existing ACLs stay in effect");
    assert_eq!(
        photos.new_access("ada", Some(&canned(CannedAcl::PublicRead))),
        Err(Denied::AccessDenied)
    );
    photos
        .policy(ALLOW_GET)
        .block(PublicAccessBlock { ignore_public_acls: true, ..PublicAccessBlock::default() });
    assert!(photos.may_at("bob", GetObject, "cat"));
    photos
        .om
        .apply(block(PublicAccessBlock {
            restrict_public_buckets: true,
            ..PublicAccessBlock::default()
        }))
        .expect("Ada's");
    assert!(!photos.may_at("bob", GetObject, "cat") && photos.may_at("ada", GetObject, "cat"));
    let both = photos.ask("ada", &RequestProperties::default(), |authz| authz.block());
    assert!(both.ignore_public_acls && both.restrict_public_buckets && !both.block_public_acls);
}

#[test]
fn a_requester_may_name_the_expected_owner() {
    let photos = Photos::new();
    let expects = |expected_owner| {
        let properties = RequestProperties { expected_owner, ..RequestProperties::default() };
        photos.ask("bob", &properties, |authz| authz.is_expected())
    };
    assert!(expects(None) && expects(Some("ada")) && !expects(Some("bob")) && !expects(Some("")));
}

#[test]
fn decisions_about_a_bucket_can_be_explained() {
    let mut photos = Photos::new();
    photos.policy(r#"{"Sid":"Closed","Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"*"}"#);
    let explanation = photos.ask("bob", &RequestProperties::default(), |authz| {
        let cat = ObjectKey::parse("cat").expect("legal");
        (authz.explain(GetObject, Target::Key(&cat)), authz.explain(PutObject, Target::Key(&cat)))
    });
    assert_eq!(
        explanation.0,
        "s3:GetObject: explicitly denied by statement 1 (Closed) of the resource policy photos"
    );
    assert_eq!(explanation.1, "s3:PutObject: no resource policy allows it");
}

#[test]
fn users_manage_their_own_secrets_but_cannot_list_users() {
    let ada = who("ada");
    let name = BucketPath::in_s3v(BucketName::parse("photos").expect("legal"));
    let (own, other) = (UserId("ada".into()), UserId("bob".into()));
    assert_eq!(
        administer(&ada, AdminAction::RevokeSecret, Some(&own), &RequestProperties::default()),
        Ok(())
    );
    assert_eq!(
        administer(&ada, AdminAction::RevokeSecret, Some(&other), &RequestProperties::default()),
        Err(Denied::AccessDenied)
    );
    for action in [AdminAction::ListUsers, AdminAction::PlaceBucket(&name), AdminAction::Administer]
    {
        assert_eq!(
            administer(&ada, action, None, &RequestProperties::default()),
            Err(Denied::AccessDenied)
        );
        assert_eq!(administer(&who("root"), action, None, &RequestProperties::default()), Ok(()));
    }
    assert_eq!(
        administer(
            &Identity::Anonymous,
            AdminAction::ListBuckets,
            None,
            &RequestProperties::default()
        ),
        Ok(())
    );
    assert_eq!(
        administer(
            &Identity::Anonymous,
            AdminAction::CreateBucket(&name),
            None,
            &RequestProperties::default()
        ),
        Err(Denied::AccessDenied)
    );
}

#[test]
fn decisions_about_administration_can_be_explained() {
    let path = BucketPath::in_s3v(BucketName::parse("photos").expect("legal"));
    let explanation = |id: &str, action| explain(&who(id), action, &RequestProperties::default());
    assert_eq!(
        explanation("ada", AdminAction::ListUsers),
        "trioxide:ListUsers: the caller must be a cluster administrator"
    );
    assert_eq!(
        explain(
            &Identity::Anonymous,
            AdminAction::CreateBucket(&path),
            &RequestProperties::default()
        ),
        "s3:CreateBucket: the request must be signed"
    );
}

#[test]
fn a_credential_is_valid_only_with_the_secret_that_verified_it() {
    let mut om = Namespace::with_users(["ada"]);
    let row = AccessKeyRow {
        user: UserId("ada".into()),
        sealed: vec![1],
        secret_version: 7,
        created: Timestamp(1),
        origin: None,
        holder: None,
        is_inactive: None,
    };
    om.tables.put(ACCESS_KEYS, b"AK", tables::encode(&row));
    let signed = |key: &str, secret_version| Requester::Signed {
        access_key: AccessKeyId(key.into()),
        secret_version,
    };
    let identify = |requester| {
        outcome(identify(&om.tables, &requester, Timestamp(1), &NoCache)).expect("memory")
    };
    assert!(matches!(identify(signed("AK", 7)), Ok(Identity::User(user)) if user.id.0 == "ada"));
    assert_eq!(identify(signed("AK", 6)), Err(Denied::StaleCredential));
    assert_eq!(identify(signed("AX", 7)), Err(Denied::NoSuchAccessKey));
}
