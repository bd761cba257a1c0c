//! Validates a signed request: first the checks that need no secret key, then the signature.

use types::{Millis, Timestamp};

use super::canonical::{
    canonical_hashes, canonical_path, canonical_request, string_to_sign, write_string_to_sign,
};
use super::{AuthSource, MAX_SKEW_MS, SignedRequest, SigningKey, Verified, hide_secrets};
use crate::dates::{format_iso_basic, format_iso8601, format_scope_date};
use crate::error::{S3Error, S3ErrorCode};
use crate::request::RequestHead;

impl SignedRequest {
    /// Checks the time, the scope and the list of signed headers. This does not need the secret, so
    /// the result does not reveal whether the access key exists.
    ///
    /// `region` is the region that clients must sign for; `None` accepts any.
    pub fn check(
        &self,
        head: &RequestHead,
        now: Timestamp,
        region: Option<&str>,
    ) -> Result<(), S3Error> {
        self.check_time(now)?;
        self.check_scope(region)?;
        self.check_signed_headers(head)
    }

    fn check_time(&self, now: Timestamp) -> Result<(), S3Error> {
        let skew = Millis(MAX_SKEW_MS);
        match self.source {
            AuthSource::Header => {
                if now > self.signed_at + skew || self.signed_at > now + skew {
                    return Err(S3Error::new(S3ErrorCode::RequestTimeTooSkewed)
                        .field("RequestTime", format_iso_basic(self.signed_at))
                        .field("ServerTime", format_iso8601(now))
                        .field("MaxAllowedSkewMilliseconds", MAX_SKEW_MS.to_string()));
                }
            }
            AuthSource::Query { expires_seconds } => {
                if self.signed_at > now + skew {
                    return Err(S3Error::with_message(
                        S3ErrorCode::AccessDenied,
                        "Request is not valid yet",
                    ));
                }
                let expires_at = self.signed_at + Millis(expires_seconds.saturating_mul(1000));
                // A URL with a zero lifetime is never valid.
                if now > expires_at || expires_seconds == 0 {
                    return Err(S3Error::with_message(
                        S3ErrorCode::AccessDenied,
                        "Request has expired",
                    )
                    .field("X-Amz-Expires", expires_seconds.to_string())
                    .field("Expires", format_iso8601(expires_at))
                    .field("ServerTime", format_iso8601(now)));
                }
            }
        }
        Ok(())
    }

    fn check_scope(&self, region: Option<&str>) -> Result<(), S3Error> {
        if self.scope.date != format_scope_date(self.signed_at) {
            let why = format!(
                "Invalid credential date \"{}\". This date is not the same as X-Amz-Date.",
                self.scope.date
            );
            return Err(self.scope_error(&why));
        }
        if let Some(region) = region.filter(|region| self.scope.region != *region) {
            let why = format!("the region '{}' is wrong; expecting '{region}'", self.scope.region);
            return Err(self.scope_error(&why).field("Region", region));
        }
        Ok(())
    }

    fn scope_error(&self, why: &str) -> S3Error {
        match self.source {
            AuthSource::Header => {
                let message = format!("The authorization header is malformed; {why}");
                S3Error::with_message(S3ErrorCode::AuthorizationHeaderMalformed, message)
            }
            AuthSource::Query { .. } => {
                let message = format!("Error parsing the X-Amz-Credential parameter; {why}");
                S3Error::with_message(S3ErrorCode::AuthorizationQueryParametersError, message)
            }
        }
    }

    /// Checks that all headers that S3 interprets are signed, and that all signed headers are
    /// present.
    fn check_signed_headers(&self, head: &RequestHead) -> Result<(), S3Error> {
        let is_signed = |name: &str| self.signed_names().any(|signed| signed == name);
        let must_be_signed = |name: &str| match name {
            "host" => true,
            // With header authentication, the payload hash is always signed, because it is the last
            // line of the canonical request.
            "x-amz-content-sha256" => self.source != AuthSource::Header,
            other => other.starts_with("x-amz-"),
        };
        let unsigned: Vec<&str> = head
            .headers
            .keys()
            .map(|name| name.as_str())
            .filter(|name| must_be_signed(name) && !is_signed(name))
            .collect();
        if !is_signed("host") || !unsigned.is_empty() {
            let named = if unsigned.is_empty() { "host".to_owned() } else { unsigned.join(", ") };
            let why = "There were headers present in the request which were not signed";
            return Err(S3Error::with_message(S3ErrorCode::AccessDenied, why)
                .field("HeadersNotSigned", named));
        }
        let mut previous = None;
        for name in self.signed_names() {
            let is_repeated = previous.replace(name) == Some(name);
            if is_repeated || self.values(head, name).next().is_none() {
                return Err(self.mismatch(head));
            }
        }
        Ok(())
    }

    /// Verifies the signature with the signing key. Tries all canonical requests that a legitimate
    /// client may have signed. They all describe this request, so a signature for another request
    /// is never accepted.
    pub fn verify(&self, head: &RequestHead, key: &SigningKey) -> Result<Verified, S3Error> {
        let claimed = self.signature.ok_or_else(|| self.mismatch(head))?;
        let path = canonical_path(head);
        for hash in canonical_hashes(head, self, &path) {
            let expected = key.sign_pieces(|mac| write_string_to_sign(mac, self, &hash));
            // `Signature` compares in constant time.
            if expected == claimed {
                return Ok(Verified {
                    key: key.clone(),
                    scope: self.scope.clone(),
                    signed_at: self.signed_at,
                    seed: claimed,
                });
            }
        }
        Err(self.mismatch(head))
    }

    /// Returns the error for a signature mismatch. It contains the string that the server signed,
    /// so that client developers can find the difference. It contains no secrets, and nothing that
    /// could be used to sign requests.
    fn mismatch(&self, head: &RequestHead) -> S3Error {
        let canonical = canonical_request(head, self);
        let shown: Vec<String> = canonical.lines().map(hide_secrets).collect();
        S3Error::new(S3ErrorCode::SignatureDoesNotMatch)
            .field("AWSAccessKeyId", self.access_key.as_str())
            .field("StringToSign", string_to_sign(self, &canonical))
            .field("CanonicalRequest", shown.join("\n"))
    }
}
