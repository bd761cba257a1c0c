//! Tests that user and session policies also apply to the ACL, tags and locks that a write sets.

use std::sync::Arc;

use om_core::rows::{
    CredentialHolder, IamId, NativeAcl, NativeEntry, NativeGrantee, NativeRights as Right,
    NativeScope, Principal,
};
use om_core::{ChangeNativeAcl, NativeChange, NativeTarget, iam};
use om_policy::{Policy, PolicyKind};
use types::VolumeName;

use super::*;

fn document(statements: &str) -> String {
    format!(r#"{{"Version":"2012-10-17","Statement":[{statements}]}}"#)
}

fn allow(actions: &str) -> String {
    format!(r#"{{"Effect":"Allow","Action":[{actions}],"Resource":"*"}}"#)
}

fn deny(actions: &str) -> String {
    format!(r#"{{"Effect":"Deny","Action":[{actions}],"Resource":"*"}}"#)
}

impl Photos {
    /// Returns the user `carol` of the account, with a policy that contains these statements. If
    /// `session` contains statements, returns a session for her with those as its session policy.
    fn carol(&mut self, account: &str, statements: &str, session: Option<&str>) -> Identity {
        let id = UserId(account.into());
        if iam::user(&self.om.tables, &id, "carol").expect("memory").is_none() {
            self.om.iam(account, "CreateUser", &[("UserName", "carol")]);
        }
        let policy = document(statements);
        self.om.iam(
            account,
            "PutUserPolicy",
            &[("UserName", "carol"), ("PolicyName", "p"), ("PolicyDocument", &policy)],
        );
        let account = self.om.user(account);
        let policies =
            EffectivePolicies::load(&self.om.tables, &account, IdentityRef::User("carol"))
                .expect("memory");
        let caller = om_policy::Caller::User {
            account: om_policy::Account {
                id: account.account_id(),
                canonical: account.id.0.clone(),
            },
            name: policies.full_name.clone(),
        };
        let unique_id = policies.id.clone().expect("a user").0;
        let session = session.map(|statements| Session {
            policies: Arc::new(vec![
                Policy::parse(&document(statements), PolicyKind::Identity).expect("a policy"),
            ]),
            tags: Vec::new(),
            claims: Vec::new(),
            provider: None,
            created: Timestamp(5_000),
            is_delegated: false,
        });
        Identity::Member(Box::new(Member {
            account,
            caller,
            policies: Arc::new(policies),
            unique_id,
            session,
        }))
    }
}

#[test]
fn a_user_who_writes_an_object_with_an_acl_needs_permission_to_set_it() {
    let mut photos = Photos::new();
    let (public, private) = (canned(CannedAcl::PublicRead), canned(CannedAcl::Private));
    let [plain, public, private] = [None, Some(&public), Some(&private)]
        .map(|acl| RequestProperties { acl, ..RequestProperties::default() });
    let may = |photos: &Photos, who: &Identity, properties: &RequestProperties<'_>| {
        photos.authz(who, properties, |authz| authz.allow_write(&key("new")).map(|_| ()))
    };
    let (put, both) = (allow(r#""s3:PutObject""#), allow(r#""s3:PutObject","s3:PutObjectAcl""#));
    let no_acl = deny(r#""s3:PutObjectAcl""#);
    for (own, session, is_let, keeps_private) in [
        (put.clone(), None, false, true),
        (both.clone(), None, true, true),
        (format!("{both},{no_acl}"), None, false, false),
        (both.clone(), Some(put.as_str()), false, true),
        (both.clone(), Some(both.as_str()), true, true),
        (allow(r#""s3:*""#), Some(&*format!("{both},{no_acl}")), false, false),
    ] {
        let carol = photos.carol("ada", &own, session);
        assert_eq!(may(&photos, &carol, &plain), Ok(()), "{own} {session:?}");
        assert_eq!(may(&photos, &carol, &public).is_ok(), is_let, "{own} {session:?}");
        assert_eq!(may(&photos, &carol, &private).is_ok(), keeps_private, "{own} {session:?}");
    }
    // The permission to write to another account's bucket includes the permission to set the
    // object's ACL. The user's own policies must still allow both actions.
    photos.policy(r#"{"Effect":"Allow","Principal":{"AWS":"*"},"Action":"s3:PutObject","Resource":"arn:aws:s3:::photos/*"}"#);
    for (own, wanted) in [(put, Err(PutObjectAcl)), (both, Ok(()))] {
        let carol = photos.carol("bob", &own, None);
        assert_eq!(
            (may(&photos, &carol, &plain), may(&photos, &carol, &public)),
            (Ok(()), wanted),
            "{own}"
        );
    }
}

#[test]
fn an_acl_that_allows_a_write_allows_its_tags_unless_a_policy_denies_them() {
    let mut photos = Photos::new();
    photos.bucket_acl(CannedAcl::PublicReadWrite);
    let tags = [("a".to_owned(), "b".to_owned())];
    let tagged = RequestProperties { tags: &tags, ..RequestProperties::default() };
    let may = |photos: &Photos, who: &Identity| {
        photos.authz(who, &tagged, |authz| authz.allow_write(&key("new")).map(|_| ()))
    };
    let both = allow(r#""s3:PutObject","s3:PutObjectTagging""#);
    let carol = photos.carol("bob", &both, None);
    assert_eq!(may(&photos, &carol), Ok(()));
    let carol = photos.carol("bob", &format!("{both},{}", deny(r#""s3:PutObjectTagging""#)), None);
    assert_eq!(may(&photos, &carol), Err(PutObjectTagging));
    assert_eq!(may(&photos, &who("nobody")), Ok(()));
}

#[test]
fn a_user_who_is_denied_to_read_a_key_does_not_learn_that_it_is_absent() {
    let mut photos = Photos::new();
    let knows = |photos: &Photos, who: &Identity| {
        photos.authz(who, &RequestProperties::default(), |authz| {
            authz.may_see_missing_key(GetObject, &key("gone"))
        })
    };
    let list = allow(r#""s3:ListBucket""#);
    let carol = photos.carol("ada", &list, None);
    assert!(knows(&photos, &carol));
    let carol = photos.carol("ada", &format!("{list},{}", deny(r#""s3:GetObject""#)), None);
    assert!(!knows(&photos, &carol));
}

fn entry(grantee: NativeGrantee, rights: Right) -> NativeAcl {
    NativeAcl { entries: vec![NativeEntry { grantee, rights, scope: NativeScope::Access }] }
}

fn account(id: &str) -> NativeGrantee {
    NativeGrantee::User(Principal { account: UserId(id.into()), holder: CredentialHolder::Root })
}

fn carol_of(id: &str) -> NativeGrantee {
    let holder = CredentialHolder::User { name: "carol".into(), id: IamId(format!("AIDA{id}")) };
    NativeGrantee::User(Principal { account: UserId(id.into()), holder })
}

const NOTHING: &str = r#"{"Effect":"Allow","Action":"s3:ListAllMyBuckets","Resource":"*"}"#;

#[test]
fn users_need_policies_to_use_the_native_rights_of_their_account() {
    let mut photos = Photos::new();
    let may = |photos: &Photos, who: &Identity| {
        photos.authz(who, &RequestProperties::default(), |authz| {
            authz.has_native_right(PutObjectAcl, Target::Key(&key("dir/")))
        })
    };
    let (put, shut) = (allow(r#""s3:PutObjectAcl""#), deny(r#""*""#));
    let without = photos.carol("ada", &put, None);
    assert!(!may(&photos, &without), "policies alone are not sufficient");
    for (given, of, own, session, is_let) in [
        (account("bob"), "bob", NOTHING, None, false),
        (account("bob"), "bob", &put, None, true),
        (account("bob"), "bob", &put, Some(NOTHING), false),
        (account("ada"), "ada", NOTHING, None, false),
        (account("ada"), "ada", &put, None, true),
        (carol_of("ada"), "ada", NOTHING, None, true),
        (carol_of("ada"), "ada", &shut, None, false),
        (carol_of("bob"), "bob", NOTHING, None, false),
        (NativeGrantee::World, "ada", NOTHING, Some(NOTHING), false),
    ] {
        let on = NativeTarget::Prefix { bucket: photos.bucket, prefix: "dir/".into() };
        let change = NativeChange::Set(entry(given.clone(), Right::WRITE_ACL).entries);
        photos.om.apply(ChangeNativeAcl { on, change }).expect("few entries");
        let carol = photos.carol(of, own, session);
        assert_eq!(may(&photos, &carol), is_let, "{given:?} {own} {session:?}");
    }
}

#[test]
fn users_need_policies_to_use_the_volume_rights_of_their_account() {
    let mut photos = Photos::new();
    let put = allow(r#""trioxide:PutVolumeAcl""#);
    let (shut, every) = (deny(r#""*""#), allow(r#""*""#));
    for (given, owner, own, session, is_let) in [
        (account("bob"), None, NOTHING, None, false),
        (account("bob"), None, &*put, None, true),
        (account("bob"), None, &put, Some(NOTHING), false),
        (carol_of("bob"), None, NOTHING, None, true),
        (carol_of("bob"), None, &shut, None, false),
        (carol_of("bob"), Some("ada"), NOTHING, None, false),
        (carol_of("bob"), Some("ada"), &put, None, true),
        (account("ada"), None, &every, None, false),
        (account("ada"), Some("bob"), &every, None, false),
    ] {
        let carol = photos.carol("bob", own, session);
        let owner = owner.map(|id| UserId(id.into()));
        let acl = entry(given.clone(), Right::WRITE_ACL);
        let may = authorize_volume_acl(
            &carol,
            VolumeAclAction::Put,
            owner.as_ref(),
            &acl,
            &RequestProperties::default(),
        );
        assert_eq!(may.is_ok(), is_let, "{given:?} {owner:?} {own} {session:?}");
    }
}

#[test]
fn settings_of_a_new_bucket_require_the_permission_to_set_them() {
    let mut photos = Photos::new();
    let path = BucketPath::new(VolumeName::s3v(), BucketName::parse("films").expect("legal"));
    let create = allow(r#""s3:CreateBucket","s3:PutBucketAcl""#);
    let may = |who: &Identity, action| {
        administer(who, action, None, &RequestProperties::default()).is_ok()
    };
    let set = AdminAction::BeginBucket(PutBucketAcl, &path);
    let carol = photos.carol("ada", &create, None);
    assert!(
        may(&carol, set)
            && !may(&carol, AdminAction::BeginBucket(PutBucketOwnershipControls, &path))
    );
    let carol = photos.carol("ada", &format!("{create},{}", deny(r#""s3:PutBucketAcl""#)), None);
    assert!(may(&carol, AdminAction::CreateBucket(&path)) && !may(&carol, set));
    assert!(may(&who("ada"), set) && !may(&who("nobody"), set));
}

#[test]
fn a_delegation_token_cannot_change_anything_that_outlasts_it() {
    let mut photos = Photos::new();
    let every = allow(r#""*""#);
    let Identity::Member(mut member) = photos.carol("ada", &every, Some(&every)) else {
        panic!("a member")
    };
    let id = member.account.id.clone();
    let may = |member: &Member| {
        let who = Identity::Member(Box::new(member.clone()));
        let block =
            |action| administer(&who, action, Some(&id), &RequestProperties::default()).is_ok();
        let acl = entry(carol_of("ada"), Right::ALL);
        let volume = authorize_volume_acl(
            &who,
            VolumeAclAction::Put,
            None,
            &acl,
            &RequestProperties::default(),
        )
        .is_ok();
        [block(AdminAction::GetAccountBlock), block(AdminAction::PutAccountBlock), volume]
    };
    assert_eq!(may(&member), [true; 3]);
    member.session.as_mut().expect("one").is_delegated = true;
    assert_eq!(may(&member), [true, false, false]);
}

#[test]
fn the_mfa_condition_key_is_false_for_sessions_and_absent_for_long_term_keys() {
    let mut photos = Photos::new();
    let condition = r#"{"Bool":{"aws:MultiFactorAuthPresent":"false"}}"#;
    let own = format!(
        r#"{},{{"Effect":"Deny","Action":"*","Resource":"*","Condition":{condition}}}"#,
        allow(r#""s3:*""#)
    );
    let lists = |photos: &Photos, who: &Identity| {
        photos.authz(who, &RequestProperties::default(), |authz| {
            authz.allow(ListBucket, Target::Bucket).is_ok()
        })
    };
    let (by_key, by_session) =
        (photos.carol("ada", &own, None), photos.carol("ada", &own, Some(&allow(r#""s3:*""#))));
    assert!(lists(&photos, &by_key) && !lists(&photos, &by_session));
}
