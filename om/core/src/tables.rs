//! Namespace tables, with their numbers and key layouts.
//!
//! Table numbers are part of the on-disk format and are never reused. Some tables are reserved for
//! planned features, so that existing rows do not have to move later. The numbers 13 and 14 were
//! reserved for the tables of file system buckets, which use [`KEYS`] instead.

use tables::Table;

macro_rules! tables {
    ($($(#[$doc:meta])* $constant:ident = $id:literal $name:literal;)*) => {
        $($(#[$doc])* pub const $constant: Table = Table { id: $id, name: $name };)*

        /// All tables, in numeric order.
        pub const ALL: &[Table] = &[$($constant),*];
    };
}

tables! {
    /// `volume` → [`VolumeRow`](crate::rows::VolumeRow).
    VOLUMES = 1 "volumes";
    /// `volume \0 bucket` → id of the bucket that currently has this name.
    BUCKET_NAMES = 2 "bucket names";
    /// `bucket id be64` → [`BucketRow`](crate::rows::BucketRow).
    BUCKETS = 3 "buckets";
    /// `owner \0 volume \0 bucket` → bucket id. Index for ListBuckets.
    USER_BUCKETS = 4 "user buckets";
    /// `bucket id be64 · key` → [`KeyRow`](crate::rows::KeyRow), the current version. A key whose
    /// current version is a delete marker has no row here, so a listing reads only keys that it
    /// returns. The delete marker is in [`VERSIONS`].
    ///
    /// `bucket id be64 · parent id be64 · name` in file system buckets, with a slash after the name
    /// of a directory ([`paths`](crate::paths)).
    KEYS = 5 "keys";
    /// `bucket id be64 · key \0 · !sequence be64` → [`VersionRow`](crate::rows::VersionRow):
    /// noncurrent versions and delete markers, newest first.
    VERSIONS = 6 "versions";
    /// `object id be64` → [`SessionRow`](crate::rows::SessionRow): open writes, with blocks that
    /// are allocated but not committed.
    OPEN_KEYS = 7 "open keys";
    /// `bucket id be64 · key \0 · upload id be128` → [`UploadRow`](crate::rows::UploadRow).
    UPLOADS = 8 "uploads";
    /// `bucket id be64 · key \0 · upload id be128 · part be16` → [`PartRow`](crate::rows::PartRow).
    PARTS = 9 "parts";
    /// `bucket id be64 · key \0 · upload id be128` → [`CompletedRow`](crate::rows::CompletedRow),
    /// kept for about a day.
    COMPLETED_UPLOADS = 10 "completed uploads";
    /// `time be64 · log index be64 · ordinal be32` → [`ReclaimRow`](crate::rows::ReclaimRow):
    /// blocks to reclaim from datanodes.
    DELETED = 11 "deleted";
    /// `container be64 · local be64` → number of references to a block, not counting the first. A
    /// live block without a row has exactly one reference.
    BLOCK_REFS = 12 "block references";
    /// `bucket id be64 · prefix` → [`NativeAcl`](crate::rows::NativeAcl). The empty prefix contains
    /// the ACL of the bucket itself.
    PREFIXES = 15 "prefixes";
    /// `user` → [`UserRow`](crate::rows::UserRow).
    USERS = 16 "users";
    /// `access key` → [`AccessKeyRow`](crate::rows::AccessKeyRow).
    ACCESS_KEYS = 17 "access keys";
    /// `user \0 access key` → nothing. Index of access keys by account.
    USER_ACCESS_KEYS = 18 "user access keys";
    /// `address in lower case` → user.
    EMAILS = 19 "e-mail addresses";
    /// `account \0 name in lower case` → [`IamGroupRow`](crate::rows::IamGroupRow).
    GROUPS = 20 "groups";
    /// `account \0 name in lower case` → [`RoleRow`](crate::rows::RoleRow).
    ROLES = 21 "roles";
    /// `account \0 name in lower case` → [`ManagedPolicyRow`](crate::rows::ManagedPolicyRow).
    POLICIES = 22 "policies";
    /// `account \0 sequence be64` → access key of a delegation token.
    DELEGATION_TOKENS = 23 "delegation tokens";
    /// `access key of a temporary credential` → [`CredentialRow`](crate::rows::CredentialRow).
    SESSIONS = 24 "sessions";
    /// `name` → a single value, such as the check value of the secrets encryption key.
    META = 25 "meta";
    /// `bucket id be64` → nothing. Deleted buckets whose uploads have not been freed yet.
    DELETED_BUCKETS = 26 "ending buckets";
    /// `time be64 · key of COMPLETED_UPLOADS` → nothing. Index of completed uploads by time.
    COMPLETED_BY_TIME = 27 "completed uploads by time";
    /// `user \0 volume` → nothing. Reserved.
    USER_VOLUMES = 28 "user volumes";
    /// `bucket id be64 · key` → sequence number of the key's null version, if it is in
    /// [`VERSIONS`].
    NULL_VERSIONS = 29 "null versions";
    /// `access key` → [`RevokedKeyRow`](crate::rows::RevokedKeyRow): access keys that the
    /// configuration must not restore.
    REVOKED_KEYS = 30 "revoked access keys";
    /// `bucket id be64 · kind` → [`BucketConfigRow`](crate::rows::BucketConfigRow): bucket
    /// configuration documents.
    BUCKET_CONFIGS = 31 "bucket configurations";
    /// `bucket id be64` → log entry that set the lifecycle rules. Contains only buckets with rules.
    LIFECYCLE_BUCKETS = 32 "buckets with a lifecycle";
    /// `bucket id be64` → id of the bucket that was the log target when logging was set up.
    /// Contains only buckets with access logging enabled.
    LOGGED_BUCKETS = 33 "logged buckets";
    /// `destination \0 sequence be64` → [`EventRow`](crate::rows::EventRow): notifications that are
    /// waiting for delivery.
    EVENTS = 34 "events";
    /// `destination \0 sequence be64` → [`DeadEventRow`](crate::rows::DeadEventRow): dead-lettered
    /// notifications.
    DEAD_EVENTS = 35 "dead events";
    /// `bucket id be64 · directory id be64` → nothing. Deleted directories whose contents have not
    /// been freed yet. Their bucket may have been deleted, too.
    DELETED_DIRECTORIES = 38 "deleted directories";
    /// `log index be64` → the bytes of a small object ([`inline`](crate::inline)).
    INLINE_DATA = 39 "inline data";
    /// `name` → [`KmsKeyRow`](crate::rows::KmsKeyRow): keys of the built-in KMS.
    KMS_KEYS = 40 "kms keys";
    /// `account \0 name in lower case` → [`IamUserRow`](crate::rows::IamUserRow).
    IAM_USERS = 50 "iam users";
    /// `account \0 name in lower case \0 access key` → nothing. Index of access keys by IAM user.
    IAM_ACCESS_KEYS = 51 "access keys of iam users";
    /// `number be64` → account.
    ACCOUNT_NUMBERS = 52 "account numbers";
    /// `account` → [`AccountRow`](crate::rows::AccountRow): settings that apply to the whole
    /// account.
    IAM_ACCOUNTS = 53 "iam accounts";
    /// `account \0 host and path` → [`OidcProviderRow`](crate::rows::OidcProviderRow).
    OIDC_PROVIDERS = 54 "oidc providers";
    /// `expiry be64 · access key` → nothing. Index of temporary credentials by expiry.
    SESSIONS_BY_EXPIRY = 55 "sessions by expiry";
    /// `access key` → [`KeyUseRow`](crate::rows::KeyUseRow).
    KEY_USES = 56 "uses of access keys";
    /// `volume` → [`NativeAcl`](crate::rows::NativeAcl).
    VOLUME_ACLS = 61 "acls of volumes";
    /// `bucket id be64` → [`BucketUsageRow`](crate::rows::BucketUsageRow).
    BUCKET_USAGE = 70 "usage of buckets";
    /// `volume` → [`VolumeUsageRow`](crate::rows::VolumeUsageRow).
    VOLUME_USAGE = 71 "usage of volumes";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_numbers_are_distinct_and_ascend() {
        assert!(ALL.windows(2).all(|pair| pair[0].id < pair[1].id));
    }
}
