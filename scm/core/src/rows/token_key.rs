//! Keys that sign block tokens.

use std::fmt;

use minicbor::{Decode, Encode};
use tables::Table;
use types::Timestamp;

use super::{Row, TOKEN_KEYS};

/// Stored under `token keys / id`. Newer keys have higher ids.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
pub struct TokenKeyRow {
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub secret: [u8; 32],
    /// Time at which the key was created, according to the leader's wall clock.
    #[n(1)]
    pub seals_from: Timestamp,
    /// End of the key's signing period. This date and `expires` are used only by members running
    /// earlier releases.
    #[n(2)]
    pub seals_until: Timestamp,
    #[n(3)]
    pub expires: Timestamp,
}

impl fmt::Debug for TokenKeyRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "TokenKeyRow(secret, {:?} to {:?}, expires {:?})",
            self.seals_from, self.seals_until, self.expires
        )
    }
}

impl Row for TokenKeyRow {
    type Key = u32;
    const TABLE: Table = TOKEN_KEYS;
}
