//! Single-pass chunk checksums for streamed data.

use crc_fast::{CrcAlgorithm, Digest};

use crate::{CHUNK_BYTES, ChunkChecksums};

/// Computes a block's chunk checksums incrementally from buffers of any size.
#[derive(Debug)]
pub struct ChunkSummer {
    digest: Digest,
    in_chunk: usize,
    sums: Vec<u32>,
    length: u64,
    has_ended: bool,
}

impl Default for ChunkSummer {
    fn default() -> Self {
        Self {
            digest: Digest::new(CrcAlgorithm::Crc32Iscsi),
            in_chunk: 0,
            sums: Vec::new(),
            length: 0,
            has_ended: false,
        }
    }
}

impl ChunkSummer {
    pub fn push(&mut self, mut data: &[u8]) {
        assert!(!self.has_ended, "bytes were added after the end of the block");
        self.length += data.len() as u64;
        while !data.is_empty() {
            let (now, later) = data.split_at(data.len().min(CHUNK_BYTES - self.in_chunk));
            self.digest.update(now);
            self.in_chunk += now.len();
            data = later;
            if self.in_chunk == CHUNK_BYTES {
                self.end_chunk();
            }
        }
    }

    /// Returns the number of bytes pushed so far.
    pub fn length(&self) -> u64 {
        self.length
    }

    /// Finalizes the last chunk, even if it is short. Nothing may be pushed afterwards.
    pub fn end(&mut self) {
        self.has_ended = true;
        if self.in_chunk > 0 {
            self.end_chunk();
        }
    }

    /// Returns the checksums of all complete chunks from chunk number `chunk` on, little-endian.
    pub fn sums_from(&self, chunk: usize) -> Vec<u8> {
        self.sums.iter().skip(chunk).flat_map(|sum| sum.to_le_bytes()).collect()
    }

    pub fn finish(mut self) -> ChunkChecksums {
        self.end();
        let sums = ChunkChecksums(self.sums);
        // `push` ends a chunk as soon as it is full, and `end` ends the last one.
        assert!(
            sums.fit(self.length),
            "checksum count mismatch: {} bytes, {} checksums",
            self.length,
            sums.0.len()
        );
        sums
    }

    fn end_chunk(&mut self) {
        self.sums.push(self.digest.finalize() as u32);
        self.digest.reset();
        self.in_chunk = 0;
    }
}

impl ChunkChecksums {
    /// Computes the checksums of a complete block.
    pub fn compute(block: &[u8]) -> Self {
        Self(block.chunks(CHUNK_BYTES).map(chunk_checksum).collect())
    }

    /// Returns whether there is one checksum for each chunk of a block of this length.
    pub fn fit(&self, length: u64) -> bool {
        self.0.len() as u64 == length.div_ceil(CHUNK_BYTES as u64)
    }
}

/// CRC32C (Castagnoli) of one chunk.
pub fn chunk_checksum(chunk: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(chunk)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sizes_of_the_pieces_do_not_change_the_checksums() {
        let block: Vec<u8> = (0..CHUNK_BYTES * 2 + 77).map(|i| (i * 31 % 251) as u8).collect();
        for piece in [1000, CHUNK_BYTES - 1, CHUNK_BYTES, CHUNK_BYTES + 1, block.len()] {
            let mut summer = ChunkSummer::default();
            block.chunks(piece).for_each(|data| summer.push(data));
            assert_eq!(summer.length(), block.len() as u64);
            let sums = summer.finish();
            assert!(sums.fit(block.len() as u64));
            assert_eq!(sums, ChunkChecksums::compute(&block), "pieces of {piece}");
        }
        assert!(ChunkChecksums::compute(b"").fit(0));
    }

    #[test]
    fn the_checksum_is_crc32c() {
        assert_eq!(chunk_checksum(b"123456789"), 0xe306_9283);
    }
}
