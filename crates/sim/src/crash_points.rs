//! Runs the script of [`crate::scenarios::crash`] once for each step at which the power can fail.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use clap::Args;

use crate::planted::Bug;
use crate::runner::run_child;

/// Prefix of the lines in which a run prints the names of its steps.
pub(crate) const STEP: &str = "STEP ";
/// Step number that the script never reaches.
const NEVER: usize = 999_999;
/// Fewer names than this mean that the script no longer reaches its code.
const MIN_NAMES: usize = 60;

#[derive(Debug, Args)]
pub(crate) struct CrashPoints {
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of steps to try among those with the same name.
    #[arg(long, default_value_t = 1)]
    per_name: usize,
    /// Number of simulations to run in parallel.
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    /// Plants this bug, which the simulation should detect.
    #[arg(long, value_enum)]
    plant: Option<Bug>,
}

impl CrashPoints {
    /// The step has a fixed width, because the length of the arguments affects memory addresses.
    fn arguments(&self, step: usize) -> String {
        format!("crash --seed {} --step {step:06}", self.seed)
    }

    /// Cuts the power before a step, and returns the names of the steps up to this one.
    fn steps_until(&self, step: usize) -> Result<Vec<String>, String> {
        let output = run_child(&self.arguments(step), self.plant)?;
        Ok(output.lines().filter_map(|line| line.strip_prefix(STEP)).map(str::to_owned).collect())
    }

    fn print_failure(&self, step: usize, output: &str) {
        output.lines().filter(|line| !line.starts_with(STEP)).for_each(|line| println!("{line}"));
        println!("reproduce with: trioxide-sim {}", self.arguments(step));
    }

    pub(crate) fn run(&self) -> ExitCode {
        let began = Instant::now();
        let names = match self.steps_until(NEVER) {
            Ok(names) => names,
            Err(output) => {
                self.print_failure(NEVER, &output);
                return ExitCode::FAILURE;
            }
        };
        let mut by_name = BTreeMap::<&str, Vec<usize>>::new();
        (0..).zip(&names).for_each(|(step, name)| by_name.entry(name).or_default().push(step));
        let chosen: Vec<usize> = by_name.values().flat_map(|same| self.choose(same)).collect();
        let (next, failed) = (AtomicUsize::new(0), AtomicUsize::new(0));
        let work = || {
            while let Some(&step) = chosen.get(next.fetch_add(1, Ordering::Relaxed)) {
                let output = match self.steps_until(step) {
                    Ok(taken) if taken == names[..=step] => continue,
                    Ok(_) => "the run took other steps than the run without a cut".to_owned(),
                    Err(output) => output,
                };
                failed.fetch_add(1, Ordering::Relaxed);
                self.print_failure(step, &format!("step {step} ({}):\n{output}", names[step]));
            }
        };
        std::thread::scope(|scope| (0..self.jobs.max(1)).for_each(|_| drop(scope.spawn(work))));
        let (failed, seconds) = (failed.into_inner(), began.elapsed().as_secs());
        println!(
            "{} power cuts passed and {failed} failed in {seconds} s; the script has {} steps \
             with {} names",
            chosen.len() - failed,
            names.len(),
            by_name.len()
        );
        if failed == 0 && by_name.len() >= MIN_NAMES {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        }
    }

    /// Chooses evenly spaced steps among those with the same name. The seed sets the first one.
    fn choose(&self, steps: &[usize]) -> Vec<usize> {
        let count = self.per_name.min(steps.len());
        let first = self.seed as usize % steps.len();
        (0..count).map(|n| steps[(first + n * steps.len() / count) % steps.len()]).collect()
    }
}
