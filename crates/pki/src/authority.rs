//! The cluster's certificate authority (CA).
//!
//! Private keys never leave the process that generated them. The CA takes only the public key from
//! a signing request, so a requester cannot choose its own name or permissions. The SCM stores the
//! CA in its tables and decides which process gets which name.

use std::fmt;
use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, SanType, SerialNumber,
};
use runtime::{Entropy, SystemEntropy};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateSigningRequestDer, PrivatePkcs8KeyDer};
use time::OffsetDateTime;
use types::{ClusterId, Timestamp};
use zeroize::Zeroizing;

use crate::identity::{IdentityError, Issued, NodeIdentity};
use crate::x509::{self, RequestedKey};
use crate::{NodeId, NodeName, PeerRole};

/// CA certificate lifetime. CA renewal is not implemented yet, so the lifetime is a generous 20
/// years.
const AUTHORITY_VALIDITY: Duration = Duration::from_secs(20 * 365 * 24 * 3600);

/// Certificates are backdated by this much, so that members whose clocks are slow accept them.
const BACKDATED: Duration = Duration::from_secs(3600);

#[derive(Debug, thiserror::Error)]
pub enum SignError {
    /// The certificate signing request is invalid.
    #[error("invalid signing request: it must be for a P-256 key")]
    BadRequest,
    #[error("cannot sign the certificate")]
    Failed(#[source] rcgen::Error),
}

pub struct ClusterCa {
    cluster: ClusterId,
    certificate: CertificateDer<'static>,
    issuer: Issuer<'static, KeyPair>,
}

impl ClusterCa {
    /// Default validity of a member's certificate. A member can be offline for a few weeks without
    /// being locked out, and a leaked key does not give access for years.
    pub const MEMBER_VALIDITY: Duration = Duration::from_secs(45 * 24 * 3600);

    pub fn generate(cluster: ClusterId, now: Timestamp) -> Result<Self, SignError> {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(SignError::Failed)?;
        let params = base_params(now, AUTHORITY_VALIDITY)?;
        let mut params = as_authority(params, cluster);
        params.subject_alt_names = vec![uri(NodeId::cluster_uri(cluster))?];
        let certificate = params.self_signed(&key).map_err(SignError::Failed)?;
        Ok(Self::from_parts(cluster, certificate.into(), key))
    }

    /// Parses the certificate and the key from the output of [`Self::to_pem`].
    pub fn from_pem(pem: &str) -> Result<Self, IdentityError> {
        let malformed = |what| move |_| IdentityError::Malformed(what);
        let certificate = CertificateDer::from_pem_slice(pem.as_bytes())
            .map_err(malformed("cannot parse the authority's certificate"))?;
        let key = PrivatePkcs8KeyDer::from_pem_slice(pem.as_bytes())
            .map_err(malformed("cannot parse the authority's key"))?;
        let key = KeyPair::from_pkcs8_der_and_sign_algo(&key, &PKCS_ECDSA_P256_SHA256)
            .map_err(|_| IdentityError::Malformed("cannot parse the authority's key"))?;
        let cluster = x509::cluster_of(&certificate)?;
        if !x509::is_for_key(&certificate, &key) {
            return Err(IdentityError::Malformed(
                "the authority's private key does not match its certificate",
            ));
        }
        Ok(Self::from_parts(cluster, certificate, key))
    }

    /// Returns the certificate and the key. The key is the cluster's most sensitive secret.
    pub fn to_pem(&self) -> Zeroizing<String> {
        let mut pem = Zeroizing::new(self.issuer.key().serialize_pem());
        pem.push_str(&crate::identity::certificate_pem(&self.certificate));
        pem
    }

    pub fn cluster(&self) -> ClusterId {
        self.cluster
    }

