//! `HeadBucket`, and the bucket lookup shared with other bucket operations.

use gateway_core::S3Error;
use http::StatusCode;
use om_api::{BucketInfo, BucketLayout, BucketPurpose, GetBucket};
use rpc::CallError;
use types::BucketPath;

use super::create_bucket::{LAYOUT, layout_name};
use crate::context::OpContext;
use crate::operation::{Operation, S3Request};
use crate::rejections::call_failed;
use crate::reply::{self, Reply};

pub(crate) struct HeadBucket {
    bucket: BucketPath,
}

impl Operation for HeadBucket {
    /// The bucket's region and layout.
    type Reply = (String, BucketLayout);

    fn parse(request: &S3Request) -> Result<Self, S3Error> {
        Ok(Self { bucket: request.bucket()? })
    }

    async fn run(self, cx: &mut OpContext) -> Result<(String, BucketLayout), S3Error> {
        let info = get_bucket(cx, &self.bucket, BucketPurpose::Head).await?;
        Ok((cx.region().for_bucket(info.location.as_deref()).to_owned(), info.layout))
    }

    fn render((region, layout): (String, BucketLayout)) -> Reply {
        let mut reply = reply::empty(StatusCode::OK);
        reply::set(reply.headers_mut(), "x-amz-bucket-region", region);
        reply::set(reply.headers_mut(), LAYOUT, layout_name(layout));
        reply
    }
}

pub(super) async fn get_bucket(
    cx: &OpContext,
    bucket: &BucketPath,
    purpose: BucketPurpose,
) -> Result<BucketInfo, S3Error> {
    match cx
        .om()
        .get_bucket(cx.call(), GetBucket { by: cx.by(), bucket: bucket.clone(), purpose })
        .await
    {
        Ok(info) => Ok(info),
        Err(CallError::Rejected(why)) => Err(cx.refused(why, bucket)),
        Err(failure) => Err(call_failed(&failure)),
    }
}

/// Returns whether the bucket exists and belongs to the requester.
pub(super) async fn owns_bucket(cx: &OpContext, bucket: &BucketPath) -> bool {
    let found = get_bucket(cx, bucket, BucketPurpose::Head).await;
    found.is_ok_and(|found| cx.user().is_some_and(|user| user.id == found.owner.id))
}
