//! Child processes that do not outlive the benchmark.

use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use crate::error::BenchError;

/// Time that a child gets to exit after SIGTERM. The servers of `make dist` write their profiles
/// only if they exit normally.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// Child process that is stopped when this value is dropped.
#[derive(Debug)]
pub(crate) struct Started(pub(crate) Child);

impl Started {
    pub(crate) fn start(command: &mut Command) -> Result<Self, BenchError> {
        let name = command.get_program().display().to_string();
        command.spawn().map(Self).map_err(BenchError::io(format!("starting {name}")))
    }
}

impl Drop for Started {
    fn drop(&mut self) {
        let (pid, began) = (Pid::from_child(&self.0), Instant::now());
        let mut is_running = || matches!(self.0.try_wait(), Ok(None));
        if is_running() && kill_process(pid, Signal::TERM).is_ok() {
            while is_running() && began.elapsed() < STOP_TIMEOUT {
                std::thread::sleep(Duration::from_millis(20));
            }
        }
        // These calls fail only if the child has already exited.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Runs a command to its end and returns its standard output.
pub(crate) fn output(command: &mut Command) -> Result<String, BenchError> {
    let name = command.get_program().display().to_string();
    let output = command.stdin(Stdio::null()).output();
    let output = output.map_err(BenchError::io(format!("running {name}")))?;
    if !output.status.success() {
        let message = String::from_utf8_lossy(&output.stderr);
        return Err(BenchError::Unexpected(format!("{name} failed: {}", message.trim())));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
