//! Numeric identifiers. Each kind has its own type, so the compiler rejects a container ID where a
//! block ID is expected.

use std::fmt;

use minicbor::{Decode, Encode};

macro_rules! ids {
    ($($(#[$doc:meta])* $name:ident($inner:ty) = $prefix:literal;)*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
        #[cbor(transparent)]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!($prefix, "{}"), self.0)
            }
        }
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result { fmt::Display::fmt(self, f) }
        }
    )*};
}

ids! {
    /// Identifies a bucket. IDs are never reused: a new bucket inherits nothing from a deleted one
    /// of the same name.
    BucketId(u64) = "bucket-";
    /// Identifies an uploaded object or part. Key and part rows refer to it by this ID.
    ObjectId(u64) = "object-";
    /// Identifies a container of blocks, the unit of replication, closing and repair.
    ContainerId(u64) = "container-";
    /// Identifies a pipeline: the datanodes that together accept writes to a container, and their
    /// Raft group.
    PipelineId(u64) = "pipeline-";
    /// Identifies a datanode. The SCM assigns the ID at registration and never reuses it.
    DatanodeId(u64) = "datanode-";
    /// Identifies one replica of a container. The ID changes whenever deleted blocks may have
    /// returned, for example in a new copy on the same datanode.
    ReplicaId(u64) = "replica-";
    /// Identifies a member of a Raft group. A member that has lost its log rejoins under a new ID.
    MemberId(u64) = "member-";
    /// Identifies one of the Raft groups in a process.
    GroupId(u64) = "group-";
    /// Position in a Raft log.
    LogIndex(u64) = "#";
}

impl BucketId {
    /// Bit that marks the ID of a file system bucket. The other bits are a log index, which never
    /// uses the highest bit.
    const FILE_SYSTEM: u64 = 1 << 63;

    /// Returns the ID of the file system bucket created by the given log entry.
    pub fn for_file_system(log: LogIndex) -> Self {
        Self(log.0 | Self::FILE_SYSTEM)
    }

    /// Returns whether the bucket's keys are paths in a directory tree.
    pub fn is_file_system(self) -> bool {
        self.0 & Self::FILE_SYSTEM != 0
    }
}

/// Identifies a request across retries, so that a retry receives the original reply.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct RequestId {
    #[n(0)]
    high: u64,
    #[n(1)]
    low: u64,
}

impl RequestId {
    pub fn from_u128(value: u128) -> Self {
        Self { high: (value >> 64) as u64, low: value as u64 }
    }

    /// Returns the ID of the originating client request. Internal calls inherit that ID and vary
    /// only its last 24 bits.
    pub fn of_client(self) -> Self {
        Self { low: self.low & !0xff_ffff, ..self }
    }

    pub fn to_u128(self) -> u128 {
        (u128::from(self.high) << 64) | u128::from(self.low)
    }
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Every response has this id, so avoid the slow padding of `{:032X}`.
        let digits: [u8; 32] = std::array::from_fn(|at| {
            b"0123456789ABCDEF"[(self.to_u128() >> (124 - 4 * at)) as usize & 15]
        });
        f.write_str(str::from_utf8(&digits).map_err(|_| fmt::Error)?)
    }
}

impl std::str::FromStr for RequestId {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        u128::from_str_radix(text, 16).map(Self::from_u128)
    }
}

impl fmt::Debug for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Identifies a cluster. The ID is generated when the cluster first starts; other clusters reject
/// its certificates and tokens.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct ClusterId {
    #[n(0)]
    high: u64,
    #[n(1)]
    low: u64,
}

impl ClusterId {
    pub fn from_u128(value: u128) -> Self {
        Self { high: (value >> 64) as u64, low: value as u64 }
    }

    pub fn to_u128(self) -> u128 {
        (u128::from(self.high) << 64) | u128::from(self.low)
    }

