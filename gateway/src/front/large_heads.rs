//! Limits the number of concurrent requests with a very large URI or headers. Legitimate S3 clients
//! never send such requests.
//!
//! While a request is in progress, its headers occupy several times their wire size in memory. The
//! connection would retain those large buffers, so it is closed after the response.

use std::sync::Arc;

use http::{HeaderMap, HeaderValue, Request, header};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, TryAcquireError};

/// Combined URI and header size above which a request head counts as large. The S3 service itself
/// accepts only 16 KiB of headers.
const LARGE: usize = 24 << 10;

/// Acquires a permit if the request's URI and headers are large, and returns `None` otherwise.
/// Fails if too many such requests are in progress.
pub(super) fn admit<B>(
    request: &Request<B>,
    large: &Arc<Semaphore>,
) -> Result<Option<OwnedSemaphorePermit>, TryAcquireError> {
    let target = request.uri().path_and_query().map_or(0, |target| target.as_str().len());
    let headers: usize =
        request.headers().iter().map(|(name, value)| name.as_str().len() + value.len()).sum();
    if target + headers <= LARGE {
        Ok(None)
    } else {
        Arc::clone(large).try_acquire_owned().map(Some)
    }
}

/// Makes the connection close after this response.
pub(super) fn close_after(answer: &mut HeaderMap) {
    answer.insert(header::CONNECTION, HeaderValue::from_static("close"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_requests_with_large_heads_are_limited() {
        let places = Arc::new(Semaphore::new(1));
        let request = |length: usize| {
            Request::builder()
                .uri(format!("/b?{}", "q".repeat(length)))
                .body(())
                .expect("a request")
        };
        let usual: Vec<_> = (0..10).map(|_| admit(&request(8000), &places)).collect();
        assert!(usual.iter().all(|admitted| matches!(admitted, Ok(None))));
        let large = admit(&request(30_000), &places).expect("there is room");
        assert!(large.is_some() && admit(&request(30_000), &places).is_err());
        drop(large);
        assert!(admit(&request(30_000), &places).is_ok());
    }
}
