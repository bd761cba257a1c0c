//! Starts a multipart upload.

use minicbor::{Decode, Encode};
use om_types::PathConflict;
use tables::WriteTables;
use types::{
    Acl, ChecksumAlgorithm, ChecksumType, LogIndex, ObjectLock, Replication, Timestamp, UploadId,
};

use super::ApplyResult;
use super::rejections::existing_bucket;
use crate::paths;
use crate::rows::{self, Encryption, ObjectAttributes, UploadKey, UploadRow, UserId, upload_key};
use crate::tables::UPLOADS;

/// Starts an upload and returns its id. If a client retries the request, it gets the id from the
/// first attempt, even though the leader has generated a new one.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CreateUpload {
    #[n(0)]
    pub at: UploadKey,
    /// Account that initiates the upload. `None` means the bucket owner.
    #[n(1)]
    pub initiator: Option<UserId>,
    #[n(2)]
    pub attributes: ObjectAttributes,
    #[n(3)]
    pub storage_class: Option<String>,
    #[n(4)]
    pub checksum: Option<(ChecksumAlgorithm, ChecksumType)>,
    #[n(5)]
    pub now: Timestamp,
    #[n(6)]
    pub lock: Option<ObjectLock>,
    /// Encryption settings shared by all parts. `None` if unencrypted.
    #[n(7)]
    pub encryption: Option<Encryption>,
    #[n(8)]
    pub acl: Option<Acl>,
    /// Owner of the completed object. `None` means the initiator.
    #[n(9)]
    pub owner: Option<UserId>,
    /// Replication config for the parts' blocks. `None` uses the bucket's.
    #[n(10)]
    pub replication: Option<Replication>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum CreateUploadRejected {
    #[n(0)]
    NoSuchBucket,
    /// The request specifies a lock, but Object Lock is not enabled for the bucket.
    #[n(1)]
    NoObjectLock,
    #[n(20)]
    Path(#[n(0)] PathConflict),
}

impl CreateUpload {
    pub(super) fn apply(
        self,
        _: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<UploadId, CreateUploadRejected> {
        let bucket = existing_bucket(tables, self.at.bucket)?;
        if self.lock.is_some() && bucket.object_lock.is_none() {
            return Err(CreateUploadRejected::NoObjectLock.into());
        }
        // Directories hold no data, so an upload cannot create one. Reject it before the client
        // sends the first part.
        paths::check(tables, bucket.id, &self.at.key, 1)?;
        let initiator = self.initiator.unwrap_or(bucket.owner);
        let row = UploadRow {
            owner: self.owner.unwrap_or_else(|| initiator.clone()),
            initiator,
            initiated: self.now,
            attributes: self.attributes,
            storage_class: self.storage_class,
            checksum: self.checksum,
            lock: self.lock,
            encryption: self.encryption,
            acl: self.acl,
            replication: self.replication,
        };
        rows::put(tables, UPLOADS, &upload_key(&self.at), &row);
        Ok(self.at.upload)
    }
}
