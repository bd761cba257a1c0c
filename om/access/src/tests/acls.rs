//! Tests access granted by bucket and object ACLs.

use super::*;

#[test]
fn the_acls_of_a_bucket_and_its_objects_are_independent() {
    let mut photos = Photos::new();
    photos.object("private", "ada", None).object("public", "ada", Some(CannedAcl::PublicRead));
    assert!(
        photos.may_with("nobody", GetObject, "public")
            && photos.may_with("bob", GetObjectVersion, "public")
    );
    assert!(
        !photos.may("nobody", ListBucket),
        "a readable object does not make the bucket readable"
    );
    photos.bucket_acl(CannedAcl::PublicReadWrite);
    assert!(
        photos.may("nobody", ListBucket)
            && photos.may_at("nobody", PutObject, "new")
            && photos.may_at("bob", DeleteObject, "x")
    );
    assert!(
        !photos.may_with("nobody", GetObject, "private"),
        "a readable bucket does not make its objects readable"
    );
    for action in [GetBucketAcl, PutBucketAcl, GetBucketPolicy, DeleteBucket] {
        assert!(!photos.may("bob", action), "{action}");
    }
    for action in [GetObjectAcl, PutObjectAcl, GetObjectTagging, PutObjectTagging] {
        assert!(!photos.may_with("bob", action, "public"), "{action}");
    }
    assert!(
        !photos.may_at("bob", DeleteObjectVersion, "public"),
        "only the owner may permanently delete a version"
    );
}

#[test]
fn a_grant_to_authenticated_users_excludes_anonymous_requesters() {
    let mut photos = Photos::new();
    photos.bucket_acl(CannedAcl::AuthenticatedRead);
    assert!(photos.may("bob", ListBucket));
    assert!(!photos.may("nobody", ListBucket));
}

#[test]
fn a_grant_gives_only_the_permission_that_it_names() {
    let granted = |permission| {
        let mut photos = Photos::new();
        let grant = Grant { grantee: Grantee::User("bob".into()), permission };
        photos.set(BucketAcl { acl: Acl { grants: vec![grant] } });
        [ListBucket, PutObject, GetBucketAcl, PutBucketAcl].map(|action| photos.may("bob", action))
    };
    assert_eq!(granted(AclPermission::Read), [true, false, false, false]);
    assert_eq!(granted(AclPermission::Write), [false, true, false, false]);
    assert_eq!(granted(AclPermission::ReadAcp), [false, false, true, false]);
    assert_eq!(granted(AclPermission::WriteAcp), [false, false, false, true]);
    assert_eq!(granted(AclPermission::FullControl), [true; 4]);
}

#[test]
fn an_acl_without_grants_does_not_lock_out_the_owner() {
    let mut photos = Photos::new();
    photos.set(BucketAcl { acl: Acl::default() });
    assert!(photos.may("ada", PutBucketAcl) && photos.may("ada", ListBucket));
    assert!(!photos.may("bob", ListBucket));
}

#[test]
fn an_object_belongs_to_its_writer_but_the_bucket_owner_may_delete_it() {
    let mut photos = Photos::new();
    photos.object("bobs", "bob", None);
    assert!(
        photos.may_with("bob", GetObject, "bobs") && photos.may_with("bob", PutObjectAcl, "bobs")
    );
    assert!(
        !photos.may_with("ada", GetObject, "bobs") && !photos.may_with("ada", GetObjectAcl, "bobs")
    );
    assert!(
        photos.may_at("ada", DeleteObject, "bobs") && !photos.may_at("bob", DeleteObject, "bobs")
    );
    photos.policy(ALLOW_GET);
    assert!(
        !photos.may_with("nobody", GetObject, "bobs"),
        "a bucket policy allows access only to objects of the bucket's owner"
    );
    photos.policy(DENY_ALL);
    assert!(!photos.may_with("bob", GetObject, "bobs"), "but it can deny access to all objects");
    photos.ownership(ObjectOwnership::BucketOwnerEnforced).policy(ALLOW_GET);
    assert!(
        photos.may_with("ada", GetObject, "bobs") && photos.may_with("nobody", GetObject, "bobs"),
        "the object now belongs to the bucket's owner"
    );
}

#[test]
fn a_grant_to_write_lets_others_create_objects_and_replace_only_their_own() {
    let mut photos = Photos::new();
    photos
        .bucket_acl(CannedAcl::PublicReadWrite)
        .object("adas", "ada", None)
        .object("bobs", "bob", None);
    let limit = |photos: &Photos, id: &str, action| {
        photos.ask(id, &RequestProperties::default(), |authz| {
            authz.allow_replacing(action, &key("cat")).expect("everybody may write")
        })
    };
    let only =
        |account: Option<&str>| Some(ReplaceLimit { account: account.map(|id| UserId(id.into())) });
    for action in [PutObject, DeleteObject] {
        assert_eq!(limit(&photos, "bob", action), only(Some("bob")), "{action}");
        assert_eq!(limit(&photos, "nobody", action), only(None), "{action}");
        assert_eq!(
            (limit(&photos, "ada", action), limit(&photos, "root", action)),
            (None, None),
            "{action}"
        );
    }
    let may_replace = |account, name: &str| {
        let limit = only(account).expect("a limit");
        !limit.forbids(&photos.om.tables, &photos.row(), &key(name)).expect("memory")
    };
    assert!(
        may_replace(Some("bob"), "bobs")
            && may_replace(Some("bob"), "new")
            && may_replace(None, "new")
    );
    assert!(
        !may_replace(Some("bob"), "adas")
            && !may_replace(None, "adas")
            && !may_replace(None, "bobs")
    );
    photos.policy(ALLOW_ALL);
    assert_eq!(limit(&photos, "bob", DeleteObject), None, "a policy allows more than the ACL");
}

