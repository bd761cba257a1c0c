//! The canonical request: the string that client and server derive from a request to calculate its
//! signature (<https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html>).
//!
//! Verification hashes the text piece by piece. Only errors and clients need it as a whole.

use std::borrow::Cow;

use super::signature::Scope;
use super::{ALGORITHM, AuthSource, PayloadMode, SignedRequest};
use crate::dates::iso_basic;
use crate::encoding::{Slash, is_encoded_path, percent_decode, percent_encode};
use crate::request::RequestHead;
use hmac::{Hmac, Mac};
use sha2::{Digest, Sha256};

/// How to treat non-ASCII bytes in headers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum HeaderText {
    /// Passed through unchanged.
    Raw,
    /// Converted from Latin-1 to UTF-8. Some clients handle header values as Unicode strings and
    /// sign this form.
    Latin1,
}

/// Destination of signed text: a buffer or a hash.
pub(super) trait Sink {
    fn put(&mut self, bytes: &[u8]);
}

impl Sink for Vec<u8> {
    fn put(&mut self, bytes: &[u8]) {
        self.extend_from_slice(bytes);
    }
}

impl Sink for Sha256 {
    fn put(&mut self, bytes: &[u8]) {
        Digest::update(self, bytes);
    }
}

impl Sink for Hmac<Sha256> {
    fn put(&mut self, bytes: &[u8]) {
        Mac::update(self, bytes);
    }
}

/// Returns the canonical request exactly as the Signature Version 4 specification defines it.
pub fn canonical_request(head: &RequestHead, signed: &SignedRequest) -> String {
    let mut text = Vec::new();
    write_request(&mut text, head, signed, &canonical_path(head), HeaderText::Raw);
    String::from_utf8_lossy(&text).into_owned()
}

/// Returns the hashes of all canonical requests that a legitimate client may have signed, without
/// duplicates. The usual form comes first.
pub(super) fn canonical_hashes<'r>(
    head: &'r RequestHead,
    signed: &'r SignedRequest,
    canonical_path: &'r str,
) -> impl Iterator<Item = [u8; 32]> {
    // Some clients encode fewer characters than the rules require, and sign the path as they send
    // it.
    let raw_path = Some(head.target.raw_path()).filter(|raw| *raw != canonical_path);
    let is_distinct = |text: &HeaderText| {
        *text == HeaderText::Raw || head.headers.values().any(|value| !value.as_bytes().is_ascii())
    };
    std::iter::once(canonical_path).chain(raw_path).flat_map(move |path| {
        let texts = [HeaderText::Raw, HeaderText::Latin1].into_iter().filter(is_distinct);
        texts.map(move |text| {
            let mut hash = Sha256::new();
            write_request(&mut hash, head, signed, path, text);
            hash.finalize().into()
        })
    })
}

/// Returns the string to sign: algorithm, time, scope and the hash of the canonical request.
pub fn string_to_sign(signed: &SignedRequest, canonical: impl AsRef<[u8]>) -> String {
    let mut text = Vec::new();
    write_string_to_sign(&mut text, signed, &Sha256::digest(canonical).into());
    String::from_utf8_lossy(&text).into_owned()
}

pub(super) fn write_string_to_sign(
    out: &mut impl Sink,
    signed: &SignedRequest,
    canonical_hash: &[u8; 32],
) {
    let Scope { date, region, service } = &signed.scope;
    let time = iso_basic(signed.signed_at);
    for part in [ALGORITHM, "\n", time.as_str(), "\n", date, "/", region, "/", service] {
        out.put(part.as_bytes());
    }
    out.put(b"/aws4_request\n");
    write_hex(out, canonical_hash);
}

fn write_hex(out: &mut impl Sink, hash: &[u8; 32]) {
    let mut digits = [0; 64];
    hex::encode_to_slice(hash, &mut digits).expect("there are two digits for each byte");
    out.put(&digits);
}

