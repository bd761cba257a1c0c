//! Gets and sets Ozone native ACLs on volumes, buckets, prefixes (names ending in a slash) and
//! keys.
//!
//! Users who may set the bucket's policy may also set these ACLs, because an ACL cannot grant more
//! than the policy could. Users who have WRITE_ACL on a resource may also set its ACL. If an object
//! was not written by the bucket's owner, the account that wrote it controls its ACL.

use om_access::{Action, Denied, Identity, Target, VolumeAclAction, authorize_volume_acl};
use om_api as api;
use om_core::iam::{self, Kind as Named, Query, Subject, account_by_id, split_arn};
use om_core::native_acl::{self, ParsedEntry, ParsedGrantee, rights_names};
use om_core::rows::{KeyRow, NativeAcl, NativeEntry, NativeGrantee, NativeScope, UserRow};
use om_core::{ChangeNativeAcl, NativeChange, NativeTarget, namespace};
use rpc::{CallContext, CallError};
use tables::{ReadTables, StorageFault};
use types::{BucketName, BucketPath, IamErrorCode, IamValue, ObjectKey, VolumeName};

use super::OmService;
use super::bucket_access::BucketAccess;
use super::calls::{BucketRefusal, Kind, ReadError, call_error, denied, properties, proposal_id};
use super::delegation::{arn, principal};
use super::iam::{Rejected, check_parameters, refuse};

impl BucketRefusal for Rejected {
    fn no_such_bucket() -> Self {
        Self::Error(types::IamError::new(IamErrorCode::NoSuchEntity, "the bucket does not exist"))
    }
}

/// A name like `volume[/bucket[/key or prefix/]]`.
enum AclPath {
    Volume(VolumeName),
    Bucket(VolumeName, BucketName),
    Prefix(VolumeName, BucketName, ObjectKey),
    Key(VolumeName, BucketName, ObjectKey),
}

