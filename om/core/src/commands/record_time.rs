//! Persists the leader's trusted time.

use minicbor::{Decode, Encode};
use tables::WriteTables;
use types::LogIndex;

use super::{ApplyResult, Never};
use crate::rows::{self, LOCK_CLOCK, RECORDED_TIME, RecordedTime};
use crate::tables::META;

/// Records the time that the leader trusts, which may differ from its wall clock (see
/// [`crate::clock`]). After a restart or a leader change, the leader compares its wall clock with
/// the recorded time.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RecordTime {
    #[n(0)]
    pub recorded: RecordedTime,
}

impl RecordTime {
    pub(super) fn apply(self, _: LogIndex, tables: &mut dyn WriteTables) -> ApplyResult<(), Never> {
        rows::put(tables, META, RECORDED_TIME, &self.recorded);
        // Default retention periods never start before `LOCK_CLOCK`. Reset it here, so that a clock
        // that briefly ran ahead does not lengthen every later lock.
        rows::put(tables, META, LOCK_CLOCK, &self.recorded.time);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Namespace;
    use crate::{VersioningStatus, namespace};
    use types::{DefaultRetention, RetentionMode, RetentionPeriod, SteadyTime, Timestamp};

    const DAY: u64 = 86_400_000;

    #[test]
    fn a_clock_that_was_years_ahead_for_a_moment_does_not_lengthen_later_locks() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        om.set_versioning(bucket, VersioningStatus::Enabled);
        om.set_bucket_lock(
            bucket,
            Some(DefaultRetention {
                mode: RetentionMode::Compliance,
                period: RetentionPeriod::Days(1),
            }),
        );
        let write = |om: &mut Namespace, name: &str, now: u64| {
            let session = om.open(bucket, []);
            let commit =
                crate::CommitKey { now: Timestamp(now), ..om.commit_of(session, name, []) };
            om.apply(commit).expect("committed");
            let head = om.current(bucket, name).expect("it exists").head;
            head.lock.and_then(|lock| lock.retention).expect("locked").until.0 - DAY
        };
        assert_eq!(write(&mut om, "during", 4_000 * DAY), 4_000 * DAY);
        let recorded = RecordedTime { time: Timestamp(10 * DAY), steady: SteadyTime(7), boot: 1 };
        om.apply(RecordTime { recorded }).expect("never rejected");
        assert_eq!(write(&mut om, "after", 10 * DAY + 5), 10 * DAY + 5);
        assert_eq!(
            write(&mut om, "behind", 9 * DAY),
            10 * DAY + 5,
            "another leader's slow clock does not shorten locks"
        );
        assert_eq!(namespace::recorded_time(&om.tables).expect("memory"), Some(recorded));
    }
}
