//! The steps of an S3 operation. `parse` and `render` are pure functions; only `run` performs I/O.

use std::future::Future;
use std::ops::Deref;

use gateway_core::auth::PayloadMode;
use gateway_core::payload::PayloadPlan;
use gateway_core::{RequestHead, S3Error};

use crate::context::OpContext;
use crate::reply::Reply;

/// A request head and its authentication result.
#[derive(Debug)]
pub(crate) struct S3Request {
    pub(crate) head: RequestHead,
    pub(crate) payload: PayloadMode,
    pub(crate) is_anonymous: bool,
}

impl S3Request {
    pub(crate) fn plan(&self) -> Result<PayloadPlan, S3Error> {
        PayloadPlan::parse(&self.head, self.payload)
    }

    /// Returns the payload plan for an optional body. A request without a length has no body.
    pub(crate) fn bodyless_plan(&self) -> Result<PayloadPlan, S3Error> {
        PayloadPlan::of_optional_body(&self.head, self.payload)
    }
}

impl Deref for S3Request {
    type Target = RequestHead;

    fn deref(&self) -> &RequestHead {
        &self.head
    }
}

pub(crate) trait Operation: Sized + Send {
    type Reply: Send;

    /// Converts the headers and the query to typed fields. If this fails, the body is not read and
    /// no RPC is made.
    fn parse(request: &S3Request) -> Result<Self, S3Error>;

    /// Executes the operation. This is the only step that performs I/O.
    fn run(self, cx: &mut OpContext) -> impl Future<Output = Result<Self::Reply, S3Error>> + Send;

    fn render(reply: Self::Reply) -> Reply;
}

pub(crate) async fn perform<O: Operation>(
    request: &S3Request,
    cx: &mut OpContext,
) -> Result<Reply, S3Error> {
    Ok(O::render(O::parse(request)?.run(cx).await?))
}
