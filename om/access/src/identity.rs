//! Resolves a credential to its current user, role or account.

use std::sync::Arc;

use bucket_config::LoggingConfiguration;
use om_core::rows::{
    AccessKeyId, AccessKeyRow, BucketRow, CredentialHolder, CredentialRow, IamId, Tags, UserId,
    UserRow,
};
use om_core::{ApplyResult, access_logs, iam, namespace};
use om_policy::{Account, Caller, Grants, Policy, PolicyKind, Source};
use tables::{ReadTables, StorageFault};
use types::{BucketId, BucketPath, Timestamp, VolumeName};

use super::acl::LOG_DELIVERY;
use super::effective_policies::{EffectivePolicies, IdentityRef};
use super::{Denied, Requester};

/// Provides parsed policies. Implementations may cache them across requests.
pub trait PolicySource {
    fn get(
        &self,
        tables: &dyn ReadTables,
        account: &UserRow,
        holder: IdentityRef<'_>,
    ) -> Result<Arc<EffectivePolicies>, StorageFault>;

    /// Returns the policies that limit a session. They cannot change once the session has been
    /// created.
    fn session(&self, access_key: &AccessKeyId, row: &CredentialRow) -> Arc<Vec<Policy>>;
}

/// Parses the session policies.
pub fn session_policies(row: &CredentialRow) -> Vec<Policy> {
    let parse = |text: &String| {
        Policy::parse(text, PolicyKind::Identity)
            .unwrap_or_else(|_| Policy::deny_all_for_identity())
    };
    row.policies.iter().map(parse).collect()
}

/// Loads and parses the policies for each request.
#[derive(Debug, Clone, Copy)]
pub struct NoCache;

impl PolicySource for NoCache {
    fn get(
        &self,
        tables: &dyn ReadTables,
        account: &UserRow,
        holder: IdentityRef<'_>,
    ) -> Result<Arc<EffectivePolicies>, StorageFault> {
        EffectivePolicies::load(tables, account, holder).map(Arc::new)
    }

    fn session(&self, _: &AccessKeyId, row: &CredentialRow) -> Arc<Vec<Policy>> {
        Arc::new(session_policies(row))
    }
}

/// Identity of a requester, which determines its permissions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Identity {
    Anonymous,
    /// The root user of an account with no administrator-imposed policies.
    User(UserRow),
    /// A requester governed by policies: an IAM user, a session, or the root user of an account
    /// with administrator-imposed policies.
    Member(Box<Member>),
    /// Trioxide itself.
    System,
    /// The log delivery service, acting for these source buckets. The service may write only to the
    /// configured target buckets, and only if they grant it access.
    LogDelivery(Vec<LogSource>),
}

/// A user, a session or the root user of an account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    pub account: UserRow,
    pub(crate) caller: Caller,
    pub(crate) policies: Arc<EffectivePolicies>,
    /// Value of `aws:userid` in policies: `AIDA…` for a user, `AROA…:session` for a role session,
    /// and the account id for the root user.
    pub(crate) unique_id: String,
    pub(crate) session: Option<Session>,
}

/// Properties of a temporary credential.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Session {
    pub(crate) policies: Arc<Vec<Policy>>,
    pub(crate) tags: Tags,
    pub(crate) claims: Vec<(String, Vec<String>)>,
    pub(crate) provider: Option<String>,
    pub(crate) created: Timestamp,
    /// Whether the credential is a delegation token. Such a token gives access to its owner's
    /// buckets, but cannot create credentials, because they would remain valid after it expires.
    pub(crate) is_delegated: bool,
}

impl Member {
    /// Returns the user's name without its path, if this is a user. IAM calls that omit the user
    /// name default to it.
    pub fn user_name(&self) -> Option<&str> {
        match &self.caller {
            Caller::User { name, .. } => Some(name.rsplit('/').next().unwrap_or(name)),
            Caller::Root(_)
            | Caller::Anonymous
            | Caller::Session { .. }
            | Caller::Service(_)
            | Caller::Federated(_) => None,
        }
    }

    pub fn is_root(&self) -> bool {
        matches!(self.caller, Caller::Root(_))
    }

    pub fn arn(&self) -> String {
        self.caller.arn().unwrap_or_default()
    }

    pub fn unique_id(&self) -> &str {
        &self.unique_id
    }

    /// Returns whether this is a role session.
    pub fn has_role(&self) -> bool {
        matches!(self.caller, Caller::Session { .. })
    }

