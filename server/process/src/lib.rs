//! Global state of a Trioxide process: the allocator, the logger and the metrics recorder.
//!
//! Every request uses them, so they are not in the package `server`, which `make run` compiles
//! without optimization.

mod recorder;
pub mod telemetry;

pub use recorder::Metrics;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
