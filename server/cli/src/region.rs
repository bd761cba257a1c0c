//! Signing region for `trioxide admin` and `trioxide mc`. A server rejects requests that are signed
//! for the wrong region, and reports the expected region in the error.

use std::sync::OnceLock;

use bytes::Bytes;
use gateway_core::xml::XmlReader;
use http::{Response, StatusCode};
use serde_json::Value;

/// Region that a server uses by default.
const DEFAULT: &str = "us-east-1";
/// Maximum number of elements in an error response. Real ones have about ten.
const MAX_ELEMENTS: usize = 100;

/// The server's region, learned from the first rejected request.
#[derive(Debug, Default)]
pub(crate) struct ServerRegion(OnceLock<String>);

impl ServerRegion {
    /// Calls `send`, which signs a request for the given region and sends it. If the server expects
    /// another region, calls `send` again with the expected region.
    pub(crate) async fn send<E>(
        &self,
        send: impl AsyncFn(&str) -> Result<Response<Bytes>, E>,
    ) -> Result<Response<Bytes>, E> {
        let response = send(self.0.get().map_or(DEFAULT, String::as_str)).await?;
        let Some(expected) = expected_region(&response) else { return Ok(response) };
        // Retrying is safe: the server rejected the signature without executing the request.
        let response = send(&expected).await;
        // Cache only the first region. A command that uses several servers still works, because
        // each server's error reports the region to retry with.
        let _ = self.0.set(expected);
        response
    }
}

/// Extracts the expected region from an error response. An S3 endpoint responds with XML, and an
/// admin listener with JSON.
fn expected_region(response: &Response<Bytes>) -> Option<String> {
    if response.status() != StatusCode::BAD_REQUEST {
        return None;
    }
    if let Ok(error) = serde_json::from_slice::<Value>(response.body()) {
        return error["region"].as_str().map(str::to_owned);
    }
    let mut xml = XmlReader::enter(response.body(), "Error", MAX_ELEMENTS).ok()?;
    while let Some(name) = xml.child().ok()? {
        let text = xml.text().ok()?;
        if name == "Region" {
            return Some(text);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::convert::Infallible;
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use super::*;

    const XML: &str = "<Error><Code>AuthorizationHeaderMalformed</Code><Message>m</Message>\
                       <Region>eu-1</Region><RequestId>7</RequestId></Error>";
    const JSON: &str =
        r#"{"code": "AuthorizationHeaderMalformed", "message": "m", "region": "eu-1"}"#;

    fn response(status: u16, body: &'static str) -> Response<Bytes> {
        Response::builder().status(status).body(Bytes::from(body)).expect("a response")
    }

    /// Sends a request to a server that accepts only the region `own` and otherwise responds with
    /// `refusal`. Returns the status of the last response and the regions that the client signed
    /// for.
    fn send(region: &ServerRegion, own: &str, refusal: &'static str) -> (u16, String) {
        let signed = RefCell::new(Vec::new());
        let sent = region.send(async |region: &str| {
            signed.borrow_mut().push(region.to_owned());
            let is_own = region == own;
            Ok::<_, Infallible>(if is_own { response(200, "") } else { response(400, refusal) })
        });
        let Poll::Ready(Ok(last)) = pin!(sent).poll(&mut Context::from_waker(Waker::noop())) else {
            panic!("the test's server responds at once");
        };
        (last.status().as_u16(), signed.into_inner().join(" "))
    }

    #[test]
    fn a_refused_request_is_sent_again_for_the_region_of_the_server() {
        for refusal in [XML, JSON] {
            let region = ServerRegion::default();
            let result = |status: u16, signed: &str| (status, signed.to_owned());
            assert_eq!(send(&region, "eu-1", refusal), result(200, "us-east-1 eu-1"));
            // Later requests use the right region on the first attempt.
            assert_eq!(send(&region, "eu-1", refusal), result(200, "eu-1"));
            // This server rejects even the region it asked for, so the client gives up after two
            // requests.
            assert_eq!(send(&region, "other", refusal), result(400, "eu-1 eu-1"));
        }
    }

    #[test]
    fn other_responses_name_no_region() {
        for (status, body) in [
            (200, XML),
            (403, JSON),
            (400, ""),
            (400, "<Error><Code>InvalidArgument</Code></Error>"),
            (400, r#"{"code": "InvalidArgument", "message": "m"}"#),
        ] {
            assert_eq!(expected_region(&response(status, body)), None, "{status} {body}");
        }
    }
}