    pub fn is_temporary(&self) -> bool {
        self.session.is_some()
    }

    /// Returns whether the request was signed with a delegation token.
    pub fn is_delegated(&self) -> bool {
        self.session.as_ref().is_some_and(|session| session.is_delegated)
    }

    /// Returns the tags that policies see as `aws:PrincipalTag`: the tags of the session and of the
    /// user or role. Session tags take precedence.
    pub fn tags(&self) -> Vec<&(String, String)> {
        let of_session = self.session.iter().flat_map(|session| &session.tags);
        let own = self.policies.tags.iter();
        let mut tags: Vec<&(String, String)> = of_session.collect();
        for tag in own {
            if !tags.iter().any(|(key, _)| *key == tag.0) {
                tags.push(tag);
            }
        }
        tags
    }

    pub(crate) fn grants<'s>(&self, own: &'s [Source<'s>]) -> Grants<'s> {
        if self.is_root() { Grants::Everything } else { Grants::Policies(own) }
    }

    pub(crate) fn session_sources(&self) -> Vec<Source<'_>> {
        let policies = self.session.iter().flat_map(|session| session.policies.iter());
        policies.map(|policy| Source { name: "of the session", policy }).collect()
    }
}

/// A bucket with access logging enabled, and its log target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogSource {
    pub(super) owner: UserId,
    /// The owner's account id, as it appears in ARNs.
    pub(super) account: String,
    pub(super) arn: String,
    pub(super) target: BucketPath,
    /// Id of the target bucket when logging was configured. `None` if logging was configured by an
    /// earlier release.
    pub(super) target_id: Option<BucketId>,
    pub(super) prefix: String,
}

impl LogSource {
    pub fn for_bucket(
        tables: &dyn ReadTables,
        bucket: &BucketRow,
        logging: &LoggingConfiguration,
        target_id: Option<BucketId>,
    ) -> Result<Self, StorageFault> {
        let owner = namespace::user(tables, &bucket.owner)?;
        Ok(Self {
            owner: bucket.owner.clone(),
            account: owner.map_or_else(|| bucket.owner.0.clone(), |owner| owner.account_id()),
            arn: bucket.arn(),
            target: logging.target.within(&bucket.volume),
            target_id,
            prefix: logging.prefix.clone(),
        })
    }

    /// Returns hypothetical log sources that belong to another account: two with similar bucket
    /// names, and one with the same bucket name in another volume. A policy that also accepts these
    /// logs was not written specifically for this bucket.
    pub(super) fn strangers(&self) -> [Self; 3] {
        let (place, name) = self.arn.rsplit_once(':').unwrap_or_default();
        let elsewhere = format!("arn:aws:s3::strangers-volume:{name}");
        [format!("{place}:strangers-{name}"), format!("{}-of-a-stranger", self.arn), elsewhere].map(
            |arn| Self {
                owner: UserId("a-stranger".to_owned()),
                account: "000000000000".to_owned(),
                arn,
                ..self.clone()
            },
        )
    }
}

fn account_of(user: &UserRow) -> Account {
    Account { id: user.account_id(), canonical: user.id.0.clone() }
}

impl Identity {
    /// Returns the requester's account id, or `None` for anonymous requesters and internal
    /// services.
    pub fn user_id(&self) -> Option<&UserId> {
        self.account().map(|account| &account.id)
    }

    /// Returns the default volume for requests that name a bucket without a volume.
    pub fn home(&self) -> &VolumeName {
        self.account().map_or(VolumeName::s3v_ref(), UserRow::home)
    }

    pub fn account(&self) -> Option<&UserRow> {
        match self {
            Self::User(user) => Some(user),
            Self::Member(member) => Some(&member.account),
            Self::Anonymous | Self::System | Self::LogDelivery(_) => None,
        }
    }

    /// Returns the principal that policies are evaluated for.
    pub fn principal(&self) -> Caller {
        match self {
            Self::User(user) => Caller::Root(account_of(user)),
            Self::Member(member) => member.caller.clone(),
            Self::Anonymous | Self::System => Caller::Anonymous,
            Self::LogDelivery(_) => Caller::Service(LOG_DELIVERY.to_owned()),
        }
    }

    /// Returns whether the account administers the cluster. Such an account has access to all
    /// buckets, but its users are still limited by their policies.
    pub(super) fn is_admin(&self) -> bool {
        self.account().is_some_and(|account| account.is_admin)
    }

