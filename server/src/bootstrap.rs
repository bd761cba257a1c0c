//! Creates the root administrator and the accounts, identities, keys and buckets declared in the
//! configuration. Applying the configuration is idempotent.
//!
//! An invalid entry prevents a single server from starting. A valid entry may be temporarily
//! impossible to apply, for example because a bucket's owner has been deleted. The server then
//! starts anyway and retries this entry. Until that succeeds, the OM's overview reports the reason.
//! Each entry is applied only once per process, so nothing is restored if it is deleted later.

use std::time::Duration;

use bucket_config::{BucketPolicy, ConfigKind};
use om::OmService;
use om_api::{
    AccessKeyId, ConfigChange, CreateBucket, CreateBucketRejected, CreateKmsKey, DisplayUser,
    EnsureIdentities, EnsureIdentitiesRejected, EnsureUser, EnsureUserRejected, GetBucketConfig,
    KeyPair, KmsKeyId, KmsRejected, ListUsers, Om, Requester, SecretKey, SetBucketConfig, UserId,
};
use raft_node::Group;
use rpc::{CallContext, CallError};
use runtime::Entropy;
use serde_json::json;
use server_config::{DesiredBucket, DesiredState, PublicAccess, ROOT};
use tracing::{error, info, warn};
use types::{BucketAddress, BucketPath, RequestId, VolumeName};

use crate::welcome::{self, Welcome};

const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// Initial retry backoff. Doubles on each retry, up to `MAX_PAUSE`.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const MAX_PAUSE: Duration = Duration::from_secs(300);
/// Maximum number of problems reported in the overview. A single mistake can cause many.
const MAX_REPORTED: usize = 100;
const ACCESS_KEY_LETTERS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
const SECRET_LETTERS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

#[derive(Debug, thiserror::Error)]
pub(crate) enum BootstrapError {
    #[error("user {id:?}: {why}")]
    User { id: UserId, why: String },
    #[error("iam of account {account:?}: {why}")]
    Identities { account: UserId, why: String },
    #[error("bucket {bucket:?}: its owner, the account {owner:?}, does not exist")]
    Owner { bucket: BucketAddress, owner: UserId },
    #[error("bucket {bucket:?}: {why}")]
    Bucket { bucket: BucketAddress, why: String },
    #[error("key {key:?}: {why}")]
    KmsKey { key: KmsKeyId, why: String },
    #[error("cannot list the accounts: {0}")]
    Users(String),
}

/// Describes why a call failed.
fn reason<R: std::fmt::Display + std::fmt::Debug>(error: CallError<R>) -> String {
    match error {
        CallError::Rejected(rejection) => rejection.to_string(),
        failure => failure.to_string(),
    }
}

/// Configuration entries that have not been applied yet.
#[derive(Debug)]
pub(crate) struct PendingConfig {
    /// Pending root administrator setup; `None` once it is done. `Some(None)` means that no key
    /// pair is configured, so one is generated unless an administrator already exists.
    root: Option<Option<KeyPair>>,
    users: Vec<EnsureUser>,
    identities: Vec<EnsureIdentities>,
    kms_keys: Vec<KmsKeyId>,
    buckets: Vec<DesiredBucket>,
    /// Welcome banner for a newly generated root key pair. If `None`, only the keys are printed.
    welcome: Option<Welcome>,
}

/// Configuration entries that could not be applied during one attempt.
#[derive(Debug, Default)]
struct ConfigProblems {
    /// Entries that are invalid and can never be applied.
    invalid: Vec<BootstrapError>,
    /// Valid entries that cannot be applied in the current state of the store.
    blocked: Vec<BootstrapError>,
}

impl ConfigProblems {
    fn add_blocked(&mut self, why: BootstrapError) {
        error!(error = %why, "cannot apply a configuration entry, will retry");
        self.blocked.push(why);
    }
}

impl PendingConfig {
    pub(crate) fn all(wanted: DesiredState) -> Self {
        let DesiredState { root, users, buckets, kms_keys, identities } = wanted;
        Self { root: Some(root), users, identities, kms_keys, buckets, welcome: None }
    }

    pub(crate) fn with_welcome(self, welcome: Welcome) -> Self {
        Self { welcome: Some(welcome), ..self }
    }

