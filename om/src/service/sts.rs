//! STS calls: temporary credentials, and the identity behind a credential.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use om_access::{Denied, Identity, Sts, authorize_assume_role};
use om_api as api;
use om_core::OpenCredential;
use om_core::iam::{self, Kind as Named, Query, account_by_id, arn, split_arn};
use om_core::rows::{
    AccessKeyId, CredentialHolder, CredentialRow, Delegation, Principal, RoleRow, TokenDigest,
    UserId, UserRow,
};
use om_policy::{Policy, PolicyKind};
use rpc::{CallContext, CallError};
use sha2::{Digest, Sha256};
use tables::ReadTables;
use types::{IamErrorCode, IamValue, LogIndex, Millis};
use zeroize::Zeroizing;

use super::OmService;
use super::calls::{ReadError, call_error, denied, properties};
use super::iam::{Rejected, check_parameters, new_id, refuse};
use crate::secrets::new_secret;

const MIN_SECONDS: u32 = 900;
/// Maximum duration of a session that was opened with the credentials of another session (role
/// chaining).
const MAX_CHAINED_SECONDS: u32 = 3_600;
const MAX_TOKEN_SECONDS: u32 = 129_600;
const MAX_SESSION_POLICIES: usize = 10;
const MAX_POLICY_TEXT: usize = 2_048;

/// Parameters of a new session.
pub(super) struct Session {
    pub(super) account: UserRow,
    pub(super) holder: CredentialHolder,
    pub(super) lifetime: Millis,
    pub(super) policies: Vec<String>,
    pub(super) tags: Vec<(String, String)>,
    pub(super) claims: Vec<(String, Vec<String>)>,
    pub(super) provider: Option<String>,
    /// Access key that signed the request for the session, and the version of its secret. `None` if
    /// the session can outlive that key.
    pub(super) parent: Option<(AccessKeyId, u64)>,
    /// Set if the session is a delegation token.
    pub(super) delegated: Option<Delegated>,
    /// Extra response fields, returned alongside the credential.
    pub(super) response_fields: IamValue,
}

/// Additional properties of a delegation token.
pub(super) struct Delegated {
    pub(super) renewer: Option<Principal>,
    pub(super) real_user: Option<UserId>,
    /// Maximum total lifetime of the token, including renewals.
    pub(super) lifetime: Millis,
}

pub(super) fn token_digest(token: &str) -> TokenDigest {
    TokenDigest(Sha256::digest(token.as_bytes()).into())
}

impl OmService {
    pub(super) async fn sts_call(
        &self,
        cx: CallContext,
        request: api::IamCall,
    ) -> Result<IamValue, CallError<Rejected>> {
        check_parameters(&request.parameters).map_err(call_error)?;
        let session = match request.action.as_str() {
            "GetCallerIdentity" => {
                return self
                    .log
                    .read(cx.deadline, |tables| self.caller_identity(tables, &request.by))
                    .await;
            }
            "AssumeRole" => {
                self.log.read(cx.deadline, |tables| self.assumed(tables, &request)).await?
            }
            "GetSessionToken" => {
                self.log.read(cx.deadline, |tables| self.session_token(tables, &request)).await?
            }
            "AssumeRoleWithWebIdentity" => self.assumed_with_web_identity(&cx, &request).await?,
            other => {
                return Err(call_error(refuse(
                    IamErrorCode::InvalidAction,
                    format!("{other} is not supported"),
                )));
            }
        };
        self.open_credential(&cx, session).await
    }

    fn caller_identity(
        &self,
        tables: &dyn ReadTables,
        by: &api::Requester,
    ) -> Result<IamValue, ReadError<Rejected>> {
        match self.identity::<Rejected>(tables, by)? {
            Identity::User(account) => Ok(IamValue::field("UserId", account.account_id())
                .with("Account", account.account_id())
                .with("Arn", format!("arn:aws:iam::{}:root", account.account_id()))),
            Identity::Member(member) => Ok(IamValue::field("UserId", member.unique_id())
                .with("Account", member.account.account_id())
                .with("Arn", member.arn())),
            Identity::Anonymous | Identity::System | Identity::LogDelivery(_) => {
                Err(denied(Denied::AccessDenied))
            }
        }
    }

