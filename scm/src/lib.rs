//! The Storage Container Manager (SCM) manages datanodes, groups them into pipelines, leases blocks
//! on their containers, and makes sure that every container stays fully replicated.
//!
//! State is stored in `scm-core` rows and replicated by `raft-node`. Only the leader serves calls,
//! except for `roles`; followers forward the OM's calls to it. The leader receives the heartbeats,
//! keeps a view of the cluster in memory, and sends commands with its replies. Its background
//! services turn the rows and the cluster view into plans (`scm_core::plan`), and carry them out:
//! as log entries, or as commands to datanodes.
//!
//! Two rules always hold:
//! - A new leader begins in safe mode, with an empty cluster view. It asks all datanodes for full
//!   reports. It leases no blocks until enough of them have reported, and removes no replica that
//!   may hold data until all of them have reported or are dead.
//! - A call that changes rows returns after its log entry is committed and applied. Commands to
//!   datanodes are not stored: they are derived from rows and reports, so the next leader sends
//!   them again.

mod authority;
mod background;
mod config;
mod convert;
mod forwarding;
mod leader;
mod log;
mod safe_mode;
mod service;
mod uptime;
mod wakeups;

pub use authority::{AuthorityParts, SealError, StoredAuthorityError, stored_authority};
pub use config::{Config, ConfigError, TokenKeySettings};
pub use forwarding::Forwarding;
pub use log::{ScmCore, state_machine};
pub use service::{Parts, ScmService, StartError};
