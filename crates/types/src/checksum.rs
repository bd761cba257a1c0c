//! S3 checksums and entity tags (ETags).

use std::fmt;

use minicbor::encode::{Error, Write};
use minicbor::{Decode, Encode, Encoder};
use smallvec::SmallVec;

use crate::ObjectId;

/// Algorithms for S3's `x-amz-checksum-…` headers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(index_only)]
pub enum ChecksumAlgorithm {
    #[n(0)]
    Crc32,
    #[n(1)]
    Crc32c,
    #[n(2)]
    Crc64Nvme,
    #[n(3)]
    Sha1,
    #[n(4)]
    Sha256,
    #[n(5)]
    Md5,
    #[n(6)]
    Sha512,
    #[n(7)]
    XxHash64,
    #[n(8)]
    XxHash3,
    #[n(9)]
    XxHash128,
}

impl ChecksumAlgorithm {
    pub const ALL: [Self; 10] = [
        Self::Crc32,
        Self::Crc32c,
        Self::Crc64Nvme,
        Self::Sha1,
        Self::Sha256,
        Self::Sha512,
        Self::Md5,
        Self::XxHash64,
        Self::XxHash3,
        Self::XxHash128,
    ];

    pub fn digest_bytes(self) -> usize {
        match self {
            Self::Crc32 | Self::Crc32c => 4,
            Self::Crc64Nvme | Self::XxHash64 | Self::XxHash3 => 8,
            Self::Md5 | Self::XxHash128 => 16,
            Self::Sha1 => 20,
            Self::Sha256 => 32,
            Self::Sha512 => 64,
        }
    }
}

/// Whether the checksum of a multipart object covers the object's bytes or the checksums of its
/// parts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Encode, Decode)]
#[cbor(index_only)]
pub enum ChecksumType {
    #[n(0)]
    FullObject,
    #[n(1)]
    Composite,
}

/// A digest whose length matches its algorithm.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Checksum {
    algorithm: ChecksumAlgorithm,
    /// Most objects have a CRC, which fits without an allocation.
    digest: SmallVec<[u8; 16]>,
}

/// Encoded form of a [`Checksum`].
#[derive(Encode, Decode)]
struct RawChecksum<'b> {
    #[n(0)]
    algorithm: ChecksumAlgorithm,
    #[b(1)]
    #[cbor(with = "minicbor::bytes")]
    digest: &'b [u8],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the digest has the wrong length for its algorithm")]
pub struct InvalidChecksum;

impl Checksum {
    pub fn new(algorithm: ChecksumAlgorithm, digest: &[u8]) -> Result<Self, InvalidChecksum> {
        if digest.len() == algorithm.digest_bytes() {
            Ok(Self { algorithm, digest: SmallVec::from_slice(digest) })
        } else {
            Err(InvalidChecksum)
        }
    }

    pub fn algorithm(&self) -> ChecksumAlgorithm {
        self.algorithm
    }

    pub fn digest(&self) -> &[u8] {
        &self.digest
    }
}

impl<C> Encode<C> for Checksum {
    fn encode<W: Write>(&self, e: &mut Encoder<W>, ctx: &mut C) -> Result<(), Error<W::Error>> {
        RawChecksum { algorithm: self.algorithm, digest: &self.digest }.encode(e, ctx)
    }
}

impl<'b, C> Decode<'b, C> for Checksum {
    fn decode(d: &mut minicbor::Decoder<'b>, ctx: &mut C) -> Result<Self, minicbor::decode::Error> {
        let raw: RawChecksum<'b> = d.decode_with(ctx)?;
        Self::new(raw.algorithm, raw.digest).map_err(minicbor::decode::Error::message)
    }
}

impl fmt::Debug for Checksum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}:", self.algorithm)?;
        self.digest.iter().try_for_each(|b| write!(f, "{b:02x}"))
    }
}

