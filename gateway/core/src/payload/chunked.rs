//! The aws-chunked encoding: chunks of the form `size[;chunk-signature=…] CRLF data CRLF`, an empty
//! chunk, trailers, and an empty line
//! (<https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-streaming.html>).
//!
//! The decoder returns a chunk's data before it can check the chunk's signature. Do not trust the
//! body until [`ChunkDecoder::finish`] has succeeded. The decoder keeps at most one line of framing
//! in memory, and no data.
//!
//! A trailer may end with LF CRLF instead of CRLF, as in Amazon's documentation
//! (<https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-streaming-trailers.html>). minio-go
//! sends this form.

use aws_lc_rs::digest::{Context, SHA256};
use bytes::Bytes;
use types::{Checksum, ChecksumAlgorithm};

use super::checksum_header;
use super::plan::parse_checksum_value;
use crate::auth::{Signature, Verified};
use crate::dates::format_iso_basic;
use crate::error::{S3Error, S3ErrorCode};

/// Maximum length of a chunk header line. A line with 16 digits and a signature takes 99 bytes.
const MAX_CHUNK_LINE: usize = 1024;
const MAX_TRAILER_LINE: usize = 1024;
const MAX_TRAILERS: usize = 16 * 1024;
/// Minimum size of all chunks except the last one, as in S3. The overhead of tiny chunks would
/// exceed their data.
const MIN_CHUNK: u64 = 8192;

/// Decodes a body in the aws-chunked encoding.
pub struct ChunkDecoder {
    state: State,
    line: Vec<u8>,
    /// Decoded body length declared in the request headers.
    length: u64,
    /// Running total of the sizes declared in chunk headers.
    announced: u64,
    /// Size of the previous chunk if it was below [`MIN_CHUNK`], which is legal only for the last
    /// chunk.
    small: Option<u64>,
    chain: Option<Chain>,
    trailers: Trailers,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    ChunkLine,
    Data {
        remaining: u64,
    },
    /// Expects the CRLF after a chunk's data.
    DataEnd,
    Trailers,
    /// The decoder has read a trailer and its LF. Some clients end trailers with LF CRLF, so a CRLF
    /// here is part of the line ending rather than the final empty line.
    TrailerLf,
    /// The decoder has read LF CRLF. More trailers or the final empty line may follow, but some
    /// clients end the body here.
    TrailerLfCrlf,
    Done,
}

struct Trailers {
    /// Checksum algorithm declared in `x-amz-trailer`.
    algorithm: Option<ChecksumAlgorithm>,
    checksum: Option<Checksum>,
    signature: Option<Signature>,
    is_signed: bool,
    size: usize,
    /// The trailer as `name:value\n`, which the signature covers.
    canonical: String,
}

impl ChunkDecoder {
    pub fn unsigned(length: u64, trailer: Option<ChecksumAlgorithm>) -> Self {
        Self::new(length, None, false, trailer)
    }

    pub fn signed(
        length: u64,
        verified: &Verified,
        signed_trailer: bool,
        trailer: Option<ChecksumAlgorithm>,
    ) -> Self {
        Self::new(length, Some(Chain::new(verified)), signed_trailer, trailer)
    }

    fn new(
        length: u64,
        chain: Option<Chain>,
        is_signed: bool,
        algorithm: Option<ChecksumAlgorithm>,
    ) -> Self {
        let trailers = Trailers {
            algorithm,
            checksum: None,
            signature: None,
            is_signed,
            size: 0,
            canonical: String::new(),
        };
        Self {
            state: State::ChunkLine,
            line: Vec::new(),
            length,
            announced: 0,
            small: None,
            chain,
            trailers,
        }
    }

    /// Removes the next piece of data from `input` and returns it. Returns `None` once `input` is
    /// empty.
    pub fn next(&mut self, input: &mut Bytes) -> Result<Option<Bytes>, S3Error> {
        while !input.is_empty() {
            match self.state {
                State::ChunkLine => {
                    if let Some(line) =
                        self.take_line(input, MAX_CHUNK_LINE, S3ErrorCode::InvalidChunkSizeError)?
                    {
                        let line =
                            line.strip_suffix(b"\r\n").ok_or(S3ErrorCode::InvalidChunkSizeError)?;
                        self.begin_chunk(line)?;
                    }
                }
                State::Data { remaining } => {
                    let take = usize::try_from(remaining).unwrap_or(usize::MAX).min(input.len());
                    let data = input.split_to(take);
                    let remaining = remaining - data.len() as u64;
                    if let Some(chain) = &mut self.chain {
                        chain.update(&data);
                    }
                    self.state = State::Data { remaining };
                    if remaining == 0 {
                        self.end_chunk()?;
                        self.state = State::DataEnd;
                    }
                    return Ok(Some(data));
                }
                State::DataEnd => {
                    if let Some(line) = self.take_line(input, 2, S3ErrorCode::IncompleteBody)? {
                        if line != b"\r\n" {
                            return Err(S3ErrorCode::IncompleteBody.into());
                        }
                        self.state = State::ChunkLine;
                    }
                }
                State::Trailers | State::TrailerLf | State::TrailerLfCrlf => {
                    if let Some(line) =
                        self.take_line(input, MAX_TRAILER_LINE, S3ErrorCode::MalformedTrailerError)?
                    {
                        self.trailer_line(&line)?;
                    }
                }
                State::Done => return Err(incomplete("Unexpected data after the last chunk.")),
            }
        }
        Ok(None)
    }

