//! Prints the log messages of the simulated processes, without changing the events of a seed.

use tracing::{Event, Level, Subscriber};
use tracing_subscriber::filter::{FilterExt, LevelFilter, Targets, filter_fn};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;
use tracing_subscriber::layer::Context;
use tracing_subscriber::prelude::*;

use crate::os;

/// Prints the messages at this level and above. Spans are disabled, because they allocate memory.
pub(crate) fn start(level: Level) {
    let lines = tracing_subscriber::fmt::layer().with_writer(std::io::stderr);
    let lines = OutsideArena(lines.with_timer(Stamp).with_ansi(false));
    let levels = Targets::new().with_default(level).with_target("openraft", LevelFilter::OFF);
    let filter = levels.and(filter_fn(|callsite| callsite.is_event()));
    tracing_subscriber::registry().with(lines.with_filter(filter)).init();
}

/// Keeps the allocations of a layer apart from those of the simulated processes.
struct OutsideArena<L>(L);

impl<S: Subscriber, L: tracing_subscriber::Layer<S>> tracing_subscriber::Layer<S>
    for OutsideArena<L>
{
    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        os::bypass_arena(|| self.0.on_event(event, context));
    }
}

/// Starts each log line with the time and the machine. Reading a clock instead would advance the
/// simulated time.
struct Stamp;

impl FormatTime for Stamp {
    fn format_time(&self, line: &mut Writer<'_>) -> std::fmt::Result {
        write!(line, "{:8.3} {:10}", os::now().as_secs_f64(), os::machine_name())
    }
}