fn write_request(
    out: &mut impl Sink,
    head: &RequestHead,
    signed: &SignedRequest,
    path: &str,
    text: HeaderText,
) {
    for line in [head.method.as_str(), path, &canonical_query(head)] {
        out.put(line.as_bytes());
        out.put(b"\n");
    }
    // A request with a repeated name is refused, but the error shows its canonical request. Write
    // each header only once, so that an unauthenticated client cannot inflate this text.
    let mut previous = None;
    for name in signed.signed_names().filter(|name| previous.replace(*name) != Some(*name)) {
        write_header(out, name, signed.values(head, name), text);
    }
    out.put(b"\n");
    out.put(signed.signed_headers.as_bytes());
    out.put(b"\n");
    write_payload(out, signed.payload);
}

pub(super) fn canonical_path(head: &RequestHead) -> Cow<'_, str> {
    let raw = head.target.raw_path();
    if is_encoded_path(raw) {
        return raw.into();
    }
    // Decoding cannot fail, because the path was already decoded when the head was parsed.
    percent_decode(raw)
        .map_or(raw.into(), |path| percent_encode(path.as_bytes(), Slash::Kept).into())
}

fn canonical_query(head: &RequestHead) -> String {
    let mut pairs: Vec<(String, String)> = head
        .query()
        .pairs()
        .iter()
        .filter(|(name, _)| name != "X-Amz-Signature")
        .map(|(name, value)| {
            (
                percent_encode(name.as_bytes(), Slash::Encoded),
                percent_encode(value.as_bytes(), Slash::Encoded),
            )
        })
        .collect();
    pairs.sort_unstable();
    let mut out = String::new();
    for (name, value) in pairs {
        if !out.is_empty() {
            out.push('&');
        }
        out.push_str(&name);
        out.push('=');
        out.push_str(&value);
    }
    out
}

impl SignedRequest {
    /// Returns the names of the signed headers, sorted.
    pub(super) fn signed_names(&self) -> impl Iterator<Item = &str> {
        self.signed_headers.split(';')
    }

    /// Returns the values of a signed header, one for each occurrence. For a presigned URL, the
    /// value may be in the query.
    pub(super) fn values<'h>(
        &self,
        head: &'h RequestHead,
        name: &str,
    ) -> impl Iterator<Item = &'h [u8]> + use<'h> {
        let mut sent = head.headers.get_all(name).iter().map(|value| value.as_bytes());
        let first = sent.next().or_else(|| match self.source {
            AuthSource::Query { .. } => head.header_in_query(name).map(str::as_bytes),
            AuthSource::Header => None,
        });
        first.into_iter().chain(sent)
    }
}

/// Appends the line `name:value`. Values are trimmed, runs of spaces are collapsed to one, and
/// multiple values are separated by commas.
fn write_header<'v>(
    out: &mut impl Sink,
    name: &str,
    values: impl Iterator<Item = &'v [u8]>,
    text: HeaderText,
) {
    out.put(name.as_bytes());
    out.put(b":");
    for (index, value) in values.enumerate() {
        if index > 0 {
            out.put(b",");
        }
        let bytes: Cow<'_, [u8]> = match text {
            HeaderText::Raw => Cow::Borrowed(value),
            HeaderText::Latin1 => {
                let text: String = value.iter().map(|byte| char::from(*byte)).collect();
                Cow::Owned(text.into_bytes())
            }
        };
        let words =
            bytes.split(|byte| matches!(byte, b' ' | b'\t')).filter(|word| !word.is_empty());
        for (index, word) in words.enumerate() {
            if index > 0 {
                out.put(b" ");
            }
            out.put(word);
        }
    }
    out.put(b"\n");
}

fn write_payload(out: &mut impl Sink, payload: PayloadMode) {
    let text: &[u8] = match payload {
        PayloadMode::Hash(hash) => return write_hex(out, &hash),
        PayloadMode::Unsigned => b"UNSIGNED-PAYLOAD",
        PayloadMode::StreamingSigned { trailer: false } => b"STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
        PayloadMode::StreamingSigned { trailer: true } => {
            b"STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"
        }
        PayloadMode::StreamingUnsigned => b"STREAMING-UNSIGNED-PAYLOAD-TRAILER",
    };
    out.put(text);
}