    /// Returns whether the requester is the root user of an account.
    pub fn is_root(&self) -> bool {
        match self {
            Self::User(_) => true,
            Self::Member(member) => member.is_root(),
            Self::Anonymous | Self::System | Self::LogDelivery(_) => false,
        }
    }

    /// Returns whether the requester signed with a long-term key, which is valid until it is
    /// revoked.
    pub fn is_permanent(&self) -> bool {
        match self {
            Self::User(_) => true,
            Self::Member(member) => !member.is_temporary(),
            Self::Anonymous | Self::System | Self::LogDelivery(_) => false,
        }
    }

    /// Returns the total length of the requester's policies in bytes, excluding session policies.
    pub fn policy_text_length(&self) -> usize {
        match self {
            Self::Member(member) => member.policies.text_length(),
            Self::User(_) | Self::Anonymous | Self::System | Self::LogDelivery(_) => 0,
        }
    }

    /// Returns whether this requester is `holder`, which is the root user or an IAM user of
    /// `account`.
    pub fn is_holder(&self, account: &UserId, holder: &CredentialHolder) -> bool {
        let of_account = self.user_id() == Some(account);
        of_account
            && match (holder, self) {
                (CredentialHolder::Root, _) => self.is_root(),
                (CredentialHolder::User { id, .. }, Self::Member(member)) => {
                    member.unique_id == id.0
                }
                (CredentialHolder::User { .. } | CredentialHolder::Role { .. }, _) => false,
            }
    }

    /// Returns the name of the requester for the datanodes' audit log.
    pub fn caller(&self) -> &str {
        match self {
            Self::User(user) => &user.id.0,
            Self::Member(member) => &member.account.id.0,
            Self::Anonymous => "anonymous",
            Self::System => "system",
            Self::LogDelivery(_) => "log-delivery",
        }
    }
}

/// Returns the identity of a requester. Fails if the credential has expired or been revoked, or if
/// its secret has changed since the request's signature was verified.
pub fn identify(
    tables: &dyn ReadTables,
    requester: &Requester,
    now: Timestamp,
    known: &dyn PolicySource,
) -> ApplyResult<Identity, Denied> {
    match requester {
        Requester::Anonymous => Ok(Identity::Anonymous),
        Requester::System => Ok(Identity::System),
        Requester::LogDelivery { of } => log_sources(tables, of),
        Requester::Signed { access_key, secret_version } => {
            if let Some(row) = namespace::access_key(tables, access_key)? {
                return of_key(tables, access_key, *secret_version, row, known);
            }
            match namespace::credential(tables, access_key)? {
                Some(row) => of_credential(tables, access_key, *secret_version, row, now, known),
                None => Err(Denied::NoSuchAccessKey.into()),
            }
        }
    }
}

fn of_key(
    tables: &dyn ReadTables,
    access_key: &AccessKeyId,
    secret_version: u64,
    row: AccessKeyRow,
    known: &dyn PolicySource,
) -> ApplyResult<Identity, Denied> {
    if !row.is_active() {
        return Err(Denied::NoSuchAccessKey.into());
    }
    if row.secret_version != secret_version {
        return Err(Denied::StaleCredential.into());
    }
    let Some(account) = namespace::user(tables, &row.user)? else {
        return Err(StorageFault(format!(
            "access key {access_key:?} belongs to account {:?}, which does not exist",
            row.user
        ))
        .into());
    };
    match &row.holder {
        None if account.is_governed != Some(true) => Ok(Identity::User(account)),
        None => Ok(root(tables, account, None, known)?),
        Some(name) => {
            Ok(user(tables, account, name, None, None, known)?.ok_or(Denied::NoSuchAccessKey)?)
        }
    }
}

fn root(
    tables: &dyn ReadTables,
    account: UserRow,
    session: Option<Session>,
    known: &dyn PolicySource,
) -> Result<Identity, StorageFault> {
    let policies = known.get(tables, &account, IdentityRef::Root)?;
    let (caller, unique_id) = (Caller::Root(account_of(&account)), account.account_id());
    Ok(Identity::Member(Box::new(Member { account, caller, policies, unique_id, session })))
}