    /// Signs a certificate for the key in `request`, with the identity `role`/`name`. The caller
    /// decides whether the requester is entitled to this name.
    pub fn sign(
        &self,
        request: &[u8],
        role: PeerRole,
        name: &NodeName,
        now: Timestamp,
        validity: Duration,
    ) -> Result<Issued, SignError> {
        let key = RequestedKey::from_request(request).ok_or(SignError::BadRequest)?;
        let node = NodeId { cluster: self.cluster, role, name: name.clone() };
        let mut params = base_params(now, validity)?;
        params.distinguished_name.push(DnType::CommonName, node.to_string());
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        params.subject_alt_names = vec![uri(node.uri())?];
        let certificate = params.signed_by(&key, &self.issuer).map_err(SignError::Failed)?;
        Ok(Issued {
            cluster: self.cluster,
            chain: vec![certificate.der().to_vec().into()],
            authority: self.certificate.to_vec().into(),
        })
    }

    /// Issues an identity locally, without enrollment. Used by the cluster's first process, which
    /// has no peer to sign its certificate.
    pub fn issue(
        &self,
        role: PeerRole,
        name: &NodeName,
        now: Timestamp,
        validity: Duration,
    ) -> Result<NodeIdentity, IdentityError> {
        let request = KeyRequest::generate()?;
        let issued =
            self.sign(request.csr(), role, name, now, validity).map_err(IdentityError::Signing)?;
        request.accept(&issued)
    }

    fn from_parts(cluster: ClusterId, certificate: CertificateDer<'static>, key: KeyPair) -> Self {
        let issuer = Issuer::new(as_authority(CertificateParams::default(), cluster), key);
        Self { cluster, certificate, issuer }
    }
}

impl fmt::Debug for ClusterCa {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterCa").field("cluster", &self.cluster).finish_non_exhaustive()
    }
}

/// A new key that does not have a certificate yet.
#[derive(Debug)]
pub struct KeyRequest {
    key: KeyPair,
    csr: CertificateSigningRequestDer<'static>,
}

impl KeyRequest {
    pub fn generate() -> Result<Self, IdentityError> {
        let failed = |error| IdentityError::Signing(SignError::Failed(error));
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(failed)?;
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        let csr = params.serialize_request(&key).map_err(failed)?.into();
        Ok(Self { key, csr })
    }

    pub fn csr(&self) -> &[u8] {
        &self.csr
    }

    /// Checks that the certificate chains to the CA and matches this key, and returns the identity.
    pub fn accept(self, issued: &Issued) -> Result<NodeIdentity, IdentityError> {
        NodeIdentity::assemble(PrivatePkcs8KeyDer::from(self.key.serialize_der()), issued)
    }
}

/// Sets the fields of the CA's certificate that also apply to its signatures. They must never
/// change: new certificates would not chain to the CA of an existing cluster.
fn as_authority(mut params: CertificateParams, cluster: ClusterId) -> CertificateParams {
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, format!("trioxide cluster {cluster}"));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

fn base_params(now: Timestamp, validity: Duration) -> Result<CertificateParams, SignError> {
    let at = |time: Timestamp| {
        let seconds = i64::try_from(time.seconds()).unwrap_or(i64::MAX);
        // This fails only if the clock is wrong by thousands of years.
        OffsetDateTime::from_unix_timestamp(seconds)
            .map_err(|_| SignError::Failed(rcgen::Error::Time))
    };
    let mut params = CertificateParams::default();
    params.not_before = at(now - BACKDATED.into())?;
    params.not_after = at(now + validity.into())?;
    params.distinguished_name = DistinguishedName::new();
    let mut serial = [0; 16];
    SystemEntropy.fill(&mut serial);
    // A serial number must be positive, so the top bit is zero. The next bit is one, so that the
    // number does not begin with a zero byte.
    serial[0] = serial[0] & 0x7f | 0x40;
    params.serial_number = Some(SerialNumber::from_slice(&serial));
    Ok(params)
}

