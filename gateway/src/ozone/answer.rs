//! Executes OM protocol commands.

use std::sync::Arc;

use ozone_core::messages::files::KeyArgs;
use ozone_core::messages::namespace::{AclInfo, AclObject};
use ozone_core::messages::om::{
    Command as Kind, Request, RequestBody, Response, ResponseBody, Status,
};
use types::Timestamp;

use super::FrontEnd;
use super::acls;
use super::call::Command;
use super::identity::Caller;
use super::refusal::Refusal;
use crate::audit::{AuditParameters, AuditRecord};

impl FrontEnd {
    /// Executes a command, and returns a response with a status.
    ///
    /// If the cluster is unavailable, returns `Err` with an exception message instead. A client
    /// that receives an exception retries the command up to 500 times.
    pub(super) async fn answer(
        self: &Arc<Self>,
        caller: &Caller,
        request: Request,
        stable_id: Option<u128>,
    ) -> Result<Response, String> {
        let Request { command, trace_id, body, .. } = request;
        let kind = Kind::try_from(command).unwrap_or(Kind::Unknown);
        let running = match (&body, stable_id) {
            (Some(RequestBody::RenameKey(_) | RequestBody::DeleteKey(_)), Some(id)) => {
                Command::with_id(self, caller, id)
            }
            _ => Command::new(self, caller),
        };
        let began = self.shared.clock.now();
        let names = body.as_ref().map(Names::from_body).unwrap_or_default();
        let outcome = match body {
            Some(body) if kind != Kind::Unknown => running.run(kind, body).await,
            _ => Err(Refusal::not_supported(&format!("command {command}"))),
        };
        let response = self.finish(&running, command, names, began, outcome)?;
        Ok(Response { trace_id, ..response })
    }

    /// Rejects a command without decoding it. The return value has the same meaning as in
    /// [`Self::answer`].
    pub(super) fn refuse(
        self: &Arc<Self>,
        caller: &Caller,
        command: i32,
        refusal: Refusal,
    ) -> Result<Response, String> {
        let running = Command::new(self, caller);
        let began = self.shared.clock.now();
        self.finish(&running, command, Names::default(), began, Err(refusal))
    }

    /// Returns the response or exception for a command, and records the command in the audit log.
    fn finish(
        &self,
        running: &Command<'_>,
        command: i32,
        names: Names,
        began: Timestamp,
        outcome: Result<ResponseBody, Refusal>,
    ) -> Result<Response, String> {
        let kind = Kind::try_from(command).unwrap_or(Kind::Unknown);
        let can_repeat = outcome
            .as_ref()
            .is_err_and(|refusal| refusal.can_repeat || (refusal.is_unknown && is_read(kind)));
        let (status, message, body) = match outcome {
            Ok(ResponseBody::DeleteKeys(deleted)) if deleted.status == Some(false) => {
                (Status::PartialDelete, None, Some(ResponseBody::DeleteKeys(deleted)))
            }
            Ok(body) => (Status::Ok, None, Some(body)),
            // The directory exists, which is what the client wanted.
            Err(refusal) if refusal.status == Status::DirectoryAlreadyExists => {
                (refusal.status, Some(refusal.message), None)
            }
            Err(refusal) => {
                let message = format!("{} (request {})", refusal.message, running.id());
                (refusal.status, Some(message), None)
            }
        };
        self.audit(running, kind, names, status, began);
        let success = matches!(status, Status::Ok | Status::DirectoryAlreadyExists);
        metrics::counter!(
            "gateway_ozone_requests_total",
            "command" => kind.as_str(),
            "status" => status.as_str()
        )
        .increment(1);
        if can_repeat && !is_repeated_in_safe_mode(kind) {
            return Err(message.unwrap_or_default());
        }
        let status = status as i32;
        Ok(Response { command, trace_id: None, success: Some(success), message, status, body })
    }

    fn audit(
        &self,
        command: &Command<'_>,
        kind: Kind,
        names: Names,
        status: Status,
        began: Timestamp,
    ) {
        let now = self.shared.clock.now();
        let record = AuditRecord {
            time: began,
            request_id: command.id().to_string(),
            remote: command.caller.remote.to_string().into(),
            access_key: Some(command.caller.access_key.0.as_str().into()),
            user: Some(command.caller.user.id.0.as_str().into()),
            method: "RPC".into(),
            operation: Some(format!("ozone:{}", kind.as_str()).into()),
            bucket: names.bucket.map(Into::into),
            key: names.key.map(Into::into),
            parameters: AuditParameters::new(&names.parameters),
            status: http_status(status),
            error: (status != Status::Ok).then(|| status.as_str()),
            milliseconds: now.since(began).0,
            ..AuditRecord::default()
        };
        self.shared.audit.record(record.to_line());
    }
}

