//! Query parameters that the operation does not support.
//!
//! Like S3, Trioxide ignores such parameters, unless they might select a different operation than
//! the one that the dispatch table found. In that case the request is rejected, because it could
//! otherwise return, overwrite or delete something that the client did not intend.

use http::Method;

use super::S3Operation;
use crate::auth::UrlSignature;
use crate::error::{S3Error, S3ErrorCode};
use crate::request::RequestHead;
use crate::request::presigned::is_header_name;

/// S3 parameters that modify an operation rather than select one. Any other parameter without a
/// value might be an unknown sub-resource.
const REFINEMENTS: &[&str] = &[
    "annotation-prefix",
    "annotationName",
    "bucket-region",
    "continuation-token",
    "delimiter",
    "encoding-type",
    "fetch-owner",
    "id",
    "key-marker",
    "marker",
    "max-annotation-results",
    "max-buckets",
    "max-directory-buckets",
    "max-keys",
    "max-parts",
    "max-uploads",
    "part-number-marker",
    "partNumber",
    "prefix",
    "response-cache-control",
    "response-content-disposition",
    "response-content-encoding",
    "response-content-language",
    "response-content-type",
    "response-expires",
    "select-type",
    "start-after",
    "tagKeys",
    "upload-id-marker",
    "uploadId",
    "version-id-marker",
    "versionId",
];

/// Rejects a request whose query might select an operation other than `operation`.
pub(super) fn check(
    operation: S3Operation,
    sub_resource: Option<&str>,
    head: &RequestHead,
) -> Result<(), S3Error> {
    let is_read = matches!(head.method, Method::GET | Method::HEAD);
    // Websites append cache busters such as `?v2` to links. Expect them only in unsigned reads: in
    // signed requests, all parameters come from an SDK.
    let may_have_cache_buster = is_read && !is_signed(head);
    for (name, value) in head.query().pairs() {
        let is_known = Some(name.as_str()) == sub_resource
            || REFINEMENTS.contains(&name.as_str())
            || is_ignored(name);
        let may_be_sub_resource = !is_known && value.is_empty() && !may_have_cache_buster;
        if may_be_sub_resource || (!is_read && selects_another(operation, name)) {
            return Err(S3Error::not_implemented(&format!("The query parameter {name}")));
        }
    }
    check_name(operation, head.query().get("x-id"))
}

/// Returns whether a parameter is safe to ignore because it cannot select an operation. Clients add
/// `x-…` parameters only to annotate the access log, and presigned URLs carry headers as
/// parameters.
fn is_ignored(name: &str) -> bool {
    name.get(..2).is_some_and(|start| start.eq_ignore_ascii_case("x-")) || is_header_name(name)
}

/// Returns whether the parameter is a `partNumber` or `versionId` that the operation does not
/// support.
fn selects_another(operation: S3Operation, name: &str) -> bool {
    match name {
        "partNumber" => !matches!(operation, S3Operation::UploadPart | S3Operation::UploadPartCopy),
        "versionId" => !matches!(
            operation,
            S3Operation::DeleteObject
                | S3Operation::DeleteObjectAnnotation
                | S3Operation::DeleteObjectTagging
                | S3Operation::PutObjectAcl
                | S3Operation::PutObjectAnnotation
                | S3Operation::PutObjectLegalHold
                | S3Operation::PutObjectRetention
                | S3Operation::PutObjectTagging
                | S3Operation::RestoreObject
                | S3Operation::UpdateObjectEncryption
        ),
        _ => false,
    }
}

/// Checks `x-id`, in which several SDKs repeat the operation's name.
fn check_name(operation: S3Operation, named: Option<&str>) -> Result<(), S3Error> {
    // From the client's point of view, an append is a PutObject with an offset.
    let expected =
        if operation == S3Operation::AppendObject { S3Operation::PutObject } else { operation };
    let is_name = |text: &&str| {
        text.starts_with(|c: char| c.is_ascii_uppercase())
            && text.bytes().all(|b| b.is_ascii_alphabetic())
    };
    match named.filter(is_name) {
        None => Ok(()),
        Some(name) if name == expected.name() => Ok(()),
        Some(name) if S3Operation::ALL.iter().any(|known| known.name() == name) => {
            let why = format!(
                "The parameter x-id names {name}, but the method and URL select {expected}."
            );
            Err(S3Error::with_message(S3ErrorCode::InvalidRequest, why))
        }
        Some(name) => Err(S3Error::not_implemented(name)),
    }
}

fn is_signed(head: &RequestHead) -> bool {
    head.has_header("authorization") || UrlSignature::find(head).is_some()
}
