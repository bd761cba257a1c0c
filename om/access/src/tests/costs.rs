//! Tests the per-request work budget for policy evaluation.

use super::*;

/// Returns a policy that allows `action` if the user agent begins with "a". The policy first
/// compares the user agent with `count` patterns. Each pattern is the user agent plus one
/// character, so none of them matches.
fn compared(action: Permission, count: usize) -> String {
    let patterns = vec![r#""*${aws:UserAgent}?*""#; count].join(",");
    format!(
        r#"{{"Effect":"Allow","Principal":"*","Action":"{action}","Resource":"arn:aws:s3:::photos/*",
            "Condition":{{"StringLike":{{"aws:UserAgent":[{patterns},"a*"]}}}}}}"#
    )
}

fn agent(length: usize) -> [(String, String); 1] {
    [("user-agent".to_owned(), "a".repeat(length))]
}

#[test]
fn conditions_are_evaluated_once_for_all_keys_of_a_request() {
    let mut photos = Photos::new();
    photos.policy(&compared(DeleteObject, 600));
    // One evaluation takes a third of a request's budget. A thousand evaluations would take
    // seconds.
    let headers = agent(1000);
    let properties = RequestProperties { headers: &headers, ..RequestProperties::default() };
    let allowed = photos.ask("nobody", &properties, |authz| {
        let caller = authz.identity.principal();
        let authorizer = Authorizer::new(*authz, &caller).with_objects(1000);
        (0..1000)
            .filter(|n| authorizer.allow(DeleteObject, Target::Key(&key(&n.to_string()))).is_ok())
            .count()
    });
    assert_eq!(allowed, 1000);
}

#[test]
fn a_request_whose_policies_take_too_long_is_denied_even_if_an_acl_allows_it() {
    let mut photos = Photos::new();
    photos.object("cat", "ada", Some(CannedAcl::PublicRead)).policy(&compared(GetObject, 600));
    let explained = |length: usize| {
        let headers = agent(length);
        let properties = RequestProperties { headers: &headers, ..RequestProperties::default() };
        let row = photos.object_row("cat");
        let why = photos.ask("nobody", &properties, |authz| {
            authz.explain(GetObject, Target::Object(&key("cat"), &row))
        });
        (photos.may_knowing("nobody", GetObject, "cat", &properties), why)
    };
    assert!(explained(100).0);
    let (is_allowed, why) = explained(14_000);
    assert!(!is_allowed && why.contains("take too long to evaluate"), "{why}");
    let headers = agent(14_000);
    let properties = RequestProperties { headers: &headers, ..RequestProperties::default() };
    assert!(
        photos
            .ask("ada", &properties, |authz| authz.allow(PutBucketPolicy, Target::Bucket).is_ok()),
        "the owner can replace it"
    );
}
