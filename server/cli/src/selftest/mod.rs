//! `trioxide selftest`: checks whether objects stored on this machine survive a power failure.
//!
//! Each module measures one property and evaluates the result in a pure function. All files are
//! written to a separate directory, which is removed at the end (`folder`).

mod clock;
mod features;
mod file_system;
mod folder;
mod limits;
mod power_cut;
mod report;
mod syncs;

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use clap::Args;
use serde_json::Value;
use tokio::signal::unix::SignalKind;

use self::clock::ClockWatch;
use self::file_system::FileSystem;
use self::folder::{FolderError, WorkFolder};
use self::limits::Limits;
use self::power_cut::PowerCut;
use self::report::{Finding, Level, Verdict};
use self::syncs::SyncRates;

#[derive(Debug, Clone, Args)]
pub struct SelftestArgs {
    /// Existing directory on the disk to test
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    /// Run a real power failure test, allowing this many minutes to cut the power
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=60))]
    minutes: Option<u64>,
    /// Last record number printed before the power was cut
    #[arg(
        long,
        value_name = "NUMBER",
        value_parser = clap::value_parser!(u64).range(1..),
        conflicts_with = "minutes"
    )]
    last_seen: Option<u64>,
    /// Delete the records of an earlier power failure test
    #[arg(long, conflicts_with = "last_seen")]
    discard_records: bool,
    /// Print the result as one JSON document
    #[arg(long)]
    json: bool,
}

/// Findings and measurements for this machine.
#[derive(Debug, Default)]
struct Examination {
    findings: Vec<Finding>,
    measured: Value,
}

/// Runs all checks and prints the result. The exit code is 0 if there is no problem.
pub async fn run(args: SelftestArgs) -> ExitCode {
    let stop = Arc::new(AtomicBool::new(false));
    let stopped = Arc::clone(&stop);
    let signals = tokio::spawn(async move {
        let kinds = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()];
        runtime::wait_for_signal(&kinds).await;
        stopped.store(true, Ordering::Relaxed);
    });
    let (json, checked_stop) = (args.json, Arc::clone(&stop));
    let examined = tokio::task::spawn_blocking(move || {
        let data = args.data.canonicalize().map_err(|error| {
            format!("{}: {error}; --data needs an existing directory", args.data.display())
        })?;
        let examination =
            examine(&args, &data, &checked_stop).map_err(|error| error.to_string())?;
        Ok::<_, String>((data, examination))
    });
    let examined = examined.await.unwrap_or_else(|error| Err(error.to_string()));
    signals.abort();
    match examined {
        Err(error) => {
            eprintln!("trioxide: {error}");
            ExitCode::FAILURE
        }
        Ok(_) if stop.load(Ordering::Relaxed) => {
            eprintln!("trioxide: the self-test was interrupted");
            ExitCode::FAILURE
        }
        Ok((data, Examination { findings, measured })) => {
            if json {
                println!("{:#}", report::document(&data, &findings, &measured));
            } else {
                print!("{}", report::page(&data, &findings));
            }
            match Verdict::from_findings(&findings) {
                Verdict::Broken => ExitCode::FAILURE,
                Verdict::Kept | Verdict::Unproven => ExitCode::SUCCESS,
            }
        }
    }
}

/// Prints progress to standard error. Ignores write errors, because the user's terminal may
/// disconnect.
fn show(text: &str) {
    let mut screen = io::stderr();
    let _ = screen.write_all(text.as_bytes()).and_then(|()| screen.flush());
}

fn examine(
    args: &SelftestArgs,
    data: &Path,
    stop: &AtomicBool,
) -> Result<Examination, FolderError> {
    let mut examination = Examination::default();
    let clock = ClockWatch::start();
    let limits = Limits::read(data);
    examination.findings.extend(FileSystem::read(data).findings());
    examination.findings.extend(limits.findings());
    match WorkFolder::open(data) {
        Ok(folder) => examination.test_disk(args, data, folder, &limits, stop),
        Err(FolderError::Io(_, error)) => examination.findings.push(Finding::problem(
            "files",
            format!("cannot create files in this directory: {error}"),
            "Run this command as the user who runs the server, and check the disk.",
        )),
        Err(refused) => return Err(refused),
    }
    examination.findings.push(clock.finish().finding());
    Ok(examination)
}

impl Examination {
    fn test_disk(
        &mut self,
        args: &SelftestArgs,
        data: &Path,
        mut folder: WorkFolder,
        limits: &Limits,
        stop: &AtomicBool,
    ) {
        if args.discard_records
            && let Err(error) = folder.remove_records()
        {
            let failed = PowerCut::Failed(format!("the records cannot be deleted: {error}"));
            return self.findings.push(failed.finding(data));
        }
        let verified = PowerCut::verify(&folder.power_cut(), args.last_seen)
            .filter(|verified| *verified != PowerCut::NoRestart || args.minutes.is_none());
        show("Testing the disk, which takes about ten seconds…\n");
        let tried = features::try_all(&folder.checks(), limits.allows_long_files());
        self.findings.extend(features::findings(&tried));
        match SyncRates::measure(&folder.checks(), stop) {
            Ok(rates) => {
                self.findings.push(rates.finding());
                self.measured = rates.to_json();
            }
            Err(error) => self.findings.push(Finding::problem(
                "syncs",
                format!("the test files could not be synced: {error}"),
                "Free some space, or check the kernel log (`dmesg`) for disk errors.",
            )),
        }
        let has_problem = self.findings.iter().any(|finding| finding.level == Level::Problem);
        let are_needed = verified.as_ref().is_some_and(PowerCut::needs_records);
        if !are_needed && !stop.load(Ordering::Relaxed) {
            // Safe to ignore: the next power failure test would also fail, and would report the
            // error.
            let _ = folder.remove_records();
        }
        if are_needed {
            show(
                "The records of the power failure test are kept. --discard-records deletes them.\n",
            );
        }
        let power_cut = match (verified, args.minutes) {
            (Some(verified), _) => verified,
            (None, _) if has_problem => PowerCut::Skipped,
            (None, Some(minutes)) => {
                let time = Duration::from_secs(60 * minutes);
                PowerCut::record(&folder.power_cut(), data, time, stop)
            }
            (None, None) => PowerCut::NotTested,
        };
        self.findings.push(power_cut.finding(data));
    }
}
