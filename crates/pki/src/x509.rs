//! Reads fields of X.509 certificates (RFC 5280) and of signing requests (RFC 2986).
//!
//! Nothing here verifies a certificate, so its fields are trustworthy only after its chain has been
//! verified.

use rcgen::{PKCS_ECDSA_P256_SHA256, PublicKeyData, SignatureAlgorithm};
use rustls::pki_types::CertificateDer;
use types::{ClusterId, Timestamp};
use webpki::EndEntityCert;
use webpki::aws_lc_rs::ECDSA_P256_SHA256;
use yasna::models::{GeneralizedTime, UTCTime};
use yasna::tags::{TAG_BITSTRING, TAG_GENERALIZEDTIME, TAG_UTCTIME};
use yasna::{BERReader, Tag};

use crate::NodeId;
use crate::identity::IdentityError;

const MALFORMED: IdentityError = IdentityError::Malformed("cannot parse a certificate");

/// Returns the identity in a member's certificate.
pub(crate) fn node_of(certificate: &CertificateDer<'_>) -> Result<NodeId, IdentityError> {
    with_only_uri(certificate, |uri| NodeId::parse_uri(uri).ok())
}

/// Returns the cluster to which this authority belongs.
pub(crate) fn cluster_of(authority: &CertificateDer<'_>) -> Result<ClusterId, IdentityError> {
    with_only_uri(authority, NodeId::parse_cluster_uri)
}

/// Reads the certificate's identity URI. Fails if there are several URIs or a host name, which
/// would make the holder's identity ambiguous.
fn with_only_uri<T>(
    certificate: &CertificateDer<'_>,
    read: impl FnOnce(&str) -> Option<T>,
) -> Result<T, IdentityError> {
    let certificate = EndEntityCert::try_from(certificate).map_err(|_| MALFORMED)?;
    let mut uris = certificate.valid_uri_names();
    match (uris.next(), uris.next(), certificate.valid_dns_names().next()) {
        (Some(uri), None, None) => read(uri),
        _ => None,
    }
    .ok_or(IdentityError::Malformed("a certificate has no valid name"))
}

/// Returns whether the certificate was issued for this key.
pub(crate) fn is_for_key(certificate: &CertificateDer<'_>, key: &impl PublicKeyData) -> bool {
    EndEntityCert::try_from(certificate).is_ok_and(|certificate| {
        *certificate.subject_public_key_info() == key.subject_public_key_info()
    })
}

/// Returns the first and the last second in which the certificate is valid.
pub(crate) fn validity_of(
    certificate: &CertificateDer<'_>,
) -> Result<(Timestamp, Timestamp), IdentityError> {
    let validity = || {
        let [body, _algorithm, _signature] = fields(certificate)?.try_into().ok()?;
        let body = fields(&body)?;
        // Certificates of version 1 have no version field.
        let has_version = value(body.first()?)?.0 == Tag::context(0);
        let [begins, ends] = fields(body.get(3 + usize::from(has_version))?)?.try_into().ok()?;
        time(&begins).zip(time(&ends))
    };
    validity().ok_or(MALFORMED)
}

/// A P-256 public key, as an uncompressed point.
#[derive(Debug)]
pub(crate) struct RequestedKey([u8; 65]);

impl RequestedKey {
    /// Returns the key in a signing request, or `None` unless this key has signed the request. All
    /// other fields are ignored.
    pub(crate) fn from_request(request: &[u8]) -> Option<Self> {
        let [body, _algorithm, signature] = fields(request)?.try_into().ok()?;
        let [_version, _subject, key_info, _attributes] = fields(&body)?.try_into().ok()?;
        let key = Self(*key_info.last_chunk()?);
        let (tag, signature) = value(&signature)?;
        // The first byte of a bit string counts its unused bits.
        let signature = signature.strip_prefix(&[0]).filter(|_| tag == TAG_BITSTRING)?;
        let is_signed = ECDSA_P256_SHA256.verify_signature(&key.0, &body, signature).is_ok();
        (is_signed && key.subject_public_key_info() == key_info).then_some(key)
    }
}

impl PublicKeyData for RequestedKey {
    fn der_bytes(&self) -> &[u8] {
        &self.0
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &PKCS_ECDSA_P256_SHA256
    }
}

