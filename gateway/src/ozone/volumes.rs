//! Volume commands of the Ozone protocol.

use om_api::{
    CreateVolume as Create, DeleteVolume, GetVolume, ListVolumes as List, Quota, SetVolume, UserId,
    VolumeInfo as OmVolume, VolumeRejected,
};
use ozone_core::messages::namespace::{
    CreateVolume, Empty, ListVolumes, NO_QUOTA, PropertySet, SetVolumeProperty, VolumeFound,
    VolumeInfo, VolumeName, VolumeScope, VolumesFound,
};
use ozone_core::messages::om::Status;
use ozone_core::names::parse_volume;
use rpc::CallError;

use super::call::Command;
use super::refusal::{Refusal, denied, failed};

/// Maximum number of volumes or buckets in a response.
const MAX_LISTED: u32 = 1_000;

impl Command<'_> {
    pub(super) async fn create_volume(&self, request: CreateVolume) -> Result<Empty, Refusal> {
        let info = request.info;
        let name = parse_volume(&info.volume)?;
        // By default, clients send their OS user name as both owner and administrator. That user
        // may not exist in this cluster, so the requester becomes the owner.
        let owner = Some(info.owner).filter(|owner| *owner != info.admin).map(UserId);
        let quota = Quota {
            bytes: quota(info.quota_bytes),
            objects: quota(info.quota_objects.map(i64::cast_unsigned)),
        };
        let request = Create { by: self.cx.by(), name, owner, quota };
        let created = self.cx.om().create_volume(self.cx.call(), request).await;
        created.map(|_| Empty {}).map_err(volume_refused)
    }

    pub(super) async fn get_volume(&self, request: &VolumeName) -> Result<VolumeFound, Refusal> {
        let volume = self.volume(parse_volume(&request.volume)?).await?;
        Ok(VolumeFound { info: Some(to_info(volume)) })
    }

    pub(super) async fn volume(&self, name: types::VolumeName) -> Result<OmVolume, Refusal> {
        let request = GetVolume { by: self.cx.by(), name };
        let volume = self.cx.om().get_volume(self.cx.call(), request).await;
        volume.map_err(volume_refused)
    }

    pub(super) async fn delete_volume(&self, request: &VolumeName) -> Result<Empty, Refusal> {
        let request = DeleteVolume { by: self.cx.by(), name: parse_volume(&request.volume)? };
        let deleted = self.cx.om().delete_volume(self.cx.call(), request).await;
        deleted.map(|()| Empty {}).map_err(volume_refused)
    }

    pub(super) async fn set_volume(
        &self,
        request: SetVolumeProperty,
    ) -> Result<PropertySet, Refusal> {
        let name = parse_volume(&request.volume)?;
        let before = self.volume(name.clone()).await?.quota;
        let change = SetVolume {
            by: self.cx.by(),
            name,
            owner: request.owner.filter(|owner| !owner.is_empty()).map(UserId),
            quota: changed_quota(before, request.quota_bytes, request.quota_objects),
        };
        let changed = self.cx.om().set_volume(self.cx.call(), change).await;
        changed.map(|_| PropertySet { response: Some(true) }).map_err(volume_refused)
    }

    pub(super) async fn list_volumes(&self, request: ListVolumes) -> Result<VolumesFound, Refusal> {
        let is_by_user = request.scope == VolumeScope::User as i32;
        let owner = request.user.filter(|_| is_by_user).map(UserId);
        let owner = owner.filter(|owner| *owner != self.caller.user.id);
        // By default, clients send their OS user name as the owner. If that user owns no volumes in
        // this cluster, list all volumes that the requester can access.
        let owner = match owner {
            Some(owner) if self.owns_volumes(&owner).await? => Some(owner),
            _ => None,
        };
        let after = request.previous.filter(|name| !name.is_empty());
        let request = List {
            by: self.cx.by(),
            owner,
            prefix: request.prefix.unwrap_or_default(),
            after: after.as_deref().map(parse_volume).transpose()?,
            limit: request.limit.unwrap_or(MAX_LISTED).min(MAX_LISTED),
        };
        let page = self.cx.om().list_volumes(self.cx.call(), request).await;
        let page = page.map_err(volume_refused)?;
        Ok(VolumesFound { volumes: page.volumes.into_iter().map(to_info).collect() })
    }

    async fn owns_volumes(&self, owner: &UserId) -> Result<bool, Refusal> {
        let request = List {
            by: self.cx.by(),
            owner: Some(owner.clone()),
            prefix: String::new(),
            after: None,
            limit: 1,
        };
        let page = self.cx.om().list_volumes(self.cx.call(), request).await;
        Ok(!page.map_err(volume_refused)?.volumes.is_empty())
    }
}

