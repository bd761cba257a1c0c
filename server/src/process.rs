//! Process lifecycle: sets up telemetry and the runtime, runs the main task, and shuts down
//! gracefully on SIGTERM or SIGINT.

use std::error::Error;
use std::future::Future;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use raft_node::RaftHost;
use runtime::{Clock, Entropy, Shutdown, SystemClock, SystemEntropy};
use server_config::{Config, LogFormat};
use server_process::{Metrics, telemetry};
use tokio::signal::unix::SignalKind;
use tokio::sync::watch;
use tracing::{error, info, warn};

/// Components that every role needs.
#[derive(Clone)]
pub(crate) struct Parts {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) entropy: Arc<dyn Entropy>,
    pub(crate) metrics: Metrics,
    /// Clone of `stages.clients`.
    pub(crate) shutdown: Shutdown,
    pub(crate) stages: Stages,
    pub(crate) faults: Faults,
}

/// Stages of a graceful shutdown: first the client-facing listeners, then the roles behind them,
/// then the write-ahead log.
#[derive(Debug, Clone, Default)]
pub(crate) struct Stages {
    pub(crate) clients: Shutdown,
    pub(crate) roles: Shutdown,
    pub(crate) log: Shutdown,
}

impl Stages {
    /// Stops one stage after the other. Returns at once if an earlier call has done that.
    pub(crate) async fn stop(&self) {
        if self.log.has_started() {
            return;
        }
        for stage in [&self.clients, &self.roles, &self.log] {
            stage.start();
            if !stage.drained(DRAIN).await {
                warn!("timed out waiting for tasks to finish, shutting down anyway");
            }
        }
    }
}

/// Reports the first fatal fault: a failed log sync or corrupt tables.
#[derive(Clone)]
pub(crate) struct Faults(watch::Sender<Option<String>>);

impl Faults {
    /// Starts watching a log and its Raft groups.
    pub(crate) fn watch(&self, host: &RaftHost) {
        let (host, faults) = (host.clone(), self.0.clone());
        tokio::spawn(async move { faults.send_replace(Some(host.failed().await)) });
    }

    async fn first(&self) -> String {
        let mut faults = self.0.subscribe();
        let first = faults.wait_for(Option::is_some).await.map(|fault| fault.clone());
        match first {
            Ok(Some(fault)) => fault,
            _ => std::future::pending().await,
        }
    }
}

pub(crate) type Failed = Box<dyn Error + Send + Sync>;

/// Grace period for in-flight requests at each shutdown stage.
const DRAIN: Duration = Duration::from_secs(15);

/// Runs `work` until it fails or the process is asked to stop.
pub(crate) fn run<F, Fut>(config: Config, work: F) -> ExitCode
where
    F: FnOnce(Config, Parts) -> Fut,
    Fut: Future<Output = Result<(), Failed>> + Send + 'static,
{
    let format = match config.log.format {
        LogFormat::Text => telemetry::LogFormat::Text,
        LogFormat::Json => telemetry::LogFormat::Json,
    };
    let metrics = match telemetry::start(config.log.level.as_deref(), format) {
        Ok(metrics) => metrics,
        Err(error) => {
            eprintln!("trioxide: {error}");
            return ExitCode::from(2);
        }
    };
    config.log_notices();
    block_on(async move {
        let stages = Stages::default();
        let parts = Parts {
            clock: Arc::new(SystemClock),
            entropy: Arc::new(SystemEntropy),
            metrics,
            shutdown: stages.clients.clone(),
            stages: stages.clone(),
            faults: Faults(watch::Sender::new(None)),
        };
        let (stopper, faults) = (parts.shutdown.clone(), parts.faults.clone());
        tokio::spawn(async move {
            runtime::wait_for_signal(&[SignalKind::terminate(), SignalKind::interrupt()]).await;
            info!("stopping");
            stopper.start();
        });
        // Run the work in its own task, so that after a fault the process can exit without waiting
        // for it.
        let outcome = tokio::select! {
            outcome = tokio::spawn(work(config, parts)) => {
                outcome.unwrap_or_else(|panic| Err(panic.into()))
            }
            fault = faults.first() => return end_at_once(&fault),
        };
        // After a failed start, the roles that did start are still running. Stop them first, so
        // that the reason for the failure is the last thing in the log.
        stages.stop().await;
        match outcome {
            Ok(()) => {
                info!("stopped");
                ExitCode::SUCCESS
            }
            Err(error) => {
                error!(%error, "exiting due to an error");
                eprintln!("trioxide: {}", chain(error.as_ref()));
                ExitCode::FAILURE
            }
        }
    })
}

/// Exits without a graceful shutdown. In-flight requests can no longer succeed, and their clients
/// notice immediately because the connections close. Every acknowledged write is on disk.
fn end_at_once(fault: &str) -> ExitCode {
    error!(fault, "unrecoverable fault, exiting");
    eprintln!("trioxide: {fault}; exiting. Check the disk before you restart");
    ExitCode::FAILURE
}

pub(crate) fn block_on(work: impl Future<Output = ExitCode>) -> ExitCode {
    match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => {
            let code = runtime.block_on(work);
            // Abort the remaining tasks. Every acknowledged write is already durable.
            runtime.shutdown_background();
            code
        }
        Err(error) => {
            eprintln!("trioxide: cannot start the async runtime: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Formats an error and its sources on one line.
fn chain(error: &(dyn Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut below = error.source();
    while let Some(source) = below {
        let source_text = source.to_string();
        if !text.contains(&source_text) {
            text.push_str(": ");
            text.push_str(&source_text);
        }
        below = source.source();
    }
    text
}
