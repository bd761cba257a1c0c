//! Encryption: converts between headers, the OM's types, and the keys that encrypt the bytes.

use gateway_core::encryption::{ContentKey, CustomerKey, StreamEncryptor, WriteEncryption};
use gateway_core::{RequestHead, S3Error, S3ErrorCode, encoding};
use http::HeaderMap;
use om_api::{
    EncryptionInfo, EncryptionParameters, EncryptionRejected, EncryptionScheme, KeyCheck,
    KmsEncryption, KmsKeyId, ObjectRead, RequestedEncryption,
};
use types::{ETag, Md5, Salt};

use crate::context::OpContext;
use crate::data::Located;
use crate::reply::set;

/// The encryption settings requested for a write, or the error from parsing their headers. The
/// error is deferred until the OM has authorized the write, because S3 reports it only to
/// authorized requesters.
pub(super) struct EncryptionRequest(Result<WriteEncryption, S3Error>);

impl EncryptionRequest {
    pub(super) fn parse(head: &RequestHead) -> Self {
        Self(WriteEncryption::parse(head))
    }

    /// Returns the request for the OM. It contains a salted check value instead of the customer
    /// key, which never leaves the gateway.
    pub(super) fn wanted(&self, cx: &OpContext) -> Result<Option<RequestedEncryption>, S3Error> {
        Ok(match &self.0 {
            Err(_) => Some(RequestedEncryption::Unusable),
            Ok(WriteEncryption::ByDefault { bucket_key }) => {
                bucket_key.map(|bucket_key| RequestedEncryption::ByDefault { bucket_key })
            }
            Ok(WriteEncryption::Store) => Some(RequestedEncryption::Store),
            Ok(WriteEncryption::Kms { key, context, bucket_key }) => {
                let (key, context) = (key.clone().map(KmsKeyId), context.clone());
                Some(RequestedEncryption::Kms { key, context, bucket_key: *bucket_key })
            }
            Ok(WriteEncryption::Customer(key)) => {
                let salt = Salt(cx.shared.entropy.u128().to_be_bytes());
                let check = KeyCheck(key.content_key().check(salt)?);
                Some(RequestedEncryption::Customer { salt, check })
            }
        })
    }

    /// Returns whether the requested encryption differs from that of an existing object. Fails if
    /// the headers are invalid.
    pub(super) fn differs_from(&self, has: Option<&EncryptionInfo>) -> Result<bool, S3Error> {
        let scheme = has.map(|info| &info.scheme);
        Ok(match &self.0 {
            Err(error) => return Err(error.clone()),
            Ok(WriteEncryption::ByDefault { .. }) => false,
            Ok(WriteEncryption::Store) => scheme != Some(&EncryptionScheme::Store),
            Ok(WriteEncryption::Kms { key: asked, context: asked_context, .. }) => match scheme {
                Some(EncryptionScheme::Kms(KmsEncryption { key, context, .. })) => {
                    asked.as_ref().is_some_and(|asked| *asked != key.0)
                        || asked_context.is_some() && asked_context != context
                }
                _ => true,
            },
            Ok(WriteEncryption::Customer(_)) => {
                !matches!(scheme, Some(EncryptionScheme::Customer(_)))
            }
        })
    }

    pub(super) fn customer(&self) -> Option<&CustomerKey> {
        match &self.0 {
            Ok(WriteEncryption::Customer(key)) => Some(key),
            Ok(_) | Err(_) => None,
        }
    }

    /// Returns the S3 error for an encryption request that the OM rejected. If the headers were
    /// invalid, returns the deferred parse error instead.
    pub(super) fn rejected(&self, why: &EncryptionRejected) -> S3Error {
        match (&self.0, why) {
            (Err(error), EncryptionRejected::Unusable) => error.clone(),
            (_, why) => rejected(why),
        }
    }
}

/// Returns the S3 error for an encryption request that the OM rejected.
pub(super) fn rejected(why: &EncryptionRejected) -> S3Error {
    let argument =
        |message: &'static str| S3Error::with_message(S3ErrorCode::InvalidArgument, message);
    match why {
        EncryptionRejected::Unusable => S3ErrorCode::InternalError.into(),
        EncryptionRejected::NoKeyNamed => argument(
            "Server Side Encryption with AWS KMS managed key requires HTTP header \
             x-amz-server-side-encryption-aws-kms-key-id",
        ),
        EncryptionRejected::NoSuchKey(key) => {
            S3Error::with_message(S3ErrorCode::KmsNotFound, format!("Key '{key}' does not exist"))
        }
        EncryptionRejected::KeyDisabled(key) => {
            S3Error::with_message(S3ErrorCode::KmsDisabled, format!("{key} is disabled."))
        }
        EncryptionRejected::NotKms => argument(
            "A bucket key can be used only with Server Side Encryption with AWS KMS managed keys",
        ),
        EncryptionRejected::Anonymous => argument(
            "Requests specifying Server Side Encryption with AWS KMS managed keys require AWS \
             Signature Version 4.",
        ),
    }
}

/// Checks that the request supplies the right SSE-C key for the object or upload. If the object or
/// upload does not use SSE-C, the request must not supply a key.
pub(super) fn check_key(
    encryption: Option<&EncryptionInfo>,
    customer: Option<&CustomerKey>,
) -> Result<(), S3Error> {
    let other_key = S3Error::invalid_request(
        "The provided encryption parameters did not match the ones used originally to encrypt the \
         object.",
    );
    compare_key(encryption, customer, other_key)
}

/// Checks the SSE-C key of a read. Unlike [`check_key`], it returns `AccessDenied` for a wrong key,
/// as AWS does.
pub(super) fn check_read_key(
    encryption: Option<&EncryptionInfo>,
    customer: Option<&CustomerKey>,
) -> Result<(), S3Error> {
    compare_key(encryption, customer, S3ErrorCode::AccessDenied.into())
}