    pub(super) async fn open_credential(
        &self,
        cx: &CallContext,
        session: Session,
    ) -> Result<IamValue, CallError<Rejected>> {
        self.ensure_seal_check(cx).await?;
        let access_key = AccessKeyId(new_id(&*self.entropy, "ASIA"));
        let secret = new_secret(&*self.entropy);
        let pair = self.sealed(access_key, &secret).map_err(super::identities::sealing_failed)?;
        let mut random = Zeroizing::new([0; 96]);
        self.entropy.fill(&mut random[..]);
        let token = STANDARD.encode(&random[..]);
        let now = self.clock.now();
        let expires = now + session.lifetime;
        let delegation = session.delegated.map(|delegated| Delegation {
            // The command replaces this with its own log index.
            sequence: LogIndex(0),
            renewer: delegated.renewer,
            real_user: delegated.real_user,
            ends: now + delegated.lifetime,
        });
        let (parent, parent_version) = session.parent.unzip();
        let row = CredentialRow {
            account: session.account.id,
            holder: session.holder,
            sealed: pair.sealed,
            secret_version: pair.secret_version,
            token: token_digest(&token),
            created: now,
            expires,
            policies: session.policies,
            tags: session.tags,
            claims: session.claims,
            provider: session.provider,
            parent,
            delegation,
            parent_version,
        };
        // Propose without the request's id. The session token is not stored, so a retry must create
        // a new session.
        let command = OpenCredential { access_key: pair.access_key, row };
        let opened = self.log.propose(None, command, cx.deadline).await;
        let access_key = opened.map_err(|error| error.map_rejection(Rejected::Error))?;
        let credentials = IamValue::field("AccessKeyId", access_key.0)
            .with("SecretAccessKey", IamValue::Secret(secret.to_string()))
            .with("SessionToken", IamValue::Secret(token))
            .with("Expiration", iam::date(expires));
        let mut answer = IamValue::field("Credentials", credentials);
        if let IamValue::Fields(response_fields) = session.response_fields {
            for (name, value) in response_fields {
                answer = answer.with(&name, value);
            }
        }
        Ok(answer)
    }

    fn session_token(
        &self,
        tables: &dyn ReadTables,
        request: &api::IamCall,
    ) -> Result<Session, ReadError<Rejected>> {
        let identity = self.identity::<Rejected>(tables, &request.by)?;
        let query = Query(&request.parameters);
        if matches!(&identity, Identity::Member(member) if member.is_temporary()) {
            return Err(refuse(
                IamErrorCode::AccessDenied,
                "Cannot call GetSessionToken with session credentials",
            ));
        }
        let (account, holder) =
            holder_of(tables, &identity)?.ok_or_else(|| denied(Denied::AccessDenied))?;
        refuse_device(query)?;
        // Root user sessions are shorter, as in AWS.
        let (usual, longest) = match holder {
            CredentialHolder::Root => (3_600, 3_600),
            CredentialHolder::User { .. } | CredentialHolder::Role { .. } => {
                (43_200, MAX_TOKEN_SECONDS)
            }
        };
        let seconds = duration(query, usual, longest)?;
        Ok(Session {
            account,
            holder,
            lifetime: in_seconds(seconds),
            policies: Vec::new(),
            tags: Vec::new(),
            claims: Vec::new(),
            provider: None,
            parent: signing_key_of(&request.by),
            delegated: None,
            response_fields: IamValue::empty(),
        })
    }

    fn assumed(
        &self,
        tables: &dyn ReadTables,
        request: &api::IamCall,
    ) -> Result<Session, ReadError<Rejected>> {
        let identity = self.identity::<Rejected>(tables, &request.by)?;
        if matches!(&identity, Identity::Member(member) if member.is_delegated()) {
            return Err(refuse(
                IamErrorCode::AccessDenied,
                "a delegation token cannot assume a role",
            ));
        }
        let asked = RoleRequest::read(tables, Query(&request.parameters))?;
        let properties = properties(&request.by, self.clock.now());
        let allowed = authorize_assume_role(
            &asked.role,
            &asked.account,
            &asked.arn,
            Sts::Assume(&identity),
            &asked.tags,
            &asked.more,
            &properties,
        );
        allowed.map_err(|why| {
            self.refused(&request.by, &identity, || {
                format!(
                    "sts:AssumeRole on {}: not allowed by the role's trust policy or the caller's \
                     own policies",
                    asked.arn
                )
            });
            denied(why)
        })?;
        let query = Query(&request.parameters);
        refuse_device(query)?;
        let is_chained = matches!(&identity, Identity::Member(member) if member.is_temporary());
        asked.session(tables, query, is_chained, Vec::new(), None)
    }
}

/// Role that a caller wants to assume.
pub(super) struct RoleRequest {
    pub(super) account: UserRow,
    pub(super) role: RoleRow,
    pub(super) arn: String,
    name: String,
    pub(super) tags: Vec<(String, String)>,
    /// Additional condition keys from the call itself.
    pub(super) more: Vec<(String, Vec<String>)>,
}

