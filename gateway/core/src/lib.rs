//! The S3 protocol as pure functions from bytes and headers to typed values and XML.
//!
//! Nothing here blocks, reads a clock or performs I/O; the current time is always an argument. A
//! request passes through these steps in order, and no step repeats a decision of an earlier one:
//!
//! 1. [`request`] splits the raw target and the `Host` header into bucket, key and query, and
//!    decodes them exactly once.
//! 2. [`auth`] determines which credentials the client claims and how its payload is signed. Checks
//!    that need no secret come before those that do.
//! 3. [`dispatch`] maps method, scope and sub-resource to a [`dispatch::S3Operation`], or returns
//!    an error that explains why there is none.
//! 4. [`payload`] decodes the body and checks its signatures and checksums as it arrives.
//!
//! The remaining modules define operation-specific types. Parsers handle untrusted input: they use
//! bounded memory and never panic.

pub mod access_log;
pub mod acl;
pub mod auth;
pub mod checksum;
pub mod conditions;
pub mod copy_source;
pub mod dates;
pub mod dispatch;
pub mod encoding;
pub mod encryption;
pub mod error;
pub mod form;
pub mod iam;
pub mod lifecycle;
pub mod listing;
pub mod lock;
pub mod metadata;
pub mod payload;
pub mod proxies;
pub mod range;
pub mod region;
pub mod request;
pub mod tagging;
pub mod website;
pub mod xml;

pub use error::{S3Error, S3ErrorCode};
pub use request::RequestHead;