    /// Checks that the body was complete, and returns the checksum in its trailer, if there is one.
    pub fn finish(mut self) -> Result<Option<Checksum>, S3Error> {
        if self.state == State::TrailerLfCrlf && self.line.is_empty() {
            self.close_trailers()?;
        }
        if self.state == State::Done {
            Ok(self.trailers.checksum)
        } else {
            Err(incomplete("The body ends within a chunk."))
        }
    }

    /// Returns a line including its LF, or `None` until it is complete.
    fn take_line(
        &mut self,
        input: &mut Bytes,
        max: usize,
        too_long: S3ErrorCode,
    ) -> Result<Option<Vec<u8>>, S3Error> {
        let end = input.iter().position(|byte| *byte == b'\n').map(|at| at + 1);
        let part = input.split_to(end.unwrap_or(input.len()));
        if self.line.len() + part.len() > max {
            return Err(too_long.into());
        }
        self.line.extend_from_slice(&part);
        if end.is_none() {
            return Ok(None);
        }
        Ok(Some(std::mem::take(&mut self.line)))
    }

    fn begin_chunk(&mut self, line: &[u8]) -> Result<(), S3Error> {
        let bad_size = || S3Error::new(S3ErrorCode::InvalidChunkSizeError);
        let line = std::str::from_utf8(line).map_err(|_| bad_size())?;
        let (size, extension) = match line.split_once(';') {
            Some((size, extension)) => (size, Some(extension)),
            None => (line, None),
        };
        let well_formed =
            (1..=16).contains(&size.len()) && size.bytes().all(|b| b.is_ascii_hexdigit());
        let size = Some(size)
            .filter(|_| well_formed)
            .and_then(|size| u64::from_str_radix(size, 16).ok())
            .ok_or_else(bad_size)?;
        match (&mut self.chain, extension) {
            (Some(chain), Some(extension)) => chain.begin(extension)?,
            (Some(_), None) => return Err(S3ErrorCode::SignatureDoesNotMatch.into()),
            (None, Some(_)) => return Err(bad_size()),
            (None, None) => {}
        }
        let announced =
            self.announced.checked_add(size).filter(|announced| *announced <= self.length);
        self.announced = announced.ok_or_else(|| {
            incomplete("The chunks contain more data than x-amz-decoded-content-length declares.")
        })?;
        if size == 0 {
            if self.announced != self.length {
                return Err(incomplete(
                    "The chunks contain less data than x-amz-decoded-content-length declares.",
                ));
            }
            self.end_chunk()?;
            self.state = State::Trailers;
            return Ok(());
        }
        // Only the last chunk may be small. The previous chunk was small, and another one follows
        // it.
        if let Some(small) = self.small {
            return Err(bad_size().field("BadChunkSize", small.to_string()));
        }
        self.small = Some(size).filter(|size| *size < MIN_CHUNK);
        self.state = State::Data { remaining: size };
        Ok(())
    }

    fn end_chunk(&mut self) -> Result<(), S3Error> {
        self.chain.as_mut().map_or(Ok(()), Chain::end)
    }

    fn trailer_line(&mut self, line: &[u8]) -> Result<(), S3Error> {
        match (line, self.state) {
            (b"\r\n", State::TrailerLf) => {
                self.state = State::TrailerLfCrlf;
                return Ok(());
            }
            (b"\r\n", _) => return self.close_trailers(),
            _ => {}
        }
        let (text, state) = match line.strip_suffix(b"\r\n") {
            Some(text) => (text, State::Trailers),
            None => (line.strip_suffix(b"\n").unwrap_or(line), State::TrailerLf),
        };
        self.state = state;
        self.trailers.add(text)
    }

