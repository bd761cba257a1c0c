//! S3 checksums: their names, their calculation, and how the checksum of a multipart object is
//! computed from its parts' checksums
//! (<https://docs.aws.amazon.com/AmazonS3/latest/userguide/checking-object-integrity.html>).

use aws_lc_rs::digest::{
    Algorithm as ShaAlgorithm, Context, SHA1_FOR_LEGACY_USE_ONLY, SHA256, SHA512,
};
use crc_fast::CrcAlgorithm;
use types::{Checksum, ChecksumAlgorithm, ChecksumType, ETag, Md5};
use xxhash_rust::xxh3::Xxh3;
use xxhash_rust::xxh64::Xxh64;

use crate::encoding::base64_encode;

/// An algorithm's names on the wire.
struct Names {
    /// Value in headers and in XML.
    value: &'static str,
    /// Header or trailer that contains the checksum.
    header: &'static str,
    /// XML element that contains the checksum.
    element: &'static str,
}

macro_rules! names {
    ($upper:literal, $lower:literal) => {
        Names {
            value: $upper,
            header: concat!("x-amz-checksum-", $lower),
            element: concat!("Checksum", $upper),
        }
    };
}

fn names(algorithm: ChecksumAlgorithm) -> Names {
    match algorithm {
        ChecksumAlgorithm::Crc32 => names!("CRC32", "crc32"),
        ChecksumAlgorithm::Crc32c => names!("CRC32C", "crc32c"),
        ChecksumAlgorithm::Crc64Nvme => names!("CRC64NVME", "crc64nvme"),
        ChecksumAlgorithm::Sha1 => names!("SHA1", "sha1"),
        ChecksumAlgorithm::Sha256 => names!("SHA256", "sha256"),
        ChecksumAlgorithm::Sha512 => names!("SHA512", "sha512"),
        ChecksumAlgorithm::Md5 => names!("MD5", "md5"),
        ChecksumAlgorithm::XxHash64 => names!("XXHASH64", "xxhash64"),
        ChecksumAlgorithm::XxHash3 => names!("XXHASH3", "xxhash3"),
        ChecksumAlgorithm::XxHash128 => names!("XXHASH128", "xxhash128"),
    }
}

/// Returns the name of an algorithm, such as `CRC32`.
pub fn algorithm_name(algorithm: ChecksumAlgorithm) -> &'static str {
    names(algorithm).value
}

/// Returns the name of the header or trailer for checksums of this algorithm.
pub fn checksum_header(algorithm: ChecksumAlgorithm) -> &'static str {
    names(algorithm).header
}

/// Returns the name of the XML element for checksums of this algorithm.
pub(crate) fn checksum_element(algorithm: ChecksumAlgorithm) -> &'static str {
    names(algorithm).element
}

/// The hash function underlying a checksum algorithm.
enum Function {
    Crc(CrcAlgorithm),
    Sha(&'static ShaAlgorithm),
    Md5,
    XxHash64,
    XxHash3,
    XxHash128,
}

fn function(algorithm: ChecksumAlgorithm) -> Function {
    match algorithm {
        ChecksumAlgorithm::Crc32 => Function::Crc(CrcAlgorithm::Crc32IsoHdlc),
        ChecksumAlgorithm::Crc32c => Function::Crc(CrcAlgorithm::Crc32Iscsi),
        ChecksumAlgorithm::Crc64Nvme => Function::Crc(CrcAlgorithm::Crc64Nvme),
        // SHA-1 and MD5 only detect corruption here. They do not protect against attackers.
        ChecksumAlgorithm::Sha1 => Function::Sha(&SHA1_FOR_LEGACY_USE_ONLY),
        ChecksumAlgorithm::Sha256 => Function::Sha(&SHA256),
        ChecksumAlgorithm::Sha512 => Function::Sha(&SHA512),
        ChecksumAlgorithm::Md5 => Function::Md5,
        ChecksumAlgorithm::XxHash64 => Function::XxHash64,
        ChecksumAlgorithm::XxHash3 => Function::XxHash3,
        ChecksumAlgorithm::XxHash128 => Function::XxHash128,
    }
}

/// Returns the CRC variant of an algorithm, or `None` if it is not a CRC.
fn crc_of(algorithm: ChecksumAlgorithm) -> Option<CrcAlgorithm> {
    match function(algorithm) {
        Function::Crc(crc) => Some(crc),
        Function::Sha(_)
        | Function::Md5
        | Function::XxHash64
        | Function::XxHash3
        | Function::XxHash128 => None,
    }
}

/// Calculates a checksum incrementally.
pub struct ChecksumHasher {
    algorithm: ChecksumAlgorithm,
    state: State,
}

enum State {
    Crc(Box<crc_fast::Digest>),
    Sha(Context),
    Md5(md5::Md5),
    XxHash64(Xxh64),
    XxHash3(Box<Xxh3>),
    XxHash128(Box<Xxh3>),
}

impl ChecksumHasher {
    pub fn new(algorithm: ChecksumAlgorithm) -> Self {
        let state = match function(algorithm) {
            Function::Crc(crc) => State::Crc(Box::new(crc_fast::Digest::new(crc))),
            Function::Sha(sha) => State::Sha(Context::new(sha)),
            Function::Md5 => State::Md5(md5::Md5::default()),
            Function::XxHash64 => State::XxHash64(Xxh64::new(0)),
            Function::XxHash3 => State::XxHash3(Box::new(Xxh3::new())),
            Function::XxHash128 => State::XxHash128(Box::new(Xxh3::new())),
        };
        Self { algorithm, state }
    }

