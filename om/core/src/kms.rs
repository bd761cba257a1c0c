//! Key lookups for the built-in KMS.

use tables::{ReadTables, StorageFault, Visit};

use crate::rows::{self, KmsKeyId, KmsKeyRow};
use crate::tables::KMS_KEYS;

pub fn key(tables: &dyn ReadTables, id: &KmsKeyId) -> Result<Option<KmsKeyRow>, StorageFault> {
    rows::get(tables, KMS_KEYS, id.0.as_bytes())
}

/// Returns all keys, sorted by name. Only administrators create keys, so there are few.
pub fn keys(tables: &dyn ReadTables) -> Result<Vec<KmsKeyRow>, StorageFault> {
    let mut found = Vec::new();
    tables.scan(KMS_KEYS, b"", &mut |_, value| {
        found.push(tables::decode(value, KMS_KEYS.name)?);
        Ok(Visit::Next)
    })?;
    Ok(found)
}
