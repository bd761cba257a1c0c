//! Volumes, and the quotas of volumes and buckets.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Query, State};
use om_api::{
    BucketInfo, CreateVolume, DeleteVolume, GetVolume, ListVolumeBuckets, ListVolumes, Quota,
    Requester, SetBucketQuota, SetVolume, UserId,
};
use serde::Deserialize;
use serde_json::{Value, json};
use types::{BucketName, BucketPath, VolumeName};

use super::failure::Failure;
use super::{Admin, Reply, Request};
use crate::admin::view;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct VolumeQuery {
    name: Option<String>,
    owner: Option<String>,
    bytes: Option<String>,
    objects: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct QuotaQuery {
    /// `VOLUME` or `VOLUME/BUCKET`.
    of: String,
    bytes: Option<String>,
    objects: Option<String>,
}

const PER_PAGE: u32 = 1_000;

fn volume_name(name: &str) -> Result<VolumeName, Failure> {
    VolumeName::parse(name)
        .map_err(|_| Failure::argument("invalid volume name: the rules for bucket names apply"))
}

/// Applies a limit from the request. `none` means unlimited, and an omitted parameter leaves the
/// limit unchanged.
fn change(limit: &mut Option<u64>, text: Option<&str>) -> Result<(), Failure> {
    *limit = match text {
        None => return Ok(()),
        Some("none") => None,
        Some(number) => Some(
            number.parse().map_err(|_| Failure::argument("a limit must be a number or `none`"))?,
        ),
    };
    Ok(())
}

fn changed(mut quota: Quota, bytes: Option<&str>, objects: Option<&str>) -> Result<Quota, Failure> {
    change(&mut quota.bytes, bytes)?;
    change(&mut quota.objects, objects)?;
    Ok(quota)
}

/// `GET` lists the volumes, or shows the named one. `PUT` creates a volume, `POST` changes its
/// owner, and `DELETE` deletes it.
pub(super) async fn volumes(
    State(admin): State<Arc<Admin>>,
    Query(query): Query<VolumeQuery>,
    request: Request,
) -> Reply {
    let by = admin.signer(&request).await?;
    let om = &admin.operations()?.om;
    let VolumeQuery { name, owner, bytes, objects } = query;
    let has_quota = bytes.is_some() || objects.is_some();
    let name = name.as_deref().map(volume_name).transpose()?;
    let owner = owner.map(UserId);
    match (request.method.as_str(), name, owner) {
        ("GET", None, owner) if !has_quota => all(&admin, &request, by, owner).await,
        ("GET", Some(name), None) if !has_quota => {
            let asked = GetVolume { by, name };
            let found = om.get_volume(admin.context(&request), asked).await;
            Ok(Json(view::volume(&found.map_err(Failure::call)?)))
        }
        ("PUT", Some(name), owner) => {
            let quota = changed(Quota::default(), bytes.as_deref(), objects.as_deref())?;
            let asked = CreateVolume { by, name, owner, quota };
            let created = om.create_volume(admin.context(&request), asked).await;
            Ok(Json(view::volume(&created.map_err(Failure::call)?)))
        }
        ("POST", Some(name), Some(owner)) if !has_quota => {
            let asked = SetVolume { by, name, owner: Some(owner), quota: None };
            let given = om.set_volume(admin.context(&request), asked).await;
            Ok(Json(view::volume(&given.map_err(Failure::call)?)))
        }
        ("DELETE", Some(name), None) if !has_quota => {
            let asked = DeleteVolume { by, name };
            om.delete_volume(admin.context(&request), asked).await.map_err(Failure::call)?;
            Ok(Json(json!({})))
        }
        ("GET" | "PUT" | "POST" | "DELETE", ..) => {
            Err(Failure::argument("invalid query parameters for this HTTP method"))
        }
        _ => Err(Failure::method()),
    }
}

async fn all(admin: &Admin, request: &Request, by: Requester, owner: Option<UserId>) -> Reply {
    let om = &admin.operations()?.om;
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        let page = ListVolumes {
            by: by.clone(),
            owner: owner.clone(),
            prefix: String::new(),
            after,
            limit: PER_PAGE,
        };
        let page = om.list_volumes(admin.context(request), page).await.map_err(Failure::call)?;
        found.extend(page.volumes.iter().map(view::volume));
        after = page.volumes.last().map(|volume| volume.name.clone());
        if !page.more || after.is_none() {
            return Ok(Json(Value::Array(found)));
        }
    }
}

/// `GET` shows the quota and usage of a volume or bucket. `POST` changes the quota.
pub(super) async fn quota(
    State(admin): State<Arc<Admin>>,
    Query(QuotaQuery { of, bytes, objects }): Query<QuotaQuery>,
    request: Request,
) -> Reply {
    let by = admin.signer(&request).await?;
    let om = &admin.operations()?.om;
    let (volume, bucket) = match of.split_once('/') {
        Some((volume, bucket)) => (volume, Some(bucket)),
        None => (of.as_str(), None),
    };
    let volume = volume_name(volume)?;
    let has_quota = bytes.is_some() || objects.is_some();
    let sets = match request.method.as_str() {
        "GET" if !has_quota => false,
        "POST" if has_quota => true,
        "GET" | "POST" => {
            return Err(Failure::argument("POST needs the parameter `bytes` or `objects`"));
        }
        _ => return Err(Failure::method()),
    };
    let limits = (bytes.as_deref(), objects.as_deref());
    let Some(name) = bucket else {
        let asked = GetVolume { by: by.clone(), name: volume.clone() };
        let mut found =
            om.get_volume(admin.context(&request), asked).await.map_err(Failure::call)?;
        if sets {
            let quota = Some(changed(found.quota, limits.0, limits.1)?);
            let asked = SetVolume { by, name: volume, owner: None, quota };
            found = om.set_volume(admin.context(&request), asked).await.map_err(Failure::call)?;
        }
        return Ok(Json(view::quota(&of, &found.quota, found.usage.as_ref())));
    };
    let name = BucketName::parse(name).map_err(|_| Failure::argument("invalid bucket name"))?;
    let mut found = bucket_of(&admin, &request, by.clone(), &volume, &name).await?;
    if sets {
        let quota = changed(found.quota, limits.0, limits.1)?;
        let asked = SetBucketQuota { by, bucket: BucketPath::new(volume, name), quota };
        found = om.set_bucket_quota(admin.context(&request), asked).await.map_err(Failure::call)?;
    }
    Ok(Json(view::quota(&of, &found.quota, found.usage.as_ref())))
}

async fn bucket_of(
    admin: &Admin,
    request: &Request,
    by: Requester,
    volume: &VolumeName,
    name: &BucketName,
) -> Result<BucketInfo, Failure> {
    let asked = ListVolumeBuckets {
        by,
        volume: volume.clone(),
        prefix: name.as_str().to_owned(),
        after: None,
        limit: 1,
    };
    let om = &admin.operations()?.om;
    let page =
        om.list_volume_buckets(admin.context(request), asked).await.map_err(Failure::call)?;
    // An exact match sorts first among all names with this prefix, so one result is enough.
    let found = page.buckets.into_iter().find(|bucket| bucket.name == *name);
    found.ok_or_else(Failure::no_such_bucket)
}