impl RoleRequest {
    pub(super) fn read(
        tables: &dyn ReadTables,
        query: Query<'_>,
    ) -> Result<Self, ReadError<Rejected>> {
        let invalid = |error| ReadError::Rejected(Rejected::Error(error));
        let named = query.required("RoleArn").map_err(invalid)?;
        let name = query.required("RoleSessionName").map_err(invalid)?;
        let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"_+=,.@-".contains(&byte);
        if !(2..=64).contains(&name.len()) || !name.bytes().all(is_legal) {
            return Err(refuse(
                IamErrorCode::ValidationError,
                "RoleSessionName: must be 2 to 64 letters, digits or any of _+=,.@-",
            ));
        }
        // For a missing role, return the same error as for a role that the caller may not assume.
        let Some((of, path, role_name)) = split_arn(named, Named::Role) else {
            return Err(refuse(IamErrorCode::ValidationError, format!("{named} is invalid")));
        };
        let Some(account) = account_by_id(tables, of)? else {
            return Err(denied(Denied::AccessDenied));
        };
        let role = iam::role(tables, &account.id, role_name)?.filter(|role| role.path == path);
        let Some(role) = role else { return Err(denied(Denied::AccessDenied)) };
        let tags = query.tags().map_err(invalid)?;
        let foreign = [
            ("sts:ExternalId", "ExternalId"),
            ("sts:RoleSessionName", "RoleSessionName"),
            ("sts:SourceIdentity", "SourceIdentity"),
        ];
        let more = foreign
            .into_iter()
            .filter_map(|(key, field)| Some((key.to_owned(), vec![query.text(field)?.to_owned()])));
        let arn = arn(&account, Named::Role, &role.path, &role.name);
        Ok(Self { name: name.to_owned(), tags, more: more.collect(), arn, role, account })
    }

    /// Creates the session. The caller must first check that the requester may assume the role,
    /// because errors about policies reveal which policies exist.
    pub(super) fn session(
        self,
        tables: &dyn ReadTables,
        query: Query<'_>,
        is_chained: bool,
        claims: Vec<(String, Vec<String>)>,
        provider: Option<String>,
    ) -> Result<Session, ReadError<Rejected>> {
        let longest = if is_chained {
            MAX_CHAINED_SECONDS.min(self.role.max_session)
        } else {
            self.role.max_session
        };
        let seconds = duration(query, longest.min(3_600), longest)?;
        let account_id = self.account.account_id();
        let session_arn =
            format!("arn:aws:sts::{account_id}:assumed-role/{}/{}", self.role.name, self.name);
        let user = IamValue::field("AssumedRoleId", format!("{}:{}", self.role.id.0, self.name))
            .with("Arn", session_arn);
        let policies = session_policies(tables, &self.account, query)?;
        let room: usize = policies.iter().map(String::len).sum();
        let response_fields = IamValue::field("AssumedRoleUser", user)
            .with("PackedPolicySize", (room * 100).div_ceil(MAX_POLICY_TEXT * 2));
        let holder =
            CredentialHolder::Role { name: self.role.name, id: self.role.id, session: self.name };
        let (account, tags) = (self.account, self.tags);
        let lifetime = in_seconds(seconds);
        Ok(Session {
            account,
            holder,
            lifetime,
            policies,
            tags,
            claims,
            provider,
            parent: None,
            delegated: None,
            response_fields,
        })
    }
}

/// Returns the account and the holder to record in a credential for this identity; `None` if the
/// identity belongs to no account.
pub(super) fn holder_of(
    tables: &dyn ReadTables,
    identity: &Identity,
) -> Result<Option<(UserRow, CredentialHolder)>, ReadError<Rejected>> {
    Ok(match identity {
        Identity::User(account) => Some((account.clone(), CredentialHolder::Root)),
        Identity::Member(member) => {
            let user = member
                .user_name()
                .map(|name| iam::user(tables, &member.account.id, name))
                .transpose()?
                .flatten();
            let holder = match user {
                Some(row) => Some(CredentialHolder::User { name: row.name, id: row.id }),
                None => member.is_root().then_some(CredentialHolder::Root),
            };
            holder.map(|holder| (member.account.clone(), holder))
        }
        Identity::Anonymous | Identity::System | Identity::LogDelivery(_) => None,
    })
}

/// Returns the key that signed the request. A credential records this key as its parent if revoking
/// the key must also invalidate the credential.
pub(super) fn signing_key_of(by: &api::Requester) -> Option<(AccessKeyId, u64)> {
    match by {
        api::Requester::Signed { access_key, secret_version, .. } => {
            Some((access_key.clone(), *secret_version))
        }
        api::Requester::Anonymous { .. }
        | api::Requester::System
        | api::Requester::LogDelivery { .. } => None,
    }
}

