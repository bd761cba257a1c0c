//! Report in Markdown: the CPU time of all servers, the targets, and the details of each request.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};
use std::process::Command;
use std::time::Duration;

use crate::child::output;
use crate::cli::{Cli, ServerKind};
use crate::cost::proc_field;
use crate::drive::Outcome;
use crate::operation::{LARGE_CLIENTS, Operation, SMALL_CLIENTS};
use crate::perf::Counter;

/// Reference for the CPU time of an operation in a target.
#[derive(Debug, Clone, Copy)]
enum Baseline {
    Bare,
    Md5,
    /// One CPU second per GiB: the target is an absolute figure.
    Second,
    /// The first binary of the run.
    FirstBinary,
    /// One process of the same binary. The target applies to the cluster.
    SingleProcess,
}

/// Highest acceptable ratio between the CPU time of an operation and its baseline.
const TARGETS: &[(Operation, Baseline, f64)] = &[
    (Operation::Head, Baseline::Bare, 4.0),
    (Operation::Get, Baseline::Bare, 6.0),
    (Operation::Put, Baseline::Bare, 15.0),
    (Operation::Put1m, Baseline::Md5, 1.6),
    (Operation::Get256m, Baseline::Second, 0.3),
    (Operation::List, Baseline::FirstBinary, 0.5),
    (Operation::Put, Baseline::SingleProcess, 2.5),
    (Operation::Put1m, Baseline::SingleProcess, 2.5),
    (Operation::Get, Baseline::SingleProcess, 2.0),
    (Operation::Get1m, Baseline::SingleProcess, 2.0),
];

/// Columns of the counters, each with the usual reason why it is empty.
const COUNTERS: [(Counter, &str, &str); 5] = [
    (Counter::Instructions, "instructions", "a hardware counter, which most virtual machines lack"),
    (Counter::SystemCalls, "system calls", "root"),
    (Counter::ContextSwitches, "context switches", "root"),
    (Counter::Allocations, "allocations", "root"),
    (Counter::Syncs, "syncs", "root"),
];

#[derive(Debug)]
pub(crate) struct Report<'a> {
    cli: &'a Cli,
    /// Column name, kind and results of each server. A cluster shares the column of its binary.
    pub(crate) servers: Vec<(String, ServerKind, Results)>,
    /// CPU seconds per GiB of MD5. `None` if no selected operation is compared with it.
    pub(crate) md5: Option<f64>,
    notes: Vec<String>,
}

/// Measurements of one server.
#[derive(Debug, Default)]
pub(crate) struct Results {
    pub(crate) rounds: BTreeMap<Operation, Vec<Round>>,
    /// Events per request.
    pub(crate) counts: BTreeMap<(Operation, Counter), f64>,
    /// Peak resident set size in MiB.
    pub(crate) peak_memory: Option<f64>,
}

/// Measurements of one operation in one round.
#[derive(Debug)]
pub(crate) struct Round {
    per_second: f64,
    p50_ms: f64,
    p99_ms: f64,
    /// CPU time per request. `None` if the server's processes are unknown.
    cpu_ms: Option<f64>,
}

impl Round {
    pub(crate) fn new(outcome: &Outcome, cpu: Option<Duration>) -> Self {
        let requests = outcome.requests() as f64;
        Self {
            per_second: requests / outcome.took.as_secs_f64(),
            p50_ms: millis(outcome.percentile(50.0)),
            p99_ms: millis(outcome.percentile(99.0)),
            cpu_ms: cpu.map(|cpu| millis(cpu) / requests),
        }
    }
}

impl Results {
    fn median(&self, operation: Operation, field: fn(&Round) -> Option<f64>) -> Option<f64> {
        median(self.rounds.get(&operation)?.iter().filter_map(field).collect())
    }

    /// Returns the CPU seconds per 1,000 small requests, or per GiB of large ones.
    fn cost(&self, operation: Operation) -> Option<f64> {
        let per_gib = (1u64 << 30) / operation.object_size();
        let requests = if operation.is_small() { 1000 } else { per_gib };
        Some(self.median(operation, |round| round.cpu_ms)? / 1000.0 * requests as f64)
    }
}

