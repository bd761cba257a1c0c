//! Serves S3 over HTTP, on top of the OM and the datanodes. A gateway is stateless: a restart loses
//! only access logs that have not been delivered yet.
//!
//! Request flow: `front` accepts the connection, enforces its limits, and passes the request to the
//! `router`, an axum application. `layers` has one file for each layer of the router. Behind the
//! layers are the services in `service`: S3, IAM and websites. `ops` has one file for each S3
//! operation. `data` moves bytes between the connection and the datanodes. The rules of S3 itself
//! are in `gateway-core`. The OM makes every decision about permissions and conditions.
//!
//! These invariants always hold:
//!
//! - No operation runs before authentication.
//! - No byte of a body is read before the OM has allowed the write.
//! - An object becomes visible only after its body is complete and verified.
//! - Memory use is bounded by the configuration, regardless of object sizes and the number of
//!   clients.

mod access_log;
mod audit;
mod authenticator;
mod config;
mod context;
mod cors;
mod data;
mod error_response;
mod exchange;
mod front;
mod gateway;
mod iam;
mod layers;
mod listeners;
mod log_delivery;
mod malformed_head;
mod md5_lanes;
mod memory;
mod moves;
mod operation;
mod ops;
mod owner_cache;
mod ozone;
mod rejections;
mod reply;
mod request_body;
mod request_context;
mod request_log;
mod router;
mod service;
mod signed_host;
mod upload_cache;
mod wrong_signatures;

pub use access_log::AccessLogConfig;
pub use audit::{AuditLog, AuditParameters, AuditRecord, AuditSink, NoAudit};
pub use authenticator::{Authenticator, Signer, claimed_access_key, is_body_of};
pub use config::{Config, InvalidConfig};
pub use exchange::ListenerKind;
pub use front::{Limits, Refusal, RequestHandler, serve};
pub use gateway::Gateway;
pub use gateway_core::access_log::OperationNames;
pub use gateway_core::auth::AcceptedSignatures;
pub use gateway_core::proxies::{Client, Peer, TrustedProxies};
pub use gateway_core::region::Region;
pub use gateway_core::{S3Error, S3ErrorCode};
pub use iam::{IamEndpoint, IamIds, IamRecord, MAX_BYTES as MAX_IAM_BYTES, is_call as is_iam_call};
pub use ozone::{OzoneConfig, OzoneListeners};
pub use router::router;
