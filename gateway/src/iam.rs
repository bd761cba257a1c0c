//! IAM and STS: parses a call, verifies its signature, and passes it to the OM, which executes it.
//!
//! Two listeners serve these calls: the S3 listener, for clients that use one endpoint for
//! everything, and the admin listener.

use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use bytes::Bytes;
use gateway_core::iam::{self, Call, Service};
use gateway_core::proxies::Client;
use gateway_core::{RequestHead, S3Error, S3ErrorCode};
use http::request::Parts;
use http::{HeaderValue, Method, Response, StatusCode, header};
use om_api::{
    AuthType, Denied, IamCall, IamRejected, IamService, Om, RequestContext, Requester, UserId,
};
use rpc::{CallContext, CallError};
use types::{IamError, IamErrorCode, IamValue, RequestId};

use crate::audit::{AuditParameters, AuditRecord, shortened};
use crate::authenticator::{Authentication, Authenticator, claimed_access_key};
use crate::rejections::call_failed;

pub use gateway_core::iam::MAX_BYTES;

/// Timeout for an OM call. It is generous because STS may first have to contact an identity
/// provider.
const TIMEOUT: Duration = Duration::from_secs(15);
/// Maximum length of an action's name in the audit log. Real names are shorter.
const MAX_ACTION: usize = 64;
/// The only call that may be unsigned. A token in its parameters authenticates the caller.
const UNSIGNED: &str = "AssumeRoleWithWebIdentity";

/// Handles IAM and STS calls for all listeners of a process.
#[derive(Clone)]
pub struct IamEndpoint {
    om: Arc<dyn Om>,
    authenticator: Arc<Authenticator>,
}

impl std::fmt::Debug for IamEndpoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("IamEndpoint")
    }
}

/// Outcome of a call, for the audit log.
#[derive(Debug, Clone, Default)]
pub struct IamRecord {
    /// For example `iam:CreateUser`.
    action: Option<String>,
    user: Option<UserId>,
    access_key: Option<String>,
    claimed_access_key: Option<String>,
    parameters: AuditParameters,
    error: Option<&'static str>,
}

impl IamRecord {
    pub fn write_to(self, audit: &mut AuditRecord) {
        audit.operation = self.action.map(Into::into);
        audit.user = self.user.map(|user| user.0.into());
        audit.access_key = self.access_key.map(Into::into);
        audit.claimed_access_key = self.claimed_access_key;
        (audit.parameters, audit.error) = (self.parameters, self.error);
    }
}

/// IDs for one request: the client-visible request ID and the IDs for its OM calls.
#[derive(Debug, Clone, Copy)]
pub struct IamIds {
    pub request: RequestId,
    pub first_call: RequestId,
    pub second_call: RequestId,
}

enum Failure {
    Iam(IamError),
    Wire(S3Error),
}

impl From<S3Error> for Failure {
    fn from(error: S3Error) -> Self {
        Self::Wire(error)
    }
}

/// Returns whether a request is an IAM or STS call. S3 clients never send a URL-encoded form to the
/// root path.
pub fn is_call(method: &Method, path: &str, headers: &http::HeaderMap) -> bool {
    let is_form = headers.get(header::CONTENT_TYPE).is_some_and(|value| {
        let kind = value.as_bytes().split(|byte| *byte == b';').next().unwrap_or_default();
        kind.trim_ascii().eq_ignore_ascii_case(b"application/x-www-form-urlencoded")
    });
    *method == Method::POST && path == "/" && is_form
}

impl IamEndpoint {
    pub fn new(om: Arc<dyn Om>, authenticator: Arc<Authenticator>) -> Self {
        Self { om, authenticator }
    }