/// Rejects requests that include MFA parameters. MFA is not supported, and silently ignoring the
/// code would suggest that it had been verified.
fn refuse_device(query: Query<'_>) -> Result<(), ReadError<Rejected>> {
    let names_device =
        ["SerialNumber", "TokenCode"].iter().any(|name| query.unless_empty(name) != Ok(None));
    if !names_device {
        return Ok(());
    }
    let why = "MultiFactorAuthentication failed, unable to validate MFA code. \
               Please verify your MFA serial number is valid and associated with this user.";
    Err(refuse(IamErrorCode::AccessDenied, why))
}

fn in_seconds(seconds: u32) -> Millis {
    Millis(u64::from(seconds) * 1000)
}

fn duration(query: Query<'_>, usual: u32, longest: u32) -> Result<u32, ReadError<Rejected>> {
    let seconds = query
        .number("DurationSeconds")
        .map_err(|error| ReadError::Rejected(Rejected::Error(error)))?
        .unwrap_or(usual);
    if (MIN_SECONDS..=longest).contains(&seconds) {
        Ok(seconds)
    } else {
        let rule = format!("DurationSeconds: must be {MIN_SECONDS} to {longest}");
        Err(refuse(IamErrorCode::ValidationError, rule))
    }
}

fn session_policies(
    tables: &dyn ReadTables,
    account: &UserRow,
    query: Query<'_>,
) -> Result<Vec<String>, ReadError<Rejected>> {
    let invalid = |error| ReadError::Rejected(Rejected::Error(error));
    let mut policies = Vec::new();
    if let Some(text) = query.unless_empty("Policy").map_err(invalid)? {
        if text.len() > MAX_POLICY_TEXT {
            return Err(refuse(
                IamErrorCode::PackedPolicyTooLarge,
                format!("Policy: must be at most {MAX_POLICY_TEXT} bytes"),
            ));
        }
        Policy::parse(text, PolicyKind::Identity)
            .map_err(|why| refuse(IamErrorCode::MalformedPolicyDocument, why.to_string()))?;
        policies.push(text.to_owned());
    }
    let named = query
        .members("PolicyArns")
        .map(|number| query.required(&format!("PolicyArns.member.{number}.arn")));
    let arns: Vec<&str> = named.collect::<Result<_, _>>().map_err(invalid)?;
    if arns.len() > MAX_SESSION_POLICIES {
        return Err(refuse(
            IamErrorCode::ValidationError,
            format!("PolicyArns: at most {MAX_SESSION_POLICIES} are allowed"),
        ));
    }
    if arns.is_empty() {
        return Ok(policies);
    }
    // All session policies act together as one policy: an action is allowed if any of them allows
    // it and none denies it.
    let mut texts = policies;
    for arn in arns {
        match iam::managed_text(tables, account, arn)? {
            Some(text) => texts.push(text),
            None => {
                return Err(refuse(
                    IamErrorCode::NoSuchEntity,
                    format!("Policy {arn} does not exist."),
                ));
            }
        }
    }
    Ok(texts)
}

impl OmService {
    pub(super) async fn assumed_with_web_identity(
        &self,
        cx: &CallContext,
        request: &api::IamCall,
    ) -> Result<Session, CallError<Rejected>> {
        let query = Query(&request.parameters);
        let failed = |error| CallError::Rejected(Rejected::Error(error));
        let token = query.required("WebIdentityToken").map_err(failed)?;
        let who = self.oidc.verify(token).await.map_err(failed)?;
        let tags = who.tags();
        iam::check_session_tags(&tags).map_err(failed)?;
        self.log
            .read(cx.deadline, |tables| {
                let asked = RoleRequest::read(tables, query)?;
                let provider = iam::provider(tables, &asked.account.id, &who.issuer)?;
                let unknown = || {
                    refuse(
                        IamErrorCode::InvalidIdentityToken,
                        "the token's issuer is not a registered provider in the role's account",
                    )
                };
                let provider = provider.ok_or_else(unknown)?;
                if !who.audiences.iter().any(|audience| provider.clients.contains(audience)) {
                    return Err(refuse(
                        IamErrorCode::InvalidIdentityToken,
                        "Incorrect token audience",
                    ));
                }
                let arn = arn(&asked.account, Named::OidcProvider, "/", &provider.url);
                let claims = who.condition_keys();
                let how = Sts::WebIdentity { provider: &arn, claims: &claims };
                let properties = properties(&request.by, self.clock.now());
                authorize_assume_role(
                    &asked.role,
                    &asked.account,
                    &asked.arn,
                    how,
                    &tags,
                    &asked.more,
                    &properties,
                )
                .map_err(denied)?;
                let audience = who.audiences.first().cloned().unwrap_or_default();
                let mut session = asked.session(tables, query, false, claims, Some(arn.clone()))?;
                session.tags = tags;
                session.response_fields = session
                    .response_fields
                    .with("SubjectFromWebIdentityToken", who.subject.as_str())
                    .with("Provider", arn)
                    .with("Audience", audience);
                Ok(session)
            })
            .await
    }
}
