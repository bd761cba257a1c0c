//! Creates, deletes, describes and lists buckets.

use std::collections::BTreeMap;

use bucket_config::OwnershipControls;
use bucket_config::access::ObjectOwnership;
use om_access::{Action, AdminAction, Denied, Identity, bucket_acl};
use om_api as api;
use om_core::listing;
use om_core::rows::{BucketLayout, BucketRow, UserId, Versioning};
use om_core::{CreateBucketRejected, namespace, quota};
use rpc::{CallContext, CallError};
use tables::{ReadTables, StorageFault};
use types::{Acl, AclRequest, BucketId, CannedAcl};

use super::OmService;
use super::calls::{Kind, ReadError, call_error, denied, find_bucket, proposal_id, unauthorized};
use crate::convert::IntoApi;

/// Cache of display names for one reply. Each user is looked up only once.
pub(super) struct Names<'t> {
    tables: &'t dyn ReadTables,
    /// Most replies have one user, so comparing ids is faster than hashing them.
    known: BTreeMap<UserId, api::Shared<api::DisplayUser>>,
}

impl<'t> Names<'t> {
    pub(super) fn new(tables: &'t dyn ReadTables) -> Self {
        Self { tables, known: BTreeMap::new() }
    }

    /// Resolves a user's display name, falling back to the id if the user was deleted.
    pub(super) fn show(&mut self, id: &UserId) -> Result<api::DisplayUser, StorageFault> {
        self.shared(id).map(|user| api::DisplayUser::clone(&user))
    }

    /// Like [`Self::show`], but does not copy the user.
    pub(super) fn shared(
        &mut self,
        id: &UserId,
    ) -> Result<api::Shared<api::DisplayUser>, StorageFault> {
        if let Some(user) = self.known.get(id) {
            return Ok(user.clone());
        }
        let display_name = namespace::user(self.tables, id)?
            .map_or_else(|| id.0.clone(), |user| user.display_name);
        let user = api::Shared::from(api::DisplayUser { id: id.clone(), display_name });
        self.known.insert(id.clone(), user.clone());
        Ok(user)
    }
}

pub(super) fn show(
    bucket: BucketRow,
    names: &mut Names<'_>,
) -> Result<api::BucketInfo, StorageFault> {
    let (quota, usage) = quota::of_bucket(names.tables, bucket.id)?;
    Ok(api::BucketInfo {
        owner: names.show(&bucket.owner)?,
        id: bucket.id,
        name: bucket.name,
        volume: bucket.volume,
        created: bucket.created,
        location: bucket.location,
        layout: match bucket.layout {
            BucketLayout::ObjectStore => api::BucketLayout::ObjectStore,
            BucketLayout::FileSystem => api::BucketLayout::FileSystem,
        },
        replication: bucket.replication,
        versioning: match bucket.versioning {
            Versioning::Unversioned => api::Versioning::Unversioned,
            Versioning::Enabled => api::Versioning::Enabled,
            Versioning::Suspended => api::Versioning::Suspended,
        },
        object_lock: bucket.object_lock,
        quota,
        usage,
    })
}

/// Returns the extra permissions, beyond creating the bucket, that the requested bucket settings
/// require.
fn beginning(request: &api::CreateBucket, acl: Option<&AclRequest>) -> Vec<Action> {
    let has_acl = acl.is_some_and(|acl| *acl != AclRequest::Canned(CannedAcl::Private));
    let wanted = [
        (has_acl, Action::PutBucketAcl),
        (request.ownership.is_some(), Action::PutBucketOwnershipControls),
        (request.tags.is_some(), Action::PutBucketTagging),
        (request.object_lock, Action::PutBucketObjectLockConfiguration),
        // Enabling Object Lock implicitly enables versioning, so that permission is required too.
        (request.object_lock, Action::PutBucketVersioning),
    ];
    wanted.into_iter().filter_map(|(is_asked, action)| is_asked.then_some(action)).collect()
}

