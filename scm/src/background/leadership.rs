//! Starts and stops the leader's duties when leadership changes.

use std::sync::Arc;
use std::time::Duration;

use pki::ClusterCa;
use scm_core::commands::{Initialize, SkipIds};
use scm_core::rows::ClusterRow;
use tracing::{info, warn};
use types::ClusterId;

use crate::authority;
use crate::log::CommandError;
use crate::service::ScmService;
use crate::wakeups::wake;

/// Pause between attempts to start the leader's duties. An attempt fails if the new leader cannot
/// reach a majority.
const PAUSE: Duration = Duration::from_millis(100);

pub(super) async fn run(scm: Arc<ScmService>) {
    let mut leadership = scm.leader().leadership();
    let mut begun = None;
    loop {
        let now = leadership.borrow_and_update().clone();
        if !now.is_me {
            if begun.take().is_some() {
                info!(leader = ?now.leader, term = now.term, "no longer leading");
            }
            scm.leader().end();
        } else if begun != Some(now.term) {
            scm.leader().end();
            match become_leader(&scm).await {
                Ok(cluster) => {
                    info!(%cluster, term = now.term, "started leading");
                    scm.leader().begin(now.term);
                    begun = Some(now.term);
                    wake(scm.reconcilers());
                }
                Err(why) => {
                    warn!(
                        %why,
                        term = now.term,
                        "cannot start the leader's duties yet, will retry"
                    );
                    // Try again after the pause, or as soon as leadership changes.
                    let _ = tokio::time::timeout(PAUSE, leadership.changed()).await;
                    continue;
                }
            }
        }
        if leadership.changed().await.is_err() {
            scm.leader().end();
            return;
        }
    }
}

#[derive(Debug, thiserror::Error)]
enum BecomeLeaderError {
    #[error(transparent)]
    Command(#[from] CommandError),
    #[error(transparent)]
    Storage(#[from] tables::StorageFault),
    #[error("cannot create the certificate authority: {0}")]
    Authority(String),
}

/// Waits until this member has applied the whole log, and initializes the cluster if necessary. If
/// the cluster is already initialized, skips a range of ids before this leader assigns any.
async fn become_leader(scm: &ScmService) -> Result<ClusterId, BecomeLeaderError> {
    scm.log().barrier().await?;
    if let Some(cluster) = scm.log().read(|tables| ClusterRow::read(tables))? {
        scm.log().carry_out(SkipIds::new(scm.entropy().u64())).await?;
        return Ok(cluster.id);
    }
    let first = first_entry(scm)?;
    Ok(scm.log().carry_out(first).await?.cluster.id)
}

/// Creates the command that sets the cluster's identity, authority and first token key.
fn first_entry(scm: &ScmService) -> Result<Initialize, BecomeLeaderError> {
    let now = scm.clock().now();
    let failed = |why: &dyn std::fmt::Display| BecomeLeaderError::Authority(why.to_string());
    let genesis = scm.authority_parts().and_then(|parts| parts.genesis.as_ref());
    let id = genesis.map_or_else(|| ClusterId::from_u128(scm.entropy().u128()), |ca| ca.cluster());
    let authority = match scm.authority_parts() {
        None => None,
        Some(parts) => {
            let sealed = match genesis {
                Some(ca) => authority::seal(ca, &parts.join_tokens, scm.entropy()),
                None => {
                    let ca = ClusterCa::generate(id, now).map_err(|why| failed(&why))?;
                    authority::seal(&ca, &parts.join_tokens, scm.entropy())
                }
            };
            Some(sealed.map_err(|why| failed(&why))?)
        }
    };
    let mut secret = [0; 32];
    scm.entropy().fill(&mut secret);
    // The first key can be used immediately. Until the datanodes know it, no blocks are leased, and
    // therefore no tokens are signed.
    Ok(Initialize { id, now, authority, token_key: scm.config().token_keys().key(secret, now) })
}
