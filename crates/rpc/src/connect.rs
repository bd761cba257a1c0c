//! Maps endpoints to callers.

use std::sync::Arc;

use types::Endpoint;

use crate::Caller;

/// Returns a caller for each endpoint. This does not open a connection; the first call does.
pub trait Connect: Send + Sync + 'static {
    fn caller(&self, endpoint: &Endpoint) -> Arc<dyn Caller>;
}
