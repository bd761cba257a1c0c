//! Server side of enrollment and renewal, which runs in the SCM.

use std::fmt;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::sync::Semaphore;
use tokio_rustls::server::TlsStream;
use tracing::{debug, info, warn};

use super::limit::WrongProofs;
use super::message::{
    Answer, Application, Proven, Renewal, Verdict, decode, encode, exporter, receive, send,
};
use crate::token::Direction;
use crate::{Issued, JoinToken, NodeId, NodeName, PeerRole};

/// Timeout from the end of the handshake to the response.
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum number of concurrent exchanges. Further connections are closed without a response. Even
/// a whole cluster starting at once stays below this limit.
const EXCHANGES: usize = 64;

/// Reason for refusing to sign a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Refused {
    /// A retry will not help: the name is taken, or the role is not allowed to join.
    No(String),
    /// A retry may succeed, on this server or on another one.
    Later(String),
}

/// Decides which processes become members, and signs their certificates.
#[async_trait]
pub trait Signer: Send + Sync + 'static {
    /// Returns the valid join tokens. There is more than one during token rotation.
    async fn join_tokens(&self) -> Vec<JoinToken>;

    /// Signs a certificate for the key in `csr` with the identity `role`/`name`. The requester has
    /// proved that it knows a join token.
    async fn sign(&self, role: PeerRole, name: &NodeName, csr: &[u8]) -> Result<Issued, Refused>;

    /// Signs a certificate for a member's new key. The member's current certificate is still valid.
    async fn renew(&self, member: &NodeId, csr: &[u8]) -> Result<Issued, Refused>;
}

/// Handles enrollments and renewals.
pub struct Server {
    signer: Arc<dyn Signer>,
    wrong_proofs: WrongProofs,
    exchanges: Semaphore,
}

impl Server {
    pub fn new(signer: Arc<dyn Signer>) -> Self {
        Self { signer, wrong_proofs: WrongProofs::default(), exchanges: Semaphore::new(EXCHANGES) }
    }

    /// Handles an enrollment request on a connection for which [`crate::Tls::accept`] returned
    /// [`crate::Accepted::Stranger`].
    pub async fn enroll<IO>(&self, mut stream: TlsStream<IO>, from: IpAddr)
    where
        IO: AsyncRead + AsyncWrite + Unpin + Send,
    {
        let Ok(_permit) = self.exchanges.try_acquire() else {
            return;
        };
        match tokio::time::timeout(EXCHANGE_TIMEOUT, self.handle_enrollment(&mut stream, from))
            .await
        {
            Ok(Ok(())) => {}
            Ok(Err(error)) => warn!(%from, %error, "enrollment was interrupted"),
            Err(_) => warn!(%from, "enrollment timed out"),
        }
    }

    async fn handle_enrollment<IO>(
        &self,
        stream: &mut TlsStream<IO>,
        from: IpAddr,
    ) -> io::Result<()>
    where
        IO: AsyncRead + AsyncWrite + Unpin + Send,
    {
        let exporter = exporter(stream.get_ref().1).map_err(io::Error::other)?;
        let request: Proven = receive(stream).await?;
        let verdict = match self.find_token(&request, &exporter, from).await {
            None => Verdict::Unproven,
            Some(token) => {
                let answer = self.decide(&decode(&request.message)?, from).await;
                let message = encode(&answer);
                let proof = token.prove(Direction::ToClient, &exporter, &message).into();
                Verdict::Proven(Proven { message: message.into(), proof })
            }
        };
        send(stream, &verdict).await?;
        stream.shutdown().await
    }

    /// Returns the join token that matches the proof in `request`. `None` means that the proof is
    /// invalid, or that the address has sent too many invalid proofs.
    async fn find_token(
        &self,
        request: &Proven,
        exporter: &[u8; 32],
        from: IpAddr,
    ) -> Option<JoinToken> {
        let now = Instant::now();
        if self.wrong_proofs.too_many_from(from, now) {
            return None;
        }
        let proven = |token: &JoinToken| {
            token.proves(Direction::ToServer, exporter, &request.message, &request.proof[..])
        };
        let found = self.signer.join_tokens().await.into_iter().find(proven);
        if found.is_none() {
            self.wrong_proofs.note(from, now);
            warn!(%from, "enrollment refused: wrong join token");
        }
        found
    }

    async fn decide(&self, application: &Application, from: IpAddr) -> Answer {
        let Application { role, name, csr } = application;
        let name = match NodeName::parse(name) {
            Ok(name) => name,
            Err(error) => return Answer::Refused(error.to_string()),
        };
        let outcome = self.signer.sign(*role, &name, csr).await;
        match &outcome {
            Ok(_) => info!(%from, %role, %name, "enrolled"),
            // The client retries, and logs a warning if enrollment takes too long.
            Err(Refused::Later(why)) => debug!(%from, %role, %name, why, "enrollment postponed"),
            Err(why) => warn!(%from, %role, %name, ?why, "enrollment refused"),
        }
        outcome.into()
    }

    /// Handles a renewal request on a connection for [`crate::Protocol::Renew`].
    pub async fn renew<IO>(&self, mut stream: TlsStream<IO>, member: &NodeId)
    where
        IO: AsyncRead + AsyncWrite + Unpin + Send,
    {
        let exchange = async {
            let Renewal { csr } = receive(&mut stream).await?;
            let outcome = self.signer.renew(member, &csr).await;
            match &outcome {
                Ok(_) => info!(%member, "renewed a certificate"),
                Err(why) => warn!(%member, ?why, "renewal refused"),
            }
            send(&mut stream, &Answer::from(outcome)).await?;
            stream.shutdown().await
        };
        match tokio::time::timeout(EXCHANGE_TIMEOUT, exchange).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => warn!(%member, %error, "renewal was interrupted"),
            Err(_) => warn!(%member, "renewal timed out"),
        }
    }
}

impl From<Result<Issued, Refused>> for Answer {
    fn from(outcome: Result<Issued, Refused>) -> Self {
        match outcome {
            Ok(issued) => Self::Issued(issued),
            Err(Refused::No(why)) => Self::Refused(why),
            Err(Refused::Later(why)) => Self::Later(why),
        }
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").finish_non_exhaustive()
    }
}