impl OmService {
    pub(super) async fn create_bucket(
        &self,
        cx: CallContext,
        request: api::CreateBucket,
    ) -> Result<api::BucketInfo, CallError<api::CreateBucketRejected>> {
        type Rejected = api::CreateBucketRejected;
        let by_system = matches!(request.by, api::Requester::System);
        let asked_acl = request.by.context().and_then(|context| context.acl.as_ref());
        let sets = beginning(&request, asked_acl);
        let named_owner = request.owner;
        let (owner, acl, layout) = self
            .log
            .read(cx.deadline, |tables| {
                let action = AdminAction::CreateBucket(&request.bucket);
                let identity = self.administer::<Rejected>(tables, &request.by, action, None)?;
                let volume = request.bucket.volume();
                let row = namespace::volume(tables, volume)?;
                let owner = row.as_ref().map(|row| &row.owner);
                let is_theirs =
                    volume == identity.home() || (owner.is_some() && owner == identity.user_id());
                if named_owner.is_some() || !is_theirs {
                    self.administer::<Rejected>(
                        tables,
                        &request.by,
                        AdminAction::PlaceBucket(&request.bucket),
                        None,
                    )?;
                }
                if !volume.is_s3v() && row.is_none() {
                    return Err(ReadError::Rejected(Rejected::NoSuchVolume));
                }
                for &permission in &sets {
                    let action = AdminAction::BeginBucket(permission, &request.bucket);
                    self.administer::<Rejected>(tables, &request.by, action, None)?;
                }
                // The system identity cannot own a bucket, so its requests must specify an owner.
                let nobody = || denied::<Rejected>(Denied::AccessDenied);
                let owner =
                    named_owner.or_else(|| identity.user_id().cloned()).ok_or_else(nobody)?;
                let acl = bucket_acl(tables, asked_acl, &owner).map_err(unauthorized)?;
                let block = namespace::user(tables, &owner)?
                    .and_then(|account| account.block)
                    .unwrap_or_default();
                if block.block_public_acls && acl.as_ref().is_some_and(Acl::is_public) {
                    let why = || {
                        "s3:CreateBucket: the account blocks public access, so the ACL must not be \
                         public"
                            .to_owned()
                    };
                    self.refused_bucket(&request.by, &identity, Some(&request.bucket), why);
                    return Err(denied(Denied::AccessDenied));
                }
                // If the request does not choose a layout, use the existing bucket's layout, so
                // that a repeated CreateBucket request has the same settings as the first one.
                let layout = match request.layout {
                    Some(layout) => layout,
                    None => find_bucket(tables, &request.bucket)?
                        .map_or(self.config.bucket_layout, |bucket| bucket.layout),
                };
                Ok((owner, acl, layout))
            })
            .await?;
        if acl.is_some() && request.ownership == Some(ObjectOwnership::BucketOwnerEnforced) {
            return Err(CallError::Rejected(Rejected::AclWithoutAcls));
        }
        let (path, of) = (request.bucket.clone(), owner.clone());
        let command = om_core::CreateBucket {
            volume: request.bucket.volume().clone(),
            name: request.bucket.into_name(),
            owner,
            location: request.location,
            replication: self.config.replication,
            limit: self.config.max_buckets_per_user,
            now: self.clock.now(),
            object_lock: request.object_lock.then_some(true),
            acl,
            ownership: request.ownership.map(|ownership| OwnershipControls { ownership }),
            tags: request.tags,
            // Set only for file system buckets, because members that run an earlier release do not
            // know this field.
            layout: Some(layout).filter(|layout| *layout == BucketLayout::FileSystem),
        };
        let created =
            self.log.propose(proposal_id(&cx, Kind::CreateBucket), command, cx.deadline).await;
        self.log.machine().read(|tables, _| {
            let show = |bucket| {
                show(bucket, &mut Names::new(tables))
                    .map_err(|fault| call_error(ReadError::Fault(fault)))
            };
            match created {
                Ok(bucket) => show(bucket),
                Err(CallError::Rejected(CreateBucketRejected::OwnedByYou(bucket))) => {
                    Err(CallError::Rejected(Rejected::OwnedByYou(Box::new(show(*bucket)?))))
                }
                Err(CallError::Rejected(CreateBucketRejected::Exists)) => {
                    match find_bucket(tables, &path)
                        .map_err(|fault| call_error(ReadError::Fault(fault)))?
                    {
                        // For a bucket defined in the configuration, ignore mismatched settings:
                        // the owner may have changed them since the bucket was created.
                        Some(bucket) if bucket.owner == of && by_system => {
                            Err(CallError::Rejected(Rejected::OwnedByYou(Box::new(show(bucket)?))))
                        }
                        Some(bucket) if bucket.owner == of => {
                            Err(CallError::Rejected(Rejected::OwnedWithOtherSettings))
                        }
                        _ => Err(CallError::Rejected(Rejected::Exists)),
                    }
                }
                Err(error) => Err(error.map_rejection(|rejected| match rejected {
                    CreateBucketRejected::Exists | CreateBucketRejected::OwnedByYou(_) => {
                        Rejected::Exists
                    }
                    CreateBucketRejected::TooMany => Rejected::TooMany,
                    CreateBucketRejected::NoSuchVolume => Rejected::NoSuchVolume,
                    CreateBucketRejected::FileSystem => Rejected::FileSystem,
                    CreateBucketRejected::NoSuchUser => Rejected::Denied(api::Denied::AccessDenied),
                })),
            }
        })
    }

