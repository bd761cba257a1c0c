//! `PutBucketWebsite`.

use bucket_config::WebsiteConfiguration;
use gateway_core::payload::PayloadPlan;
use gateway_core::xml::configs::parse_config;
use gateway_core::{S3Error, S3ErrorCode};
use http::StatusCode;
use types::BucketPath;

use super::{Integrity, plan, put};
use crate::context::OpContext;
use crate::operation::{Operation, S3Request};
use crate::reply::{self, Reply};

/// Maximum document size. Enough for fifty rules with two keys each.
const MAX_BODY: usize = 256 << 10;
const UNSEEN: &str = "Websites of buckets outside the volume s3v are not implemented: \
    visitors do not sign their requests, and unsigned requests see only the buckets in s3v.";

pub(crate) struct PutWebsite {
    bucket: BucketPath,
    plan: PayloadPlan,
}

impl Operation for PutWebsite {
    type Reply = ();

    fn parse(request: &S3Request) -> Result<Self, S3Error> {
        let bucket = request.bucket()?;
        if !bucket.volume().is_s3v() {
            return Err(S3Error::with_message(S3ErrorCode::NotImplemented, UNSEEN));
        }
        Ok(Self { bucket, plan: plan(request, Integrity::Optional)? })
    }

    async fn run(self, cx: &mut OpContext) -> Result<(), S3Error> {
        let body = cx.read_document(self.plan, MAX_BODY).await?;
        let website: Option<WebsiteConfiguration> = parse_config(&body)?;
        put(cx, self.bucket, website).await
    }

    fn render((): ()) -> Reply {
        reply::empty(StatusCode::OK)
    }
}
