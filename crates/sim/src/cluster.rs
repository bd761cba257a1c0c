//! Machines of a simulated cluster. Each has a disk, an endpoint, and a process that can be killed
//! and restarted.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use types::Endpoint;

use crate::network::Network;
use crate::os::{self, DiskId, Power};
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
    pub(crate) uses_disk: bool,
    pub(crate) has_blocks: bool,
    /// Whether a fault may have damaged blocks on this machine.
    pub(crate) has_bad_data: bool,
    /// Whether a bit has flipped in the log. If the process reports it, an operator wipes the disk.
    pub(crate) has_damaged_log: bool,
    /// Asks the leader of this machine's Raft group to remove it. `None` if it is not a member.
    pub(crate) leave_group: Option<Box<dyn Fn()>>,
    /// Asks the SCM to decommission this datanode, or to cancel that. `None` if the machine must
    /// stay in service.
    pub(crate) decommission: Option<Box<dyn Fn(scm_api::DecommissionAction)>>,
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
        os::trace("violation");
        tracing::error!(what, "violation");
        let mut known = self.0.lock();
        if !known.contains(&what) {
            known.push(what);
        }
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
            uses_disk: true,
            has_blocks: false,
            has_bad_data: false,
            has_damaged_log: false,
            leave_group: None,
            decommission: None,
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

    /// Kills the process. A machine whose process has already ended can still lose its power.
    pub(crate) fn kill(&mut self, network: &Network, power: Power) {
        let process = self.process.take();
        process.iter().for_each(Process::kill);
        match power {
            Power::Kept if process.is_none() => return,
            Power::Kept => network.detach(&self.endpoint),
            Power::Lost => network.power_off(&self.endpoint),
        }
        self.disk.restart(power);
        if power == Power::Lost && Bug::WipedMember.is_planted() {
            self.disk.wipe();
        }
    }
}

/// Returns whether a process has exited because of damage in its log, either at its start or when
/// it read an entry later.
fn reports_damaged_log(reason: &str) -> bool {
    ["Damaged", "damaged", "is not at byte"].iter().any(|sign| reason.contains(sign))
}

impl Cluster {
    /// Returns the machines whose processes have exited. An exit without a disk fault is a
    /// violation.
    pub(crate) fn collect_ended(&mut self) -> Vec<usize> {
        let mut ended = Vec::new();
        for (at, machine) in self.machines.iter_mut().enumerate() {
            let Some(process) = &machine.process else { continue };
            let found_damage = machine.has_damaged_log
                && process.end().is_some_and(|why| reports_damaged_log(&why));
            let (why, is_expected) = match process.end() {
                Some(why) => (why, machine.is_excused || found_damage),
                None if os::is_alive(process.pid) => continue,
                None => ("killed by a fault".to_owned(), true),
            };
            if is_expected || why == STOPPED {
                tracing::warn!(machine = %machine.endpoint, why, "process ended");
            } else {
                self.violations.add(format!("{} exited unexpectedly: {why}", machine.endpoint));
            }
            machine.kill(&self.network, Power::Kept);
            if found_damage {
                machine.has_damaged_log = false;
                machine.disk.wipe();
            }
            ended.push(at);
        }
        ended
    }
}
