//! The service authorizes each call, and then reads the replicated namespace or proposes a change
//! to it.

mod access_logs;
mod account_block;
mod accounts;
mod acls;
mod admin;
mod appends;
mod bucket_access;
mod bucket_configs;
mod buckets;
mod calls;
mod copies;
mod delegation;
mod deletes;
mod desired_identities;
mod encryption;
mod events;
mod explain;
mod followers;
mod iam;
mod identities;
mod kms;
mod lists;
mod moves;
mod native_acls;
mod reads;
mod renames;
mod request_check;
mod services;
mod sts;
mod uploads;
mod versions;
mod volumes;
mod writes;

use std::fmt;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

use om_access::Identity;
use om_api as api;
use om_api::Om;
use om_core::rows::BucketRow;
use parking_lot::Mutex;
use raft_node::Group;
use rpc::{CallContext, CallError, Never};
use runtime::{
    CallMetricNames, CallMetrics, Clock, Entropy, RecentRequests, Reconcile, Reconcilers, Shutdown,
};
use scm_api::Scm;
use tables::StorageFault;
use types::{BlockLocation, BucketPath, RaftStatus};

use crate::background::{
    CredentialCleanup, DirectoryPurge, EventDelivery, EventLimits, KeyDeletion, Lifecycle,
    OpenKeyCleanup, UploadCleanup, UsageCount,
};
use crate::blocks::{BlockPool, InlinePolicy, Locations, ScmHandle, Tokens};
use crate::bucket_access_cache::BucketAccessCache;
use crate::clock::{CertainTime, OmClock, TimeRecorder};
use crate::exports::Exports;
use crate::ids::ObjectIds;
use crate::key_uses::KeyUses;
use crate::keys::{KeyService, NamedKeys, StoreKey, WrapError};
use crate::lifecycles::Lifecycles;
use crate::log::Log;
use crate::machine::OmMachine;
use crate::moves::Moves;
use crate::oidc::Oidc;
use crate::policy_cache::PolicyCache;
use crate::row_cache::RowCache;
use crate::secrets::{SealError, SecretSeal, SigningKeys};
use crate::spare_sessions::SpareSessions;
use crate::{Config, ConfigError};
pub use services::ServiceDirectory;

/// Reason why the service cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("invalid setting: {0}")]
    Config(#[from] ConfigError),
    #[error(
        "the stored secrets were encrypted with another key; restore the original join token \
         (cluster) or seal.key (single server)"
    )]
    WrongMasterKey,
    #[error("the encryption library rejected the secrets encryption key")]
    UnusableMasterKey,
    #[error("invalid identity provider setting: {0}")]
    Oidc(#[from] web_client::WebError),
    #[error(transparent)]
    Storage(#[from] StorageFault),
}

/// Maximum number of refused requests to remember. Each takes a few hundred bytes.
const MAX_REFUSALS: usize = 4_096;

/// One member of the OM. Clients can call any member. A member that is not the leader returns the
/// leader's address.
pub struct OmService {
    config: Config,
    log: Log,
    clock: Arc<OmClock>,
    entropy: Arc<dyn Entropy>,
    ids: ObjectIds,
    pool: BlockPool,
    spare_sessions: Arc<SpareSessions>,
    inline: InlinePolicy,
    locations: Locations,
    tokens: Tokens,
    seal: SecretSeal,
    has_seal_check: AtomicBool,
    store_key: StoreKey,
    named_keys: Arc<NamedKeys>,
    /// Encrypts and decrypts data keys for SSE-KMS.
    key_service: Arc<dyn KeyService>,
    signing_keys: SigningKeys,
    lifecycles: Lifecycles,
    moves: Arc<Moves>,
    background: Reconcilers,
    digests: admin::Digests,
    metrics: CallMetrics,
    /// Identities by access key and version of its secret.
    identities: RowCache<(api::AccessKeyId, u64), Identity>,
    buckets: RowCache<BucketPath, BucketRow>,
    bucket_access_cache: BucketAccessCache,
    policy_cache: PolicyCache,
    key_uses: Arc<KeyUses>,
    /// Reasons for recently refused requests. Only administrators can see them.
    refusals: Arc<RecentRequests<api::Explanation>>,
    /// Configured items that this member failed to create on its last attempt.
    pending_config: Mutex<Vec<String>>,
    failed_reads: Mutex<reads::FailedReads>,
    oidc: Oidc,
    directory: OnceLock<Arc<dyn ServiceDirectory>>,
    exports: Exports,
}

impl fmt::Debug for OmService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OmService").field("log", &self.log).finish_non_exhaustive()
    }
}