/// Decodes a quota. Clients send −1 for "no quota".
pub(super) fn quota(value: Option<u64>) -> Option<u64> {
    value.filter(|value| value.cast_signed() >= 0)
}

/// Applies a possibly partial quota update. Returns `None` if the request changes neither limit.
pub(super) fn changed_quota(
    before: Quota,
    bytes: Option<u64>,
    objects: Option<u64>,
) -> Option<Quota> {
    // −2 leaves the limit unchanged.
    let new = |asked: Option<u64>, before: Option<u64>| match asked.map(u64::cast_signed) {
        None | Some(-2) => before,
        Some(_) => quota(asked),
    };
    let after = Quota { bytes: new(bytes, before.bytes), objects: new(objects, before.objects) };
    (bytes.is_some() || objects.is_some()).then_some(after)
}

/// Encodes a quota limit for clients: −1 means unlimited.
pub(super) fn shown_quota(limit: Option<u64>) -> i64 {
    limit.map_or(NO_QUOTA, |limit| i64::try_from(limit).unwrap_or(i64::MAX))
}

fn to_info(volume: OmVolume) -> VolumeInfo {
    VolumeInfo {
        admin: volume.owner.id.0.clone(),
        owner: volume.owner.id.0,
        volume: volume.name.as_str().to_owned(),
        quota_bytes: Some(shown_quota(volume.quota.bytes).cast_unsigned()),
        acls: Vec::new(),
        created: Some(volume.created.0),
        object_id: None,
        update_id: None,
        modified: Some(volume.created.0),
        quota_objects: Some(shown_quota(volume.quota.objects)),
        used_objects: volume.usage.map(|usage| usage.objects),
    }
}

pub(super) fn volume_refused(error: CallError<VolumeRejected>) -> Refusal {
    let rejection = match error {
        CallError::Rejected(rejection) => rejection,
        error => return failed(&error),
    };
    let message = rejection.to_string();
    let status = match rejection {
        VolumeRejected::Denied(why) => return denied(why),
        VolumeRejected::NoSuchVolume => Status::VolumeNotFound,
        VolumeRejected::NoSuchBucket => Status::BucketNotFound,
        VolumeRejected::Exists => Status::VolumeAlreadyExists,
        VolumeRejected::NotEmpty => Status::VolumeNotEmpty,
        VolumeRejected::NoSuchUser => Status::UserNotFound,
        VolumeRejected::QuotaTooSmall => Status::QuotaError,
        VolumeRejected::InvalidName => Status::InvalidVolumeName,
        VolumeRejected::HasAccounts | VolumeRejected::Permanent => Status::InvalidRequest,
    };
    Refusal::new(status, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_can_change_one_limit_of_a_quota() {
        let before = Quota { bytes: Some(10), objects: Some(5) };
        let minus = |number: i64| Some((-number).cast_unsigned());
        let table = [
            (None, None, None),
            (Some(20), minus(2), Some(Quota { bytes: Some(20), objects: Some(5) })),
            (minus(1), None, Some(Quota { bytes: None, objects: Some(5) })),
            (minus(2), Some(7), Some(Quota { bytes: Some(10), objects: Some(7) })),
        ];
        for (bytes, objects, after) in table {
            assert_eq!(changed_quota(before, bytes, objects), after, "{bytes:?} {objects:?}");
        }
    }
}
