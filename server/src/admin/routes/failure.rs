//! JSON error responses: `{"code", "message"}`, using the S3 error code where one exists.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use gateway_core::S3Error;
use om_api::{
    AccountRejected, Denied, EnsureUserRejected, FollowerRejected, KmsRejected, SecretRejected,
    VolumeRejected,
};
use rpc::{CallError, Never};
use serde_json::json;

#[derive(Debug, Clone)]
pub(super) struct Failure {
    status: StatusCode,
    code: &'static str,
    message: String,
    /// Oldest log index that the client can resume from. Set if the requested changes are no longer
    /// available.
    oldest: Option<u64>,
    /// Region that the server expects. Set if the request was signed for another region, so that
    /// clients can re-sign it.
    region: Option<String>,
}

/// Rejection that can be shown to an administrator.
pub(super) trait Rejection {
    fn failure(self) -> Failure;
}

impl Rejection for Never {
    fn failure(self) -> Failure {
        match self {}
    }
}

impl Rejection for Denied {
    fn failure(self) -> Failure {
        let code = match self {
            Self::NoSuchAccessKey => "InvalidAccessKeyId",
            Self::ExpiredToken => "ExpiredToken",
            Self::AccessDenied
            | Self::StaleCredential
            | Self::AclNotSupported
            | Self::UnknownGrantee
            | Self::UnknownEmail => "AccessDenied",
        };
        Failure::new(StatusCode::FORBIDDEN, code, self)
    }
}

impl Rejection for SecretRejected {
    fn failure(self) -> Failure {
        match self {
            Self::Denied(denied) => denied.failure(),
            Self::NoSuchUser | Self::NoSecret => {
                Failure::new(StatusCode::NOT_FOUND, "NoSuchEntity", self)
            }
            Self::SecretExists | Self::AccessKeyTaken => {
                Failure::new(StatusCode::CONFLICT, "EntityAlreadyExists", self)
            }
            Self::TooMany => Failure::new(StatusCode::CONFLICT, "LimitExceeded", self),
            Self::Invalid(_) => Failure::new(StatusCode::BAD_REQUEST, "InvalidArgument", self),
        }
    }
}

impl Rejection for AccountRejected {
    fn failure(self) -> Failure {
        match self {
            Self::Denied(denied) => denied.failure(),
            Self::NoSuchAccount => Failure::new(StatusCode::NOT_FOUND, "NoSuchEntity", self),
            Self::Invalid(EnsureUserRejected::Invalid(_)) => {
                Failure::new(StatusCode::BAD_REQUEST, "InvalidArgument", self)
            }
            Self::Invalid(_) | Self::Exists => {
                Failure::new(StatusCode::CONFLICT, "EntityAlreadyExists", self)
            }
            Self::Has(_) => Failure::new(StatusCode::CONFLICT, "DeleteConflict", self),
            Self::LastAdministrator => Failure::new(StatusCode::CONFLICT, "InvalidRequest", self),
        }
    }
}

impl Rejection for FollowerRejected {
    fn failure(self) -> Failure {
        match self {
            Self::Denied(denied) => denied.failure(),
            Self::OutOfRange(oldest) => {
                let failure = Failure::new(StatusCode::GONE, "Gone", self);
                Failure { oldest: Some(oldest), ..failure }
            }
            Self::NoSuchSnapshot => Failure::new(StatusCode::GONE, "Gone", self),
            Self::TooMany => Failure::new(StatusCode::SERVICE_UNAVAILABLE, "SlowDown", self),
        }
    }
}

impl Rejection for VolumeRejected {
    fn failure(self) -> Failure {
        match self {
            Self::Denied(denied) => denied.failure(),
            Self::NoSuchVolume | Self::NoSuchUser => {
                Failure::new(StatusCode::NOT_FOUND, "NoSuchEntity", self)
            }
            Self::NoSuchBucket => Failure::no_such_bucket(),
            Self::Exists => Failure::new(StatusCode::CONFLICT, "EntityAlreadyExists", self),
            Self::NotEmpty | Self::HasAccounts => {
                Failure::new(StatusCode::CONFLICT, "DeleteConflict", self)
            }
            Self::QuotaTooSmall => Failure::new(StatusCode::CONFLICT, "LimitExceeded", self),
            Self::Permanent | Self::InvalidName => {
                Failure::new(StatusCode::BAD_REQUEST, "InvalidArgument", self)
            }
        }
    }
}

impl Rejection for KmsRejected {
    fn failure(self) -> Failure {
        match self {
            Self::Denied(denied) => denied.failure(),
            Self::NoSuchKey => Failure::new(StatusCode::NOT_FOUND, "NoSuchEntity", self),
            Self::Exists => Failure::new(StatusCode::CONFLICT, "EntityAlreadyExists", self),
            Self::BadName => Failure::new(StatusCode::BAD_REQUEST, "InvalidArgument", self),
            Self::TooManyVersions => Failure::new(StatusCode::CONFLICT, "LimitExceeded", self),
            Self::Conflict => Failure::new(StatusCode::CONFLICT, "OperationAborted", self),
        }
    }
}

impl Rejection for om_api::TransferRejected {
    fn failure(self) -> Failure {
        match self {
            Self::NotAVoter => Failure::new(StatusCode::BAD_REQUEST, "InvalidArgument", self),
        }
    }
}

impl Rejection for scm_api::TransferRejected {
    fn failure(self) -> Failure {
        match self {
            Self::NotAVoter => Failure::new(StatusCode::BAD_REQUEST, "InvalidArgument", self),
        }
    }
}

