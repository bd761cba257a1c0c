//! Row types and the layout of their keys. Each kind of row has its own file.
//!
//! Future releases must read these rows. Never reuse a field number, and make each new field an
//! `Option` or give it a default.

mod bucket;
mod bucket_config;
mod credential;
mod encryption;
mod event;
mod iam;
mod identity;
mod key;
mod meta;
mod native_acl;
mod reclaim;
mod session;
mod upload;
mod usage;
mod version;

pub use bucket::{BucketRow, VolumeRow};
pub use bucket_config::BucketConfigRow;
pub use credential::{CredentialHolder, CredentialRow, Delegation, Principal, TokenDigest};
pub use encryption::{
    Encryption, KmsKeyRow, KmsKeyState, KmsKeyVersion, KmsSealed, Scheme, SealedKey,
    SessionEncryption,
};
pub use event::{DeadEventRow, EventKind, EventRow, Origin};
pub use iam::{
    AccountNumber, AccountRow, IamGroupRow, IamId, IamUserRow, IdentityPolicies, KeyUseRow,
    ManagedPolicyRow, OidcProviderRow, PolicyVersion, RoleRow, Tags,
};
pub use identity::{AccessKeyRow, AccessKeySource, RevokedKeyRow, UserRow};
pub use key::{KeyBody, KeyHead, KeyRow, ObjectProperties, PartEntry, Piece, Sequence};
pub use meta::{RecordedTime, SealCheck};
pub use native_acl::{NativeAcl, NativeEntry, NativeGrantee, NativeRights, NativeScope};
/// Types shared by rows, requests and replies.
pub use om_types::{
    AccessKeyId, BucketLayout, KeyCheck, KmsEncryption, KmsKeyId, NamedPolicy, ObjectAttributes,
    ObjectChecksum, Quota, SystemHeader, Usage, UserId, Versioning,
};
pub use reclaim::{ReclaimKey, ReclaimRow};
pub use session::{Session, SessionRow, Storage};
pub use upload::{CompletedRow, PartRow, UploadKey, UploadRow};
pub use usage::{BucketUsageRow, CountPosition, VolumeUsageRow};
pub use version::{DeleteMarker, VersionHead, VersionRow};

pub(crate) use bucket::{bucket_key, name_key, user_bucket_key, user_bucket_prefix};
pub(crate) use bucket_config::config_key;
pub(crate) use credential::{delegation_key, expiry_key};
pub(crate) use event::{decode_event_key, event_key, events_of};
pub(crate) use iam::{iam_access_key, iam_access_key_prefix, in_account, named};
pub(crate) use identity::{access_key_of_user, access_key_prefix, email_key};
pub(crate) use key::{key_key, key_prefix};
pub(crate) use meta::{
    INLINE_COUNT, LOCK_CLOCK, LOGS_CHANGED, NEXT_UNCOUNTED, RECORDED_TIME, SEAL_CHECK,
    USAGE_COUNTED,
};
pub(crate) use native_acl::{prefix_acl_key, volume_acl_key};
pub(crate) use reclaim::block_key;
pub(crate) use session::session_key;
pub(crate) use upload::{completed_time_key, part_key, parts_prefix, upload_key};
pub(crate) use version::{decode_version_key, version_key, versions_of};

use minicbor::{Decode, Encode};
use tables::{ReadTables, StorageFault, Table, Visit, WriteTables};

/// Reads and decodes a row.
pub(crate) fn get<R: for<'b> Decode<'b, ()>>(
    tables: &dyn ReadTables,
    table: Table,
    key: &[u8],
) -> Result<Option<R>, StorageFault> {
    tables.get(table, key)?.map(|bytes| tables::decode(&bytes, table.name)).transpose()
}

pub(crate) fn put<R: Encode<()>>(tables: &mut dyn WriteTables, table: Table, key: &[u8], row: &R) {
    tables.put(table, key, tables::encode(row));
}

/// Returns up to `limit` keys that begin with `prefix`, and whether there are more.
pub(crate) fn keys_under(
    tables: &dyn ReadTables,
    table: Table,
    prefix: &[u8],
    limit: usize,
) -> Result<(Vec<Vec<u8>>, bool), StorageFault> {
    let mut keys = Vec::new();
    let mut more = false;
    tables.scan(table, prefix, &mut |key, _| {
        if !key.starts_with(prefix) {
            return Ok(Visit::Stop);
        }
        if keys.len() == limit {
            more = true;
            return Ok(Visit::Stop);
        }
        keys.push(key.to_vec());
        Ok(Visit::Next)
    })?;
    Ok((keys, more))
}

pub(crate) fn is_empty_under(
    tables: &dyn ReadTables,
    table: Table,
    prefix: &[u8],
) -> Result<bool, StorageFault> {
    let (keys, more) = keys_under(tables, table, prefix, 0)?;
    Ok(keys.is_empty() && !more)
}

/// Returns the first key after all keys that begin with `prefix`, or `None` if no such key exists.
pub(crate) fn prefix_end(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte != 0xff)?;
    let mut end = prefix[..=last].to_vec();
    end[last] += 1;
    Some(end)
}

/// Returns the fault for a corrupt row key or value.
pub(crate) fn malformed(table: Table, what: &str) -> StorageFault {
    StorageFault(format!("table {}: {what}", table.name))
}

/// Decodes the eight bytes at `at` as a big-endian integer.
pub(crate) fn be64(table: Table, key: &[u8], at: usize) -> Result<u64, StorageFault> {
    key.get(at..at + 8)
        .and_then(|bytes| bytes.try_into().ok())
        .map(u64::from_be_bytes)
        .ok_or_else(|| malformed(table, "a key is too short"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_a_prefix_is_the_first_key_after_it() {
        assert_eq!(prefix_end(b"a/"), Some(b"a0".to_vec()));
        assert_eq!(prefix_end(b"a\xff\xff"), Some(b"b".to_vec()));
        assert_eq!(prefix_end(b"\xff"), None);
        assert_eq!(prefix_end(b""), None);
    }
}
