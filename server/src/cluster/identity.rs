//! Obtains the certificate that identifies this process in the cluster.
//!
//! A process reuses its stored certificate, or else enrolls with the SCMs using the join token. The
//! first SCM creates the cluster's certificate authority (CA), but only after every other
//! configured SCM confirms that it has no CA either. These replies are authenticated with the join
//! token. A wiped first SCM therefore rejoins the existing cluster instead of creating a second CA.
//!
//! The stored certificate may expire during a long outage, in which case the process re-enrolls. An
//! SCM whose tables hold the CA signs its own certificate instead, because after a cluster-wide
//! outage no other process could.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::RwLock;
use pki::enroll::{self, EnrollError, Refused, Signer};
use pki::{
    ClusterCa, IdentityError, Issued, JoinToken, NodeId, NodeIdentity, NodeName, PeerRole,
    SignError,
};
use rpc::async_trait;
use runtime::{Clock, Entropy, Shutdown};
use tokio::net::TcpListener;
use tracing::{info, warn};
use types::{ClusterId, Endpoint};

use crate::files;

/// Enrollment timeout. Long enough to start a whole cluster by hand.
const ENROLL_TIMEOUT: Duration = Duration::from_secs(600);
const PAUSE: Duration = Duration::from_millis(300);
const NO_AUTHORITY: &str = "this SCM has no certificate authority yet";
const STARTING: &str = "the SCM is starting";
/// Time after which an SCM reports that the CA has been lost. This is longer than an existing SCM
/// group takes to start.
const LOST_AFTER: Duration = Duration::from_secs(60);
const AUTHORITY_FILE: &str = "authority.pem";

