//! Machines of a simulated cluster. Each has a disk, an endpoint, and a process that can be killed
//! and restarted.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use types::Endpoint;

use crate::network::Network;
use crate::os::{DiskId, Power};
use crate::planted::Bug;
use crate::process::Process;

/// Reason with which a process exits after it was asked to stop.
pub(crate) const STOPPED: &str = "stopped on request";

pub(crate) struct Machine {
    pub(crate) endpoint: Endpoint,
    pub(crate) disk: DiskId,
    start: Box<dyn Fn(DiskId) -> Process>,
    pub(crate) process: Option<Process>,
    /// Whether the machine's disk has had faults since the last start. They may cause the process
    /// to exit.
    pub(crate) is_excused: bool,
    /// Whether faults may destroy synced data on this machine. Only one machine of each role is
    /// expendable, because no cluster survives the loss of a majority's data.
    pub(crate) is_expendable: bool,
    pub(crate) has_blocks: bool,
    /// Asks the process to hand over its leadership and exit.
    pub(crate) stop: Arc<Notify>,
}

pub(crate) struct Cluster {
    pub(crate) machines: Vec<Machine>,
    pub(crate) network: Network,
    pub(crate) violations: Violations,
}

/// Violated properties, in the order in which they were detected.
#[derive(Clone, Default)]
pub(crate) struct Violations(Arc<Mutex<Vec<String>>>);

impl Violations {
    pub(crate) fn add(&self, what: String) {
        crate::os::trace("violation");
        tracing::error!(what, "violation");
        self.0.lock().push(what);
    }

    pub(crate) fn all(&self) -> Vec<String> {
        self.0.lock().clone()
    }
}

impl Machine {
    pub(crate) fn new(
        endpoint: Endpoint,
        disk: DiskId,
        start: impl Fn(DiskId) -> Process + 'static,
    ) -> Self {
        Self {
            endpoint,
            disk,
            start: Box::new(start),
            process: None,
            is_excused: false,
            is_expendable: false,
            has_blocks: false,
            stop: Arc::default(),
        }
    }

    pub(crate) fn is_running(&self) -> bool {
        self.process.is_some()
    }

    pub(crate) fn start(&mut self) {
        if self.process.is_none() {
            tracing::warn!(machine = %self.endpoint, "starting");
            self.is_excused = self.disk.has_faults();
            self.process = Some((self.start)(self.disk));
        }
    }

    pub(crate) fn kill(&mut self, network: &Network, power: Power) {
        if let Some(process) = self.process.take() {
            process.kill();
            network.detach(&self.endpoint);
            self.disk.restart(power);
            if power == Power::Lost && Bug::WipedMember.is_planted() {
                self.disk.wipe();
            }
        }
    }
}

impl Cluster {
    /// Returns the machines whose processes have exited. An exit without a disk fault is a
    /// violation.
    pub(crate) fn collect_ended(&mut self) -> Vec<usize> {
        let mut ended = Vec::new();
        for (at, machine) in self.machines.iter_mut().enumerate() {
            let cut = machine.disk.has_lost_power().then(|| "the power failed".to_owned());
            let is_expected = cut.is_some() || machine.is_excused;
            let Some(why) = cut.or_else(|| machine.process.as_ref()?.end()) else { continue };
            if is_expected || why == STOPPED {
                tracing::warn!(machine = %machine.endpoint, why, "process ended");
            } else {
                self.violations.add(format!("{} exited unexpectedly: {why}", machine.endpoint));
            }
            machine.kill(&self.network, Power::Kept);
            ended.push(at);
        }
        ended
    }
}
