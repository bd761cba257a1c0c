//! Sans-I/O implementation of Apache Ozone's client protocols: Hadoop RPC and its login handshake,
//! OM messages, and datanode messages.
//!
//! Nothing here blocks, reads a clock or accesses a file. The gateway uses the server side of these
//! protocols, and `trioxide fs` the client side.
//!
//! - [`hadoop_rpc`] splits a connection into frames, and frames into messages.
//! - [`login`] verifies and generates DIGEST-MD5 responses for token authentication.
//! - [`token`] reads and writes tokens in the formats that clients store and send.
//! - [`messages`] defines the protobuf messages, with Ozone's field numbers.
//! - [`field_count`] bounds the memory that a message needs once it is decoded.
//! - [`names`] validates the names and paths that clients send.
//! - [`address`] parses `ofs://` and `o3fs://` addresses.
//!
//! `docs/ozone.md` describes which parts of these protocols Trioxide supports.

pub mod address;
pub mod chunks;
pub mod field_count;
pub mod hadoop_rpc;
pub mod login;
pub mod messages;
pub mod names;
pub mod token;