fn is_read(kind: Kind) -> bool {
    matches!(
        kind,
        Kind::InfoVolume
            | Kind::ListVolume
            | Kind::InfoBucket
            | Kind::ListBuckets
            | Kind::LookupKey
            | Kind::ListKeys
            | Kind::ServiceList
            | Kind::GetFileStatus
            | Kind::LookupFile
            | Kind::ListStatus
            | Kind::GetAcl
            | Kind::GetKeyInfo
            | Kind::ListKeysLight
            | Kind::ListStatusLight
    )
}

/// Returns whether clients retry the command after the status `SCM_IN_SAFE_MODE`.
fn is_repeated_in_safe_mode(kind: Kind) -> bool {
    matches!(kind, Kind::CreateKey | Kind::CreateFile | Kind::AllocateBlock)
}

/// Returns the equivalent HTTP status, which is part of every audit log line.
fn http_status(status: Status) -> u16 {
    match status {
        Status::Ok | Status::DirectoryAlreadyExists => 200,
        Status::PermissionDenied
        | Status::InvalidToken
        | Status::TokenExpired
        | Status::QuotaExceeded => 403,
        Status::VolumeNotFound
        | Status::BucketNotFound
        | Status::KeyNotFound
        | Status::FileNotFound
        | Status::DirectoryNotFound
        | Status::UserNotFound => 404,
        Status::InternalError => 500,
        Status::NotSupportedOperation => 501,
        Status::ScmInSafeMode => 503,
        _ => 409,
    }
}

/// Resource names extracted from a request for the audit log.
#[derive(Debug, Default)]
struct Names {
    bucket: Option<String>,
    key: Option<String>,
    /// Audit parameters that identify the volume, or the object whose ACL is read or changed. Their
    /// names are the same as in the audit lines of `trioxide admin`.
    parameters: Vec<(String, String)>,
}

impl Names {
    fn from_body(body: &RequestBody) -> Self {
        let of_key = |args: &KeyArgs| Self {
            bucket: Some(format!("{}/{}", args.volume, args.bucket)),
            key: Some(args.key.clone()).filter(|key| !key.is_empty()),
            ..Self::default()
        };
        let of_bucket = |volume: &str, bucket: &str| Self {
            bucket: Some(format!("{volume}/{bucket}")),
            ..Self::default()
        };
        let of_volume = |volume: &str| Self {
            parameters: vec![("volume".to_owned(), volume.to_owned())],
            ..Self::default()
        };
        match body {
            RequestBody::CreateVolume(request) => of_volume(&request.info.volume),
            RequestBody::SetVolumeProperty(request) => of_volume(&request.volume),
            RequestBody::InfoVolume(name) | RequestBody::DeleteVolume(name) => {
                of_volume(&name.volume)
            }
            RequestBody::ListBuckets(request) => of_volume(&request.volume),
            RequestBody::SetBucketProperty(request) => request
                .change
                .as_ref()
                .map(|change| of_bucket(&change.volume, &change.bucket))
                .unwrap_or_default(),
            RequestBody::CreateBucket(request) => {
                of_bucket(&request.info.volume, &request.info.bucket)
            }
            RequestBody::InfoBucket(name) | RequestBody::DeleteBucket(name) => {
                of_bucket(&name.volume, &name.bucket)
            }
            RequestBody::CreateKey(request)
            | RequestBody::LookupKey(request)
            | RequestBody::DeleteKey(request)
            | RequestBody::GetFileStatus(request)
            | RequestBody::CreateDirectory(request)
            | RequestBody::LookupFile(request)
            | RequestBody::GetKeyInfo(request) => of_key(&request.args),
            RequestBody::RenameKey(request) => of_key(&request.args),
            RequestBody::CommitKey(request) => of_key(&request.args),
            RequestBody::AllocateBlock(request) => of_key(&request.args),
            RequestBody::CreateFile(request) => of_key(&request.args),
            RequestBody::ListStatus(request) => of_key(&request.args),
            RequestBody::SetTimes(request) => of_key(&request.args),
            RequestBody::ListKeys(request) => of_bucket(&request.volume, &request.bucket),
            RequestBody::DeleteKeys(request) => request
                .keys
                .as_ref()
                .map(|keys| of_bucket(&keys.volume, &keys.bucket))
                .unwrap_or_default(),
            RequestBody::AddAcl(request) | RequestBody::RemoveAcl(request) => {
                Self::from_acl(&request.object, std::slice::from_ref(&request.entry))
            }
            RequestBody::SetAcl(request) => Self::from_acl(&request.object, &request.entries),
            RequestBody::GetAcl(request) => Self::from_acl(&request.object, &[]),
            RequestBody::ServiceList(_)
            | RequestBody::ListVolumes(_)
            | RequestBody::GetDelegationToken(_)
            | RequestBody::RenewDelegationToken(_)
            | RequestBody::CancelDelegationToken(_) => Self::default(),
        }
    }

