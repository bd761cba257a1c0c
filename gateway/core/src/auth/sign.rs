//! Client-side request signing.

use aws_lc_rs::digest::{SHA256, digest};
use http::header::{AUTHORIZATION, HOST, HeaderName, HeaderValue};
use http::{HeaderMap, Request};
use types::Timestamp;

use super::{
    ALGORITHM, AuthSource, PayloadMode, Scope, SignedRequest, SigningKey, canonical_request,
    string_to_sign,
};
use crate::dates::{format_iso_basic, format_scope_date};
use crate::error::{S3Error, S3ErrorCode};
use crate::request::RequestHead;

const DATE: HeaderName = HeaderName::from_static("x-amz-date");
const CONTENT_HASH: HeaderName = HeaderName::from_static("x-amz-content-sha256");

/// A client's access key, secret key and signing region.
#[derive(Clone, Copy)]
pub struct Credentials<'a> {
    pub access_key: &'a str,
    pub secret_key: &'a str,
    pub region: &'a str,
}

impl std::fmt::Debug for Credentials<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Credentials({}, …)", self.access_key)
    }
}

impl Credentials<'_> {
    /// Signs a request by adding the Signature Version 4 headers. The URI must be absolute, and
    /// `body` must be the request's body.
    pub fn sign<B>(
        self,
        request: &mut Request<B>,
        body: &[u8],
        now: Timestamp,
    ) -> Result<(), S3Error> {
        let mut hash = [0; 32];
        hash.copy_from_slice(digest(&SHA256, body).as_ref());
        let host = request
            .uri()
            .authority()
            .map(|authority| authority.as_str().to_owned())
            .unwrap_or_default();
        set(request.headers_mut(), HOST, host)?;
        set(request.headers_mut(), DATE, format_iso_basic(now))?;
        set(request.headers_mut(), CONTENT_HASH, hex::encode(hash))?;

        let names = format!("{HOST};{CONTENT_HASH};{DATE}");
        let signed = SignedRequest {
            access_key: self.access_key.to_owned(),
            scope: Scope::s3(format_scope_date(now), self.region),
            signed_headers: names.clone(),
            signature: None,
            signed_at: now,
            source: AuthSource::Header,
            payload: PayloadMode::Hash(hash),
            session_token: None,
        };
        let head = RequestHead::without_address(
            request.method().clone(),
            request.uri(),
            request.headers().clone(),
        )?;
        let text = string_to_sign(&signed, canonical_request(&head, &signed));
        let signature = SigningKey::derive(self.secret_key, &signed.scope).sign(&text).to_hex();
        let credential = format!("{}/{}", self.access_key, signed.scope);
        let authorization = format!(
            "{ALGORITHM} Credential={credential}, SignedHeaders={names}, Signature={signature}"
        );
        set(request.headers_mut(), AUTHORIZATION, authorization)
    }
}

fn set(headers: &mut HeaderMap, name: HeaderName, value: String) -> Result<(), S3Error> {
    let value = HeaderValue::try_from(value).map_err(|_| S3ErrorCode::InvalidArgument)?;
    headers.insert(name, value);
    Ok(())
}
