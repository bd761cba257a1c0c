//! Volume management, and volume and bucket quotas.
//!
//! Cluster administrators manage volumes. The owner of a volume sees all its buckets and
//! distributes its quota among them. Accounts whose buckets are created in the volume see only the
//! volume itself and their own buckets. Other accounts cannot even find out whether the volume
//! exists.

use om_access::{AdminAction, Denied, Identity};
use om_api as api;
use om_core::rows::{UserId, VolumeRow};
use om_core::{listing, namespace, quota};
use rpc::{CallContext, CallError};
use tables::{ReadTables, StorageFault};
use types::{Timestamp, VolumeName};

use super::OmService;
use super::buckets::{MAX_BUCKETS, Names, show as show_bucket};
use super::calls::{Kind, ReadError, call_error, denied, find_bucket, properties, proposal_id};
use crate::convert::IntoApi;

type Rejected = api::VolumeRejected;

/// Reserved owner id, shown for volumes that have no owner.
const SYSTEM: &str = "system";

/// Maximum number of volumes per listing.
const MAX_VOLUMES: usize = 1_000;

/// A requester's access level in a volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Access {
    None,
    /// Can see the volume, but only the requester's own buckets in it.
    Member,
    /// Can see all buckets in the volume and set their quotas.
    Owner,
}

/// Requester of a volume operation.
struct Viewer {
    identity: Identity,
    is_admin: bool,
}

impl Viewer {
    fn access(&self, volume: &VolumeName, owner: Option<&UserId>) -> Access {
        let Some(account) = self.identity.user_id() else {
            return if self.is_admin { Access::Owner } else { Access::None };
        };
        if self.is_admin || owner == Some(account) {
            Access::Owner
        } else if self.identity.home() == volume {
            Access::Member
        } else {
            Access::None
        }
    }
}

fn show(
    tables: &dyn ReadTables,
    name: &VolumeName,
    row: Option<&VolumeRow>,
    names: &mut Names<'_>,
) -> Result<api::VolumeInfo, StorageFault> {
    let (quota, usage) = quota::of_volume(tables, name)?;
    let system =
        || api::DisplayUser { id: UserId(SYSTEM.to_owned()), display_name: SYSTEM.to_owned() };
    Ok(api::VolumeInfo {
        name: name.clone(),
        owner: row.map_or_else(|| Ok(system()), |row| names.show(&row.owner))?,
        created: row.map_or(Timestamp(0), |row| row.created),
        quota,
        usage,
    })
}

impl OmService {
    /// Identifies the requester, who needs permission to list buckets.
    fn viewer(
        &self,
        tables: &dyn ReadTables,
        by: &api::Requester,
    ) -> Result<Viewer, ReadError<Rejected>> {
        let identity = self.administer(tables, by, AdminAction::ListBuckets, None)?;
        let properties = properties(by, self.clock.now());
        let is_admin =
            om_access::administer(&identity, AdminAction::Administer, None, &properties).is_ok();
        Ok(Viewer { identity, is_admin })
    }

    /// Returns a volume's row (`None` for the built-in `s3v`) and the requester's rights on the
    /// volume.
    fn enter_volume(
        &self,
        tables: &dyn ReadTables,
        by: &api::Requester,
        volume: &VolumeName,
    ) -> Result<(Option<VolumeRow>, Viewer, Access), ReadError<Rejected>> {
        let viewer = self.viewer(tables, by)?;
        let row = namespace::volume(tables, volume)?;
        let access = viewer.access(volume, row.as_ref().map(|row| &row.owner));
        if access == Access::None {
            self.refused(by, &viewer.identity, || {
                format!("only the owner of the volume {volume} and administrators can see it")
            });
            return Err(denied(Denied::AccessDenied));
        }
        if row.is_none() && !volume.is_s3v() {
            return Err(ReadError::Rejected(Rejected::NoSuchVolume));
        }
        Ok((row, viewer, access))
    }

    /// Returns a volume's new state after a change.
    fn changed_volume(&self, name: &VolumeName) -> Result<api::VolumeInfo, CallError<Rejected>> {
        let shown = self.log.machine().read(|tables, _| {
            let row = namespace::volume(tables, name)?;
            show(tables, name, row.as_ref(), &mut Names::new(tables))
        });
        shown.map_err(|fault| call_error(ReadError::Fault(fault)))
    }

    pub(super) async fn create_volume(
        &self,
        cx: CallContext,
        request: api::CreateVolume,
    ) -> Result<api::VolumeInfo, CallError<Rejected>> {
        let requester = self
            .log
            .read(cx.deadline, |tables| {
                let identity =
                    self.administer(tables, &request.by, AdminAction::Administer, None)?;
                Ok(identity.user_id().cloned())
            })
            .await?;
        request.check().map_err(CallError::Rejected)?;
        let owner = request.owner.or(requester).ok_or(CallError::Rejected(Rejected::NoSuchUser))?;
        let (volume, quota, now) = (request.name.clone(), request.quota, self.clock.now());
        let command = om_core::CreateVolume { volume, owner, quota, now };
        let created =
            self.log.propose(proposal_id(&cx, Kind::CreateVolume), command, cx.deadline).await;
        created.map_err(|error| error.map_rejection(IntoApi::into_api))?;
        self.changed_volume(&request.name)
    }

