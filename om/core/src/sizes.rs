//! Checks that the size of an object or part matches its pieces.
//!
//! A row contains the size of an object, and also the sizes of its parts and its pieces. If these
//! do not add up, a reader gets too few bytes, or bytes from another part.
//!
//! Every command that stores pieces asserts that the new row is consistent ([`assert_kept`]).
//! However, earlier releases may have stored inconsistent rows. A command that copies or changes
//! such a row must not fail, because every member would crash on the same log entry. The assertions
//! therefore apply only if all rows that the command has read were consistent.
//! [`invariants`](crate::invariants) reports inconsistent rows, and [`check_readable`] prevents
//! clients from reading them.

use tables::StorageFault;
use types::sealed::stored_length;

use crate::rows::{KeyRow, PartRow, Piece};
use crate::sealed::stored_size;

/// Returns the number of stored bytes in all pieces.
pub(crate) fn total(pieces: &[Piece]) -> u64 {
    // Saturate, because the row may be corrupt.
    pieces.iter().fold(0, |sum, piece| sum.saturating_add(piece.length))
}

/// Describes a mismatch between an object's size and the total size of its parts or pieces. `None`
/// if they match.
pub(crate) fn object_mismatch(row: &KeyRow) -> Option<&'static str> {
    let body = &row.body;
    if body.parts.iter().any(|part| part.salt.is_some() != body.encryption.is_some()) {
        return Some("only some parts are encrypted");
    }
    size_mismatch(row)
}

fn size_mismatch(row: &KeyRow) -> Option<&'static str> {
    let (size, body) = (row.head.size, &row.body);
    let parts = body.parts.iter().fold(0, |sum: u64, part| sum.saturating_add(part.size));
    if !body.parts.is_empty() && parts != size {
        Some("the parts do not add up to the size")
    } else if total(&body.pieces) != stored_size(body, size) {
        Some("the pieces do not add up to the size")
    } else {
        None
    }
}

/// Describes a mismatch between a part's size and the total size of its pieces. `None` if they
/// match.
pub(crate) fn part_mismatch(row: &PartRow) -> Option<&'static str> {
    let stored = if row.salt.is_some() { stored_length(row.size) } else { row.size };
    (total(&row.pieces) != stored).then_some("the pieces do not add up to the size")
}

/// Asserts that a command does not store an inconsistent row. `mismatch` describes the
/// inconsistency, if there is one. `was_right` is `false` if the command took pieces from a row
/// that was already inconsistent.
pub(crate) fn assert_kept(was_right: bool, mismatch: Option<&'static str>) {
    assert!(
        !was_right || mismatch.is_none(),
        "a command would store an inconsistent size: {}",
        mismatch.unwrap_or_default()
    );
}

/// Returns an error if an object's parts or pieces do not add up to its size. A client would
/// otherwise receive a truncated object, or bytes that do not belong to the requested part.
pub fn check_readable(row: &KeyRow) -> Result<(), StorageFault> {
    match size_mismatch(row) {
        None => Ok(()),
        Some(mismatch) => Err(StorageFault(format!("cannot read {}: {mismatch}", row.head.object))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tables::KEYS;
    use crate::testing::{Namespace, copy_of, sealed_object};
    use crate::{AppendKey, CommittedBlock, rows};
    use om_types::{AppendBase, WriteCondition};
    use tables::{WriteTables, encode};
    use types::BucketId;

    /// Stores an object whose last piece is missing, as a faulty earlier release might have done.
    fn with_lost_piece(om: &mut Namespace, bucket: BucketId) -> KeyRow {
        om.write(bucket, "cat", [(1, 10), (2, 5)]);
        let mut row = om.current(bucket, "cat").expect("it exists");
        row.body.pieces.pop();
        let at = [&rows::bucket_key(bucket)[..], b"cat"].concat();
        om.tables.put(KEYS, &at, encode(&row));
        row
    }

    #[test]
    fn each_difference_is_described() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write_sealed(bucket, "cat", [(1, 26)], sealed_object(7));
        let row = om.current(bucket, "cat").expect("it exists");
        assert_eq!(object_mismatch(&row), None);
        let mut plain = row.clone();
        plain.body.encryption = None;
        assert_eq!(object_mismatch(&plain), Some("the pieces do not add up to the size"));
        let mut longer = row.clone();
        longer.head.size += 1;
        assert!(check_readable(&row).is_ok() && check_readable(&longer).is_err());
    }

    #[test]
    fn an_object_whose_parts_do_not_add_up_is_not_readable() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.write(bucket, "cat", [(1, 10)]);
        let mut row = om.current(bucket, "cat").expect("it exists");
        let number = types::PartNumber::new(1).expect("legal");
        row.body.parts.push(rows::PartEntry { number, size: 10, checksum: None, salt: None });
        assert!(check_readable(&row).is_ok());
        row.body.parts[0].size = 9;
        assert!(check_readable(&row).is_err());
    }

    #[test]
    fn commands_accept_an_object_that_an_earlier_release_stored_with_a_wrong_size() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let row = with_lost_piece(&mut om, bucket);
        om.apply(copy_of(bucket, "cat", "copy")).expect("it exists");
        let session = om.open(bucket, [3]);
        let append = AppendKey {
            origin: None,
            session,
            key: crate::testing::key("cat"),
            base: AppendBase { object: row.head.object, etag: row.head.etag, size: row.head.size },
            blocks: vec![CommittedBlock { block: crate::testing::block(3), length: 10 }],
            etag: row.head.etag,
            checksum: None,
            part_checksum: None,
            condition: WriteCondition::Always,
            max_size: 1_000,
            now: om.now(),
        };
        assert_eq!(om.apply(append).expect("the object is unchanged").size, 25);
        om.delete(bucket, "cat");
    }

    #[test]
    #[should_panic(expected = "the pieces do not add up to the size")]
    fn a_command_must_not_lose_a_piece() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let row = with_lost_piece(&mut om, bucket);
        assert_kept(true, object_mismatch(&row));
    }
}
