//! Shared helpers that look up or update a single object version.

use gateway_core::{S3Error, S3ErrorCode};
use http::{HeaderName, HeaderValue};
use om_api::{
    BlockSelection, LookupKey, LookupPurpose, LookupRejected, ObjectRead, UpdateVersion,
    UpdateVersionRejected, VersionChange,
};
use rpc::CallError;
use types::{BucketPath, ObjectKey, VersionId};

use super::encryption;
use super::object_reading::unreadable_version;
use crate::context::OpContext;
use crate::operation::S3Request;
use crate::rejections::{call_failed, no_such_key};
use crate::reply::{Reply, set};

/// The version specified in a request, defaulting to the current version.
#[derive(Debug, Clone)]
pub(super) struct NamedVersion {
    pub(super) bucket: BucketPath,
    pub(super) key: ObjectKey,
    pub(super) version: Option<VersionId>,
}

impl NamedVersion {
    pub(super) fn parse(request: &S3Request) -> Result<Self, S3Error> {
        Ok(Self { bucket: request.bucket()?, key: request.key()?, version: request.version()? })
    }

    /// Looks up the version. `wanted` selects which block locations to fetch.
    pub(super) async fn look_up(
        &self,
        cx: &OpContext,
        purpose: LookupPurpose,
        wanted: BlockSelection,
    ) -> Result<ObjectRead, S3Error> {
        let Self { bucket, key, version } = self.clone();
        let request = LookupKey {
            by: cx.by(),
            bucket,
            key,
            version,
            wanted,
            pinned: None,
            refresh: false,
            gave_up: false,
            purpose,
        };
        match cx.om().lookup_key(cx.call(), request).await {
            Ok(read) => Ok(read),
            Err(CallError::Rejected(rejection)) => Err(self.rejected(cx, rejection)),
            Err(failure) => Err(call_failed(&failure)),
        }
    }

    pub(super) fn rejected(&self, cx: &OpContext, rejection: LookupRejected) -> S3Error {
        match rejection {
            LookupRejected::Bucket(why) => cx.refused(why, &self.bucket),
            // Tell the client that the key is really missing, and not hidden by a delete marker.
            LookupRejected::NoSuchKey | LookupRejected::Replaced => {
                let (name, value) = (
                    HeaderName::from_static("x-amz-delete-marker"),
                    HeaderValue::from_static("false"),
                );
                no_such_key(&self.key).header(name, value)
            }
            LookupRejected::NoSuchVersion => no_such_version(&self.key),
            LookupRejected::DeleteMarker(marker) => {
                unreadable_version(&self.key, self.version, marker)
            }
            LookupRejected::NoSuchPart => S3ErrorCode::InvalidPartNumber.into(),
            LookupRejected::NoObjectLock => no_object_lock(),
            LookupRejected::Encryption(why) => encryption::rejected(&why),
        }
    }

    /// Updates the version and returns its ID.
    pub(super) async fn update(
        self,
        cx: &OpContext,
        change: VersionChange,
    ) -> Result<Option<VersionId>, S3Error> {
        let Self { bucket, key, version } = self.clone();
        match cx
            .om()
            .update_version(cx.call(), UpdateVersion { by: cx.by(), bucket, key, version, change })
            .await
        {
            Ok(updated) => Ok(updated.version),
            Err(CallError::Rejected(rejection)) => Err(match rejection {
                UpdateVersionRejected::Bucket(why) => cx.refused(why, &self.bucket),
                UpdateVersionRejected::NoSuchKey => no_such_key(&self.key),
                UpdateVersionRejected::NoSuchVersion => no_such_version(&self.key),
                UpdateVersionRejected::DeleteMarker(marker) => {
                    unreadable_version(&self.key, self.version, marker)
                }
                UpdateVersionRejected::NoObjectLock => no_object_lock(),
                UpdateVersionRejected::Locked => locked(),
                UpdateVersionRejected::Changed => S3ErrorCode::OperationAborted.into(),
            }),
            Err(failure) => Err(call_failed(&failure)),
        }
    }
}

pub(super) fn no_such_version(key: &ObjectKey) -> S3Error {
    S3Error::new(S3ErrorCode::NoSuchVersion).field("Key", key.as_str())
}

pub(super) fn no_object_lock() -> S3Error {
    S3Error::invalid_request("Bucket is missing Object Lock Configuration")
}

pub(super) fn locked() -> S3Error {
    S3Error::with_message(
        S3ErrorCode::AccessDenied,
        "Access Denied because object protected by object lock.",
    )
}

/// Sets the version ID header for an upload, unless it wrote the `null` version. S3 reports `null`
/// only in responses to reads and copies.
pub(super) fn set_uploaded_version(reply: &mut Reply, version: Option<VersionId>) {
    set_version(reply, version.filter(|version| !version.is_null()));
}

pub(super) fn set_version(reply: &mut Reply, version: Option<VersionId>) {
    if let Some(version) = version {
        set(reply.headers_mut(), "x-amz-version-id", version.to_string());
    }
}
