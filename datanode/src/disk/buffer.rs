//! Reusable buffers for large reads.
//!
//! A new buffer must be filled with zeros before a read can use it. A reused one needs no
//! preparation.

use std::ops::{Deref, DerefMut};

use parking_lot::Mutex;

/// Length of the buffers that are reused.
pub(crate) const REUSED_LENGTH: usize = 256 << 10;
/// Maximum number of unused buffers. They take 8 MiB.
const MAX_SPARE: usize = 32;

static SPARE: Mutex<Vec<Vec<u8>>> = Mutex::new(Vec::new());

/// Target of a read. At first it may contain bytes of another block, so the read must fill it
/// completely.
#[derive(Debug)]
pub(crate) struct Buffer(Vec<u8>);

impl Buffer {
    pub(super) fn new(length: usize) -> Self {
        let spare = if length == REUSED_LENGTH { SPARE.lock().pop() } else { None };
        Self(spare.unwrap_or_else(|| vec![0; length]))
    }

    pub(crate) fn truncate(&mut self, length: usize) {
        self.0.truncate(length);
    }
}

impl From<Vec<u8>> for Buffer {
    fn from(bytes: Vec<u8>) -> Self {
        Self(bytes)
    }
}

impl Deref for Buffer {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}

impl DerefMut for Buffer {
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.0
    }
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        if self.0.len() == REUSED_LENGTH && self.0.capacity() == REUSED_LENGTH {
            let mut spare = SPARE.lock();
            if spare.len() < MAX_SPARE {
                spare.push(std::mem::take(&mut self.0));
            }
        }
    }
}
