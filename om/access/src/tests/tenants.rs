//! Tests accounts with their own volumes.

use om_core::{CreateBucket, EnsureUser};
use types::{BucketAddress, VolumeName};

use super::*;

fn volume(name: &str) -> VolumeName {
    VolumeName::parse(name).expect("legal")
}

/// Returns a log delivery identity whose source bucket is in the given volume and whose target is
/// Ada's `photos` bucket.
fn log_from(volume_name: &str) -> Identity {
    let mut om = Namespace::default();
    om.apply(EnsureUser { volume: Some(volume(volume_name)), ..om.account("bob") })
        .expect("a new account");
    let create = CreateBucket { volume: volume(volume_name), ..om.bucket("bob", "films") };
    let films = om.apply(create).expect("a new bucket");
    let target = BucketAddress::parse(":photos").expect("legal");
    let key_format = bucket_config::logging::LogKeyFormat::Simple;
    let logging = bucket_config::LoggingConfiguration { target, prefix: "log/".into(), key_format };
    let target_id = Some(Photos::new().bucket);
    Identity::LogDelivery(vec![
        LogSource::for_bucket(&om.tables, &films, &logging, target_id).expect("memory"),
    ])
}

#[test]
fn a_log_source_without_a_volume_means_the_default_volume() {
    let statement = |arn: &str| {
        format!(
            r#"{{"Effect":"Allow","Principal":{{"Service":"logging.s3.amazonaws.com"}},"Action":"s3:PutObject",
            "Resource":"arn:aws:s3:::photos/log/*","Condition":{{"ArnLike":{{"aws:SourceArn":"{arn}"}}}}}}"#
        )
    };
    let (in_s3v, of_red) = (log_from("s3v"), log_from("red"));
    let takes = |photos: &Photos, log: &Identity| {
        photos.authz(log, &RequestProperties::default(), |authz| authz.accepts_logs())
    };
    for (arn, wanted) in [
        ("arn:aws:s3:::films", [true, false]),
        ("arn:aws:s3::red:films", [false, true]),
        // Any volume owner could create a bucket with this name.
        ("arn:aws:s3::*:films", [false, false]),
    ] {
        let mut photos = Photos::new();
        photos.policy(&statement(arn));
        assert_eq!([takes(&photos, &in_s3v), takes(&photos, &of_red)], wanted, "{arn}");
    }
}

#[test]
fn a_log_is_not_delivered_to_a_bucket_with_the_same_name_in_another_volume() {
    let Identity::LogDelivery(sources) = log_from("red") else { panic!("a log") };
    let elsewhere = |source: &LogSource| LogSource {
        target: BucketPath::new(volume("red"), BucketName::parse("photos").expect("legal")),
        ..source.clone()
    };
    let log = Identity::LogDelivery(sources.iter().map(elsewhere).collect());
    let mut photos = Photos::new();
    photos.policy(
        r#"{"Effect":"Allow","Principal":{"Service":"logging.s3.amazonaws.com"},"Action":"s3:PutObject",
        "Resource":"arn:aws:s3:::photos/log/*","Condition":{"ArnLike":{"aws:SourceArn":"arn:aws:s3::red:films"}}}"#,
    );
    let takes = |log: &Identity| {
        photos.authz(log, &RequestProperties::default(), |authz| authz.accepts_logs())
    };
    assert!(takes(&Identity::LogDelivery(sources)));
    assert!(!takes(&log));
}
