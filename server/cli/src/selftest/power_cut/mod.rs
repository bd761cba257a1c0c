//! Checks whether synced data survives a real power failure.
//!
//! The first run writes numbered records and prints each number once the record is synced.
//! Meanwhile, the user pulls the plug. The next run checks which records survived. The user has to
//! remember the last number printed, because the disk under test cannot be trusted to store it.

mod records;

use std::collections::BTreeSet;
use std::io::{self, IsTerminal};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use runtime::{Clock, Entropy, SystemClock, SystemEntropy};

use self::records::{KEPT, Recorder, StoredRecords};
use super::report::Finding;
use super::show;

const TOPIC: &str = "power failure";
/// Minimum interval between printed record numbers.
const SHOW_EVERY: Duration = Duration::from_millis(20);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum PowerCut {
    NotTested,
    /// The test was skipped because another check had already found a problem.
    Skipped,
    /// The test timed out before the power was cut.
    DidNotHappen,
    /// All records are present, but the machine has not restarted since they were written.
    NoRestart,
    /// All records up to `last` are present, but `--last-seen` is missing or much too low.
    Unconfirmed {
        last: u64,
    },
    Survived {
        last_seen: u64,
    },
    /// The disk acknowledged all records up to `confirmed`, but lost record `missing`.
    Lost {
        missing: u64,
        confirmed: u64,
    },
    /// The user supplied `--last-seen`, but the directory has no records.
    NoRecords,
    /// The records could not be written or read.
    Failed(String),
}

impl PowerCut {
    /// Evaluates the records of an earlier run. Returns `None` if there are none.
    pub(super) fn verify(folder: &Path, last_seen: Option<u64>) -> Option<Self> {
        match records::read(folder) {
            Ok(Some(found)) => Some(evaluate(&found, SystemClock.boot(), last_seen)),
            Ok(None) => last_seen.map(|_| Self::NoRecords),
            Err(error) => Some(Self::Failed(format!("the records cannot be read: {error}"))),
        }
    }

    /// Writes records until the power fails, the time is up, or `stop` is set.
    pub(super) fn record(folder: &Path, data: &Path, time: Duration, stop: &AtomicBool) -> Self {
        let outcome = write_records(folder, data, time, stop);
        outcome.map_or_else(|error| Self::Failed(error.to_string()), |()| Self::DidNotHappen)
    }

    /// Returns whether another run could come to a different result. A read error can be temporary,
    /// and a mistyped number can report a false loss or hide a real one.
    pub(super) fn needs_records(&self) -> bool {
        matches!(
            self,
            Self::Unconfirmed { .. } | Self::Survived { .. } | Self::Lost { .. } | Self::Failed(_)
        )
    }

    pub(super) fn finding(&self, data: &Path) -> Finding {
        let again = format!("`trioxide selftest --data {}", data.display());
        let how = format!(
            "Run {again} --minutes 5` in an SSH session from another machine, and pull the plug \
             when it tells you to."
        );
        match self {
            Self::NotTested => Finding::untested(TOPIC, "not tested yet", how),
            Self::Skipped => Finding::untested(
                TOPIC,
                "not tested because of the other problems",
                "Solve them first, and run this command again.",
            ),
            Self::DidNotHappen => Finding::untested(TOPIC, "the power was not cut in time", how),
            Self::NoRestart => Finding::untested(
                TOPIC,
                "an earlier test was interrupted, but this machine has not restarted since",
                how,
            ),
            Self::Unconfirmed { last } => Finding::untested(
                TOPIC,
                format!("the disk has all records up to number {last}"),
                format!(
                    "Run {again} --last-seen NUMBER` with the last number that you saw before the \
                     power failed. If it is higher than {last}, the disk has lost synced data."
                ),
            ),
            Self::Survived { last_seen } => Finding::ok(
                TOPIC,
                format!("the disk has all records that it had confirmed, up to number {last_seen}"),
            ),
            Self::Lost { missing, confirmed } => Finding::problem(
                TOPIC,
                format!("the disk confirmed record {confirmed}, but then lost record {missing}"),
                "If you mistyped --last-seen, run this command again. Otherwise, use a disk with \
                 power-loss protection. If a RAID controller or a hypervisor has a write cache \
                 without a battery, turn it off. Then repeat the test with --discard-records.",
            ),
            Self::NoRecords => Finding::problem(
                TOPIC,
                "this directory has no test records",
                "Check whether it is the right directory, and whether its disk is mounted. If so, \
                 and if you have not discarded the records, the disk has lost synced data.",
            ),
            Self::Failed(error) => {
                Finding::problem(TOPIC, error, "Check the kernel log (`dmesg`) for disk errors.")
            }
        }
    }
}

/// Determines whether every acknowledged record survived.
fn evaluate(found: &StoredRecords, boot: u64, last_seen: Option<u64>) -> PowerCut {
    let last = |numbers: &BTreeSet<u64>| numbers.last().copied().unwrap_or(0);
    let highest = last(&found.log).max(last(&found.data));
    // A record is written only after all earlier ones have been acknowledged.
    let confirmed = last_seen.unwrap_or(0).max(highest.saturating_sub(1));
    let oldest = highest.saturating_sub(KEPT).max(1);
    let is_missing = |number: &u64| !found.log.contains(number) || !found.data.contains(number);
    if let Some(missing) = (oldest..=confirmed).find(is_missing) {
        return PowerCut::Lost { missing, confirmed };
    }
    match last_seen {
        _ if found.boot == boot => PowerCut::NoRestart,
        // A much lower number lacks a digit, and would hide the loss of the last records.
        Some(last_seen) if last_seen >= highest / 5 => PowerCut::Survived { last_seen },
        Some(_) | None => PowerCut::Unconfirmed { last: last(&found.log).min(last(&found.data)) },
    }
}

