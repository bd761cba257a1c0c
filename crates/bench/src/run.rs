//! Order of a run.
//!
//! The Trioxide binaries and the bare server run together and take turns in each round, so that a
//! change in the machine's speed affects all of them. Then their clusters take turns. Peers follow
//! one at a time, so that their background work disturbs no other server.

use std::sync::Arc;
use std::time::Duration;

use crate::cli::{Binary, Cli, ServerKind};
use crate::cost::{cpu_time, cpu_time_when_idle, md5_seconds_per_gib, peak_memory};
use crate::error::BenchError;
use crate::launch::{Server, this_program};
use crate::operation::{Operation, Workload};
use crate::perf::{AllocationProbes, Counting, Events, available_events};
use crate::report::{Report, Results, Round};
use crate::{pages, peers};

/// Server with its objects and its results so far.
struct Subject {
    name: String,
    kind: ServerKind,
    server: Server,
    workload: Workload,
    results: Results,
}

pub(crate) async fn run(cli: &Cli) -> Result<(), BenchError> {
    let mut binaries = cli.binaries.clone();
    if binaries.is_empty() {
        let path = this_program()?.with_file_name("trioxide");
        binaries.push(Binary { name: "Trioxide".to_owned(), path });
    }
    let mut subjects = start_alternating(cli, &binaries).await?;
    if let Some(keys) = cli.pages {
        for subject in subjects.iter().filter(|subject| subject.kind != ServerKind::Bare) {
            println!("{}: {}", subject.name, pages::measure(&subject.server, keys).await?);
        }
        return Ok(());
    }
    let mut report = Report::new(cli);
    alternate(cli, cli.operations(), &mut subjects).await?;
    if !subjects.is_empty() && cli.operations().contains(&Operation::Put1m) {
        report.md5 = Some(md5_seconds_per_gib()?);
    }
    let events = if cli.no_counters { Events::new() } else { available_events() };
    for mut subject in subjects {
        if !events.is_empty() {
            subject.count_all(cli, &events).await?;
        }
        report.servers.push((subject.name, subject.kind, subject.results));
    }

    if cli.starts(ServerKind::Cluster)
        && let Err(error) = measure_clusters(cli, &binaries, &events, &mut report).await
    {
        eprintln!("clusters: {}", error.with_causes());
        report.note("The measurement failed for the clusters of Trioxide.".to_owned());
    }
    measure_peers(cli, &events, &mut report).await;
    print!("{report}");
    Ok(())
}

async fn start_alternating(cli: &Cli, binaries: &[Binary]) -> Result<Vec<Subject>, BenchError> {
    let mut subjects = Vec::new();
    let mut add = |name, kind, server| subjects.push(Subject::new(cli, name, kind, server));
    if let Some(url) = &cli.endpoint {
        add("running server", ServerKind::Trioxide, Server::running(cli, url).await?);
    }
    if cli.starts(ServerKind::Trioxide) {
        for Binary { name, path } in binaries {
            add(name, ServerKind::Trioxide, Server::trioxide(cli, path).await?);
        }
    }
    if cli.starts(ServerKind::Bare) {
        add("bare hyper server", ServerKind::Bare, Server::bare(cli).await?);
    }
    Ok(subjects)
}

/// Finishes the small operations first, because the kernel may write back large objects for a long
/// time.
async fn alternate(
    cli: &Cli,
    operations: Vec<Operation>,
    subjects: &mut [Subject],
) -> Result<(), BenchError> {
    let (small, large): (Vec<_>, _) = operations.into_iter().partition(|o| o.is_small());
    for (operations, rounds) in [(small, cli.rounds), (large, cli.large_rounds)] {
        for round in 0..rounds {
            let mut order: Vec<_> = subjects.iter_mut().collect();
            if round % 2 == 1 {
                order.reverse();
            }
            for operation in &operations {
                for subject in &mut order {
                    subject.measure(cli, *operation).await?;
                }
            }
        }
    }
    Ok(())
}

async fn measure_clusters(
    cli: &Cli,
    binaries: &[Binary],
    events: &Events,
    report: &mut Report<'_>,
) -> Result<(), BenchError> {
    let mut operations = cli.operations();
    operations.retain(|operation| Operation::IN_CLUSTER.contains(operation));
    if operations.is_empty() {
        return Ok(());
    }
    let counts_syncs = operations.contains(&Operation::Put) && !events.is_empty();
    let mut subjects = Vec::new();
    for Binary { name, path } in binaries {
        subjects.push(Subject::new(
            cli,
            name,
            ServerKind::Cluster,
            Server::cluster(cli, path).await?,
        ));
    }
    alternate(cli, operations, &mut subjects).await?;
    for mut subject in subjects {
        if counts_syncs {
            subject.count(cli, Operation::Put, events).await?;
        }
        report.servers.push((subject.name, subject.kind, subject.results));
    }
    Ok(())
}

