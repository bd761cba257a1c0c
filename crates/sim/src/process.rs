//! Simulated processes. Each has its own thread with a runtime, and can be killed at any time.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use runtime::Shutdown;
use tokio::runtime::Handle;
use tokio::sync::watch;

use crate::os::{self, DiskId, Pid};

/// Process that has been started. It may have exited since.
pub(crate) struct Process {
    pub(crate) pid: Pid,
    stop: Shutdown,
    /// Reason why the process exited on its own. `None` if it is running or was killed.
    ended: watch::Receiver<Option<String>>,
}

impl Process {
    /// Runs `main` in a new process. Unlike the `trioxide` binary, the process has a
    /// single-threaded runtime, but its blocking tasks and the log writer run on their own threads.
    pub(crate) fn start<M, F>(disk: Option<DiskId>, main: M) -> Self
    where
        M: FnOnce() -> F + Send + 'static,
        F: Future<Output = String>,
    {
        let (end, ended) = watch::channel(None);
        let stop = Shutdown::default();
        let killed = stop.clone();
        let pid = os::start_process(disk, move || {
            let built = tokio::runtime::Builder::new_current_thread().enable_time().build();
            let runtime =
                built.unwrap_or_else(|error| panic!("cannot create the runtime: {error}"));
            let reason = runtime.block_on(async {
                tokio::select! {
                    biased;
                    () = killed.started() => None,
                    reason = main() => Some(reason),
                }
            });
            // A process that has been killed fails sooner or later, but not on its own.
            if let Some((reason, me)) = reason.zip(os::current().filter(|me| os::is_alive(*me))) {
                os::kill(me);
                end.send_replace(Some(reason));
            }
            // A blocking task of a killed process may wait forever.
            runtime.shutdown_background();
        });
        Self { pid, stop, ended }
    }

    /// Kills the process immediately. Nothing that it does afterwards has any effect.
    pub(crate) fn kill(&self) {
        os::kill(self.pid);
        self.stop.start();
    }

    /// Returns the reason why the process exited on its own, if it did.
    pub(crate) fn end(&self) -> Option<String> {
        self.ended.borrow().clone()
    }
}

/// Access from the outside to a component of a machine's current process.
#[derive(Clone)]
pub(crate) struct Probe<T>(Arc<Mutex<Option<(Pid, Handle, T)>>>);

impl<T> Default for Probe<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T: Clone> Probe<T> {
    /// Time after which a task is canceled, like a request whose client has given up.
    const TIMEOUT: Duration = Duration::from_secs(8);

    /// Publishes a component of the calling process.
    pub(crate) fn set(&self, component: T) {
        let Some(pid) = os::current().filter(|pid| os::is_alive(*pid)) else { return };
        let former = self.0.lock().replace((pid, Handle::current(), component));
        // Destructors of the dead process must not run here, where they could use the disk.
        std::mem::forget(former);
    }

    pub(crate) fn is_running(&self) -> bool {
        self.0.lock().as_ref().is_some_and(|(pid, ..)| os::is_alive(*pid))
    }

    /// Starts a task in the process, without waiting for it.
    pub(crate) fn spawn<F>(&self, task: impl FnOnce(T) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let Some((_, runtime, component)) = self.0.lock().clone() else { return };
        runtime.spawn(task(component));
    }

    /// Runs a task in the process. Returns `None` if the process dies or the task takes too long.
    pub(crate) async fn run<F>(&self, task: impl FnOnce(T) -> F) -> Option<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let (pid, runtime, component) = self.0.lock().clone()?;
        let mut running = runtime.spawn(task(component));
        let outcome = tokio::time::timeout(Self::TIMEOUT, &mut running).await;
        running.abort();
        outcome.ok()?.ok().filter(|_| os::is_alive(pid))
    }
}
