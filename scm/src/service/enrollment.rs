//! Signs certificates for members of the cluster.

use async_trait::async_trait;
use pki::enroll::{Refused, Signer};
use pki::{ClusterCa, Issued, JoinToken, NodeId, NodeName, PeerRole, SignError};
use scm_core::rows::ClusterRow;
use tracing::error;
use types::ClusterId;

use super::ScmService;
use crate::authority::unseal;

impl ScmService {
    /// Returns the id of the cluster, once the first leader has set it.
    pub fn cluster_id(&self) -> Option<ClusterId> {
        self.log().read(|tables| ClusterRow::read(tables)).ok().flatten().map(|row| row.id)
    }

    fn authority(&self) -> Result<&ClusterCa, Refused> {
        self.open_authority().get(|| {
            let Some(parts) = self.authority_parts() else {
                return Err(Refused::No("this process has no certificate authority".to_owned()));
            };
            let row = self.log().read(|tables| ClusterRow::read(tables)).map_err(|fault| {
                error!(%fault, "cannot read the SCM's tables");
                Refused::Later("storage fault".to_owned())
            })?;
            let Some(row) = row else {
                return Err(Refused::Later("the cluster is not initialized yet".to_owned()));
            };
            let Some(authority) = row.authority else {
                return Err(Refused::No(
                    "the cluster was created without a certificate authority".to_owned(),
                ));
            };
            unseal(&authority, &parts.join_tokens).map_err(|why| {
                error!(%why, "cannot use the certificate authority");
                Refused::Later(why.to_string())
            })
        })
    }

    fn certify(&self, role: PeerRole, name: &NodeName, csr: &[u8]) -> Result<Issued, Refused> {
        let now = self.clock().now();
        self.authority()?.sign(csr, role, name, now, ClusterCa::MEMBER_VALIDITY).map_err(|why| {
            match why {
                SignError::BadRequest => Refused::No(why.to_string()),
                SignError::Failed(_) => {
                    error!(%why, "cannot sign a certificate");
                    Refused::Later(why.to_string())
                }
            }
        })
    }
}

/// Any member can sign, not only the leader, because every member has the certificate authority's
/// key.
#[async_trait]
impl Signer for ScmService {
    async fn join_tokens(&self) -> Vec<JoinToken> {
        self.authority_parts().map(|parts| parts.join_tokens.clone()).unwrap_or_default()
    }

    async fn sign(&self, role: PeerRole, name: &NodeName, csr: &[u8]) -> Result<Issued, Refused> {
        self.certify(role, name, csr)
    }

    async fn renew(&self, member: &NodeId, csr: &[u8]) -> Result<Issued, Refused> {
        if member.cluster != self.authority()?.cluster() {
            return Err(Refused::No("the certificate belongs to another cluster".to_owned()));
        }
        self.certify(member.role, &member.name, csr)
    }
}
