//! Logging and metrics setup.

use std::time::Duration;

use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use tracing::{Event, Subscriber, error_span, span};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::{ParseError, Targets};
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;

#[derive(Debug, thiserror::Error)]
pub enum TelemetryError {
    #[error("log.level: {0}")]
    Level(#[from] ParseError),
    #[error("metrics: {0}")]
    Metrics(#[from] metrics_exporter_prometheus::BuildError),
}

/// Format of a log line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogFormat {
    Text,
    Json,
}

/// Default log filter.
const DEFAULT_LEVEL: &str = "info,openraft=warn";

/// Initializes logging and metrics. Logs go to standard error, because standard output is for
/// results and the audit log. If `level` is `None`, the default filter applies.
pub fn start(level: Option<&str>, format: LogFormat) -> Result<PrometheusHandle, TelemetryError> {
    let filter: Targets = level.unwrap_or(DEFAULT_LEVEL).parse()?;
    let lines = tracing_subscriber::fmt::layer().with_writer(std::io::stderr);
    let lines = match format {
        LogFormat::Json => lines.json().boxed(),
        LogFormat::Text => {
            lines.with_ansi(std::io::IsTerminal::is_terminal(&std::io::stderr())).boxed()
        }
    };
    tracing_subscriber::registry().with(WithRequestId(lines)).with(filter).init();
    let handle = PrometheusBuilder::new().with_recommended_naming(true).install_recorder()?;
    count_panics();
    Ok(handle)
}

/// Adds the id of the [current request](runtime::current_request) to each log line, as a span.
struct WithRequestId<L>(L);

impl<S: Subscriber, L: Layer<S>> Layer<S> for WithRequestId<L> {
    fn on_new_span(&self, span: &span::Attributes<'_>, id: &span::Id, context: Context<'_, S>) {
        self.0.on_new_span(span, id, context);
    }

    fn on_record(&self, id: &span::Id, values: &span::Record<'_>, context: Context<'_, S>) {
        self.0.on_record(id, values, context);
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        let span = |id| error_span!(target: "gateway", "request", %id).entered();
        let _request = runtime::current_request().map(span);
        self.0.on_event(event, context);
    }
}

/// Counts panics across all threads and tasks. The process survives most of them, so nothing else
/// would alert the operator.
fn count_panics() {
    let panics = metrics::counter!("process_panics_total");
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        panics.increment(1);
        print(panic);
    }));
}

/// Interval between aggregations of histogram samples. Without aggregation, a histogram would keep
/// every sample until the next scrape, which may never come.
const UPKEEP: Duration = Duration::from_secs(5);

/// Aggregates histogram samples periodically, so that memory use scales with the number of metrics
/// rather than the number of samples.
pub async fn fold_samples(metrics: PrometheusHandle) {
    loop {
        tokio::time::sleep(UPKEEP).await;
        metrics.run_upkeep();
    }
}