    pub(super) async fn get_volume(
        &self,
        cx: CallContext,
        request: api::GetVolume,
    ) -> Result<api::VolumeInfo, CallError<Rejected>> {
        self.log
            .read(cx.deadline, |tables| {
                let (row, ..) = self.enter_volume(tables, &request.by, &request.name)?;
                Ok(show(tables, &request.name, row.as_ref(), &mut Names::new(tables))?)
            })
            .await
    }

    pub(super) async fn list_volumes(
        &self,
        cx: CallContext,
        request: api::ListVolumes,
    ) -> Result<api::VolumePage, CallError<Rejected>> {
        let limit = usize::try_from(request.limit).unwrap_or(usize::MAX).min(MAX_VOLUMES);
        self.log
            .read(cx.deadline, |tables| {
                let viewer = self.viewer(tables, &request.by)?;
                let is_wanted = |name: &VolumeName, row: Option<&VolumeRow>| {
                    let owner = row.map(|row| &row.owner);
                    viewer.access(name, owner) != Access::None
                        && (request.owner.is_none() || request.owner.as_ref() == owner)
                };
                let after = request.after.as_ref();
                let found =
                    listing::list_volumes(tables, &request.prefix, after, limit, &is_wanted)?;
                let mut names = Names::new(tables);
                let volumes = found
                    .volumes
                    .iter()
                    .map(|(name, row)| show(tables, name, row.as_ref(), &mut names))
                    .collect::<Result<_, _>>()?;
                Ok(api::VolumePage { volumes, more: found.more })
            })
            .await
    }

    pub(super) async fn delete_volume(
        &self,
        cx: CallContext,
        request: api::DeleteVolume,
    ) -> Result<(), CallError<Rejected>> {
        self.require_admin(&cx, &request.by).await?;
        let command = om_core::DeleteVolume { volume: request.name };
        let deleted =
            self.log.propose(proposal_id(&cx, Kind::DeleteVolume), command, cx.deadline).await;
        deleted.map_err(|error| error.map_rejection(IntoApi::into_api))
    }

    pub(super) async fn set_volume(
        &self,
        cx: CallContext,
        request: api::SetVolume,
    ) -> Result<api::VolumeInfo, CallError<Rejected>> {
        self.require_admin(&cx, &request.by).await?;
        let (volume, owner, quota) = (request.name.clone(), request.owner, request.quota);
        let command = om_core::SetVolume { volume, owner, quota };
        let changed =
            self.log.propose(proposal_id(&cx, Kind::SetVolume), command, cx.deadline).await;
        changed.map_err(|error| error.map_rejection(IntoApi::into_api))?;
        self.changed_volume(&request.name)
    }

    pub(super) async fn set_bucket_quota(
        &self,
        cx: CallContext,
        request: api::SetBucketQuota,
    ) -> Result<api::BucketInfo, CallError<Rejected>> {
        let bucket = self
            .log
            .read(cx.deadline, |tables| {
                let volume = request.bucket.volume();
                let (_, viewer, access) = self.enter_volume(tables, &request.by, volume)?;
                if access != Access::Owner {
                    self.refused(&request.by, &viewer.identity, || {
                        "only administrators and the owner of the volume can set quotas".to_owned()
                    });
                    return Err(denied(Denied::AccessDenied));
                }
                let bucket = find_bucket(tables, &request.bucket)?;
                Ok(bucket.ok_or(ReadError::Rejected(Rejected::NoSuchBucket))?.id)
            })
            .await?;
        let command = om_core::SetBucketQuota { bucket, quota: request.quota };
        let changed =
            self.log.propose(proposal_id(&cx, Kind::SetBucketQuota), command, cx.deadline).await;
        changed.map_err(|error| error.map_rejection(IntoApi::into_api))?;
        let shown = self.log.machine().read(|tables, _| {
            let row = namespace::bucket(tables, bucket)?;
            row.map(|row| show_bucket(row, &mut Names::new(tables))).transpose()
        });
        let shown = shown.map_err(|fault| call_error(ReadError::Fault(fault)))?;
        shown.ok_or(CallError::Rejected(Rejected::NoSuchBucket))
    }

    pub(super) async fn list_volume_buckets(
        &self,
        cx: CallContext,
        request: api::ListVolumeBuckets,
    ) -> Result<api::BucketPage, CallError<Rejected>> {
        let limit = usize::try_from(request.limit).unwrap_or(usize::MAX).min(MAX_BUCKETS);
        self.log
            .read(cx.deadline, |tables| {
                let (row, viewer, access) =
                    self.enter_volume(tables, &request.by, &request.volume)?;
                let (volume, prefix) = (&request.volume, request.prefix.as_str());
                let after = request.after.as_ref().map(|name| name.as_str());
                let page = match viewer.identity.user_id() {
                    Some(account) if access == Access::Member => {
                        listing::list_buckets(tables, account, volume, prefix, after, limit)?
                    }
                    Some(_) | None => {
                        listing::list_volume_buckets(tables, volume, prefix, after, limit)?
                    }
                };
                let mut names = Names::new(tables);
                let buckets = page.buckets.into_iter().map(|row| show_bucket(row, &mut names));
                let buckets = buckets.collect::<Result<_, _>>()?;
                let owner = row.map(|row| names.show(&row.owner)).transpose()?;
                Ok(api::BucketPage { owner, buckets, more: page.more })
            })
            .await
    }
}
