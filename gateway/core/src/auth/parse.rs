//! Parses the signature of a request from its headers or its query.

use std::borrow::Cow;

use types::Timestamp;

use super::{
    ALGORITHM, AcceptedSignatures, AuthRequest, AuthSource, MAX_EXPIRES_SECONDS, PayloadMode,
    Scope, Signature, SignedRequest, v2,
};
use crate::dates::{parse_http_date, parse_iso_basic};
use crate::error::{S3Error, S3ErrorCode};
use crate::request::RequestHead;

/// Maximum length of an access key. Real access keys are much shorter.
const MAX_ACCESS_KEY: usize = 128;
/// Maximum number of signed headers, equal to the maximum number of headers in a request.
const MAX_SIGNED_HEADERS: usize = 256;
/// Maximum length of the list of signed headers. S3 has the same limit for all headers together.
const MAX_SIGNED_HEADERS_BYTES: usize = 8 << 10;

pub(crate) const NOT_SUPPORTED: &str =
    "The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256.";

/// Parses the credentials of a request. A request with more than one signature is ambiguous and is
/// rejected.
pub fn parse(head: &RequestHead, accepted: AcceptedSignatures) -> Result<AuthRequest, S3Error> {
    let in_header = head.header("authorization")?;
    let (in_query, in_query_v2) = (is_presigned(head), v2::is_presigned(head));
    if [in_header.is_some(), in_query, in_query_v2].into_iter().filter(|way| *way).count() > 1 {
        let why = "Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, \
            Signature query string parameter or the Authorization header should be specified";
        return Err(S3Error::invalid_argument(why, "Authorization", "[Authorization]"));
    }
    match in_header.as_deref() {
        Some(value) => parse_header(head, value, accepted),
        None if in_query => {
            parse_query(head, accepted).map(|signed| AuthRequest::Signed(Box::new(signed)))
        }
        None if in_query_v2 && accepted.presigned_v2() => {
            v2::parse_query(head).map(|signed| AuthRequest::SignedV2(Box::new(signed)))
        }
        None if in_query_v2 => Err(S3Error::invalid_request(NOT_SUPPORTED)),
        None => anonymous_payload(head).map(AuthRequest::Anonymous),
    }
}

/// Returns whether the query contains a parameter unique to Version 4 presigned URLs.
pub(super) fn is_presigned(head: &RequestHead) -> bool {
    let marks = ["x-amz-algorithm", "x-amz-credential", "x-amz-signature"];
    head.query()
        .pairs()
        .iter()
        .any(|(name, _)| marks.iter().any(|mark| name.eq_ignore_ascii_case(mark)))
}

fn parse_header(
    head: &RequestHead,
    value: &str,
    accepted: AcceptedSignatures,
) -> Result<AuthRequest, S3Error> {
    if value.trim().is_empty() {
        return Err(S3ErrorCode::AccessDenied.into());
    }
    let (scheme, components) = value.trim_start().split_once(' ').unwrap_or((value, ""));
    match (scheme, accepted) {
        (ALGORITHM, _) => parse_components(head, components, accepted)
            .map(|signed| AuthRequest::Signed(Box::new(signed))),
        ("AWS", AcceptedSignatures::V4AndV2) => {
            v2::parse_header(head, components).map(|signed| AuthRequest::SignedV2(Box::new(signed)))
        }
        (
            "AWS",
            AcceptedSignatures::V4 | AcceptedSignatures::V4AndPresignedV2 | AcceptedSignatures::Iam,
        ) => Err(S3Error::invalid_request(NOT_SUPPORTED)),
        (other, _) if other.starts_with("AWS4-") => Err(S3Error::invalid_request(NOT_SUPPORTED)),
        (other, _) => {
            Err(S3Error::invalid_argument("Unsupported Authorization Type", "Authorization", other))
        }
    }
}

fn parse_components(
    head: &RequestHead,
    components: &str,
    accepted: AcceptedSignatures,
) -> Result<SignedRequest, S3Error> {
    let (mut credential, mut signed_headers, mut signature) = (None, None, None);
    for component in components.split(',') {
        let (name, value) = component
            .trim()
            .split_once('=')
            .ok_or_else(|| malformed("a component has no value"))?;
        let slot = match name {
            "Credential" => &mut credential,
            "SignedHeaders" => &mut signed_headers,
            "Signature" => &mut signature,
            _ => return Err(malformed("it contains an unknown component")),
        };
        if slot.replace(value).is_some() {
            return Err(malformed("it contains a duplicate component"));
        }
    }
    let credential = credential.ok_or_else(|| malformed("the Credential is missing"))?;
    let signed_headers =
        signed_headers.ok_or_else(|| malformed("the SignedHeaders are missing"))?;
    let signature = signature.ok_or_else(|| malformed("the Signature is missing"))?;
    let (access_key, scope) = parse_credential(credential, accepted).map_err(malformed)?;
    Ok(SignedRequest {
        access_key,
        scope,
        signed_headers: parse_signed_headers(signed_headers).map_err(malformed)?,
        signature: Signature::parse(signature),
        signed_at: header_time(head)?.0,
        source: AuthSource::Header,
        payload: required_payload(head)?,
        session_token: head.header("x-amz-security-token")?.map(|token| token.into_owned()),
    })
}

