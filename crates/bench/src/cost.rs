//! CPU time and memory of the server's processes, and the CPU time of MD5.

use std::hint::black_box;
use std::time::Duration;

use md5::{Digest, Md5};

use crate::error::BenchError;

/// Interval at which [`cpu_time_when_idle`] reads the clocks.
const IDLE_INTERVAL: Duration = Duration::from_millis(40);
/// Limits the wait to one second, because some servers are never idle.
const MAX_IDLE_INTERVALS: usize = 25;

/// Returns the user and system time of these processes, including threads that have exited.
///
/// `/proc/PID/stat` has the same figure in ticks of 10 ms, which is too coarse for a short round.
#[expect(unsafe_code, reason = "rustix cannot read the CPU clock of another process")]
pub(crate) fn cpu_time(pids: &[u32]) -> Result<Duration, BenchError> {
    let read = |pid: &u32| {
        let (mut clock, mut time) = (0, libc::timespec::default());
        // SAFETY: each function only writes to the local variable that it receives.
        let succeeded = unsafe {
            libc::clock_getcpuclockid(pid.cast_signed(), &mut clock) == 0
                && libc::clock_gettime(clock, &mut time) == 0
        };
        let time = succeeded.then(|| Duration::new(time.tv_sec as u64, time.tv_nsec as u32));
        time.ok_or_else(|| BenchError::Unexpected(format!("server process {pid} has exited")))
    };
    pids.iter().map(read).sum()
}

/// Waits until the processes use less than a fifth of a core, and returns their CPU time. Work that
/// a server does just after its reply therefore counts for the operation that caused it.
pub(crate) async fn cpu_time_when_idle(pids: &[u32]) -> Result<Duration, BenchError> {
    let mut time = cpu_time(pids)?;
    for _ in 0..MAX_IDLE_INTERVALS {
        tokio::time::sleep(IDLE_INTERVAL).await;
        let later = cpu_time(pids)?;
        if later - time < IDLE_INTERVAL / 5 {
            break;
        }
        time = later;
    }
    Ok(time)
}

/// Returns the sum of the processes' peak resident set sizes, in MiB.
pub(crate) fn peak_memory(pids: &[u32]) -> Option<f64> {
    let kib = |pid| {
        proc_field(&format!("{pid}/status"), "VmHWM")?.trim_end_matches(" kB").parse::<f64>().ok()
    };
    pids.iter().map(kib).sum::<Option<f64>>().map(|kib| kib / 1024.0)
}

/// Returns the value of a `name: value` line in a file of `/proc`.
pub(crate) fn proc_field(file: &str, name: &str) -> Option<String> {
    let text = std::fs::read_to_string(format!("/proc/{file}")).ok()?;
    let (_, value) = text.lines().find(|line| line.starts_with(name))?.split_once(':')?;
    Some(value.trim().to_owned())
}

/// Returns the CPU seconds that MD5 needs for one GiB, in objects of 1 MiB.
pub(crate) fn md5_seconds_per_gib() -> Result<f64, BenchError> {
    const OBJECTS: u32 = 128;
    let (object, this) = (vec![b'x'; 1 << 20], [std::process::id()]);
    let before = cpu_time(&this)?;
    for _ in 0..OBJECTS {
        black_box(Md5::digest(black_box(&object)));
    }
    Ok(((cpu_time(&this)? - before) * 1024 / OBJECTS).as_secs_f64())
}