fn compare_key(
    encryption: Option<&EncryptionInfo>,
    customer: Option<&CustomerKey>,
    other_key: S3Error,
) -> Result<(), S3Error> {
    match (encryption, customer) {
        (Some(EncryptionInfo { scheme: EncryptionScheme::Customer(check), salt }), Some(key)) => {
            if key.content_key().check(*salt)? == check.0 {
                Ok(())
            } else {
                Err(other_key)
            }
        }
        (Some(EncryptionInfo { scheme: EncryptionScheme::Customer(_), .. }), None) => {
            Err(S3Error::invalid_request(
                "The object was stored using a form of Server Side Encryption. The correct \
                 parameters must be provided to retrieve the object.",
            ))
        }
        (_, Some(_)) => Err(S3Error::invalid_request(
            "The encryption parameters are not applicable to this object.",
        )),
        (_, None) => Ok(()),
    }
}

/// Returns an object's data location and decryption parameters. Fails if the client did not supply
/// the correct key.
pub(crate) fn located(
    read: &mut ObjectRead,
    customer: Option<&CustomerKey>,
) -> Result<Located, S3Error> {
    check_read_key(read.info.encryption.as_ref(), customer)?;
    let opening = match read.open_with.take() {
        None => None,
        Some(with) => {
            let key = with.data_key.as_ref().map(|key| ContentKey::new(key.bytes()));
            let key = key.or_else(|| customer.map(CustomerKey::content_key));
            Some((key.ok_or_else(|| S3Error::new(S3ErrorCode::InternalError))?, with))
        }
    };
    Ok(Located { object: read.info.object, pieces: std::mem::take(&mut read.pieces), opening })
}

/// Key and parameters for encrypting the data of one write.
pub(crate) struct Sealing {
    info: EncryptionInfo,
    key: ContentKey,
    stream: Salt,
}

impl Sealing {
    /// Combines the OM's reply with the customer-provided key, if any. Returns `None` if the object
    /// is not encrypted.
    pub(crate) fn new(
        sealed: Option<EncryptionParameters>,
        customer: Option<&CustomerKey>,
    ) -> Result<Option<Self>, S3Error> {
        check_key(sealed.as_ref().map(|sealed| &sealed.info), customer)?;
        let Some(EncryptionParameters { info, data_key, stream }) = sealed else { return Ok(None) };
        let key = match (data_key, customer) {
            (Some(data_key), None) => ContentKey::new(data_key.bytes()),
            (None, Some(customer)) => customer.content_key(),
            (Some(_), Some(_)) | (None, None) => return Err(S3ErrorCode::InternalError.into()),
        };
        Ok(Some(Self { info, key, stream }))
    }

    pub(crate) fn sealer(&self) -> Result<StreamEncryptor, S3Error> {
        StreamEncryptor::new(&self.key, self.stream)
    }

    /// Returns the ETag, which follows S3's rules. For unencrypted objects and SSE-S3, it is the
    /// MD5 of the content. For SSE-KMS and SSE-C, it is a keyed hash, because an MD5 would let
    /// others verify guesses about the content. The hash uses the salt of the upload, not of the
    /// stream, so a part that is sent again gets the same ETag.
    pub(super) fn etag(sealing: Option<&Self>, md5: Md5) -> Result<ETag, S3Error> {
        match sealing {
            Some(Self { info, key, .. }) if info.scheme != EncryptionScheme::Store => {
                key.tag(info.salt, md5).map(ETag::whole)
            }
            Some(_) | None => Ok(ETag::whole(md5)),
        }
    }

    pub(super) fn scheme(&self) -> &EncryptionScheme {
        &self.info.scheme
    }
}

/// An object's encryption settings, as reported in a response.
#[derive(Debug, Default)]
pub(super) struct ResponseEncryption {
    scheme: Option<EncryptionScheme>,
    /// MD5 of the customer key in the request.
    customer_md5: Option<String>,
}

impl ResponseEncryption {
    pub(super) fn new(scheme: Option<&EncryptionScheme>, customer: Option<&CustomerKey>) -> Self {
        Self { scheme: scheme.cloned(), customer_md5: customer.map(CustomerKey::md5) }
    }

    pub(super) fn write(&self, headers: &mut HeaderMap) {
        if let Some(md5) = &self.customer_md5 {
            set(headers, "x-amz-server-side-encryption-customer-algorithm", "AES256");
            set(headers, "x-amz-server-side-encryption-customer-key-md5", md5);
        }
        match &self.scheme {
            Some(EncryptionScheme::Store) => set(headers, "x-amz-server-side-encryption", "AES256"),
            Some(EncryptionScheme::Kms(KmsEncryption { key, bucket_key, .. })) => {
                set(headers, "x-amz-server-side-encryption", "aws:kms");
                set(headers, "x-amz-server-side-encryption-aws-kms-key-id", &key.0);
                if *bucket_key {
                    set(headers, "x-amz-server-side-encryption-bucket-key-enabled", "true");
                }
            }
            Some(EncryptionScheme::Customer(_)) | None => {}
        }
    }

    /// Sets the same headers as [`Self::write`], and also the encryption context. Only the client
    /// that chose the context may see it.
    pub(super) fn write_new(&self, headers: &mut HeaderMap) {
        self.write(headers);
        if let Some(EncryptionScheme::Kms(KmsEncryption { context: Some(context), .. })) =
            &self.scheme
        {
            set(
                headers,
                "x-amz-server-side-encryption-context",
                encoding::base64_encode(context.as_bytes()),
            );
        }
    }
}
