//! Per-command context: the requester and the OM client.

use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::digest::{Context, SHA256};
use axum::body::Body;
use om_api::{
    BlockSelection, BucketInfo, BucketLayout, BucketPurpose, BucketRejected, GetBucket, LookupKey,
    LookupPurpose, LookupRejected, ObjectRead, RequestContext,
};
use ozone_core::hadoop_rpc::Call;
use ozone_core::names::{parse_bucket, parse_volume};
use rpc::{CallContext, CallError};
use types::{BucketPath, ObjectId, ObjectKey, RequestId};

use super::FrontEnd;
use super::identity::Caller;
use super::refusal::{Refusal, denied, failed};
use crate::authenticator::Authentication;
use crate::context::{CallIds, OpContext};
use crate::data::RequestBody;
use ozone_core::messages::om::Status;

pub(super) struct Command<'a> {
    pub(super) front: &'a Arc<FrontEnd>,
    pub(super) caller: &'a Caller,
    /// Context for helpers shared with the S3 operations.
    pub(super) cx: OpContext,
}

impl<'a> Command<'a> {
    pub(super) fn new(front: &'a Arc<FrontEnd>, caller: &'a Caller) -> Self {
        Self::with_id(front, caller, front.shared.entropy.u128())
    }

    pub(super) fn with_id(front: &'a Arc<FrontEnd>, caller: &'a Caller, id: u128) -> Self {
        let shared = Arc::clone(&front.shared);
        let ids = CallIds::new(id);
        let context = RequestContext {
            source: Some(caller.remote.ip()),
            region: Some(shared.config.region.name().to_owned()),
            request: Some(ids.request()),
            ..RequestContext::default()
        };
        let authentication = Authentication {
            by: caller.by.clone().with_context(context),
            user: Some(caller.user.clone().into()),
            ..Authentication::anonymous_requester()
        };
        let body = RequestBody::new(Body::empty(), Duration::ZERO, false, Arc::default());
        let cx = OpContext {
            shared,
            authentication,
            ids,
            body,
            key: None,
            bucket: None,
            log_details: None,
        };
        Self { front, caller, cx }
    }

    /// Id of the command, which clients see in error messages.
    pub(super) fn id(&self) -> RequestId {
        self.cx.ids.request()
    }

    /// Returns the context for this command's single mutating OM call. The call id is independent
    /// of how many calls preceded it; see [`stable_id`].
    pub(super) fn only_change(&self) -> CallContext {
        CallContext::local(self.id(), self.cx.shared.config.om_timeout)
    }

    /// Looks up a bucket. Every command needs the bucket's layout, which determines how paths map
    /// to keys.
    pub(super) async fn bucket(&self, volume: &str, bucket: &str) -> Result<Bucket, Refusal> {
        let path = BucketPath::new(parse_volume(volume)?, parse_bucket(bucket)?);
        let request =
            GetBucket { by: self.cx.by(), bucket: path.clone(), purpose: BucketPurpose::Head };
        match self.cx.om().get_bucket(self.cx.call(), request).await {
            Ok(info) => Ok(Bucket { path, info }),
            Err(CallError::Rejected(BucketRejected::NoSuchBucket)) => {
                // Clients create a missing volume only if the error says that the volume is
                // missing.
                match self.volume(path.volume().clone()).await {
                    Err(refusal) if refusal.status == Status::VolumeNotFound => Err(refusal),
                    _ => Err(no_such_bucket(&path)),
                }
            }
            Err(CallError::Rejected(BucketRejected::Denied(why))) => Err(denied(why)),
            Err(error) => Err(failed(&error)),
        }
    }

    /// Looks up an object. Returns `None` if it does not exist.
    pub(super) async fn look_up(
        &self,
        bucket: &BucketPath,
        key: &ObjectKey,
        wanted: BlockSelection,
        pinned: Option<ObjectId>,
    ) -> Result<Option<ObjectRead>, Refusal> {
        let request = LookupKey {
            by: self.cx.by(),
            bucket: bucket.clone(),
            key: key.clone(),
            version: None,
            wanted,
            pinned,
            refresh: false,
            purpose: LookupPurpose::Object,
            gave_up: false,
        };
        match self.cx.om().lookup_key(self.cx.call(), request).await {
            Ok(read) => Ok(Some(read)),
            Err(CallError::Rejected(rejection)) => match rejection {
                LookupRejected::NoSuchKey
                | LookupRejected::NoSuchVersion
                | LookupRejected::DeleteMarker(_) => Ok(None),
                LookupRejected::Bucket(why) => Err(refused(why, bucket)),
                LookupRejected::Replaced => {
                    Err(Refusal::new(Status::KeyNotFound, "the file was replaced"))
                }
                other => Err(Refusal::new(Status::InvalidRequest, other.to_string())),
            },
            Err(error) => Err(failed(&error)),
        }
    }
}

/// Returns an id that is the same for every attempt of a call, on every gateway. `None` if the
/// client does not identify itself.
///
/// A client retries a call if the gateway dies before responding. The OM recognizes the id and
/// replays the original result instead of renaming or deleting again.
pub(super) fn stable_id(caller: &Caller, call: &Call) -> Option<u128> {
    if call.client_id.is_empty() {
        return None;
    }
    let mut digest = Context::new(&SHA256);
    digest.update(&call.id.to_be_bytes());
    for part in [caller.access_key.0.as_bytes(), &call.client_id[..], &call.request[..]] {
        digest.update(&(part.len() as u64).to_be_bytes());
        digest.update(part);
    }
    digest.finish().as_ref().first_chunk::<16>().copied().map(u128::from_be_bytes)
}

pub(super) struct Bucket {
    pub(super) path: BucketPath,
    pub(super) info: BucketInfo,
}

impl Bucket {
    /// Returns whether the bucket has real directories. Other buckets emulate directories with keys
    /// that end in a slash.
    pub(super) fn has_directories(&self) -> bool {
        self.info.layout == BucketLayout::FileSystem
    }
}

/// Converts a rejection that is common to all bucket calls to an Ozone status.
pub(super) fn refused(why: BucketRejected, bucket: &BucketPath) -> Refusal {
    match why {
        BucketRejected::Denied(why) => denied(why),
        BucketRejected::NoSuchBucket => no_such_bucket(bucket),
    }
}

fn no_such_bucket(bucket: &BucketPath) -> Refusal {
    Refusal::new(Status::BucketNotFound, format!("bucket {bucket} does not exist"))
}