    /// Parses the 32 hexadecimal digits that `Display` writes.
    pub fn parse(text: &str) -> Option<Self> {
        UploadId::parse(text).map(|id| Self { high: id.high, low: id.low })
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}{:016x}", self.high, self.low)
    }
}

impl fmt::Debug for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Identifies a multipart upload. Opaque to clients, with 128 random bits so that it cannot be
/// guessed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct UploadId {
    #[n(0)]
    high: u64,
    #[n(1)]
    low: u64,
}

impl UploadId {
    pub fn from_u128(value: u128) -> Self {
        Self { high: (value >> 64) as u64, low: value as u64 }
    }

    pub fn to_u128(self) -> u128 {
        (u128::from(self.high) << 64) | u128::from(self.low)
    }

    /// Parses the 32 hexadecimal digits that clients send. Trioxide issues IDs only in this form.
    pub fn parse(text: &str) -> Option<Self> {
        let well_formed = text.len() == 32
            && text.bytes().all(|b| b.is_ascii_digit() || (b'a'..=b'f').contains(&b));
        if !well_formed {
            return None;
        }
        u128::from_str_radix(text, 16).ok().map(Self::from_u128)
    }
}

impl fmt::Display for UploadId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}{:016x}", self.high, self.low)
    }
}

impl fmt::Debug for UploadId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Identifies a version of a key. Zero is S3's `null` version. Other IDs grow with the log index,
/// so a newer version has a larger ID.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(transparent)]
pub struct VersionId(pub u64);

impl VersionId {
    pub const NULL: Self = Self(0);

    pub fn is_null(self) -> bool {
        self == Self::NULL
    }

    /// Parses `null` or the 16 hexadecimal digits that `Display` writes.
    pub fn parse(text: &str) -> Option<Self> {
        if text == "null" {
            return Some(Self::NULL);
        }
        let well_formed = text.len() == 16
            && text.bytes().all(|b| b.is_ascii_digit() || (b'a'..=b'f').contains(&b));
        if !well_formed {
            return None;
        }
        u64::from_str_radix(text, 16).ok().filter(|id| *id != 0).map(Self)
    }
}

impl fmt::Display for VersionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_null() { f.write_str("null") } else { write!(f, "{:016x}", self.0) }
    }
}

impl fmt::Debug for VersionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Number of a part within its upload, 1 to 10,000.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(transparent)]
pub struct PartNumber(u16);

impl PartNumber {
    pub const MAX: Self = Self(10_000);

    pub fn new(number: u64) -> Option<Self> {
        (1..=u64::from(Self::MAX.0)).contains(&number).then_some(Self(number as u16))
    }

    pub fn get(self) -> u16 {
        self.0
    }
}

impl fmt::Display for PartNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for PartNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "part-{}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upload_id_parses_only_in_the_form_in_which_it_was_issued() {
        let id = UploadId::from_u128(0x0123_4567_89ab_cdef_0011_2233_4455_6677);
        assert_eq!(UploadId::parse(&id.to_string()), Some(id));
        for bad in [
            "",
            "1",
            "../../x",
            "0123456789ABCDEF0011223344556677",
            "+123456789abcdef0011223344556677",
        ] {
            assert_eq!(UploadId::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn the_null_version_is_written_as_a_word_and_never_as_digits() {
        assert_eq!(VersionId::parse("null"), Some(VersionId::NULL));
        assert_eq!(VersionId::parse("0000000000000000"), None);
        assert_eq!(VersionId::parse(&VersionId(77).to_string()), Some(VersionId(77)));
    }

    #[test]
    fn part_numbers_end_at_ten_thousand() {
        assert_eq!(PartNumber::new(0), None);
        assert_eq!(PartNumber::new(10_000).map(PartNumber::get), Some(10_000));
        assert_eq!(PartNumber::new(10_001), None);
        assert_eq!(PartNumber::new((1 << 32) + 1), None);
    }
}
