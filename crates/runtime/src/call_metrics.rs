//! Counts and times the requests of a service.

use std::collections::BTreeMap;
use std::time::Duration;

use metrics::{Counter, Histogram};
use parking_lot::RwLock;

/// A counter by operation and outcome, and a histogram of durations by operation.
///
/// The `metrics` macros allocate and hash their labels on each use. This type does that only once
/// for each pair of labels.
#[derive(Debug)]
pub struct CallMetrics {
    names: CallMetricNames,
    handles: RwLock<BTreeMap<Labels, (Counter, Histogram)>>,
}

/// Operation and outcome.
type Labels = (&'static str, &'static str);

/// Names under which [`CallMetrics`] are exported.
#[derive(Debug, Clone, Copy)]
pub struct CallMetricNames {
    pub counter: &'static str,
    /// The histogram's unit is seconds.
    pub histogram: &'static str,
    /// Label that contains the name of the operation.
    pub label: &'static str,
}

impl CallMetrics {
    pub fn new(names: CallMetricNames) -> Self {
        Self { names, handles: RwLock::default() }
    }

    /// Records a finished request.
    pub fn record(&self, operation: &'static str, outcome: &'static str, duration: Duration) {
        let record = |(counter, histogram): &(Counter, Histogram)| {
            counter.increment(1);
            histogram.record(duration.as_secs_f64());
        };
        if let Some(handles) = self.handles.read().get(&(operation, outcome)) {
            return record(handles);
        }
        let CallMetricNames { counter, histogram, label } = self.names;
        let handles = (
            metrics::counter!(counter, label => operation, "outcome" => outcome),
            metrics::histogram!(histogram, label => operation),
        );
        record(&handles);
        self.handles.write().insert((operation, outcome), handles);
    }
}
