//! Child processes that do not outlive the benchmark.

use std::process::{Child, Command, Stdio};

use crate::error::BenchError;

/// Child process that is killed when this value is dropped.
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