impl OmService {
    /// Starts the service. `machine` must be the state machine of `group`. Background services
    /// start immediately, but do work only while this member is the leader.
    pub fn start(
        config: Config,
        group: Group,
        machine: Arc<OmMachine>,
        scm: Arc<dyn Scm>,
        clock: Arc<dyn Clock>,
        entropy: Arc<dyn Entropy>,
        shutdown: Shutdown,
    ) -> Result<Arc<Self>, StartError> {
        config.validate()?;
        let seal = SecretSeal::new(&config.master_key, Arc::clone(&entropy))
            .map_err(|_| StartError::UnusableMasterKey)?;
        if let Some(check) = machine.read(|tables, _| om_core::accounts::seal_check(tables))? {
            seal.verify_check(&check.sealed).map_err(|_: SealError| StartError::WrongMasterKey)?;
        }
        let unusable = |_: WrapError| StartError::UnusableMasterKey;
        let store_key =
            StoreKey::new(&config.master_key, Arc::clone(&entropy)).map_err(unusable)?;
        let named_keys =
            NamedKeys::new(Arc::clone(&machine), &config.master_key, Arc::clone(&entropy))
                .map_err(unusable)?;
        let named_keys = Arc::new(named_keys);
        let clock = OmClock::new(clock, &machine, config.trust_clock_after)?;
        machine.core().feed.set_limit(config.change_feed);
        let oidc = Oidc::new(&config.oidc, Arc::clone(&clock) as Arc<dyn Clock>)?;
        let log = Log::new(group.clone(), machine);
        let scm_clock = Arc::clone(&clock) as Arc<dyn Clock>;
        let scm_handle = ScmHandle {
            scm,
            clock: scm_clock,
            entropy: Arc::clone(&entropy),
            shutdown: shutdown.clone(),
        };
        let locations = Locations::new(&config, scm_handle.clone());
        let pool = BlockPool::new(&config, scm_handle.clone(), locations.clone());
        let tokens = Tokens::new(scm_handle.clone());

        let background =
            Reconcilers::new(Arc::new(CertainTime(Arc::clone(&clock))), shutdown.clone());
        background.start(TimeRecorder::new(log.clone(), Arc::clone(&clock)), TimeRecorder::PAUSE);
        let key_deletion =
            KeyDeletion::new(&config, log.clone(), scm_handle, pool.clone(), Arc::clone(&clock));
        background.start(key_deletion, KeyDeletion::pause(&config));
        background.start(OpenKeyCleanup::new(&config, log.clone()), config.cleanup_every);
        background.start(UploadCleanup::new(&config, log.clone()), config.cleanup_every);
        background.start(DirectoryPurge::new(log.clone()), config.cleanup_every);
        background.start(UsageCount::new(log.clone()), UsageCount::PAUSE);
        let key_uses = Arc::new(KeyUses::default());
        background.start(
            CredentialCleanup::new(log.clone(), Arc::clone(&key_uses)),
            config.cleanup_every,
        );
        let moves = Arc::new(Moves::default());
        background.start(
            Lifecycle::new(&config, log.clone(), Arc::clone(&moves), Arc::clone(&clock)),
            Lifecycle::pause(&config),
        );
        for (name, destination) in &config.notifications {
            let delivery = EventDelivery::new(
                log.clone(),
                Arc::clone(&clock),
                name.clone(),
                destination.clone(),
            );
            background.start_named(
                format!("{}:{name}", EventDelivery::NAME),
                delivery,
                config.events_every,
            );
        }
        background
            .start(EventLimits::new(log.clone(), &config.notifications), config.cleanup_every);

        let ids = ObjectIds::new(group, shutdown.clone());
        let spare_sessions = SpareSessions::start(
            config.spare_sessions_after,
            log.clone(),
            ids.clone(),
            pool.clone(),
            Arc::clone(&clock),
            shutdown,
        );
        Ok(Arc::new(Self {
            ids,
            spare_sessions,
            inline: InlinePolicy::new(&config),
            config,
            log,
            clock,
            entropy,
            pool,
            locations,
            tokens,
            seal,
            has_seal_check: AtomicBool::new(false),
            store_key,
            key_service: Arc::clone(&named_keys) as Arc<dyn KeyService>,
            named_keys,
            signing_keys: SigningKeys::default(),
            lifecycles: Lifecycles::default(),
            moves,
            background,
            digests: admin::Digests::default(),
            metrics: CallMetrics::new(CallMetricNames {
                counter: "om_calls_total",
                histogram: "om_call_seconds",
                label: "method",
            }),
            identities: RowCache::default(),
            buckets: RowCache::default(),
            bucket_access_cache: BucketAccessCache::default(),
            policy_cache: PolicyCache::default(),
            key_uses,
            refusals: Arc::new(RecentRequests::new(MAX_REFUSALS)),
            pending_config: Mutex::default(),
            failed_reads: Mutex::default(),
            oidc,
            directory: OnceLock::new(),
            exports: Exports::default(),
        }))
    }
}

