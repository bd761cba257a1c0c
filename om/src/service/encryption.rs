//! Encryption of new objects, and decryption of existing ones.

use bucket_config::EncryptionConfiguration;
use bucket_config::encryption::SseAlgorithm;
use om_access::Identity;
use om_api as api;
use om_core::namespace::{self, PlacedPiece, Span};
use om_core::rows::{
    BucketRow, Encryption, KeyCheck, KmsEncryption, KmsKeyId, KmsSealed, Scheme, SessionEncryption,
};
use om_core::sealed::Sealed;
use om_core::{CopyEncryption, CopyScheme};
use rpc::{CallContext, CallError};
use tables::ReadTables;
use types::{ObjectId, Salt};

use super::OmService;
use super::calls::ReadError;
use crate::convert::IntoApi;
use crate::keys::{KeyServiceError, NewDataKey, WrapError};

/// A rejection type with variants for encryption errors.
pub(super) trait EncryptionRefusal {
    fn encryption(rejected: api::EncryptionRejected) -> Self;
}

macro_rules! refusals {
    ($($name:ident),* $(,)?) => {$(
        impl EncryptionRefusal for api::$name {
            fn encryption(rejected: api::EncryptionRejected) -> Self { Self::Encryption(rejected) }
        }
    )*};
}

refusals!(OpenKeyRejected, LookupRejected, CopyRejected, CreateUploadRejected, OpenPartRejected);

/// Encryption of a new object, after the defaults have been applied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ResolvedEncryption {
    Store,
    Kms(KmsEncryption),
    Customer { salt: Salt, check: KeyCheck },
}

/// Encryption state for a single write: the settings to record in the log, and the key that the
/// gateway needs.
pub(super) struct Sealing {
    pub(super) noted: SessionEncryption,
    pub(super) seal_with: api::EncryptionParameters,
}

fn refuse<R: EncryptionRefusal>(rejected: api::EncryptionRejected) -> ReadError<R> {
    ReadError::Rejected(R::encryption(rejected))
}

fn failed<R>(error: WrapError) -> CallError<R> {
    tracing::error!(%error, "cannot encrypt or decrypt a data key");
    CallError::unavailable(error)
}

/// Checks that the requester is not anonymous. Only authenticated requesters may use KMS keys.
pub(super) fn named<R: EncryptionRefusal>(identity: &Identity) -> Result<(), ReadError<R>> {
    match identity {
        Identity::Anonymous => Err(refuse(api::EncryptionRejected::Anonymous)),
        Identity::User(_) | Identity::Member(_) | Identity::System | Identity::LogDelivery(_) => {
            Ok(())
        }
    }
}

impl OmService {
    /// Returns the requested encryption, falling back to the bucket's default. The write must
    /// already be authorized.
    pub(super) fn wanted_encryption<R: EncryptionRefusal>(
        &self,
        tables: &dyn ReadTables,
        identity: &Identity,
        bucket: &BucketRow,
        asked: Option<&api::RequestedEncryption>,
    ) -> Result<Option<ResolvedEncryption>, ReadError<R>> {
        use api::RequestedEncryption as Requested;
        let (key, context, bucket_key) = match asked {
            Some(Requested::Unusable) => return Err(refuse(api::EncryptionRejected::Unusable)),
            Some(Requested::Store) => return Ok(Some(ResolvedEncryption::Store)),
            Some(Requested::Customer { salt, check }) => {
                return Ok(Some(ResolvedEncryption::Customer { salt: *salt, check: *check }));
            }
            Some(Requested::Kms { key, context, bucket_key }) => {
                (key.clone(), context.clone(), *bucket_key)
            }
            None | Some(Requested::ByDefault { .. }) => {
                let bucket_key = match asked {
                    Some(Requested::ByDefault { bucket_key }) => Some(*bucket_key),
                    _ => None,
                };
                match namespace::bucket_document::<EncryptionConfiguration>(tables, bucket.id)? {
                    Some(EncryptionConfiguration {
                        algorithm: SseAlgorithm::Kms,
                        kms_key,
                        bucket_key: by_default,
                    }) => (kms_key.map(KmsKeyId), None, bucket_key.unwrap_or(by_default)),
                    _ if bucket_key == Some(true) => {
                        return Err(refuse(api::EncryptionRejected::NotKms));
                    }
                    Some(EncryptionConfiguration { algorithm: SseAlgorithm::Aes256, .. }) => {
                        return Ok(Some(ResolvedEncryption::Store));
                    }
                    None => return Ok(None),
                }
            }
        };
        named(identity)?;
        let key = key.or_else(|| self.config.default_kms_key.clone().map(KmsKeyId));
        let key = key.ok_or_else(|| refuse(api::EncryptionRejected::NoKeyNamed))?;
        Ok(Some(ResolvedEncryption::Kms(KmsEncryption { key, context, bucket_key })))
    }

