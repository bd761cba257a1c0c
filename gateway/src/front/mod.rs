//! Connection handling: admission limits, idle timeouts and graceful close. The caller of [`serve`]
//! supplies a [`RequestHandler`] to produce the responses.

mod connections;
mod idle;
mod large_heads;
mod slow;
mod socket;
mod table;
mod traffic;
mod watched;

pub(crate) use connections::MAX_HEADERS;
pub use connections::{Limits, Refusal, RequestHandler, serve};
pub(crate) use table::{ConnectionSlot, ConnectionTable, Evicted, Source};
pub(crate) use traffic::{AmbiguousFraming, MAX_HEAD_BYTES};
