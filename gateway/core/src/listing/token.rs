//! Continuation tokens: opaque cursors that point to the next page.

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::PageStart;
use crate::error::S3Error;

/// Encodes and decodes continuation tokens.
///
/// A token is base64-encoded. It contains a format byte, a byte for the kind of position, the name
/// at that position, and a checksum: eight bytes of the SHA-256 of these fields and the bucket. A
/// token that is corrupt, made up or from another bucket is therefore rejected instead of starting
/// the page at the wrong position. A token contains no secret and grants no access.
#[derive(Debug)]
pub struct ContinuationToken;

const FORMAT: u8 = 1;
const AFTER: u8 = b'>';
const AT: u8 = b'=';
const CHECK: usize = 8;
/// Maximum token length. The longest object key, 1,024 bytes, encodes to a 1,379-character token.
const MAX_TOKEN: usize = 1500;

impl ContinuationToken {
    /// Returns a token, or `None` for the first page, which does not need one.
    pub fn encode(start: &PageStart, bucket: &str) -> Option<String> {
        let (kind, name) = match start {
            PageStart::Beginning => return None,
            PageStart::After(name) => (AFTER, name),
            PageStart::At(name) => (AT, name),
        };
        let mut bytes = vec![FORMAT, kind];
        bytes.extend_from_slice(name.as_bytes());
        let check = check(&bytes, bucket);
        bytes.extend_from_slice(&check);
        Some(URL_SAFE_NO_PAD.encode(bytes))
    }

    pub fn decode(token: &str, bucket: &str) -> Result<PageStart, S3Error> {
        Self::read(token, bucket).ok_or_else(|| incorrect(token))
    }

    fn read(token: &str, bucket: &str) -> Option<PageStart> {
        if token.len() > MAX_TOKEN {
            return None;
        }
        let bytes = URL_SAFE_NO_PAD.decode(token).ok()?;
        let (content, sum) = bytes.split_last_chunk::<CHECK>()?;
        if *sum != check(content, bucket) {
            return None;
        }
        let (&[format, kind], name) = content.split_first_chunk::<2>()?;
        let name = String::from_utf8(name.to_vec()).ok()?;
        match (format, kind) {
            (FORMAT, AFTER) => Some(PageStart::After(name)),
            (FORMAT, AT) => Some(PageStart::At(name)),
            _ => None,
        }
    }
}

pub(super) fn incorrect(token: &str) -> S3Error {
    let shown: String = token.chars().take(64).collect();
    S3Error::invalid_argument(
        "The continuation token provided is incorrect",
        "continuation-token",
        shown,
    )
}

fn check(content: &[u8], bucket: &str) -> [u8; CHECK] {
    // NUL is a safe separator, because bucket names cannot contain it.
    let sum = digest(&SHA256, &[bucket.as_bytes(), &[0], content].concat());
    let mut check = [0; CHECK];
    check.iter_mut().zip(sum.as_ref()).for_each(|(to, from)| *to = *from);
    check
}