    /// Sets up encryption for a new object or upload, including its data key.
    pub(super) async fn new_encryption<R: EncryptionRefusal>(
        &self,
        wanted: Option<ResolvedEncryption>,
        cx: &CallContext,
    ) -> Result<Option<(Encryption, Option<api::DataKey>)>, CallError<R>> {
        let Some(wanted) = wanted else { return Ok(None) };
        let mut salt = self.new_salt();
        let (scheme, data_key) = match wanted {
            ResolvedEncryption::Store => {
                self.ensure_seal_check(cx).await?;
                let NewDataKey { key, sealed } = self.store_key.new_data_key().map_err(failed)?;
                (Scheme::Store(sealed), Some(key))
            }
            ResolvedEncryption::Kms(kms) => {
                let made = self.key_service.new_data_key(&kms.key, kms.context.as_deref()).await;
                let NewDataKey { key, sealed } =
                    made.map_err(|error| key_failed(error, &kms.key))?;
                (Scheme::Kms(KmsSealed::new(kms, sealed)), Some(key))
            }
            ResolvedEncryption::Customer { salt: brought, check } => {
                // The gateway used this salt to compute the check value of the client's key.
                salt = brought;
                (Scheme::Customer(check), None)
            }
        };
        Ok(Some((Encryption { scheme, salt }, data_key)))
    }

    /// Like [`Self::new_encryption`], for an object that is not uploaded in parts. Such an object
    /// has a single encrypted stream, so the object and the stream use the same salt.
    pub(super) async fn object_sealing<R: EncryptionRefusal>(
        &self,
        wanted: Option<ResolvedEncryption>,
        cx: &CallContext,
    ) -> Result<Option<Sealing>, CallError<R>> {
        let made = self.new_encryption(wanted, cx).await?;
        Ok(made.map(|(encryption, data_key)| Sealing {
            seal_with: api::EncryptionParameters {
                info: encryption.clone().into_api(),
                data_key,
                stream: encryption.salt,
            },
            noted: SessionEncryption::Object(encryption),
        }))
    }

    /// Sets up encryption for a part or an append. The existing data key is combined with a fresh
    /// salt, so re-uploading a part yields different ciphertext.
    pub(super) async fn stream_sealing<R: EncryptionRefusal>(
        &self,
        whole: Option<Encryption>,
        noted: impl FnOnce(Salt) -> SessionEncryption,
    ) -> Result<Option<Sealing>, CallError<R>> {
        let Some(encryption) = whole else { return Ok(None) };
        let data_key = self.data_key(&encryption).await?;
        let stream = self.new_salt();
        let seal_with = api::EncryptionParameters { info: encryption.into_api(), data_key, stream };
        Ok(Some(Sealing { noted: noted(stream), seal_with }))
    }

    fn new_salt(&self) -> Salt {
        Salt(self.entropy.u128().to_be_bytes())
    }

