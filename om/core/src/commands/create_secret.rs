//! Creates an access key for an account.

use minicbor::{Decode, Encode};
use tables::WriteTables;
use types::{LogIndex, Timestamp};

use super::ApplyResult;
use super::ensure_user::{SealedAccessKey, access_keys, put_pair};
use crate::namespace;
use crate::rows::{AccessKeyId, UserId};

/// Creates an access key for an account that has none. A second key is allowed only for rotation,
/// and both are valid until the first one is revoked. The command never returns an existing secret,
/// because a secret is shown only once.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CreateSecret {
    #[n(0)]
    pub user: UserId,
    #[n(1)]
    pub pair: SealedAccessKey,
    #[n(2)]
    pub now: Timestamp,
    /// Whether the new key may coexist with an existing one. Defaults to `false`.
    #[n(3)]
    pub rotates: Option<bool>,
}

/// Maximum number of root access keys per account. AWS has the same limit per IAM user.
const MAX_PAIRS: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum CreateSecretRejected {
    #[n(0)]
    NoSuchUser,
    #[n(1)]
    SecretExists,
    /// One of the existing keys must be revoked first.
    #[n(2)]
    TooMany,
    /// The access key already exists or was revoked.
    #[n(3)]
    AccessKeyTaken,
}

impl CreateSecret {
    pub(super) fn apply(
        self,
        _: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<AccessKeyId, CreateSecretRejected> {
        if namespace::user(tables, &self.user)?.is_none() {
            return Err(CreateSecretRejected::NoSuchUser.into());
        }
        let access_key = &self.pair.access_key;
        let is_known = namespace::access_key(tables, access_key)?.is_some()
            || namespace::credential(tables, access_key)?.is_some();
        if is_known || namespace::is_revoked(tables, access_key)? {
            return Err(CreateSecretRejected::AccessKeyTaken.into());
        }
        match (access_keys(tables, &self.user)?.len(), self.rotates == Some(true)) {
            (0, _) => {}
            (_, false) => return Err(CreateSecretRejected::SecretExists.into()),
            (has, true) if has >= MAX_PAIRS => return Err(CreateSecretRejected::TooMany.into()),
            (_, true) => {}
        }
        let access_key = self.pair.access_key.clone();
        put_pair(tables, &self.user, self.pair, None, self.now)?;
        Ok(access_key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Namespace;
    use crate::{RevokeSecret, RevokeSecretRejected};

    #[test]
    fn a_second_secret_needs_a_revocation_of_the_first() {
        let mut om = Namespace::with_users(["ada"]);
        let create = |access_key: &str| CreateSecret {
            user: UserId("ada".into()),
            pair: SealedAccessKey {
                access_key: AccessKeyId(access_key.into()),
                sealed: vec![1],
                secret_version: 7,
            },
            now: Timestamp(5),
            rotates: None,
        };
        assert_eq!(om.apply(create("AK")), Ok(AccessKeyId("AK".into())));
        assert_eq!(om.apply(create("BK")), Err(CreateSecretRejected::SecretExists));
        let revoke =
            RevokeSecret { user: UserId("ada".into()), now: Some(Timestamp(6)), access_key: None };
        assert_eq!(om.apply(revoke.clone()), Ok(()));
        assert_eq!(om.apply(revoke), Err(RevokeSecretRejected::NoSecret));
        assert_eq!(
            om.apply(create("AK")),
            Err(CreateSecretRejected::AccessKeyTaken),
            "it was revoked"
        );
        assert_eq!(om.apply(create("BK")), Ok(AccessKeyId("BK".into())));
        om.check();
    }

    #[test]
    fn a_rotation_leaves_the_old_secret_until_it_is_revoked() {
        let mut om = Namespace::with_users(["ada", "bob"]);
        let rotate = |user: &str, access_key: &str| CreateSecret {
            user: UserId(user.into()),
            pair: SealedAccessKey {
                access_key: AccessKeyId(access_key.into()),
                sealed: vec![1],
                secret_version: 7,
            },
            now: Timestamp(5),
            rotates: Some(true),
        };
        let revoke = |access_key: &str| RevokeSecret {
            user: UserId("ada".into()),
            now: Some(Timestamp(6)),
            access_key: Some(AccessKeyId(access_key.into())),
        };
        for access_key in ["AK", "BK"] {
            om.apply(rotate("ada", access_key)).expect("room");
        }
        assert_eq!(om.apply(rotate("ada", "CK")), Err(CreateSecretRejected::TooMany));
        assert_eq!(om.apply(rotate("bob", "BK")), Err(CreateSecretRejected::AccessKeyTaken));
        om.apply(rotate("bob", "DK")).expect("room");
        assert_eq!(om.apply(revoke("DK")), Err(RevokeSecretRejected::NoSecret), "it is Bob's");
        assert_eq!(om.apply(revoke("AK")), Ok(()));
        let has = |om: &Namespace, key: &str| {
            namespace::access_key(&om.tables, &AccessKeyId(key.into())).expect("memory").is_some()
        };
        assert!(!has(&om, "AK") && has(&om, "BK") && has(&om, "DK"));
        om.apply(rotate("ada", "CK")).expect("the account is below its key limit again");
        om.check();
    }
}
