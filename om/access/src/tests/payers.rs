//! Tests Requester Pays buckets.

use bucket_config::RequestPayment;
use bucket_config::service::Payer;

use super::*;

#[test]
fn other_accounts_must_agree_to_pay_and_anonymous_requesters_cannot() {
    let mut photos = Photos::new();
    photos.policy(ALLOW_ALL);
    let comes = |photos: &Photos, id: &str, pays| {
        photos.ask(id, &RequestProperties { pays, ..RequestProperties::default() }, |authz| {
            authz.is_paid_for()
        })
    };
    assert!(["bob", "nobody", "ada"].iter().all(|id| comes(&photos, id, false)));
    photos.set(RequestPayment { payer: Payer::Requester });
    for (id, silent, willing) in
        [("ada", true, true), ("root", true, true), ("bob", false, true), ("nobody", false, false)]
    {
        assert_eq!(
            (comes(&photos, id, false), comes(&photos, id, true)),
            (silent, willing),
            "{id}"
        );
    }
    assert!(
        photos.authz(&Identity::System, &RequestProperties::default(), |authz| authz.is_paid_for())
    );
    photos.set(RequestPayment { payer: Payer::BucketOwner });
    assert!(comes(&photos, "bob", false) && comes(&photos, "nobody", false));
}
