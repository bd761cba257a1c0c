//! A process's key and certificate, and the file that stores them.
//!
//! The key, the chain and the CA certificate share one file that is replaced atomically, so a crash
//! cannot leave a mismatched key and certificate. [`NodeIdentity::store`] writes a temporary file,
//! syncs it, renames it and syncs the directory.

use std::fmt;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use types::{ClusterId, Timestamp};
use zeroize::Zeroizing;

use crate::authority::SignError;
use crate::{NodeId, verify, x509};

#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    #[error("invalid identity: {0}")]
    Malformed(&'static str),
    #[error("the certificate was not signed by the cluster's authority")]
    Unsigned,
    #[error("cannot create a certificate")]
    Signing(#[source] SignError),
    #[error(
        "{} contains a private key, but other users can read it (mode {mode:o}): set its mode to \
         0600 or remove it",
        path.display()
    )]
    ReadableByOthers { path: PathBuf, mode: u32 },
    #[error("{} {}", attempt, path.display())]
    Io {
        attempt: &'static str,
        path: PathBuf,
        #[source]
        source: io::Error,
    },
}

/// A signed certificate chain in DER, leaf first.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Issued {
    #[n(0)]
    pub cluster: ClusterId,
    #[n(1)]
    pub chain: Vec<ByteVec>,
    #[n(2)]
    pub authority: ByteVec,
}

/// Key and certificate that identify a process. The certificate is known to match the key and to be
/// signed by the CA. The certificate may have expired; see [`Self::is_over`].
pub struct NodeIdentity {
    node: NodeId,
    key: PrivatePkcs8KeyDer<'static>,
    chain: Vec<CertificateDer<'static>>,
    authority: CertificateDer<'static>,
    begins: Timestamp,
    ends: Timestamp,
}

impl NodeIdentity {
    const FILE: &str = "identity.pem";

    pub(crate) fn assemble(
        key: PrivatePkcs8KeyDer<'static>,
        issued: &Issued,
    ) -> Result<Self, IdentityError> {
        let der = |bytes: &ByteVec| CertificateDer::from(bytes.to_vec());
        Self::from_parts(key, issued.chain.iter().map(der).collect(), der(&issued.authority))
    }

    fn from_parts(
        key: PrivatePkcs8KeyDer<'static>,
        chain: Vec<CertificateDer<'static>>,
        authority: CertificateDer<'static>,
    ) -> Result<Self, IdentityError> {
        let (own, between) = chain
            .split_first()
            .ok_or(IdentityError::Malformed("the chain contains no certificate"))?;
        let node = x509::node_of(own)?;
        if x509::cluster_of(&authority)? != node.cluster {
            return Err(IdentityError::Malformed(
                "the certificate and its CA belong to different clusters",
            ));
        }
        let pair = rcgen::KeyPair::try_from(&key)
            .map_err(|_| IdentityError::Malformed("cannot parse the private key"))?;
        if !x509::is_for_key(own, &pair) {
            return Err(IdentityError::Malformed("the private key does not match the certificate"));
        }
        let (begins, ends) = x509::validity_of(own)?;
        verify::signed_by(own, between, &authority, begins)?;
        Ok(Self { node, key, chain, authority, begins, ends })
    }

    /// Loads the identity from `folder`, if there is one.
    pub fn load(folder: &Path) -> Result<Option<Self>, IdentityError> {
        let path = folder.join(Self::FILE);
        let failed = |attempt| {
            let path = path.clone();
            move |source| IdentityError::Io { attempt, path, source }
        };
        let mode = match fs::metadata(&path) {
            Ok(found) => found.permissions().mode() & 0o777,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(failed("reading the mode of")(error)),
        };
        if mode & 0o077 != 0 {
            return Err(IdentityError::ReadableByOthers { path, mode });
        }
        let pem = Zeroizing::new(fs::read(&path).map_err(failed("reading"))?);
        Self::from_pem(&pem).map(Some)
    }