    /// Returns the welcome message if it has not been printed yet.
    pub(crate) fn take_welcome(&mut self) -> Option<Welcome> {
        self.welcome.take()
    }

    pub(crate) fn is_empty(&self) -> bool {
        let Self { root, users, identities, kms_keys, buckets, welcome: _ } = self;
        root.is_none()
            && users.is_empty()
            && identities.is_empty()
            && kms_keys.is_empty()
            && buckets.is_empty()
    }

    /// Applies as many entries as possible and reports the rest to the OM. Returns the invalid
    /// entries.
    pub(crate) async fn ensure(
        &mut self,
        om: &OmService,
        entropy: &dyn Entropy,
    ) -> Vec<BootstrapError> {
        let mut problems = ConfigProblems::default();
        self.apply(om, entropy, &mut problems).await;
        om.set_pending_config(list_problems(problems.invalid.iter().chain(&problems.blocked)));
        problems.invalid
    }

    async fn apply(&mut self, om: &dyn Om, entropy: &dyn Entropy, problems: &mut ConfigProblems) {
        for user in std::mem::take(&mut self.users) {
            if let Err(why) = ensure_user(om, user.clone(), entropy).await {
                problems.add_blocked(why);
                self.users.push(user);
            }
        }
        // Applying the configured users may revoke admin rights, so set up root afterwards in case
        // no administrator is left.
        if let Some(root) = self.root.take()
            && let Err(why) = ensure_root(om, root.clone(), entropy, &mut self.welcome).await
        {
            problems.add_blocked(why);
            self.root = Some(root);
        }
        for wanted in std::mem::take(&mut self.identities) {
            self.identities.extend(ensure_identities(om, wanted, entropy, problems).await);
        }
        for key in std::mem::take(&mut self.kms_keys) {
            if let Err(why) = ensure_kms_key(om, &key, entropy).await {
                problems.add_blocked(why);
                self.kms_keys.push(key);
            }
        }
        for bucket in std::mem::take(&mut self.buckets) {
            if let Err(why) = ensure_bucket(om, &bucket, entropy).await {
                problems.add_blocked(why);
                self.buckets.push(bucket);
            }
        }
    }

    /// Retries until every entry is applied. Pauses while this process is not the leader.
    pub(crate) async fn ensure_all(mut self, om: &OmService, group: &Group, entropy: &dyn Entropy) {
        let mut leadership = group.leadership();
        let mut pause = FIRST_PAUSE;
        while !self.is_empty() {
            if leadership.wait_for(|now| now.is_me).await.is_err() {
                return;
            }
            for invalid in self.ensure(om, entropy).await {
                error!(error = %invalid, "invalid configuration entry, will retry");
            }
            tokio::select! {
                () = tokio::time::sleep(pause) => pause = (pause * 2).min(MAX_PAUSE),
                // Leadership was lost, so the last errors are no longer relevant. After the next
                // election, retry immediately.
                _ = leadership.wait_for(|now| !now.is_me) => pause = FIRST_PAUSE,
            }
        }
    }
}

fn list_problems<T: ToString>(problems: impl Iterator<Item = T>) -> Vec<String> {
    let mut listed: Vec<String> = problems.map(|why| why.to_string()).collect();
    let omitted = listed.len().saturating_sub(MAX_REPORTED);
    listed.truncate(MAX_REPORTED);
    listed.extend((omitted > 0).then(|| format!("and {omitted} more; see the log")));
    listed
}

/// Creates the root administrator with the configured key pair. If none is configured, keeps an
/// existing administrator or generates a pair. A new pair is printed at once, because it cannot be
/// retrieved later and the next steps may fail.
async fn ensure_root(
    om: &dyn Om,
    given: Option<KeyPair>,
    entropy: &dyn Entropy,
    welcome: &mut Option<Welcome>,
) -> Result<(), BootstrapError> {
    if given.is_none() {
        let users = om
            .list_users(context(entropy), ListUsers { by: Requester::System })
            .await
            .map_err(|error| BootstrapError::Users(reason(error)))?;
        if users.iter().any(|user| user.is_admin && !user.access_keys.is_empty()) {
            return Ok(());
        }
    }
    let is_new = given.is_none();
    let pair = given.unwrap_or_else(|| KeyPair {
        access_key: AccessKeyId(letters(entropy, ACCESS_KEY_LETTERS, 20)),
        secret_key: SecretKey(letters(entropy, SECRET_LETTERS, 40)),
    });
    let root = EnsureUser {
        user: DisplayUser { id: UserId(ROOT.to_owned()), display_name: ROOT.to_owned() },
        email: None,
        is_admin: true,
        pair: Some(pair.clone()),
        volume: None,
    };
    ensure_user(om, root, entropy).await?;
    if is_new {
        show_once(&pair, welcome.take());
    }
    Ok(())
}

