//! Authenticates requests: verifies their signatures with signing keys that the OM derives from the
//! secrets.
//!
//! A signing key is valid for one day, and the gateway caches it. Every later call to the OM
//! carries the version of the secret, and the OM rejects old versions, so a stale cached key gives
//! no access. The gateway never sees the secrets themselves. Signature Version 2 signs with the
//! secret directly, so the OM verifies these signatures.

use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use gateway_core::auth::{
    self, AcceptedSignatures, AuthRequest, AuthSource, PayloadMode, Scope, SignedV2, SigningKey,
    Verified,
};
use gateway_core::dates::format_scope_date;
use gateway_core::form::{Form, FormSignature};
use gateway_core::iam::Service;
use gateway_core::region::Region;
use gateway_core::{RequestHead, S3Error, S3ErrorCode};
use http::{HeaderMap, Method, Uri};
use om_api::{
    AccessKeyId, DisplayUser, Explanation, Om, Requester, Shared, SignatureV2, SignatureV2Rejected,
    SignerV2, SigningKeyRejected, SigningKeyRequest, UserId,
};
use quick_cache::Equivalent;
use quick_cache::sync::Cache;
use rpc::{CallContext, CallError};
use runtime::{Clock, RecentRequests};
use subtle::ConstantTimeEq;
use types::{Millis, RequestId, SteadyTime, VolumeName};

use crate::audit::shortened;
use crate::config::Config;
use crate::rejections::call_failed;
use crate::signed_host;
use crate::wrong_signatures::WrongSignatures;

/// Maximum number of cached signing keys, far more than the active users of one gateway. They take
/// a few MiB.
const MAX_CACHED_KEYS: usize = 10_000;
/// Minimum age of a cached key before the gateway fetches it again. If a signature does not match
/// the cached key, the gateway tries a fresh one, because the secret may have changed. This limit
/// keeps bad signatures from overloading the OM.
const REFRESH_EVERY: Millis = Millis(1000);

/// Regions that IAM and STS requests may sign for in addition to the configured one. All others are
/// rejected, because each region needs its own signing keys, and made-up regions would fill the
/// cache.
const REGIONS_OF_IAM: [&str; 3] = ["", "us-east-1", "aws-global"];
/// Number of recent signature mismatches to keep for [`Authenticator::explain`]. Each takes up to
/// 16 KiB, the maximum length of a field in an error.
const MAX_MISMATCHES: usize = 256;
/// XML element name and human-readable label used to report a signed string in error responses.
const CANONICAL_REQUEST: (&str, &str) = ("CanonicalRequest", "canonical request");
const STRING_TO_SIGN: (&str, &str) = ("StringToSign", "string to sign");

/// Result of authentication: who made the request.
#[derive(Debug, Clone)]
pub(crate) struct Authentication {
    pub(crate) by: Requester,
    pub(crate) user: Option<Shared<DisplayUser>>,
    pub(crate) payload: PayloadMode,
    /// Data for verifying the signatures of a body's chunks. `None` for unsigned requests, and for
    /// Signature Version 2, which does not sign chunks.
    pub(crate) verified: Option<Verified>,
    /// Default volume for unqualified bucket names. `None` means `s3v`.
    pub(crate) home: Option<VolumeName>,
}

impl Authentication {
    /// Returns the authentication result for an unsigned request.
    pub(crate) fn anonymous_requester() -> Self {
        Self {
            by: Requester::anonymous(),
            user: None,
            payload: PayloadMode::Unsigned,
            verified: None,
            home: None,
        }
    }

    pub(crate) fn is_anonymous(&self) -> bool {
        matches!(self.by, Requester::Anonymous { .. })
    }
}

/// Signer of a request on a non-S3 listener.
#[derive(Debug, Clone)]
pub struct Signer {
    pub by: Requester,
    pub user: UserId,
}

#[derive(Clone)]
struct CachedKey {
    key: SigningKey,
    secret_version: u64,
    user: Shared<DisplayUser>,
    /// SHA-256 of the session token that requests must include. `None` for permanent credentials.
    token: Option<[u8; 32]>,
    home: Option<VolumeName>,
    fetched: SteadyTime,
}