impl<'a> Report<'a> {
    pub(crate) fn new(cli: &'a Cli) -> Self {
        let Cli { rounds, large_rounds, milliseconds, objects, .. } = cli;
        let unknown = || "unknown".to_owned();
        let cpu = proc_field("cpuinfo", "model name").unwrap_or_else(unknown);
        let cores = std::thread::available_parallelism().map_or(0, usize::from);
        let commit = output(Command::new("git").args(["describe", "--always", "--dirty"]));
        let commit = commit.unwrap_or_else(|_| unknown());
        let bodies = if cli.unsigned_payload { "unsigned" } else { "signed with SHA-256" };
        let notes = vec![
            format!("Machine: {cpu}, {cores} cores. Commit of the checkout: `{commit}`."),
            format!("Clients: {SMALL_CLIENTS} for small objects, {LARGE_CLIENTS} for large ones."),
            format!("Small reads choose from {objects} objects. Bodies are {bodies}."),
            format!("A round takes {milliseconds} ms, or twice as long for large objects."),
            format!(
                "Rounds: {rounds} for small objects and {large_rounds} for large ones, with \
                 medians. Peers have one."
            ),
        ];
        Self { cli, servers: Vec::new(), md5: None, notes }
    }

    /// Adds a line below the first table, unless it is already there.
    pub(crate) fn note(&mut self, note: String) {
        if !self.notes.contains(&note) {
            self.notes.push(note);
        }
    }

    /// Returns the names of the columns that have a server of a matching kind.
    fn columns(&self, matches: fn(ServerKind) -> bool) -> Vec<&str> {
        let mut names = Vec::new();
        for (name, kind, _) in &self.servers {
            if matches(*kind) && !names.contains(&name.as_str()) {
                names.push(name);
            }
        }
        names
    }

    /// Returns the results of the first server that matches.
    fn find(&self, matches: impl Fn(&str, ServerKind) -> bool) -> Option<&Results> {
        self.servers.iter().find(|(name, kind, _)| matches(name, *kind)).map(|server| &server.2)
    }

    fn costs(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (columns, mut rows) = (self.columns(|_| true), Vec::new());
        for (is_cluster, prefix) in [(false, ""), (true, "cluster, 3 copies: ")] {
            let results = |column: &&str| {
                self.find(|name, kind| name == *column && kind.is_cluster() == is_cluster)
            };
            for operation in self.cli.operations() {
                let unit = if operation.is_small() { "" } else { ", per GiB" };
                let costs = columns.iter().map(|column| results(column)?.cost(operation));
                rows.push((format!("{prefix}{}{unit}", operation.label()), costs.collect()));
            }
            let key = (Operation::Put, Counter::Syncs);
            let syncs = columns.iter().map(|column| results(column)?.counts.get(&key).copied());
            rows.push((format!("{prefix}syncs per PUT of 4 KiB"), syncs.collect()));
            let memory = columns.iter().map(|column| results(column)?.peak_memory);
            rows.push((format!("{prefix}peak memory, MiB"), memory.collect()));
        }
        let title =
            "CPU seconds of all server processes per 1,000 requests, unless marked otherwise";
        table(f, title, &columns, rows)?;
        self.notes.iter().try_for_each(|note| writeln!(f, "- {note}"))?;
        if let Some(md5) = self.md5 {
            writeln!(f, "- MD5 alone takes {} CPU seconds per GiB.", number(md5))?;
        }
        writeln!(f)
    }

    /// Returns the ratio of a target for one binary, or `None` if a figure was not measured.
    fn ratio(&self, binary: &str, operation: Operation, baseline: Baseline) -> Option<f64> {
        let cost =
            |wanted| self.find(|name, kind| name == binary && kind == wanted)?.cost(operation);
        let first = |wanted| self.find(|_, kind| kind == wanted)?.cost(operation);
        let single = cost(ServerKind::Trioxide)?;
        match baseline {
            Baseline::Bare => Some(single / first(ServerKind::Bare)?),
            Baseline::Md5 => Some(single / self.md5?),
            Baseline::Second => Some(single),
            Baseline::FirstBinary if self.cli.binaries.len() < 2 => None,
            Baseline::FirstBinary => Some(single / first(ServerKind::Trioxide)?),
            Baseline::SingleProcess => Some(cost(ServerKind::Cluster)? / single),
        }
    }

    fn targets(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let binaries = self.columns(|kind| kind == ServerKind::Trioxide);
        let mut rows = Vec::new();
        for &(operation, baseline, limit) in TARGETS {
            let unit = match baseline {
                Baseline::Bare => "× the bare server",
                Baseline::Md5 => "× MD5 alone",
                Baseline::Second => "CPU seconds per GiB",
                Baseline::FirstBinary => "× the first column",
                Baseline::SingleProcess => "cluster × the single process",
            };
            let mut cells: Vec<_> =
                binaries.iter().map(|binary| self.ratio(binary, operation, baseline)).collect();
            if cells.iter().any(Option::is_some) {
                cells.push(Some(limit));
                rows.push((format!("{}, {unit}", operation.label()), cells));
            }
        }
        table(f, "Targets", &[binaries, vec!["at most"]].concat(), rows)
    }

