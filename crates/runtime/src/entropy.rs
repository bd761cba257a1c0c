//! Random numbers. The random source is injected into each role, so that simulations are
//! reproducible.

use std::fmt;

use parking_lot::Mutex;
use rand::rngs::{StdRng, SysRng};
use rand::{Rng, SeedableRng, TryRng};

pub trait Entropy: Send + Sync + fmt::Debug {
    fn fill(&self, bytes: &mut [u8]);

    fn u64(&self) -> u64 {
        let mut bytes = [0; 8];
        self.fill(&mut bytes);
        u64::from_le_bytes(bytes)
    }

    fn u128(&self) -> u128 {
        let mut bytes = [0; 16];
        self.fill(&mut bytes);
        u128::from_le_bytes(bytes)
    }

    /// Returns the random bits of a request id. Do not use them for secrets.
    fn request_id(&self) -> u128 {
        self.u128()
    }
}

/// The operating system's random number generator, for ids, secrets and keys.
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemEntropy;

impl Entropy for SystemEntropy {
    fn fill(&self, bytes: &mut [u8]) {
        #[expect(
            clippy::expect_used,
            reason = "without the system's entropy, ids are not unique and secrets can be guessed"
        )]
        SysRng.try_fill_bytes(bytes).expect("the operating system provides entropy");
    }

    /// Uses a generator that the operating system has seeded, which saves a system call.
    fn request_id(&self) -> u128 {
        rand::random()
    }
}

/// Deterministic, seeded random number generator.
#[derive(Debug)]
pub struct SeededEntropy(Mutex<StdRng>);

impl SeededEntropy {
    pub fn new(seed: u64) -> Self {
        Self(Mutex::new(StdRng::seed_from_u64(seed)))
    }
}

impl Entropy for SeededEntropy {
    fn fill(&self, bytes: &mut [u8]) {
        self.0.lock().fill_bytes(bytes);
    }
}
