//! Bucket tags in the S3 Control API. Terraform's AWS provider uses them instead of
//! `PutBucketTagging`.
//! <https://docs.aws.amazon.com/AmazonS3/latest/API/API_control_TagResource.html>

use bucket_config::BucketTags;
use bucket_config::tagging::TagChange;
use gateway_core::S3Error;
use gateway_core::dispatch::TAG_KEYS;
use gateway_core::payload::PayloadPlan;
use gateway_core::xml::MAX_SMALL_BODY;
use gateway_core::xml::configs::{parse_tag_resource, tags_for_resource};
use http::StatusCode;
use om_api::ConfigChange;
use types::BucketPath;

use super::{get, set};
use crate::context::OpContext;
use crate::operation::{Operation, S3Request};
use crate::reply::{self, Reply};

pub(crate) struct ListTagsForResource {
    bucket: BucketPath,
}

impl Operation for ListTagsForResource {
    type Reply = BucketTags;

    fn parse(request: &S3Request) -> Result<Self, S3Error> {
        Ok(Self { bucket: request.bucket()? })
    }

    async fn run(self, cx: &mut OpContext) -> Result<BucketTags, S3Error> {
        Ok(get(cx, &self.bucket).await?.unwrap_or_default())
    }

    fn render(tags: BucketTags) -> Reply {
        reply::xml(StatusCode::OK, tags_for_resource(&tags))
    }
}

pub(crate) struct TagResource {
    bucket: BucketPath,
    plan: PayloadPlan,
}

impl Operation for TagResource {
    type Reply = ();

    fn parse(request: &S3Request) -> Result<Self, S3Error> {
        Ok(Self { bucket: request.bucket()?, plan: request.plan()? })
    }

    async fn run(self, cx: &mut OpContext) -> Result<(), S3Error> {
        let set_tags = parse_tag_resource(&cx.read_document(self.plan, MAX_SMALL_BODY).await?)?;
        let change = TagChange { set: set_tags, remove: Vec::new() };
        set(cx, self.bucket, ConfigChange::Retag(change)).await
    }

    fn render((): ()) -> Reply {
        reply::empty(StatusCode::NO_CONTENT)
    }
}

pub(crate) struct UntagResource {
    bucket: BucketPath,
    keys: Vec<String>,
}

impl Operation for UntagResource {
    type Reply = ();

    fn parse(request: &S3Request) -> Result<Self, S3Error> {
        let named = request.query().pairs().iter().filter(|(name, _)| name == TAG_KEYS);
        Ok(Self { bucket: request.bucket()?, keys: named.map(|(_, key)| key.clone()).collect() })
    }

    async fn run(self, cx: &mut OpContext) -> Result<(), S3Error> {
        let change = TagChange { set: Vec::new(), remove: self.keys };
        set(cx, self.bucket, ConfigChange::Retag(change)).await
    }

    fn render((): ()) -> Reply {
        reply::empty(StatusCode::NO_CONTENT)
    }
}
