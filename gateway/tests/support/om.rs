//! An in-memory OM with the features that the gateway's tests need.

mod answers;
mod objects;
mod shown;
mod state;
mod uploads;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard};

use async_trait::async_trait;
use aws_lc_rs::hmac;
use bucket_config::{BucketDocument, ConfigKind};
use bytes::Bytes;
use gateway_core::auth::{Scope, SigningKey as Derived};
use om_api::*;
use rpc::{CallContext, CallError, Never};
use types::*;

use super::sealing::{self, Streams};

use answers::{Answer, absent, failing, refused, reject};
pub use state::{Bucket, Object, State, Upload};

use shown::{at, bucket_info, location, pieces, upload_info};

pub const ACCESS_KEY: &str = "TESTACCESSKEY";
pub const SECRET_KEY: &str = "secret/of+the=test";
/// Block size, kept small so that test objects span several blocks.
pub const BLOCK: u64 = 300_000;
const MAX_PUT: u64 = 5 << 30;

#[derive(Debug, Default)]
pub struct MemoryOm(Mutex<State>);

pub fn user() -> DisplayUser {
    DisplayUser { id: UserId("owner-id".into()), display_name: "Owner".into() }
}

const AT: Timestamp = Timestamp(1_782_864_000_000);

impl MemoryOm {
    pub fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("the lock is not poisoned")
    }

    fn checked(&self, cx: &CallContext, by: &Requester) -> Result<MutexGuard<'_, State>, Denied> {
        let mut state = self.state();
        assert!(state.request_ids.insert(cx.request_id), "a request id was used for two calls");
        match by {
            Requester::Signed { access_key, secret_version, .. } if access_key.0 == ACCESS_KEY => {
                if *secret_version == state.secret.1 {
                    Ok(state)
                } else {
                    Err(Denied::StaleCredential)
                }
            }
            Requester::Signed { .. } => Err(Denied::NoSuchAccessKey),
            Requester::Anonymous { .. } | Requester::System | Requester::LogDelivery { .. } => {
                Err(Denied::AccessDenied)
            }
        }
    }
}

#[async_trait]
impl Om for MemoryOm {
    async fn signing_key(
        &self,
        _: CallContext,
        request: SigningKeyRequest,
    ) -> Result<SigningKey, CallError<SigningKeyRejected>> {
        if request.access_key.0 != ACCESS_KEY {
            return reject(SigningKeyRejected::NoSuchAccessKey);
        }
        let (secret, secret_version) = self.state().secret.clone();
        let scope = Scope {
            date: request.date.into(),
            region: request.region.into(),
            service: request.service.into(),
        };
        let key = *Derived::derive(&secret, &scope).as_bytes();
        Ok(SigningKey { key, secret_version, user: user(), token: None, volume: None })
    }