/// Borrowed form of a key in [`Authenticator::cached`]. Both forms have the same hash.
#[derive(Hash)]
struct CacheKey<'a>(&'a str, &'a Scope);

impl Equivalent<(String, Scope)> for CacheKey<'_> {
    fn equivalent(&self, (access_key, scope): &(String, Scope)) -> bool {
        self.0 == access_key && self.1 == scope
    }
}

/// Signer of a request that uses Signature Version 2, as verified by the OM.
struct V2Signer {
    by: Requester,
    user: Shared<DisplayUser>,
    home: Option<VolumeName>,
}

/// Identifies the signing key for an access key and a scope.
#[derive(Clone, Copy)]
struct SigningKeyQuery<'a> {
    access_key: &'a str,
    scope: &'a Scope,
    token: Option<&'a str>,
    request: RequestId,
}

/// Verifies signatures for all listeners of a process.
pub struct Authenticator {
    region: Region,
    /// Signature versions that the S3 listener accepts. Other listeners accept only Version 4.
    accepted: AcceptedSignatures,
    /// Domains of the S3 endpoint.
    domains: Vec<String>,
    om: Arc<dyn Om>,
    om_timeout: Duration,
    clock: Arc<dyn Clock>,
    /// Cached signing keys, by access key and scope.
    cached: Cache<(String, Scope), CachedKey>,
    mismatches: RecentRequests<Explanation>,
    wrong: WrongSignatures,
}

impl std::fmt::Debug for Authenticator {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Authenticator for {:?}", self.region)
    }
}

/// Returns whether the body matches the signed hash. Returns `false` if the request was signed
/// without a hash.
pub fn is_body_of(headers: &HeaderMap, body: &[u8]) -> bool {
    let hash = hex::encode(digest(&SHA256, body));
    headers
        .get("x-amz-content-sha256")
        .is_some_and(|signed| signed.as_bytes().ct_eq(hash.as_bytes()).into())
}

/// Returns the access key claimed by a rejected request, if it could be parsed. The client has not
/// proved that it knows the secret.
pub fn claimed_access_key(refused: &S3Error) -> Option<String> {
    /// Maximum length of the returned string. Real access keys are shorter.
    const MAX_BYTES: usize = 128;
    let (_, access_key) = refused.fields().iter().find(|(name, _)| *name == "AWSAccessKeyId")?;
    Some(shortened(access_key, MAX_BYTES).to_owned())
}

impl Authenticator {
    pub(crate) fn new(config: &Config, om: Arc<dyn Om>, clock: Arc<dyn Clock>) -> Self {
        let (region, accepted, om_timeout) =
            (config.region.clone(), config.accepted, config.om_timeout);
        Self {
            region,
            accepted,
            domains: config.domains.clone(),
            om,
            om_timeout,
            clock,
            cached: Cache::new(MAX_CACHED_KEYS),
            mismatches: RecentRequests::new(MAX_MISMATCHES),
            wrong: WrongSignatures::default(),
        }
    }

    /// Delays the response to a bad signature if this address has sent too many.
    pub async fn delay_refusal(&self, from: Option<IpAddr>, error: &S3Error) {
        self.wrong.delay(from, error).await;
    }

    /// Rate-limits guessing by delaying the result of a signature check. `error` is `None` for a
    /// valid signature.
    pub(crate) async fn take_turn(
        &self,
        from: Option<IpAddr>,
        access_key: &str,
        error: Option<&S3Error>,
    ) {
        self.wrong.take_turn(from, access_key, error, self.clock.steady()).await;
    }

    /// Returns the signer of a request on a non-S3 listener. Accepts only requests that are signed
    /// in the `Authorization` header. The path is not parsed for a bucket. This method does not
    /// verify the body: a caller that reads the body must verify it with [`is_body_of`].
    pub async fn signer(
        &self,
        method: &Method,
        uri: &Uri,
        headers: &HeaderMap,
        from: Option<IpAddr>,
        request: RequestId,
    ) -> Result<Signer, S3Error> {
        let head = RequestHead::without_address(method.clone(), uri, headers.clone())?;
        let parsed = auth::parse(&head, AcceptedSignatures::V4)?;
        let by_url =
            matches!(&parsed, AuthRequest::Signed(signed) if signed.source != AuthSource::Header);
        let found = self.check_in_turn(&head, parsed, from, request).await?;
        // Reject presigned URLs. They get forwarded, logged and stored, so the client that sends
        // one is not necessarily the signer.
        match (found.by, found.user) {
            (by @ Requester::Signed { .. }, Some(user)) if !by_url => {
                Ok(Signer { by, user: user.id.clone() })
            }
            _ => Err(S3ErrorCode::AccessDenied.into()),
        }
    }

