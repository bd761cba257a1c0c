//! Infrastructure for every process: clocks, random numbers, shutdown and background services.
//!
//! Cores do not use this package. Roles receive these components as constructor arguments, so that
//! a simulation can replace them.

mod clock;
mod entropy;
mod latest;
mod mounts;
mod reconcile;
mod shutdown;

pub use clock::{Clock, ManualClock, SystemClock};
pub use entropy::{Entropy, SeededEntropy, SystemEntropy};
pub use latest::RecentRequests;
pub use mounts::{Mount, find_mount, missing_mount};
pub use reconcile::{PassError, PassStatus, Reconcile, ReconcileStatus, Reconcilers, Requeue};
pub use shutdown::{Shutdown, wait_for_signal};
