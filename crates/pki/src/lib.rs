//! Cluster PKI: the certificate authority, per-process certificates, and mutual TLS.
//!
//! - Every connection between processes uses TLS 1.3 with mutual authentication. A certificate
//!   names its holder in one URI: `trioxide://<cluster id>/<role>/<name>`. Host names and addresses
//!   in certificates are ignored.
//! - Each cluster has its own authority, which signs certificates only for this cluster. A
//!   certificate from another cluster fails both the chain check and the URI check.
//! - A new process needs one secret, the join token ([`enroll`]). A member that renews its
//!   certificate authenticates with the current one.
//! - A [`ListenerCertificate`] identifies a server to clients that are not members. It comes from
//!   an authority that these clients trust. Connections between members do not use it.
//! - [`Tls`] uses its current identity for each new connection, so renewing a certificate does not
//!   require a restart.

mod authority;
pub mod enroll;
mod identity;
mod listener;
mod names;
mod tls;
mod token;
mod verify;
mod x509;

pub use authority::{ClusterCa, KeyRequest, SignError};
pub use identity::{IdentityError, Issued, NodeIdentity};
pub use listener::{CertificateError, ListenerCertificate};
pub use names::{InvalidNodeId, NodeId, NodeName, PeerRole};
pub use rustls::ServerConfig;
pub use tls::{AcceptError, Accepted, ConnectError, Protocol, Tls, TlsError};
pub use token::{InvalidJoinToken, JoinToken};
