//! Runs each simulation in a new process, so that simulations do not share any global state.
//!
//! A launcher is a process that calls [`os::prepare`] once for many simulations. It reads one line
//! of arguments at a time, and forks to run the simulation.

use std::io::{self, BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::Mutex;

use crate::os;

/// Byte that ends the output of a simulation. It is followed by a line with the exit status.
const END: u8 = 0;
const SUCCESS: &str = "success";

/// Launchers that are not running a simulation.
static IDLE: Mutex<Vec<Launcher>> = Mutex::new(Vec::new());

struct Launcher {
    process: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

impl Launcher {
    fn start() -> io::Result<Self> {
        let mut process = Command::new(std::env::current_exe()?)
            .arg("launcher")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let pipes = process.stdin.take().zip(process.stdout.take());
        let (input, output) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
        Ok(Self { process, input, output: BufReader::new(output) })
    }

    /// Returns the output of the simulation and its exit status.
    fn run(&mut self, arguments: &str) -> io::Result<(String, String)> {
        writeln!(self.input, "{arguments}")?;
        let (mut output, mut status) = (Vec::new(), String::new());
        self.output.read_until(END, &mut output)?;
        if output.pop() != Some(END) {
            return Err(io::Error::other("the launcher has exited"));
        }
        self.output.read_line(&mut status)?;
        Ok((String::from_utf8_lossy(&output).into_owned(), status.trim_end().to_owned()))
    }
}

fn idle() -> std::sync::MutexGuard<'static, Vec<Launcher>> {
    IDLE.lock().unwrap_or_else(|error| error.into_inner())
}

/// Runs this program with other arguments, and returns its output. The output is an error if the
/// program has failed.
pub(crate) fn run(arguments: &str) -> Result<String, String> {
    let found = idle().pop();
    let mut launcher = found.map_or_else(Launcher::start, Ok).map_err(|error| error.to_string())?;
    let (output, status) = launcher.run(arguments).map_err(|error| error.to_string())?;
    idle().push(launcher);
    if status == SUCCESS { Ok(output) } else { Err(output + &status) }
}

/// Stops the launchers, and returns the CPU seconds that they and their simulations have used.
pub(crate) fn stop_all() -> f64 {
    for Launcher { mut process, input, .. } in idle().drain(..) {
        drop(input);
        let _ = process.wait();
    }
    os::cpu_seconds_of_children()
}

/// Main function of a launcher. In each forked process, it returns the arguments of the simulation.
/// In the launcher itself, it returns `None` at the end of the input.
pub(crate) fn serve() -> io::Result<Option<String>> {
    os::prepare();
    for arguments in io::stdin().lines() {
        let arguments = arguments?;
        let Some((child, status)) = os::fork_and_wait()? else { return Ok(Some(arguments)) };
        // A simulation that has crashed leaves its disks behind.
        let _ = std::fs::remove_dir_all(disks_of(child));
        let status = if status.success() { SUCCESS.to_owned() } else { status.to_string() };
        writeln!(io::stdout(), "{}{status}", char::from(END))?;
    }
    Ok(None)
}

/// Returns the directory for the simulated disks of a process. Messages contain this path, so its
/// length must be the same in each run.
pub(crate) fn disks_of(process: u32) -> PathBuf {
    PathBuf::from(format!("/dev/shm/trioxide-sim-{process:010}"))
}
