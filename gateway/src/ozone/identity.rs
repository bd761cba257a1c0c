//! Identifies clients, either by a token that is derived from an access key, or by a user name that
//! the configuration allows.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use gateway_core::{S3Error, S3ErrorCode};
use om_api::{
    AccessKeyId, Denied, DisplayUser, Requester, SigningKey, SigningKeyRejected, SigningKeyRequest,
};
use ozone_core::hadoop_rpc::Exception;
use ozone_core::login::{self, Answer, Challenge, LoginError};
use ozone_core::messages::common::OmTokenIdentifier;
use ozone_core::messages::rpc::SaslMessage;
use prost::Message;
use rpc::{CallContext, CallError};

use super::FrontEnd;
use crate::audit::AuditRecord;
use crate::authenticator::check_token;
use crate::context::CallIds;
use crate::memory::MemoryUser;

/// Maximum number of cached login keys.
pub(super) const MAX_LOGIN_KEYS: usize = 4096;
/// Time after which a login uses the cached key if the OM does not respond.
const KNOWN_KEY_AFTER: Duration = Duration::from_secs(3);

/// An identified client and the addresses of its connection.
#[derive(Debug, Clone)]
pub(super) struct Caller {
    pub(super) by: Requester,
    pub(super) access_key: AccessKeyId,
    pub(super) user: DisplayUser,
    pub(super) remote: SocketAddr,
    /// The local address that the client connected to.
    pub(super) local: SocketAddr,
    /// Id of the client's process, which is the same on all of its connections. Empty outside of a
    /// call.
    pub(super) client: Bytes,
}

impl Caller {
    pub(super) fn at(self, remote: SocketAddr, local: SocketAddr) -> Self {
        Self { remote, local, ..self }
    }

    pub(super) fn memory_user(&self) -> MemoryUser {
        MemoryUser::client(Some(self.user.id.clone()), Some(self.remote.ip()))
    }
}

/// Reason for refusing a connection.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refused {
    #[error("this port serves only the OM protocol")]
    Protocol,
    #[error("invalid login: {0}")]
    Login(#[from] LoginError),
    #[error("the token is not valid here: no such access key, or its secret has changed")]
    Token { access_key: String },
    #[error(
        "the user {user} has no token. Set HADOOP_TOKEN_FILE_LOCATION to a file from `trioxide \
         admin ozone-token`, or add the user to the server's setting ozone.simple_users"
    )]
    NoToken { user: String },
    #[error("token verification is temporarily unavailable: {0}")]
    Unavailable(String),
}

impl Refused {
    pub(super) fn exception(&self) -> Exception {
        match self {
            Self::Protocol => Exception::NoSuchProtocol,
            Self::Login(_) | Self::NoToken { .. } => Exception::AccessControl,
            Self::Token { .. } => Exception::InvalidToken,
            // This exception makes the client fail over to another gateway.
            Self::Unavailable(_) => Exception::Other,
        }
    }
}

impl FrontEnd {
    /// Checks a client's response to the login challenge. Also returns the message that completes
    /// the login.
    pub(super) async fn log_in(
        &self,
        answer: &Answer,
        challenge: &Challenge,
        remote: SocketAddr,
    ) -> Result<(Caller, SaslMessage), Refused> {
        let identifier = OmTokenIdentifier::decode(answer.identifier.as_slice());
        let identifier = identifier.map_err(|_| LoginError::Unexpected("username"))?;
        let access_key = identifier.access_key.as_deref().unwrap_or_default();
        let session = identifier.session_token.as_deref();
        let wrong = || Refused::Token { access_key: access_key.to_owned() };
        let Some(key) = self.login_key(access_key).await? else {
            self.delay(remote.ip(), access_key).await;
            return Err(wrong());
        };
        let is_session = check_token(key.token.as_ref(), session).is_ok();
        match answer.verify(challenge, &key.key).filter(|_| is_session) {
            Some(end) => {
                self.shared.authenticator.take_turn(Some(remote.ip()), access_key, None).await;
                Ok((caller(access_key, key), end))
            }
            None => {
                self.delay(remote.ip(), access_key).await;
                Err(wrong())
            }
        }
    }

