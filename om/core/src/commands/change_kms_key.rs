//! Rotates, disables or enables a key in the built-in KMS.

use minicbor::{Decode, Encode};
use tables::WriteTables;
use types::{LogIndex, Timestamp};

use super::ApplyResult;
use crate::kms;
use crate::rows::{self, KmsKeyId, KmsKeyRow, KmsKeyState, KmsKeyVersion, SealedKey};
use crate::tables::KMS_KEYS;

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ChangeKmsKey {
    #[n(0)]
    pub id: KmsKeyId,
    #[n(1)]
    pub change: KmsKeyChange,
    #[n(2)]
    pub now: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum KmsKeyChange {
    /// Adds a key version. New data keys are encrypted with it, and earlier versions still decrypt
    /// the data keys that they encrypted. The new version must have the next version number.
    #[n(0)]
    Rotate(#[n(0)] SealedKey),
    #[n(1)]
    State(#[n(0)] KmsKeyState),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum ChangeKmsKeyRejected {
    #[n(0)]
    NoSuchKey,
    /// The key was rotated concurrently, so the proposed version number is out of date. The
    /// encrypted key material is bound to its version number, so the caller must encrypt it again.
    #[n(1)]
    NotTheNextVersion,
    #[n(2)]
    TooManyVersions,
}

/// Maximum number of versions per key. All versions are in one row, which must stay small: it is
/// read for every object that is encrypted with the key. With one rotation per month, the limit is
/// reached after 80 years.
const MAX_VERSIONS: usize = 1000;

impl ChangeKmsKey {
    pub(super) fn apply(
        self,
        _: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<KmsKeyRow, ChangeKmsKeyRejected> {
        let mut row = kms::key(tables, &self.id)?.ok_or(ChangeKmsKeyRejected::NoSuchKey)?;
        match self.change {
            KmsKeyChange::Rotate(sealed) if sealed.version != row.latest().saturating_add(1) => {
                return Err(ChangeKmsKeyRejected::NotTheNextVersion.into());
            }
            KmsKeyChange::Rotate(_) if row.versions.len() >= MAX_VERSIONS => {
                return Err(ChangeKmsKeyRejected::TooManyVersions.into());
            }
            KmsKeyChange::Rotate(sealed) => {
                row.versions.push(KmsKeyVersion { sealed, created: self.now })
            }
            KmsKeyChange::State(state) => row.state = state,
        }
        rows::put(tables, KMS_KEYS, row.id.0.as_bytes(), &row);
        Ok(row)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CreateKmsKey;
    use crate::testing::Namespace;

    fn sealed(version: u32) -> SealedKey {
        SealedKey { version, bytes: vec![version as u8] }
    }

    fn change(change: KmsKeyChange) -> ChangeKmsKey {
        ChangeKmsKey { id: KmsKeyId("k".into()), change, now: Timestamp(5) }
    }

    #[test]
    fn a_rotated_key_keeps_its_earlier_versions() {
        let mut om = Namespace::default();
        om.apply(CreateKmsKey { id: KmsKeyId("k".into()), sealed: sealed(1), now: Timestamp(1) })
            .expect("new");
        let row = om.apply(change(KmsKeyChange::Rotate(sealed(2)))).expect("the next version");
        assert_eq!(row.latest(), 2);
        assert_eq!(row.version(1).map(|version| version.sealed.clone()), Some(sealed(1)));
        assert_eq!((row.version(0), row.version(3)), (None, None));
        assert_eq!(
            om.apply(change(KmsKeyChange::Rotate(sealed(2)))),
            Err(ChangeKmsKeyRejected::NotTheNextVersion)
        );
    }

    #[test]
    fn a_key_is_disabled_and_enabled_and_must_be_there() {
        let mut om = Namespace::default();
        let disable = change(KmsKeyChange::State(KmsKeyState::Disabled));
        assert_eq!(om.apply(disable.clone()), Err(ChangeKmsKeyRejected::NoSuchKey));
        om.apply(CreateKmsKey { id: KmsKeyId("k".into()), sealed: sealed(1), now: Timestamp(1) })
            .expect("new");
        assert_eq!(om.apply(disable).map(|row| row.state), Ok(KmsKeyState::Disabled));
        let enable = change(KmsKeyChange::State(KmsKeyState::Enabled));
        assert_eq!(om.apply(enable).map(|row| row.state), Ok(KmsKeyState::Enabled));
    }
}
