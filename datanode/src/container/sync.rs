//! Coalesces concurrent sync requests for a file into one `fdatasync`.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::disk::DataFile;

/// Coalesces syncs on one file. Requests that arrive during a sync share the next one.
#[derive(Debug)]
pub(crate) struct Syncer {
    state: Mutex<State>,
    /// Held from the start of a sync until its failure is recorded. Linux reports a writeback error
    /// to only one sync of a file descriptor, so a concurrent sync would succeed without its pages.
    syncing: Mutex<()>,
    /// Sequence number of the last durable request, or the sync error. After a failure, all later
    /// requests fail, too.
    done: watch::Sender<Result<u64, Arc<str>>>,
}

#[derive(Debug, Default)]
struct State {
    requested: u64,
    is_running: bool,
}

impl Default for Syncer {
    fn default() -> Self {
        Self { state: Mutex::default(), syncing: Mutex::default(), done: watch::channel(Ok(0)).0 }
    }
}

impl Syncer {
    /// Syncs the file. Everything that was written before the call is durable if this returns `Ok`.
    pub(crate) async fn sync(self: &Arc<Self>, file: &Arc<DataFile>) -> Result<(), Arc<str>> {
        let (mine, must_run) = {
            let mut state = self.state.lock();
            state.requested += 1;
            (state.requested, !std::mem::replace(&mut state.is_running, true))
        };
        if must_run {
            // Sync in a separate task, which continues for the other callers if this call is
            // canceled.
            let (syncer, file) = (Arc::clone(self), Arc::clone(file));
            tokio::task::spawn_blocking(move || syncer.run(&file));
        }
        let mut done = self.done.subscribe();
        let outcome = done.wait_for(|done| done.as_ref().map_or(true, |done| *done >= mine)).await;
        match outcome.as_deref() {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(why)) => Err(Arc::clone(why)),
            Err(_) => Err("the sync task has exited".into()),
        }
    }

    /// Blocking version of [`Self::sync`].
    pub(crate) fn sync_blocking(&self, file: &DataFile) -> Result<(), Arc<str>> {
        let _one_at_a_time = self.syncing.lock();
        // Never retry: the kernel may have dropped the pages that it could not write, and a second
        // sync would succeed without them.
        if let Err(why) = &*self.done.borrow() {
            return Err(Arc::clone(why));
        }
        metrics::counter!("datanode_container_syncs").increment(1);
        file.sync().map_err(|error| {
            let why: Arc<str> = error.to_string().into();
            let _ = self.done.send_replace(Err(Arc::clone(&why)));
            why
        })
    }

    fn run(&self, file: &DataFile) {
        loop {
            let upto = self.state.lock().requested;
            if self.sync_blocking(file).is_err() {
                return;
            }
            self.done.send_modify(|done| {
                if let Ok(done) = done {
                    assert!(*done <= upto, "syncs must complete in request order");
                    *done = upto;
                }
            });
            let mut state = self.state.lock();
            if state.requested == upto {
                state.is_running = false;
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::Need;
    use std::fs::File;

    fn file(dir: &tempfile::TempDir) -> Arc<DataFile> {
        Arc::new(
            DataFile::create(&dir.path().join("f"), &Arc::default(), Need::Data).expect("a file"),
        )
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn many_callers_share_few_syncs_and_all_are_answered() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = file(&dir);
        let syncer = Arc::new(Syncer::default());
        let calls: Vec<_> = (0..64)
            .map(|i| {
                let (syncer, file) = (Arc::clone(&syncer), Arc::clone(&file));
                tokio::spawn(async move {
                    file.write_at(Need::Data, &[i], u64::from(i)).expect("written");
                    syncer.sync(&file).await
                })
            })
            .collect();
        for call in calls {
            assert_eq!(call.await.expect("no panic"), Ok(()));
        }
        assert!(!syncer.state.lock().is_running);
    }

    #[tokio::test]
    async fn no_sync_succeeds_after_a_failed_one() {
        // A pipe cannot be synced.
        let (reader, _writer) = std::io::pipe().expect("a pipe");
        let broken = File::from(std::os::fd::OwnedFd::from(reader));
        let broken = Arc::new(DataFile::over(broken, Arc::default()));
        let syncer = Arc::new(Syncer::default());
        assert!(syncer.sync(&broken).await.is_err());
        let dir = tempfile::tempdir().expect("a directory");
        let good = file(&dir);
        assert!(syncer.sync(&good).await.is_err());
        assert!(syncer.sync_blocking(&good).is_err());
    }
}
