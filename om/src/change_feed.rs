//! In-memory feed of recent namespace changes.
//!
//! Each member records the changes made by the log entries that it applies. After a restart, or
//! after installing another member's snapshot, it has only the changes since then. A namespace
//! follower that needs older changes must copy the whole namespace again.

use std::collections::VecDeque;

use om_api::NamespaceChange;
use om_core::changes::EntryChanges;
use om_core::{ApplyError, ApplyResult};
use parking_lot::Mutex;
use types::LogIndex;

/// Default memory limit for the feed.
const LIMIT: usize = 16 << 20;

/// Maximum size of one page of changes.
const PAGE_BYTES: usize = 4 << 20;

#[derive(Debug, Default)]
pub(crate) struct ChangeFeed(Mutex<Feed>);

#[derive(Debug)]
struct Feed {
    limit: usize,
    /// Changes of the applied entries, oldest first. Entries without changes are left out.
    entries: VecDeque<(LogIndex, EntryChanges)>,
    /// Memory usage of `entries`.
    bytes: usize,
    /// `entries` contains all changes made after this index.
    after: LogIndex,
    /// Last applied entry.
    last: LogIndex,
    /// Changes from log entries that are not yet visible in the tables.
    pending: Vec<(LogIndex, EntryChanges)>,
}

impl Default for Feed {
    fn default() -> Self {
        Self {
            limit: LIMIT,
            entries: VecDeque::new(),
            bytes: 0,
            after: LogIndex(0),
            last: LogIndex(0),
            pending: Vec::new(),
        }
    }
}

/// A page of changes, each with the index of its log entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FeedPage {
    pub(crate) changes: Vec<(u64, NamespaceChange)>,
    /// The page contains all changes up to this index.
    pub(crate) last: LogIndex,
    pub(crate) more: bool,
}

/// The requested index is outside the range that the feed retains. Contains the lowest index that
/// can be requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OutOfRange(pub(crate) LogIndex);

impl ChangeFeed {
    /// Sets the feed's memory limit, in bytes.
    pub(crate) fn set_limit(&self, limit: usize) {
        let mut feed = self.0.lock();
        feed.limit = limit;
        feed.trim();
    }

    /// Returns whether changes are recorded.
    pub(crate) fn is_enabled(&self) -> bool {
        self.0.lock().limit > 0
    }

    /// Adds the changes made by an entry. Readers see them only after [`Self::applied`].
    pub(crate) fn record(&self, index: LogIndex, changes: EntryChanges) {
        if !changes.is_empty() {
            self.0.lock().pending.push((index, changes));
        }
    }

    /// Publishes the changes made by the entries after `before`, up to and including `last`. These
    /// changes are already visible in the tables.
    pub(crate) fn applied(&self, before: LogIndex, last: LogIndex) {
        let mut feed = self.0.lock();
        let feed = &mut *feed;
        if feed.last != before {
            // The member has just started, or a snapshot has replaced its tables.
            feed.entries.clear();
            feed.bytes = 0;
            feed.after = before;
        }
        for (index, changes) in feed.pending.drain(..) {
            // A member applies entries in log order. `page` relies on this for its binary search.
            let newest = feed.entries.back().map(|(newest, _)| *newest);
            assert!(newest <= Some(index), "the changes of {index} are out of order");
            feed.bytes += changes.size();
            feed.entries.push_back((index, changes));
        }
        feed.last = last;
        feed.trim();
    }

    /// Returns about `limit` changes after an index. The changes of one entry are never split
    /// across pages.
    pub(crate) fn page(&self, after: LogIndex, limit: usize) -> ApplyResult<FeedPage, OutOfRange> {
        let (found, last, more) = {
            let feed = self.0.lock();
            if after < feed.after || after > feed.last {
                return Err(ApplyError::Rejected(OutOfRange(feed.after)));
            }
            let start = feed.entries.partition_point(|(index, _)| *index <= after);
            let (mut found, mut bytes, mut count) = (Vec::new(), 0, 0);
            for entry in feed.entries.range(start..) {
                if count >= limit || bytes >= PAGE_BYTES {
                    break;
                }
                bytes += entry.1.size();
                count += entry.1.count();
                found.push(entry.clone());
            }
            let more = start + found.len() < feed.entries.len();
            let last =
                if more { found.last().map_or(after, |(index, _)| *index) } else { feed.last };
            (found, last, more)
        };
        let mut changes = Vec::new();
        for (index, entry) in found {
            changes.extend(entry.decode()?.into_iter().map(|change| (index.0, change)));
        }
        Ok(FeedPage { changes, last, more })
    }
}

