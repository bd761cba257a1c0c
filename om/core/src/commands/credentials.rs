//! Creates and removes temporary credentials, and records when access keys were used.

use minicbor::{Decode, Encode};
use tables::WriteTables;
use types::{IamError, IamErrorCode, LogIndex, Timestamp};

use super::{ApplyResult, Never, delegation};
use crate::namespace;
use crate::rows::{self, AccessKeyId, CredentialRow, KeyUseRow, expiry_key};
use crate::tables::{ACCESS_KEYS, KEY_USES, SESSIONS, SESSIONS_BY_EXPIRY};

/// Stores a temporary credential. The leader has already authorized the request and generated the
/// credential.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct OpenCredential {
    #[n(0)]
    pub access_key: AccessKeyId,
    #[n(1)]
    pub row: CredentialRow,
}

impl OpenCredential {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<AccessKeyId, IamError> {
        let Self { access_key, mut row } = self;
        let is_known = namespace::access_key(tables, &access_key)?.is_some()
            || namespace::credential(tables, &access_key)?.is_some();
        if is_known {
            return Err(IamError::new(
                IamErrorCode::EntityAlreadyExists,
                "the access key already exists",
            )
            .into());
        }
        delegation::issue(log, tables, &access_key, &mut row)?;
        rows::put(tables, SESSIONS, access_key.0.as_bytes(), &row);
        tables.put(SESSIONS_BY_EXPIRY, &expiry_key(row.expires, &access_key), Vec::new());
        Ok(access_key)
    }
}

/// Removes expired temporary credentials, oldest first. Returns the number of removed credentials.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EndCredentials {
    #[n(0)]
    pub until: Timestamp,
    #[n(1)]
    pub max: u32,
}

impl EndCredentials {
    pub(super) fn apply(
        self,
        _: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<u32, Never> {
        let max = usize::try_from(self.max).unwrap_or(usize::MAX);
        let (keys, _) = rows::keys_under(tables, SESSIONS_BY_EXPIRY, b"", max)?;
        let mut ended = 0;
        for key in keys {
            if rows::be64(SESSIONS_BY_EXPIRY, &key, 0)? > self.until.0 {
                break;
            }
            if let Some(row) = rows::get::<CredentialRow>(tables, SESSIONS, &key[8..])? {
                delegation::forget(tables, &row);
            }
            tables.delete(SESSIONS, &key[8..]);
            tables.delete(SESSIONS_BY_EXPIRY, &key);
            ended += 1;
        }
        Ok(ended)
    }
}

/// Updates the last-used time of access keys. The leader does this at most once per key per
/// interval.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RecordKeyUses {
    #[n(0)]
    pub uses: Vec<(AccessKeyId, Timestamp)>,
}

impl RecordKeyUses {
    pub(super) fn apply(self, _: LogIndex, tables: &mut dyn WriteTables) -> ApplyResult<(), Never> {
        for (key, last) in self.uses {
            // Skip access keys that were deleted.
            if tables.get(ACCESS_KEYS, key.0.as_bytes())?.is_some() {
                rows::put(tables, KEY_USES, key.0.as_bytes(), &KeyUseRow { last });
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::{CredentialHolder, TokenDigest, UserId};
    use crate::testing::Namespace;

    fn open(access_key: &str, expires: u64) -> OpenCredential {
        let row = CredentialRow {
            account: UserId("ada".into()),
            holder: CredentialHolder::Root,
            sealed: vec![1],
            secret_version: 7,
            token: TokenDigest([3; 32]),
            created: Timestamp(1),
            expires: Timestamp(expires),
            policies: Vec::new(),
            tags: Vec::new(),
            claims: Vec::new(),
            provider: None,
            parent: None,
            delegation: None,
            parent_version: None,
        };
        OpenCredential { access_key: AccessKeyId(access_key.into()), row }
    }

    #[test]
    fn credentials_are_removed_only_after_they_have_expired() {
        let mut om = Namespace::with_users(["ada"]);
        for (key, expires) in [("A", 30), ("B", 10), ("C", 20)] {
            assert_eq!(om.apply(open(key, expires)), Ok(AccessKeyId(key.into())));
        }
        assert!(om.apply(open("A", 40)).is_err());
        assert_eq!(om.apply(EndCredentials { until: Timestamp(9), max: 10 }), Ok(0));
        assert_eq!(om.apply(EndCredentials { until: Timestamp(20), max: 1 }), Ok(1));
        let is_there = |om: &Namespace, key: &str| {
            namespace::credential(&om.tables, &AccessKeyId(key.into())).expect("memory").is_some()
        };
        assert!(is_there(&om, "A") && is_there(&om, "C") && !is_there(&om, "B"));
        assert_eq!(om.apply(EndCredentials { until: Timestamp(20), max: 9 }), Ok(1));
        assert!(is_there(&om, "A") && !is_there(&om, "C"));
    }
}
