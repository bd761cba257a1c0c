//! Lists the cluster's live processes, using a directory supplied by the server.

use std::sync::Arc;

use om_api as api;
use rpc::{CallContext, CallError, Never};

use super::OmService;

/// Provides the list of live processes.
pub trait ServiceDirectory: Send + Sync + 'static {
    /// Returns all live processes, sorted by kind and name.
    fn services(&self) -> Vec<api::ServiceInfo>;
}

impl OmService {
    /// Sets the provider of the process list. Before this call, the list is unavailable.
    pub fn set_directory(&self, directory: Arc<dyn ServiceDirectory>) {
        let _ = self.directory.set(directory);
    }

    pub(super) async fn list_services(
        &self,
        _: CallContext,
        (): (),
    ) -> Result<Vec<api::ServiceInfo>, CallError<Never>> {
        match self.directory.get() {
            Some(directory) => Ok(directory.services()),
            None => Err(CallError::unavailable("the process list is not available yet")),
        }
    }
}
