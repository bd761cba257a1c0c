//! Posts events to a webhook.

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, USER_AGENT};
use http::{Request, StatusCode};
use http_body_util::Full;
use web_client::{Limits, WebError};

use super::Destination;

/// Maximum response size. The body is ignored.
const MAX_ANSWER: usize = 64 << 10;

/// Reason why a destination did not accept an event.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DeliveryError {
    /// The destination refuses this event.
    #[error("the destination responded with {0}")]
    Refused(StatusCode),
    /// The destination may accept the event later.
    #[error("the destination responded with {0}")]
    Busy(StatusCode),
    #[error(transparent)]
    Web(#[from] WebError),
    #[error("cannot create the request: {0}")]
    Request(#[from] http::Error),
}

impl Destination {
    pub(crate) async fn post(&self, body: Bytes) -> Result<(), DeliveryError> {
        let limits = Limits { timeout: self.timeout, max_bytes: MAX_ANSWER };
        check_status(self.web.send(self.request(body)?, limits).await?.status())
    }

    fn request(&self, body: Bytes) -> Result<Request<Full<Bytes>>, http::Error> {
        let mut request = Request::post(self.url.clone())
            .header(USER_AGENT, "Trioxide")
            .header(CONTENT_TYPE, "application/json");
        if let Some(token) = &self.token {
            request = request.header(AUTHORIZATION, format!("Bearer {}", token.as_str()));
        }
        request.body(Full::new(body))
    }
}

/// Only a 2xx status means that the event was accepted. Redirects are not followed, because only an
/// administrator decides where events go.
fn check_status(status: StatusCode) -> Result<(), DeliveryError> {
    match status {
        status if status.is_success() => Ok(()),
        // These status codes usually mean a wrong address or token. The event itself is fine, and
        // an administrator can correct the configuration while the event is waiting.
        StatusCode::UNAUTHORIZED
        | StatusCode::FORBIDDEN
        | StatusCode::NOT_FOUND
        | StatusCode::METHOD_NOT_ALLOWED => Err(DeliveryError::Busy(status)),
        StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS => {
            Err(DeliveryError::Busy(status))
        }
        status if status.is_client_error() => Err(DeliveryError::Refused(status)),
        status => Err(DeliveryError::Busy(status)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_that_a_wrong_configuration_may_cause_do_not_refuse_the_event() {
        let authorized = |code: u16| check_status(StatusCode::from_u16(code).expect("a status"));
        for code in [200, 201, 202, 204] {
            assert!(authorized(code).is_ok(), "{code}");
        }
        for code in [301, 302, 401, 403, 404, 405, 408, 429, 500, 502, 503] {
            assert!(matches!(authorized(code), Err(DeliveryError::Busy(_))), "{code}");
        }
        for code in [400, 409, 410, 413, 415, 422] {
            assert!(matches!(authorized(code), Err(DeliveryError::Refused(_))), "{code}");
        }
    }
}
