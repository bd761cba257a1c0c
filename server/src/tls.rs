//! Client-facing listeners and their TLS certificates.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_core::dates::format_iso8601;
use pki::{CertificateError, ListenerCertificate, ServerConfig};
use runtime::Clock;
use server_config::TlsSection;
use tokio::net::TcpListener;
use tracing::{info, warn};
use types::Timestamp;

use crate::cluster::compose;
use crate::files;
use crate::process::{Failed, Parts};

/// Interval between checks for changed certificate files.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Minimum time between two log lines about the same certificate problem.
const REPEAT_AFTER: Duration = Duration::from_secs(24 * 60 * 60);
/// A certificate that expires within this time triggers a warning, because it should already have
/// been renewed.
const SOON: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// A bound TCP listener, with TLS if it has a certificate.
pub(crate) struct Listener {
    pub(crate) tcp: TcpListener,
    pub(crate) tls: Option<Arc<ServerConfig>>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum TlsFileError {
    #[error("{0}.tls: cert_file and key_file must be set together")]
    Half(&'static str),
    #[error("reading {path}: {source}")]
    Read { path: PathBuf, source: io::Error },
    #[error("certificate {path} and its key: {source}")]
    Certificate { path: PathBuf, source: CertificateError },
    #[error("cannot create a TLS configuration from the certificate")]
    Config,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Files {
    cert: PathBuf,
    key: PathBuf,
}

/// Contents of the certificate file and the key file.
#[derive(PartialEq, Eq)]
struct Pair {
    chain: Vec<u8>,
    key: Vec<u8>,
}

impl Files {
    fn from_section(
        section: &TlsSection,
        name: &'static str,
    ) -> Result<Option<Self>, TlsFileError> {
        match (&section.cert_file, &section.key_file) {
            (Some(cert), Some(key)) => Ok(Some(Self { cert: cert.clone(), key: key.clone() })),
            (None, None) => Ok(None),
            (Some(_), None) | (None, Some(_)) => Err(TlsFileError::Half(name)),
        }
    }

    fn read(&self) -> Result<Pair, TlsFileError> {
        let failed = |path: &Path| {
            let path = path.to_owned();
            move |source| TlsFileError::Read { path, source }
        };
        let chain = std::fs::read(&self.cert).map_err(failed(&self.cert))?;
        Ok(Pair { chain, key: files::read_secret(&self.key).map_err(failed(&self.key))? })
    }

    /// Reads the files on a blocking thread, so that a hung disk does not block other tasks.
    async fn read_aside(&self) -> Result<Pair, TlsFileError> {
        let (files, path) = (self.clone(), self.cert.clone());
        let read = tokio::task::spawn_blocking(move || files.read()).await;
        read.unwrap_or_else(|ended| {
            Err(TlsFileError::Read { path, source: io::Error::other(ended) })
        })
    }

    fn certificate_error(&self) -> impl FnOnce(CertificateError) -> TlsFileError {
        let path = self.cert.clone();
        move |source| TlsFileError::Certificate { path, source }
    }
}

/// Checks the settings, but not the files, which are read when the listener opens.
pub(crate) fn check(section: &TlsSection, name: &'static str) -> Result<(), TlsFileError> {
    Files::from_section(section, name).map(drop)
}

/// Binds the address. `name` is the listener's section in the configuration.
pub(crate) async fn open(
    address: SocketAddr,
    section: &TlsSection,
    name: &'static str,
    parts: &Parts,
) -> Result<Listener, Failed> {
    let Parts { clock, shutdown, .. } = parts.clone();
    let tcp = compose::listen(address).await?;
    let Some(files) = Files::from_section(section, name)? else {
        return Ok(Listener { tcp, tls: None });
    };
    let pair = files.read()?;
    let certificate = Arc::new(
        ListenerCertificate::parse(&pair.chain, &pair.key).map_err(files.certificate_error())?,
    );
    let tls = certificate.server_config().map_err(|_| TlsFileError::Config)?;
    shutdown.spawn_until(watch_files(certificate, files, pair, name, clock));
    Ok(Listener { tcp, tls: Some(tls) })
}

/// Reloads the certificate whenever the files contain a new, valid one.
async fn watch_files(
    certificate: Arc<ListenerCertificate>,
    files: Files,
    mut shown: Pair,
    name: &'static str,
    clock: Arc<dyn Clock>,
) {
    let mut alerts = AlertThrottle::default();
    loop {
        let now = clock.now();
        metrics::gauge!("tls_certificate_expires_timestamp_seconds", "listener" => name)
            .set((certificate.expires().0 / 1000) as f64);
        let found = match files
            .read_aside()
            .await
            .and_then(|pair| renewed(&certificate, &files, &shown, pair, now))
        {
            Ok(None) => expiry_warning(&certificate, now),
            Ok(Some(pair)) => {
                info!(listener = name, "loaded the renewed certificate");
                shown = pair;
                expiry_warning(&certificate, now)
            }
            // The files may be only partly written, or only one of them may have been replaced so
            // far.
            Err(error) => Some(format!("still using the previous certificate: {error}")),
        };
        metrics::gauge!("tls_certificate_faulty", "listener" => name).set(if found.is_some() {
            1.0
        } else {
            0.0
        });
        if let Some(fault) = alerts.due(found) {
            warn!(listener = name, "{fault}");
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

fn renewed(
    certificate: &ListenerCertificate,
    files: &Files,
    shown: &Pair,
    found: Pair,
    now: Timestamp,
) -> Result<Option<Pair>, TlsFileError> {
    if found == *shown {
        return Ok(None);
    }
    certificate.replace(&found.chain, &found.key, now).map_err(files.certificate_error())?;
    Ok(Some(found))
}

fn expiry_warning(certificate: &ListenerCertificate, now: Timestamp) -> Option<String> {
    if !certificate.is_valid(now) {
        return Some(
            "clients will reject the certificate because it has expired or is not valid yet: \
             renew it"
                .to_owned(),
        );
    }
    let expires = certificate.expires();
    let is_soon = u128::from(expires.0.saturating_sub(now.0)) < SOON.as_millis();
    is_soon.then(|| format!("the certificate expires at {}: renew it", format_iso8601(expires)))
}

/// The most recently logged fault and the time it was logged.
#[derive(Default)]
struct AlertThrottle(Option<(String, Instant)>);

impl AlertThrottle {
    /// Returns the fault if it is due to be logged: immediately if new, and once a day thereafter.
    fn due(&mut self, fault: Option<String>) -> Option<String> {
        let Some(fault) = fault else {
            self.0 = None;
            return None;
        };
        if self
            .0
            .as_ref()
            .is_some_and(|(reported, at)| *reported == fault && at.elapsed() < REPEAT_AFTER)
        {
            return None;
        }
        self.0 = Some((fault.clone(), Instant::now()));
        Some(fault)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_is_logged_once_until_it_changes() {
        let fault = |text: &str| Some(text.to_owned());
        let mut alerts = AlertThrottle::default();
        let reported: Vec<_> = [fault("a"), fault("a"), fault("b"), None, fault("b")]
            .map(|found| alerts.due(found))
            .into();
        assert_eq!(reported, [fault("a"), None, fault("b"), None, fault("b")]);
    }

    #[test]
    fn a_certificate_without_a_key_is_refused_with_the_name_of_its_section() {
        let half = TlsSection { cert_file: Some("a".into()), key_file: None };
        assert_eq!(
            check(&half, "gateway").map_err(|error| error.to_string()),
            Err("gateway.tls: cert_file and key_file must be set together".to_owned())
        );
        assert!(check(&TlsSection::default(), "admin").is_ok());
    }
}
