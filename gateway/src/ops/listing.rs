//! Reserves memory for listings, because their responses are large, and anyone can list a public
//! bucket.

use gateway_core::S3Error;

use crate::context::OpContext;
use crate::data::PageMemory;
use crate::operation::{Operation, S3Request, perform};
use crate::reply::Reply;

/// Performs a listing once memory is available for its response.
pub(super) async fn list<O: Operation>(
    request: &S3Request,
    cx: &mut OpContext,
) -> Result<Reply, S3Error> {
    let reservation = match PageMemory::now(cx) {
        Some(reservation) => reservation,
        None => {
            // Waiting for memory can cause slow clients to be disconnected. Authorize anonymous
            // requests first, so that unauthorized ones cannot trigger those disconnects.
            if request.is_anonymous {
                perform::<O>(request, cx).await?;
            }
            PageMemory::wait(cx).await?
        }
    };
    let page = perform::<O>(request, cx).await?;
    reservation.hold(cx, page)
}
