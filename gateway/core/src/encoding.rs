//! Text encodings used in S3 requests: percent-encoding, base64 and Latin-1.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::error::{S3Error, S3ErrorCode};

/// Whether `/` is percent-encoded. A query string needs the encoded form. A path and the names in a
/// listing do not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Slash {
    Kept,
    Encoded,
}

/// Returns whether a URI may contain this byte anywhere without encoding (RFC 3986, section 2.3).
pub(crate) fn is_unreserved(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_' | b'~')
}

/// Returns whether [`percent_encode`] with [`Slash::Kept`] would leave this text unchanged.
pub(crate) fn is_encoded_path(text: &str) -> bool {
    text.bytes().all(|byte| is_unreserved(byte) || byte == b'/')
}

/// Percent-encodes everything except `A-Z a-z 0-9 - . _ ~`, with upper-case hexadecimal digits, as
/// Signature Version 4 requires
/// (<https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html>).
///
/// ```
/// use gateway_core::encoding::{Slash, percent_encode};
///
/// assert_eq!(percent_encode(b"a/b c", Slash::Kept), "a/b%20c");
/// assert_eq!(percent_encode(b"a/b c", Slash::Encoded), "a%2Fb%20c");
/// ```
pub fn percent_encode(bytes: &[u8], slash: Slash) -> String {
    let mut out = String::with_capacity(bytes.len() + bytes.len() / 4);
    for &byte in bytes {
        if is_unreserved(byte) || (byte == b'/' && slash == Slash::Kept) {
            out.push(char::from(byte));
        } else {
            const DIGITS: &[u8; 16] = b"0123456789ABCDEF";
            out.push('%');
            out.push(char::from(DIGITS[usize::from(byte >> 4)]));
            out.push(char::from(DIGITS[usize::from(byte & 15)]));
        }
    }
    out
}

/// Percent-decodes a path, query string or copy source exactly once.
///
/// S3 decodes `+` as a space everywhere, so clients write a plus sign as `%2B`. Incomplete escapes,
/// NUL and bytes that are not UTF-8 are rejected.
///
/// ```
/// use gateway_core::encoding::percent_decode;
///
/// assert_eq!(percent_decode("a+b%2Bc%2520").expect("valid"), "a b+c%20");
/// assert!(percent_decode("100%").is_err());
/// ```
pub fn percent_decode(text: &str) -> Result<String, S3Error> {
    let invalid = || S3Error::new(S3ErrorCode::InvalidURI);
    let mut out = Vec::with_capacity(text.len());
    let mut bytes = text.bytes();
    while let Some(byte) = bytes.next() {
        out.push(match byte {
            b'%' => {
                let high = bytes.next().and_then(hex_digit).ok_or_else(invalid)?;
                let low = bytes.next().and_then(hex_digit).ok_or_else(invalid)?;
                high << 4 | low
            }
            b'+' => b' ',
            other => other,
        });
    }
    if out.contains(&0) {
        return Err(invalid());
    }
    String::from_utf8(out).map_err(|_| invalid())
}

/// Like [`percent_decode`], but borrows text that contains nothing to decode.
pub(crate) fn percent_decode_borrowed(text: &str) -> Result<Cow<'_, str>, S3Error> {
    if text.bytes().any(|byte| matches!(byte, b'%' | b'+' | 0)) {
        percent_decode(text).map(Cow::Owned)
    } else {
        Ok(Cow::Borrowed(text))
    }
}

fn hex_digit(byte: u8) -> Option<u8> {
    char::from(byte).to_digit(16).and_then(|digit| u8::try_from(digit).ok())
}

pub fn base64_encode(bytes: &[u8]) -> String {
    STANDARD.encode(bytes)
}

pub fn base64_decode(text: &str) -> Option<Vec<u8>> {
    STANDARD.decode(text).ok()
}

/// Converts the bytes of a header to text, with one character per byte. [`to_latin1`] converts the
/// text back to these bytes.
pub fn from_latin1(bytes: &[u8]) -> Cow<'_, str> {
    match std::str::from_utf8(bytes) {
        Ok(text) if text.is_ascii() => Cow::Borrowed(text),
        _ => Cow::Owned(bytes.iter().map(|byte| char::from(*byte)).collect()),
    }
}

/// Converts text from [`from_latin1`] back to its bytes. Characters outside Latin-1 become UTF-8.
pub fn to_latin1(text: &str) -> Vec<u8> {
    let mut out = Vec::with_capacity(text.len());
    for character in text.chars() {
        match u8::try_from(u32::from(character)) {
            Ok(byte) => out.push(byte),
            Err(_) => out.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn borrowing_does_not_change_the_result_of_decoding() {
        for text in ["", "a/b", "ü", "a+b", "a%20b", "100%", "a\0b"] {
            let borrowed = percent_decode_borrowed(text).map(Cow::into_owned);
            assert_eq!(borrowed.ok(), percent_decode(text).ok(), "{text:?}");
        }
    }

    #[test]
    fn a_plus_decodes_to_a_space_and_its_escape_to_a_plus() {
        assert_eq!(percent_decode("a+b%2Bc%20d").expect("valid"), "a b+c d");
    }

    #[test]
    fn text_is_decoded_once_and_invalid_escapes_are_rejected() {
        assert_eq!(percent_decode("%252e%252e").expect("valid"), "%2e%2e");
        for bad in ["%", "%2", "%zz", "%c3%28", "%ff", "a%00b", "%+1", "% 1"] {
            assert_eq!(
                percent_decode(bad).map_err(|e| e.code()),
                Err(S3ErrorCode::InvalidURI),
                "{bad}"
            );
        }
    }

    proptest! {
        #[test]
        fn decoding_undoes_encoding(text in "[^\0]{0,40}") {
            for slash in [Slash::Kept, Slash::Encoded] {
                let encoded = percent_encode(text.as_bytes(), slash);
                prop_assert!(encoded.is_ascii());
                prop_assert_eq!(&percent_decode(&encoded).expect("valid"), &text);
            }
        }

        #[test]
        fn latin1_preserves_every_byte(bytes in proptest::collection::vec(any::<u8>(), 0..40)) {
            prop_assert_eq!(to_latin1(&from_latin1(&bytes)), bytes);
        }
    }
}
