//! Requester Pays: if a requester has agreed to pay, the response says whether they are charged.
//!
//! The OM decides which requesters must agree to pay. If a requester has agreed, the gateway asks
//! the OM whether Requester Pays is enabled on the bucket or on the source bucket of a copy.

use bucket_config::service::Payer;
use bucket_config::{ConfigKind, RequestPayment};
use gateway_core::RequestHead;
use gateway_core::copy_source::CopySource;
use om_api::{DisplayUser, GetServingSettings};
use rpc::CallContext;
use tracing::debug;
use types::BucketPath;

use crate::context::{CallIds, Shared};
use crate::request_context::pays;

/// Returns the buckets that may charge the requester. The list is empty if the requester has not
/// agreed to pay.
pub(super) fn buckets(head: &RequestHead) -> Vec<BucketPath> {
    if !pays(head) {
        return Vec::new();
    }
    let source = CopySource::from_head(head).ok().flatten();
    head.bucket_path().into_iter().chain(source.map(|source| source.bucket)).collect()
}

/// Returns whether Requester Pays applies to this user on any of the buckets. Defaults to `false`
/// if the lookup fails, which is safe: users are not charged unless the response says so.
pub(super) async fn is_charged(
    shared: &Shared,
    ids: &CallIds,
    buckets: Vec<BucketPath>,
    user: Option<&DisplayUser>,
) -> bool {
    for bucket in buckets {
        let cx = CallContext::local(ids.next(), shared.config.om_timeout);
        let request = GetServingSettings { bucket, kinds: vec![ConfigKind::RequestPayment] };
        match shared.om.serving_settings(cx, request).await {
            Ok(conduct) => {
                let charges = conduct
                    .document::<RequestPayment>()
                    .is_some_and(|payment| payment.payer == Payer::Requester);
                if charges && user.is_some_and(|user| user.id != conduct.owner) {
                    return true;
                }
            }
            Err(error) => {
                debug!(%error, "cannot determine who pays for requests, will not report a charge")
            }
        }
    }
    false
}
