//! Chunk checksums. Clients send one for each fixed-size section of a chunk, and verify those that
//! the server returns.

use aws_lc_rs::digest::{SHA256, digest};
use bytes::Bytes;
use md5::{Digest, Md5};

use crate::messages::datanode::{ChecksumData, ChecksumType};

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ChecksumError {
    #[error("the data does not match its checksum")]
    Mismatch,
    #[error("the number of checksums does not match the length of the data")]
    Count,
    #[error("unknown checksum type")]
    Type,
}

/// Verifies a chunk's data against its checksums.
pub fn verify(data: &[u8], checksums: &ChecksumData) -> Result<(), ChecksumError> {
    let kind = ChecksumType::try_from(checksums.kind).map_err(|_| ChecksumError::Type)?;
    let sum: fn(&[u8]) -> Vec<u8> = match kind {
        ChecksumType::None => return Ok(()),
        ChecksumType::Crc32 => |data| crc_fast::crc32_iso_hdlc(data).to_be_bytes().into(),
        ChecksumType::Crc32c => |data| crc_fast::crc32_iscsi(data).to_be_bytes().into(),
        ChecksumType::Sha256 => |data| digest(&SHA256, data).as_ref().into(),
        ChecksumType::Md5 => |data| Md5::digest(data).to_vec(),
        ChecksumType::Unspecified => return Err(ChecksumError::Type),
    };
    let stretch = checksums.bytes_per_checksum as usize;
    if stretch == 0 || data.len().div_ceil(stretch) != checksums.checksums.len() {
        return Err(ChecksumError::Count);
    }
    let is_right = data
        .chunks(stretch)
        .zip(&checksums.checksums)
        .all(|(data, expected)| sum(data) == *expected);
    if is_right { Ok(()) } else { Err(ChecksumError::Mismatch) }
}

/// Calculates the CRC32C checksums of a chunk.
pub fn crc32c_of(data: &[u8], bytes_per_checksum: u32) -> ChecksumData {
    let sums: Vec<u32> =
        data.chunks(bytes_per_checksum as usize).map(crc_fast::crc32_iscsi).collect();
    crc32c_data(bytes_per_checksum, &sums)
}

/// Returns the CRC32C checksums of a chunk as a protobuf message.
pub fn crc32c_data(bytes_per_checksum: u32, checksums: &[u32]) -> ChecksumData {
    let to_bytes = |sum: &u32| Bytes::copy_from_slice(&sum.to_be_bytes());
    ChecksumData {
        kind: ChecksumType::Crc32c as i32,
        bytes_per_checksum,
        checksums: checksums.iter().map(to_bytes).collect(),
    }
}

/// Combines CRC32C checksums, so that each result covers `count` consecutive chunks. Each chunk is
/// `chunk` bytes long; only the last one may be shorter. `length` is the total length of the
/// chunks.
pub fn combine(checksums: &[u32], chunk: usize, length: u64, count: usize) -> Vec<u32> {
    let last = length.saturating_sub((chunk * checksums.len().saturating_sub(1)) as u64) as usize;
    let size = |at: usize| if at + 1 == checksums.len() { last } else { chunk };
    // Appending a chunk multiplies the checksum by a factor that depends only on the chunk's size.
    // `crc32c_combine` computes this factor in every call, which takes longer than reading a chunk.
    let factor = crc32c::crc32c_combine(ONE, 0, chunk);
    let append = |sum: u32, next: u32, size: usize| {
        if size == chunk {
            multiply(sum, factor) ^ next
        } else {
            crc32c::crc32c_combine(sum, next, size)
        }
    };
    let numbered: Vec<(usize, u32)> = checksums.iter().copied().enumerate().collect();
    numbered
        .chunks(count.max(1))
        .map(|group| {
            group
                .iter()
                .copied()
                .reduce(|(_, sum), (at, next)| (at, append(sum, next, size(at))))
                .map_or(0, |(_, sum)| sum)
        })
        .collect()
}

/// The polynomial 1. A CRC32C stores the lowest power in its highest bit.
const ONE: u32 = 1 << 31;

/// Multiplies two polynomials modulo the polynomial of CRC32C.
fn multiply(left: u32, mut right: u32) -> u32 {
    const POLYNOMIAL: u32 = 0x82f6_3b78;
    let mut product = 0;
    for power in 0..u32::BITS {
        if left & (ONE >> power) != 0 {
            product ^= right;
        }
        right = (right >> 1) ^ ((right & 1) * POLYNOMIAL);
    }
    product
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_type_of_checksum_is_verified() {
        // The standard check values for "123456789" from the CRC catalog.
        let table = [
            (ChecksumType::Crc32, vec![0xcb, 0xf4, 0x39, 0x26]),
            (ChecksumType::Crc32c, vec![0xe3, 0x06, 0x92, 0x83]),
            (ChecksumType::Md5, hex::decode("25f9e794323b453885f5181f1b624d0b").expect("hex")),
        ];
        for (kind, sum) in table {
            let checksums = |sum: Vec<u8>| ChecksumData {
                kind: kind as i32,
                bytes_per_checksum: 16,
                checksums: vec![sum.into()],
            };
            assert_eq!(verify(b"123456789", &checksums(sum.clone())), Ok(()), "{kind:?}");
            assert_eq!(verify(b"12345678", &checksums(sum)), Err(ChecksumError::Mismatch));
        }
    }

    #[test]
    fn there_is_one_checksum_for_each_stretch() {
        let data = b"0123456789";
        let sums: Vec<u32> = data.chunks(4).map(crc_fast::crc32_iscsi).collect();
        assert_eq!(verify(data, &crc32c_data(4, &sums)), Ok(()));
        assert_eq!(verify(data, &crc32c_data(4, &sums[..2])), Err(ChecksumError::Count));
        assert_eq!(verify(data, &crc32c_data(0, &sums)), Err(ChecksumError::Count));
    }

    #[test]
    fn combined_checksums_are_those_of_longer_segments() {
        let data: Vec<u8> = (0..=250).collect();
        for length in [0, 1, 9, 10, 11, 40, 41, 250] {
            let data = &data[..length];
            let sums: Vec<u32> = data.chunks(10).map(crc_fast::crc32_iscsi).collect();
            let expected: Vec<u32> = data.chunks(40).map(crc_fast::crc32_iscsi).collect();
            assert_eq!(combine(&sums, 10, length as u64, 4), expected, "{length} bytes");
        }
    }
}
