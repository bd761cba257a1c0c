//! Connects the macros of the `metrics` library to the Prometheus client library.
//!
//! Counters and histograms are sharded by thread, so that cores do not compete for one cache line.
//! A scrape adds up the shards.

use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use metrics::{
    Counter, CounterFn, Gauge, GaugeFn, Histogram, HistogramFn, Key, KeyName, Metadata, Recorder,
    SharedString, Unit,
};
use parking_lot::RwLock;
use prometheus::core::Collector;
use prometheus::proto::{Metric, MetricFamily};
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
    Counter(Arc<Sharded<prometheus::IntCounter>>),
    Gauge(Arc<Handle<prometheus::Gauge>>),
    Histogram(Arc<Sharded<prometheus::Histogram>>),
    /// Prometheus does not allow this name, or one of these labels.
    Invalid,
}

#[derive(Debug)]
struct Handle<M>(M);

/// Number of shards of a metric. If there are more threads, some of them share a shard.
const SHARDS: usize = 16;

/// Copies of a metric. Each thread updates only one of them.
#[derive(Debug)]
struct Sharded<M> {
    options: Opts,
    create: fn(Opts) -> prometheus::Result<M>,
    /// The first shard always exists. The others are created when a thread needs them.
    shards: [OnceLock<M>; SHARDS],
}

impl<M: Collector> Sharded<M> {
    fn new(
        options: Opts,
        create: fn(Opts) -> prometheus::Result<M>,
    ) -> prometheus::Result<Arc<Self>> {
        let mut shards = [const { OnceLock::new() }; SHARDS];
        shards[0] = OnceLock::from(create(options.clone())?);
        Ok(Arc::new(Self { options, create, shards }))
    }

    /// Returns the shard of the calling thread.
    fn local(&self) -> &M {
        static THREADS: AtomicUsize = AtomicUsize::new(0);
        thread_local! {
            static SHARD: usize = THREADS.fetch_add(1, Ordering::Relaxed) % SHARDS;
        }
        self.shards[SHARD.with(|shard| *shard)].get_or_init(|| {
            (self.create)(self.options.clone()).expect("the first shard has the same options")
        })
    }

    fn shards(&self) -> impl Iterator<Item = &M> {
        self.shards.iter().filter_map(OnceLock::get)
    }

    /// Returns the sum of all shards. `add` adds its second argument to the first.
    fn collect(&self, add: fn(&mut Metric, &Metric)) -> Option<MetricFamily> {
        self.shards().filter_map(|shard| shard.collect().pop()).reduce(|mut sum, shard| {
            sum.mut_metric().iter_mut().zip(shard.get_metric()).for_each(|(a, b)| add(a, b));
            sum
        })
    }
}

fn add_counter(sum: &mut Metric, shard: &Metric) {
    let mut counter = sum.get_counter().clone();
    counter.set_value(counter.get_value() + shard.get_counter().get_value());
    sum.set_counter(counter);
}

fn add_histogram(sum: &mut Metric, shard: &Metric) {
    let (mut histogram, shard) = (sum.get_histogram().clone(), shard.get_histogram());
    histogram.set_sample_count(histogram.get_sample_count() + shard.get_sample_count());
    histogram.set_sample_sum(histogram.get_sample_sum() + shard.get_sample_sum());
    let mut buckets = histogram.get_bucket().to_vec();
    for (bucket, other) in buckets.iter_mut().zip(shard.get_bucket()) {
        bucket.set_cumulative_count(bucket.cumulative_count() + other.cumulative_count());
    }
    histogram.set_bucket(buckets);
    sum.set_histogram(histogram);
}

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
        Sharded::new(options, prometheus::IntCounter::with_opts).map(Self::Counter)
    }

    fn gauge(options: Opts) -> prometheus::Result<Self> {
        Ok(Self::Gauge(Arc::new(Handle(prometheus::Gauge::with_opts(options)?))))
    }

    fn histogram(options: Opts) -> prometheus::Result<Self> {
        let create = |options: Opts| {
            let buckets = if options.name.ends_with("_seconds") { &SECONDS[..] } else { &COUNTS };
            prometheus::Histogram::with_opts(HistogramOpts::from(options).buckets(buckets.to_vec()))
        };
        Sharded::new(options, create).map(Self::Histogram)
    }

    fn collect(&self) -> Option<MetricFamily> {
        let mut family = match self {
            Self::Counter(counter) => counter.collect(add_counter),
            Self::Gauge(gauge) => gauge.0.collect().pop(),
            Self::Histogram(histogram) => histogram.collect(add_histogram),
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

impl CounterFn for Sharded<prometheus::IntCounter> {
    fn increment(&self, value: u64) {
        self.local().inc_by(value);
    }

    fn absolute(&self, value: u64) {
        let sum = self.shards().map(prometheus::IntCounter::get).sum();
        self.local().inc_by(value.saturating_sub(sum));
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

impl HistogramFn for Sharded<prometheus::Histogram> {
    fn record(&self, value: f64) {
        self.local().observe(value);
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
    fn a_scrape_adds_up_the_updates_of_all_threads() {
        let text = render(|| {
            let (calls, seeks) = (metrics::counter!("calls"), metrics::histogram!("seeks"));
            std::thread::scope(|threads| {
                for _ in 0..40 {
                    threads.spawn(|| {
                        calls.increment(2);
                        seeks.record(5.0);
                        seeks.record(50.0);
                    });
                }
            });
            calls.absolute(81);
        });
        for line in [
            "calls_total 81",
            r#"seeks_bucket{le="10"} 40"#,
            r#"seeks_bucket{le="100"} 80"#,
            "seeks_sum 2200",
            "seeks_count 80",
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
