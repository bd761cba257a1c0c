//! Discovery of the processes running in the cluster.

use std::fmt;

use minicbor::{Decode, Encode};
use types::RaftRole;

/// A live process in the cluster. A server has one entry per role.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ServiceInfo {
    #[n(0)]
    pub kind: ServiceKind,
    /// Name of the process in the cluster.
    #[n(1)]
    pub name: String,
    /// Address at which other machines reach the process.
    #[n(2)]
    pub host: String,
    #[n(3)]
    pub ports: Vec<ServicePort>,
    /// Role in the Raft group of the OM or SCM. `None` for gateways and datanodes.
    #[n(4)]
    pub role: Option<RaftRole>,
    #[n(5)]
    pub version: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(index_only)]
pub enum ServiceKind {
    #[n(0)]
    Gateway,
    #[n(1)]
    Om,
    #[n(2)]
    Scm,
    #[n(3)]
    Datanode,
}

impl fmt::Display for ServiceKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Gateway => "gateway",
            Self::Om => "om",
            Self::Scm => "scm",
            Self::Datanode => "datanode",
        })
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ServicePort {
    /// Purpose of the listener: `s3`, `website`, `admin`, `rpc` or `data`.
    #[n(0)]
    pub name: String,
    #[n(1)]
    pub port: u16,
}
