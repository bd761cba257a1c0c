//! Tests whether a bucket accepts the access logs of other buckets.

use bucket_config::LoggingConfiguration;
use bucket_config::logging::LogKeyFormat;
use types::{BucketAddress, BucketId};

use super::*;

fn photos_id() -> BucketId {
    Photos::new().bucket
}

/// Returns the identity that delivers the log of the bucket `films` to `photos`.
fn log_of_films(owner: &str, prefix: &str) -> Identity {
    let mut om = Namespace::with_users([owner]);
    let films = om.create_bucket(owner, "films");
    let films = namespace::bucket(&om.tables, films).expect("memory").expect("it exists");
    let target = BucketAddress::parse("photos").expect("legal");
    let logging =
        LoggingConfiguration { target, prefix: prefix.into(), key_format: LogKeyFormat::Simple };
    Identity::LogDelivery(vec![
        LogSource::for_bucket(&om.tables, &films, &logging, Some(photos_id())).expect("memory"),
    ])
}

fn other_target(log: &Identity, target_id: Option<BucketId>) -> Identity {
    let Identity::LogDelivery(sources) = log else { panic!("{log:?}") };
    Identity::LogDelivery(
        sources.iter().map(|source| LogSource { target_id, ..source.clone() }).collect(),
    )
}

const TAKE_LOGS: &str = r#"{"Effect":"Allow","Principal":{"Service":"logging.s3.amazonaws.com"},"Action":"s3:PutObject",
    "Resource":"arn:aws:s3:::photos/log/","Condition":{"ArnLike":{"aws:SourceArn":"arn:aws:s3:::films"},
    "StringEquals":{"aws:SourceAccount":"bob"}}}"#;