    /// Authenticates an IAM or STS call. Also returns which of the two services the signature is
    /// for, or `None` if the call is unsigned.
    pub(crate) async fn authenticate_iam(
        &self,
        head: &RequestHead,
        from: Option<IpAddr>,
        request: RequestId,
    ) -> Result<(Authentication, Option<Service>), S3Error> {
        let parsed = auth::parse(head, AcceptedSignatures::Iam)?;
        let service = match &parsed {
            AuthRequest::Signed(signed) if signed.source != AuthSource::Header => {
                return Err(S3ErrorCode::AccessDenied.into());
            }
            AuthRequest::Signed(signed) => Service::parse(&signed.scope.service),
            AuthRequest::Anonymous(_) | AuthRequest::SignedV2(_) => None,
        };
        Ok((self.check_in_turn(head, parsed, from, request).await?, service))
    }

    pub(crate) async fn authenticate(
        &self,
        head: &RequestHead,
        from: Option<IpAddr>,
        request: RequestId,
    ) -> Result<Authentication, S3Error> {
        self.check_in_turn(head, auth::parse(head, self.accepted)?, from, request).await
    }

    async fn check_in_turn(
        &self,
        head: &RequestHead,
        parsed: AuthRequest,
        from: Option<IpAddr>,
        request: RequestId,
    ) -> Result<Authentication, S3Error> {
        let checked = self.check_signature(head, &parsed, request).await;
        if let Some(access_key) = access_key_of(&parsed) {
            self.take_turn(from, access_key, checked.as_ref().err()).await;
        }
        checked
    }

    async fn check_signature(
        &self,
        head: &RequestHead,
        parsed: &AuthRequest,
        request: RequestId,
    ) -> Result<Authentication, S3Error> {
        let signed = match parsed {
            &AuthRequest::Anonymous(payload) => {
                return Ok(Authentication { payload, ..Authentication::anonymous_requester() });
            }
            AuthRequest::SignedV2(signed) => {
                return self.check_signature_v2(head, signed, request).await;
            }
            AuthRequest::Signed(signed) => signed,
        };
        let now = self.clock.now();
        // IAM and STS clients send no region, or the region where AWS hosts these services.
        let is_s3 = signed.scope.service == auth::SERVICE;
        let named = signed.scope.region.as_str();
        let region = if !is_s3 && REGIONS_OF_IAM.contains(&named) {
            Some(named)
        } else {
            self.region.required()
        };
        let checked = signed.check(head, now, region);
        checked.inspect_err(|error| self.note_mismatch(error, CANONICAL_REQUEST, request))?;
        let token = signed.session_token.as_deref();
        let asked = SigningKeyQuery {
            access_key: &signed.access_key,
            scope: &signed.scope,
            token,
            request,
        };
        let signed_host = OnceLock::new();
        let verify = |key: &SigningKey| {
            signed.verify(head, key).inspect_err(|_| {
                let is_right = |head: &RequestHead| signed.verify(head, key).is_ok();
                if let Some(host) = signed_host::find(head, &self.domains, is_right) {
                    let _ = signed_host.set(host);
                }
            })
        };
        let (key, verified) = self.verify(asked, verify).await.inspect_err(|error| {
            let cause = signed_host.get().map(|host| {
                format!(
                    "The signature is correct for the host {host}, so a proxy between the client \
                     and the gateway has changed the Host header. Configure the proxy to preserve \
                     the original header."
                )
            });
            self.note_mismatch_with_cause(error, CANONICAL_REQUEST, request, cause);
        })?;
        let access_key = AccessKeyId(signed.access_key.clone());
        Ok(Authentication {
            by: Requester::signed(access_key, key.secret_version),
            user: Some(key.user),
            payload: signed.payload,
            verified: Some(verified),
            home: key.home,
        })
    }

