//! Connects the macros of the `metrics` library to the Prometheus client library.

use std::collections::HashMap;
use std::sync::Arc;

use metrics::{
    Counter, CounterFn, Gauge, GaugeFn, Histogram, HistogramFn, Key, KeyName, Metadata, Recorder,
    SharedString, Unit,
};
use parking_lot::RwLock;
use prometheus::core::Collector;
use prometheus::proto::MetricFamily;
use prometheus::{HistogramOpts, Opts, TextEncoder};
use tracing::error;

/// Upper bounds of the buckets of histograms whose names end with `_seconds`.
const SECONDS: [f64; 18] = [
    0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5,
    5.0, 10.0, 30.0, 60.0,
];

/// Upper bounds of the buckets of all other histograms.
const COUNTS: [f64; 5] = [1.0, 10.0, 100.0, 1000.0, 10_000.0];

/// All metrics of a process. Clones share their state.
#[derive(Debug, Clone, Default)]
pub struct Metrics(Arc<RwLock<HashMap<Key, Series>>>);

/// A metric with one set of label values.
#[derive(Debug, Clone)]
enum Series {
    Counter(Arc<Handle<prometheus::IntCounter>>),
    Gauge(Arc<Handle<prometheus::Gauge>>),
    Histogram(Arc<Handle<prometheus::Histogram>>),
    /// Prometheus does not allow this name, or one of these labels.
    Invalid,
}

#[derive(Debug)]
struct Handle<M>(M);

impl Metrics {
    /// Returns the current values in the Prometheus text format, sorted by name.
    pub fn render(&self) -> String {
        let mut series: Vec<_> = self.0.read().values().flat_map(Series::collect).collect();
        series.sort_unstable_by(|a, b| a.name().cmp(b.name()));
        let mut families: Vec<MetricFamily> = Vec::new();
        for mut one in series {
            match families.last_mut().filter(|family| family.name() == one.name()) {
                Some(family) => family.mut_metric().extend(one.take_metric()),
                None => families.push(one),
            }
        }
        let text = TextEncoder::new().encode_to_string(&families);
        text.expect("every family has a name and at least one series")
    }

    fn series(&self, key: &Key, create: fn(Opts) -> prometheus::Result<Series>) -> Series {
        if let Some(series) = self.0.read().get(key) {
            return series.clone();
        }
        let labels = key.labels().map(|label| (label.key().to_owned(), label.value().to_owned()));
        // The library requires a description. `Series::collect` removes it again.
        let options = Opts::new(key.name(), "-").const_labels(labels.collect());
        let series = create(options).unwrap_or_else(|error| {
            error!(metric = key.name(), %error, "cannot record this metric; this is a bug");
            Series::Invalid
        });
        self.0.write().entry(key.clone()).or_insert(series).clone()
    }
}

impl Series {
    /// By Prometheus convention, the name of a counter ends with `_total`.
    fn counter(mut options: Opts) -> prometheus::Result<Self> {
        if !options.name.ends_with("_total") {
            options.name.push_str("_total");
        }
        Ok(Self::Counter(Arc::new(Handle(prometheus::IntCounter::with_opts(options)?))))
    }

    fn gauge(options: Opts) -> prometheus::Result<Self> {
        Ok(Self::Gauge(Arc::new(Handle(prometheus::Gauge::with_opts(options)?))))
    }

    fn histogram(options: Opts) -> prometheus::Result<Self> {
        let buckets = if options.name.ends_with("_seconds") { &SECONDS[..] } else { &COUNTS };
        let options = HistogramOpts::from(options).buckets(buckets.to_vec());
        Ok(Self::Histogram(Arc::new(Handle(prometheus::Histogram::with_opts(options)?))))
    }

    fn collect(&self) -> Option<MetricFamily> {
        let mut family = match self {
            Self::Counter(counter) => counter.0.collect().pop(),
            Self::Gauge(gauge) => gauge.0.collect().pop(),
            Self::Histogram(histogram) => histogram.0.collect().pop(),
            Self::Invalid => None,
        }?;
        family.set_help(String::new());
        Some(family)
    }
}

impl Recorder for Metrics {
    fn describe_counter(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn describe_gauge(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        match self.series(key, Series::counter) {
            Series::Counter(counter) => Counter::from_arc(counter),
            _ => Counter::noop(),
        }
    }

    fn register_gauge(&self, key: &Key, _: &Metadata<'_>) -> Gauge {
        match self.series(key, Series::gauge) {
            Series::Gauge(gauge) => Gauge::from_arc(gauge),
            _ => Gauge::noop(),
        }
    }

    fn register_histogram(&self, key: &Key, _: &Metadata<'_>) -> Histogram {
        match self.series(key, Series::histogram) {
            Series::Histogram(histogram) => Histogram::from_arc(histogram),
            _ => Histogram::noop(),
        }
    }
}

impl CounterFn for Handle<prometheus::IntCounter> {
    fn increment(&self, value: u64) {
        self.0.inc_by(value);
    }

    fn absolute(&self, value: u64) {
        self.0.inc_by(value.saturating_sub(self.0.get()));
    }
}

impl GaugeFn for Handle<prometheus::Gauge> {
    fn increment(&self, value: f64) {
        self.0.add(value);
    }

    fn decrement(&self, value: f64) {
        self.0.sub(value);
    }

    fn set(&self, value: f64) {
        self.0.set(value);
    }
}

impl HistogramFn for Handle<prometheus::Histogram> {
    fn record(&self, value: f64) {
        self.0.observe(value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn render(record: impl FnOnce()) -> String {
        let metrics = Metrics::default();
        metrics::with_local_recorder(&metrics, record);
        metrics.render()
    }

    #[test]
    fn the_series_of_a_metric_share_one_type_line_and_label_values_are_escaped() {
        let text = render(|| {
            metrics::counter!("reads", "disk" => "a\"\n").increment(1);
            metrics::gauge!("open").set(1.5);
            metrics::counter!("reads", "disk" => "a\"\n").increment(2);
            metrics::counter!("reads_total").increment(7);
        });
        let mut lines: Vec<&str> = text.lines().collect();
        lines[3..].sort_unstable();
        let expected = [
            "# TYPE open gauge",
            "open 1.5",
            "# TYPE reads_total counter",
            "reads_total 7",
            r#"reads_total{disk="a\"\n"} 3"#,
        ];
        assert_eq!(lines, expected);
    }

    #[test]
    fn a_histogram_has_cumulative_buckets_for_its_unit() {
        let text = render(|| {
            metrics::histogram!("call_seconds").record(0.002);
            metrics::histogram!("call_seconds").record(90.0);
            metrics::histogram!("seeks").record(500.0);
        });
        for line in [
            r#"call_seconds_bucket{le="0.001"} 0"#,
            r#"call_seconds_bucket{le="60"} 1"#,
            r#"call_seconds_bucket{le="+Inf"} 2"#,
            "call_seconds_sum 90.002",
            r#"seeks_bucket{le="1000"} 1"#,
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is not in {text}");
        }
    }

    #[test]
    fn a_metric_with_an_invalid_name_does_not_break_the_others() {
        let text = render(|| {
            metrics::gauge!("not valid").set(1);
            metrics::gauge!("valid").set(2);
        });
        assert_eq!(text, "# TYPE valid gauge\nvalid 2\n");
    }
}