    fn from_acl(object: &AclObject, entries: &[AclInfo]) -> Self {
        let entries = entries.iter().filter_map(|entry| acls::to_text(entry).ok());
        let mut parameters = vec![("object".to_owned(), object.path.clone())];
        parameters.extend(entries.map(|entry| ("acl".to_owned(), entry)));
        Self { parameters, ..Self::default() }
    }
}

impl Command<'_> {
    async fn run(&self, kind: Kind, body: RequestBody) -> Result<ResponseBody, Refusal> {
        use RequestBody as Requested;
        use ResponseBody as Answer;
        Ok(match body {
            Requested::ServiceList(_) => Answer::ServiceList(self.list_services().await),
            Requested::CreateVolume(request) => {
                Answer::CreateVolume(self.create_volume(request).await?)
            }
            Requested::SetVolumeProperty(request) => {
                Answer::SetVolumeProperty(self.set_volume(request).await?)
            }
            Requested::InfoVolume(request) => Answer::InfoVolume(self.get_volume(&request).await?),
            Requested::DeleteVolume(request) => {
                Answer::DeleteVolume(self.delete_volume(&request).await?)
            }
            Requested::ListVolumes(request) => {
                Answer::ListVolumes(self.list_volumes(request).await?)
            }
            Requested::CreateBucket(request) => {
                Answer::CreateBucket(self.create_bucket(request).await?)
            }
            Requested::InfoBucket(request) => Answer::InfoBucket(self.get_bucket(&request).await?),
            Requested::SetBucketProperty(request) => {
                Answer::SetBucketProperty(self.set_bucket(request).await?)
            }
            Requested::DeleteBucket(request) => {
                Answer::DeleteBucket(self.delete_bucket(&request).await?)
            }
            Requested::ListBuckets(request) => {
                Answer::ListBuckets(self.list_buckets(request).await?)
            }
            Requested::CreateKey(request) => {
                Answer::CreateKey(self.create_key(request.args).await?)
            }
            Requested::LookupKey(request) => {
                Answer::LookupKey(self.look_up_key(request.args).await?)
            }
            Requested::RenameKey(request) => Answer::RenameKey(self.rename(request).await?),
            Requested::DeleteKey(request) => {
                Answer::DeleteKey(self.delete_key(request.args).await?)
            }
            Requested::ListKeys(request) if kind == Kind::ListKeysLight => {
                Answer::ListKeysLight(self.list_keys(request).await?.into_light())
            }
            Requested::ListKeys(request) => {
                Answer::ListKeys(self.list_keys(request).await?.into_keys())
            }
            Requested::CommitKey(request) => Answer::CommitKey(self.commit(request).await?),
            Requested::AllocateBlock(request) => {
                Answer::AllocateBlock(self.allocate(&request).await?)
            }
            Requested::DeleteKeys(request) => Answer::DeleteKeys(self.delete_keys(request).await?),
            Requested::GetDelegationToken(request) => {
                Answer::GetDelegationToken(self.get_token(request).await?)
            }
            Requested::RenewDelegationToken(request) => {
                Answer::RenewDelegationToken(self.renew_token(&request).await?)
            }
            Requested::CancelDelegationToken(request) => {
                Answer::CancelDelegationToken(self.cancel_token(&request).await?)
            }
            Requested::GetFileStatus(request) => {
                Answer::GetFileStatus(self.get_status(request.args).await?)
            }
            Requested::CreateDirectory(request) => {
                Answer::CreateDirectory(self.create_directory(&request.args).await?)
            }
            Requested::CreateFile(request) => Answer::CreateFile(self.create_file(request).await?),
            Requested::LookupFile(request) => {
                Answer::LookupFile(self.look_up_file(request.args).await?)
            }
            Requested::ListStatus(request) if kind == Kind::ListStatusLight => {
                Answer::ListStatusLight(self.list_status(request).await?.into_light())
            }
            Requested::ListStatus(request) => {
                Answer::ListStatus(self.list_status(request).await?.into_statuses())
            }
            Requested::AddAcl(request) => Answer::AddAcl(self.change_acl("AddAcl", request).await?),
            Requested::RemoveAcl(request) => {
                Answer::RemoveAcl(self.change_acl("RemoveAcl", request).await?)
            }
            Requested::SetAcl(request) => Answer::SetAcl(self.set_acl(request).await?),
            Requested::GetAcl(request) => Answer::GetAcl(self.get_acl(&request).await?),
            Requested::GetKeyInfo(request) => {
                Answer::GetKeyInfo(self.get_key_info(request.args).await?)
            }
            Requested::SetTimes(request) => Answer::SetTimes(self.set_times(request).await?),
        })
    }
}