fn write_records(folder: &Path, data: &Path, time: Duration, stop: &AtomicBool) -> io::Result<()> {
    let mut recorder = Recorder::create(folder, SystemEntropy.u64(), SystemClock.boot())?;
    show(&instructions(data, time));
    let separator = if io::stderr().is_terminal() { "\r" } else { "\n" };
    let began = Instant::now();
    let mut shown = None::<Instant>;
    while began.elapsed() < time && !stop.load(Ordering::Relaxed) {
        let number = recorder.append()?;
        if shown.is_none_or(|shown| shown.elapsed() >= SHOW_EVERY) {
            show(&format!("{number}{separator}"));
            shown = Some(Instant::now());
        }
    }
    show("\n");
    Ok(())
}

fn instructions(data: &Path, time: Duration) -> String {
    format!(
        "\n\
         Unplug this machine within the next {} minutes. Do not shut it down.\n\
         The numbers below are records that the disk has confirmed. Remember the last one.\n\
         After the restart, run:\n\n  \
         trioxide selftest --data {} --last-seen NUMBER\n\n",
        time.as_secs() / 60,
        data.display()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOOT: u64 = 1;
    const NEXT_BOOT: u64 = 2;

    fn found(
        log: std::ops::RangeInclusive<u64>,
        data: std::ops::RangeInclusive<u64>,
    ) -> StoredRecords {
        StoredRecords { boot: BOOT, log: log.collect(), data: data.collect() }
    }

    #[test]
    fn records_that_the_user_has_seen_must_be_on_the_disk() {
        let found = found(1..=100, 1..=100);
        let evaluate = |last_seen| evaluate(&found, NEXT_BOOT, last_seen);
        assert_eq!(evaluate(None), PowerCut::Unconfirmed { last: 100 });
        assert_eq!(evaluate(Some(10)), PowerCut::Unconfirmed { last: 100 });
        assert_eq!(evaluate(Some(98)), PowerCut::Survived { last_seen: 98 });
        assert_eq!(evaluate(Some(100)), PowerCut::Survived { last_seen: 100 });
        assert_eq!(evaluate(Some(101)), PowerCut::Lost { missing: 101, confirmed: 101 });
        assert_eq!(evaluate(Some(u64::MAX)), PowerCut::Lost { missing: 101, confirmed: u64::MAX });
    }

    #[test]
    fn the_records_are_kept_after_a_mistyped_number_or_a_read_error() {
        let found = found(1..=100, 1..=100);
        for mistyped in [10, 1000] {
            assert!(evaluate(&found, NEXT_BOOT, Some(mistyped)).needs_records());
        }
        let not_a_folder = tempfile::NamedTempFile::new().expect("a file");
        let unreadable = PowerCut::verify(not_a_folder.path(), Some(100)).expect("a result");
        assert!(matches!(unreadable, PowerCut::Failed(_)) && unreadable.needs_records());
    }

    #[test]
    fn only_the_last_record_may_be_incomplete() {
        let in_flight = evaluate(&found(1..=101, 1..=100), NEXT_BOOT, Some(100));
        assert_eq!(in_flight, PowerCut::Survived { last_seen: 100 });
        let lost = PowerCut::Lost { missing: 100, confirmed: 100 };
        assert_eq!(evaluate(&found(1..=101, 1..=99), NEXT_BOOT, None), lost);
        assert_eq!(evaluate(&found(1..=99, 1..=101), NEXT_BOOT, None), lost);
        let mut gap = found(1..=101, 1..=101);
        gap.log.remove(&50);
        let lost = PowerCut::Lost { missing: 50, confirmed: 100 };
        assert_eq!(evaluate(&gap, BOOT, None), lost, "even without a restart");
    }

    #[test]
    fn records_that_were_replaced_by_newer_ones_are_not_missing() {
        let found = found(5_000..=6_023, 5_120..=6_023);
        assert_eq!(
            evaluate(&found, NEXT_BOOT, Some(6_020)),
            PowerCut::Survived { last_seen: 6_020 }
        );
    }

    #[test]
    fn a_test_without_a_restart_or_without_records_proves_nothing() {
        assert_eq!(evaluate(&found(1..=9, 1..=9), BOOT, Some(9)), PowerCut::NoRestart);
        let nothing = StoredRecords { boot: BOOT, ..StoredRecords::default() };
        assert_eq!(evaluate(&nothing, NEXT_BOOT, None), PowerCut::Unconfirmed { last: 0 });
        let lost = PowerCut::Lost { missing: 1, confirmed: 7 };
        assert_eq!(evaluate(&nothing, NEXT_BOOT, Some(7)), lost);
        let empty = tempfile::tempdir().expect("a directory");
        assert_eq!(PowerCut::verify(empty.path(), None), None);
        assert_eq!(PowerCut::verify(empty.path(), Some(7)), Some(PowerCut::NoRecords));
    }
}
