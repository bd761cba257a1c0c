//! The join token, the one secret that a new process needs.

use std::fmt;

use hmac::{Hmac, KeyInit, Mac};
use runtime::Entropy;
use sha2::Sha256;
use zeroize::{Zeroize, Zeroizing};

/// Join token with 256 random bits. An enrolling process sends a MAC, keyed with the token, to a
/// server that it cannot trust yet. That server could try to brute-force the token offline, so
/// shorter tokens are rejected.
#[derive(Clone)]
pub struct JoinToken([u8; 32]);

impl Drop for JoinToken {
    fn drop(&mut self) {
        self.0.zeroize();
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a join token is `{}` followed by 64 hexadecimal digits", JoinToken::PREFIX)]
pub struct InvalidJoinToken;

impl JoinToken {
    /// Prefix that lets people and secret scanners recognize a leaked token.
    const PREFIX: &str = "trioxide-join-";

    pub fn generate(entropy: &dyn Entropy) -> Self {
        let mut secret = [0; 32];
        entropy.fill(&mut secret);
        Self(secret)
    }

    pub fn from_bytes(secret: [u8; 32]) -> Self {
        Self(secret)
    }

    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    pub fn parse(text: &str) -> Result<Self, InvalidJoinToken> {
        let digits = text.trim().strip_prefix(Self::PREFIX).ok_or(InvalidJoinToken)?.as_bytes();
        let mut secret = [0; 32];
        if digits.len() != 2 * secret.len() {
            return Err(InvalidJoinToken);
        }
        for (byte, pair) in secret.iter_mut().zip(digits.chunks_exact(2)) {
            let value = |digit: u8| {
                char::from(digit).to_digit(16).and_then(|value| u8::try_from(value).ok())
            };
            let [high, low] = pair else { return Err(InvalidJoinToken) };
            *byte = value(*high)
                .zip(value(*low))
                .map(|(high, low)| high << 4 | low)
                .ok_or(InvalidJoinToken)?;
        }
        Ok(Self(secret))
    }

    /// Returns the token as text for an operator. This is the only way to print the secret.
    pub fn reveal(&self) -> Zeroizing<String> {
        let mut text = Zeroizing::new(String::with_capacity(Self::PREFIX.len() + 64));
        text.push_str(Self::PREFIX);
        for byte in self.0 {
            for digit in [byte >> 4, byte & 0xf] {
                text.extend(char::from_digit(u32::from(digit), 16));
            }
        }
        text
    }

    /// Proves knowledge of the token to the other end of a TLS connection. `exporter` is a secret
    /// that only the two ends of this connection know.
    pub(crate) fn prove(
        &self,
        direction: Direction,
        exporter: &[u8; 32],
        message: &[u8],
    ) -> [u8; 32] {
        self.mac(direction, exporter, message).finalize().into_bytes().into()
    }

    /// Verifies a proof in constant time, which prevents timing attacks.
    pub(crate) fn proves(
        &self,
        direction: Direction,
        exporter: &[u8; 32],
        message: &[u8],
        proof: &[u8],
    ) -> bool {
        self.mac(direction, exporter, message).verify_slice(proof).is_ok()
    }

    fn mac(&self, direction: Direction, exporter: &[u8; 32], message: &[u8]) -> Hmac<Sha256> {
        #[expect(clippy::expect_used, reason = "HMAC takes keys of any length")]
        let mut mac =
            Hmac::<Sha256>::new_from_slice(&self.0).expect("HMAC takes keys of any length");
        // The first two parts have fixed lengths, so different inputs never produce the same bytes.
        mac.update(direction.label());
        mac.update(exporter);
        mac.update(message);
        mac
    }
}

impl fmt::Debug for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinToken(…)")
    }
}

/// Direction of a proof. A proof for one direction is invalid in the other, so it cannot be
/// reflected to its sender.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Direction {
    ToServer,
    ToClient,
}

impl Direction {
    fn label(self) -> &'static [u8; 6] {
        match self {
            Self::ToServer => b"client",
            Self::ToClient => b"server",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use runtime::SeededEntropy;

    #[test]
    fn a_token_is_parsed_only_from_its_complete_text() {
        let token = JoinToken::generate(&SeededEntropy::new(1));
        let text = token.reveal();
        assert_eq!(JoinToken::parse(&text).expect("reads back").as_bytes(), token.as_bytes());
        assert!(
            JoinToken::parse(&format!(" {}\n", *text)).is_ok(),
            "surrounding whitespace is ignored"
        );
        for bad in [
            "",
            "trioxide-join-",
            &text[..text.len() - 2],
            &text.replace("join", "JOIN"),
            &format!("{}00", *text),
        ] {
            assert_eq!(JoinToken::parse(bad).err(), Some(InvalidJoinToken), "{bad}");
        }
        assert_eq!(
            JoinToken::parse(&format!("trioxide-join-{}", "g".repeat(64))).err(),
            Some(InvalidJoinToken)
        );
    }

    #[test]
    fn a_proof_is_valid_only_for_its_direction_connection_and_message() {
        let token = JoinToken::from_bytes([1; 32]);
        let proof = token.prove(Direction::ToServer, &[2; 32], b"message");
        assert!(token.proves(Direction::ToServer, &[2; 32], b"message", &proof));
        assert!(!token.proves(Direction::ToClient, &[2; 32], b"message", &proof));
        assert!(!token.proves(Direction::ToServer, &[3; 32], b"message", &proof));
        assert!(!token.proves(Direction::ToServer, &[2; 32], b"massage", &proof));
        assert!(!token.proves(Direction::ToServer, &[2; 32], b"message", &proof[..16]));
        assert!(!JoinToken::from_bytes([9; 32]).proves(
            Direction::ToServer,
            &[2; 32],
            b"message",
            &proof
        ));
    }

    #[test]
    fn a_token_does_not_show_in_debug_output() {
        assert_eq!(format!("{:?}", JoinToken::from_bytes([0xab; 32])), "JoinToken(…)");
    }
}