    pub fn update(&mut self, bytes: &[u8]) {
        match &mut self.state {
            State::Crc(digest) => digest.update(bytes),
            State::Sha(context) => context.update(bytes),
            State::Md5(hash) => md5::Digest::update(hash, bytes),
            State::XxHash64(hash) => hash.update(bytes),
            State::XxHash3(hash) | State::XxHash128(hash) => hash.update(bytes),
        }
    }

    pub fn finish(self) -> Checksum {
        match self.state {
            State::Crc(digest) => crc_checksum(self.algorithm, digest.finalize()),
            State::Sha(context) => checksum(self.algorithm, context.finish().as_ref()),
            State::Md5(hash) => checksum(self.algorithm, &md5::Digest::finalize(hash)),
            // The canonical form of an XXHash is big-endian.
            State::XxHash64(hash) => checksum(self.algorithm, &hash.digest().to_be_bytes()),
            State::XxHash3(hash) => checksum(self.algorithm, &hash.digest().to_be_bytes()),
            State::XxHash128(hash) => checksum(self.algorithm, &hash.digest128().to_be_bytes()),
        }
    }
}

impl std::fmt::Debug for ChecksumHasher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "ChecksumHasher({:?})", self.algorithm)
    }
}

fn checksum(algorithm: ChecksumAlgorithm, digest: &[u8]) -> Checksum {
    #[expect(clippy::expect_used, reason = "a hash always has its algorithm's length")]
    Checksum::new(algorithm, digest).expect("the digest has the algorithm's length")
}

fn crc_checksum(algorithm: ChecksumAlgorithm, value: u64) -> Checksum {
    let bytes = value.to_be_bytes();
    checksum(algorithm, &bytes[bytes.len() - algorithm.digest_bytes().min(bytes.len())..])
}

/// Returns the default checksum type for a multipart object.
pub fn default_type(algorithm: ChecksumAlgorithm) -> ChecksumType {
    if algorithm == ChecksumAlgorithm::Crc64Nvme {
        ChecksumType::FullObject
    } else {
        ChecksumType::Composite
    }
}

/// Returns whether S3 supports this algorithm and type for multipart objects.
pub fn is_supported(algorithm: ChecksumAlgorithm, kind: ChecksumType) -> bool {
    match kind {
        // Only CRCs can be combined across parts without rereading the data.
        ChecksumType::FullObject => crc_of(algorithm).is_some(),
        ChecksumType::Composite => algorithm != ChecksumAlgorithm::Crc64Nvme,
    }
}

/// Computes a `COMPOSITE` checksum: the checksum of the part checksums. Returns `None` if any part
/// uses a different algorithm.
pub fn composite<'c>(
    algorithm: ChecksumAlgorithm,
    parts: impl IntoIterator<Item = &'c Checksum>,
) -> Option<Checksum> {
    let mut hasher = ChecksumHasher::new(algorithm);
    for part in parts {
        if part.algorithm() != algorithm {
            return None;
        }
        hasher.update(part.digest());
    }
    Some(hasher.finish())
}

/// Computes a `FULL_OBJECT` checksum, which covers the object's data, from each part's checksum and
/// length. Returns `None` if the algorithm does not support this or if any part uses a different
/// algorithm.
pub fn full_object<'c>(
    algorithm: ChecksumAlgorithm,
    parts: impl IntoIterator<Item = (&'c Checksum, u64)>,
) -> Option<Checksum> {
    let crc = crc_of(algorithm)?;
    let mut combined: Option<u64> = None;
    for (part, length) in parts {
        if part.algorithm() != algorithm {
            return None;
        }
        let value = part.digest().iter().fold(0_u64, |value, byte| value << 8 | u64::from(*byte));
        combined = Some(match combined {
            None => value,
            Some(before) => crc_fast::checksum_combine(crc, before, value, length),
        });
    }
    match combined {
        Some(value) => Some(crc_checksum(algorithm, value)),
        None => Some(ChecksumHasher::new(algorithm).finish()),
    }
}

/// Returns the ETag of a multipart object: the MD5 of its parts' MD5s, with the number of parts.
/// Returns `None` for more than 65,535 parts.
pub fn multipart_etag(parts: &[Md5]) -> Option<ETag> {
    use md5::Digest;
    let number = u16::try_from(parts.len()).ok()?;
    let mut hasher = md5::Md5::new();
    parts.iter().for_each(|part| hasher.update(part.0));
    Some(ETag { md5: Md5(hasher.finalize().into()), parts: Some(number) })
}