    pub(super) async fn delete_bucket(
        &self,
        cx: CallContext,
        request: api::DeleteBucket,
    ) -> Result<(), CallError<api::DeleteBucketRejected>> {
        type Rejected = api::DeleteBucketRejected;
        let found = self
            .log
            .read(cx.deadline, |tables| {
                let identity = self.identity::<Rejected>(tables, &request.by)?;
                match find_bucket(tables, &request.bucket)? {
                    Some(_) => {
                        let entry = self.enter(
                            tables,
                            &request.by,
                            &request.bucket,
                            None,
                            Action::DeleteBucket,
                        )?;
                        Ok(Some(entry.bucket.id))
                    }
                    None if identity == Identity::Anonymous => Err(ReadError::Rejected(
                        Rejected::Bucket(api::BucketRejected::NoSuchBucket),
                    )),
                    None => Ok(None),
                }
            })
            .await?;
        // Propose the deletion even if the bucket does not exist: this may be a retry of a
        // successful deletion, and a retry must get the same reply as the first attempt.
        let command = om_core::DeleteBucket { bucket: found.unwrap_or(NO_BUCKET) };
        let deleted =
            self.log.propose(proposal_id(&cx, Kind::DeleteBucket), command, cx.deadline).await;
        let deleted = deleted.map_err(|error| error.map_rejection(IntoApi::into_api));
        self.background.wake(crate::background::UPLOAD_CLEANUP);
        deleted
    }

    pub(super) async fn get_bucket(
        &self,
        cx: CallContext,
        request: api::GetBucket,
    ) -> Result<api::BucketInfo, CallError<api::BucketRejected>> {
        self.log
            .read(cx.deadline, |tables| {
                let action = match request.purpose {
                    api::BucketPurpose::Head => Action::ListBucket,
                    api::BucketPurpose::Location => Action::GetBucketLocation,
                    api::BucketPurpose::Versioning => Action::GetBucketVersioning,
                    api::BucketPurpose::ObjectLock => Action::GetBucketObjectLockConfiguration,
                };
                let entry = self.enter(tables, &request.by, &request.bucket, None, action)?;
                Ok(show(BucketRow::clone(&entry.bucket), &mut Names::new(tables))?)
            })
            .await
    }

    pub(super) async fn list_buckets(
        &self,
        cx: CallContext,
        request: api::ListBuckets,
    ) -> Result<api::BucketPage, CallError<api::Denied>> {
        self.log
            .read(cx.deadline, |tables| {
                let identity =
                    self.administer(tables, &request.by, AdminAction::ListBuckets, None)?;
                let Some(user) = identity.user_id() else {
                    return Ok(api::BucketPage { owner: None, buckets: Vec::new(), more: false });
                };
                let limit = usize::try_from(request.limit).unwrap_or(usize::MAX).min(MAX_BUCKETS);
                let after = request.after.as_deref();
                let page = listing::list_buckets(
                    tables,
                    user,
                    identity.home(),
                    &request.prefix,
                    after,
                    limit,
                )?;
                let mut names = Names::new(tables);
                let owner = Some(names.show(user)?);
                let buckets = page.buckets.into_iter().map(|bucket| show(bucket, &mut names));
                Ok(api::BucketPage {
                    owner,
                    buckets: buckets.collect::<Result<_, _>>()?,
                    more: page.more,
                })
            })
            .await
    }
}

/// Sentinel id that matches no bucket. Ids are log indexes, and the first log entry never creates a
/// bucket.
const NO_BUCKET: BucketId = BucketId(0);

/// Maximum number of buckets per listing, as in S3.
pub(super) const MAX_BUCKETS: usize = 10_000;
