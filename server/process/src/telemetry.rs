//! Logging and metrics setup.

use tracing::{Event, Subscriber, error_span, span};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::{ParseError, Targets};
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;

use crate::Metrics;

#[derive(Debug, thiserror::Error)]
pub enum TelemetryError {
    #[error("log.level: {0}")]
    Level(#[from] ParseError),
    #[error("the process already has a metrics recorder")]
    Metrics,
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
pub fn start(level: Option<&str>, format: LogFormat) -> Result<Metrics, TelemetryError> {
    let filter: Targets = level.unwrap_or(DEFAULT_LEVEL).parse()?;
    let lines = tracing_subscriber::fmt::layer().with_writer(std::io::stderr);
    let lines = match format {
        LogFormat::Json => lines.json().boxed(),
        LogFormat::Text => {
            lines.with_ansi(std::io::IsTerminal::is_terminal(&std::io::stderr())).boxed()
        }
    };
    tracing_subscriber::registry().with(WithRequestId(lines)).with(filter).init();
    let metrics = Metrics::default();
    metrics::set_global_recorder(metrics.clone()).map_err(|_| TelemetryError::Metrics)?;
    count_panics();
    Ok(metrics)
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