/// Returns the encoded fields of a DER sequence.
fn fields(sequence: &[u8]) -> Option<Vec<Vec<u8>>> {
    let read = |reader: BERReader<'_, '_>| reader.collect_sequence_of(|field| field.read_der());
    yasna::parse_der(sequence, read).ok()
}

/// Returns the tag and the content of a DER value.
fn value(encoded: &[u8]) -> Option<(Tag, Vec<u8>)> {
    let value = yasna::parse_der(encoded, |reader| reader.read_tagged_der()).ok()?;
    Some((value.tag(), value.value().to_vec()))
}

/// Parses a time in one of the two forms of RFC 5280, section 4.1.2.5. Times before 1970 become 0.
fn time(encoded: &[u8]) -> Option<Timestamp> {
    // Times with an offset are not allowed, and the parser panics if one leads past the year 9999.
    let (tag, text) = value(encoded).filter(|(_, text)| text.ends_with(b"Z"))?;
    let at = match (tag, text.len()) {
        (TAG_UTCTIME, 13) => *UTCTime::parse(&text)?.datetime(),
        (TAG_GENERALIZEDTIME, 15) => *GeneralizedTime::parse(&text)?.datetime(),
        _ => return None,
    };
    Some(Timestamp(u64::try_from(at.unix_timestamp()).unwrap_or(0) * 1000))
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair, SanType, date_time_ymd};

    use super::*;

    fn certificate(change: impl FnOnce(&mut CertificateParams)) -> CertificateDer<'static> {
        let mut params = CertificateParams::default();
        // The years up to 2049 are encoded differently from later ones.
        params.not_before = date_time_ymd(2026, 1, 2);
        params.not_after = date_time_ymd(9999, 12, 31);
        change(&mut params);
        params.self_signed(&KeyPair::generate().expect("generated")).expect("signed").into()
    }

    #[test]
    fn both_forms_of_a_time_are_read() {
        let validity = validity_of(&certificate(|_| ())).expect("parses");
        assert_eq!(validity, (Timestamp(1_767_312_000_000), Timestamp(253_402_214_400_000)));
    }

    #[test]
    fn a_time_with_an_offset_is_refused() {
        assert_eq!(time(b"\x18\x1399991231235959-0100"), None);
        assert_eq!(time(b"\x18\x0f9999123123-0100"), None);
        assert_eq!(time(b"\x18\x0f99991231235959Z"), Some(Timestamp(253_402_300_799_000)));
    }

    #[test]
    fn no_damage_to_a_certificate_causes_a_panic() {
        let whole = certificate(|_| ());
        for position in 0..whole.len() {
            assert!(validity_of(&whole[..position].into()).is_err(), "cut at {position}");
            for byte in 0..=u8::MAX {
                let mut damaged = whole.to_vec();
                damaged[position] = byte;
                let _ = validity_of(&damaged.into());
            }
        }
        assert!(validity_of(&[&whole[..], &[0]].concat().into()).is_err(), "trailing data");
    }

    #[test]
    fn a_certificate_with_a_second_name_has_no_identity() {
        let cluster = ClusterId::from_u128(5);
        let uri = || SanType::URI(NodeId::cluster_uri(cluster).try_into().expect("valid"));
        let host = SanType::DnsName("scm.example".try_into().expect("valid"));
        let with = |names| cluster_of(&certificate(|params| params.subject_alt_names = names)).ok();
        assert_eq!(with(vec![uri()]), Some(cluster));
        assert_eq!(with(vec![uri(), uri()]), None);
        assert_eq!(with(vec![uri(), host]), None);
        assert_eq!(with(vec![]), None);
    }

    #[test]
    fn a_request_that_another_key_has_signed_is_refused() {
        let request = || {
            let key = KeyPair::generate().expect("generated");
            let request = CertificateParams::default().serialize_request(&key).expect("signed");
            fields(request.der()).expect("parses")
        };
        let accepts = |fields: &[Vec<u8>]| {
            let request = yasna::construct_der(|writer| {
                writer.write_sequence(|writer| {
                    fields.iter().for_each(|field| writer.next().write_der(field));
                });
            });
            RequestedKey::from_request(&request).is_some()
        };
        let (mut own, other) = (request(), request());
        assert!(accepts(&own));
        own[2].clone_from(&other[2]);
        assert!(!accepts(&own));
    }
}
