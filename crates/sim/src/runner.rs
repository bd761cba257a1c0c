//! Runs many seeds, each in its own process, and summarizes the results.

use std::collections::BTreeMap;
use std::ops::Range;
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Instant;

use clap::{Args, ValueEnum};

use crate::launcher;
use crate::nemesis::Fault;
use crate::planted::Bug;
use crate::scenarios::Scenario;

/// Effects, repairs and checks that clusters with all kinds of faults must reach.
const EXPECTED_EVENTS: &str = "
    BadRead DroppedWrite FailedSync FailedWrite FlippedBit InterruptedSync LostMessage LostName
    LostPage NoSpace SlowSync TornPage FaultsInFirstStart RemovedMember
    datanode_blocks_fetched datanode_containers_fetched om_sessions_expired_total
    om_spare_sessions_used_total scm_deletions_repeated_total
    CheckedCommit CheckedCreation CheckedDecommission CheckedLeaks CheckedLeaksAfterClockJump
    CheckedListing CheckedObject CheckedQuota CheckedReplicas CheckedRows CheckedScrubber
    CheckedUpgrade CheckedUpload CheckedVersion";

/// Options that determine, together with the seed, what happens in a simulation.
#[derive(Debug, Clone, Args)]
pub(crate) struct Options {
    #[arg(long, value_enum, default_value = "cluster")]
    pub(crate) scenario: Scenario,
    /// Duration of the phase with faults, in simulated seconds.
    #[arg(long, default_value_t = 30)]
    pub(crate) seconds: u64,
    /// Kinds of faults from which each seed chooses, separated by commas. The default is all kinds.
    #[arg(long, value_enum, value_delimiter = ',')]
    pub(crate) faults: Vec<Fault>,
}

impl Options {
    /// Returns the arguments that simulate this seed.
    fn arguments(&self, seed: u64) -> String {
        let Self { scenario, seconds, faults } = self;
        let faults: Vec<String> = faults.iter().map(name_of).collect();
        let option = if faults.is_empty() { "" } else { " --faults " };
        let (scenario, faults) = (name_of(scenario), faults.join(","));
        format!("one --scenario {scenario} --seed {seed} --seconds {seconds}{option}{faults}")
    }
}

#[derive(Debug, Args)]
pub(crate) struct Run {
    /// Seeds to simulate, for example `1..200`. The end is exclusive.
    #[arg(long, value_parser = range)]
    seeds: Range<u64>,
    #[command(flatten)]
    options: Options,
    /// Fails if a kind of fault, an effect or a check occurred in none of the seeds.
    #[arg(long)]
    require_coverage: bool,
    /// Number of simulations to run in parallel.
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    /// Runs each seed twice and compares the traces.
    #[arg(long)]
    twice: bool,
}

fn range(text: &str) -> Result<Range<u64>, String> {
    let (start, end) =
        text.split_once("..").ok_or("the range of seeds must have the form START..END")?;
    let number = |text: &str| text.parse::<u64>().map_err(|error| error.to_string());
    Ok(number(start)?..number(end)?)
}

#[derive(Default)]
struct Summary {
    failed: BTreeMap<u64, String>,
    coverage: BTreeMap<String, (u64, u64)>,
    operations: u64,
    /// Simulated time in seconds.
    simulated: f64,
    seeds: u64,
}

impl Summary {
    /// Adds the values of a result line, which has the form `name=value …`.
    fn add(&mut self, line: &str) {
        self.seeds += 1;
        for (name, value) in line.split(' ').filter_map(|part| part.split_once('=')) {
            if name == "simulated" {
                self.simulated += value.trim_end_matches('s').parse::<f64>().unwrap_or_default();
            }
            let Ok(value) = value.parse::<u64>() else { continue };
            match name {
                "seed" | "violations" | "trace" => {}
                "operations" => self.operations += value,
                fault => {
                    let (seeds, total) = self.coverage.entry(fault.to_owned()).or_default();
                    *seeds += 1;
                    *total += value;
                }
            }
        }
    }
}

fn name_of(value: &impl ValueEnum) -> String {
    value.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}

/// Runs one seed in a new process. Returns the last line of its output, or the whole output if it
/// failed.
fn run_one(options: &Options, seed: u64, plant: Option<Bug>) -> Result<String, String> {
    let output = run_child(&options.arguments(seed), plant)?;
    Ok(output.lines().last().unwrap_or_default().to_owned())
}