fn malformed(why: &str) -> S3Error {
    S3Error::with_message(
        S3ErrorCode::AuthorizationHeaderMalformed,
        format!("The authorization header is malformed; {why}."),
    )
}

/// Parses `access key/date/region/service/aws4_request`. Only the format is checked here; date and
/// region are checked later.
pub(crate) fn parse_credential(
    text: &str,
    accepted: AcceptedSignatures,
) -> Result<(String, Scope), &'static str> {
    // Split from the right: the access key may contain slashes, but the scope cannot.
    let mut parts = text.rsplitn(5, '/');
    let mut next = || {
        parts.next().ok_or(
            "the Credential is mal-formed; expecting \
             \"<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request\"",
        )
    };
    let (terminal, service, region, date, access_key) =
        (next()?, next()?, next()?, next()?, next()?);
    if terminal != "aws4_request" {
        return Err("incorrect terminal; this endpoint uses \"aws4_request\"");
    }
    if access_key.is_empty() || access_key.len() > MAX_ACCESS_KEY {
        return Err("the access key is empty or too long");
    }
    if date.len() != 8 || !date.bytes().all(|b| b.is_ascii_digit()) {
        return Err(
            "incorrect date format; this date in the credential must be in the format \"yyyyMMdd\"",
        );
    }
    if !accepted.services().contains(&service) {
        return Err(match accepted {
            AcceptedSignatures::V4
            | AcceptedSignatures::V4AndPresignedV2
            | AcceptedSignatures::V4AndV2 => "incorrect service; this endpoint belongs to \"s3\"",
            AcceptedSignatures::Iam => {
                "incorrect service; sign this request for \"iam\" or \"sts\""
            }
        });
    }
    Ok((
        access_key.to_owned(),
        Scope { date: date.into(), region: region.into(), service: service.into() },
    ))
}

fn parse_signed_headers(text: &str) -> Result<String, &'static str> {
    if text.len() > MAX_SIGNED_HEADERS_BYTES {
        return Err("SignedHeaders is too long");
    }
    let text = text.to_ascii_lowercase();
    if text.split(';').enumerate().any(|(at, name)| name.is_empty() || at >= MAX_SIGNED_HEADERS) {
        return Err("SignedHeaders contains an empty name or too many names");
    }
    if text.split(';').is_sorted() {
        return Ok(text);
    }
    let mut names: Vec<&str> = text.split(';').collect();
    names.sort_unstable();
    Ok(names.join(";"))
}

/// Returns the time from `x-amz-date`, or from `Date` if that header is missing, together with its
/// original text.
pub(super) fn header_time(head: &RequestHead) -> Result<(Timestamp, Cow<'_, str>), S3Error> {
    let invalid = || {
        S3Error::with_message(
            S3ErrorCode::AccessDenied,
            "AWS authentication requires a valid Date or x-amz-date header",
        )
    };
    let text = match head.header("x-amz-date")? {
        Some(text) => text,
        None => head.header("date")?.ok_or_else(invalid)?,
    };
    let at = parse_iso_basic(text.trim()).or_else(|| parse_http_date(&text)).ok_or_else(invalid)?;
    Ok((at, text))
}

fn required_payload(head: &RequestHead) -> Result<PayloadMode, S3Error> {
    match head.header("x-amz-content-sha256")? {
        Some(value) => parse_payload(&value),
        None => Err(S3Error::invalid_request(
            "Missing required header for this request: x-amz-content-sha256",
        )),
    }
}

fn parse_payload(value: &str) -> Result<PayloadMode, S3Error> {
    match value {
        "UNSIGNED-PAYLOAD" => return Ok(PayloadMode::Unsigned),
        "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" => {
            return Ok(PayloadMode::StreamingSigned { trailer: false });
        }
        "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER" => {
            return Ok(PayloadMode::StreamingSigned { trailer: true });
        }
        "STREAMING-UNSIGNED-PAYLOAD-TRAILER" => return Ok(PayloadMode::StreamingUnsigned),
        _ => {}
    }
    let mut hash = [0; 32];
    match hex::decode_to_slice(value, &mut hash) {
        Ok(()) => Ok(PayloadMode::Hash(hash)),
        Err(_) => {
            let why = "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, \
                STREAMING-UNSIGNED-PAYLOAD-TRAILER, STREAMING-AWS4-HMAC-SHA256-PAYLOAD, \
                STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER or a valid sha256 value.";
            Err(S3Error::invalid_argument(why, "x-amz-content-sha256", value))
        }
    }
}

