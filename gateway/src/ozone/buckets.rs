//! Bucket commands of the Ozone protocol.

use om_api::{
    BucketInfo as OmBucket, BucketLayout, CreateBucket as Create, CreateBucketRejected,
    DeleteBucket as Delete, DeleteBucketRejected, ListVolumeBuckets, SetBucketQuota, Versioning,
};
use ozone_core::messages::common::KeyValue;
use ozone_core::messages::namespace::{
    BucketEncryption, BucketFound, BucketInfo, BucketLayout as Layout, BucketName, BucketsFound,
    CreateBucket, DefaultReplication, Empty, ListBuckets, PropertySet, SetBucketProperty,
};
use ozone_core::messages::om::Status;
use ozone_core::names::{parse_bucket, parse_volume};
use rpc::CallError;
use types::BucketPath;

use super::call::{Command, refused};
use super::refusal::{Refusal, denied, failed};
use super::volumes::{changed_quota, quota, shown_quota, volume_refused};

/// Maximum number of buckets per response.
const MAX_LISTED: u32 = 1_000;
/// Storage type `DISK`.
const DISK: i32 = 1;
/// Metadata key for Ozone's GDPR mode, in which clients encrypt each file with its own key.
const GDPR: &str = "gdprEnabled";

impl Command<'_> {
    pub(super) async fn create_bucket(&self, request: CreateBucket) -> Result<Empty, Refusal> {
        let info = request.info;
        let path = BucketPath::new(parse_volume(&info.volume)?, parse_bucket(&info.bucket)?);
        if info.source_bucket.is_some() || info.source_volume.is_some() {
            return Err(Refusal::not_supported("a bucket link"));
        }
        if info.is_versioned {
            return Err(Refusal::not_supported("versioning through this protocol"));
        }
        check_storage(info.encryption.as_ref(), info.replication, &info.metadata)?;
        let layout = match info.layout.map(Layout::try_from) {
            Some(Ok(Layout::Legacy | Layout::ObjectStore)) => BucketLayout::ObjectStore,
            // Clients that use `ofs://` ask for this layout, which is also Ozone's default.
            Some(Ok(Layout::FileSystemOptimized | Layout::Unspecified)) | None => {
                BucketLayout::FileSystem
            }
            Some(Err(_)) => return Err(Refusal::not_supported("this bucket layout")),
        };
        let create = Create {
            by: self.cx.by(),
            bucket: path.clone(),
            location: None,
            // Ignore the owner: clients send their OS user name, which may not exist in this
            // cluster.
            owner: None,
            object_lock: false,
            ownership: None,
            tags: None,
            layout: Some(layout),
        };
        let exists = || Refusal::new(Status::BucketAlreadyExists, format!("{path} exists"));
        match self.cx.om().create_bucket(self.cx.call(), create).await {
            Ok(_) => self.cx.shared.owners.forget(&path),
            Err(CallError::Rejected(rejection)) => {
                return Err(match rejection {
                    CreateBucketRejected::Denied(why) => denied(why),
                    CreateBucketRejected::NoSuchVolume => {
                        Refusal::new(Status::VolumeNotFound, "the volume does not exist")
                    }
                    CreateBucketRejected::OwnedByYou(_)
                    | CreateBucketRejected::Exists
                    | CreateBucketRejected::OwnedWithOtherSettings => exists(),
                    other => Refusal::new(Status::InvalidRequest, other.to_string()),
                });
            }
            Err(error) => return Err(failed(&error)),
        }
        let bytes = quota(info.quota_bytes.map(i64::cast_unsigned));
        let objects = quota(info.quota_objects.map(i64::cast_unsigned));
        if bytes.is_some() || objects.is_some() {
            let quota = om_api::Quota { bytes, objects };
            let request = SetBucketQuota { by: self.cx.by(), bucket: path, quota };
            if let Err(error) = self.cx.om().set_bucket_quota(self.cx.call(), request).await {
                return Err(self.undo_creation(&info, volume_refused(error)).await);
            }
        }
        Ok(Empty {})
    }

    /// Rolls back a newly created bucket whose quota was rejected. Returns the error to report for
    /// the create command.
    async fn undo_creation(&self, info: &BucketInfo, refusal: Refusal) -> Refusal {
        let name = BucketName { volume: info.volume.clone(), bucket: info.bucket.clone() };
        match self.delete_bucket(&name).await {
            Ok(Empty {}) => refusal,
            Err(kept) => Refusal {
                message: format!(
                    "{}; the bucket remains without a quota, because it cannot be deleted: {}",
                    refusal.message, kept.message
                ),
                can_repeat: false,
                ..refusal
            },
        }
    }

    pub(super) async fn get_bucket(&self, name: &BucketName) -> Result<BucketFound, Refusal> {
        let bucket = self.bucket(&name.volume, &name.bucket).await?;
        Ok(BucketFound { info: Some(to_info(bucket.info)) })
    }

    pub(super) async fn delete_bucket(&self, name: &BucketName) -> Result<Empty, Refusal> {
        let path = BucketPath::new(parse_volume(&name.volume)?, parse_bucket(&name.bucket)?);
        let request = Delete { by: self.cx.by(), bucket: path.clone() };
        match self.cx.om().delete_bucket(self.cx.call(), request).await {
            Ok(()) => Ok(Empty {}),
            Err(CallError::Rejected(rejection)) => Err(match rejection {
                DeleteBucketRejected::Bucket(why) => refused(why, &path),
                DeleteBucketRejected::NotEmpty => {
                    Refusal::new(Status::BucketNotEmpty, "the bucket is not empty")
                }
            }),
            Err(error) => Err(failed(&error)),
        }
    }

    pub(super) async fn set_bucket(
        &self,
        request: SetBucketProperty,
    ) -> Result<PropertySet, Refusal> {
        let change = request.change.ok_or_else(|| {
            Refusal::new(Status::InvalidRequest, "the request does not specify a bucket")
        })?;
        if change.is_versioned.is_some() || change.owner.is_some() {
            return Err(Refusal::not_supported("changing a bucket's versioning or owner"));
        }
        check_storage(change.encryption.as_ref(), change.replication, &change.metadata)?;
        let bucket = self.bucket(&change.volume, &change.bucket).await?;
        let quota = changed_quota(bucket.info.quota, change.quota_bytes, change.quota_objects);
        if let Some(quota) = quota {
            let request = SetBucketQuota { by: self.cx.by(), bucket: bucket.path, quota };
            let set = self.cx.om().set_bucket_quota(self.cx.call(), request).await;
            set.map_err(volume_refused)?;
        }
        Ok(PropertySet { response: Some(true) })
    }

    pub(super) async fn list_buckets(&self, request: ListBuckets) -> Result<BucketsFound, Refusal> {
        let after = request.start.filter(|name| !name.is_empty());
        let limit = request.limit.and_then(|limit| u32::try_from(limit).ok());
        let list = ListVolumeBuckets {
            by: self.cx.by(),
            volume: parse_volume(&request.volume)?,
            prefix: request.prefix.unwrap_or_default(),
            after: after.as_deref().map(parse_bucket).transpose()?,
            limit: limit.unwrap_or(MAX_LISTED).min(MAX_LISTED),
        };
        let page = self.cx.om().list_volume_buckets(self.cx.call(), list).await;
        let page = page.map_err(volume_refused)?;
        Ok(BucketsFound { buckets: page.buckets.into_iter().map(to_info).collect() })
    }
}