impl AclPath {
    fn parse(text: &str) -> Result<Self, ReadError<Rejected>> {
        let invalid = |what: &str| {
            refuse(
                IamErrorCode::ValidationError,
                format!("Object: {text:?} does not name a valid {what}"),
            )
        };
        let mut names = text.strip_prefix('/').unwrap_or(text).splitn(3, '/');
        let volume =
            VolumeName::parse(names.next().unwrap_or_default()).map_err(|_| invalid("volume"))?;
        let Some(bucket) = names.next().filter(|name| !name.is_empty()) else {
            return Ok(Self::Volume(volume));
        };
        let bucket = BucketName::parse(bucket).map_err(|_| invalid("bucket"))?;
        let Some(key) = names.next().filter(|name| !name.is_empty()) else {
            return Ok(Self::Bucket(volume, bucket));
        };
        let key = ObjectKey::parse(key).map_err(|_| invalid("key"))?;
        Ok(if key.as_str().ends_with('/') {
            Self::Prefix(volume, bucket, key)
        } else {
            Self::Key(volume, bucket, key)
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AclRequest {
    Get,
    Add,
    Remove,
    Set,
}

/// Current state of an ACL that the requester is authorized to read or set.
struct AuthorizedAcl {
    on: NativeTarget,
    acl: NativeAcl,
    /// Account searched first when resolving grantee names.
    account: UserRow,
    takes_public: bool,
}

impl OmService {
    pub(super) async fn native_acl_call(
        &self,
        cx: CallContext,
        request: api::IamCall,
    ) -> Result<IamValue, CallError<Rejected>> {
        let asked = match request.action.as_str() {
            "GetAcl" => AclRequest::Get,
            "AddAcl" => AclRequest::Add,
            "RemoveAcl" => AclRequest::Remove,
            "SetAcl" => AclRequest::Set,
            other => {
                return Err(call_error(refuse(
                    IamErrorCode::InvalidAction,
                    format!("{other} is not supported"),
                )));
            }
        };
        let answered = self
            .log
            .read(cx.deadline, |tables| {
                check_parameters(&request.parameters)?;
                let query = Query(&request.parameters);
                let object = query
                    .required("Object")
                    .map_err(|error| ReadError::Rejected(Rejected::Error(error)))?;
                let found = self.found(tables, &request.by, AclPath::parse(object)?, asked)?;
                if asked == AclRequest::Get {
                    return Ok(Err(show(tables, &found.acl)?));
                }
                let entries = entries(tables, &found, &query.list("Acl"), asked)?;
                let change = match asked {
                    AclRequest::Remove => NativeChange::Remove(entries),
                    AclRequest::Set => NativeChange::Set(entries),
                    AclRequest::Get | AclRequest::Add => NativeChange::Add(entries),
                };
                Ok(Ok(ChangeNativeAcl { on: found.on, change }))
            })
            .await?;
        let command = match answered {
            Err(answer) => return Ok(answer),
            Ok(command) => command,
        };
        let changed =
            self.log.propose(proposal_id(&cx, Kind::NativeAcl), command, cx.deadline).await;
        let acl = changed.map_err(|error| error.map_rejection(Rejected::Error))?;
        self.log
            .machine()
            .read(|tables, _| show(tables, &acl))
            .map_err(|fault| CallError::Unknown(fault.to_string()))
    }

    fn found(
        &self,
        tables: &dyn ReadTables,
        by: &api::Requester,
        path: AclPath,
        asked: AclRequest,
    ) -> Result<AuthorizedAcl, ReadError<Rejected>> {
        let (volume, bucket) = match &path {
            AclPath::Volume(volume) => return self.of_volume(tables, by, volume.clone(), asked),
            AclPath::Bucket(volume, bucket)
            | AclPath::Prefix(volume, bucket, _)
            | AclPath::Key(volume, bucket, _) => (volume, bucket),
        };
        let entry =
            self.open::<Rejected>(tables, by, &BucketPath::new(volume.clone(), bucket.clone()))?;
        let bucket = entry.bucket.id;
        let (may, on, acl) = match path {
            AclPath::Key(_, _, key) => {
                let row = match namespace::current(tables, bucket, &key)? {
                    Some(row) => row,
                    None if entry.authz().may_see_missing_key(Action::GetObjectAcl, &key) => {
                        return Err(refuse(IamErrorCode::NoSuchEntity, "the key does not exist"));
                    }
                    None => return Err(denied(Denied::AccessDenied)),
                };
                let may = may_of_key(&entry, &key, &row, asked);
                let acl = row.body.native_acl.unwrap_or_default();
                (may, NativeTarget::Key { bucket, key, version: row.head.version }, acl)
            }
            AclPath::Prefix(_, _, prefix) => {
                let authz = entry.authz();
                let right = |action| authz.has_native_right(action, Target::Key(&prefix));
                let may = may_of_bucket(&entry, asked)
                    || right(Action::PutObjectAcl)
                    || (asked == AclRequest::Get && right(Action::GetObjectAcl));
                let prefix = prefix.as_str().to_owned();
                let acl =
                    native_acl::of_prefix(tables, &entry.bucket, &prefix)?.unwrap_or_default();
                (may, NativeTarget::Prefix { bucket, prefix }, acl)
            }
            AclPath::Bucket(..) | AclPath::Volume(_) => {
                let acl = native_acl::of_prefix(tables, &entry.bucket, "")?.unwrap_or_default();
                (
                    may_of_bucket(&entry, asked),
                    NativeTarget::Prefix { bucket, prefix: String::new() },
                    acl,
                )
            }
        };
        if !may {
            // This call records the reason for the refusal, so that administrators can look it up.
            entry.allow::<Rejected>(Action::PutBucketPolicy, Target::Bucket)?;
            return Err(denied(Denied::AccessDenied));
        }
        let account = namespace::user(tables, &entry.bucket.owner)?
            .ok_or_else(|| denied(Denied::AccessDenied))?;
        let takes_public = !entry.authz().block().block_public_acls;
        Ok(AuthorizedAcl { on, acl, account, takes_public })
    }

    fn of_volume(
        &self,
        tables: &dyn ReadTables,
        by: &api::Requester,
        volume: VolumeName,
        asked: AclRequest,
    ) -> Result<AuthorizedAcl, ReadError<Rejected>> {
        let identity = self.identity::<Rejected>(tables, by)?;
        let account = identity.account().cloned().ok_or_else(|| denied(Denied::AccessDenied))?;
        let row = namespace::volume(tables, &volume)?;
        let acl = native_acl::of_volume(tables, &volume)?.unwrap_or_default();
        let action =
            if asked == AclRequest::Get { VolumeAclAction::Get } else { VolumeAclAction::Put };
        let owner = row.as_ref().map(|row| &row.owner);
        authorize_volume_acl(&identity, action, owner, &acl, &properties(by, self.clock.now()))
            .map_err(|why| {
                self.refused(by, &identity, || {
                    format!(
                        "only the owner of the volume {volume} and administrators can use its ACL"
                    )
                });
                denied(why)
            })?;
        if row.is_none() && !volume.is_s3v() {
            return Err(refuse(IamErrorCode::NoSuchEntity, "the volume does not exist"));
        }
        Ok(AuthorizedAcl { on: NativeTarget::Volume(volume), acl, account, takes_public: true })
    }
}

fn may_of_bucket(entry: &BucketAccess<'_>, asked: AclRequest) -> bool {
    let may = |action| entry.authz().allow(action, Target::Bucket).is_ok();
    may(Action::PutBucketPolicy) || (asked == AclRequest::Get && may(Action::GetBucketAcl))
}

fn may_of_key(entry: &BucketAccess<'_>, key: &ObjectKey, row: &KeyRow, asked: AclRequest) -> bool {
    let authz = entry.authz();
    let target = Target::Object(key, row);
    let is_theirs =
        is_root_of(&entry.identity, row) && authz.allow(Action::PutObjectAcl, target).is_ok();
    let has_say =
        authz.is_of_bucket(row) && authz.allow(Action::PutBucketPolicy, Target::Bucket).is_ok();
    let may = is_theirs || has_say || authz.has_native_right(Action::PutObjectAcl, target);
    may || (asked == AclRequest::Get && authz.allow(Action::GetObjectAcl, target).is_ok())
}

fn is_root_of(identity: &Identity, row: &KeyRow) -> bool {
    identity.is_root()
        && identity
            .account()
            .is_some_and(|account| account.is_admin || account.id == row.head.owner)
}

fn entries(
    tables: &dyn ReadTables,
    found: &AuthorizedAcl,
    texts: &[&str],
    asked: AclRequest,
) -> Result<Vec<NativeEntry>, ReadError<Rejected>> {
    let invalid = |rule: String| refuse(IamErrorCode::ValidationError, rule);
    if texts.is_empty() && asked != AclRequest::Set {
        return Err(invalid("Acl: at least one entry is required".to_owned()));
    }
    if texts.len() > native_acl::MAX_NATIVE_ENTRIES {
        return Err(invalid(format!("Acl: at most {} entries", native_acl::MAX_NATIVE_ENTRIES)));
    }
    let mut entries = Vec::with_capacity(texts.len());
    for text in texts {
        let parsed =
            ParsedEntry::parse(text).map_err(|why| invalid(format!("Acl: {text:?}: {why}")))?;
        let unknown = || {
            refuse(
                IamErrorCode::NoSuchEntity,
                format!("Acl: {text:?}: the user or group does not exist"),
            )
        };
        let grantee = grantee(tables, found, parsed.grantee, asked)?.ok_or_else(unknown)?;
        let entry = NativeEntry { grantee, rights: parsed.rights, scope: parsed.scope };
        if entry.scope == NativeScope::Default && matches!(found.on, NativeTarget::Key { .. }) {
            return Err(invalid(format!(
                "Acl: {text:?}: inheritable entries are not allowed on keys"
            )));
        }
        if asked != AclRequest::Remove && entry.is_public() && !found.takes_public {
            return Err(refuse(
                IamErrorCode::AccessDenied,
                "the bucket or its account blocks public access",
            ));
        }
        entries.push(entry);
    }
    Ok(entries)
}

fn grantee(
    tables: &dyn ReadTables,
    found: &AuthorizedAcl,
    parsed: ParsedGrantee<'_>,
    asked: AclRequest,
) -> Result<Option<NativeGrantee>, StorageFault> {
    // Entries for deleted users and groups can still be removed by the name that the ACL shows.
    if asked == AclRequest::Remove
        && let ParsedGrantee::User(name) | ParsedGrantee::Group(name) = parsed
    {
        for entry in &found.acl.entries {
            if shown(tables, &entry.grantee)?.1 == name {
                return Ok(Some(entry.grantee.clone()));
            }
        }
    }
    Ok(match parsed {
        ParsedGrantee::World => Some(NativeGrantee::World),
        ParsedGrantee::Anonymous => Some(NativeGrantee::Anonymous),
        ParsedGrantee::User(name) => {
            principal(tables, &found.account, name)?.map(NativeGrantee::User)
        }
        ParsedGrantee::Group(name) => {
            let (account, path, name) = match split_arn(name, Named::Group) {
                Some((of, path, name)) => (account_by_id(tables, of)?, Some(path), name),
                None => (Some(found.account.clone()), None, name),
            };
            let Some(account) = account else { return Ok(None) };
            let group = iam::group(tables, &account.id, name)?
                .filter(|row| path.is_none_or(|path| path == row.path));
            group.map(|row| NativeGrantee::Group {
                account: account.id,
                name: row.name,
                id: row.id,
            })
        }
    })
}

/// Returns the type and the name of a grantee, as Ozone shows them.
fn shown(
    tables: &dyn ReadTables,
    grantee: &NativeGrantee,
) -> Result<(&'static str, String), StorageFault> {
    Ok(match grantee {
        NativeGrantee::User(grantee) => ("USER", arn(tables, &grantee.account, &grantee.holder)?),
        NativeGrantee::Group { account, name, .. } => {
            let arn = match namespace::user(tables, account)? {
                Some(account) => {
                    Subject::Named(Named::Group, name.clone()).arn(tables, &account)?
                }
                None => name.clone(),
            };
            ("GROUP", arn)
        }
        NativeGrantee::World => ("WORLD", "WORLD".to_owned()),
        NativeGrantee::Anonymous => ("ANONYMOUS", "ANONYMOUS".to_owned()),
    })
}

fn show(tables: &dyn ReadTables, acl: &NativeAcl) -> Result<IamValue, StorageFault> {
    let entry = |entry: &NativeEntry| {
        let (kind, name) = shown(tables, &entry.grantee)?;
        let scope = match entry.scope {
            NativeScope::Access => "ACCESS",
            NativeScope::Default => "DEFAULT",
        };
        let rights = rights_names(entry.rights).into_iter().map(IamValue::from).collect();
        Ok(IamValue::field("type", kind)
            .with("name", name)
            .with("aclScope", scope)
            .with("aclList", IamValue::List(rights)))
    };
    let entries: Result<Vec<IamValue>, StorageFault> = acl.entries.iter().map(entry).collect();
    Ok(IamValue::List(entries?))
}
