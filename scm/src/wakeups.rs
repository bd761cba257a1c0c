//! Wakes background services when there is work for them.

use runtime::Reconcilers;

pub(crate) const PIPELINES: &str = "pipelines";
pub(crate) const CONTAINERS: &str = "containers";
pub(crate) const REPLICA_REPAIR: &str = "replica-repair";
pub(crate) const BLOCK_DELETION: &str = "block-deletion";

/// Wakes the services that react to changes to datanodes, pipelines or replicas.
pub(crate) fn wake(services: &Reconcilers) {
    for name in [PIPELINES, CONTAINERS, REPLICA_REPAIR] {
        services.wake(name);
    }
}

/// Wakes the block deletion service, which has work to do whenever deletions are queued or
/// datanodes complete earlier ones.
pub(crate) fn wake_deletions(services: &Reconcilers) {
    services.wake(BLOCK_DELETION);
}
