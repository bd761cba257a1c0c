//! Compiles the CBOR code of the shared types once, in this package.
//!
//! The derived `encode` and `decode` methods are generic, so Rust compiles them where they are
//! used. `om-api` and `om-core` do not depend on each other, and would each compile a copy. In the
//! profile of `make run`, both reuse the copy of a common dependency.

use bucket_config::{BucketDocument, Invalid};
use minicbor::{Decode, Encode};
use types::{IamError, IamValue};

use crate::{
    AppendBase, ByteRange, CommittedBlock, CompletedPart, ConfigChange, CopyAttributes, DeletedKey,
    KeyDeletion, NamedPolicy, NamespaceItem, ObjectAttributes, ObjectChecksum, QuotaExceeded,
    ReadConditions, Usage, WriteCondition,
};

/// Never called. Each entry also covers the types of its fields. A missing type only costs build
/// time.
#[doc(hidden)]
pub static CODECS: &[fn(&[u8]) -> bool] = &[
    codec::<AppendBase>,
    codec::<BucketDocument>,
    codec::<ByteRange>,
    codec::<CommittedBlock>,
    codec::<CompletedPart>,
    codec::<ConfigChange>,
    codec::<CopyAttributes>,
    codec::<DeletedKey>,
    codec::<IamError>,
    codec::<IamValue>,
    codec::<Invalid>,
    codec::<KeyDeletion>,
    codec::<NamedPolicy>,
    codec::<NamespaceItem>,
    codec::<ObjectAttributes>,
    codec::<ObjectChecksum>,
    codec::<QuotaExceeded>,
    codec::<ReadConditions>,
    codec::<Usage>,
    codec::<WriteCondition>,
];

fn codec<T: Encode<()> + for<'b> Decode<'b, ()>>(bytes: &[u8]) -> bool {
    minicbor::decode::<T>(bytes).is_ok_and(|value| minicbor::to_vec(value).is_ok())
}
