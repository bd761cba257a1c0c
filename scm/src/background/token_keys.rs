//! Rotates the keys that sign block tokens.

use std::sync::Arc;

use runtime::{PassError, PassStatus, Reconcile, Requeue};
use scm_core::commands::{AddTokenKey, KeyAdded};
use scm_core::plan::token_keys::Rotation;
use scm_core::rows::{TokenKeyRow, all};
use serde::Serialize;
use tracing::info;
use types::Timestamp;

use crate::log::pass_fault;
use crate::service::ScmService;

pub(super) struct TokenKeyRotation(pub(super) Arc<ScmService>);

#[derive(Debug, Serialize)]
pub(super) struct KeyReport {
    keys: usize,
    newest: Option<u32>,
}

impl Reconcile for TokenKeyRotation {
    const NAME: &'static str = "token-keys";
    type Report = KeyReport;

    async fn pass(&mut self, now: Timestamp) -> Result<PassStatus<KeyReport>, PassError> {
        let scm = &*self.0;
        let keys = scm.log().read(|tables| all::<TokenKeyRow>(tables)).map_err(pass_fault)?;
        let report = KeyReport { keys: keys.len(), newest: keys.last().map(|(id, _)| *id) };
        let policy = scm.config().token_keys();
        if let Some(Rotation { drop }) =
            scm.leader().with(|state| state.key_ages(&keys).rotation(&keys, now, &policy))?
        {
            let mut secret = [0; 32];
            scm.entropy().fill(&mut secret);
            let removed = drop.len();
            let change = AddTokenKey {
                after: report.newest,
                key: policy.key(secret, now),
                now,
                drop: Some(drop),
            };
            if scm.log().carry_out(change).await? == KeyAdded::Added {
                info!(removed, "added a token key");
            }
        }
        Ok(PassStatus { requeue: Requeue::AfterInterval, report })
    }
}
