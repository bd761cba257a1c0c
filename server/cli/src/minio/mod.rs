//! Compatibility with compose files written for MinIO. Supports MinIO's server arguments and
//! environment variables, and the `mc` commands for setting up buckets.

mod client;
mod server;

pub use client::{ClientArgs, run};
pub use server::{ServerCompat, normalize};
