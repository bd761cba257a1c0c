//! Runs commands from the SCM.
//!
//! The SCM repeats each command until a report shows its effect. A repeated command is ignored
//! while it is still running, and retried if it has failed.

use std::sync::Arc;
use std::time::{Duration, Instant};

use datanode_core::command::PipelineCommand;
use datanode_core::record::ContainerState;
use scm_api::Order;
use tracing::{debug, warn};
use types::{ContainerId, PipelineId};

use crate::ops;
use crate::shared::Inner;

const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Starts a command in a separate task.
pub(crate) fn begin(datanode: &Arc<Inner>, order: Order) {
    let key = key_of(&order);
    if !datanode.orders.under_way.lock().insert(key.clone()) {
        return;
    }
    let datanode = Arc::clone(datanode);
    let shutdown = datanode.shutdown.clone();
    shutdown.spawn_until(async move {
        let _under_way = RunningOrder { datanode: Arc::clone(&datanode), key };
        debug!(?order, "running command from the SCM");
        match carry_out(&datanode, order.clone()).await {
            Ok(true) => datanode.beat.notify_one(),
            // Do not send a heartbeat right away. The SCM would repeat the command in its reply,
            // which would cause an endless loop.
            Ok(false) => {}
            Err(why) => warn!(?order, %why, "cannot execute command from the SCM"),
        }
    });
}

/// Marks a command as running. Once this guard is dropped, the command can be started again.
struct RunningOrder {
    datanode: Arc<Inner>,
    key: String,
}

impl Drop for RunningOrder {
    fn drop(&mut self) {
        self.datanode.orders.under_way.lock().remove(&self.key);
    }
}

fn key_of(order: &Order) -> String {
    match order {
        Order::CreatePipeline { pipeline, .. } | Order::DestroyPipeline { pipeline } => {
            pipeline.to_string()
        }
        Order::CloseContainer { container, .. } => format!("close {container}"),
        Order::ReplicateContainer { container, .. } | Order::DeleteContainer { container } => {
            container.to_string()
        }
        Order::DeleteBlocks { transaction, .. } => format!("delete {transaction}"),
        Order::ReportInFull => "report".to_owned(),
    }
}

/// Executes a command. Returns whether its effect should be reported to the SCM immediately.
async fn carry_out(datanode: &Arc<Inner>, order: Order) -> Result<bool, String> {
    match order {
        Order::CreatePipeline { pipeline, members } => {
            let Some((_, me)) = datanode.store.owner().map_err(|error| error.to_string())? else {
                return Err("not registered yet".to_owned());
            };
            let is_new = datanode.pipelines.get(pipeline).is_none();
            datanode
                .pipelines
                .create(pipeline, members, me)
                .await
                .map_err(|error| error.to_string())?;
            Ok(is_new)
        }
        Order::DestroyPipeline { pipeline } => {
            let was_served = datanode.pipelines.get(pipeline).is_some();
            datanode.pipelines.destroy(pipeline).await.map_err(|error| error.to_string())?;
            Ok(was_served)
        }
        Order::CloseContainer { container, pipeline } => close(datanode, container, pipeline).await,
        Order::ReplicateContainer { container, sources } => {
            let _lock =
                datanode.orders.copies.acquire().await.map_err(|error| error.to_string())?;
            ops::replicate::run(datanode, container, sources)
                .await
                .map_err(|error| error.to_string())
        }
        Order::DeleteContainer { container } => {
            let store = Arc::clone(&datanode.store);
            let was_there = store.get(container).is_some();
            blocking(move || store.delete(container).map_err(|error| error.to_string())).await?;
            Ok(was_there)
        }
        Order::DeleteBlocks { transaction, blocks } => {
            let deleting = Arc::clone(datanode);
            let replica = blocking(move || {
                ops::delete::run(&deleting, &blocks).map_err(|error| error.to_string())
            })
            .await?;
            datanode.orders.deleted.lock().insert((transaction, replica));
            Ok(true)
        }
        Order::ReportInFull => {
            datanode.report_in_full.store(true, std::sync::atomic::Ordering::Release);
            Ok(true)
        }
    }
}

/// Closes a container. Returns whether the state of the local replica has changed.
async fn close(
    datanode: &Arc<Inner>,
    id: ContainerId,
    pipeline: Option<PipelineId>,
) -> Result<bool, String> {
    let container = datanode.store.get(id);
    let state = container.as_ref().map(|container| container.row().state);
    if state == Some(ContainerState::Closed) {
        return Ok(false);
    }
    let pipeline = pipeline.or_else(|| container.as_ref().map(|container| container.pipeline()));
    if let Some(running) = pipeline.and_then(|pipeline| datanode.pipelines.get(pipeline)) {
        // Every member gets this command, but only the leader acts on it: it proposes a log entry
        // that closes all replicas. The leader must propose this entry even if its own replica is
        // no longer open. Otherwise the other replicas would stay open forever.
        if !running.group.is_leader() {
            return Ok(false);
        }
        let command = tables::encode(&PipelineCommand::CloseContainer(id));
        running
            .group
            .propose(None, command, Instant::now() + CLOSE_TIMEOUT)
            .await
            .map_err(|error| error.to_string())?;
        return Ok(datanode.store.get(id).map(|container| container.row().state) != state);
    }
    if let Some(pipeline) = pipeline {
        datanode.pipelines.check_stopped(pipeline).map_err(|error| error.to_string())?;
    }
    let Some(container) = container.filter(|_| state == Some(ContainerState::Open)) else {
        return Ok(false);
    };
    let store = Arc::clone(&datanode.store);
    blocking(move || {
        let row = container.row();
        let closed =
            container.lock_rows().change_state(ContainerState::QuasiClosed, row.is_damaged);
        closed
            .and_then(|()| store.flush(&container.disk, None))
            .map(|_| ())
            .map_err(|error| error.to_string())
    })
    .await?;
    Ok(true)
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    tokio::task::spawn_blocking(work).await.unwrap_or_else(|error| Err(error.to_string()))
}
