//! Client side of enrollment and renewal.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tracing::{debug, info, warn};
use types::Endpoint;

use super::message::{
    Answer, Application, Proven, Renewal, Verdict, decode, encode, exporter, receive, send,
};
use crate::authority::KeyRequest;
use crate::identity::IdentityError;
use crate::tls::{ConnectError, connect_to_anyone};
use crate::token::Direction;
use crate::{JoinToken, NodeIdentity, NodeName, PeerRole, Protocol, Tls};

/// Timeout per address. When it expires, the client tries the next address.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(8);
/// Pause after all addresses have failed, because the SCMs may still be starting.
const PAUSE: Duration = Duration::from_millis(500);
/// Initial grace period in which enrollment failures are logged only at debug level, because other
/// processes of the cluster may still be starting.
const QUIET: Duration = Duration::from_secs(20);

#[derive(Debug, thiserror::Error)]
pub enum EnrollError {
    #[error("cannot generate a key")]
    Key(#[source] IdentityError),
    #[error("no SCM address was given")]
    NoAddress,
    #[error("{at} rejected the join token")]
    WrongToken { at: Endpoint },
    /// The server did not prove that it knows the token. The address may belong to another server,
    /// or an attacker may have intercepted the connection.
    #[error("{at} did not prove that it knows the join token")]
    Impostor { at: Endpoint },
    #[error("{at} refused to sign a certificate: {why}")]
    Refused { at: Endpoint, why: String },
    #[error("{at} cannot sign certificates at the moment: {why}")]
    Later { at: Endpoint, why: String },
    #[error("{at} sent an invalid identity")]
    BadAnswer {
        at: Endpoint,
        #[source]
        source: IdentityError,
    },
    #[error("cannot connect to {at}")]
    Connect {
        at: Endpoint,
        #[source]
        source: ConnectError,
    },
    #[error("connection to {at} failed")]
    Io {
        at: Endpoint,
        #[source]
        source: io::Error,
    },
}

impl EnrollError {
    /// Returns whether a retry may succeed.
    fn may_pass(&self) -> bool {
        match self {
            Self::Later { .. } | Self::Connect { .. } | Self::Io { .. } | Self::Impostor { .. } => {
                true
            }
            // Retrying the same address will not help. That address may belong to another cluster,
            // so the other addresses are still tried once.
            Self::WrongToken { .. } | Self::Refused { .. } => false,
            Self::Key(_) | Self::NoAddress | Self::BadAnswer { .. } => false,
        }
    }
}

/// Enrolls as `role`/`name`. Tries the addresses in turn for at most `timeout`, until one of them
/// signs the certificate. The caller must store the identity.
pub async fn client(
    addresses: &[Endpoint],
    token: &JoinToken,
    role: PeerRole,
    name: &NodeName,
    timeout: Duration,
) -> Result<NodeIdentity, EnrollError> {
    let began = Instant::now();
    let give_up_at = began + timeout;
    loop {
        let mut last = EnrollError::NoAddress;
        let mut hopeless = true;
        for at in addresses {
            let request = KeyRequest::generate().map_err(EnrollError::Key)?;
            match within_attempt(at, ask(at, token, role, name, request)).await {
                Ok(identity) => {
                    info!(node = %identity.node(), %at, "enrolled");
                    return Ok(identity);
                }
                Err(error) => {
                    let cause = &error as &dyn std::error::Error;
                    // When a whole cluster starts, processes wait for the first members. Log a
                    // warning only if the wait is longer than `QUIET`.
                    if error.may_pass() && began.elapsed() < QUIET {
                        debug!(%at, error = cause, "enrollment not possible yet, will retry");
                    } else {
                        warn!(%at, error = cause, "enrollment failed");
                    }
                    hopeless &= !error.may_pass();
                    last = error;
                }
            }
        }
        if hopeless || Instant::now() + PAUSE >= give_up_at {
            return Err(last);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

async fn ask(
    at: &Endpoint,
    token: &JoinToken,
    role: PeerRole,
    name: &NodeName,
    request: KeyRequest,
) -> Result<NodeIdentity, EnrollError> {
    let failed = |source| EnrollError::Io { at: at.clone(), source };
    let tcp = TcpStream::connect(&at.0).await.map_err(failed)?;
    enroll_over(tcp, at, token, role, name, request).await
}

/// Runs the enrollment protocol over any connection.
pub(crate) async fn enroll_over<IO>(
    io: IO,
    at: &Endpoint,
    token: &JoinToken,
    role: PeerRole,
    name: &NodeName,
    request: KeyRequest,
) -> Result<NodeIdentity, EnrollError>
where
    IO: AsyncRead + AsyncWrite + Unpin,
{
    let failed = |source| EnrollError::Io { at: at.clone(), source };
    let mut stream = connect_to_anyone(io)
        .await
        .map_err(|source| EnrollError::Connect { at: at.clone(), source })?;
    let exporter = exporter(stream.get_ref().1).map_err(|error| failed(io::Error::other(error)))?;
    let application =
        Application { role, name: name.to_string(), csr: request.csr().to_vec().into() };
    let message = encode(&application);
    let proof = token.prove(Direction::ToServer, &exporter, &message).into();
    send(&mut stream, &Proven { message: message.into(), proof }).await.map_err(failed)?;

    let answer = match receive(&mut stream).await.map_err(failed)? {
        Verdict::Unproven => return Err(EnrollError::WrongToken { at: at.clone() }),
        Verdict::Proven(answer) => answer,
    };
    if !token.proves(Direction::ToClient, &exporter, &answer.message, &answer.proof[..]) {
        return Err(EnrollError::Impostor { at: at.clone() });
    }
    let identity = take(decode(&answer.message).map_err(failed)?, at, request)?;
    // Verify the issued name, so that an SCM bug cannot hand this process the wrong identity.
    if (identity.node().role, &identity.node().name) != (role, name) {
        let source =
            IdentityError::Malformed("the issued certificate does not match the requested name");
        return Err(EnrollError::BadAnswer { at: at.clone(), source });
    }
    Ok(identity)
}

/// Requests a certificate for a new key, with the same name as the current identity of `tls`. The
/// caller must store the new identity and then pass it to [`Tls::replace`].
pub async fn renew(addresses: &[Endpoint], tls: &Tls) -> Result<NodeIdentity, EnrollError> {
    let mut last = EnrollError::NoAddress;
    for at in addresses {
        match within_attempt(at, renew_at(at, tls)).await {
            Ok(identity) => return Ok(identity),
            Err(error) => {
                warn!(%at, error = &error as &dyn std::error::Error, "renewal failed");
                last = error;
            }
        }
    }
    Err(last)
}

async fn renew_at(at: &Endpoint, tls: &Tls) -> Result<NodeIdentity, EnrollError> {
    let failed = |source| EnrollError::Io { at: at.clone(), source };
    let request = KeyRequest::generate().map_err(EnrollError::Key)?;
    let tcp = TcpStream::connect(&at.0).await.map_err(failed)?;
    let (mut stream, _) = tls
        .connect(tcp, Protocol::Renew, Some(PeerRole::Scm))
        .await
        .map_err(|source| EnrollError::Connect { at: at.clone(), source })?;
    send(&mut stream, &Renewal { csr: request.csr().to_vec().into() }).await.map_err(failed)?;
    let identity = take(receive(&mut stream).await.map_err(failed)?, at, request)?;
    let before = tls.identity();
    if identity.node() != before.node() || identity.authority() != before.authority() {
        let source = IdentityError::Malformed(
            "the renewed certificate has a different name or CA than the current one",
        );
        return Err(EnrollError::BadAnswer { at: at.clone(), source });
    }
    Ok(identity)
}

fn take(answer: Answer, at: &Endpoint, request: KeyRequest) -> Result<NodeIdentity, EnrollError> {
    match answer {
        Answer::Issued(issued) => request
            .accept(&issued)
            .map_err(|source| EnrollError::BadAnswer { at: at.clone(), source }),
        Answer::Refused(why) => Err(EnrollError::Refused { at: at.clone(), why }),
        Answer::Later(why) => Err(EnrollError::Later { at: at.clone(), why }),
    }
}

async fn within_attempt<T>(
    at: &Endpoint,
    attempt: impl Future<Output = Result<T, EnrollError>>,
) -> Result<T, EnrollError> {
    tokio::time::timeout(ATTEMPT_TIMEOUT, attempt).await.unwrap_or_else(|_| {
        let source = io::Error::new(io::ErrorKind::TimedOut, "timed out waiting for a response");
        Err(EnrollError::Io { at: at.clone(), source })
    })
}
