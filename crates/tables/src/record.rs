//! Encoding of rows and commands: CBOR with numbered fields, so that later releases can read them.

use minicbor::{Decode, Encode};

use crate::StorageFault;

/// Encodes a value.
///
/// # Panics
/// Never, because writing to memory cannot fail.
pub fn encode<T: Encode<()>>(value: &T) -> Vec<u8> {
    // Preallocate to skip the first few reallocations, which almost every value would need.
    let mut bytes = Vec::with_capacity(64);
    #[expect(clippy::expect_used, reason = "writing to a Vec cannot fail")]
    minicbor::encode(value, &mut bytes).expect("writing to a Vec cannot fail");
    bytes
}

/// Decodes bytes written by [`encode`]. An error means that the bytes are corrupt.
pub fn decode<'b, T: Decode<'b, ()>>(
    bytes: &'b [u8],
    what: &'static str,
) -> Result<T, StorageFault> {
    minicbor::decode(bytes).map_err(|error| StorageFault(format!("cannot decode {what}: {error}")))
}
