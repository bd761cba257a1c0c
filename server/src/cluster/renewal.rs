//! Renews certificates long before they expire, without a restart.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use pki::enroll::{self, EnrollError};
use pki::{JoinToken, NodeIdentity, Tls};
use runtime::Clock;
use tracing::{error, info, warn};
use types::Endpoint;

const CHECK_INTERVAL: Duration = Duration::from_secs(600);

/// Keeps this process's certificate from expiring.
pub(super) struct Renewal {
    pub(super) tls: Tls,
    /// Directory with the identity files.
    pub(super) folder: PathBuf,
    pub(super) scms: Vec<Endpoint>,
    pub(super) token: JoinToken,
    pub(super) clock: Arc<dyn Clock>,
}

impl Renewal {
    pub(super) async fn run(self) {
        loop {
            if self.tls.identity().wants_renewal(self.clock.now()) {
                self.renew().await;
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    /// Requests and installs a new identity. Stores the new identity before using it, so that a
    /// restart does not fall back to the old one.
    async fn renew(&self) {
        let identity = match self.request().await {
            Ok(identity) => identity,
            Err(error) => return warn!(%error, "cannot renew the certificate, will retry"),
        };
        if identity.authority() != self.tls.identity().authority() {
            return error!(
                node = %identity.node(),
                "the renewed certificate is from another cluster, ignoring it"
            );
        }
        let (renewed, present) = (identity.expires(), self.tls.identity().expires());
        if renewed <= present {
            // This happens if the SCM's clock is far behind.
            return warn!(
                %renewed,
                %present,
                "renewal did not extend the certificate's expiry, will retry"
            );
        }
        if let Err(error) = identity.store(&self.folder) {
            return error!(%error, "cannot store the renewed certificate");
        }
        match self.tls.replace(identity) {
            Ok(()) => info!("renewed the certificate"),
            Err(error) => error!(%error, "cannot use the renewed certificate"),
        }
    }

    async fn request(&self) -> Result<NodeIdentity, EnrollError> {
        let before = self.tls.identity();
        if !before.is_over(self.clock.now()) {
            return enroll::renew(&self.scms, &self.tls).await;
        }
        // The certificate expired before it could be renewed, because the SCMs were unreachable or
        // the machine was suspended. Members reject expired certificates, so re-enroll with the
        // join token.
        let node = before.node();
        enroll::client(&self.scms, &self.token, node.role, &node.name, Duration::ZERO).await
    }
}