#[test]
fn a_log_is_delivered_if_the_target_allows_the_service() {
    let mut photos = Photos::new();
    let takes = |photos: &Photos, log: &Identity| {
        photos.authz(log, &RequestProperties::default(), |authz| authz.accepts_logs())
    };
    let log = log_of_films("bob", "log/");
    assert!(!takes(&photos, &log), "without a rule, not even the owner's own log is accepted");
    photos.policy(TAKE_LOGS);
    assert!(takes(&photos, &log));
    for (other, why) in [
        (log_of_films("eve", "log/"), "another account's bucket"),
        (log_of_films("bob", "elsewhere/"), "another prefix"),
        (log_of_films("bob", "lo"), "a shorter prefix"),
        (who("bob"), "a user is not the service"),
        (Identity::System, "neither is Trioxide itself"),
    ] {
        assert!(!takes(&photos, &other), "{why}");
    }
    for (from, to) in [
        (r#"{"Service":"logging.s3.amazonaws.com"}"#, r#"{"AWS":"*"}"#),
        ("logging.s3.amazonaws.com", "logging.s3.amazonaws.comm"),
        ("s3:PutObject", "s3:GetObject"),
        ("photos/log/", "photos/kaboom"),
        (":films", ":kaboom"),
    ] {
        assert!(TAKE_LOGS.contains(from));
        photos.policy(&TAKE_LOGS.replace(from, to));
        assert!(!takes(&photos, &log), "{to}");
    }
    let mut photos = Photos::new();
    photos.bucket_acl(CannedAcl::LogDeliveryWrite);
    assert!(takes(&photos, &log_of_films("ada", "log/")));
    assert!(!takes(&photos, &log), "an ACL only allows the owner's own logs");
}

#[test]
fn a_statement_without_a_specific_source_only_allows_logs_of_the_owner() {
    let mut photos = Photos::new();
    let takes = |photos: &Photos, log: &Identity| {
        photos.authz(log, &RequestProperties::default(), |authz| authz.accepts_logs())
    };
    let (open, _) = TAKE_LOGS.split_once(",\"Condition\"").expect("the statement has a condition");
    let policies = [
        "",
        r#","Condition":{"StringLike":{"aws:SourceAccount":"*"}}"#,
        r#","Condition":{"StringLike":{"aws:SourceAccount":"?*"}}"#,
        r#","Condition":{"ArnLike":{"aws:SourceArn":"arn:aws:s3:::*"}}"#,
        r#","Condition":{"StringLike":{"aws:SourceArn":"arn:*"}}"#,
        r#","Condition":{"ArnLike":{"aws:SourceArn":"arn:aws:s3:::fi*"}}"#,
        r#","Condition":{"ArnLike":{"aws:SourceArn":"arn:aws:s3:::*ms"}}"#,
    ];
    let policies = policies.map(|condition| format!("{open}{condition}}}"));
    for policy in &policies {
        photos.policy(policy);
        assert!(takes(&photos, &log_of_films("ada", "log/")), "{policy}");
        assert!(!takes(&photos, &log_of_films("bob", "log/")), "{policy}");
    }
}

#[test]
fn a_policy_names_the_account_of_a_log_by_its_number_or_its_canonical_id() {
    let mut photos = Photos::new();
    let takes = |photos: &Photos, log: &Identity| {
        photos.authz(log, &RequestProperties::default(), |authz| authz.accepts_logs())
    };
    let log = log_of_films("bob", "log/");
    let Identity::LogDelivery(sources) = &log else { panic!("{log:?}") };
    let number = sources[0].account.clone();
    let by_number = TAKE_LOGS.replace(r#""bob""#, &format!("{number:?}"));
    assert_ne!(by_number, TAKE_LOGS);
    photos.policy(&by_number);
    assert!(takes(&photos, &log));
    for name in [number.as_str(), "bob"] {
        let deny = TAKE_LOGS.replace("Allow", "Deny").replace(r#""bob""#, &format!("{name:?}"));
        photos.policy(&format!("{TAKE_LOGS},{deny}"));
        assert!(!takes(&photos, &log), "{name}");
    }
}

#[test]
fn a_target_that_another_account_recreated_gets_no_logs() {
    let mut photos = Photos::new();
    let takes = |photos: &Photos, log: &Identity| {
        photos.authz(log, &RequestProperties::default(), |authz| authz.accepts_logs())
    };
    photos.policy(TAKE_LOGS);
    photos.bucket_acl(CannedAcl::LogDeliveryWrite);
    for before in [None, Some(BucketId(photos_id().0 + 1))] {
        assert!(!takes(&photos, &other_target(&log_of_films("bob", "log/"), before)));
        assert!(
            takes(&photos, &other_target(&log_of_films("ada", "log/"), before)),
            "the owner's own logs only need the right name"
        );
    }
}

#[test]
fn a_log_object_of_several_buckets_is_accepted_only_if_each_log_is() {
    let mut photos = Photos::new();
    let logs = |owners: &[&str]| {
        let sources = owners.iter().flat_map(|owner| match log_of_films(owner, "log/") {
            Identity::LogDelivery(sources) => sources,
            other => panic!("{other:?}"),
        });
        Identity::LogDelivery(sources.collect())
    };
    let may = |photos: &Photos, owners: &[&str]| {
        let key = key("log/x");
        photos.authz(&logs(owners), &RequestProperties::default(), |authz| {
            authz.allow(PutObject, Target::Key(&key)).is_ok()
        })
    };
    photos.policy(TAKE_LOGS);
    assert!(may(&photos, &["bob"]) && may(&photos, &["bob", "bob"]));
    assert!(!may(&photos, &["bob", "eve"]) && !may(&photos, &["eve", "bob"]) && !may(&photos, &[]));
}

#[test]
fn the_log_delivery_service_can_only_write_log_objects() {
    let mut photos = Photos::new();
    photos.policy(TAKE_LOGS);
    let log = log_of_films("bob", "log/");
    let may = |photos: &Photos, action, name: &str| {
        let key = key(name);
        photos.authz(&log, &RequestProperties::default(), |authz| {
            authz.allow(action, Target::Key(&key)).is_ok()
        })
    };
    assert!(may(&photos, PutObject, "log/2026-11-05"));
    assert!(!may(&photos, PutObject, "logs"));
    assert!(
        !may(&photos, GetObject, "log/2026-11-05") && !may(&photos, DeleteObject, "log/2026-11-05")
    );
    let target = photos.authz(&log, &RequestProperties::default(), |authz| {
        authz.allow(ListBucket, Target::Bucket).is_ok()
    });
    assert!(!target);
    // The policy may have a wildcard after the prefix, as in S3's own examples. A denial for a
    // particular key still applies.
    let wide = TAKE_LOGS.replace("photos/log/", "photos/log/*");
    photos.policy(&wide);
    assert!(may(&photos, PutObject, "log/2026-11-05"));
    let deny = r#"{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::photos/log/2027*"}"#;
    photos.policy(&format!("{TAKE_LOGS},{deny}"));
    assert!(
        may(&photos, PutObject, "log/2026-11-05") && !may(&photos, PutObject, "log/2027-01-01")
    );
    let written = photos.authz(&log, &RequestProperties::default(), |authz| {
        authz.new_object_access(&photos.om.tables)
    });
    assert_eq!(
        written.expect("access is allowed").owner,
        UserId("ada".into()),
        "the log object belongs to the target's owner"
    );
}

#[test]
fn needs_acl_is_true_only_if_nothing_else_allows_the_action() {
    let mut photos = Photos::new();
    photos.bucket_acl(CannedAcl::PublicRead);
    let needs = |photos: &Photos, id: &str| {
        photos.authz(&who(id), &RequestProperties::default(), |authz| {
            authz.needs_acl(ListBucket, Target::Bucket)
        })
    };
    assert!(needs(&photos, "bob") && needs(&photos, "nobody"));
    assert!(!needs(&photos, "ada") && !needs(&photos, "root"));
    photos.policy(r#"{"Effect":"Allow","Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::photos"}"#);
    assert!(!needs(&photos, "bob"));
}