#[derive(Debug, thiserror::Error)]
pub(crate) enum ObtainIdentityError {
    #[error("invalid node name {0:?}: use at most 63 characters from a-z, 0-9, '-', '_' and '.'")]
    Name(String),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("cannot enroll with the SCM: {0}")]
    Enroll(#[from] EnrollError),
    #[error("cannot create or use the certificate authority: {0}")]
    Authority(#[from] SignError),
    #[error("listening on {at}: {source}")]
    Listen { at: SocketAddr, source: std::io::Error },
    #[error("{what}: {source}")]
    Io { what: &'static str, source: std::io::Error },
    #[error("tls: {0}")]
    Tls(#[from] pki::TlsError),
    #[error("shut down before a certificate was obtained")]
    Shutdown,
}

pub(crate) fn node_name(name: &str) -> Result<NodeName, ObtainIdentityError> {
    NodeName::parse(name).map_err(|_| ObtainIdentityError::Name(name.to_owned()))
}

/// Loads the identity from the directory, unless its certificate has expired.
fn load_valid(
    folder: &Path,
    clock: &dyn Clock,
) -> Result<Option<NodeIdentity>, ObtainIdentityError> {
    let identity = NodeIdentity::load(folder)?;
    Ok(identity.filter(|identity| {
        let has_expired = identity.is_over(clock.now());
        if has_expired {
            warn!(node = %identity.node(), "the certificate has expired, requesting a new one");
        }
        !has_expired
    }))
}

/// Loads the identity for any role other than SCM, enrolling first if necessary.
pub(crate) async fn enter(
    folder: &Path,
    role: PeerRole,
    name: &NodeName,
    token: &JoinToken,
    scms: &[Endpoint],
    clock: &dyn Clock,
) -> Result<NodeIdentity, ObtainIdentityError> {
    if let Some(identity) = load_valid(folder, clock)? {
        return Ok(identity);
    }
    let identity = enroll::client(scms, token, role, name, ENROLL_TIMEOUT).await?;
    identity.store(folder)?;
    Ok(identity)
}

/// An SCM's identity at startup.
pub(crate) struct ScmIdentity {
    pub(crate) identity: NodeIdentity,
    /// The CA, if this SCM generated it. It is kept locally until it has been stored in the
    /// replicated tables.
    pub(crate) authority: Option<String>,
}

pub(crate) struct ScmEnrollment<'a> {
    pub(crate) folder: &'a Path,
    pub(crate) name: &'a NodeName,
    pub(crate) token: &'a JoinToken,
    pub(crate) listen: SocketAddr,
    pub(crate) others: Vec<Endpoint>,
    pub(crate) may_found: bool,
    /// The cluster CA, if it is stored in this SCM's tables.
    pub(crate) stored: Option<ClusterCa>,
}

/// Returns the identity of an SCM. The first SCM of a new cluster also creates the certificate
/// authority.
pub(crate) async fn enter_as_scm(
    contact: ScmEnrollment<'_>,
    clock: &Arc<dyn Clock>,
    entropy: &Arc<dyn Entropy>,
    shutdown: &Shutdown,
) -> Result<ScmIdentity, ObtainIdentityError> {
    let authority_path = contact.folder.join(AUTHORITY_FILE);
    let authority = match files::read_secret(&authority_path) {
        Ok(pem) => Some(String::from_utf8(pem).map_err(|_| ObtainIdentityError::Io {
            what: "cannot read the certificate authority",
            source: std::io::ErrorKind::InvalidData.into(),
        })?),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => None,
        Err(source) => {
            return Err(ObtainIdentityError::Io {
                what: "cannot read the certificate authority",
                source,
            });
        }
    };
    if let Some(identity) = load_valid(contact.folder, clock.as_ref())? {
        return Ok(ScmIdentity { identity, authority });
    }
    if let Some(ca) = &contact.stored {
        let identity =
            ca.issue(PeerRole::Scm, contact.name, clock.now(), ClusterCa::MEMBER_VALIDITY)?;
        identity.store(contact.folder)?;
        return Ok(ScmIdentity { identity, authority });
    }
    // While this SCM is still waiting for its own certificate, reject enrollment requests from its
    // peers with a "no CA" error.
    let waiting = shutdown.child();
    let answering = report_no_authority(&contact, clock, entropy, &waiting).await?;
    let found = ask_other_scms(&contact, shutdown).await;
    waiting.start();
    let _ = answering.await;
    match found? {
        Some(identity) => {
            identity.store(contact.folder)?;
            Ok(ScmIdentity { identity, authority: None })
        }
        None => {
            let ca = ClusterCa::generate(ClusterId::from_u128(entropy.u128()), clock.now())?;
            let io = |source| ObtainIdentityError::Io {
                what: "cannot store the certificate authority",
                source,
            };
            files::private_folder(contact.folder).map_err(io)?;
            files::write_durably(&authority_path, ca.to_pem().as_bytes()).map_err(io)?;
            let identity =
                ca.issue(PeerRole::Scm, contact.name, clock.now(), ClusterCa::MEMBER_VALIDITY)?;
            identity.store(contact.folder)?;
            info!(cluster = %ca.cluster(), "created the cluster's certificate authority");
            Ok(ScmIdentity { identity, authority: Some(ca.to_pem().to_string()) })
        }
    }
}

/// Tries to enroll with the other SCMs. Returns `None` if none of them has a CA, in which case this
/// SCM may create one.
async fn ask_other_scms(
    contact: &ScmEnrollment<'_>,
    shutdown: &Shutdown,
) -> Result<Option<NodeIdentity>, ObtainIdentityError> {
    let (began, mut is_reported) = (Instant::now(), false);
    loop {
        let mut refusals = SigningRefusals::default();
        for other in &contact.others {
            let asked = enroll::client(
                std::slice::from_ref(other),
                contact.token,
                PeerRole::Scm,
                contact.name,
                Duration::ZERO,
            );
            match asked.await {
                Ok(identity) => return Ok(Some(identity)),
                Err(EnrollError::Later { why, .. }) if why == NO_AUTHORITY => {
                    refusals.without_authority += 1
                }
                Err(error @ (EnrollError::WrongToken { .. } | EnrollError::Refused { .. })) => {
                    return Err(error.into());
                }
                Err(error) => {
                    refusals.starting += usize::from(is_starting(&error));
                    info!(%other, %error, "an SCM cannot sign certificates yet");
                }
            }
        }
        if contact.may_found && refusals.without_authority == contact.others.len() {
            return Ok(None);
        }
        if contact.may_found
            && !is_reported
            && began.elapsed() >= LOST_AFTER
            && refusals.is_authority_lost(contact.others.len())
        {
            is_reported = true;
            warn!(
                "no SCM can sign certificates: the others have certificates from an authority that \
                 was lost before they formed a group. Unless this cluster has run before, stop \
                 them, delete the `pki` directory of each, and start them again"
            );
        }
        if shutdown.has_started() {
            return Err(ObtainIdentityError::Shutdown);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Counts of peer SCMs that declined to sign a certificate, by reason.
#[derive(Debug, Default)]
struct SigningRefusals {
    without_authority: usize,
    starting: usize,
}

fn is_starting(error: &EnrollError) -> bool {
    matches!(error, EnrollError::Later { why, .. } if why == STARTING)
}

impl SigningRefusals {
    /// Whether some SCMs have certificates but none of them can sign. This happens if the first SCM
    /// created the CA and was wiped before the group stored it. It also happens for a short time
    /// while the members of an existing group start, so the caller must wait before it reports a
    /// lost CA.
    fn is_authority_lost(&self, others: usize) -> bool {
        self.starting > 0 && self.starting + self.without_authority == others
    }
}

async fn report_no_authority(
    contact: &ScmEnrollment<'_>,
    clock: &Arc<dyn Clock>,
    entropy: &Arc<dyn Entropy>,
    waiting: &Shutdown,
) -> Result<tokio::task::JoinHandle<()>, ObtainIdentityError> {
    // A throwaway certificate is enough, because enrolling clients do not verify it.
    let nobody = ClusterCa::generate(ClusterId::from_u128(entropy.u128()), clock.now())?;
    let tls = pki::Tls::new(nobody.issue(
        PeerRole::Scm,
        contact.name,
        clock.now(),
        ClusterCa::MEMBER_VALIDITY,
    )?)?;
    let at = contact.listen;
    let listener =
        TcpListener::bind(at).await.map_err(|source| ObtainIdentityError::Listen { at, source })?;
    let signer = Arc::new(enroll::Server::new(Arc::new(NotYet(contact.token.clone()))));
    let stop = waiting.clone();
    Ok(waiting.spawn(async move {
        loop {
            let (stream, from) = tokio::select! {
                () = stop.started() => return,
                accepted = listener.accept() => match accepted {
                    Ok(accepted) => accepted,
                    Err(error) => { warn!(
                        %error,
                        "cannot accept a connection"
                    ); tokio::time::sleep(PAUSE).await; continue }
                },
            };
            let (tls, signer) = (tls.clone(), Arc::clone(&signer));
            stop.spawn_until(async move {
                if let Ok(pki::Accepted::Stranger(stream)) = tls.accept(stream).await {
                    signer.enroll(stream, from.ip()).await;
                }
            });
        }
    }))
}

struct NotYet(JoinToken);

#[async_trait]
impl Signer for NotYet {
    async fn join_tokens(&self) -> Vec<JoinToken> {
        vec![self.0.clone()]
    }
    async fn sign(&self, _: PeerRole, _: &NodeName, _: &[u8]) -> Result<Issued, Refused> {
        Err(Refused::Later(NO_AUTHORITY.to_owned()))
    }
    async fn renew(&self, _: &NodeId, _: &[u8]) -> Result<Issued, Refused> {
        Err(Refused::Later(NO_AUTHORITY.to_owned()))
    }
}

/// Signs certificates for the SCM. Until the Raft group is formed, it uses the CA that this process
/// created; after that, it uses the SCM service.
pub(crate) struct ScmSigner {
    token: JoinToken,
    made_here: Option<ClusterCa>,
    service: RwLock<Option<Arc<dyn Signer>>>,
    clock: Arc<dyn Clock>,
}

impl ScmSigner {
    pub(crate) fn new(
        token: JoinToken,
        authority: Option<&str>,
        clock: Arc<dyn Clock>,
    ) -> Result<Self, IdentityError> {
        let made_here = authority.map(ClusterCa::from_pem).transpose()?;
        Ok(Self { token, made_here, service: RwLock::new(None), clock })
    }

    pub(crate) fn hand_over(&self, service: Arc<dyn Signer>) {
        *self.service.write() = Some(service);
    }

    fn service(&self) -> Option<Arc<dyn Signer>> {
        self.service.read().clone()
    }
}

#[async_trait]
impl Signer for ScmSigner {
    async fn join_tokens(&self) -> Vec<JoinToken> {
        vec![self.token.clone()]
    }

    async fn sign(&self, role: PeerRole, name: &NodeName, csr: &[u8]) -> Result<Issued, Refused> {
        if let Some(service) = self.service() {
            return service.sign(role, name, csr).await;
        }
        match (&self.made_here, role) {
            // Issue certificates only to SCMs for now. Other roles must wait until the SCM group
            // has formed.
            (Some(ca), PeerRole::Scm) => ca
                .sign(csr, role, name, self.clock.now(), ClusterCa::MEMBER_VALIDITY)
                .map_err(|error| Refused::No(error.to_string())),
            _ => Err(Refused::Later(STARTING.to_owned())),
        }
    }

    async fn renew(&self, member: &NodeId, csr: &[u8]) -> Result<Issued, Refused> {
        match self.service() {
            Some(service) => service.renew(member, csr).await,
            None => Err(Refused::Later(STARTING.to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_authority_that_was_lost_before_the_group_formed_is_detected() {
        // This SCM has a certificate, but neither a CA nor a group.
        let clock = Arc::new(runtime::SystemClock);
        let signer = ScmSigner::new(JoinToken::generate(&runtime::SystemEntropy), None, clock)
            .expect("without an authority");
        let name = NodeName::parse("scm1").expect("a name");
        let Err(Refused::Later(why)) = signer.sign(PeerRole::Scm, &name, b"").await else {
            panic!("it signs")
        };
        assert!(is_starting(&EnrollError::Later { at: Endpoint("scm2:1".to_owned()), why }));

        let is_lost = |starting, without_authority| {
            SigningRefusals { starting, without_authority }.is_authority_lost(2)
        };
        assert!(is_lost(2, 0));
        assert!(is_lost(1, 1), "one of them did not enroll");
        assert!(!is_lost(0, 2), "this SCM can create the authority");
        assert!(!is_lost(1, 0), "the other SCM does not respond, or has a group");
    }
}
