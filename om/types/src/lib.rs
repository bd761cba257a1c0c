//! Value types shared by the OM and its clients: preconditions, object attributes, identities and
//! so on.
//!
//! Requests, replies, log commands and rows all use the same types
//! (`docs/adr/0010-values-of-the-om-have-one-type.md`). All functions here are pure. Field numbers
//! are part of the log and table formats: a number is never reused, and a field that is added later
//! is an `Option` or has a default.

mod account;
mod bucket;
mod clock;
mod codecs;
mod condition;
mod encryption;
mod identity;
mod listing;
mod namespace;
mod object;
mod path;
mod quota;
mod range;

pub use account::{
    AccountResource, DesiredGroup, DesiredPolicies, DesiredRole, NamedPolicy, PendingIdentity,
};
pub use bucket::{BucketLayout, ConfigChange, InvalidLogTarget, Versioning};
pub use clock::ClockJump;
pub use codecs::CODECS;
pub use condition::{ConditionFailed, ReadConditions, WriteCondition};
pub use encryption::{KeyCheck, KmsEncryption, KmsKeyId};
pub use identity::{AccessKeyId, AuthType, Denied, UserId};
pub use listing::{ListStart, VersionStart};
pub use namespace::{
    BucketItem, ItemId, KeyItem, KeyPlace, NamespaceChange, NamespaceItem, VolumeItem,
};
pub use object::{
    AppendBase, CommittedBlock, CompletedPart, CopyAttributes, DeletedKey, KeyDeletion,
    ObjectAttributes, ObjectChecksum, SystemHeader,
};
pub use path::PathConflict;
pub use quota::{Quota, QuotaExceeded, QuotaScope, QuotaUnit, Usage};
pub use range::{ByteRange, Span};
