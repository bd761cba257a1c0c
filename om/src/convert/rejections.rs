//! Maps command rejections to the corresponding API rejections.

use om_api as api;
use om_api::BucketRejected::NoSuchBucket;
use om_core as core;

use super::IntoApi;

/// Converts each variant to the API variant of the same name. The variant after `lacks` becomes
/// `NoSuchBucket`, and the variant after `denies` becomes `AccessDenied`.
macro_rules! rejections {
    ($($core:ident => $api:ident {
        $($variant:ident $(($field:ident))?),* $(; lacks $bucket:ident)? $(; denies $denied:ident)?
    })*) => {$(
        impl IntoApi for core::$core {
            type Api = api::$api;
            fn into_api(self) -> api::$api {
                match self {
                    $(Self::$variant $(($field))? => api::$api::$variant $(($field))?,)*
                    $(Self::$bucket => api::$api::Bucket(NoSuchBucket),)?
                    $(Self::$denied => api::$api::Bucket(api::Denied::AccessDenied.into()),)?
                }
            }
        }
    )*};
}

rejections! {
    DeleteBucketRejected => DeleteBucketRejected { NotEmpty; lacks NoSuchBucket }
    SetVersioningRejected => SetVersioningRejected { HasObjectLock, FileSystem; lacks NoSuchBucket }
    SetBucketLockRejected => SetBucketLockRejected { NotVersioned, FileSystem; lacks NoSuchBucket }
    AppendKeyRejected => AppendRejected {
        NoSuchSession, NoSuchKey, PreconditionFailed(which), ForeignBlock, BaseChanged,
        TooManyParts, TooLarge, Encrypted, Path(conflict), QuotaExceeded(why); lacks NoSuchBucket
    }
    RenameKeyRejected => RenameRejected {
        NoSuchSource, PreconditionFailed(which), NoSuchKey, OntoItself, Changed, Path(conflict),
        QuotaExceeded(why); lacks NoSuchBucket; denies ForeignObject
    }
    UpdateVersionRejected => UpdateVersionRejected {
        NoSuchKey, NoSuchVersion, DeleteMarker(version), NoObjectLock, Locked, Changed;
        lacks NoSuchBucket
    }
    CommitKeyRejected => CommitRejected {
        NoSuchSession, PreconditionFailed(which), NoSuchKey, ForeignBlock, NoObjectLock,
        Path(conflict), QuotaExceeded(why); lacks NoSuchBucket; denies ForeignObject
    }
    DeleteKeyRejected => DeleteKeyRejected {
        PreconditionFailed(which), Locked, NoSuchKey, NotEmpty;
        lacks NoSuchBucket; denies ForeignObject
    }
    CopyKeyRejected => CopyRejected {
        NoSuchSourceBucket, NoSuchSourceKey, NoSuchSourceVersion, SourceIsDeleteMarker,
        PreconditionFailed(which), NoSuchKey, OntoItself, TooLarge, NeedsBytes, NoObjectLock,
        Changed, Path(conflict), QuotaExceeded(why); lacks NoSuchBucket; denies ForeignObject
    }
    CreateUploadRejected => CreateUploadRejected {
        NoObjectLock, Path(conflict); lacks NoSuchBucket
    }
    CommitPartRejected => CommitPartRejected {
        NoSuchUpload, NoSuchSession, ForeignBlock, QuotaExceeded(why); lacks NoSuchBucket
    }
    CopyPartRejected => CopyPartRejected {
        NoSuchSourceBucket, NoSuchSourceKey, NoSuchSourceVersion, SourceIsDeleteMarker,
        PreconditionFailed(which), NoSuchUpload, InvalidRange, TooLarge, NeedsBytes, Changed,
        QuotaExceeded(why); lacks NoSuchBucket
    }
    CompleteUploadRejected => CompleteUploadRejected {
        NoSuchUpload, InvalidPart(part), InvalidPartOrder, PartTooSmall(part), PartChanged(part),
        PreconditionFailed(which), NoSuchKey, TooLarge, Path(conflict), QuotaExceeded(why);
        lacks NoSuchBucket; denies ForeignObject
    }
    AbortUploadRejected => AbortUploadRejected { NoSuchUpload; lacks NoSuchBucket }
    EnsureUserRejected => EnsureUserRejected { AccessKeyTaken, EmailTaken, VolumeFixed(volume) }
    CreateSecretRejected => SecretRejected { NoSuchUser, SecretExists, TooMany, AccessKeyTaken }
    RevokeSecretRejected => SecretRejected { NoSuchUser, NoSecret }
    VolumeRejected => VolumeRejected {
        NoSuchVolume, Exists, NotEmpty, NoSuchUser, QuotaTooSmall, NoSuchBucket, HasAccounts,
        Permanent
    }
}

impl IntoApi for core::DeleteKeysRejected {
    type Api = api::BucketRejected;
    fn into_api(self) -> api::BucketRejected {
        match self {
            Self::NoSuchBucket => NoSuchBucket,
        }
    }
}

impl IntoApi for core::MoveBytesRejected {
    type Api = api::MoveRejected;
    fn into_api(self) -> api::MoveRejected {
        match self {
            Self::NoSuchSession | Self::NotAsPlanned => api::MoveRejected::Gone,
            Self::ForeignBlock => api::MoveRejected::ForeignBlock,
        }
    }
}

impl IntoApi for core::CreateAccountRejected {
    type Api = api::AccountRejected;
    fn into_api(self) -> api::AccountRejected {
        match self {
            Self::Exists => api::AccountRejected::Exists,
            Self::Invalid(why) => api::AccountRejected::Invalid(why.into_api()),
        }
    }
}

impl IntoApi for core::UpdateAccountRejected {
    type Api = api::AccountRejected;
    fn into_api(self) -> api::AccountRejected {
        match self {
            Self::NoSuchAccount => api::AccountRejected::NoSuchAccount,
            Self::EmailTaken => api::AccountRejected::Invalid(api::EnsureUserRejected::EmailTaken),
            Self::LastAdministrator => api::AccountRejected::LastAdministrator,
        }
    }
}

impl IntoApi for core::DeleteAccountRejected {
    type Api = api::AccountRejected;
    fn into_api(self) -> api::AccountRejected {
        match self {
            Self::NoSuchAccount => api::AccountRejected::NoSuchAccount,
            Self::LastAdministrator => api::AccountRejected::LastAdministrator,
            Self::Has(belongings) => api::AccountRejected::Has(belongings),
        }
    }
}

impl IntoApi for core::SetBucketConfigRejected {
    type Api = api::SetBucketConfigRejected;
    fn into_api(self) -> api::SetBucketConfigRejected {
        match self {
            Self::NoSuchBucket => api::SetBucketConfigRejected::Bucket(NoSuchBucket),
            Self::NoSuchLogTarget => api::SetBucketConfigRejected::NoSuchLogTarget,
            Self::InvalidTags(why) => api::SetBucketConfigRejected::Invalid(why),
            Self::InvalidLogTarget(why) => api::SetBucketConfigRejected::InvalidLogTarget(why),
        }
    }
}
