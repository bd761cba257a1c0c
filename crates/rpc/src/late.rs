//! A service that is registered before it has started.

use std::fmt;
use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use bytes::Bytes;

use crate::{CallContext, CallFault, NotApplied, Reply, Service};

/// Placeholder for a service that starts after its listener.
pub struct LateService {
    id: u8,
    service: OnceLock<Arc<dyn Service>>,
}

impl LateService {
    pub fn new(id: u8) -> Self {
        Self { id, service: OnceLock::new() }
    }

    /// Passes all later calls to `service`. Earlier calls were refused as unavailable.
    pub fn begin(&self, service: Arc<dyn Service>) {
        assert_eq!(self.id, service.id(), "the service id must match its placeholder");
        let _ = self.service.set(service);
    }
}

#[async_trait]
impl Service for LateService {
    fn id(&self) -> u8 {
        self.id
    }

    async fn handle(
        &self,
        method: u8,
        cx: CallContext,
        request: Bytes,
    ) -> Result<Reply, CallFault> {
        match self.service.get() {
            Some(service) => service.handle(method, cx, request).await,
            None => Err(CallFault::NotApplied(NotApplied::Unavailable("starting".to_owned()))),
        }
    }
}

impl fmt::Debug for LateService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LateService").field("id", &self.id).finish_non_exhaustive()
    }
}