    /// Handles one call. `body` is the complete body.
    pub async fn answer(
        &self,
        head: &Parts,
        body: &[u8],
        ids: IamIds,
        client: Client,
    ) -> (Response<Bytes>, IamRecord) {
        let mut record = IamRecord::default();
        let mut service = Service::Iam;
        let id = ids.request.to_string();
        let (status, xml) =
            match self.call(head, body, ids, client, &mut service, &mut record).await {
                Ok((action, value)) => (200, iam::answer(service, &action, &value, &id)),
                Err(Failure::Iam(error)) => {
                    record.error = Some(error.code.as_str());
                    (error.code.status(), iam::error(service, &error, &id))
                }
                Err(Failure::Wire(error)) => {
                    let (code, status) = iam_code_and_status(&error);
                    record.error = Some(code);
                    if record.access_key.is_none() {
                        record.claimed_access_key = claimed_access_key(&error);
                    }
                    (status, iam::refusal(service, code, status, error.message(), &id))
                }
            };
        let mut response = Response::new(Bytes::from(xml));
        *response.status_mut() =
            StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("text/xml"));
        if let Ok(id) = HeaderValue::from_str(&id) {
            response.headers_mut().insert("x-amzn-requestid", id);
        }
        (response, record)
    }

    async fn call(
        &self,
        head: &Parts,
        body: &[u8],
        ids: IamIds,
        client: Client,
        service: &mut Service,
        record: &mut IamRecord,
    ) -> Result<(String, IamValue), Failure> {
        let mut request =
            RequestHead::without_address(head.method.clone(), &head.uri, head.headers.clone())?;
        let hash = hex::encode(digest(&SHA256, body));
        // IAM and STS clients sign the body hash but usually omit its header. If the header is
        // present, it must match the body.
        match request.headers.get("x-amz-content-sha256") {
            Some(said) if said.as_bytes() != hash.as_bytes() => {
                return Err(S3Error::from(S3ErrorCode::XAmzContentSHA256Mismatch).into());
            }
            Some(_) => {}
            None => {
                let value = HeaderValue::from_str(&hash)
                    .map_err(|_| S3Error::from(S3ErrorCode::InternalError))?;
                request.headers.insert("x-amz-content-sha256", value);
            }
        }
        let authenticated =
            self.authenticator.authenticate_iam(&request, client.address, ids.first_call).await;
        if let Err(error) = &authenticated {
            self.authenticator.delay_refusal(client.address, error).await;
        }
        let (authentication, of) = authenticated?;
        // The service name comes from the signature. Default to STS, the only service with an
        // unsigned call.
        *service = of.unwrap_or(Service::Sts);
        let call = Call::parse(body)?;
        let prefix = match service {
            Service::Iam => "iam",
            Service::Sts => "sts",
        };
        record.action = Some(format!("{prefix}:{}", shortened(&call.action, MAX_ACTION)));
        if authentication.is_anonymous() && call.action != UNSIGNED {
            let message = "Request is missing Authentication Token";
            return Err(Failure::Wire(S3Error::with_message(S3ErrorCode::AccessDenied, message)));
        }
        note(record, &authentication);
        record.parameters = match authentication.is_anonymous() {
            true => AuditParameters::of_stranger(&call.parameters),
            false => AuditParameters::new(&call.parameters),
        };
        let value = self.ask(&authentication, *service, &call, ids, client, head).await?;
        if authentication.is_anonymous() {
            // The OM has accepted the caller's token.
            record.parameters = AuditParameters::new(&call.parameters);
        }
        Ok((call.action, value))
    }

    async fn ask(
        &self,
        authentication: &Authentication,
        service: Service,
        call: &Call,
        ids: IamIds,
        client: Client,
        head: &Parts,
    ) -> Result<IamValue, Failure> {
        let text = |name: &str| {
            head.headers.get(name).and_then(|value| value.to_str().ok()).map(str::to_owned)
        };
        let headers = ["user-agent", "referer"]
            .into_iter()
            .filter_map(|name| Some((name.to_owned(), text(name)?)));
        let is_signed = !authentication.is_anonymous();
        let context = RequestContext {
            source: client.address,
            is_secure: client.is_secure,
            tls_version: client.tls.map(|tls| tls.version.to_owned()),
            auth_type: is_signed.then_some(AuthType::Header),
            signature_version: is_signed.then(|| "AWS4-HMAC-SHA256".to_owned()),
            headers: headers.collect(),
            request: Some(ids.request),
            ..RequestContext::default()
        };
        let service = match service {
            Service::Iam => IamService::Iam,
            Service::Sts => IamService::Sts,
        };
        let by = authentication.by.clone().with_context(context);
        let asked = IamCall {
            by,
            service,
            action: call.action.clone(),
            parameters: call.parameters.clone(),
        };
        let cx = CallContext::local(ids.second_call, TIMEOUT);
        self.om.iam(cx, asked).await.map_err(|error| match error {
            CallError::Rejected(IamRejected::Error(error)) => Failure::Iam(error),
            CallError::Rejected(IamRejected::Denied(denied)) => {
                self.refused(denied, &authentication.by, call)
            }
            CallError::NotApplied(why) => call_failed(&CallError::<()>::NotApplied(why)).into(),
            CallError::Unknown(why) => call_failed(&CallError::<()>::Unknown(why)).into(),
        })
    }

    fn refused(&self, denied: Denied, by: &Requester, call: &Call) -> Failure {
        if let (
            Denied::NoSuchAccessKey | Denied::StaleCredential,
            Requester::Signed { access_key, .. },
        ) = (denied, by)
        {
            self.authenticator.forget(access_key);
        }
        let (code, message) = match denied {
            Denied::NoSuchAccessKey => (
                IamErrorCode::InvalidClientTokenId,
                "The security token included in the request is invalid.".to_owned(),
            ),
            Denied::ExpiredToken => (
                IamErrorCode::ExpiredToken,
                "The security token included in the request is expired".to_owned(),
            ),
            // The signature was made with an old secret.
            Denied::StaleCredential => {
                return Failure::Wire(S3ErrorCode::SignatureDoesNotMatch.into());
            }
            Denied::AccessDenied
            | Denied::AclNotSupported
            | Denied::UnknownGrantee
            | Denied::UnknownEmail => (
                IamErrorCode::AccessDenied,
                format!("You are not authorized to perform {}", call.action),
            ),
        };
        Failure::Iam(IamError::new(code, message))
    }
}

fn note(record: &mut IamRecord, authentication: &Authentication) {
    if let Requester::Signed { access_key, .. } = &authentication.by {
        record.access_key = Some(access_key.0.clone());
        record.user = authentication.user.as_ref().map(|user| user.id.clone());
    }
}

/// Returns the error code and the HTTP status that IAM uses for an S3 error.
fn iam_code_and_status(error: &S3Error) -> (&'static str, u16) {
    match error.code() {
        S3ErrorCode::InvalidAccessKeyId | S3ErrorCode::InvalidToken => {
            ("InvalidClientTokenId", 403)
        }
        S3ErrorCode::AccessDenied => ("MissingAuthenticationToken", 403),
        S3ErrorCode::AuthorizationHeaderMalformed => ("IncompleteSignature", 400),
        S3ErrorCode::RequestTimeTooSkewed => ("SignatureDoesNotMatch", 403),
        S3ErrorCode::SlowDown => ("Throttling", 400),
        S3ErrorCode::InvalidRequest | S3ErrorCode::InvalidArgument | S3ErrorCode::InvalidURI => {
            ("ValidationError", 400)
        }
        code => (code.as_str(), error.status().as_u16()),
    }
}