    /// After a signature mismatch, saves the gateway's canonical request or string to sign, so that
    /// an administrator can compare it with the client's. The comparison shows whether a proxy
    /// changed the host, the port or the path. The string is taken from the error response, which
    /// omits everything that only the signer may see.
    fn note_mismatch(&self, error: &S3Error, text: (&str, &str), request: RequestId) {
        self.note_mismatch_with_cause(error, text, request, None);
    }

    /// Like [`Self::note_mismatch`], but also stores the cause of the mismatch. `None` means that
    /// the cause is unknown.
    fn note_mismatch_with_cause(
        &self,
        error: &S3Error,
        (shown_by, name): (&str, &str),
        request: RequestId,
        cause: Option<String>,
    ) {
        if error.code() != S3ErrorCode::SignatureDoesNotMatch {
            return;
        }
        let field = |wanted| {
            error.fields().iter().find(|(name, _)| *name == wanted).map(|(_, text)| text.as_str())
        };
        let shown = field(shown_by).unwrap_or("(hidden, because it contains a session token)");
        let cause = cause.unwrap_or_else(|| {
            "Check the client's secret key. If it is correct, a proxy between the client and the \
             gateway has changed the request."
                .to_owned()
        });
        let why = format!(
            "the signature does not match. {cause} This is the {name} as it arrived:\n{shown}"
        );
        let caller = field("AWSAccessKeyId").unwrap_or_default().to_owned();
        self.mismatches.note(
            base_of(request),
            Explanation { at: self.clock.now(), caller, bucket: None, why },
        );
    }

    /// Explains why this gateway recently rejected the signature of a request. Returns `None` if
    /// there is no record of such a rejection.
    pub fn explain(&self, request: RequestId) -> Option<Explanation> {
        self.mismatches.get(base_of(request))
    }

    async fn check_signature_v2(
        &self,
        head: &RequestHead,
        signed: &SignedV2,
        request: RequestId,
    ) -> Result<Authentication, S3Error> {
        signed.check(self.clock.now())?;
        let texts = signed.strings_to_sign(head)?;
        let mismatch = || {
            let error = signed.mismatch(head);
            self.note_mismatch(&error, STRING_TO_SIGN, request);
            error
        };
        let signature = signed.signature.ok_or_else(mismatch)?;
        let token = signed.session_token.as_deref();
        let signer = self.signer_v2(&signed.access_key, texts, &signature, token, request).await?;
        let V2Signer { by, user, home } = signer.ok_or_else(mismatch)?;
        Ok(Authentication { by, user: Some(user), payload: signed.payload, verified: None, home })
    }

    /// Asks the OM who signed one of these strings with Signature Version 2. Returns `None` if the
    /// signature does not match. The result is not cached, so each request calls the OM.
    async fn signer_v2(
        &self,
        access_key: &str,
        texts: Vec<Vec<u8>>,
        signature: &auth::SignatureV2,
        token: Option<&str>,
        request: RequestId,
    ) -> Result<Option<V2Signer>, S3Error> {
        let cx = CallContext::local(request, self.om_timeout);
        let access_key = AccessKeyId(access_key.to_owned());
        let texts = texts.into_iter().map(Into::into).collect();
        let asked =
            SignatureV2 { access_key: access_key.clone(), texts, signature: *signature.as_bytes() };
        match self.om.verify_v2(cx, asked).await {
            Ok(SignerV2 { secret_version, user, token: expected, volume: home }) => {
                check_token(expected.as_ref(), token)?;
                let by = Requester::signed(access_key, secret_version);
                Ok(Some(V2Signer { by, user: user.into(), home }))
            }
            Err(CallError::Rejected(SignatureV2Rejected::Mismatch)) => Ok(None),
            Err(CallError::Rejected(SignatureV2Rejected::NoSuchAccessKey)) => {
                Err(no_such_access_key(&access_key.0))
            }
            Err(failure) => Err(call_failed(&failure)),
        }
    }

    /// Returns the access key that a request claims. `None` means that the request is unsigned, or
    /// that its access key cannot be read.
    pub(crate) fn claimed_key(&self, head: &RequestHead) -> Option<String> {
        access_key_of(&auth::parse(head, self.accepted).ok()?).map(str::to_owned)
    }

