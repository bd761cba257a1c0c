//! Creates an upload part from an object's byte range, without copying its blocks.

use md5::{Digest, Md5 as Md5Hasher};
use minicbor::{Decode, Encode};
use om_types::QuotaExceeded;
use tables::WriteTables;
use types::{
    Checksum, ChecksumType, ETag, LogIndex, Md5, ObjectId, PartNumber, Precondition, RangeSource,
    Timestamp,
};

use super::ApplyResult;
use super::commit_part::{PartCommitted, put_part};
use super::rejections::existing_bucket;
use super::shared::CopySource;
use crate::authorized_snapshot::has_changed;
use crate::blocks::{FreedBlocks, add_reference};
use crate::namespace::{self, ByteRange, Span, pieces_under};
use crate::quota;
use crate::rows::{self, KeyHead, PartRow, Piece, UploadKey, UploadRow, upload_key};
use crate::sizes;
use crate::tables::UPLOADS;

/// Copies a range by adding references to its blocks. The bytes are never read, so this is possible
/// only if the upload has no checksums and nothing is encrypted.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CopyPart {
    #[n(0)]
    pub source: CopySource,
    #[n(1)]
    pub range: Option<ByteRange>,
    #[n(2)]
    pub at: UploadKey,
    #[n(3)]
    pub part: PartNumber,
    #[n(4)]
    pub object: ObjectId,
    #[n(5)]
    pub max_size: u64,
    #[n(6)]
    pub now: Timestamp,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum CopyPartRejected {
    #[n(0)]
    NoSuchSourceBucket,
    #[n(1)]
    NoSuchSourceKey,
    #[n(2)]
    NoSuchSourceVersion,
    #[n(3)]
    SourceIsDeleteMarker,
    #[n(4)]
    PreconditionFailed(#[n(0)] Option<Precondition>),
    #[n(5)]
    NoSuchBucket,
    #[n(6)]
    NoSuchUpload,
    #[n(7)]
    InvalidRange,
    #[n(8)]
    TooLarge,
    #[n(9)]
    NeedsBytes,
    /// The source changed after authorization.
    #[n(10)]
    Changed,
    #[n(20)]
    QuotaExceeded(#[n(0)] QuotaExceeded),
}

impl CopyPart {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<PartCommitted, CopyPartRejected> {
        let bucket = existing_bucket(tables, self.at.bucket)?;
        let upload = rows::get::<UploadRow>(tables, UPLOADS, &upload_key(&self.at))?
            .ok_or(CopyPartRejected::NoSuchUpload)?;
        let source_bucket = namespace::bucket(tables, self.source.bucket)?
            .ok_or(CopyPartRejected::NoSuchSourceBucket)?;
        let source =
            namespace::version(tables, self.source.bucket, &self.source.key, self.source.version)?;
        if has_changed(self.source.authorized.as_deref(), source.as_ref().ok()) {
            return Err(CopyPartRejected::Changed.into());
        }
        let source = source?;
        if let Err(which) = self.source.conditions.check(&source.head.etag, source.head.modified) {
            return Err(CopyPartRejected::PreconditionFailed(Some(which.of_source())).into());
        }
        let span = match self.range {
            None => Span { start: 0, end: source.head.size },
            Some(range) => match range.wholly_within(source.head.size) {
                Some(span) => span,
                None => return Err(CopyPartRejected::InvalidRange.into()),
            },
        };
        if span.length() > self.max_size {
            return Err(CopyPartRejected::TooLarge.into());
        }
        let is_kept_so = source.body.replication.unwrap_or(source_bucket.replication)
            == upload.replication.unwrap_or(bucket.replication);
        if !is_kept_so
            || upload.checksum.is_some()
            || upload.encryption.is_some()
            || source.body.encryption.is_some()
        {
            return Err(CopyPartRejected::NeedsBytes.into());
        }
        quota::check_part(tables, &self.at, self.part, span.length())?;
        let pieces: Vec<Piece> =
            pieces_under(&source.body.pieces, span).map(|placed| placed.piece).collect();
        for piece in &pieces {
            add_reference(tables, piece.block)?;
        }
        let (checksum, range_of) = checksum_of(&source.head, span);
        let row = PartRow {
            object: self.object,
            size: span.length(),
            etag: etag_of(&source.head, span),
            checksum,
            modified: self.now,
            pieces,
            salt: None,
            range_of: range_of.map(Box::new),
        };
        let was_right = sizes::object_mismatch(&source).is_none();
        sizes::assert_kept(was_right, sizes::part_mismatch(&row));
        let mut freed = FreedBlocks::default();
        put_part(tables, &self.at, self.part, &row, &mut freed)?;
        freed.write(tables, log, self.now)?;
        let source_version = source.head.unique_version();
        Ok(PartCommitted {
            etag: row.etag,
            modified: row.modified,
            size: row.size,
            source_version,
            object: row.object,
        })
    }
}

/// Returns the checksum of the new part, if the whole source is copied and has a full-object
/// checksum. If only a range is copied, returns its position and the checksum of the whole source
/// instead.
fn checksum_of(source: &KeyHead, span: Span) -> (Option<Checksum>, Option<RangeSource>) {
    let whole = source.checksum.as_ref().filter(|sum| sum.kind == ChecksumType::FullObject);
    let Some(checksum) = whole.map(|sum| sum.checksum.clone()) else { return (None, None) };
    if span == (Span { start: 0, end: source.size }) {
        return (Some(checksum), None);
    }
    (
        None,
        Some(RangeSource {
            object: source.object,
            offset: span.start,
            size: source.size,
            checksum,
        }),
    )
}

/// Returns the ETag of the new part. If the whole source is copied and is a single-part object,
/// this is the MD5 of its bytes. Otherwise, it is a digest of the source's ETag and the range. This
/// is sufficient, because clients only expect different parts to have different ETags.
fn etag_of(source: &KeyHead, span: Span) -> ETag {
    if source.etag.parts.is_none() && span == (Span { start: 0, end: source.size }) {
        return source.etag;
    }
    let mut hasher = Md5Hasher::new();
    hasher.update(source.etag.to_string());
    hasher.update(span.start.to_be_bytes());
    hasher.update(span.end.to_be_bytes());
    ETag::whole(Md5(hasher.finalize().into()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::listing::list_parts;
    use crate::rows::ObjectChecksum;
    use crate::testing::{Namespace, key, sealed_object};
    use crate::{CommitKey, ReadConditions};
    use types::{BucketId, ChecksumAlgorithm};

    fn copy(bucket: BucketId, at: &UploadKey, range: Option<ByteRange>) -> CopyPart {
        CopyPart {
            source: CopySource {
                bucket,
                key: key("source"),
                version: None,
                conditions: ReadConditions::default(),
                authorized: None,
            },
            range,
            at: at.clone(),
            part: PartNumber::new(1).expect("legal"),
            object: ObjectId(1 << 40),
            max_size: 1000,
            now: Timestamp(70),
        }
    }

    #[test]
    fn a_range_is_copied_by_pieces_of_its_blocks() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "source", [(1, 10), (2, 10), (3, 10)]);
        let upload = om.create_upload(bucket, "big");
        let copied = om
            .apply(copy(bucket, &upload, Some(ByteRange::Span(5, 14))))
            .expect("within the source");
        assert_eq!(copied.size, 10);
        om.check();
        om.delete(bucket, "source");
        assert_eq!(
            om.deleted_blocks(),
            [3],
            "only the block outside the range has lost its last reference"
        );
        om.check();
    }

    #[test]
    fn a_whole_copy_keeps_the_md5_and_a_range_gets_an_etag_of_its_own() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let source = om.write(bucket, "source", [(1, 10)]);
        let upload = om.create_upload(bucket, "big");
        let tag = |om: &mut Namespace, range| {
            om.apply(copy(bucket, &upload, range)).expect("within the source").etag
        };
        assert_eq!(tag(&mut om, None), source.etag);
        let (first, second) =
            (tag(&mut om, Some(ByteRange::Span(0, 4))), tag(&mut om, Some(ByteRange::Span(5, 9))));
        assert!(first != second && first != source.etag);
        om.check();
    }

    #[test]
    fn a_part_has_the_checksum_of_its_source_or_its_position_in_it() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let checksum = Checksum::new(ChecksumAlgorithm::Crc64Nvme, &[7; 8]).expect("eight bytes");
        let whole = ObjectChecksum { checksum: checksum.clone(), kind: ChecksumType::FullObject };
        let session = om.open(bucket, [1]);
        let commit =
            CommitKey { checksum: Some(whole), ..om.commit_of(session, "source", [(1, 10)]) };
        om.apply(commit).expect("a good commit");
        let upload = om.create_upload(bucket, "big");
        let mut part = |range| {
            om.apply(copy(bucket, &upload, range)).expect("within the source");
            let parts = list_parts(&om.tables, &upload, 0, 10).expect("memory does not fail").parts;
            let (_, row) = parts.into_iter().next().expect("one part");
            (row.checksum, row.range_of.map(|range| (range.offset, range.size)))
        };
        assert_eq!(part(None), (Some(checksum), None));
        assert_eq!(part(Some(ByteRange::Span(5, 9))), (None, Some((5, 10))));
        om.check();
    }

    #[test]
    fn a_copy_is_rejected_if_it_needs_other_bytes() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "source", [(1, 10)]);
        let upload = om.create_upload(bucket, "big");
        assert_eq!(
            om.apply(copy(bucket, &upload, Some(ByteRange::Span(5, 10)))),
            Err(CopyPartRejected::InvalidRange)
        );
        let large = CopyPart { max_size: 9, ..copy(bucket, &upload, None) };
        assert_eq!(om.apply(large), Err(CopyPartRejected::TooLarge));
        let with_checksum = Some((ChecksumAlgorithm::Crc32, ChecksumType::FullObject));
        let checked = om.create_upload_with(bucket, "checked", with_checksum);
        assert_eq!(om.apply(copy(bucket, &checked, None)), Err(CopyPartRejected::NeedsBytes));
        let sealed = om.create_sealed_upload(bucket, "sealed", sealed_object(7));
        assert_eq!(om.apply(copy(bucket, &sealed, None)), Err(CopyPartRejected::NeedsBytes));
        om.write_sealed(bucket, "source", [(2, 26)], sealed_object(8));
        assert_eq!(om.apply(copy(bucket, &upload, None)), Err(CopyPartRejected::NeedsBytes));
        om.check();
    }
}