/// Implements the API. Each call checks the request, runs the method of the same name in
/// `OmService`, and measures the duration.
macro_rules! methods {
    ($($method:ident($request:ty) -> $reply:ty, rejects $rejection:ty;)*) => {
        #[rpc::async_trait]
        impl Om for OmService {
            $(async fn $method(
                &self,
                cx: CallContext,
                request: $request,
            ) -> Result<$reply, CallError<$rejection>> {
                let started = std::time::Instant::now();
                let outcome = match request_check::check(&cx, &request) {
                    Ok(()) => self.$method(cx, request).await,
                    Err(refused) => Err(CallError::NotApplied(refused)),
                };
                let label = calls::outcome_label(&outcome);
                self.metrics.record(stringify!($method), label, started.elapsed());
                outcome
            })*
        }
    };
}

methods! {
    signing_key(api::SigningKeyRequest) -> api::SigningKey, rejects api::SigningKeyRejected;
    verify_v2(api::SignatureV2) -> api::SignerV2, rejects api::SignatureV2Rejected;
    create_bucket(api::CreateBucket) -> api::BucketInfo, rejects api::CreateBucketRejected;
    delete_bucket(api::DeleteBucket) -> (), rejects api::DeleteBucketRejected;
    get_bucket(api::GetBucket) -> api::BucketInfo, rejects api::BucketRejected;
    list_buckets(api::ListBuckets) -> api::BucketPage, rejects api::Denied;
    set_versioning(api::SetVersioning) -> (), rejects api::SetVersioningRejected;
    set_bucket_lock(api::SetBucketLock) -> (), rejects api::SetBucketLockRejected;
    get_bucket_config(api::GetBucketConfig) -> api::BucketConfig, rejects api::BucketRejected;
    set_bucket_config(api::SetBucketConfig) -> (), rejects api::SetBucketConfigRejected;
    serving_settings(api::GetServingSettings) -> api::ServingSettings,
        rejects api::ServingSettingsRejected;
    logged_buckets(api::GetLoggedBuckets) -> api::LoggedBuckets, rejects Never;
    open_key(api::OpenKey) -> api::OpenedKey, rejects api::OpenKeyRejected;
    allocate_blocks(api::AllocateBlocks) -> Vec<BlockLocation>, rejects api::AllocateRejected;
    commit_key(api::CommitKey) -> api::KeyCommitted, rejects api::CommitRejected;
    abandon_key(api::AbandonKey) -> (), rejects Never;
    lookup_key(api::LookupKey) -> api::ObjectRead, rejects api::LookupRejected;
    delete_key(api::DeleteKey) -> api::DeletedKey, rejects api::DeleteKeyRejected;
    delete_keys(api::DeleteKeys) -> Vec<Result<api::DeletedKey, api::DeleteKeyRejected>>,
        rejects api::BucketRejected;
    copy_key(api::CopyKey) -> api::KeyCopied, rejects api::CopyRejected;
    list_keys(api::ListKeys) -> api::KeyPage, rejects api::BucketRejected;
    list_versions(api::ListVersions) -> api::VersionPage, rejects api::BucketRejected;
    rename_key(api::RenameKey) -> api::KeyCommitted, rejects api::RenameRejected;
    append_key(api::AppendKey) -> api::KeyCommitted, rejects api::AppendRejected;
    update_version(api::UpdateVersion) -> api::VersionUpdated, rejects api::UpdateVersionRejected;
    get_acl(api::GetAcl) -> api::AclInfo, rejects api::AclRejected;
    set_acl(api::SetAcl) -> api::AclSet, rejects api::AclRejected;
    get_account_block(api::GetAccountBlock) -> Option<bucket_config::PublicAccessBlock>,
        rejects api::Denied;
    set_account_block(api::SetAccountBlock) -> (), rejects api::Denied;
    create_upload(api::CreateUpload) -> api::UploadCreated, rejects api::CreateUploadRejected;
    open_part(api::OpenPart) -> api::OpenedKey, rejects api::OpenPartRejected;
    commit_part(api::CommitPart) -> api::PartCommitted, rejects api::CommitPartRejected;
    copy_part(api::CopyPart) -> api::PartCommitted, rejects api::CopyPartRejected;
    list_parts(api::ListParts) -> api::PartPage, rejects api::UploadRejected;
    complete_upload(api::CompleteUpload) -> api::KeyCommitted, rejects api::CompleteUploadRejected;
    abort_upload(api::AbortUpload) -> (), rejects api::AbortUploadRejected;
    list_uploads(api::ListUploads) -> api::UploadPage, rejects api::BucketRejected;
    take_move(()) -> api::MoveOffer, rejects api::MoveRejected;
    locate_move(api::LocateMove) -> api::MovePieces, rejects api::MoveRejected;
    finish_move(api::FinishMove) -> (), rejects api::MoveRejected;
    create_secret(api::CreateSecret) -> api::IssuedSecret, rejects api::SecretRejected;
    revoke_secret(api::RevokeSecret) -> (), rejects api::SecretRejected;
    list_users(api::ListUsers) -> Vec<api::UserInfo>, rejects api::SecretRejected;
    create_account(api::CreateAccount) -> api::CreatedAccount, rejects api::AccountRejected;
    update_account(api::UpdateAccount) -> api::UserInfo, rejects api::AccountRejected;
    delete_account(api::DeleteAccount) -> (), rejects api::AccountRejected;
    iam(api::IamCall) -> types::IamValue, rejects api::IamRejected;
    explain(api::Explain) -> Option<api::Explanation>, rejects api::Denied;
    create_kms_key(api::CreateKmsKey) -> api::KmsKeyInfo, rejects api::KmsRejected;
    list_kms_keys(api::ListKmsKeys) -> Vec<api::KmsKeyInfo>, rejects api::KmsRejected;
    undelivered(api::GetUndelivered) -> api::Undelivered, rejects api::Denied;
    change_kms_key(api::ChangeKmsKey) -> api::KmsKeyInfo, rejects api::KmsRejected;
    authorize_admin(api::Requester) -> (), rejects api::Denied;
    ensure_identities(api::EnsureIdentities) -> u32, rejects api::EnsureIdentitiesRejected;
    ensure_user(api::EnsureUser) -> api::UserInfo, rejects api::EnsureUserRejected;
    overview(()) -> api::OmOverview, rejects Never;
    roles(()) -> RaftStatus, rejects Never;
    transfer_leadership(api::TransferLeadership) -> (), rejects api::TransferRejected;
    confirm_clock(()) -> (), rejects Never;
    list_services(()) -> Vec<api::ServiceInfo>, rejects Never;
    list_changes(api::ListChanges) -> api::ChangePage, rejects api::FollowerRejected;
    read_snapshot(api::ReadSnapshot) -> api::SnapshotPage, rejects api::FollowerRejected;
    create_volume(api::CreateVolume) -> api::VolumeInfo, rejects api::VolumeRejected;
    get_volume(api::GetVolume) -> api::VolumeInfo, rejects api::VolumeRejected;
    list_volumes(api::ListVolumes) -> api::VolumePage, rejects api::VolumeRejected;
    delete_volume(api::DeleteVolume) -> (), rejects api::VolumeRejected;
    set_volume(api::SetVolume) -> api::VolumeInfo, rejects api::VolumeRejected;
    set_bucket_quota(api::SetBucketQuota) -> api::BucketInfo, rejects api::VolumeRejected;
    list_volume_buckets(api::ListVolumeBuckets) -> api::BucketPage, rejects api::VolumeRejected;
}