impl Rejection for scm_api::DecommissionRejected {
    fn failure(self) -> Failure {
        match self {
            Self::NoSuchDatanode => Failure::new(StatusCode::NOT_FOUND, "NoSuchEntity", self),
            Self::AmbiguousName => Failure::new(StatusCode::BAD_REQUEST, "InvalidArgument", self),
            Self::TooFewDatanodes { .. } | Self::NotDead => {
                Failure::new(StatusCode::CONFLICT, "InvalidRequest", self)
            }
        }
    }
}

impl Failure {
    fn new(status: StatusCode, code: &'static str, message: impl ToString) -> Self {
        Self { status, code, message: message.to_string(), oldest: None, region: None }
    }

    pub(super) fn code(&self) -> &'static str {
        self.code
    }

    pub(super) fn not_here() -> Self {
        Self::new(
            StatusCode::NOT_FOUND,
            "NoSuchRoute",
            "this process does not accept administration requests: use a gateway or a single \
             server",
        )
    }

    pub(super) fn no_such_bucket() -> Self {
        Self::new(StatusCode::NOT_FOUND, "NoSuchBucket", "the bucket does not exist")
    }

    pub(super) fn no_such_request() -> Self {
        Self::new(
            StatusCode::NOT_FOUND,
            "NoSuchRequest",
            "unknown request id: the request was not refused, or was refused too long ago",
        )
    }

    pub(super) fn too_large() -> Self {
        Self::new(StatusCode::PAYLOAD_TOO_LARGE, "EntityTooLarge", "the body is too long")
    }

    pub(super) fn too_slow() -> Self {
        Self::new(
            StatusCode::REQUEST_TIMEOUT,
            "RequestTimeout",
            "timed out reading the request body",
        )
    }

    pub(super) fn iam(error: &types::IamError) -> Self {
        let status =
            StatusCode::from_u16(error.code.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        Self::new(status, error.code.as_str(), &error.message)
    }

    pub(super) fn method() -> Self {
        Self::new(
            StatusCode::METHOD_NOT_ALLOWED,
            "MethodNotAllowed",
            "the method is not allowed here",
        )
    }

    pub(super) fn argument(message: &str) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "InvalidArgument", message)
    }

    /// Converts an error status returned by the HTTP framework.
    pub(super) fn of_status(status: StatusCode) -> Self {
        match status {
            StatusCode::NOT_FOUND => Self::new(status, "NoSuchRoute", "no such path"),
            StatusCode::METHOD_NOT_ALLOWED => Self::method(),
            StatusCode::BAD_REQUEST => {
                Self::new(status, "InvalidArgument", "the path or a parameter is not valid")
            }
            other => Self::new(other, "InternalError", "the request could not be handled"),
        }
    }

    pub(super) fn unless_post(request: &axum::http::request::Parts) -> Result<(), Self> {
        if request.method == axum::http::Method::POST { Ok(()) } else { Err(Self::method()) }
    }

    pub(super) fn of_s3() -> Self {
        Self::new(
            StatusCode::FORBIDDEN,
            "AccessDenied",
            "the request was signed for the S3 endpoint, not for this listener",
        )
    }

    pub(super) fn signature(error: S3Error) -> Self {
        let region = error.fields().iter().find(|(name, _)| *name == "Region");
        let region = region.map(|(_, region)| region.clone());
        Self { region, ..Self::new(error.status(), error.code().as_str(), error.message()) }
    }

    pub(super) fn call<R: Rejection>(error: CallError<R>) -> Self {
        match error {
            CallError::Rejected(rejection) => rejection.failure(),
            CallError::NotApplied(why) => {
                Self::new(StatusCode::SERVICE_UNAVAILABLE, "ServiceUnavailable", why)
            }
            CallError::Unknown(why) => {
                Self::new(StatusCode::SERVICE_UNAVAILABLE, "OutcomeUnknown", why)
            }
        }
    }

    /// Builds the response with the request id.
    pub(super) fn answer(&self, request_id: &str) -> Response {
        let mut body =
            json!({"code": self.code, "message": self.message, "request_id": request_id});
        if let Some(oldest) = self.oldest {
            body["oldest"] = oldest.into();
        }
        if let Some(region) = &self.region {
            body["region"] = region.as_str().into();
        }
        (self.status, Json(body)).into_response()
    }
}

impl IntoResponse for Failure {
    /// Returns an empty response. The listener adds the body, which contains the request id.
    fn into_response(self) -> Response {
        let mut response = self.status.into_response();
        response.extensions_mut().insert(self);
        response
    }
}

#[cfg(test)]
mod tests {
    use gateway_core::S3ErrorCode;
    use http_body_util::BodyExt;
    use serde_json::Value;

    use super::*;

    #[tokio::test]
    async fn a_signature_for_another_region_is_refused_with_the_right_one() {
        let error = S3Error::new(S3ErrorCode::AuthorizationHeaderMalformed).field("Region", "eu-1");
        let answer = Failure::signature(error).answer("7");
        assert_eq!(answer.status(), StatusCode::BAD_REQUEST);
        let body = answer.into_body().collect().await.expect("a body").to_bytes();
        let body: Value = serde_json::from_slice(&body).expect("JSON");
        assert_eq!(body["code"], "AuthorizationHeaderMalformed");
        assert_eq!(body["region"], "eu-1");
    }
}
