//! Secret access keys, which are encrypted at rest. Signatures are verified with signing keys,
//! which are derived from the secrets and valid for one day.

mod seal;
mod signing;
mod signing_v2;

pub(crate) use seal::{SealError, SecretSeal};
pub(crate) use signing::{Scope, SigningKeys, derive};
pub(crate) use signing_v2::is_signed_v2;

use runtime::Entropy;
use zeroize::Zeroizing;

/// Alphabet for access keys. As with `SECRET_LETTERS`, its size is a power of two, so that all
/// characters are equally likely.
pub(crate) const ACCESS_KEY_LETTERS: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
const SECRET_LETTERS: &[u8; 64] =
    b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// Generates an AWS-style 20-character access key with 100 bits of entropy.
pub(crate) fn new_access_key(entropy: &dyn Entropy) -> String {
    letters(entropy, ACCESS_KEY_LETTERS, 20)
}

/// Generates an AWS-style 40-character secret with 240 bits of entropy.
pub(crate) fn new_secret(entropy: &dyn Entropy) -> Zeroizing<String> {
    Zeroizing::new(letters(entropy, SECRET_LETTERS, 40))
}

pub(crate) fn letters(entropy: &dyn Entropy, alphabet: &[u8], count: usize) -> String {
    let mut bytes = Zeroizing::new(vec![0; count]);
    entropy.fill(&mut bytes);
    bytes.iter().map(|byte| char::from(alphabet[usize::from(*byte) % alphabet.len()])).collect()
}
