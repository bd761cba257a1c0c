//! XML reader, writer, and request and response bodies.

mod acl;
mod attributes;
pub mod configs;
mod listings;
mod out;
mod reader;
mod requests;
mod results;
mod versioning;

pub use acl::{AccessControlPolicy, ListedGrantee, access_control_policy};
pub use attributes::{ObjectAttributesResult, ObjectParts, PartAttributes, RequestedAttributes};
pub use listings::{
    ListBucketsResult, ListMultipartUploadsResult, ListObjectVersionsResult, ListObjectsResult,
    ListObjectsV2Result, ListPartsResult, Listed, ListedBucket, ListedMarker, ListedObject,
    ListedPart, ListedUpload, ListedVersion, VersionKind,
};
pub use out::{NAMESPACE, XmlOut};
pub use reader::{MalformedXml, XmlReader};
pub use requests::{
    CompleteMultipartUpload, CompletedPart, CreateBucketConfiguration, DeleteObjects,
    MAX_COMPLETE_BODY, MAX_DELETE_BODY, MAX_SMALL_BODY, ObjectToDelete,
};
pub use results::{
    CompleteMultipartUploadResult, CopyResult, DeleteFailed, DeleteResult, Deleted,
    copy_object_result, copy_part_result, initiate_multipart_upload_result, location_constraint,
    post_response,
};
pub use versioning::{parse_versioning, versioning_xml};

use types::{Checksum, ChecksumType};

use crate::checksum::checksum_element;
use crate::encoding::base64_encode;

pub use crate::checksum::algorithm_name;

/// The owner of a resource, or the initiator of an upload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Owner {
    pub id: String,
    pub display_name: String,
}

impl Owner {
    fn write(&self, out: &mut XmlOut, name: &str) {
        out.element(name, |owner| {
            owner.text("ID", &self.id);
            owner.text("DisplayName", &self.display_name);
        });
    }
}

pub fn checksum_type_name(kind: ChecksumType) -> &'static str {
    match kind {
        ChecksumType::FullObject => "FULL_OBJECT",
        ChecksumType::Composite => "COMPOSITE",
    }
}

fn write_checksum(out: &mut XmlOut, checksum: Option<&Checksum>) {
    if let Some(checksum) = checksum {
        out.text(checksum_element(checksum.algorithm()), &base64_encode(checksum.digest()));
    }
}
