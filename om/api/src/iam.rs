//! Calls to IAM and STS. Gateways forward them unchanged, and the OM interprets them.

use minicbor::{Decode, Encode};
use om_types::Denied;
use types::IamError;

use crate::Requester;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum IamService {
    #[n(0)]
    Iam,
    #[n(1)]
    Sts,
    /// Delegation token calls, an extension to the AWS API.
    #[n(2)]
    Delegation,
    /// Native ACLs of Apache Ozone.
    #[n(3)]
    NativeAcl,
}

#[derive(Clone, PartialEq, Eq, Encode, Decode)]
pub struct IamCall {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub service: IamService,
    /// AWS API action name, such as `CreateUser`.
    #[n(2)]
    pub action: String,
    /// Parameters, named as in AWS's query protocol.
    #[n(3)]
    pub parameters: Vec<(String, String)>,
}

impl std::fmt::Debug for IamCall {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Omit the parameters, which may include an identity provider token.
        write!(f, "IamCall({} by {:?}, {} parameters)", self.action, self.by, self.parameters.len())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum IamRejected {
    #[n(0)]
    #[error(transparent)]
    Denied(#[n(0)] Denied),
    #[n(1)]
    #[error(transparent)]
    Error(#[n(0)] IamError),
}