    async fn verify_v2(
        &self,
        cx: CallContext,
        request: SignatureV2,
    ) -> Result<SignerV2, CallError<SignatureV2Rejected>> {
        let mut state = self.state();
        assert!(state.request_ids.insert(cx.request_id), "a request id was used for two calls");
        let (secret, secret_version) = state.secret.clone();
        let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret.as_bytes());
        if request.access_key.0 != ACCESS_KEY {
            return reject(SignatureV2Rejected::NoSuchAccessKey);
        }
        let is_right =
            request.texts.iter().any(|text| hmac::verify(&key, text, &request.signature).is_ok());
        let signer = SignerV2 { secret_version, user: user(), token: None, volume: None };
        if is_right { Ok(signer) } else { reject(SignatureV2Rejected::Mismatch) }
    }

    async fn create_bucket(
        &self,
        cx: CallContext,
        request: CreateBucket,
    ) -> Result<BucketInfo, CallError<CreateBucketRejected>> {
        let mut state =
            self.checked(&cx, &request.by).map_err(refused(CreateBucketRejected::Denied))?;
        let name = &at(&request.bucket);
        if let Some(bucket) = state.buckets.get(name) {
            return reject(CreateBucketRejected::OwnedByYou(Box::new(bucket_info(name, bucket))));
        }
        let bucket = Bucket { location: request.location, ..Bucket::default() };
        let info = bucket_info(name, &bucket);
        state.buckets.insert(name.to_owned(), bucket);
        Ok(info)
    }

    async fn delete_bucket(
        &self,
        cx: CallContext,
        request: DeleteBucket,
    ) -> Result<(), CallError<DeleteBucketRejected>> {
        let mut state =
            self.checked(&cx, &request.by).map_err(refused(DeleteBucketRejected::Bucket))?;
        match state.buckets.get(&at(&request.bucket)) {
            None => reject(DeleteBucketRejected::Bucket(BucketRejected::NoSuchBucket)),
            Some(bucket) if !bucket.keys.is_empty() => reject(DeleteBucketRejected::NotEmpty),
            Some(_) => {
                state.buckets.remove(&at(&request.bucket));
                Ok(())
            }
        }
    }

    async fn get_bucket(
        &self,
        cx: CallContext,
        request: GetBucket,
    ) -> Result<BucketInfo, CallError<BucketRejected>> {
        let state = self.checked(&cx, &request.by).map_err(refused(BucketRejected::Denied))?;
        let name = &at(&request.bucket);
        state
            .buckets
            .get(name)
            .map(|bucket| bucket_info(name, bucket))
            .ok_or(CallError::Rejected(BucketRejected::NoSuchBucket))
    }

    async fn list_buckets(
        &self,
        cx: CallContext,
        request: ListBuckets,
    ) -> Result<BucketPage, CallError<Denied>> {
        let state = self.checked(&cx, &request.by).map_err(CallError::Rejected)?;
        let after = request.after.unwrap_or_default();
        let mut buckets: Vec<_> = state
            .buckets
            .iter()
            .filter(|(name, _)| **name > after && name.starts_with(&request.prefix))
            .map(|(name, bucket)| bucket_info(name, bucket))
            .collect();
        let more = buckets.len() > request.limit as usize;
        buckets.truncate(request.limit as usize);
        Ok(BucketPage { owner: Some(user()), buckets, more })
    }

    // Only the real OM supports versioning. Tests that start the real OM cover these operations.
    async fn set_versioning(
        &self,
        _: CallContext,
        _: SetVersioning,
    ) -> Result<(), CallError<SetVersioningRejected>> {
        Err(CallError::unavailable("only the real OM implements this"))
    }
    async fn set_bucket_lock(
        &self,
        _: CallContext,
        _: SetBucketLock,
    ) -> Result<(), CallError<SetBucketLockRejected>> {
        Err(CallError::unavailable("only the real OM implements this"))
    }
    async fn take_move(
        &self,
        _: CallContext,
        (): (),
    ) -> Result<MoveOffer, CallError<MoveRejected>> {
        Ok(MoveOffer { work: None, ask_again: types::Millis(60_000) })
    }
    async fn locate_move(
        &self,
        _: CallContext,
        _: LocateMove,
    ) -> Result<MovePieces, CallError<MoveRejected>> {
        Err(CallError::Rejected(MoveRejected::Gone))
    }
    async fn finish_move(
        &self,
        _: CallContext,
        _: FinishMove,
    ) -> Result<(), CallError<MoveRejected>> {
        Err(CallError::Rejected(MoveRejected::Gone))
    }
    async fn append_key(
        &self,
        _: CallContext,
        _: AppendKey,
    ) -> Result<KeyCommitted, CallError<AppendRejected>> {
        Err(CallError::unavailable("only the real OM implements this"))
    }
    async fn rename_key(
        &self,
        _: CallContext,
        _: RenameKey,
    ) -> Result<KeyCommitted, CallError<RenameRejected>> {
        Err(CallError::unavailable("only the real OM implements this"))
    }
    async fn update_version(
        &self,
        _: CallContext,
        _: UpdateVersion,
    ) -> Result<VersionUpdated, CallError<UpdateVersionRejected>> {
        Err(CallError::unavailable("only the real OM implements this"))
    }
    async fn list_versions(
        &self,
        _: CallContext,
        _: ListVersions,
    ) -> Result<VersionPage, CallError<BucketRejected>> {
        Err(CallError::unavailable("only the real OM implements this"))
    }
    async fn get_bucket_config(
        &self,
        cx: CallContext,
        request: GetBucketConfig,
    ) -> Result<BucketConfig, CallError<BucketRejected>> {
        let state = self.checked(&cx, &request.by).map_err(refused(BucketRejected::Denied))?;
        let Some(bucket) = state.buckets.get(&at(&request.bucket)) else {
            return reject(BucketRejected::NoSuchBucket);
        };
        Ok(BucketConfig {
            document: bucket.configs.get(&request.kind).cloned(),
            is_public: None,
            changed: None,
        })
    }

    async fn set_bucket_config(
        &self,
        cx: CallContext,
        request: SetBucketConfig,
    ) -> Result<(), CallError<SetBucketConfigRejected>> {
        let mut state =
            self.checked(&cx, &request.by).map_err(refused(SetBucketConfigRejected::Bucket))?;
        let Some(bucket) = state.buckets.get_mut(&at(&request.bucket)) else {
            return reject(SetBucketConfigRejected::Bucket(BucketRejected::NoSuchBucket));
        };
        match request.change {
            ConfigChange::Put(document) => bucket.configs.insert(document.kind(), *document),
            ConfigChange::Delete(kind) => bucket.configs.remove(&kind),
            ConfigChange::Retag(_) => {
                return reject(SetBucketConfigRejected::Bucket(BucketRejected::NoSuchBucket));
            }
        };
        Ok(())
    }
    async fn logged_buckets(
        &self,
        _: CallContext,
        _: GetLoggedBuckets,
    ) -> Result<LoggedBuckets, CallError<Never>> {
        Ok(LoggedBuckets::Page { state: None, buckets: Vec::new(), more: false })
    }
    async fn serving_settings(
        &self,
        cx: CallContext,
        request: GetServingSettings,
    ) -> Result<ServingSettings, CallError<ServingSettingsRejected>> {
        let mut state = self.state();
        assert!(state.request_ids.insert(cx.request_id), "a request id was used for two calls");
        let Some(bucket) = state.buckets.get(&at(&request.bucket)) else {
            return reject(ServingSettingsRejected::NoSuchBucket);
        };
        let documents =
            request.kinds.iter().filter_map(|kind| bucket.configs.get(kind).cloned()).collect();
        Ok(ServingSettings { id: BucketId(1), owner: user().id, documents })
    }

    async fn open_key(
        &self,
        cx: CallContext,
        request: OpenKey,
    ) -> Result<OpenedKey, CallError<OpenKeyRejected>> {
        let mut state = self.checked(&cx, &request.by).map_err(refused(OpenKeyRejected::Bucket))?;
        let Some(bucket) = state.buckets.get(&at(&request.bucket)) else {
            return reject(OpenKeyRejected::Bucket(BucketRejected::NoSuchBucket));
        };
        if request.size > Some(MAX_PUT) {
            return reject(OpenKeyRejected::TooLarge);
        }
        let current = bucket.keys.get(request.key.as_str()).map(|object| object.info.etag);
        if let Some(which) = failing(&request.condition, current) {
            return reject(OpenKeyRejected::PreconditionFailed(Some(which)));
        }
        if request.encryption == Some(RequestedEncryption::Unusable) {
            return reject(OpenKeyRejected::Encryption(EncryptionRejected::Unusable));
        }
        let number = state.number();
        let sealed = sealing::info(request.encryption.as_ref(), number)
            .map(|info| sealing::seal_with(info.clone(), info.salt));
        Ok(state.open(request.size, sealed))
    }

    async fn allocate_blocks(
        &self,
        cx: CallContext,
        request: AllocateBlocks,
    ) -> Result<Vec<BlockLocation>, CallError<AllocateRejected>> {
        let mut state =
            self.checked(&cx, &request.by).map_err(refused(AllocateRejected::Denied))?;
        if !state.sessions.contains_key(&request.session.object) {
            return reject(AllocateRejected::NoSuchSession);
        }
        Ok(state.hand_out(request.session.object, u64::from(request.count)))
    }

    async fn commit_key(
        &self,
        cx: CallContext,
        request: CommitKey,
    ) -> Result<KeyCommitted, CallError<CommitRejected>> {
        objects::commit_key(self, cx, request)
    }

    async fn abandon_key(
        &self,
        _: CallContext,
        request: AbandonKey,
    ) -> Result<(), CallError<Never>> {
        let mut state = self.state();
        state.sessions.remove(&request.session.object);
        state.abandoned += 1;
        Ok(())
    }

    async fn lookup_key(
        &self,
        cx: CallContext,
        request: LookupKey,
    ) -> Result<ObjectRead, CallError<LookupRejected>> {
        objects::lookup_key(self, cx, request)
    }

    async fn delete_key(
        &self,
        cx: CallContext,
        request: DeleteKey,
    ) -> Result<DeletedKey, CallError<DeleteKeyRejected>> {
        objects::delete_key(self, cx, request)
    }

    async fn delete_keys(
        &self,
        cx: CallContext,
        request: DeleteKeys,
    ) -> Result<Vec<Result<DeletedKey, DeleteKeyRejected>>, CallError<BucketRejected>> {
        objects::delete_keys(self, cx, request)
    }

    async fn copy_key(
        &self,
        cx: CallContext,
        request: CopyKey,
    ) -> Result<KeyCopied, CallError<CopyRejected>> {
        objects::copy_key(self, cx, request)
    }

    async fn list_keys(
        &self,
        cx: CallContext,
        request: ListKeys,
    ) -> Result<KeyPage, CallError<BucketRejected>> {
        objects::list_keys(self, cx, request)
    }

    async fn create_upload(
        &self,
        cx: CallContext,
        request: CreateUpload,
    ) -> Result<UploadCreated, CallError<CreateUploadRejected>> {
        uploads::create_upload(self, cx, request)
    }

    async fn open_part(
        &self,
        cx: CallContext,
        request: OpenPart,
    ) -> Result<OpenedKey, CallError<OpenPartRejected>> {
        uploads::open_part(self, cx, request)
    }

    async fn commit_part(
        &self,
        cx: CallContext,
        request: CommitPart,
    ) -> Result<PartCommitted, CallError<CommitPartRejected>> {
        uploads::commit_part(self, cx, request)
    }

    async fn copy_part(
        &self,
        cx: CallContext,
        request: CopyPart,
    ) -> Result<PartCommitted, CallError<CopyPartRejected>> {
        let _state = self.checked(&cx, &request.by).map_err(refused(CopyPartRejected::Bucket))?;
        reject(CopyPartRejected::NeedsBytes)
    }

    async fn list_parts(
        &self,
        cx: CallContext,
        request: ListParts,
    ) -> Result<PartPage, CallError<UploadRejected>> {
        uploads::list_parts(self, cx, request)
    }

    async fn complete_upload(
        &self,
        cx: CallContext,
        request: CompleteUpload,
    ) -> Result<KeyCommitted, CallError<CompleteUploadRejected>> {
        uploads::complete_upload(self, cx, request)
    }

    async fn abort_upload(
        &self,
        cx: CallContext,
        request: AbortUpload,
    ) -> Result<(), CallError<AbortUploadRejected>> {
        uploads::abort_upload(self, cx, request)
    }

    async fn list_uploads(
        &self,
        cx: CallContext,
        request: ListUploads,
    ) -> Result<UploadPage, CallError<BucketRejected>> {
        uploads::list_uploads(self, cx, request)
    }

    async fn get_account_block(
        &self,
        _: CallContext,
        _: GetAccountBlock,
    ) -> Result<Option<bucket_config::PublicAccessBlock>, CallError<Denied>> {
        Ok(None)
    }
    async fn set_account_block(
        &self,
        _: CallContext,
        _: SetAccountBlock,
    ) -> Result<(), CallError<Denied>> {
        Ok(())
    }
    async fn ensure_identities(
        &self,
        _: CallContext,
        _: EnsureIdentities,
    ) -> Result<u32, CallError<EnsureIdentitiesRejected>> {
        Ok(0)
    }
    async fn get_acl(&self, _: CallContext, _: GetAcl) -> Result<AclInfo, CallError<AclRejected>> {
        Err(CallError::unavailable("no ACLs here"))
    }
    async fn set_acl(&self, _: CallContext, _: SetAcl) -> Result<AclSet, CallError<AclRejected>> {
        Err(CallError::unavailable("no ACLs here"))
    }
    async fn create_secret(
        &self,
        _: CallContext,
        _: CreateSecret,
    ) -> Result<IssuedSecret, CallError<SecretRejected>> {
        Err(CallError::unavailable("no secrets here"))
    }
    async fn revoke_secret(
        &self,
        _: CallContext,
        _: RevokeSecret,
    ) -> Result<(), CallError<SecretRejected>> {
        Err(CallError::unavailable("no secrets here"))
    }
    async fn create_account(
        &self,
        _: CallContext,
        _: CreateAccount,
    ) -> Answer<CreatedAccount, AccountRejected> {
        absent()
    }
    async fn update_account(
        &self,
        _: CallContext,
        _: UpdateAccount,
    ) -> Answer<UserInfo, AccountRejected> {
        absent()
    }
    async fn delete_account(
        &self,
        _: CallContext,
        _: DeleteAccount,
    ) -> Answer<(), AccountRejected> {
        absent()
    }
    async fn list_users(
        &self,
        _: CallContext,
        _: ListUsers,
    ) -> Answer<Vec<UserInfo>, SecretRejected> {
        absent()
    }
    async fn undelivered(
        &self,
        _: CallContext,
        _: GetUndelivered,
    ) -> Result<Undelivered, CallError<Denied>> {
        Err(CallError::Rejected(Denied::AccessDenied))
    }
    async fn create_kms_key(
        &self,
        _: CallContext,
        _: CreateKmsKey,
    ) -> Answer<KmsKeyInfo, KmsRejected> {
        absent()
    }
    async fn list_kms_keys(
        &self,
        _: CallContext,
        _: ListKmsKeys,
    ) -> Answer<Vec<KmsKeyInfo>, KmsRejected> {
        absent()
    }
    async fn change_kms_key(
        &self,
        _: CallContext,
        _: ChangeKmsKey,
    ) -> Answer<KmsKeyInfo, KmsRejected> {
        absent()
    }
    async fn iam(
        &self,
        _: CallContext,
        _: IamCall,
    ) -> Result<types::IamValue, CallError<IamRejected>> {
        reject(IamRejected::Denied(Denied::AccessDenied))
    }
    async fn explain(
        &self,
        _: CallContext,
        _: Explain,
    ) -> Result<Option<Explanation>, CallError<Denied>> {
        reject(Denied::AccessDenied)
    }
    async fn authorize_admin(&self, _: CallContext, _: Requester) -> Result<(), CallError<Denied>> {
        reject(Denied::AccessDenied)
    }
    async fn ensure_user(
        &self,
        _: CallContext,
        _: EnsureUser,
    ) -> Result<UserInfo, CallError<EnsureUserRejected>> {
        Err(CallError::unavailable("no users here"))
    }
    async fn overview(&self, _: CallContext, (): ()) -> Result<OmOverview, CallError<Never>> {
        Err(CallError::unavailable("no overview here"))
    }
    async fn roles(&self, _: CallContext, (): ()) -> Result<RaftStatus, CallError<Never>> {
        Err(CallError::unavailable("no roles here"))
    }
    async fn confirm_clock(&self, _: CallContext, (): ()) -> Result<(), CallError<Never>> {
        Err(CallError::unavailable("no clock here"))
    }
    async fn transfer_leadership(
        &self,
        _: CallContext,
        _: TransferLeadership,
    ) -> Result<(), CallError<TransferRejected>> {
        Err(CallError::unavailable("no roles here"))
    }
    async fn create_volume(
        &self,
        _: CallContext,
        _: CreateVolume,
    ) -> Answer<VolumeInfo, VolumeRejected> {
        absent()
    }
    async fn get_volume(&self, _: CallContext, _: GetVolume) -> Answer<VolumeInfo, VolumeRejected> {
        absent()
    }
    async fn list_volumes(
        &self,
        _: CallContext,
        _: ListVolumes,
    ) -> Answer<VolumePage, VolumeRejected> {
        absent()
    }
    async fn delete_volume(&self, _: CallContext, _: DeleteVolume) -> Answer<(), VolumeRejected> {
        absent()
    }
    async fn set_volume(&self, _: CallContext, _: SetVolume) -> Answer<VolumeInfo, VolumeRejected> {
        absent()
    }
    async fn set_bucket_quota(
        &self,
        _: CallContext,
        _: SetBucketQuota,
    ) -> Answer<BucketInfo, VolumeRejected> {
        absent()
    }
    async fn list_volume_buckets(
        &self,
        _: CallContext,
        _: ListVolumeBuckets,
    ) -> Answer<BucketPage, VolumeRejected> {
        absent()
    }
    async fn list_services(&self, _: CallContext, (): ()) -> Answer<Vec<ServiceInfo>, Never> {
        absent()
    }
    async fn list_changes(
        &self,
        _: CallContext,
        _: ListChanges,
    ) -> Answer<ChangePage, FollowerRejected> {
        absent()
    }
    async fn read_snapshot(
        &self,
        _: CallContext,
        _: ReadSnapshot,
    ) -> Answer<SnapshotPage, FollowerRejected> {
        absent()
    }
}
