//! Injects faults at random times. Several faults can be active at once, and each one ends after a
//! while.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::ValueEnum;
use scm_api::DecommissionAction::{Cancel, Start};

use crate::cluster::{Cluster, Machine};
use crate::network::Link;
use crate::os::{self, Power, ReadFault};

/// Kinds of faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Fault {
    Kill,
    PowerCut,
    PowerCutOfAll,
    Freeze,
    Pause,
    Isolation,
    OneWayPartition,
    LossyNetwork,
    SlowNetwork,
    ClockJump,
    ClockDrift,
    SlowDisk,
    SyncError,
    WriteError,
    FullDisk,
    PowerCutInSync,
    Stop,
    Wipe,
    BitRot,
    ReadError,
    MisdirectedRead,
    StaleRead,
    LostWrite,
    LogRot,
    KillAtStep,
    LongOutage,
    RemoveMember,
    Decommission,
}

impl Fault {
    /// Returns whether this fault exists only in a whole cluster.
    pub(crate) fn needs_cluster(self) -> bool {
        matches!(self, Self::Stop | Self::Decommission) || self.is_destructive()
    }

    /// Returns whether this fault takes a machine's data or vote away. Such a fault hits only
    /// expendable machines.
    fn is_destructive(self) -> bool {
        self.damages_blocks() || matches!(self, Self::Wipe | Self::LogRot | Self::RemoveMember)
    }

    fn damages_blocks(self) -> bool {
        matches!(
            self,
            Self::BitRot
                | Self::ReadError
                | Self::MisdirectedRead
                | Self::StaleRead
                | Self::LostWrite
        )
    }

    fn needs_disk(self) -> bool {
        matches!(
            self,
            Self::SlowDisk
                | Self::SyncError
                | Self::WriteError
                | Self::FullDisk
                | Self::PowerCutInSync
        )
    }

    fn can_hit(self, machine: &Machine) -> bool {
        (machine.is_running() || self == Self::PowerCut)
            && (machine.uses_disk || !self.needs_disk())
            && (machine.is_expendable || !self.is_destructive())
            && (machine.has_blocks || !self.damages_blocks())
            && (machine.leave_group.is_some() || self != Self::RemoveMember)
            && (machine.decommission.is_some() || self != Self::Decommission)
    }
}

/// How to end a fault.
#[derive(Debug, Clone, Copy)]
enum End {
    Start(usize),
    /// Restarts a process that is running.
    Restart(usize),
    /// Restores the links with this [`Link::fault`].
    Links(u64),
    Disk(usize),
    Clock(usize),
    Drift(usize),
}

pub(crate) struct Nemesis {
    /// Kinds of faults in this run. Each seed chooses some of them, because a cluster with all of
    /// them rarely makes progress.
    chosen: Vec<Fault>,
    /// Maximum pause between two faults.
    pause: Duration,
    pub(crate) max_clock_jump: Duration,
    ends: BTreeMap<(Duration, u64), End>,
    injected: u64,
    pub(crate) counts: BTreeMap<Fault, u64>,
}

fn millis(range: std::ops::Range<u64>) -> Duration {
    Duration::from_millis(range.start + os::below(range.end - range.start))
}

impl Nemesis {
    pub(crate) fn new(faults: &[Fault], cluster: &Cluster) -> Self {
        // With few kinds, each one occurs often, and so do their combinations.
        let eighths = [1, 1, 2, 4, 6, 8][os::below(6) as usize];
        let mut chosen: Vec<Fault> =
            faults.iter().copied().filter(|_| os::below(8) < eighths).collect();
        if chosen.is_empty() {
            chosen = faults.to_vec();
        }
        let pause = millis(1500..30_000) / cluster.machines.len() as u32;
        let max_clock_jump = Duration::from_secs([20, 3600][os::below(2) as usize]);
        let (ends, counts) = (BTreeMap::new(), BTreeMap::new());
        Self { chosen, pause, max_clock_jump, ends, injected: 0, counts }
    }