/// Prints the key pair to standard error instead of the log, because log files are retained.
fn show_once(pair: &KeyPair, welcome: Option<Welcome>) {
    match welcome {
        Some(welcome) => welcome.print_with_keys(pair),
        None => eprintln!(
            "\nThe administrator's key pair, shown only this once:\n\n{}",
            welcome::exports(pair)
        ),
    }
}

async fn ensure_user(
    om: &dyn Om,
    user: EnsureUser,
    entropy: &dyn Entropy,
) -> Result<(), BootstrapError> {
    let id = user.user.id.clone();
    let mut ensured = om.ensure_user(context(entropy), user.clone()).await;
    if let Err(CallError::Rejected(why @ EnsureUserRejected::VolumeFixed(_))) = &ensured {
        warn!(user = %id, "volume setting ignored: {why}");
        ensured = om.ensure_user(context(entropy), EnsureUser { volume: None, ..user }).await;
    }
    ensured.map(|_| ()).map_err(|error| BootstrapError::User { id, why: reason(error) })
}

/// Returns the entries that could not be applied; `None` means that all were applied.
async fn ensure_identities(
    om: &dyn Om,
    wanted: EnsureIdentities,
    entropy: &dyn Entropy,
    problems: &mut ConfigProblems,
) -> Option<EnsureIdentities> {
    let account = wanted.account.clone();
    let changed = |changes: u32| {
        if changes > 0 {
            info!(%account, changes, "applied the configured identities");
        }
    };
    match om.ensure_identities(context(entropy), wanted.clone()).await {
        Ok(changes) => {
            changed(changes);
            None
        }
        Err(CallError::Rejected(EnsureIdentitiesRejected::Incomplete { pending: left, made })) => {
            changed(made);
            for one in &left {
                let why = format!("{}: {}", one.what, one.why.message);
                problems.add_blocked(BootstrapError::Identities { account: account.clone(), why });
            }
            Some(wanted.only(&left))
        }
        Err(error) => {
            let can_never_be =
                matches!(error, CallError::Rejected(EnsureIdentitiesRejected::Invalid { .. }));
            let why = BootstrapError::Identities { account, why: reason(error) };
            if can_never_be {
                problems.invalid.push(why)
            } else {
                problems.add_blocked(why)
            }
            Some(wanted)
        }
    }
}

async fn ensure_bucket(
    om: &dyn Om,
    DesiredBucket { address: bucket, owner, access }: &DesiredBucket,
    entropy: &dyn Entropy,
) -> Result<(), BootstrapError> {
    let by = Requester::System;
    // A bucket name without a volume refers to the owner's volume. The owner need not be in the
    // configuration, so ask the OM for the volume.
    let users = om.list_users(context(entropy), ListUsers { by: by.clone() }).await;
    let users = users.map_err(|error| BootstrapError::Users(reason(error)))?;
    let home = users.into_iter().find(|user| user.user.id == *owner).and_then(|user| user.volume);
    let path = bucket.within(home.as_ref().unwrap_or(VolumeName::s3v_ref()));
    let request = CreateBucket {
        by,
        bucket: path.clone(),
        location: None,
        owner: Some(owner.clone()),
        object_lock: false,
        ownership: None,
        tags: None,
        layout: None,
    };
    match om.create_bucket(context(entropy), request).await {
        Ok(_) => {
            info!(%bucket, "created the configured bucket");
        }
        Err(CallError::Rejected(CreateBucketRejected::OwnedByYou(_))) => {}
        // The system user has every permission, so a denial means that the owner does not exist.
        Err(CallError::Rejected(CreateBucketRejected::Denied(_))) => {
            return Err(BootstrapError::Owner { bucket: bucket.clone(), owner: owner.clone() });
        }
        Err(error) => {
            return Err(BootstrapError::Bucket { bucket: bucket.clone(), why: reason(error) });
        }
    }
    match access {
        None => Ok(()),
        Some(PublicAccess::PublicRead) => {
            ensure_public_read(om, &path, entropy).await.map_err(|why| BootstrapError::Bucket {
                bucket: bucket.clone(),
                why: format!("cannot enable public read access: {why}"),
            })
        }
    }
}