/// Formats an object's checksum for headers and XML. A composite checksum ends with the number of
/// parts.
pub fn object_checksum_text(checksum: &Checksum, kind: ChecksumType, parts: Option<u16>) -> String {
    let text = base64_encode(checksum.digest());
    match (kind, parts) {
        (ChecksumType::Composite, Some(parts)) => format!("{text}-{parts}"),
        (ChecksumType::Composite, None) | (ChecksumType::FullObject, _) => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn sum(algorithm: ChecksumAlgorithm, bytes: &[u8]) -> Checksum {
        let mut hasher = ChecksumHasher::new(algorithm);
        hasher.update(bytes);
        hasher.finish()
    }

    #[test]
    fn checksums_of_123456789_match_the_published_values() {
        for (algorithm, hex_digest) in [
            (ChecksumAlgorithm::Crc32, "cbf43926"),
            (ChecksumAlgorithm::Crc32c, "e3069283"),
            (ChecksumAlgorithm::Crc64Nvme, "ae8b14860a799888"),
            (ChecksumAlgorithm::Sha1, "f7c3bc1d808e04732adf679965ccc34ca7ae3441"),
            (
                ChecksumAlgorithm::Sha256,
                "15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225",
            ),
            (
                ChecksumAlgorithm::Sha512,
                concat!(
                    "d9e6762dd1c8eaf6d61b3c6192fc408d4d6d5f1176d0c29169bc24e71c3f274a",
                    "d27fcd5811b313d681f7e55ec02d73d499c95455b6b5bb503acf574fba8ffe85",
                ),
            ),
            (ChecksumAlgorithm::Md5, "25f9e794323b453885f5181f1b624d0b"),
            // Calculated with `awscrt`, the library that AWS SDKs use.
            (ChecksumAlgorithm::XxHash64, "8cb841db40e6ae83"),
            (ChecksumAlgorithm::XxHash3, "72dcb18b67a17dff"),
            (ChecksumAlgorithm::XxHash128, "33119477ede5dcd5e9716427681d5860"),
        ] {
            assert_eq!(
                hex::encode(sum(algorithm, b"123456789").digest()),
                hex_digest,
                "{algorithm:?}"
            );
        }
    }

    #[test]
    fn only_crcs_can_cover_a_whole_multipart_object() {
        let of_whole =
            |algorithm: &ChecksumAlgorithm| is_supported(*algorithm, ChecksumType::FullObject);
        let crcs =
            [ChecksumAlgorithm::Crc32, ChecksumAlgorithm::Crc32c, ChecksumAlgorithm::Crc64Nvme];
        assert_eq!(ChecksumAlgorithm::ALL.into_iter().filter(of_whole).collect::<Vec<_>>(), crcs);
        assert!(
            ChecksumAlgorithm::ALL
                .into_iter()
                .all(|algorithm| is_supported(algorithm, default_type(algorithm)))
        );
    }

    #[test]
    fn a_composite_is_the_checksum_of_checksums_and_ends_with_the_number_of_parts() {
        let parts = [sum(ChecksumAlgorithm::Sha256, b"a"), sum(ChecksumAlgorithm::Sha256, b"b")];
        let expected =
            sum(ChecksumAlgorithm::Sha256, &[parts[0].digest(), parts[1].digest()].concat());
        let composite = composite(ChecksumAlgorithm::Sha256, &parts).expect("one algorithm");
        assert_eq!(composite, expected);
        assert!(
            object_checksum_text(&composite, ChecksumType::Composite, Some(2)).ends_with("=-2")
        );
        assert_eq!(super::composite(ChecksumAlgorithm::Sha1, &parts), None);
        assert_eq!(full_object(ChecksumAlgorithm::Sha256, [(&parts[0], 1)]), None);
    }

    #[test]
    fn a_multipart_etag_is_the_md5_of_md5s_with_their_number() {
        let parts = [Md5(md5_of(b"a")), Md5(md5_of(b"b"))];
        let etag = multipart_etag(&parts).expect("two parts");
        assert_eq!(etag.parts, Some(2));
        assert_eq!(etag.md5.0, md5_of(&[parts[0].0, parts[1].0].concat()));
    }

    fn md5_of(bytes: &[u8]) -> [u8; 16] {
        use md5::Digest;
        md5::Md5::digest(bytes).into()
    }

    proptest! {
        #[test]
        fn the_combined_checksum_of_parts_equals_that_of_their_data(
            parts in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..50), 0..5),
        ) {
            for algorithm in
                [ChecksumAlgorithm::Crc32, ChecksumAlgorithm::Crc32c, ChecksumAlgorithm::Crc64Nvme]
            {
                let sums: Vec<_> =
                    parts.iter().map(|part| (sum(algorithm, part), part.len() as u64)).collect();
                let combined =
                    full_object(algorithm, sums.iter().map(|(sum, length)| (sum, *length)));
                prop_assert_eq!(combined, Some(sum(algorithm, &parts.concat())));
            }
        }
    }
}