    /// Replaces the identity in `folder`. The new identity is durable once this returns.
    pub fn store(&self, folder: &Path) -> Result<(), IdentityError> {
        let path = folder.join(Self::FILE);
        let aside = folder.join(format!("{}.new", Self::FILE));
        let failed = |attempt, path: &Path| {
            let path = path.to_owned();
            move |source| IdentityError::Io { attempt, path, source }
        };
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(folder)
            .map_err(failed("creating", folder))?;
        // Remove any temporary file left by a crash. It could have the wrong permissions, so it
        // must be recreated rather than reused.
        match fs::remove_file(&aside) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(failed("removing", &aside)(error));
            }
            _ => {}
        }
        let write = || {
            let mut file =
                OpenOptions::new().write(true).create_new(true).mode(0o600).open(&aside)?;
            file.write_all(self.to_pem().as_bytes())?;
            file.sync_all()
        };
        write().map_err(failed("writing", &aside))?;
        fs::rename(&aside, &path).map_err(failed("renaming a file to", &path))?;
        File::open(folder).and_then(|folder| folder.sync_all()).map_err(failed("syncing", folder))
    }

    fn from_pem(pem: &[u8]) -> Result<Self, IdentityError> {
        let key = PrivatePkcs8KeyDer::from_pem_slice(pem)
            .map_err(|_| IdentityError::Malformed("cannot parse the private key"))?;
        let mut chain = CertificateDer::pem_slice_iter(pem)
            .collect::<Result<Vec<_>, _>>()
            .map_err(|_| IdentityError::Malformed("cannot parse the certificates"))?;
        let authority = chain.pop().ok_or(IdentityError::Malformed("there are no certificates"))?;
        Self::from_parts(key, chain, authority)
    }

    /// Returns the key, the chain and the CA certificate, in that order.
    fn to_pem(&self) -> Zeroizing<String> {
        let mut pem = Zeroizing::new(pem_section("PRIVATE KEY", self.key.secret_pkcs8_der()));
        for certificate in self.chain.iter().chain([&self.authority]) {
            pem.push_str(&certificate_pem(certificate));
        }
        pem
    }

    pub fn node(&self) -> &NodeId {
        &self.node
    }

    pub fn authority(&self) -> &CertificateDer<'static> {
        &self.authority
    }

    pub fn chain(&self) -> &[CertificateDer<'static>] {
        &self.chain
    }

    pub(crate) fn key(&self) -> PrivatePkcs8KeyDer<'static> {
        self.key.clone_key()
    }

    /// Returns the certificate's expiry time.
    pub fn expires(&self) -> Timestamp {
        self.ends
    }

    pub fn is_over(&self, now: Timestamp) -> bool {
        now >= self.ends
    }

    /// Returns whether two thirds of the validity period have passed. The last third leaves time
    /// for retries.
    pub fn wants_renewal(&self, now: Timestamp) -> bool {
        let life = self.ends.since(self.begins).0;
        now >= Timestamp(self.begins.0.saturating_add(life / 3 * 2))
    }
}

impl fmt::Debug for NodeIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeIdentity")
            .field("node", &self.node)
            .field("ends", &self.ends)
            .finish_non_exhaustive()
    }
}

pub(crate) fn certificate_pem(certificate: &CertificateDer<'_>) -> String {
    pem_section("CERTIFICATE", certificate)
}

fn pem_section(label: &str, der: &[u8]) -> String {
    let digits = Zeroizing::new(BASE64_STANDARD.encode(der));
    let mut text = format!("-----BEGIN {label}-----\n");
    for line in digits.as_bytes().chunks(64) {
        text.extend(line.iter().copied().map(char::from));
        text.push('\n');
    }
    text.push_str(&format!("-----END {label}-----\n"));
    text
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{ClusterCa, NodeName, PeerRole};

    const NOW: Timestamp = Timestamp(1_790_000_000_000);

    fn identity() -> NodeIdentity {
        let ca = ClusterCa::generate(ClusterId::from_u128(5), NOW).expect("generated");
        let name = NodeName::parse("dn-3").expect("valid");
        ca.issue(PeerRole::Datanode, &name, NOW, Duration::from_secs(30 * 3600)).expect("signed")
    }

    #[test]
    fn an_identity_can_be_stored_and_loaded_again() {
        let folder = tempfile::tempdir().expect("a folder");
        let kept = folder.path().join("tls");
        assert!(NodeIdentity::load(&kept).expect("nothing there").is_none());
        identity().store(&kept).expect("stored");
        let second = identity();
        second.store(&kept).expect("replaced");
        let loaded = NodeIdentity::load(&kept).expect("loads").expect("exists");
        assert_eq!(
            (loaded.node(), loaded.chain(), loaded.expires()),
            (second.node(), second.chain(), second.expires())
        );
        let files: Vec<_> = fs::read_dir(&kept)
            .expect("lists")
            .map(|entry| entry.expect("lists").file_name())
            .collect();
        assert_eq!(files, [NodeIdentity::FILE]);
    }

    #[test]
    fn a_key_file_that_others_may_read_is_refused() {
        let folder = tempfile::tempdir().expect("a folder");
        identity().store(folder.path()).expect("stored");
        let path = folder.path().join(NodeIdentity::FILE);
        assert_eq!(fs::metadata(&path).expect("exists").permissions().mode() & 0o777, 0o600);
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).expect("set");
        assert!(matches!(
            NodeIdentity::load(folder.path()),
            Err(IdentityError::ReadableByOthers { mode: 0o640, .. })
        ));
    }

    #[test]
    fn an_identity_file_with_parts_of_two_identities_is_refused() {
        let (one, other) = (identity(), identity());
        let mixed = |key: &NodeIdentity, own: &NodeIdentity, authority: &NodeIdentity| {
            let pem = pem_section("PRIVATE KEY", key.key.secret_pkcs8_der())
                + &certificate_pem(&own.chain[0])
                + &certificate_pem(&authority.authority);
            NodeIdentity::from_pem(pem.as_bytes())
        };
        assert!(mixed(&one, &one, &one).is_ok());
        assert!(matches!(mixed(&other, &one, &one), Err(IdentityError::Malformed(_))));
        assert!(matches!(mixed(&one, &one, &other), Err(IdentityError::Unsigned)));
        assert!(NodeIdentity::from_pem(b"").is_err());
    }

    #[test]
    fn renewal_is_wanted_in_the_last_third_of_a_certificates_life() {
        let identity = identity();
        let hours = |hours: u64| NOW + types::Millis(hours * 3_600_000);
        assert!(!identity.wants_renewal(hours(19)));
        assert!(identity.wants_renewal(hours(20)) && !identity.is_over(hours(20)));
        assert!(identity.is_over(hours(30)));
    }
}