impl Feed {
    /// Evicts the oldest changes until the feed fits within its memory limit.
    fn trim(&mut self) {
        while self.bytes > self.limit
            && let Some((index, changes)) = self.entries.pop_front()
        {
            self.bytes -= changes.size();
            self.after = index;
        }
        // Size accounting must balance: any leftover bytes would permanently reduce the feed's
        // capacity.
        assert!(!self.entries.is_empty() || self.bytes == 0, "an empty feed must use no memory");
        if self.limit == 0 {
            self.after = self.last;
        }
    }
}

#[cfg(test)]
mod tests {
    use om_api::UserId;
    use om_core::{Command, CreateBucket, EnsureUser};
    use tables::MemoryTables;
    use types::{BucketName, Replication, Timestamp, VolumeName};

    use super::*;

    /// Test double for a member. Each of its log entries creates one bucket.
    struct Member {
        tables: MemoryTables,
        feed: ChangeFeed,
        last: u64,
    }

    impl Member {
        fn new() -> Self {
            let mut tables = MemoryTables::default();
            let ada = EnsureUser {
                user: UserId("ada".into()),
                display_name: "Ada".into(),
                email: None,
                is_admin: false,
                pair: None,
                now: Timestamp(1),
                origin: None,
                volume: None,
            };
            Command::from(ada).apply(LogIndex(1), &mut tables).expect("memory");
            let feed = ChangeFeed::default();
            feed.applied(LogIndex(0), LogIndex(1));
            Self { tables, feed, last: 1 }
        }

        fn create_buckets(&mut self, count: u64) {
            let before = self.last;
            for index in before + 1..=before + count {
                let create = CreateBucket {
                    volume: VolumeName::s3v(),
                    name: BucketName::parse(&format!("bucket-{index}")).expect("legal"),
                    owner: UserId("ada".into()),
                    location: None,
                    replication: Replication::One,
                    limit: 1_000,
                    now: Timestamp(index),
                    object_lock: None,
                    acl: None,
                    ownership: None,
                    tags: None,
                    layout: None,
                };
                let mut changes = EntryChanges::default();
                Command::from(create)
                    .apply_recorded(LogIndex(index), &mut self.tables, Some(&mut changes))
                    .expect("memory");
                self.feed.record(LogIndex(index), changes);
            }
            self.last += count;
            self.feed.applied(LogIndex(before), LogIndex(self.last));
        }

        fn page(&self, after: u64, limit: usize) -> Result<(Vec<u64>, u64, bool), u64> {
            let page =
                om_core::outcome(self.feed.page(LogIndex(after), limit)).expect("good changes");
            page.map(|page| {
                let indexes = page.changes.iter().map(|(index, _)| *index).collect();
                (indexes, page.last.0, page.more)
            })
            .map_err(|OutOfRange(oldest)| oldest.0)
        }
    }

    #[test]
    fn pages_continue_where_the_last_one_ended() {
        let mut member = Member::new();
        member.create_buckets(5);
        assert_eq!(member.page(0, 2), Ok((vec![2, 3], 3, true)));
        assert_eq!(member.page(3, 2), Ok((vec![4, 5], 5, true)));
        assert_eq!(member.page(5, 2), Ok((vec![6], 6, false)));
        // Log entries with no changes still advance the follower's cursor.
        member.feed.applied(LogIndex(6), LogIndex(9));
        assert_eq!(member.page(6, 2), Ok((vec![], 9, false)));
    }

    #[test]
    fn a_follower_that_is_too_far_behind_learns_the_oldest_index() {
        let mut member = Member::new();
        member.create_buckets(100);
        assert!(member.page(0, 1_000).is_ok());
        member.feed.set_limit(2_000);
        let oldest = member.page(0, 1_000).expect_err("the first changes are gone");
        let (rest, last, _) = member.page(oldest, 1_000).expect("the rest is there");
        assert_eq!((rest.first(), last), (Some(&(oldest + 1)), 101));
        // The member installs a snapshot that includes everything up to entry 200.
        member.feed.applied(LogIndex(200), LogIndex(201));
        assert_eq!(member.page(101, 10), Err(200));
        assert_eq!(member.page(201, 10), Ok((vec![], 201, false)));
        assert_eq!(member.page(202, 10), Err(200), "this index belongs to another cluster");
        member.feed.set_limit(0);
        assert_eq!(member.page(200, 10), Err(201));
        assert!(!member.feed.is_enabled());
    }
}