    /// Like [`Self::claimed_key`], but for a form upload.
    pub(crate) fn claimed_key_of_form(&self, form: &Form) -> Option<String> {
        match FormSignature::parse(form, self.accepted).ok()? {
            FormSignature::V4(signed) => Some(signed.access_key),
            FormSignature::V2(signed) => Some(signed.access_key),
            FormSignature::Anonymous => None,
        }
    }

    /// Returns the error for a request whose authentication failed. If the client has sent many bad
    /// signatures, the error is delayed.
    ///
    /// `attribute` is called with the home volume of the claimed access key. Without the volume,
    /// the request could end up in the access log of another tenant's bucket with the same name.
    /// The call happens before the delay, because the client may disconnect in the meantime.
    pub(crate) async fn refuse(
        &self,
        error: S3Error,
        claimed_key: Option<String>,
        client: Option<IpAddr>,
        request: RequestId,
        attribute: impl FnOnce(Option<VolumeName>),
    ) -> S3Error {
        if let Some(home) = self.claimed_home(claimed_key, request).await {
            attribute(home);
        }
        self.delay_refusal(client, &error).await;
        error
    }

    /// Returns the home volume of an access key that a request claims, without verifying the
    /// signature. The volume grants no access. It only determines which bucket's access log and
    /// CORS rules apply. The inner `None` means the volume `s3v`. The outer `None` means that the
    /// call to the OM failed.
    pub(crate) async fn claimed_home(
        &self,
        claimed_key: Option<String>,
        request: RequestId,
    ) -> Option<Option<VolumeName>> {
        let Some(access_key) = claimed_key else { return Some(None) };
        let now = self.clock.now();
        // Always use the same scope, so that clients cannot fill the cache with made-up scopes.
        let scope = Scope::s3(format_scope_date(now), self.region.name());
        let cache_key = (access_key.clone(), scope.clone());
        if let Some(cached) = self.cached.get(&cache_key) {
            return Some(cached.home);
        }
        let asked =
            SigningKeyQuery { access_key: &access_key, scope: &scope, token: None, request };
        let Some(fresh) = self.fetch(asked).await.ok()? else { return Some(None) };
        let home = fresh.home.clone();
        self.cached.insert(cache_key, fresh);
        Some(home)
    }

    /// Evicts an access key's cached signing keys after the OM reports that the key or its secret
    /// has changed.
    pub(crate) fn forget(&self, access_key: &AccessKeyId) {
        self.cached.retain(|(key, _), _| *key != access_key.0);
    }

    /// Verifies who signed a form's policy. Does not evaluate the policy itself.
    pub(crate) async fn authenticate_form(
        &self,
        form: &Form,
        from: Option<IpAddr>,
        request: RequestId,
    ) -> Result<Authentication, S3Error> {
        let authorized = self.check_form_signature(form, request).await;
        if let Some(access_key) = self.claimed_key_of_form(form) {
            self.take_turn(from, &access_key, authorized.as_ref().err()).await;
        }
        authorized.inspect_err(|error| self.note_mismatch(error, STRING_TO_SIGN, request))
    }

    async fn check_form_signature(
        &self,
        form: &Form,
        request: RequestId,
    ) -> Result<Authentication, S3Error> {
        let (by, user, home) = match FormSignature::parse(form, self.accepted)? {
            FormSignature::Anonymous => (Requester::anonymous(), None, None),
            FormSignature::V4(signed) => {
                let now = self.clock.now();
                signed.check(now, self.region.required())?;
                let token = signed.session_token.as_deref();
                let asked = SigningKeyQuery {
                    access_key: &signed.access_key,
                    scope: &signed.scope,
                    token,
                    request,
                };
                let (key, ()) = self.verify(asked, |key| signed.verify(key)).await?;
                let access_key = AccessKeyId(signed.access_key.clone());
                (Requester::signed(access_key, key.secret_version), Some(key.user), key.home)
            }
            FormSignature::V2(signed) => {
                let signature = signed.signature.ok_or_else(|| signed.mismatch())?;
                let texts = vec![signed.policy.clone().into_bytes()];
                let token = signed.session_token.as_deref();
                let signer =
                    self.signer_v2(&signed.access_key, texts, &signature, token, request).await?;
                let V2Signer { by, user, home } = signer.ok_or_else(|| signed.mismatch())?;
                (by, Some(user), home)
            }
        };
        Ok(Authentication { by, user, payload: PayloadMode::Unsigned, verified: None, home })
    }

