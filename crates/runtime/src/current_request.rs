//! The request that the current task is serving, for log messages.
//!
//! A tracing span would cost every request 4% of its CPU time, although few of them log anything.

use tokio::task::futures::TaskLocalFuture;
use types::RequestId;

tokio::task_local! {
    static CURRENT: RequestId;
}

/// Future that runs on behalf of a request.
pub type ForRequest<F> = TaskLocalFuture<RequestId, F>;

/// Makes `id` the [`current_request`] while `work` runs.
pub fn for_request<F: Future>(id: RequestId, work: F) -> ForRequest<F> {
    CURRENT.scope(id, work)
}

/// Returns the request that the caller is serving, or `None` in background work.
pub fn current_request() -> Option<RequestId> {
    CURRENT.try_with(|id| *id).ok()
}