/// Adds a policy that lets everyone read the bucket. An existing policy is kept, because an
/// administrator may have restricted access since the first start.
async fn ensure_public_read(
    om: &dyn Om,
    bucket: &BucketPath,
    entropy: &dyn Entropy,
) -> Result<(), String> {
    let by = Requester::System;
    let known =
        GetBucketConfig { by: by.clone(), bucket: bucket.clone(), kind: ConfigKind::Policy };
    let known = om.get_bucket_config(context(entropy), known).await.map_err(reason)?;
    if known.document.is_some() {
        return Ok(());
    }
    let policy = BucketPolicy { text: public_read_policy(bucket), binds_owner: false };
    let change = ConfigChange::Put(Box::new(policy.into()));
    let request = SetBucketConfig { by, bucket: bucket.clone(), change };
    om.set_bucket_config(context(entropy), request).await.map_err(reason)?;
    info!(%bucket, "made the configured bucket publicly readable");
    Ok(())
}

fn public_read_policy(bucket: &BucketPath) -> String {
    let arn = format!("arn:aws:s3:::{}", bucket.name().as_str());
    let policy = json!({
        "Version": "2012-10-17",
        "Statement": [
            {
                "Effect": "Allow",
                "Principal": "*",
                "Action": ["s3:GetBucketLocation", "s3:ListBucket"],
                "Resource": arn,
            },
            {
                "Effect": "Allow",
                "Principal": "*",
                "Action": "s3:GetObject",
                "Resource": format!("{arn}/*"),
            },
        ],
    });
    policy.to_string()
}

async fn ensure_kms_key(
    om: &dyn Om,
    key: &KmsKeyId,
    entropy: &dyn Entropy,
) -> Result<(), BootstrapError> {
    match om
        .create_kms_key(context(entropy), CreateKmsKey { by: Requester::System, key: key.clone() })
        .await
    {
        Ok(_) => {
            info!(%key, "created the configured key");
            Ok(())
        }
        Err(CallError::Rejected(KmsRejected::Exists)) => Ok(()),
        Err(error) => Err(BootstrapError::KmsKey { key: key.clone(), why: reason(error) }),
    }
}

fn context(entropy: &dyn Entropy) -> CallContext {
    CallContext::local(RequestId::from_u128(entropy.u128()), CALL_TIMEOUT)
}

/// Generates a random string over `alphabet`. Alphabet sizes are powers of two, which avoids modulo
/// bias.
fn letters(entropy: &dyn Entropy, alphabet: &[u8], count: usize) -> String {
    let mut bytes = vec![0; count];
    entropy.fill(&mut bytes);
    bytes.iter().map(|byte| char::from(alphabet[usize::from(*byte) % alphabet.len()])).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use runtime::SeededEntropy;

    #[test]
    fn generated_keys_have_the_expected_length_and_unbiased_letters() {
        assert!(
            ACCESS_KEY_LETTERS.len().is_power_of_two() && SECRET_LETTERS.len().is_power_of_two()
        );
        let entropy = SeededEntropy::new(7);
        assert_eq!(letters(&entropy, ACCESS_KEY_LETTERS, 20).len(), 20);
        assert_ne!(letters(&entropy, SECRET_LETTERS, 40), letters(&entropy, SECRET_LETTERS, 40));
    }

    #[test]
    fn a_long_list_of_problems_is_truncated_with_a_count_of_the_rest() {
        let listed = |count: usize| list_problems(0..count);
        assert_eq!(listed(0), Vec::<String>::new());
        assert_eq!(listed(MAX_REPORTED).last().map(String::as_str), Some("99"));
        let cut = listed(MAX_REPORTED + 7);
        assert_eq!(
            (cut.len(), cut[MAX_REPORTED].as_str()),
            (MAX_REPORTED + 1, "and 7 more; see the log")
        );
    }
}
