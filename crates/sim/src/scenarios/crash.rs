//! Cuts the power of a whole cluster before one disk operation of a fixed script.
//!
//! The script formats the disks, sends each kind of write, frees blocks, closes a container, sends
//! a snapshot and copies replicas. After the cut, the interrupted request must have taken effect
//! completely or not at all, its retry must succeed, and no block may be lost or leak.

use std::path::Path;
use std::time::Duration;

use super::cluster::{HEALS_WITHIN, SERVES_WITHIN, Settings, build, eventually, start};
use super::inspector::Inspector;
use super::{Report, watch_panics};
use crate::cluster::{Cluster, Machine};
use crate::os::{self, Power, steps};
use crate::roles::node::BLOCK_SIZE;
use crate::s3::Client;
use crate::s3::script::{REQUESTS, Request, Script};

/// Time in which the background services free blocks or close a container.
const BACKGROUND_WORK: Duration = Duration::from_secs(10);

/// Runs the script until the step `cut_before`, or to its end if it has fewer steps. Returns the
/// report and the names of the steps.
pub(crate) async fn run(dir: &Path, cut_before: usize) -> (Report, Vec<String>) {
    let (cluster, inspector, client) = build(dir, Settings::for_crashes());
    watch_panics(&cluster.violations);
    let mut run = Run { cluster, inspector, client, script: Script::default() };
    steps::record(cut_before);
    let played = tokio::select! {
        biased;
        () = power_cut() => Ok(()),
        played = run.play() => played,
    };
    // The script may notice the cut first.
    let played = if steps::is_cut() { Ok(()) } else { played };
    let names = steps::finish();
    for machine in &mut run.cluster.machines {
        machine.kill(&run.cluster.network, Power::Lost);
    }
    if let Err(violation) = played.and(run.recover().await) {
        run.cluster.violations.add(violation);
    }
    let report = Report {
        violations: run.cluster.violations.all(),
        operations: run.client.acknowledged(),
        history: String::new(),
        simulated: os::now(),
        coverage: Default::default(),
    };
    // The processes are still running, and end with the program.
    std::mem::forget(run);
    (report, names)
}

/// Returns soon after the cut, before the script would restart the dead processes.
async fn power_cut() {
    while !steps::is_cut() {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

struct Run {
    cluster: Cluster,
    inspector: Inspector,
    client: Client,
    script: Script,
}

impl Run {
    async fn play(&mut self) -> Result<(), String> {
        steps::begin_phase("format");
        start(&mut self.cluster, &self.inspector, &self.client).await?;
        for (phase, request) in REQUESTS {
            steps::begin_phase(phase);
            self.script.send(&self.client, request).await?;
        }
        steps::begin_phase("free-blocks");
        tokio::time::sleep(BACKGROUND_WORK).await;

        steps::begin_phase("close-container");
        for key in ["/plain/a", "/plain/b", "/plain/c", "/plain/d", "/plain/e", "/plain/f"] {
            self.script.send(&self.client, Request::Put(key, BLOCK_SIZE)).await?;
        }
        tokio::time::sleep(BACKGROUND_WORK).await;

        // The log has been purged by now, so a new member needs a snapshot.
        steps::begin_phase("snapshot");
        self.wipe("om-3");
        let groups = async || self.inspector.check_groups().await;
        eventually(&mut self.cluster, "add a member", HEALS_WITHIN, groups).await?;

        steps::begin_phase("repair");
        self.wipe("dn-3");
        let replicas = async || self.inspector.check_replicas().await;
        eventually(&mut self.cluster, "restore its replicas", HEALS_WITHIN, replicas).await
    }

    fn wipe(&mut self, name: &str) {
        let is_named = |machine: &&mut Machine| machine.endpoint.0 == name;
        for machine in self.cluster.machines.iter_mut().filter(is_named) {
            machine.kill(&self.cluster.network, Power::Lost);
            machine.disk.wipe();
        }
    }

    async fn recover(&mut self) -> Result<(), String> {
        let Self { cluster, inspector, client, script } = self;
        start(cluster, inspector, client).await?;
        let verify = async || script.verify(client).await;
        eventually(cluster, "return its objects", SERVES_WITHIN, verify).await?;
        let retry = async || script.retry(client).await;
        eventually(cluster, "accept the retry", SERVES_WITHIN, retry).await?;
        eventually(cluster, "converge", HEALS_WITHIN, async || {
            inspector.check_leaks().await?;
            inspector.check_replicas().await?;
            inspector.check_groups().await?;
            script.verify(client).await
        })
        .await
    }
}
