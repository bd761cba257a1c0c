//! [`BlockAccess`] over persistent HTTP/1.1 connections.
//!
//! | call | request | body | answer |
//! |---|---|---|---|
//! | write | `PUT /v1/blocks/{container}/{local}` | the bytes, chunked | [`BlockWritten`] in CBOR |
//! | put, inline | `POST /v1/blocks/{container}/{local}` | the bytes | [`BlockPut`] in CBOR |
//! | put, streamed | the same | the checksums, little-endian `u32`s | [`BlockPut`] in CBOR |
//! | read | `GET /v1/blocks/{container}/{local}` | | the bytes, with their length |
//! | export | `GET /v1/containers/{container}` | | [`CopyRecord`]s and bytes |
//!
//! Headers carry the arguments (see [`wire`]):
//!
//! - `trioxide-token`: base64url
//! - `trioxide-request`, `trioxide-timeout-ms`, `trioxide-pipeline`, `trioxide-offset` and
//!   `trioxide-length`
//! - `trioxide-content`: `inline` or `streamed`
//! - `trioxide-checksums`: base64url of little-endian `u32`s
//!
//! The `trioxide-outcome` response header identifies the body: the result (`done`), or a failure as
//! in [`CallError`](rpc::CallError). A request or response body is incomplete if it is shorter than
//! its content length, or if it is chunked and its last chunk is missing.
//!
//! [`BlockAccess`]: crate::BlockAccess
//! [`BlockPut`]: crate::BlockPut
//! [`BlockWritten`]: crate::BlockWritten
//! [`CopyRecord`]: crate::CopyRecord

mod client;
mod dial;
mod pool;
pub mod wire;

pub use client::HttpBlocks;
pub use dial::{BoxedIo, Dial, Io, PlainTcp, TLS_READ_BUFFER, TLS_WRITE_BUFFER, TlsDial};
