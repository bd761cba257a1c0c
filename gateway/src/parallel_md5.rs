//! Calculates the MD5 of a large upload on another core, while the next bytes arrive.
//!
//! MD5 is the slowest step of an upload, and it cannot be split. Moving it to another thread only
//! helps if a core is idle, so only a few uploads at a time do it.

use std::num::NonZero;
use std::sync::Arc;

use bytes::Bytes;
use gateway_core::payload::{BodyDecoder, Md5Hasher};
use gateway_core::{S3Error, S3ErrorCode};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinHandle;

/// Minimum length of a body. A shorter one gains too little to pay for the thread switches.
const MIN_BODY: u64 = 4 << 20;
/// Number of bytes that the other thread gets at once.
const BATCH: usize = 512 << 10;
/// Maximum number of pieces in a batch. Each piece can keep a whole read buffer in memory.
const MAX_PIECES: usize = 32;

/// Limits the number of uploads that use a second core. This also bounds the memory of their
/// batches, which the upload memory pool does not count.
#[derive(Debug)]
pub(crate) struct SpareCores(Arc<Semaphore>);

impl Default for SpareCores {
    fn default() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        Self(Arc::new(Semaphore::new(cores / 2)))
    }
}

impl SpareCores {
    /// Takes over the decoder's MD5. Returns `None` if the body is short or no core is free.
    pub(crate) fn take_md5(&self, decoder: &mut BodyDecoder, length: u64) -> Option<ParallelMd5> {
        if length < MIN_BODY {
            return None;
        }
        let core = Arc::clone(&self.0).try_acquire_owned().ok()?;
        let hasher = decoder.take_md5()?;
        let hashing = tokio::spawn(std::future::ready(hasher));
        Some(ParallelMd5 { hashing, batch: Vec::new(), length: 0, _core: core })
    }
}

#[derive(Debug)]
pub(crate) struct ParallelMd5 {
    /// Task that hashes the previous batch, and then returns the hasher.
    hashing: JoinHandle<Md5Hasher>,
    batch: Vec<Bytes>,
    /// Number of bytes in `batch`.
    length: usize,
    _core: OwnedSemaphorePermit,
}

impl ParallelMd5 {
    /// Adds the next bytes. Waits if the other thread is a whole batch behind.
    pub(crate) async fn update(&mut self, data: Bytes) -> Result<(), S3Error> {
        self.length += data.len();
        self.batch.push(data);
        if self.length >= BATCH || self.batch.len() >= MAX_PIECES {
            let (hasher, batch) = self.next_batch().await?;
            self.hashing = tokio::task::spawn_blocking(move || hash(hasher, &batch));
        }
        Ok(())
    }

    /// Hashes the remaining bytes, and returns the hasher to the decoder.
    pub(crate) async fn finish(mut self, decoder: &mut BodyDecoder) -> Result<(), S3Error> {
        let (hasher, batch) = self.next_batch().await?;
        decoder.return_md5(hash(hasher, &batch));
        Ok(())
    }

    async fn next_batch(&mut self) -> Result<(Md5Hasher, Vec<Bytes>), S3Error> {
        // The task fails only when the process is stopping.
        let hasher = (&mut self.hashing).await.map_err(|_| S3ErrorCode::ServiceUnavailable)?;
        self.length = 0;
        Ok((hasher, std::mem::take(&mut self.batch)))
    }
}

fn hash(mut hasher: Md5Hasher, batch: &[Bytes]) -> Md5Hasher {
    batch.iter().for_each(|data| hasher.update(data));
    hasher
}
