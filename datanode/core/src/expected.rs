//! Number of committed blocks that a replica should have. A replica with fewer blocks is
//! incomplete.

use crate::record::DeleteBody;

/// Lower and upper bounds on the number of committed blocks that a replica should have.
///
/// The bounds differ after the deletion of blocks that may or may not have been committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExpectedBlocks {
    min: u64,
    max: u64,
}

impl ExpectedBlocks {
    pub fn exactly(blocks: u64) -> Self {
        Self { min: blocks, max: blocks }
    }

    /// Returns the number of blocks, or `None` if it is unknown.
    pub fn known(self) -> Option<u64> {
        (self.min == self.max).then_some(self.min)
    }

    /// Returns the expected number of blocks after a deletion. Only committed blocks are
    /// subtracted. If uncommitted ones were subtracted too, an incomplete replica would count as
    /// complete.
    #[must_use]
    pub fn after_delete(self, deleted: &DeleteBody) -> Self {
        let (least, most) = match deleted.committed {
            Some(committed) => (committed, committed),
            None => (0, deleted.locals.len() as u64),
        };
        Self { min: self.min.saturating_sub(most), max: self.max.saturating_sub(least) }
    }

    /// Returns whether a replica holding `blocks` committed blocks is incomplete, or `None` if that
    /// cannot be determined.
    pub fn is_lacking(self, blocks: u64) -> Option<bool> {
        if blocks < self.min {
            Some(true)
        } else if blocks >= self.max {
            Some(false)
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn deleted(locals: &[u64], committed: Option<u64>) -> DeleteBody {
        DeleteBody { locals: locals.to_vec(), leaves_tombstones: false, committed }
    }

    #[test]
    fn only_committed_blocks_reduce_the_expectation() {
        let expected = ExpectedBlocks::exactly(5);
        assert_eq!(expected.after_delete(&deleted(&[1, 2, 3], Some(2))).known(), Some(3));
        assert_eq!(expected.after_delete(&deleted(&[7, 8], Some(0))).known(), Some(5));
    }

    #[test]
    fn after_an_uncertain_deletion_only_the_bounds_are_known() {
        let expected = ExpectedBlocks::exactly(5).after_delete(&deleted(&[1, 2], None));
        assert_eq!(expected.known(), None);
        let is_lacking = [2, 3, 4, 5].map(|blocks| expected.is_lacking(blocks));
        assert_eq!(is_lacking, [Some(true), None, None, Some(false)]);
    }
}