/// Rejects storage settings that Trioxide does not support. If they were ignored, files that must
/// be encrypted would be stored in plaintext.
fn check_storage(
    encryption: Option<&BucketEncryption>,
    replication: Option<DefaultReplication>,
    metadata: &[KeyValue],
) -> Result<(), Refusal> {
    let is_gdpr = |KeyValue { key, value }: &KeyValue| {
        key == GDPR && value.as_ref().is_some_and(|value| value.eq_ignore_ascii_case("true"))
    };
    if encryption.is_some() {
        return Err(Refusal::not_supported("a per-bucket encryption key"));
    }
    if replication.is_some_and(|replication| replication.erasure_coding.is_some()) {
        return Err(Refusal::not_supported("erasure coding"));
    }
    if metadata.iter().any(is_gdpr) {
        return Err(Refusal::not_supported("GDPR enforcement"));
    }
    Ok(())
}

fn to_info(bucket: OmBucket) -> BucketInfo {
    let layout = match bucket.layout {
        BucketLayout::ObjectStore => Layout::Legacy,
        BucketLayout::FileSystem => Layout::FileSystemOptimized,
    };
    // Clear the highest bit, which encodes the bucket's layout, because clients reject negative
    // ids.
    let id = bucket.id.0 & i64::MAX.cast_unsigned();
    BucketInfo {
        volume: bucket.volume.as_str().to_owned(),
        bucket: bucket.name.as_str().to_owned(),
        acls: Vec::new(),
        is_versioned: bucket.versioning == Versioning::Enabled,
        storage_type: DISK,
        created: Some(bucket.created.0),
        metadata: Vec::new(),
        encryption: None,
        object_id: Some(id),
        update_id: Some(id),
        modified: Some(bucket.created.0),
        source_volume: None,
        source_bucket: None,
        used_bytes: bucket.usage.map(|usage| usage.bytes),
        quota_bytes: Some(shown_quota(bucket.quota.bytes)),
        quota_objects: Some(shown_quota(bucket.quota.objects)),
        used_objects: bucket.usage.map(|usage| usage.objects),
        layout: Some(layout as i32),
        owner: Some(bucket.owner.id.0),
        replication: None,
    }
}
