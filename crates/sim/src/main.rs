//! Runs Trioxide's production code in a deterministic simulation, in which everything depends on a
//! seed.
//!
//! `trioxide-sim run --seeds 1..200` simulates one cluster per seed, each in its own process, and
//! prints the seeds that violate a guarantee. `docs/simulation.md` explains how to reproduce and
//! debug a failure.

mod checkers;
mod cluster;
mod counters;
mod crash_points;
mod launcher;
mod logging;
mod member;
mod nemesis;
mod network;
mod os;
mod planted;
mod process;
mod roles;
mod runner;
mod s3;
mod scenarios;
mod workload;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Parser, Subcommand};
use scenarios::{Plan, Report, Scenario};
use workload::History;

#[derive(Debug, Parser)]
#[command(
    name = "trioxide-sim",
    about = "Simulates a Trioxide cluster with random faults that depend on a seed"
)]
struct Command {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Simulates many seeds, each in its own process.
    Run(runner::Run),
    /// Plants each known bug in turn, and prints the first seed that detects it.
    Mutants(runner::Run),
    /// Simulates one seed and prints all violations.
    One(One),
    /// Cuts the power of a cluster before each kind of disk operation in a fixed script.
    CrashPoints(crash_points::CrashPoints),
    /// Cuts the power before one step of that script, and prints all violations.
    Crash {
        #[arg(long)]
        step: usize,
        #[command(flatten)]
        common: Common,
    },
    /// Checks that histories in Jepsen's format are linearizable.
    Check {
        #[arg(required = true)]
        histories: Vec<PathBuf>,
    },
    /// Saves the disks of a cluster, from which later releases start to test their upgrade.
    SaveDisks { file: PathBuf },
    /// Runs the simulations of another process of this program.
    #[command(hide = true)]
    Launcher,
}

#[derive(Debug, Clone, Args)]
struct One {
    #[command(flatten)]
    common: Common,
    #[command(flatten)]
    options: runner::Options,
    /// Writes the operations on registers to this file, in Jepsen's format.
    #[arg(long)]
    history: Option<PathBuf>,
}

/// Options of every single simulation.
#[derive(Debug, Clone, Args)]
struct Common {
    #[arg(long)]
    seed: u64,
    /// Plants this bug, which the simulation should detect.
    #[arg(long, value_enum)]
    plant: Option<planted::Bug>,
    /// Writes every event to this file, to compare two runs.
    #[arg(long)]
    trace: Option<PathBuf>,
    /// Prints log messages of the simulated processes at this level and above.
    #[arg(long, value_parser = PossibleValuesParser::new(["info", "warn", "error"])
        .try_map(|level| level.parse::<tracing::Level>()))]
    log: Option<tracing::Level>,
}

fn main() -> ExitCode {
    perform(Command::parse().action)
}

fn perform(action: Action) -> ExitCode {
    match action {
        Action::Run(run) => runner::run(&run),
        Action::Mutants(run) => runner::mutants(&run),
        Action::One(one) => run_one(&one),
        Action::CrashPoints(points) => points.run(),
        Action::Crash { step, common } => crash(&common, step),
        Action::Check { histories } => check(&histories),
        Action::SaveDisks { file } => save_disks(&file),
        Action::Launcher => match launcher::serve() {
            Ok(Some(arguments)) => perform(
                Command::parse_from(["trioxide-sim"].into_iter().chain(arguments.split(' ')))
                    .action,
            ),
            Ok(None) => ExitCode::SUCCESS,
            // The process that started the launcher has been interrupted.
            Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => ExitCode::FAILURE,
            Err(error) => panic!("cannot launch a simulation: {error}"),
        },
    }
}

fn check(histories: &[PathBuf]) -> ExitCode {
    let (mut operations, mut violations) = (0, 0);
    for path in histories {
        let text = std::fs::read_to_string(path).map_err(|error| error.to_string());
        let found = text.and_then(|text| History::from_edn(&text)).map(|history| {
            operations += history.acknowledged();
            history.violations()
        });
        for violation in found.unwrap_or_else(|error| vec![error]) {
            println!("VIOLATION {}: {violation}", path.display());
            violations += 1;
        }
    }
    println!("histories={} violations={violations} operations={operations}", histories.len());
    if violations == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn save_disks(file: &Path) -> ExitCode {
    os::prepare();
    // A run with the same seed would repeat the request ids that the saved OM remembers.
    let saved = in_simulation(u64::MAX, async |dir| scenarios::cluster::save_disks(dir).await);
    let saved = saved.unwrap_or_else(|error| panic!("{error}"));
    std::fs::write(file, tables::encode(&saved))
        .unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    std::process::exit(0)
}

/// Runs `main` as the first thread of a simulation. It gets a directory for the simulated disks.
fn in_simulation<T>(seed: u64, main: impl AsyncFnOnce(&Path) -> T) -> T {
    let dir = launcher::disks_of(std::process::id());
    let result = os::run(seed, || {
        let built = tokio::runtime::Builder::new_current_thread().enable_time().build();
        let runtime = built.unwrap_or_else(|error| panic!("cannot create the runtime: {error}"));
        runtime.block_on(main(&dir))
    });
    let _ = std::fs::remove_dir_all(&dir);
    result
}

fn run_one(one: &One) -> ExitCode {
    let report = simulate(&one.common, async |dir| {
        let runner::Options { scenario, seconds, faults } = &one.options;
        let plan = Plan { faults: scenario.faults(faults), length: Duration::from_secs(*seconds) };
        match scenario {
            Scenario::Raft => scenarios::raft::run(dir, &plan).await,
            Scenario::Cluster => scenarios::cluster::run(dir, &plan).await,
        }
    });
    if let Some(path) = &one.history {
        std::fs::write(path, &report.history)
            .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    }
    exit(&report)
}

fn crash(common: &Common, step: usize) -> ExitCode {
    exit(&simulate(common, async |dir| {
        let (report, steps) = scenarios::crash::run(dir, step).await;
        steps.iter().for_each(|name| println!("{}{name}", crash_points::STEP));
        report
    }))
}

/// Exits without waiting for the threads of the simulated processes, which still exist.
fn exit(report: &Report) -> ! {
    std::process::exit(if report.violations.is_empty() { 0 } else { 1 })
}

/// Runs one simulation in this process, and prints its result.
fn simulate(one: &Common, scenario: impl AsyncFnOnce(&Path) -> Report) -> Report {
    os::prepare();
    if let Some(level) = one.log {
        logging::start(level);
    }
    if let Some(bug) = one.plant {
        planted::plant(bug);
    }
    counters::install();
    let (report, digest) = in_simulation(one.seed, async |dir| {
        if let Some(path) = &one.trace {
            os::trace_to(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        }
        (scenario(dir).await, os::trace_digest())
    });
    print(one.seed, &report, digest);
    report
}

fn print(seed: u64, report: &Report, digest: u64) {
    for violation in &report.violations {
        println!("VIOLATION {violation}");
    }
    let coverage: Vec<String> =
        report.coverage.iter().map(|(name, count)| format!("{name}={count}")).collect();
    println!(
        "seed={} violations={} operations={} simulated={:.1}s trace={digest:016x} {}",
        seed,
        report.violations.len(),
        report.operations,
        report.simulated.as_secs_f64(),
        coverage.join(" ")
    );
}
