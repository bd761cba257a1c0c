//! Maps the method, scope and sub-resource of a request to exactly one operation.
//!
//! The table contains every S3 operation, including those that Trioxide does not implement. Any
//! other combination is rejected. The sub-resource is never ignored: `DELETE /bucket?policy` must
//! not delete the bucket.
//!
//! Like S3, Trioxide ignores unknown parameters, since browsers, caches and SDKs add their own.
//! `parameters.rs` rejects an unknown parameter only if it might select an operation that is
//! missing from the table.

mod operation;
mod parameters;
mod table;

use http::Method;

use crate::error::{S3Error, S3ErrorCode};
use crate::request::RequestHead;

pub use operation::S3Operation;
pub(crate) use table::SUB_RESOURCES;
use table::{Scope, TABLE};

/// Resolves a request to its S3 operation.
pub fn dispatch(head: &RequestHead) -> Result<S3Operation, S3Error> {
    let query = head.query();
    let is_control = head.target.control.is_some();
    if let Some(name) = query.repeated().filter(|name| !(is_control && *name == TAG_KEYS)) {
        return Err(S3Error::invalid_argument(
            "A query parameter must not be repeated",
            "ResourceType",
            name,
        ));
    }
    if let Some(path) = &head.target.control {
        return control(head, path);
    }
    let scope = match (&head.target.bucket, &head.target.key) {
        (None, _) => Scope::Service,
        (Some(_), None) => Scope::Bucket,
        (Some(_), Some(_)) => Scope::Object,
    };
    if head.method == Method::OPTIONS {
        return Ok(S3Operation::CorsPreflight);
    }
    // GetPart requests contain two sub-resources: `part`, which selects the operation, and
    // `uploadId`.
    let is_get_part = query.has("part");
    let mut present = SUB_RESOURCES
        .iter()
        .copied()
        .filter(|name| query.has(name) && !(is_get_part && *name == "uploadId"));
    let sub_resource = present.next();
    if let (Some(one), Some(other)) = (sub_resource, present.next()) {
        let why = format!("Conflicting query string parameters: {one}, {other}");
        return Err(S3Error::invalid_argument(why, "ResourceType", one));
    }
    let row = TABLE.iter().find(|row| {
        row.method == head.method.as_str() && row.scope == scope && row.sub_resource == sub_resource
    });
    let operation =
        row.map(|row| row.operation).ok_or_else(|| not_allowed(head, scope, sub_resource))?;
    let operation = refine(operation, head)?;
    if head.has_header("x-amz-write-offset-bytes") && operation != S3Operation::AppendObject {
        return Err(S3Error::not_implemented(&format!(
            "The x-amz-write-offset-bytes header for {operation}"
        )));
    }
    parameters::check(operation, sub_resource, head)?;
    Ok(operation)
}

/// Query parameter holding the key of a tag to remove. S3 Control's `UntagResource` repeats it for
/// each tag.
pub const TAG_KEYS: &str = "tagKeys";

/// Resolves an S3 Control request to its operation.
fn control(head: &RequestHead, path: &str) -> Result<S3Operation, S3Error> {
    let operation = match (head.method.as_str(), path) {
        ("GET", "configuration/publicAccessBlock") => S3Operation::GetAccountPublicAccessBlock,
        ("PUT", "configuration/publicAccessBlock") => S3Operation::PutAccountPublicAccessBlock,
        ("DELETE", "configuration/publicAccessBlock") => {
            S3Operation::DeleteAccountPublicAccessBlock
        }
        // `RequestHead::parse` found a bucket ARN in the path.
        ("GET", _) if head.target.bucket.is_some() => S3Operation::ListTagsForResource,
        ("POST", _) if head.target.bucket.is_some() => S3Operation::TagResource,
        ("DELETE", _) if head.target.bucket.is_some() => S3Operation::UntagResource,
        _ => return Err(S3Error::not_implemented("This S3 Control operation")),
    };
    parameters::check(operation, None, head)?;
    Ok(operation)
}

/// Chooses between operations that share a row of the dispatch table, based on a header or a second
/// parameter.
fn refine(operation: S3Operation, head: &RequestHead) -> Result<S3Operation, S3Error> {
    let query = head.query();
    let is_copy = head.has_header("x-amz-copy-source");
    let has_id = query.has("id");
    Ok(match operation {
        S3Operation::PutObject | S3Operation::CreateMultipartUpload if query.has("versionId") => {
            let value = query.get("versionId").unwrap_or_default();
            return Err(S3Error::invalid_argument(
                "This operation does not accept a version-id.",
                "versionId",
                value,
            ));
        }
        // A part upload without an upload ID must not overwrite the whole object.
        S3Operation::PutObject if query.has("partNumber") => {
            let value = query.get("partNumber").unwrap_or_default();
            return Err(S3Error::invalid_argument(
                "This operation does not accept a part number without an upload id.",
                "partNumber",
                value,
            ));
        }
        S3Operation::PutObject if is_copy => S3Operation::CopyObject,
        S3Operation::PutObject if head.has_header("x-amz-write-offset-bytes") => {
            S3Operation::AppendObject
        }
        S3Operation::UploadPart if is_copy => S3Operation::UploadPartCopy,
        S3Operation::ListObjectsV2 if query.get("list-type") != Some("2") => {
            let value = query.get("list-type").unwrap_or_default();
            return Err(S3Error::invalid_argument(
                "Invalid list-type specified in Request",
                "list-type",
                value,
            ));
        }
        S3Operation::ListObjectAnnotations if query.has("annotationName") => {
            S3Operation::GetObjectAnnotation
        }
        S3Operation::ListBucketAnalyticsConfigurations if has_id => {
            S3Operation::GetBucketAnalyticsConfiguration
        }
        S3Operation::ListBucketIntelligentTieringConfigurations if has_id => {
            S3Operation::GetBucketIntelligentTieringConfiguration
        }
        S3Operation::ListBucketInventoryConfigurations if has_id => {
            S3Operation::GetBucketInventoryConfiguration
        }
        S3Operation::ListBucketMetricsConfigurations if has_id => {
            S3Operation::GetBucketMetricsConfiguration
        }
        other => other,
    })
}

fn not_allowed(head: &RequestHead, scope: Scope, sub_resource: Option<&str>) -> S3Error {
    // The resource type that S3 reports in this error. Clients display it.
    let resource_type = match (sub_resource, scope) {
        (Some(name), _) => name.to_ascii_uppercase(),
        (None, Scope::Service) => "SERVICE".to_owned(),
        (None, Scope::Bucket) => "BUCKET".to_owned(),
        (None, Scope::Object) => "OBJECT".to_owned(),
    };
    S3Error::new(S3ErrorCode::MethodNotAllowed)
        .field("Method", head.method.as_str())
        .field("ResourceType", resource_type)
}

#[cfg(test)]
mod tests;