    fn close_trailers(&mut self) -> Result<(), S3Error> {
        self.trailers.close(self.chain.as_ref())?;
        self.state = State::Done;
        Ok(())
    }
}

impl Trailers {
    fn add(&mut self, line: &[u8]) -> Result<(), S3Error> {
        let malformed = || S3Error::new(S3ErrorCode::MalformedTrailerError);
        self.size += line.len();
        if self.size > MAX_TRAILERS {
            return Err(malformed());
        }
        let line = std::str::from_utf8(line).map_err(|_| malformed())?;
        let (name, value) = line.split_once(':').ok_or_else(malformed)?;
        let (name, value) = (name.to_ascii_lowercase(), value.trim());
        if name == "x-amz-trailer-signature" {
            if !self.is_signed || self.signature.is_some() {
                return Err(malformed());
            }
            let signature = Signature::parse(value)
                .ok_or_else(|| S3Error::new(S3ErrorCode::SignatureDoesNotMatch))?;
            self.signature = Some(signature);
            return Ok(());
        }
        // Accept only the declared checksum, and only once. Trailers are never merged into the
        // request headers.
        let algorithm = self
            .algorithm
            .filter(|algorithm| checksum_header(*algorithm) == name)
            .ok_or_else(malformed)?;
        if self.checksum.is_some() || self.signature.is_some() {
            return Err(malformed());
        }
        self.checksum = Some(parse_checksum_value(algorithm, value)?);
        self.canonical = format!("{name}:{value}\n");
        Ok(())
    }

    fn close(&self, chain: Option<&Chain>) -> Result<(), S3Error> {
        if self.algorithm.is_some() && self.checksum.is_none() {
            return Err(S3ErrorCode::MalformedTrailerError.into());
        }
        if !self.is_signed {
            return Ok(());
        }
        let signature =
            self.signature.ok_or_else(|| S3Error::new(S3ErrorCode::MalformedTrailerError))?;
        let chain = chain.ok_or_else(|| S3Error::new(S3ErrorCode::SignatureDoesNotMatch))?;
        if chain.trailer_signature(&self.canonical) == signature {
            Ok(())
        } else {
            Err(S3ErrorCode::SignatureDoesNotMatch.into())
        }
    }
}

/// The chain of chunk signatures. Each one covers the chunk's data and the previous signature. The
/// chain starts with the signature of the request.
struct Chain {
    verified: Verified,
    previous: Signature,
    claimed: Option<Signature>,
    hash: Context,
}

impl Chain {
    fn new(verified: &Verified) -> Self {
        Self {
            verified: verified.clone(),
            previous: verified.seed,
            claimed: None,
            hash: Context::new(&SHA256),
        }
    }

    fn begin(&mut self, extension: &str) -> Result<(), S3Error> {
        let claimed = extension.strip_prefix("chunk-signature=").and_then(Signature::parse);
        self.claimed =
            Some(claimed.ok_or_else(|| S3Error::new(S3ErrorCode::SignatureDoesNotMatch))?);
        Ok(())
    }

    fn update(&mut self, data: &[u8]) {
        self.hash.update(data);
    }

    fn end(&mut self) -> Result<(), S3Error> {
        let hash = std::mem::replace(&mut self.hash, Context::new(&SHA256)).finish();
        let expected =
            self.sign("AWS4-HMAC-SHA256-PAYLOAD", &format!("{EMPTY_HASH}\n{}", hex::encode(hash)));
        if self.claimed.take() != Some(expected) {
            return Err(S3ErrorCode::SignatureDoesNotMatch.into());
        }
        self.previous = expected;
        Ok(())
    }

    fn trailer_signature(&self, canonical: &str) -> Signature {
        let hash = aws_lc_rs::digest::digest(&SHA256, canonical.as_bytes());
        self.sign("AWS4-HMAC-SHA256-TRAILER", &hex::encode(hash))
    }

    fn sign(&self, what: &str, hashes: &str) -> Signature {
        let Verified { key, scope, signed_at, .. } = &self.verified;
        key.sign(&format!(
            "{what}\n{}\n{scope}\n{}\n{hashes}",
            format_iso_basic(*signed_at),
            self.previous.to_hex()
        ))
    }
}

/// SHA-256 of the empty string, which is part of every chunk's string to sign.
const EMPTY_HASH: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

fn incomplete(why: &'static str) -> S3Error {
    S3Error::with_message(S3ErrorCode::IncompleteBody, why)
}

impl std::fmt::Debug for ChunkDecoder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "ChunkDecoder({:?}, {} of {} declared)", self.state, self.announced, self.length)
    }
}
