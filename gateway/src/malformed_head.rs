//! Handles requests with a malformed request line or headers. These requests never reach the
//! router, because hyper rejects them with an empty response. This module replaces that response
//! with an S3 error that has a request id, and writes an audit line.

use std::net::SocketAddr;

use gateway_core::dates::format_http_date;
use gateway_core::error::ErrorContext;
use gateway_core::{S3Error, S3ErrorCode};

use crate::audit::AuditRecord;
use crate::context::{CallIds, Shared};
use crate::front::{MAX_HEAD_BYTES, MAX_HEADERS, Refusal};
use crate::layers::MAX_HEADER_BYTES;

/// Returns the raw HTTP error response. The response closes the connection, because there is no way
/// to tell where the next request starts.
pub(crate) fn refuse(shared: &Shared, remote: SocketAddr, refusal: Refusal<'_>) -> Vec<u8> {
    let now = shared.clock.now();
    let request_id = CallIds::new(shared.entropy.u128()).request().to_string();
    let error = error_of(&refusal);
    let (method, resource) = first_line(refusal.head);
    let xml = error.to_xml(ErrorContext {
        resource: &resource,
        request_id: &request_id,
        host_id: &shared.host_id,
    });
    let record = AuditRecord {
        time: now,
        request_id: request_id.clone(),
        remote: remote.to_string().into(),
        method: method.as_str().into(),
        status: error.status().as_u16(),
        error: Some(error.code().as_str()),
        bytes_out: if method == "HEAD" { 0 } else { xml.len() as u64 },
        ..AuditRecord::default()
    };
    metrics::counter!(
        "gateway_requests_total",
        "operation" => "none",
        "outcome" => error.code().as_str()
    )
    .increment(1);
    shared.audit.record(record.to_line());
    let head = format!(
        "HTTP/1.1 {}\r\nserver: Trioxide\r\nx-amz-request-id: {request_id}\r\nx-amz-id-2: {}\r\n\
         content-type: application/xml\r\ncontent-length: {}\r\nconnection: close\r\n\
         date: {}\r\n\r\n",
        error.status(),
        shared.host_id,
        xml.len(),
        format_http_date(now),
    );
    let body = if method == "HEAD" { "" } else { &xml };
    [head.as_bytes(), body.as_bytes()].concat()
}

/// Returns the S3 error for a request whose request line or headers hyper rejected. hyper uses
/// status 431 for three problems: too many bytes, too many lines, and a content length that
/// overflows its integer type.
fn error_of(refusal: &Refusal<'_>) -> S3Error {
    let lines = refusal.head.split(|byte| *byte == b'\n').count();
    match refusal.status {
        414 => S3Error::with_message(S3ErrorCode::InvalidURI, "The request target is too long."),
        431 if refusal.is_whole && refusal.head.len() < MAX_HEAD_BYTES && lines <= MAX_HEADERS => {
            S3ErrorCode::EntityTooLarge.into()
        }
        431 => S3Error::new(S3ErrorCode::RequestHeaderSectionTooLarge)
            .field("MaxSizeAllowed", MAX_HEADER_BYTES.to_string()),
        _ => S3Error::invalid_request("An error occurred when parsing the HTTP request."),
    }
}

/// Extracts the method and path from the request line. Returns empty strings if they are missing.
/// The client is not authenticated, so only strings that are safe to log are accepted.
fn first_line(head: &[u8]) -> (String, String) {
    let line = head.split(|byte| *byte == b'\r').next().unwrap_or_default();
    let mut words = line.split(|byte| *byte == b' ');
    let mut word = |max: usize| match words.next() {
        Some(word) if word.len() <= max && word.iter().all(u8::is_ascii_graphic) => {
            String::from_utf8_lossy(word).into_owned()
        }
        _ => String::new(),
    };
    let (method, target) = (word(16), word(2048));
    (method, target.split('?').next().unwrap_or_default().to_owned())
}