fn user(
    tables: &dyn ReadTables,
    account: UserRow,
    name: &str,
    is: Option<&IamId>,
    session: Option<Session>,
    known: &dyn PolicySource,
) -> Result<Option<Identity>, StorageFault> {
    let policies = known.get(tables, &account, IdentityRef::User(name))?;
    let Some(id) = policies.id.clone().filter(|id| is.is_none_or(|is| is == id)) else {
        return Ok(None);
    };
    let caller = Caller::User { account: account_of(&account), name: policies.full_name.clone() };
    Ok(Some(Identity::Member(Box::new(Member {
        account,
        caller,
        policies,
        unique_id: id.0,
        session,
    }))))
}

fn of_credential(
    tables: &dyn ReadTables,
    access_key: &AccessKeyId,
    secret_version: u64,
    row: CredentialRow,
    now: Timestamp,
    known: &dyn PolicySource,
) -> ApplyResult<Identity, Denied> {
    if row.secret_version != secret_version {
        return Err(Denied::StaleCredential.into());
    }
    if row.expires <= now {
        return Err(Denied::ExpiredToken.into());
    }
    let account = namespace::user(tables, &row.account)?.ok_or(Denied::NoSuchAccessKey)?;
    if !has_parent(tables, &row)? {
        return Err(Denied::NoSuchAccessKey.into());
    }
    let session = Some(Session {
        policies: known.session(access_key, &row),
        tags: row.tags,
        claims: row.claims,
        provider: row.provider,
        created: row.created,
        is_delegated: row.delegation.is_some(),
    });
    let found = match &row.holder {
        CredentialHolder::Root => Some(root(tables, account, session, known)?),
        CredentialHolder::User { name, id } => {
            user(tables, account, name, Some(id), session, known)?
        }
        CredentialHolder::Role { name, id, session: session_name } => {
            let policies = known.get(tables, &account, IdentityRef::Role(name))?;
            // A role that was deleted and created again under the same name is a different role.
            (policies.id.as_ref() == Some(id)).then(|| {
                let caller = Caller::Session {
                    account: account_of(&account),
                    role: policies.full_name.clone(),
                    session: session_name.clone(),
                };
                let unique_id = format!("{}:{session_name}", id.0);
                Identity::Member(Box::new(Member { account, caller, policies, unique_id, session }))
            })
        }
    };
    Ok(found.ok_or(Denied::NoSuchAccessKey)?)
}

/// Returns whether the owner of a delegation token and the access key that requested it still
/// exist. Does not check whether the token has expired.
pub fn is_alive(tables: &dyn ReadTables, row: &CredentialRow) -> Result<bool, StorageFault> {
    let has_holder = match &row.holder {
        CredentialHolder::User { name, id } => {
            iam::user(tables, &row.account, name)?.is_some_and(|user| user.id == *id)
        }
        CredentialHolder::Root | CredentialHolder::Role { .. } => true,
    };
    Ok(has_holder && has_parent(tables, row)?)
}

/// Returns whether the access key that was used to request this credential is still valid and its
/// secret is unchanged. If an administrator requested the credential for another account, the owner
/// of the access key must still be an administrator.
fn has_parent(tables: &dyn ReadTables, row: &CredentialRow) -> Result<bool, StorageFault> {
    let Some(parent) = &row.parent else { return Ok(true) };
    let Some(key) = namespace::access_key(tables, parent)?.filter(AccessKeyRow::is_active) else {
        return Ok(false);
    };
    if row.parent_version.is_some_and(|version| version != key.secret_version) {
        return Ok(false);
    }
    match row.delegation.as_ref().and_then(|delegation| delegation.real_user.as_ref()) {
        None => Ok(key.user == row.account),
        Some(real_user) => {
            let administers = namespace::user(tables, real_user)?.is_some_and(|user| user.is_admin);
            Ok(administers && key.user == *real_user && key.holder.is_none())
        }
    }
}

/// Loads the buckets and their current logging settings. Fails if logging has been disabled for one
/// of them, because its log must no longer be delivered.
fn log_sources(tables: &dyn ReadTables, of: &[BucketId]) -> ApplyResult<Identity, Denied> {
    let mut sources = Vec::with_capacity(of.len());
    for id in of {
        let Some((bucket, logging)) =
            namespace::bucket(tables, *id)?.zip(namespace::bucket_document(tables, *id)?)
        else {
            return Err(Denied::AccessDenied.into());
        };
        sources.push(LogSource::for_bucket(
            tables,
            &bucket,
            &logging,
            access_logs::log_target_id(tables, bucket.id)?,
        )?);
    }
    Ok(Identity::LogDelivery(sources))
}