    /// Decrypts the data key. `None` for SSE-C, where the client provides the key.
    pub(super) async fn data_key<R: EncryptionRefusal>(
        &self,
        encryption: &Encryption,
    ) -> Result<Option<api::DataKey>, CallError<R>> {
        match &encryption.scheme {
            Scheme::Customer(_) => Ok(None),
            Scheme::Store(sealed) => self.store_key.open_data_key(sealed).map(Some).map_err(failed),
            Scheme::Kms(KmsSealed { key, sealed, context, .. }) => {
                let opened = self.key_service.open_data_key(key, context.as_deref(), sealed).await;
                opened.map(Some).map_err(|error| key_failed(error, key))
            }
        }
    }

    /// Resolves the encryption settings for a copy. Fails if its KMS key cannot be used, even if
    /// the copy will share its source's bytes.
    pub(super) async fn copy_encryption<R: EncryptionRefusal>(
        &self,
        wanted: Option<ResolvedEncryption>,
        same_key_as: Option<ObjectId>,
    ) -> Result<Option<CopyEncryption>, CallError<R>> {
        let Some(wanted) = wanted else { return Ok(None) };
        if let ResolvedEncryption::Kms(KmsEncryption { key, .. }) = &wanted {
            self.key_service.check(key).await.map_err(|error| key_failed(error, key))?;
        }
        let scheme = match wanted {
            ResolvedEncryption::Store => CopyScheme::Store,
            ResolvedEncryption::Kms(KmsEncryption { key, context, bucket_key }) => {
                CopyScheme::Kms { key, context, bucket_key }
            }
            ResolvedEncryption::Customer { .. } => CopyScheme::Customer(same_key_as),
        };
        Ok(Some(CopyEncryption { scheme }))
    }
}

fn key_failed<R: EncryptionRefusal>(error: KeyServiceError, key: &KmsKeyId) -> CallError<R> {
    let rejected = |rejected| CallError::Rejected(R::encryption(rejected));
    match error {
        KeyServiceError::NoSuchKey => rejected(api::EncryptionRejected::NoSuchKey(key.clone())),
        KeyServiceError::Disabled => rejected(api::EncryptionRejected::KeyDisabled(key.clone())),
        KeyServiceError::Failed(_) => {
            tracing::error!(%error, %key, "the KMS failed");
            CallError::unavailable(error)
        }
    }
}

/// Parameters needed to decrypt an object on read.
pub(super) struct Opening {
    encryption: Encryption,
    stored: Span,
    streams: Vec<types::SealedStream>,
}

impl Opening {
    /// Returns the parameters, or `None` if there are no encrypted bytes to read. `pieces` are the
    /// pieces whose locations are in this reply.
    pub(super) fn for_read<R: EncryptionRefusal>(
        identity: &Identity,
        encryption: Option<&Encryption>,
        sealed: Option<&Sealed>,
        stored: Option<Span>,
        pieces: &[PlacedPiece],
    ) -> Result<Option<Self>, ReadError<R>> {
        let (Some(encryption), Some(sealed), Some(stored), Some(first), Some(last)) =
            (encryption, sealed, stored, pieces.first(), pieces.last())
        else {
            return Ok(None);
        };
        if matches!(encryption.scheme, Scheme::Kms(_)) {
            named(identity)?;
        }
        let located =
            Span { start: first.object_offset, end: last.object_offset + last.piece.length };
        Ok(Some(Self {
            encryption: encryption.clone(),
            stored,
            streams: sealed.streams_under(located).to_vec(),
        }))
    }

    pub(super) async fn open_with(
        self,
        om: &OmService,
    ) -> Result<api::DecryptionParameters, CallError<api::LookupRejected>> {
        let Self { encryption, stored, streams } = self;
        let data_key = om.data_key(&encryption).await?;
        Ok(api::DecryptionParameters {
            data_key,
            stored_first: stored.start,
            stored_end: stored.end,
            streams,
        })
    }
}
