//! Counts a server's events with `perf`. Tracepoints and uprobes usually require root.
//!
//! Counting slows the server down, so it has passes of its own. A uprobe costs far more than the
//! allocation that it counts, and a slower server forms different batches. Allocations are
//! therefore counted apart from the other events.

use std::io::{Read, Write};
use std::process::{Command, Stdio};

use crate::child::{Started, output};
use crate::error::BenchError;

/// Functions of mimalloc through which Rust code allocates or reallocates.
const ALLOCATORS: [&str; 3] = ["mi_malloc_aligned", "mi_zalloc_aligned", "mi_realloc_aligned"];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Counter {
    Instructions,
    SystemCalls,
    ContextSwitches,
    Allocations,
    Syncs,
}

/// Counters, each with one of the perf events whose sum it is.
pub(crate) type Events = Vec<(Counter, String)>;

/// Returns the events of the kernel and the CPU that this user can count on this machine.
pub(crate) fn available_events() -> Events {
    let events = [
        (Counter::Instructions, "instructions"),
        (Counter::SystemCalls, "raw_syscalls:sys_enter"),
        // Without privileges, the event `context-switches` reports zero instead of failing.
        (Counter::ContextSwitches, "sched:sched_switch"),
        (Counter::Syncs, "syscalls:sys_enter_fsync"),
        (Counter::Syncs, "syscalls:sys_enter_fdatasync"),
    ];
    let is_available = |event: &(Counter, String)| {
        let counting = Counting::start(&[std::process::id()], vec![event.clone()]);
        counting.and_then(Counting::finish).is_ok()
    };
    events
        .map(|(counter, name)| (counter, name.to_owned()))
        .into_iter()
        .filter(is_available)
        .collect()
}

/// Uprobes on the allocator of a binary. They cost nothing while no pass counts them, and are
/// removed when this value is dropped.
#[derive(Debug)]
pub(crate) struct AllocationProbes {
    group: String,
}

impl AllocationProbes {
    pub(crate) fn add(pid: u32) -> Result<Self, BenchError> {
        let probes = Self { group: format!("trioxide_bench_{pid}") };
        let binary = std::fs::read_link(format!("/proc/{pid}/exe"));
        let binary = binary.map_err(BenchError::io("finding the server's binary"))?;
        let mut command = Command::new("perf");
        command.args(["probe", "--no-inlines", "--exec"]).arg(binary);
        for function in ALLOCATORS {
            command.args(["--add", &format!("{}:{function}={function}", probes.group)]);
        }
        output(&mut command)?;
        Ok(probes)
    }

    pub(crate) fn events(&self) -> Events {
        ALLOCATORS.map(|name| (Counter::Allocations, format!("{}:{name}", self.group))).into()
    }
}

impl Drop for AllocationProbes {
    fn drop(&mut self) {
        let _ = output(Command::new("perf").args(["probe", "--del", &format!("{}:*", self.group)]));
    }
}

/// Running `perf stat`.
#[derive(Debug)]
pub(crate) struct Counting {
    perf: Started,
    events: Events,
}

impl Counting {
    /// Attaches to the processes. perf counts while its own child `cat` runs: an echo shows that
    /// counting has begun, and the end of the input stops it.
    pub(crate) fn start(pids: &[u32], events: Events) -> Result<Self, BenchError> {
        let pids: Vec<_> = pids.iter().map(u32::to_string).collect();
        let mut command = Command::new("perf");
        command.args(["stat", "--field-separator", ";", "--pid", &pids.join(",")]);
        command.args(events.iter().flat_map(|(_, event)| ["--event", event]));
        command.args(["--", "cat"]).env("LC_ALL", "C");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut perf = Started::start(&mut command)?;
        if let (Some(input), Some(echo)) = (&mut perf.0.stdin, &mut perf.0.stdout) {
            // If perf has failed, `finish` returns its message.
            let _ = input.write_all(b"\n").and_then(|()| echo.read_exact(&mut [0]));
        }
        Ok(Self { perf, events })
    }

    /// Returns the count of each event.
    pub(crate) fn finish(mut self) -> Result<Vec<(Counter, f64)>, BenchError> {
        drop(self.perf.0.stdin.take());
        let text = self.perf.0.stderr.take().map(std::io::read_to_string).transpose();
        let text = text.map_err(BenchError::io("reading perf's output"))?.unwrap_or_default();
        let counts =
            self.events.iter().map(|(counter, name)| Some((*counter, count(&text, name)?)));
        let counts: Option<_> = counts.collect();
        counts.ok_or_else(|| BenchError::Unexpected(format!("perf stat failed: {}", text.trim())))
    }
}

/// Finds an event in the output of `perf stat`, whose lines start with `count;unit;event`.
fn count(text: &str, event: &str) -> Option<f64> {
    match text.lines().find(|line| line.split(';').nth(2) == Some(event))?.split(';').next()? {
        // The process did not run while perf was attached.
        "<not counted>" => Some(0.0),
        count => count.parse().ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unsupported_event_has_no_count() {
        let text = "<not supported>;;instructions;0;100.00;;\n29;;a:b;1451506;100.00;;\n";
        assert_eq!(count(text, "a:b"), Some(29.0));
        assert_eq!(count(text, "instructions"), None);
        assert_eq!(count("Error: access denied", "a:b"), None);
    }
}