#[test]
fn the_tags_of_an_object_belong_to_the_owner_of_the_bucket() {
    let mut photos = Photos::new();
    photos.object("bobs", "bob", None);
    for action in [GetObjectTagging, PutObjectTagging, DeleteObjectTagging, GetObjectVersionTagging]
    {
        assert!(
            photos.may_with("ada", action, "bobs") && !photos.may_with("bob", action, "bobs"),
            "{action}"
        );
    }
    photos.policy(ALLOW_ALL);
    assert!(
        photos.may_with("bob", GetObjectTagging, "bobs"),
        "the bucket's owner can grant access to the tags"
    );
}

#[test]
fn existing_acls_have_no_effect_after_acls_are_disabled() {
    let mut photos = Photos::new();
    photos.object("cat", "bob", Some(CannedAcl::PublicRead)).bucket_acl(CannedAcl::PublicRead);
    photos.ownership(ObjectOwnership::BucketOwnerEnforced);
    assert!(!photos.may("bob", ListBucket) && !photos.may_with("bob", GetObject, "cat"));
    let row = photos.object_row("cat");
    let shown = photos.ask("ada", &RequestProperties::default(), |authz| {
        (authz.acl_of(&row), authz.rules.acl(authz.bucket))
    });
    assert_eq!(shown, ((UserId("ada".into()), Acl::private("ada")), Acl::private("ada")));
}

#[test]
fn a_canned_acl_lists_groups_before_users() {
    let photos = Photos::new();
    let (ada, bob) = (UserId("ada".into()), UserId("bob".into()));
    let of = |canned: CannedAcl, owner: &UserId| {
        let acl = object_acl(&photos.om.tables, Some(&AclRequest::Canned(canned)), owner, &ada)
            .expect("known");
        acl.map(|acl| {
            let grant = |grant: &Grant| match &grant.grantee {
                Grantee::User(id) => format!("{id} {}", grant.permission.as_str()),
                Grantee::Group(AclGroup::AllUsers) => format!("all {}", grant.permission.as_str()),
                Grantee::Group(AclGroup::AuthenticatedUsers) => {
                    format!("signed {}", grant.permission.as_str())
                }
                Grantee::Group(AclGroup::LogDelivery) => {
                    format!("log {}", grant.permission.as_str())
                }
            };
            acl.grants.iter().map(grant).collect::<Vec<_>>().join(", ")
        })
    };
    let text = |text: &str| Some(text.to_owned());
    assert_eq!(of(CannedAcl::Private, &bob), None);
    assert_eq!(of(CannedAcl::PublicRead, &bob), text("all READ, bob FULL_CONTROL"));
    assert_eq!(of(CannedAcl::PublicReadWrite, &bob), text("all READ, all WRITE, bob FULL_CONTROL"));
    assert_eq!(of(CannedAcl::AuthenticatedRead, &bob), text("signed READ, bob FULL_CONTROL"));
    assert_eq!(of(CannedAcl::BucketOwnerRead, &bob), text("bob FULL_CONTROL, ada READ"));
    assert_eq!(
        of(CannedAcl::BucketOwnerFullControl, &bob),
        text("bob FULL_CONTROL, ada FULL_CONTROL")
    );
    assert_eq!(of(CannedAcl::BucketOwnerFullControl, &ada), None);
    assert_eq!(
        of(CannedAcl::LogDeliveryWrite, &ada),
        text("log WRITE, log READ_ACP, ada FULL_CONTROL")
    );
}

#[test]
fn grantees_must_exist() {
    let mut om = Namespace::with_users(["ada"]);
    let bob = om_core::EnsureUser { email: Some("Bob@Example.com".into()), ..om.account("bob") };
    om.apply(bob).expect("a new user");
    let ada = UserId("ada".into());
    let resolve = |grantee| {
        let request =
            AclRequest::Grants(vec![GrantRequest { grantee, permission: AclPermission::Read }]);
        outcome(bucket_acl(&om.tables, Some(&request), &ada))
            .expect("memory")
            .map(|acl| acl.expect("not private").grants.remove(0).grantee)
    };
    assert_eq!(resolve(GranteeName::Id("bob".into())), Ok(Grantee::User("bob".into())));
    assert_eq!(
        resolve(GranteeName::Email("bob@example.com".into())),
        Ok(Grantee::User("bob".into()))
    );
    assert_eq!(resolve(GranteeName::Id("eve".into())), Err(Denied::UnknownGrantee));
    assert_eq!(resolve(GranteeName::Email("eve@example.com".into())), Err(Denied::UnknownEmail));
    let nobody = AclRequest::Grants(Vec::new());
    assert_eq!(
        outcome(bucket_acl(&om.tables, Some(&nobody), &ada)).expect("memory"),
        Ok(Some(Acl::default()))
    );
}