async fn measure_peers(cli: &Cli, events: &Events, report: &mut Report<'_>) {
    for (kind, name, program) in [
        (ServerKind::Seaweedfs, "SeaweedFS", "weed"),
        (ServerKind::Garage, "Garage", "garage"),
        (ServerKind::GarageCluster, "Garage", "garage"),
        (ServerKind::Minio, "MinIO", "minio"),
        (ServerKind::Versitygw, "versitygw, no sync", "versitygw"),
        (ServerKind::Ceph, "Ceph RGW", "radosgw"),
    ] {
        if !cli.starts(kind) {
            continue;
        }
        let Some(version) = peers::version(program) else {
            report.note(format!("{name} was not measured: `{program}` is not on the PATH."));
            continue;
        };
        report.note(format!("{name}: `{version}`."));
        let start = async {
            match kind {
                ServerKind::Seaweedfs => peers::seaweedfs(cli).await,
                ServerKind::Garage => peers::garage(cli, 1).await,
                ServerKind::GarageCluster => peers::garage(cli, 3).await,
                ServerKind::Versitygw => peers::versitygw(cli).await,
                ServerKind::Ceph => peers::ceph(cli).await,
                _ => peers::minio(cli).await,
            }
        };
        measure_alone(cli, name, kind, start, events, report).await;
    }
}

/// Starts a peer, measures one round, and stops the peer. A failure does not end the run.
async fn measure_alone(
    cli: &Cli,
    name: &str,
    kind: ServerKind,
    start: impl Future<Output = Result<Server, BenchError>>,
    events: &Events,
    report: &mut Report<'_>,
) {
    let mut operations = cli.operations();
    operations.retain(|operation| !kind.is_cluster() || Operation::IN_CLUSTER.contains(operation));
    if operations.is_empty() {
        return;
    }
    let measure = async {
        let mut subject = Subject::new(cli, name, kind, start.await?);
        for operation in operations {
            subject.measure(cli, operation).await?;
            // The syncs of a small PUT show whether a peer applies its setting.
            if operation == Operation::Put && !events.is_empty() {
                subject.count(cli, operation, events).await?;
            }
        }
        Ok::<_, BenchError>(subject.results)
    };
    match measure.await {
        Ok(results) => report.servers.push((name.to_owned(), kind, results)),
        Err(error) => {
            eprintln!("{}: {}", kind.label(name), error.with_causes());
            report.note(format!("The measurement failed for {}.", kind.label(name)));
        }
    }
}

impl Subject {
    fn new(cli: &Cli, name: &str, kind: ServerKind, server: Server) -> Self {
        let workload = Workload::new(Arc::clone(&server.target), cli.objects);
        Self { name: name.to_owned(), kind, server, workload, results: Results::default() }
    }

    async fn measure(&mut self, cli: &Cli, operation: Operation) -> Result<(), BenchError> {
        let factor = if operation.is_small() { 1 } else { 2 };
        let (duration, pids) =
            (Duration::from_millis(cli.milliseconds * factor), &self.server.pids);
        self.workload.prepare(operation, duration).await?;
        cpu_time_when_idle(pids).await?;
        let before = cpu_time(pids)?;
        let outcome = self.workload.run(operation, duration).await?;
        let cpu = cpu_time_when_idle(pids).await? - before;
        let (server, requests) = (self.kind.label(&self.name), outcome.requests());
        eprintln!("{server}: {}: {requests} requests, {cpu:.0?} of CPU time", operation.label());
        let round = Round::new(&outcome, (!pids.is_empty()).then_some(cpu));
        self.results.rounds.entry(operation).or_default().push(round);
        // The memory of the bare server is almost only its largest object.
        if !pids.is_empty() && self.kind != ServerKind::Bare {
            self.results.peak_memory = peak_memory(pids);
        }
        Ok(())
    }

    /// Counts the events and the allocations of all selected operations.
    async fn count_all(&mut self, cli: &Cli, events: &Events) -> Result<(), BenchError> {
        let Some(pid) = self.server.pids.first() else { return Ok(()) };
        let probes = AllocationProbes::add(*pid).inspect_err(|error| self.warn(error)).ok();
        for operation in cli.operations() {
            self.count(cli, operation, events).await?;
            if let Some(probes) = &probes {
                self.count(cli, operation, &probes.events()).await?;
            }
        }
        Ok(())
    }

    /// Runs one short pass under perf. If perf fails, only the counts of this pass are missing.
    async fn count(
        &mut self,
        cli: &Cli,
        operation: Operation,
        events: &Events,
    ) -> Result<(), BenchError> {
        let (duration, pids) = (Duration::from_millis(cli.milliseconds) / 4, &self.server.pids);
        self.workload.prepare(operation, duration).await?;
        cpu_time_when_idle(pids).await?;
        let counting = Counting::start(pids, events.clone())?;
        let requests = self.workload.run(operation, duration).await?.requests() as f64;
        let counts = counting.finish().inspect_err(|error| self.warn(error));
        for (counter, count) in counts.unwrap_or_default() {
            *self.results.counts.entry((operation, counter)).or_default() += count / requests;
        }
        Ok(())
    }

    fn warn(&self, error: &BenchError) {
        eprintln!("{}: counts are missing: {}", self.name, error.with_causes());
    }
}
