//! Changes to user and root access keys.

use types::{IamError, IamErrorCode, IamValue};

use super::{ChangeContext, limit};
use crate::apply_result::ApplyResult;
use crate::commands::{SealedAccessKey, access_keys};
use crate::iam::find::{existing, missing};
use crate::iam::show;
use crate::namespace;
use crate::rows::{
    self, AccessKeyId, AccessKeyRow, AccessKeySource, IamUserRow, RevokedKeyRow,
    access_key_of_user, iam_access_key,
};
use crate::tables::{ACCESS_KEYS, IAM_ACCESS_KEYS, KEY_USES, REVOKED_KEYS, USER_ACCESS_KEYS};

const MAX_KEYS: usize = 2;

impl ChangeContext<'_> {
    /// Checks that the user exists, and returns its name in the original case. `None` means the
    /// account itself.
    fn holder(&self, user: Option<&str>) -> ApplyResult<Option<String>, IamError> {
        let row = user
            .map(|name| existing::<IamUserRow>(self.tables(), &self.account.id, name))
            .transpose()?;
        Ok(row.map(|row| row.name))
    }

    fn held(&self, user: Option<&str>) -> ApplyResult<Vec<AccessKeyId>, IamError> {
        match user {
            Some(name) => self.keys_of(name),
            None => Ok(access_keys(self.tables(), &self.account.id)?),
        }
    }

    fn key(&self, user: Option<&str>, key: &AccessKeyId) -> ApplyResult<AccessKeyRow, IamError> {
        self.holder(user)?;
        let row = namespace::access_key(self.tables(), key)?;
        let is_theirs = |row: &AccessKeyRow| {
            row.user == self.account.id && row.holder == user.map(str::to_ascii_lowercase)
        };
        row.filter(is_theirs).ok_or_else(|| missing("Access Key", &key.0))
    }

    pub(super) fn create_key(
        &mut self,
        user: Option<String>,
        pair: SealedAccessKey,
    ) -> ApplyResult<IamValue, IamError> {
        let user = user.as_deref();
        let name = self.holder(user)?;
        if self.held(user)?.len() >= MAX_KEYS {
            return Err(limit(format!("Cannot exceed quota for AccessKeysPerUser: {MAX_KEYS}")));
        }
        let is_known = namespace::access_key(self.tables(), &pair.access_key)?.is_some();
        if is_known || namespace::is_revoked(self.tables(), &pair.access_key)? {
            return Err(IamError::new(
                IamErrorCode::EntityAlreadyExists,
                "the access key already exists, or was deleted and cannot be reused",
            )
            .into());
        }
        let SealedAccessKey { access_key, sealed, secret_version } = pair;
        let row = AccessKeyRow {
            user: self.account.id.clone(),
            sealed,
            secret_version,
            created: self.now,
            origin: None,
            holder: user.map(str::to_ascii_lowercase),
            is_inactive: None,
        };
        rows::put(self.tables, ACCESS_KEYS, access_key.0.as_bytes(), &row);
        match user {
            Some(user) => self.tables.put(
                IAM_ACCESS_KEYS,
                &iam_access_key(&self.account.id, user, &access_key),
                Vec::new(),
            ),
            None => self.tables.put(
                USER_ACCESS_KEYS,
                &access_key_of_user(&self.account.id, &access_key),
                Vec::new(),
            ),
        }
        Ok(IamValue::field("AccessKey", show::access_key(name.as_deref(), &access_key, &row)))
    }

    pub(super) fn ensure_key(
        &mut self,
        user: &str,
        pair: SealedAccessKey,
    ) -> ApplyResult<IamValue, IamError> {
        self.holder(Some(user))?;
        let lower = user.to_ascii_lowercase();
        let known = namespace::access_key(self.tables(), &pair.access_key)?;
        if known.as_ref().is_some_and(|row| {
            row.user != self.account.id || row.holder.as_deref() != Some(lower.as_str())
        }) {
            return Err(IamError::new(
                IamErrorCode::EntityAlreadyExists,
                "the access key belongs to another user",
            )
            .into());
        }
        if namespace::is_revoked(self.tables(), &pair.access_key)? {
            return Ok(IamValue::empty());
        }
        let (mut given, mut others) = (Vec::new(), 0);
        for key in self.keys_of(user)?.into_iter().filter(|key| *key != pair.access_key) {
            let origin = namespace::access_key(self.tables(), &key)?.and_then(|row| row.origin);
            if origin == Some(AccessKeySource::Configuration) {
                given.push(key)
            } else {
                others += 1
            }
        }
        if others >= MAX_KEYS {
            return Err(limit(format!("Cannot exceed quota for AccessKeysPerUser: {MAX_KEYS}")));
        }
        // Revoke the previous keys, so that an old configuration file cannot restore them. They may
        // have been replaced because their secrets were leaked.
        for key in given {
            self.tables.delete(ACCESS_KEYS, key.0.as_bytes());
            self.tables.delete(KEY_USES, key.0.as_bytes());
            self.tables.delete(IAM_ACCESS_KEYS, &iam_access_key(&self.account.id, user, &key));
            let revoked = RevokedKeyRow { user: self.account.id.clone(), revoked: self.now };
            rows::put(self.tables, REVOKED_KEYS, key.0.as_bytes(), &revoked);
        }
        let SealedAccessKey { access_key, sealed, secret_version } = pair;
        let row = AccessKeyRow {
            user: self.account.id.clone(),
            sealed,
            secret_version,
            created: known.as_ref().map_or(self.now, |row| row.created),
            origin: Some(AccessKeySource::Configuration),
            holder: Some(lower),
            // A key that was disabled stays disabled, even with a new secret.
            is_inactive: known.and_then(|row| row.is_inactive),
        };
        rows::put(self.tables, ACCESS_KEYS, access_key.0.as_bytes(), &row);
        self.tables.put(
            IAM_ACCESS_KEYS,
            &iam_access_key(&self.account.id, user, &access_key),
            Vec::new(),
        );
        Ok(IamValue::empty())
    }

    pub(super) fn set_key_status(
        &mut self,
        user: Option<&str>,
        key: &AccessKeyId,
        is_active: bool,
    ) -> ApplyResult<IamValue, IamError> {
        let row = self.key(user, key)?;
        let row = AccessKeyRow { is_inactive: (!is_active).then_some(true), ..row };
        rows::put(self.tables, ACCESS_KEYS, key.0.as_bytes(), &row);
        Ok(IamValue::empty())
    }

    pub(super) fn delete_key(
        &mut self,
        user: Option<&str>,
        key: &AccessKeyId,
    ) -> ApplyResult<IamValue, IamError> {
        self.key(user, key)?;
        self.tables.delete(ACCESS_KEYS, key.0.as_bytes());
        self.tables.delete(KEY_USES, key.0.as_bytes());
        match user {
            Some(user) => {
                self.tables.delete(IAM_ACCESS_KEYS, &iam_access_key(&self.account.id, user, key))
            }
            None => {
                self.tables.delete(USER_ACCESS_KEYS, &access_key_of_user(&self.account.id, key))
            }
        }
        // Remember the deleted key, so that a configuration that contains it does not restore it.
        let revoked = RevokedKeyRow { user: self.account.id.clone(), revoked: self.now };
        rows::put(self.tables, REVOKED_KEYS, key.0.as_bytes(), &revoked);
        Ok(IamValue::empty())
    }
}
