//! Infrastructure for every process: clocks, random numbers, metrics, private files, shutdown and
//! background services.
//!
//! Core packages do not depend on this crate. Its components are injected into each role, so that
//! simulations can substitute their own.

mod call_metrics;
mod clock;
mod current_request;
mod entropy;
mod latest;
mod mounts;
mod page_cache;
mod private_files;
mod reconcile;
mod shutdown;

pub use call_metrics::{CallMetricNames, CallMetrics};
pub use clock::{Clock, ManualClock, SystemClock};
pub use current_request::{ForRequest, current_request, for_request};
pub use entropy::{Entropy, SeededEntropy, SystemEntropy};
pub use latest::RecentRequests;
pub use mounts::{Mount, find_mount, missing_mount};
pub use page_cache::drop_cached_pages;
pub use private_files::{private_folder, read_secret, write_durably};
pub use reconcile::{PassError, PassStatus, Reconcile, ReconcileStatus, Reconcilers, Requeue};
pub use shutdown::{Shutdown, wait_for_signal};
