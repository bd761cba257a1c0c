//! Measures the disk's sync rate.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::report::Finding;

const TOPIC: &str = "syncs";
const PAGE: usize = 4096;
const PAGES: u64 = 256;
const DURATION: Duration = Duration::from_secs(3);
const WRITERS: u32 = 8;
/// Even the fastest disks need more than 10 µs to persist a page, so a faster sync must be a no-op.
const TOO_FAST: f64 = 100_000.0;
const SLOW: f64 = 50.0;
const LONG_PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy)]
pub(super) struct SyncRates {
    one_writer: Rate,
    many_writers: Rate,
}

#[derive(Debug, Clone, Copy)]
struct Rate {
    per_second: f64,
    slowest: Duration,
}

impl SyncRates {
    /// Measures for a few seconds, or until `stop` is set.
    pub(super) fn measure(folder: &Path, stop: &AtomicBool) -> io::Result<Self> {
        Ok(Self {
            one_writer: measure(folder, 1, stop)?,
            many_writers: measure(folder, WRITERS, stop)?,
        })
    }

    pub(super) fn finding(&self) -> Finding {
        let (one, many) = (self.one_writer.per_second, self.many_writers.per_second);
        let slowest = self.one_writer.slowest.max(self.many_writers.slowest);
        let text = format!("{one:.0} per second with one writer, {many:.0} with {WRITERS} writers");
        if one > TOO_FAST {
            return Finding::problem(
                TOPIC,
                format!("{text}. No disk is this fast, so syncs are being ignored"),
                "Look for a setting or a library that turns off syncs, such as `eatmydata` or \
                 `sync=disabled`.",
            );
        }
        if one < SLOW {
            return Finding::warning(
                TOPIC,
                format!("{text}. Each upload waits for at least two syncs"),
                "Use an SSD with power-loss protection, at least for `data`.",
            );
        }
        if slowest > LONG_PAUSE {
            return Finding::warning(
                TOPIC,
                format!("{text}, but one took {:.1} seconds", slowest.as_secs_f64()),
                "Check whether other programs use the same disk. Uploads wait for its syncs.",
            );
        }
        Finding::ok(TOPIC, text)
    }

    pub(super) fn to_json(self) -> Value {
        json!({
            "syncs_per_second_1_writer": self.one_writer.per_second.round(),
            "syncs_per_second_8_writers": self.many_writers.per_second.round(),
        })
    }
}

fn measure(folder: &Path, writers: u32, stop: &AtomicBool) -> io::Result<Rate> {
    let files: Vec<File> =
        (0..writers).map(|writer| prepare(folder, writers, writer)).collect::<io::Result<_>>()?;
    let began = Instant::now();
    let results: Vec<io::Result<(u64, Duration)>> = std::thread::scope(|scope| {
        let threads: Vec<_> =
            files.iter().map(|file| scope.spawn(|| sync_repeatedly(file, stop))).collect();
        let joined = threads.into_iter().map(std::thread::ScopedJoinHandle::join);
        joined
            .map(|done| done.unwrap_or_else(|_| Err(io::Error::other("a writer panicked"))))
            .collect()
    });
    let took = began.elapsed();
    let results = results.into_iter().collect::<io::Result<Vec<_>>>()?;
    let syncs: u64 = results.iter().map(|(syncs, _)| syncs).sum();
    let slowest = results.iter().map(|(_, slowest)| *slowest).max().unwrap_or_default();
    Ok(Rate { per_second: syncs as f64 / took.as_secs_f64(), slowest })
}

/// Creates a file that is written in place, like a segment of the write-ahead log.
fn prepare(folder: &Path, writers: u32, writer: u32) -> io::Result<File> {
    let file = File::create_new(folder.join(format!("syncs-{writers}-{writer}")))?;
    file.write_all_at(&vec![0; PAGES as usize * PAGE], 0)?;
    file.sync_all()?;
    Ok(file)
}

/// Returns the number of syncs and the duration of the slowest one.
fn sync_repeatedly(file: &File, stop: &AtomicBool) -> io::Result<(u64, Duration)> {
    let (began, mut syncs, mut slowest) = (Instant::now(), 0, Duration::ZERO);
    while began.elapsed() < DURATION && !stop.load(Ordering::Relaxed) {
        let start = Instant::now();
        file.write_all_at(&[syncs as u8; PAGE], syncs % PAGES * PAGE as u64)?;
        file.sync_data()?;
        slowest = slowest.max(start.elapsed());
        syncs += 1;
    }
    Ok((syncs, slowest))
}

#[cfg(test)]
mod tests {
    use super::super::report::Level;
    use super::*;

    #[test]
    fn impossible_speeds_are_problems_and_slow_disks_are_warnings() {
        let table = [
            (2_000.0, 5, Level::Ok),
            (60_000.0, 5, Level::Ok),
            (400_000.0, 5, Level::Problem),
            (20.0, 80, Level::Warning),
            (2_000.0, 4_000, Level::Warning),
        ];
        for (per_second, slowest, level) in table {
            let rate = Rate { per_second, slowest: Duration::from_millis(slowest) };
            let rates = SyncRates { one_writer: rate, many_writers: rate };
            assert_eq!(rates.finding().level, level, "{rate:?}");
        }
    }
}