    fn details(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let is_detailed = |kind| matches!(kind, ServerKind::Trioxide | ServerKind::Bare);
        let servers: Vec<_> = self.servers.iter().filter(|server| is_detailed(server.1)).collect();
        let counters = if self.cli.no_counters || servers.is_empty() { &[][..] } else { &COUNTERS };
        let mut rows = Vec::new();
        for operation in self.cli.operations() {
            for (name, _, results) in &servers {
                let mut cells = vec![
                    results.median(operation, |round| Some(round.per_second)),
                    results.median(operation, |round| Some(round.p50_ms)),
                    results.median(operation, |round| Some(round.p99_ms)),
                    results.median(operation, |round| Some(round.cpu_ms? * 1000.0)),
                ];
                let count = |counter| results.counts.get(&(operation, counter)).copied();
                cells.extend(counters.iter().map(|(counter, ..)| count(*counter)));
                rows.push((format!("{}: {name}", operation.label()), cells));
            }
        }
        let mut columns = vec!["per second", "p50 ms", "p99 ms", "CPU µs"];
        columns.extend(counters.iter().map(|(_, name, _)| name));
        table(f, "Per request, where a multipart upload counts as one request", &columns, rows)?;
        for (counter, name, requirement) in counters {
            let mut counted = servers.iter().flat_map(|(.., results)| results.counts.keys());
            if !counted.any(|(_, other)| other == counter) {
                writeln!(f, "- Counting {name} requires `perf` and {requirement}.")?;
            }
        }
        Ok(())
    }
}

impl Display for Report<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.costs(f)?;
        self.targets(f)?;
        self.details(f)
    }
}

/// Writes a table without its empty rows, or nothing if all rows are empty.
fn table(
    f: &mut Formatter<'_>,
    title: &str,
    columns: &[&str],
    mut rows: Vec<(String, Vec<Option<f64>>)>,
) -> fmt::Result {
    rows.retain(|(_, cells)| cells.iter().any(Option::is_some));
    if rows.is_empty() {
        return Ok(());
    }
    writeln!(f, "{title}:\n\n| work | {} |", columns.join(" | "))?;
    writeln!(f, "|---|{}", "--:|".repeat(columns.len()))?;
    for (label, cells) in rows {
        let cells: Vec<_> = cells.iter().map(|cell| cell.map_or("-".to_owned(), number)).collect();
        writeln!(f, "| {label} | {} |", cells.join(" | "))?;
    }
    writeln!(f)
}

/// Formats a number with three significant digits, but at most four decimals.
fn number(value: f64) -> String {
    let decimals = (2.0 - value.log10().floor()).clamp(0.0, 4.0) as usize;
    if value == 0.0 { "0".to_owned() } else { format!("{value:.decimals$}") }
}

fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    let upper = values.get(values.len() / 2)?;
    Some((values[(values.len() - 1) / 2] + upper) / 2.0)
}

fn millis(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1000.0
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[test]
    fn a_cluster_shares_the_column_of_its_binary_and_ratios_use_medians() {
        let results = |cpu_ms: &[f64]| {
            let round =
                |&cpu| Round { per_second: 1.0, p50_ms: 1.0, p99_ms: 1.0, cpu_ms: Some(cpu) };
            let rounds = || cpu_ms.iter().map(round).collect();
            let rounds = [(Operation::Put, rounds()), (Operation::Put1m, rounds())].into();
            Results { rounds, ..Results::default() }
        };
        let cli = Cli::parse_from(["bench"]);
        let mut report = Report::new(&cli);
        report.servers = vec![
            ("new".to_owned(), ServerKind::Trioxide, results(&[9.0, 0.4, 0.5])),
            ("bare".to_owned(), ServerKind::Bare, results(&[0.01, 0.03])),
            ("new".to_owned(), ServerKind::Cluster, results(&[1.5])),
        ];
        let text = report.to_string();
        for line in [
            "| work | new | bare |",
            "| PUT 4 KiB | 0.500 | 0.0200 |",
            "| PUT 1 MiB, per GiB | 0.512 | 0.0205 |",
            "| cluster, 3 copies: PUT 4 KiB | 1.50 | - |",
            "| PUT 4 KiB, × the bare server | 25.0 | 15.0 |",
            "| PUT 4 KiB, cluster × the single process | 3.00 | 2.50 |",
        ] {
            assert!(text.contains(line), "{line} is missing in {text}");
        }
        assert!(!text.contains("HEAD"), "{text}");
    }
}