    /// Identifies a client that connects without a token. The configuration must explicitly allow
    /// its user name.
    pub(super) async fn claimed(&self, user: &str) -> Result<Caller, Refused> {
        let users = &self.config.simple_users;
        let access_key = users
            .get(user)
            .or_else(|| users.get("*"))
            .ok_or_else(|| Refused::NoToken { user: user.to_owned() })?;
        let key = self.login_key(&access_key.0).await?;
        key.map(|key| caller(&access_key.0, key))
            .ok_or_else(|| Refused::Token { access_key: access_key.0.clone() })
    }

    /// Returns the key that serves as the password for an access key's token. It is derived like a
    /// signing key, but for a scope that no S3 request uses.
    pub(super) async fn login_key(&self, access_key: &str) -> Result<Option<SigningKey>, Refused> {
        let ids = CallIds::new(self.shared.entropy.u128());
        let known = self.login_keys.get(access_key);
        let timeout = self.shared.config.om_timeout;
        let timeout = if known.is_some() { timeout.min(KNOWN_KEY_AFTER) } else { timeout };
        let cx = CallContext::local(ids.next(), timeout);
        let request = SigningKeyRequest {
            access_key: AccessKeyId(access_key.to_owned()),
            date: login::SCOPE_DATE.into(),
            region: login::SCOPE_REGION.into(),
            service: login::SCOPE_SERVICE.into(),
        };
        match self.shared.om.signing_key(cx, request).await {
            Ok(key) => {
                self.login_keys.insert(access_key.to_owned(), key.clone());
                Ok(Some(key))
            }
            Err(CallError::Rejected(SigningKeyRejected::NoSuchAccessKey)) => {
                self.login_keys.remove(access_key);
                Ok(None)
            }
            // A client must be able to come back for its open files while the OM is unavailable.
            // An outdated key grants nothing, because the OM checks its version in each command.
            Err(error) => known.map(Some).ok_or_else(|| Refused::Unavailable(error.to_string())),
        }
    }

    /// Throttles password guessing in the same way as signature guessing.
    async fn delay(&self, from: IpAddr, access_key: &str) {
        let error = S3Error::new(S3ErrorCode::SignatureDoesNotMatch)
            .field("AWSAccessKeyId", access_key.to_owned());
        self.shared.authenticator.take_turn(Some(from), access_key, Some(&error)).await;
        self.shared.authenticator.delay_refusal(Some(from), &error).await;
    }

    pub(super) async fn audit_refused_login(&self, remote: SocketAddr, refused: &Refused) {
        let claimed = match refused {
            Refused::Token { access_key } => Some(access_key.clone()),
            _ => None,
        };
        let ids = CallIds::new(self.shared.entropy.u128());
        let record = AuditRecord {
            time: self.shared.clock.now(),
            request_id: ids.request().to_string(),
            remote: remote.to_string().into(),
            claimed_access_key: claimed,
            method: "RPC".into(),
            operation: Some("ozone:Login".into()),
            status: 403,
            error: Some("AccessDenied"),
            ..AuditRecord::default()
        };
        self.shared.audit.record(record.to_line());
    }
}

fn caller(access_key: &str, key: SigningKey) -> Caller {
    let access_key = AccessKeyId(access_key.to_owned());
    let unknown = SocketAddr::from(([0, 0, 0, 0], 0));
    Caller {
        by: Requester::signed(access_key.clone(), key.secret_version),
        access_key,
        user: key.user,
        remote: unknown,
        local: unknown,
        client: Bytes::new(),
    }
}

/// Returns whether the client must log in again, because the OM no longer accepts the secret that
/// it used.
pub(super) fn must_log_in_again(why: Denied) -> bool {
    matches!(why, Denied::NoSuchAccessKey | Denied::StaleCredential | Denied::ExpiredToken)
}
