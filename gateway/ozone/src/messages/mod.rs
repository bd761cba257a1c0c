//! Ozone and Hadoop protobuf messages.
//!
//! They contain only the fields that Trioxide uses. Protobuf skips all others. Field numbers and
//! types are the same as in Ozone 1.4.1 to 2.2.0. Ozone has a separate optional field for each kind
//! of request or response body. This has the same encoding as a `oneof`, so it is an enum here.

pub mod common;
pub mod datanode;
pub mod files;
pub mod namespace;
pub mod om;
pub mod rpc;
