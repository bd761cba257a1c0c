//! Completes a multipart upload by assembling its parts into an object.

use minicbor::{Decode, Encode};
use om_types::{CompletedPart, PathConflict, QuotaExceeded, WriteCondition};
use tables::{ReadTables, StorageFault, WriteTables};
use types::{ETag, LogIndex, ObjectId, PartNumber, Precondition, Timestamp};

use super::ApplyResult;
use super::new_object::NewObject;
use super::rejections::existing_bucket;
use super::shared::KeyCommitted;
use crate::blocks::FreedBlocks;
use crate::namespace;
use crate::notifications::{Event, note};
use crate::paths;
use crate::quota;
use crate::replace_limit::{self, ReplaceLimit};
use crate::rows::{
    self, CompletedRow, EventKind, ObjectChecksum, ObjectProperties, Origin, PartEntry, PartRow,
    Sequence, UploadKey, UploadRow, completed_time_key, keys_under, part_key, parts_prefix,
    upload_key,
};
use crate::sizes;
use crate::tables::{COMPLETED_BY_TIME, COMPLETED_UPLOADS, PARTS, UPLOADS};

/// Assembles the client-specified parts into an object, frees the remaining parts, and stores the
/// reply in case the client retries.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CompleteUpload {
    #[n(0)]
    pub at: UploadKey,
    /// Parts in ascending order.
    #[n(1)]
    pub parts: Vec<CompletedPart>,
    #[n(2)]
    pub etag: ETag,
    #[n(3)]
    pub checksum: Option<ObjectChecksum>,
    #[n(4)]
    pub condition: WriteCondition,
    #[n(5)]
    pub object: ObjectId,
    /// Minimum size of every part except the last one.
    #[n(6)]
    pub min_part_size: u64,
    #[n(7)]
    pub max_size: u64,
    #[n(8)]
    pub now: Timestamp,
    /// Request origin reported in event notifications. `None` if the bucket has no notifications.
    #[n(9)]
    pub origin: Option<Origin>,
    /// `None` allows the object to replace any existing object.
    #[n(10)]
    pub replace_limit: Option<ReplaceLimit>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum CompleteUploadRejected {
    #[n(0)]
    NoSuchBucket,
    #[n(1)]
    NoSuchUpload,
    #[n(2)]
    InvalidPart(#[n(0)] u16),
    #[n(3)]
    InvalidPartOrder,
    #[n(4)]
    PartTooSmall(#[n(0)] u16),
    #[n(5)]
    PartChanged(#[n(0)] u16),
    #[n(6)]
    PreconditionFailed(#[n(0)] Option<Precondition>),
    #[n(7)]
    NoSuchKey,
    #[n(8)]
    TooLarge,
    /// The request may not replace the existing object, because it belongs to another account.
    #[n(9)]
    ForeignObject,
    #[n(20)]
    Path(#[n(0)] PathConflict),
    #[n(21)]
    QuotaExceeded(#[n(0)] QuotaExceeded),
}

impl CompleteUpload {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<KeyCommitted, CompleteUploadRejected> {
        let bucket = existing_bucket(tables, self.at.bucket)?;
        let upload_at = upload_key(&self.at);
        let Some(upload) = rows::get::<UploadRow>(tables, UPLOADS, &upload_at)? else {
            let before: Option<CompletedRow> = rows::get(tables, COMPLETED_UPLOADS, &upload_at)?;
            let same =
                before.filter(|before| before.answer.etag == self.etag).map(|before| before.answer);
            return Ok(same.ok_or(CompleteUploadRejected::NoSuchUpload)?);
        };
        let parts = self.named_parts(tables)?;
        let size = self.total_size(&parts)?;
        if replace_limit::forbids(self.replace_limit.as_ref(), tables, &bucket, &self.at.key)? {
            return Err(CompleteUploadRejected::ForeignObject.into());
        }
        paths::check(tables, bucket.id, &self.at.key, size)?;
        let replaced = namespace::current(tables, bucket.id, &self.at.key)?;
        self.condition.check(replaced.as_ref().map(|row| &row.head.etag))?;
        // The parts already count toward bucket usage, so the object adds no bytes.
        quota::check_object(tables, &bucket, &self.at.key, 0)?;

        let mut freed = FreedBlocks::default();
        self.remove_upload(tables, &mut freed)?;
        let object = self.object(log, size, &upload, parts);
        let answer = object.put(tables, &bucket, &self.at.key, replaced, &mut freed)?;
        let event = Event::created(EventKind::CompleteUpload, &self.at.key, &answer);
        note(tables, &bucket, event, Sequence::new(log, 0), self.origin.as_ref())?;
        let completed = CompletedRow { upload, answer: answer.clone(), completed: self.now };
        rows::put(tables, COMPLETED_UPLOADS, &upload_at, &completed);
        tables.put(COMPLETED_BY_TIME, &completed_time_key(self.now, &upload_at), Vec::new());
        freed.write(tables, log, self.now)?;
        Ok(answer)
    }

    /// Returns the client-specified parts, provided they have not changed since the client listed
    /// them.
    fn named_parts(
        &self,
        tables: &dyn ReadTables,
    ) -> ApplyResult<Vec<(PartNumber, PartRow)>, CompleteUploadRejected> {
        if self.parts.windows(2).any(|pair| pair[0].number >= pair[1].number) {
            return Err(CompleteUploadRejected::InvalidPartOrder.into());
        }
        let mut parts = Vec::with_capacity(self.parts.len());
        for named in &self.parts {
            let number = named.number.get();
            match rows::get::<PartRow>(tables, PARTS, &part_key(&self.at, named.number))? {
                Some(row) if row.etag != named.etag => {
                    return Err(CompleteUploadRejected::InvalidPart(number).into());
                }
                Some(row) if row.object != named.object => {
                    return Err(CompleteUploadRejected::PartChanged(number).into());
                }
                Some(row) => parts.push((named.number, row)),
                None => return Err(CompleteUploadRejected::InvalidPart(number).into()),
            }
        }
        if parts.is_empty() {
            Err(CompleteUploadRejected::InvalidPart(0).into())
        } else {
            Ok(parts)
        }
    }

    fn total_size(&self, parts: &[(PartNumber, PartRow)]) -> Result<u64, CompleteUploadRejected> {
        let (_, all_but_last) = parts.split_last().ok_or(CompleteUploadRejected::InvalidPart(0))?;
        if let Some((number, _)) =
            all_but_last.iter().find(|(_, row)| row.size < self.min_part_size)
        {
            return Err(CompleteUploadRejected::PartTooSmall(number.get()));
        }
        let size = parts.iter().try_fold(0u64, |sum, (_, row)| sum.checked_add(row.size));
        size.filter(|size| *size <= self.max_size).ok_or(CompleteUploadRejected::TooLarge)
    }

    /// Removes the upload and all its parts. The selected parts' block references pass to the new
    /// object, and the rest are dropped.
    fn remove_upload(
        &self,
        tables: &mut dyn WriteTables,
        freed: &mut FreedBlocks,
    ) -> Result<(), StorageFault> {
        let (keys, _) = keys_under(tables, PARTS, &parts_prefix(&self.at), usize::MAX)?;
        let named: Vec<Vec<u8>> =
            self.parts.iter().map(|part| part_key(&self.at, part.number)).collect();
        for key in keys {
            if named.binary_search(&key).is_err()
                && let Some(row) = rows::get::<PartRow>(tables, PARTS, &key)?
            {
                freed.drop_pieces(tables, row.pieces)?;
            }
            tables.delete(PARTS, &key);
        }
        tables.delete(UPLOADS, &upload_key(&self.at));
        Ok(())
    }

    fn object(
        &self,
        log: LogIndex,
        size: u64,
        upload: &UploadRow,
        parts: Vec<(PartNumber, PartRow)>,
    ) -> NewObject {
        let is_sealed = upload.encryption.is_some();
        let was_right = parts
            .iter()
            .all(|(_, row)| row.salt.is_some() == is_sealed && sizes::part_mismatch(row).is_none());
        let entries = parts.iter().map(|(number, row)| PartEntry {
            number: *number,
            size: row.size,
            checksum: row.checksum.clone(),
            salt: row.salt,
        });
        NewObject {
            object: self.object,
            sequence: Sequence::new(log, 0),
            modified: self.now,
            size,
            etag: self.etag,
            parts: entries.collect(),
            pieces: parts.into_iter().flat_map(|(_, row)| row.pieces).collect(),
            was_right,
            properties: ObjectProperties { checksum: self.checksum.clone(), ..upload.properties() },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::SessionEncryption;
    use crate::testing::{Namespace, etag, sealed_object};
    use types::Salt;

    fn complete(at: &UploadKey, parts: &[(u64, ETag, ObjectId)]) -> CompleteUpload {
        let part = |(number, etag, object): &(u64, ETag, ObjectId)| CompletedPart {
            number: PartNumber::new(*number).expect("legal"),
            etag: *etag,
            object: *object,
        };
        CompleteUpload {
            replace_limit: None,
            origin: None,
            at: at.clone(),
            parts: parts.iter().map(part).collect(),
            etag: ETag { parts: Some(parts.len() as u16), ..etag(200) },
            checksum: None,
            condition: WriteCondition::Always,
            object: ObjectId(1 << 40),
            min_part_size: 5,
            max_size: 1000,
            now: Timestamp(80),
        }
    }

    struct Uploaded {
        om: Namespace,
        at: UploadKey,
        parts: Vec<(u64, ETag, ObjectId)>,
    }

    /// Creates an upload with parts of 10, 10 and 3 bytes in blocks 1, 2 and 3.
    fn uploaded() -> Uploaded {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let at = om.create_upload(bucket, "big");
        let parts = [(1, 10), (2, 10), (3, 3)].map(|(number, size)| {
            let part = om.write_part(&at, number, [(u64::from(number), size)]);
            (u64::from(number), part.etag, part.object)
        });
        Uploaded { om, at, parts: parts.to_vec() }
    }

    #[test]
    fn the_parts_become_one_object_in_their_order() {
        let Uploaded { mut om, at, parts } = uploaded();
        let committed = om.apply(complete(&at, &parts)).expect("all parts are there");
        assert_eq!(committed.size, 23);
        let row = om.current(at.bucket, "big").expect("it is visible");
        assert_eq!(
            row.body.pieces.iter().map(|piece| piece.block.local).collect::<Vec<_>>(),
            [1, 2, 3]
        );
        assert_eq!(row.body.parts.iter().map(|part| part.size).collect::<Vec<_>>(), [10, 10, 3]);
        assert_eq!(om.deleted_blocks(), []);
        om.check();
    }

    #[test]
    fn a_sealed_object_keeps_its_uploads_key_and_each_parts_salt() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let at = om.create_sealed_upload(bucket, "big", sealed_object(7));
        let parts = [(1, 10), (2, 3)].map(|(number, size)| {
            let session =
                om.open_sealed(bucket, [number], SessionEncryption::Part(Salt([number as u8; 16])));
            let part = om
                .apply(om.part_of(session, &at, number as u16, [(number, size + 16)]))
                .expect("the upload exists");
            (number, part.etag, part.object)
        });
        assert_eq!(om.apply(complete(&at, &parts)).expect("all parts are there").size, 13);
        let row = om.current(bucket, "big").expect("it is visible");
        assert_eq!(row.body.encryption, Some(sealed_object(7)));
        assert_eq!(
            row.body.parts.iter().map(|part| part.salt).collect::<Vec<_>>(),
            [Some(Salt([1; 16])), Some(Salt([2; 16]))]
        );
        om.check();
    }

    #[test]
    fn parts_that_are_not_named_are_freed() {
        let Uploaded { mut om, at, parts } = uploaded();
        om.apply(complete(&at, &[parts[0], parts[2]])).expect("two parts are enough");
        assert_eq!(om.deleted_blocks(), [2]);
        om.check();
    }

    #[test]
    fn a_repeated_completion_gets_the_first_reply() {
        let Uploaded { mut om, at, parts } = uploaded();
        let first = om.apply(complete(&at, &parts)).expect("all parts are there");
        let again = CompleteUpload {
            object: ObjectId(1 << 41),
            now: Timestamp(90),
            ..complete(&at, &parts)
        };
        assert_eq!(om.apply(again), Ok(first));
        let other = complete(&at, &parts[..1]);
        assert_eq!(om.apply(other), Err(CompleteUploadRejected::NoSuchUpload));
        om.check();
    }

    #[test]
    fn a_completion_that_is_refused_leaves_the_upload_as_it_was() {
        use CompleteUploadRejected::*;
        let Uploaded { mut om, at, parts } = uploaded();
        let wrong_tag = [(1, etag(99), parts[0].2)];
        let other_write = [(1, parts[0].1, ObjectId(99))];
        let absent = [parts[0], (4, etag(4), ObjectId(1))];
        let small_before_last = [parts[2], (4, etag(4), ObjectId(1))];
        let cases = [
            (complete(&at, &[parts[1], parts[0]]), InvalidPartOrder),
            (complete(&at, &[parts[0], parts[0]]), InvalidPartOrder),
            (complete(&at, &wrong_tag), InvalidPart(1)),
            (complete(&at, &other_write), PartChanged(1)),
            (complete(&at, &absent), InvalidPart(4)),
            (complete(&at, &small_before_last), InvalidPart(4)),
            (complete(&at, &[]), InvalidPart(0)),
            (CompleteUpload { min_part_size: 11, ..complete(&at, &parts) }, PartTooSmall(1)),
            (CompleteUpload { max_size: 22, ..complete(&at, &parts) }, TooLarge),
            (
                CompleteUpload { condition: WriteCondition::IfPresent, ..complete(&at, &parts) },
                NoSuchKey,
            ),
        ];
        for (command, rejected) in cases {
            assert_eq!(om.apply(command), Err(rejected));
            om.check();
        }
        om.write(at.bucket, "big", [(9, 10)]);
        let limited = CompleteUpload {
            replace_limit: Some(ReplaceLimit { account: None }),
            ..complete(&at, &parts)
        };
        assert_eq!(om.apply(limited), Err(ForeignObject));
        om.apply(complete(&at, &parts)).expect("nothing was lost");
    }
}
