//! Space management in a container's file: extent sizes, free spans and hole punching.

use minicbor::{Decode, Encode};

/// Size of a chunk. Each chunk of a block has its own checksum.
pub const CHUNK_BYTES: u64 = 64 * 1024;

/// File system block size: the granularity at which hole punching frees space.
pub const PAGE: u64 = 4096;

/// Half-open range of bytes in a file: `start` is included, `end` is not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct Span {
    #[n(0)]
    pub start: u64,
    #[n(1)]
    pub end: u64,
}

impl Span {
    pub fn bytes(&self) -> u64 {
        self.end - self.start
    }

    /// Returns the whole pages in this span, or `None` if there are none.
    pub fn pages(&self) -> Option<Self> {
        let pages = Self { start: self.start.next_multiple_of(PAGE), end: self.end / PAGE * PAGE };
        (pages.start < pages.end).then_some(pages)
    }
}

/// Result of freeing a span and coalescing it with its free neighbors.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Freed {
    pub merged: Span,
    /// Pages that became entirely free and can now be punched out of the file, or `None` if there
    /// are none.
    pub punch: Option<Span>,
}

/// Merges `freed` with the free spans directly before and after it. Small blocks share pages, and a
/// page can only be released once its last block has been deleted. Free spans are therefore
/// recorded and coalesced.
pub fn free(before: Option<Span>, freed: Span, behind: Option<Span>) -> Freed {
    let before = before.filter(|before| before.end >= freed.start);
    let behind = behind.filter(|behind| behind.start <= freed.end);
    let start = before.map_or(freed.start, |before| before.start.min(freed.start));
    let end = behind.map_or(freed.end, |behind| behind.end.max(freed.end));
    let merged = Span { start, end };
    // Pages that `freed` does not touch have already been punched, or are still in use.
    let touched = Span { start: freed.start / PAGE * PAGE, end: freed.end.next_multiple_of(PAGE) };
    let punch = merged.pages().and_then(|pages| {
        let punch = Span { start: pages.start.max(touched.start), end: pages.end.min(touched.end) };
        (punch.start < punch.end).then_some(punch)
    });
    // Punched pages read as zeros, so they must not hold anything that is in use.
    assert!(
        punch.is_none_or(|punch| merged.start <= punch.start && punch.end <= merged.end),
        "{punch:?} lies outside of {merged:?}"
    );
    Freed { merged, punch }
}

const FIRST_EXTENT: u64 = 1 << 20;
const MAX_EXTENT: u64 = 4 << 20;

/// Returns how many bytes to reserve for the next extent of a streamed block. The block already has
/// `written` bytes, and can grow by at most `at_most` bytes.
///
/// The first extent is small, because most blocks are short. Later extents are large, so that a
/// block's data stays contiguous. The result is a multiple of the chunk size, because a chunk that
/// spans two extents could not be verified on its own.
pub fn next_extent(written: u64, at_most: u64) -> u64 {
    let wanted = if written == 0 { FIRST_EXTENT } else { MAX_EXTENT };
    wanted.min(at_most.next_multiple_of(CHUNK_BYTES)).max(CHUNK_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::{BTreeMap, BTreeSet};

    fn span(start: u64, end: u64) -> Span {
        Span { start, end }
    }

    #[test]
    fn a_page_is_punched_when_its_last_part_is_freed() {
        assert_eq!(free(None, span(0, 4000), None), Freed { merged: span(0, 4000), punch: None });
        assert_eq!(
            free(Some(span(0, 4000)), span(4000, 4096), None),
            Freed { merged: span(0, 4096), punch: Some(span(0, 4096)) }
        );
        assert_eq!(
            free(Some(span(0, 5000)), span(5000, 6000), Some(span(6000, 9000))),
            Freed { merged: span(0, 9000), punch: Some(span(4096, 8192)) }
        );
    }

    #[test]
    fn spans_that_do_not_touch_stay_apart() {
        assert_eq!(free(Some(span(0, 10)), span(20, 30), Some(span(40, 50))).merged, span(20, 30));
    }

    #[test]
    fn an_extent_is_a_whole_number_of_chunks_and_never_empty() {
        for written in [0, 1, CHUNK_BYTES, 1 << 30] {
            for at_most in [0, 1, CHUNK_BYTES, CHUNK_BYTES + 1, 1 << 40] {
                let extent = next_extent(written, at_most);
                assert!(
                    extent >= CHUNK_BYTES
                        && extent.is_multiple_of(CHUNK_BYTES)
                        && extent <= MAX_EXTENT
                );
            }
        }
    }

    proptest! {
        /// Frees spans one at a time, in any order. Each page must be punched exactly once, when it
        /// no longer holds live bytes.
        #[test]
        fn pages_are_punched_exactly_when_they_hold_no_live_byte(
            cuts in proptest::collection::btree_set(1..40_000u64, 2..30),
            order in proptest::collection::vec(any::<u16>(), 30),
        ) {
            let cuts: Vec<u64> = cuts.into_iter().collect();
            let mut live: Vec<Span> = cuts.windows(2).map(|pair| span(pair[0], pair[1])).collect();
            let mut dead = BTreeMap::new();
            let mut punched = BTreeSet::new();
            let mut freed = Vec::new();
            for pick in order {
                if live.is_empty() { break; }
                let one = live.remove(pick as usize % live.len());
                freed.push(one);
                let before = dead.range(..=one.start).next_back().map(|(s, e)| span(*s, *e));
                let behind = dead.range(one.start..).next().map(|(s, e)| span(*s, *e));
                let result = free(before, one, behind);
                dead.retain(|s, e| *e < result.merged.start || *s > result.merged.end);
                dead.insert(result.merged.start, result.merged.end);
                if let Some(punch) = result.punch {
                    for page in (punch.start..punch.end).step_by(PAGE as usize) {
                        prop_assert!(punched.insert(page), "page {page} punched twice");
                    }
                }
                let is_free = |byte: u64| freed.iter().any(|s| s.start <= byte && byte < s.end);
                for page in (0..40_960).step_by(PAGE as usize) {
                    let all_free = (page..page + PAGE).all(is_free);
                    prop_assert_eq!(punched.contains(&page), all_free, "page {}", page);
                }
            }
        }
    }
}