/// Runs this program with other arguments, and returns its output.
pub(crate) fn run_child(arguments: &str, plant: Option<Bug>) -> Result<String, String> {
    let planted = plant.map(|bug| format!(" --plant {}", name_of(&bug))).unwrap_or_default();
    launcher::run(&format!("{arguments}{planted}"))
}

pub(crate) fn run(run: &Run) -> ExitCode {
    let (began, next) = (Instant::now(), AtomicU64::new(run.seeds.start));
    let summary = Mutex::new(Summary::default());
    let work = || {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if !run.seeds.contains(&seed) {
                return;
            }
            let mut outcome = run_one(&run.options, seed, None);
            if run.twice
                && let Ok(first) = &outcome
                && run_one(&run.options, seed, None).as_ref() != Ok(first)
            {
                outcome = Err("two runs with this seed differ".to_owned());
            }
            let mut summary = summary.lock().unwrap_or_else(|error| error.into_inner());
            match outcome {
                Ok(line) => summary.add(&line),
                Err(output) => {
                    println!("seed {seed} failed:\n{output}");
                    summary.failed.insert(seed, output);
                }
            }
        }
    };
    std::thread::scope(|scope| {
        (0..run.jobs.max(1)).for_each(|_| drop(scope.spawn(work)));
    });
    let summary = summary.into_inner().unwrap_or_else(|error| error.into_inner());
    println!(
        "{} seeds passed and {} failed in {:.0} s, with {} operations in {:.0} simulated seconds",
        summary.seeds,
        summary.failed.len(),
        began.elapsed().as_secs_f64(),
        summary.operations,
        summary.simulated
    );
    if !run.twice && summary.failed.is_empty() && summary.seeds > 0 {
        let cost = launcher::stop_all() / summary.simulated * 60.0;
        println!("a simulated minute took {cost:.2} seconds of CPU time");
    }
    for (fault, (seeds, total)) in &summary.coverage {
        println!("  {fault}: {total} times in {seeds} seeds");
    }
    for seed in summary.failed.keys() {
        println!("reproduce with: trioxide-sim {}", run.options.arguments(*seed));
    }
    let faults = run.options.scenario.faults(&run.options.faults);
    let mut untested: Vec<_> = faults.iter().map(|fault| format!("{fault:?}")).collect();
    if run.options.scenario == Scenario::Cluster && run.options.faults.is_empty() {
        untested.extend(EXPECTED_EVENTS.split_whitespace().map(str::to_owned));
    }
    untested.retain(|event| !summary.coverage.contains_key(event));
    if !untested.is_empty() {
        println!("these events occurred in no seed that passed: {untested:?}");
    }
    let is_covered = untested.is_empty() || !run.require_coverage;
    if summary.failed.is_empty() && is_covered { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// For each planted bug, searches for a seed that detects it. Fails if more than one bug remains
/// undetected.
pub(crate) fn mutants(run: &Run) -> ExitCode {
    let next = AtomicUsize::new(0);
    let hidden = AtomicUsize::new(0);
    let work = || {
        while let Some(bug) = Bug::value_variants().get(next.fetch_add(1, Ordering::Relaxed)) {
            let scenario = if bug.needs_cluster() { Scenario::Cluster } else { Scenario::Raft };
            let options = Options { scenario, ..run.options.clone() };
            let found = run.seeds.clone().find_map(|seed| {
                let output = run_one(&options, seed, Some(*bug)).err()?;
                let violation = output
                    .lines()
                    .find(|line| line.starts_with("VIOLATION") && bug.explains(line))?;
                // If the seed also fails without the planted bug, it has not detected this bug.
                run_one(&options, seed, None).ok()?;
                Some((seed, violation.chars().take(150).collect::<String>()))
            });
            match found {
                Some((seed, violation)) => {
                    println!(
                        "{}: detected by {} seed {seed}: {violation}",
                        name_of(bug),
                        name_of(&scenario)
                    );
                }
                None => {
                    hidden.fetch_add(1, Ordering::Relaxed);
                    println!("{}: not detected by the seeds {:?}", name_of(bug), run.seeds);
                }
            }
        }
    };
    std::thread::scope(|scope| {
        (0..run.jobs.max(1)).for_each(|_| drop(scope.spawn(work)));
    });
    if hidden.into_inner() > 1 { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}