/// The source object of a copied range, with the checksum of the whole object.
///
/// The checksum of the range alone is unknown. However, if the parts of an upload are copied ranges
/// that together make up the whole source object, the new object has the same checksum as the
/// source.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RangeSource {
    #[n(0)]
    pub object: ObjectId,
    /// Offset of the range in the source object.
    #[n(1)]
    pub offset: u64,
    #[n(2)]
    pub size: u64,
    #[n(3)]
    pub checksum: Checksum,
}

/// An MD5 digest.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Encode, Decode)]
#[cbor(transparent)]
pub struct Md5(#[cbor(with = "minicbor::bytes")] pub [u8; 16]);

impl fmt::Display for Md5 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A listing has up to 1,000 ETags, so avoid the formatting machinery of `{:032x}`.
        const DIGITS: &[u8; 16] = b"0123456789abcdef";
        let digits =
            self.0.map(|byte| [byte >> 4, byte & 15].map(|half| DIGITS[usize::from(half)]));
        f.write_str(str::from_utf8(digits.as_flattened()).map_err(|_| fmt::Error)?)
    }
}

impl fmt::Debug for Md5 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// An entity tag. For a single-request upload, it is the MD5 of the object. For a multipart upload,
/// it is the MD5 of the concatenated part MD5s, plus the number of parts.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Encode, Decode)]
pub struct ETag {
    #[n(0)]
    pub md5: Md5,
    /// Number of parts in a multipart object. `None` for an object that was uploaded in one
    /// request.
    #[n(1)]
    pub parts: Option<u16>,
}

impl ETag {
    /// ETag of an empty object.
    pub const EMPTY: Self = Self {
        md5: Md5([
            0xd4, 0x1d, 0x8c, 0xd9, 0x8f, 0x00, 0xb2, 0x04, 0xe9, 0x80, 0x09, 0x98, 0xec, 0xf8,
            0x42, 0x7e,
        ]),
        parts: None,
    };

    pub fn whole(md5: Md5) -> Self {
        Self { md5, parts: None }
    }

    /// Parses an ETag without quotes: the MD5 in hex, followed by `-` and the number of parts for a
    /// multipart object.
    pub fn parse(text: &str) -> Option<Self> {
        let (hex, parts) = match text.split_once('-') {
            Some((hex, parts)) => (hex, Some(parts.parse::<u16>().ok()?)),
            None => (text, None),
        };
        if hex.len() != 32 || !hex.bytes().all(|b| b.is_ascii_hexdigit()) {
            return None;
        }
        let value = u128::from_str_radix(hex, 16).ok()?;
        Some(Self { md5: Md5(value.to_be_bytes()), parts })
    }
}

impl fmt::Display for ETag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.parts {
            Some(parts) => write!(f, "{}-{parts}", self.md5),
            None => self.md5.fmt(f),
        }
    }
}

impl fmt::Debug for ETag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_etag_reads_back_with_and_without_parts() {
        for text in ["d41d8cd98f00b204e9800998ecf8427e", "d41d8cd98f00b204e9800998ecf8427e-12"] {
            assert_eq!(ETag::parse(text).expect("well formed").to_string(), text);
        }
        for bad in [
            "",
            "x",
            "d41d8cd98f00b204e9800998ecf8427",
            "d41d8cd98f00b204e9800998ecf8427e-",
            "+41d8cd98f00b204e9800998ecf8427e",
        ] {
            assert_eq!(ETag::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn a_checksum_needs_a_digest_of_the_right_length() {
        assert_eq!(Checksum::new(ChecksumAlgorithm::Crc32, &[0; 8]), Err(InvalidChecksum));
        let good = Checksum::new(ChecksumAlgorithm::Crc64Nvme, &[7; 8]).expect("eight bytes");
        let bytes = minicbor::to_vec(&good).expect("encodes");
        assert_eq!(minicbor::decode::<Checksum>(&bytes).expect("decodes"), good);
    }
}