    /// Injects faults until this time, and then ends all faults that are still active.
    pub(crate) async fn run(&mut self, cluster: &mut Cluster, until: Duration) {
        let mut next = os::now() + millis(0..1000);
        while os::now() < until {
            for machine in cluster.collect_ended() {
                self.end_later(millis(200..3000), End::Start(machine));
            }
            if os::now() >= next {
                self.inject(cluster);
                next = os::now() + millis(0..self.pause.as_millis() as u64);
            }
            while let Some(entry) = self.ends.first_entry().filter(|end| end.key().0 <= os::now()) {
                end(cluster, entry.remove());
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        tracing::warn!("all faults end");
        for (_, pending) in std::mem::take(&mut self.ends) {
            end(cluster, pending);
        }
        cluster.collect_ended();
        for machine in &mut cluster.machines {
            machine.disk.heal();
            machine.process.iter().for_each(|process| os::spare(process.pid));
            machine.start();
        }
    }

    fn end_later(&mut self, after: Duration, end: End) {
        self.injected += 1;
        self.ends.insert((os::now() + after, self.injected), end);
    }

    fn inject(&mut self, cluster: &mut Cluster) {
        if self.chosen.is_empty() {
            return;
        }
        let fault = self.chosen[os::below(self.chosen.len() as u64) as usize];
        let targets: Vec<usize> = (0..cluster.machines.len())
            .filter(|at| fault.can_hit(&cluster.machines[*at]))
            .collect();
        let Some(&at) = targets.get(os::below(targets.len() as u64) as usize) else { return };
        tracing::warn!(?fault, machine = %cluster.machines[at].endpoint, "injecting a fault");
        os::trace(&format!("{fault:?} at {}", cluster.machines[at].endpoint));
        *self.counts.entry(fault).or_default() += 1;
        cluster.machines[at].has_bad_data |= fault.damages_blocks();
        match fault {
            Fault::Kill | Fault::PowerCut | Fault::PowerCutOfAll | Fault::LongOutage => {
                self.kill(cluster, at, fault);
            }
            Fault::Wipe => {
                self.kill(cluster, at, fault);
                cluster.machines[at].disk.wipe();
            }
            Fault::PowerCutInSync => cluster.machines[at].disk.cut_power_after(os::below(30)),
            Fault::Stop => cluster.machines[at].stop.notify_waiters(),
            Fault::BitRot => cluster.machines[at].disk.rot(os::CONTAINER),
            Fault::LostWrite => cluster.machines[at].disk.drop_next_write(),
            Fault::LogRot => {
                cluster.machines[at].disk.rot(os::LOG);
                cluster.machines[at].has_damaged_log = true;
                self.end_later(millis(0..5000), End::Restart(at));
            }
            Fault::RemoveMember => {
                cluster.machines[at].leave_group.iter().for_each(|leave| leave());
                // A member asks for admission when it starts.
                self.end_later(millis(100..5000), End::Restart(at));
            }
            Fault::Decommission => {
                let action = [Start, Cancel][os::below(2) as usize];
                cluster.machines[at].decommission.iter().for_each(|ask| ask(action));
            }
            Fault::Freeze
            | Fault::Pause
            | Fault::ClockJump
            | Fault::ClockDrift
            | Fault::KillAtStep => self.disturb(cluster, at, fault),
            Fault::Isolation
            | Fault::OneWayPartition
            | Fault::LossyNetwork
            | Fault::SlowNetwork => self.change_links(cluster, at, fault),
            Fault::SlowDisk
            | Fault::SyncError
            | Fault::WriteError
            | Fault::FullDisk
            | Fault::ReadError
            | Fault::StaleRead
            | Fault::MisdirectedRead => {
                self.break_disk(cluster, at, fault);
            }
        }
    }

    fn kill(&mut self, cluster: &mut Cluster, at: usize, fault: Fault) {
        let power = if fault == Fault::Kill { Power::Kept } else { Power::Lost };
        let is_hit = |machine: usize| machine == at || fault == Fault::PowerCutOfAll;
        for machine in (0..cluster.machines.len()).filter(|machine| is_hit(*machine)) {
            cluster.machines[machine].kill(&cluster.network, power);
            let outage = if fault == Fault::LongOutage { 9000..25_000 } else { 0..5000 };
            self.end_later(millis(outage), End::Start(machine));
        }
    }

    fn disturb(&mut self, cluster: &mut Cluster, at: usize, fault: Fault) {
        let Some(process) = &cluster.machines[at].process else { return };
        match fault {
            Fault::Freeze => os::freeze(process.pid, millis(50..8000)),
            Fault::Pause => {
                os::pause(process.pid, millis(50..8000));
                // A virtual machine that has moved may reach its clients before its peers.
                if os::below(2) == 0 {
                    self.change_links(cluster, at, Fault::Isolation);
                }
            }
            Fault::KillAtStep => os::kill_after(process.pid, os::below(300)),
            Fault::ClockDrift => {
                os::drift(process.pid, [-10, 10][os::below(2) as usize]);
                self.ends.retain(|_, end| !matches!(end, End::Drift(other) if *other == at));
                self.end_later(millis(5000..30_000), End::Drift(at));
            }
            _ => {
                let max = self.max_clock_jump.as_millis() as u64;
                os::shift_clock(process.pid, os::below(2 * max) as i64 - max as i64);
                self.end_later(millis(1000..10_000), End::Clock(at));
            }
        }
    }

    fn change_links(&mut self, cluster: &mut Cluster, at: usize, fault: Fault) {
        let me = &cluster.machines[at].endpoint;
        let (is_inward, is_outward) = match fault {
            Fault::OneWayPartition => [(true, false), (false, true)][os::below(2) as usize],
            _ => (true, true),
        };
        let link = match fault {
            Fault::LossyNetwork => Link { loss: 1 + os::below(30), ..Link::default() },
            Fault::SlowNetwork => Link { delay: millis(10..400), ..Link::default() },
            _ => Link { is_cut: true, ..Link::default() },
        };
        let link = Link { fault: self.injected, ..link };
        for other in cluster.machines.iter().map(|machine| &machine.endpoint) {
            // Leave some links intact, so that the partition is partial.
            if other == me || os::below(5) == 0 {
                continue;
            }
            if is_inward {
                cluster.network.set(other, me, link);
            }
            if is_outward {
                cluster.network.set(me, other, link);
            }
        }
        // Some faults last long enough for the SCM to declare a running datanode dead.
        let length = if os::below(8) == 0 { 9000..20_000 } else { 100..5000 };
        self.end_later(millis(length), End::Links(link.fault));
    }

    fn break_disk(&mut self, cluster: &mut Cluster, at: usize, fault: Fault) {
        let machine = &mut cluster.machines[at];
        machine.is_excused |= fault != Fault::SlowDisk;
        match fault {
            Fault::SyncError => machine.disk.fail_next_sync(),
            Fault::WriteError => machine.disk.fail_next_write(),
            Fault::FullDisk => machine.disk.set_full(true),
            Fault::ReadError => machine.disk.disturb_reads(ReadFault::Error),
            Fault::MisdirectedRead => machine.disk.disturb_reads(ReadFault::Misdirected),
            Fault::StaleRead => machine.disk.disturb_reads(ReadFault::Stale),
            _ => machine.disk.set_slowness(2 + os::below(200)),
        }
        self.end_later(millis(100..8000), End::Disk(at));
    }
}

fn end(cluster: &mut Cluster, end: End) {
    match end {
        End::Start(at) => cluster.machines[at].start(),
        End::Restart(at) => {
            cluster.machines[at].kill(&cluster.network, Power::Kept);
            cluster.machines[at].start();
        }
        End::Links(fault) => cluster.network.heal(fault),
        End::Disk(at) => cluster.machines[at].disk.heal(),
        End::Drift(at) => {
            cluster.machines[at].process.iter().for_each(|process| os::drift(process.pid, 0));
        }
        End::Clock(at) => {
            if let Some(process) = &cluster.machines[at].process {
                os::shift_clock(process.pid, 0);
            }
        }
    }
}
