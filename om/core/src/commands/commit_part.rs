//! Commits a multipart upload part.

use minicbor::{Decode, Encode};
use om_types::{CommittedBlock, QuotaExceeded};
use tables::{StorageFault, WriteTables};
use types::sealed::plain_length;
use types::{Checksum, ETag, LogIndex, ObjectId, PartNumber, Salt, Timestamp, VersionId};

use super::ApplyResult;
use super::shared::{SessionEnd, end_session, sort_blocks};
use crate::blocks::FreedBlocks;
use crate::namespace;
use crate::quota;
use crate::rows::{
    self, PartRow, Session, SessionEncryption, SessionRow, UploadKey, UploadRow, part_key,
    upload_key,
};
use crate::sizes;
use crate::tables::{PARTS, UPLOADS};

/// Stores a part. It replaces an earlier part with the same number, so the last write to finish
/// wins. The session ends even if the commit is rejected.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CommitPart {
    #[n(0)]
    pub session: Session,
    #[n(1)]
    pub at: UploadKey,
    #[n(2)]
    pub part: PartNumber,
    #[n(3)]
    pub blocks: Vec<CommittedBlock>,
    #[n(4)]
    pub etag: ETag,
    #[n(5)]
    pub checksum: Option<Checksum>,
    #[n(6)]
    pub now: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PartCommitted {
    #[n(0)]
    pub etag: ETag,
    #[n(1)]
    pub modified: Timestamp,
    #[n(2)]
    pub size: u64,
    #[n(3)]
    pub source_version: Option<VersionId>,
    #[n(4)]
    pub object: ObjectId,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum CommitPartRejected {
    #[n(0)]
    NoSuchBucket,
    #[n(1)]
    NoSuchUpload,
    #[n(2)]
    NoSuchSession,
    #[n(3)]
    ForeignBlock,
    #[n(20)]
    QuotaExceeded(#[n(0)] QuotaExceeded),
}

impl CommitPart {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<PartCommitted, CommitPartRejected> {
        let end = SessionEnd::new(self.session, &self.blocks, log, self.now);
        end_session(tables, end, CommitPartRejected::NoSuchSession, |tables, session, freed| {
            self.link(tables, session, freed)
        })
    }

    /// Adds the part to the upload. Changes nothing if the commit is rejected.
    fn link(
        self,
        tables: &mut dyn WriteTables,
        session: &SessionRow,
        freed: &mut FreedBlocks,
    ) -> ApplyResult<PartCommitted, CommitPartRejected> {
        if self.at.bucket != session.bucket || namespace::bucket(tables, self.at.bucket)?.is_none()
        {
            return Err(CommitPartRejected::NoSuchBucket.into());
        }
        let upload = rows::get::<UploadRow>(tables, UPLOADS, &upload_key(&self.at))?
            .ok_or(CommitPartRejected::NoSuchUpload)?;
        let sorted = sort_blocks(session, &self.blocks).ok_or(CommitPartRejected::ForeignBlock)?;
        // A replication mismatch means the session was opened for a different upload.
        if session.storage.as_ref().map(|storage| storage.replication) != upload.replication {
            return Err(CommitPartRejected::NoSuchSession.into());
        }
        let (salt, size) = salt_and_size(&upload, session, sorted.stored)?;
        quota::check_part(tables, &self.at, self.part, size)?;
        freed.free_allocated(sorted.unused);
        let row = PartRow {
            object: self.session.object,
            size,
            etag: self.etag,
            checksum: self.checksum,
            modified: self.now,
            pieces: sorted.pieces,
            salt,
            range_of: None,
        };
        sizes::assert_kept(true, sizes::part_mismatch(&row));
        put_part(tables, &self.at, self.part, &row, freed)?;
        Ok(PartCommitted {
            etag: row.etag,
            modified: row.modified,
            size: row.size,
            source_version: None,
            object: row.object,
        })
    }
}

/// Returns the part's salt and plaintext size.
fn salt_and_size(
    upload: &UploadRow,
    session: &SessionRow,
    stored: u64,
) -> Result<(Option<Salt>, u64), CommitPartRejected> {
    match (&upload.encryption, &session.encryption) {
        (None, None) => Ok((None, stored)),
        (Some(_), Some(SessionEncryption::Part(salt))) => {
            Ok((Some(*salt), plain_length(stored).ok_or(CommitPartRejected::ForeignBlock)?))
        }
        // The session was not opened for this upload, so its data is encrypted with a different key
        // or not at all.
        (None, Some(_))
        | (Some(_), None)
        | (Some(_), Some(SessionEncryption::Object(_) | SessionEncryption::Append { .. })) => {
            Err(CommitPartRejected::NoSuchSession)
        }
    }
}

pub(super) fn put_part(
    tables: &mut dyn WriteTables,
    at: &UploadKey,
    part: PartNumber,
    row: &PartRow,
    freed: &mut FreedBlocks,
) -> Result<(), StorageFault> {
    let key = part_key(at, part);
    if let Some(replaced) = rows::get::<PartRow>(tables, PARTS, &key)? {
        freed.drop_pieces(tables, replaced.pieces)?;
    }
    rows::put(tables, PARTS, &key, row);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Namespace, sealed_object};

    #[test]
    fn a_part_sent_again_replaces_the_first_and_frees_it() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let upload = om.create_upload(bucket, "big");
        let first = om.write_part(&upload, 1, [(1, 10)]);
        let second = om.write_part(&upload, 1, [(2, 20)]);
        assert_ne!(first.object, second.object);
        assert_eq!(om.deleted_blocks(), [1]);
        om.check();
    }

    #[test]
    fn a_part_of_an_upload_that_was_aborted_is_refused_and_freed() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let upload = om.create_upload(bucket, "big");
        let session = om.open(bucket, [1]);
        om.apply(crate::AbortUpload { at: upload.clone(), now: Timestamp(3) }).expect("it exists");
        assert_eq!(
            om.apply(om.part_of(session, &upload, 1, [(1, 10)])),
            Err(CommitPartRejected::NoSuchUpload)
        );
        assert_eq!(om.deleted_blocks(), [1]);
        om.check();
    }

    #[test]
    fn a_part_must_be_sealed_if_and_only_if_its_upload_is() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let (plain, sealed) = (
            om.create_upload(bucket, "plain"),
            om.create_sealed_upload(bucket, "sealed", sealed_object(7)),
        );
        let part = SessionEncryption::Part(Salt([1; 16]));
        let object = SessionEncryption::Object(sealed_object(7));
        for (block, upload, encryption) in
            [(1, &plain, Some(part.clone())), (2, &sealed, None), (3, &sealed, Some(object))]
        {
            let session = match encryption {
                None => om.open(bucket, [block]),
                Some(encryption) => om.open_sealed(bucket, [block], encryption),
            };
            let outcome = om.apply(om.part_of(session, upload, 1, [(block, 17)]));
            assert_eq!(outcome, Err(CommitPartRejected::NoSuchSession), "{block}");
        }
        let session = om.open_sealed(bucket, [4], part);
        assert_eq!(
            om.apply(om.part_of(session, &sealed, 1, [(4, 17)])).map(|part| part.size),
            Ok(1)
        );
        assert_eq!(om.deleted_blocks(), [1, 2, 3]);
        om.check();
    }
}
