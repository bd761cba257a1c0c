//! Revokes one or all of an account's access keys.

use minicbor::{Decode, Encode};
use tables::WriteTables;
use types::{LogIndex, Timestamp};

use super::ApplyResult;
use super::ensure_user::access_keys;
use crate::namespace;
use crate::rows::{self, AccessKeyId, RevokedKeyRow, UserId, access_key_of_user};
use crate::tables::{ACCESS_KEYS, REVOKED_KEYS, USER_ACCESS_KEYS};

/// Revokes access keys. Subsequent requests signed with them are rejected.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RevokeSecret {
    #[n(0)]
    pub user: UserId,
    /// Time of the revocation, which is stored with the revoked keys. `None` if the log entry was
    /// written by a release that did not store it.
    #[n(1)]
    pub now: Option<Timestamp>,
    /// Access key to revoke. `None` revokes all of them.
    #[n(2)]
    pub access_key: Option<AccessKeyId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum RevokeSecretRejected {
    #[n(0)]
    NoSuchUser,
    #[n(1)]
    NoSecret,
}

impl RevokeSecret {
    pub(super) fn apply(
        self,
        _: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<(), RevokeSecretRejected> {
        if namespace::user(tables, &self.user)?.is_none() {
            return Err(RevokeSecretRejected::NoSuchUser.into());
        }
        let mut access_keys = access_keys(tables, &self.user)?;
        access_keys.retain(|key| self.access_key.as_ref().is_none_or(|only| only == key));
        if access_keys.is_empty() {
            return Err(RevokeSecretRejected::NoSecret.into());
        }
        for access_key in access_keys {
            end(tables, &self.user, &access_key, self.now);
        }
        Ok(())
    }
}

/// Deletes an account's access key and records it as revoked. The key may have been leaked, so the
/// configuration must not restore it.
pub(super) fn end(
    tables: &mut dyn WriteTables,
    user: &UserId,
    access_key: &AccessKeyId,
    now: Option<Timestamp>,
) {
    tables.delete(ACCESS_KEYS, access_key.0.as_bytes());
    tables.delete(USER_ACCESS_KEYS, &access_key_of_user(user, access_key));
    if let Some(revoked) = now {
        rows::put(
            tables,
            REVOKED_KEYS,
            access_key.0.as_bytes(),
            &RevokedKeyRow { user: user.clone(), revoked },
        );
    }
}