/// Returns the payload mode of a request without a Version 4 signature. Such a request cannot have
/// signed chunks.
pub(super) fn anonymous_payload(head: &RequestHead) -> Result<PayloadMode, S3Error> {
    match head.header("x-amz-content-sha256")? {
        None => Ok(PayloadMode::Unsigned),
        Some(value) => match parse_payload(&value)? {
            PayloadMode::StreamingSigned { .. } => Err(S3Error::invalid_request(
                "A body with signed chunks requires a signed request.",
            )),
            other => Ok(other),
        },
    }
}

fn parse_query(head: &RequestHead, accepted: AcceptedSignatures) -> Result<SignedRequest, S3Error> {
    let value = |name: &str| presigned_value(head, name);
    if value("X-Amz-Algorithm")? != ALGORITHM {
        return Err(query_error("X-Amz-Algorithm only supports \"AWS4-HMAC-SHA256\""));
    }
    let in_credential =
        |why: &str| query_error(&format!("Error parsing the X-Amz-Credential parameter; {why}."));
    let (access_key, scope) =
        parse_credential(value("X-Amz-Credential")?, accepted).map_err(in_credential)?;
    let signed_at = parse_iso_basic(value("X-Amz-Date")?).ok_or_else(|| {
        query_error("X-Amz-Date must be in the ISO8601 Long Format \"yyyyMMdd'T'HHmmss'Z'\"")
    })?;
    let expires_seconds = parse_expires(value("X-Amz-Expires")?)?;
    let signed_headers =
        parse_signed_headers(value("X-Amz-SignedHeaders")?).map_err(query_error)?;
    let signature = Signature::parse(value("X-Amz-Signature")?);
    let session_token = presigned_optional(head, "X-Amz-Security-Token")?.map(str::to_owned);
    // SDKs that know the body when they presign a URL put its hash into the query.
    const HASH: &str = "x-amz-content-sha256";
    let payload = match head.header(HASH)?.or_else(|| head.header_in_query(HASH).map(Cow::Borrowed))
    {
        None => PayloadMode::Unsigned,
        Some(text) => match parse_payload(&text)? {
            // Chunk signatures are chained to the signature in the `Authorization` header, which a
            // presigned request does not have. Unsigned chunks are rejected as well.
            mode if mode.is_chunked() => {
                return Err(S3Error::invalid_request(
                    "A presigned request cannot have a chunked payload.",
                ));
            }
            mode => mode,
        },
    };
    let source = AuthSource::Query { expires_seconds };
    Ok(SignedRequest {
        access_key,
        scope,
        signed_headers,
        signature,
        signed_at,
        source,
        payload,
        session_token,
    })
}

fn query_error(why: &str) -> S3Error {
    S3Error::with_message(S3ErrorCode::AuthorizationQueryParametersError, why.to_owned())
}

fn presigned_value<'h>(head: &'h RequestHead, name: &str) -> Result<&'h str, S3Error> {
    presigned_optional(head, name)?.ok_or_else(|| {
        query_error(
            "Query-string authentication version 4 requires the X-Amz-Algorithm, X-Amz-Credential, \
             X-Amz-Signature, X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters.",
        )
    })
}

/// Returns the value of a parameter. Rejects repeated parameters, and names with different
/// capitalization, because a proxy in front of the gateway could read a different value.
fn presigned_optional<'h>(head: &'h RequestHead, name: &str) -> Result<Option<&'h str>, S3Error> {
    let mut found = head.query().pairs().iter().filter(|(n, _)| n.eq_ignore_ascii_case(name));
    match (found.next(), found.next()) {
        (None, _) => Ok(None),
        (Some((exact, value)), None) if exact == name => Ok(Some(value)),
        (Some(_), _) => {
            Err(query_error(&format!("{name} must occur exactly once, with this capitalization")))
        }
    }
}

fn parse_expires(text: &str) -> Result<u64, S3Error> {
    let (negative, digits) = match text.strip_prefix('-') {
        Some(digits) => (true, digits),
        None => (false, text),
    };
    if digits.is_empty() || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return Err(query_error("X-Amz-Expires should be a number"));
    }
    if negative {
        return Err(query_error("X-Amz-Expires must be non-negative"));
    }
    match digits.parse() {
        Ok(seconds) if seconds <= MAX_EXPIRES_SECONDS => Ok(seconds),
        _ => Err(query_error(
            "X-Amz-Expires must be less than a week (in seconds); that is, the given X-Amz-Expires \
             must be less than 604800 seconds",
        )),
    }
}