    /// Verifies a signature with the cached signing key for its scope. If that fails, tries again
    /// with a fresh key.
    async fn verify<V>(
        &self,
        asked: SigningKeyQuery<'_>,
        check_signature: impl Fn(&SigningKey) -> Result<V, S3Error>,
    ) -> Result<(CachedKey, V), S3Error> {
        if let Some(cached) = self.cached.get(&CacheKey(asked.access_key, asked.scope)) {
            match check_signature(&cached.key) {
                Ok(verified) => {
                    check_token(cached.token.as_ref(), asked.token)?;
                    return Ok((cached, verified));
                }
                Err(mismatch) if self.clock.steady().since(cached.fetched) < REFRESH_EVERY => {
                    return Err(mismatch);
                }
                Err(_) => {}
            }
        }
        let fresh = match self.fetch(asked).await? {
            Some(fresh) => fresh,
            None => {
                // Do the same work as for an existing key, so that the response time does not
                // reveal whether the access key exists.
                let _ = check_signature(&SigningKey::from_bytes([0; 32]));
                return Err(no_such_access_key(asked.access_key));
            }
        };
        let verified = check_signature(&fresh.key);
        // Do not cache the key if the signature is wrong and the gateway accepts every region.
        // Otherwise, clients could evict other keys by making up regions.
        if verified.is_ok() || self.region.required().is_some() {
            self.cached.insert((asked.access_key.to_owned(), asked.scope.clone()), fresh.clone());
        }
        let verified = verified?;
        check_token(fresh.token.as_ref(), asked.token)?;
        Ok((fresh, verified))
    }

    async fn fetch(&self, asked: SigningKeyQuery<'_>) -> Result<Option<CachedKey>, S3Error> {
        let cx = CallContext::local(asked.request, self.om_timeout);
        let access_key = AccessKeyId(asked.access_key.to_owned());
        let Scope { date, region, service } = asked.scope.clone();
        let question = SigningKeyRequest {
            access_key: access_key.clone(),
            date: date.into(),
            region: region.into(),
            service: service.into(),
        };
        match self.om.signing_key(cx, question).await {
            Ok(om_api::SigningKey { key, secret_version, user, token, volume: home }) => {
                let (key, fetched) = (SigningKey::from_bytes(key), self.clock.steady());
                Ok(Some(CachedKey { key, secret_version, user: user.into(), token, home, fetched }))
            }
            Err(CallError::Rejected(SigningKeyRejected::NoSuchAccessKey)) => {
                self.forget(&access_key);
                Ok(None)
            }
            Err(CallError::NotApplied(why)) => Err(call_failed(&CallError::<()>::NotApplied(why))),
            Err(CallError::Unknown(why)) => Err(call_failed(&CallError::<()>::Unknown(why))),
        }
    }
}

/// Checks the session token. Requests with temporary credentials must include it; all others must
/// not have one.
pub(crate) fn check_token(expected: Option<&[u8; 32]>, sent: Option<&str>) -> Result<(), S3Error> {
    let is_right = match (expected, sent) {
        (None, None) => true,
        (Some(expected), Some(sent)) => {
            digest(&SHA256, sent.as_bytes()).as_ref().ct_eq(expected).into()
        }
        (None, Some(_)) | (Some(_), None) => false,
    };
    if is_right { Ok(()) } else { Err(S3ErrorCode::InvalidToken.into()) }
}

/// Returns the request id that a call id was derived from. The two differ only in the last 24 bits.
fn base_of(request: RequestId) -> RequestId {
    RequestId::from_u128(request.to_u128() & !0xff_ffff)
}

fn no_such_access_key(access_key: &str) -> S3Error {
    S3Error::new(S3ErrorCode::InvalidAccessKeyId).field("AWSAccessKeyId", access_key)
}

fn access_key_of(request: &AuthRequest) -> Option<&str> {
    match request {
        AuthRequest::Signed(signed) => Some(&signed.access_key),
        AuthRequest::SignedV2(signed) => Some(&signed.access_key),
        AuthRequest::Anonymous(_) => None,
    }
}
