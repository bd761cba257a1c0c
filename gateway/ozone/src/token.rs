//! Hadoop tokens and their file and wire formats.
//!
//! ```text
//! token  identifier · password · kind · service, each with its length in front
//! file   "HDTS" · 0 · number of tokens · (alias · token) … · number of secret keys
//! ```

use std::fmt;

use base64::Engine;
use base64::engine::DecodePaddingMode;
use base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig};

/// Token kind for OM logins.
pub const OM_KIND: &str = "OzoneToken";
/// Token kind for block tokens.
pub const BLOCK_KIND: &str = "HDDS_BLOCK_TOKEN";

/// Clients do not write padding, but they accept it.
const URL_TEXT: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::URL_SAFE,
    GeneralPurposeConfig::new()
        .with_encode_padding(false)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

const MAGIC: &[u8] = b"HDTS\0";

#[derive(Clone, PartialEq, Eq)]
pub struct Token {
    pub identifier: Vec<u8>,
    pub password: Vec<u8>,
    pub kind: String,
    /// Servers for which the token is valid, as `address:port`, separated by commas.
    pub service: String,
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Token({}, for {})", self.kind, self.service)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidToken {
    #[error("the token is not valid base64")]
    Text,
    #[error("the token is truncated or has trailing bytes")]
    Length,
    #[error("this is not a Hadoop token file")]
    File,
}

impl Token {
    /// Encodes the token in the text format that clients use for block tokens.
    pub fn to_url_text(&self) -> String {
        URL_TEXT.encode(self.to_bytes())
    }

    pub fn from_url_text(text: &str) -> Result<Self, InvalidToken> {
        let bytes = URL_TEXT.decode(text).map_err(|_| InvalidToken::Text)?;
        let mut rest = bytes.as_slice();
        let token = Self::read(&mut rest)?;
        if rest.is_empty() { Ok(token) } else { Err(InvalidToken::Length) }
    }

    /// Returns the content of a token file. Hadoop's clients read the file named by the environment
    /// variable `HADOOP_TOKEN_FILE_LOCATION`.
    pub fn to_file(&self) -> Vec<u8> {
        let mut file = MAGIC.to_vec();
        push_number(&mut file, 1);
        push(&mut file, self.service.as_bytes());
        file.extend(self.to_bytes());
        push_number(&mut file, 0);
        file
    }

    /// Parses the tokens in a token file.
    pub fn read_file(file: &[u8]) -> Result<Vec<Self>, InvalidToken> {
        let mut rest = file.strip_prefix(MAGIC).ok_or(InvalidToken::File)?;
        let count = take_number(&mut rest)?;
        let mut tokens = Vec::new();
        for _ in 0..count {
            take(&mut rest)?;
            tokens.push(Self::read(&mut rest)?);
        }
        Ok(tokens)
    }

    fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        push(&mut bytes, &self.identifier);
        push(&mut bytes, &self.password);
        push(&mut bytes, self.kind.as_bytes());
        push(&mut bytes, self.service.as_bytes());
        bytes
    }

    fn read(rest: &mut &[u8]) -> Result<Self, InvalidToken> {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Ok(Self {
            identifier: take(rest)?.to_vec(),
            password: take(rest)?.to_vec(),
            kind: text(take(rest)?),
            service: text(take(rest)?),
        })
    }
}

fn push(bytes: &mut Vec<u8>, field: &[u8]) {
    push_number(bytes, field.len());
    bytes.extend(field);
}

/// Appends a length in Hadoop's variable-length encoding. A length up to 127 takes a single byte. A
/// longer one takes `n` bytes in big-endian order, preceded by a byte with the value −112 − `n`.
fn push_number(bytes: &mut Vec<u8>, number: usize) {
    if let Ok(small @ ..=127) = u8::try_from(number) {
        bytes.push(small);
        return;
    }
    let all = (number as u64).to_be_bytes();
    let used = &all[all.iter().take_while(|byte| **byte == 0).count()..];
    let marker = -112 - i8::try_from(used.len()).unwrap_or(8);
    bytes.push(marker.cast_unsigned());
    bytes.extend(used);
}

fn take<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], InvalidToken> {
    let length = take_number(rest)?;
    let (field, after) = rest.split_at_checked(length).ok_or(InvalidToken::Length)?;
    *rest = after;
    Ok(field)
}

fn take_number(rest: &mut &[u8]) -> Result<usize, InvalidToken> {
    let (first, after) = rest.split_first().ok_or(InvalidToken::Length)?;
    let first = first.cast_signed();
    *rest = after;
    if first >= 0 {
        return usize::try_from(first).map_err(|_| InvalidToken::Length);
    }
    // −113 to −120: 1 to 8 bytes follow. Other markers stand for negative numbers.
    let count = usize::try_from(-112 - i32::from(first)).map_err(|_| InvalidToken::Length)?;
    if !(1..=8).contains(&count) {
        return Err(InvalidToken::Length);
    }
    let (digits, after) = rest.split_at_checked(count).ok_or(InvalidToken::Length)?;
    *rest = after;
    let number = digits.iter().fold(0u64, |number, byte| (number << 8) | u64::from(*byte));
    usize::try_from(number).map_err(|_| InvalidToken::Length)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token(length: usize) -> Token {
        Token {
            identifier: vec![7; length],
            password: b"secret".to_vec(),
            kind: OM_KIND.into(),
            service: "127.0.0.1:9862".into(),
        }
    }

    #[test]
    fn tokens_survive_both_forms() {
        for length in [0, 1, 127, 128, 255, 256, 70_000] {
            let token = token(length);
            assert_eq!(Token::from_url_text(&token.to_url_text()), Ok(token.clone()));
            assert_eq!(Token::read_file(&token.to_file()), Ok(vec![token]));
        }
    }

    #[test]
    fn lengths_are_those_of_hadoop() {
        let encoded = |number| {
            let mut bytes = Vec::new();
            push_number(&mut bytes, number);
            bytes
        };
        // Expected values match `WritableUtils.writeVLong`.
        assert_eq!(encoded(127), [127]);
        assert_eq!(encoded(128), [0x8f, 0x80]);
        assert_eq!(encoded(256), [0x8e, 1, 0]);
    }

    #[test]
    fn a_cut_off_token_is_invalid() {
        let file = token(200).to_file();
        for length in 0..file.len() - 1 {
            assert!(Token::read_file(&file[..length]).is_err(), "{length} bytes");
        }
        assert_eq!(Token::from_url_text("%"), Err(InvalidToken::Text));
    }

    proptest::proptest! {
        #[test]
        fn random_bytes_never_panic(bytes: Vec<u8>) {
            let _ = Token::read_file(&[MAGIC, &bytes].concat());
        }
    }
}