fn uri(text: String) -> Result<SanType, SignError> {
    text.try_into().map(SanType::URI).map_err(SignError::Failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp(1_790_000_000_000);

    fn name(text: &str) -> NodeName {
        NodeName::parse(text).expect("valid")
    }

    #[test]
    fn an_authority_can_be_stored_as_text_and_loaded_again() {
        let first = ClusterCa::generate(ClusterId::from_u128(5), NOW).expect("generated");
        let again = ClusterCa::from_pem(&first.to_pem()).expect("reads back");
        assert_eq!(again.cluster(), first.cluster());
        let identity = again
            .issue(PeerRole::Om, &name("om1"), NOW, ClusterCa::MEMBER_VALIDITY)
            .expect("signed");
        assert_eq!(identity.node().uri(), format!("trioxide://{}/om/om1", first.cluster()));
        assert_eq!(identity.authority(), &first.certificate);
    }

    #[test]
    fn the_name_of_an_authority_never_changes() {
        let ca = ClusterCa::generate(ClusterId::from_u128(5), NOW).expect("generated");
        let certificate = webpki::EndEntityCert::try_from(&ca.certificate).expect("parses");
        let common_name = b"\x31\x3a\x30\x38\x06\x03\x55\x04\x03\x0c\x31";
        let text = b"trioxide cluster 00000000000000000000000000000005";
        assert_eq!(certificate.subject(), [&common_name[..], text].concat());
    }

    #[test]
    fn an_authority_with_the_key_of_another_one_does_not_load() {
        let one = ClusterCa::generate(ClusterId::from_u128(5), NOW).expect("generated");
        let other = ClusterCa::generate(ClusterId::from_u128(5), NOW).expect("generated");
        let mixed = one.issuer.key().serialize_pem()
            + &crate::identity::certificate_pem(&other.certificate);
        assert!(matches!(ClusterCa::from_pem(&mixed), Err(IdentityError::Malformed(_))));
    }

    #[test]
    fn only_the_key_of_a_signing_request_is_used() {
        let ca = ClusterCa::generate(ClusterId::from_u128(5), NOW).expect("generated");
        let key = KeyPair::generate().expect("generated");
        let mut wishes = CertificateParams::new(vec!["scm.example".to_owned()]).expect("valid");
        wishes.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let csr = wishes.serialize_request(&key).expect("generated");
        let issued = ca
            .sign(csr.der(), PeerRole::Gateway, &name("g1"), NOW, ClusterCa::MEMBER_VALIDITY)
            .expect("signed");
        let identity =
            NodeIdentity::assemble(PrivatePkcs8KeyDer::from(key.serialize_der()), &issued)
                .expect("is consistent");
        assert_eq!(identity.node().role, PeerRole::Gateway);
        // `assemble` would have refused a CA certificate, so only the names remain to be checked.
        let certificate = webpki::EndEntityCert::try_from(&identity.chain()[0]).expect("parses");
        assert_eq!(certificate.valid_dns_names().count(), 0);
    }

    #[test]
    fn a_damaged_request_or_one_for_another_kind_of_key_is_refused() {
        let ca = ClusterCa::generate(ClusterId::from_u128(5), NOW).expect("generated");
        let sign =
            |csr: &[u8]| ca.sign(csr, PeerRole::Om, &name("om1"), NOW, ClusterCa::MEMBER_VALIDITY);
        let csr = KeyRequest::generate().expect("generated").csr().to_vec();
        let key_in = |issued: Issued| {
            let own = CertificateDer::from(issued.chain.first().expect("one").to_vec());
            webpki::EndEntityCert::try_from(&own).expect("parses").subject_public_key_info()
        };
        let key = key_in(sign(&csr).expect("signed"));
        for position in 0..csr.len() {
            let mut broken = csr.clone();
            broken[position] ^= 1;
            // The signature does not cover the outer encoding of the request. Flipping a bit there
            // must not change the key.
            assert!(sign(&broken).map_or(true, |issued| key_in(issued) == key), "byte {position}");
            assert!(sign(&csr[..position]).is_err(), "cut at {position}");
        }
        let other = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384).expect("generated");
        let csr = CertificateParams::default().serialize_request(&other).expect("generated");
        assert!(matches!(sign(csr.der()), Err(SignError::BadRequest)));
    }
}
