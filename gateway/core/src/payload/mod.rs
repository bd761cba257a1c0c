//! Request bodies: their framing, signatures and checksums.
//!
//! [`PayloadPlan`] describes the expected body, based on the request's head. [`BodyDecoder`]
//! receives the data as it arrives and returns the object's data, without copying it. It calculates
//! only the hashes that the request needs. Data must not become visible to other clients before
//! [`BodyDecoder::finish`] confirms that the body was complete and correct. A caller that has taken
//! over the MD5 must also pass it to [`Md5Check::verify`].

mod chunked;
mod decoder;
mod hashers;
mod plan;

pub use chunked::ChunkDecoder;
pub use decoder::{BodyDecoder, BodySummary, Md5Check};
pub use hashers::Md5Hasher;
pub use plan::{
    ChecksumSource, EtagDigest, ExpectedChecksum, PayloadPlan, parse_checksum_algorithm,
    parse_checksum_type, refuse_unknown_checksums,
};

pub use crate::checksum::{ChecksumHasher, checksum_header};

#[cfg(test)]
mod tests;
