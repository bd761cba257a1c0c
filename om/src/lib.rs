//! The Ozone Manager (OM) serves the namespace of `om-core`, which `raft-node` replicates.
//!
//! Invariants:
//! - Only the leader serves calls, except for `roles`. Reads are linearizable: every reply reflects
//!   all changes that were acknowledged before the call.
//! - This crate authorizes every call against the current rows. Write preconditions are checked in
//!   `apply`.
//! - A commit does not wait for the SCM: blocks come from a pool, and locations from a cache.
//! - A write's blocks are in the log before the writer gets them, so after a crash they are either
//!   linked to an object or freed.
//! - A small object needs no block. Its bytes are in the log entry of its commit.
//! - Secrets are decrypted only here. The OM returns a secret only once, when it is created. After
//!   that, it returns only keys derived from the secret.

mod background;
mod blocks;
mod bucket_access_cache;
mod change_feed;
mod clock;
mod config;
mod convert;
mod exports;
mod ids;
mod key_uses;
mod keys;
mod lifecycles;
mod log;
mod machine;
mod moves;
mod notifications;
mod oidc;
mod policy_cache;
mod row_cache;
mod secrets;
mod service;
mod spare_sessions;
mod text_cache;

pub use config::{Config, ConfigError, MasterKey};
pub use machine::{OmCore, OmMachine, open_machine, state_machine};
pub use notifications::{BadDestination, Destination};
pub use oidc::OidcConfig;
pub use service::{OmService, ServiceDirectory, StartError};
