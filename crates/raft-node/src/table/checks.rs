//! Incrementally checks row invariants.
//!
//! A pass covers all rows once. The steps go round-robin through the tables that still have
//! unchecked rows. If there are only a few rows, the pass also checks cross-row invariants, such as
//! sums.
//!
//! Violations are reported, but this member keeps running. Stopping it would not help, because the
//! other members have the same rows.

use std::collections::{BTreeMap, HashMap, VecDeque};

use parking_lot::Mutex;
use tables::{ReadTables, StorageFault, Table, Visit};

use super::store::Hex;
use crate::Core;

/// Rows read per step (about a millisecond of work).
const ROWS: usize = 128;
/// Maximum total table size, in bytes, for which cross-row invariants are checked. At this size,
/// the check takes under a second.
const MAX_WHOLE: usize = 4 << 20;
/// Maximum number of broken rows to track. Further broken rows are only logged and counted in the
/// metrics.
const MAX_REMEMBERED: usize = 100;

#[derive(Debug, Default)]
pub(super) struct Checks(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// Tables that this pass has not finished checking. Each step takes the table at the front.
    unfinished: VecDeque<Table>,
    /// Resume key for each table. A table without an entry starts from the beginning.
    positions: HashMap<Table, Vec<u8>>,
    /// Descriptions of the rows that violated an invariant when they were last read.
    broken: BTreeMap<(Table, Vec<u8>), String>,
    /// Tables that could not be read completely in their last pass.
    unreadable: BTreeMap<Table, String>,
    /// Cross-row violations found by the most recent check.
    broken_sums: Vec<String>,
}

impl Checks {
    /// Checks one batch of rows from the next table. Returns false at the end of a pass.
    ///
    /// Must not be called concurrently.
    pub(super) fn step(&self, core: &impl Core, rows: &impl ReadTables) -> bool {
        let mut state = self.0.lock();
        // Update `unfinished` before the work: if the work panics, the next step continues with the
        // remaining tables.
        if state.unfinished.is_empty() {
            state.unfinished = core.checked_tables().iter().copied().collect();
            // Release the lock so that the slow check does not block `violations`.
            drop(state);
            let found = check_all(core, rows);
            state = self.0.lock();
            // If the check was skipped, the known violations remain.
            if let Some(found) = found {
                state.note_sums(found);
            }
        }
        let Some(table) = state.unfinished.pop_front() else { return false };
        state.recheck_broken(core, rows, table);
        match state.check_next_rows(core, rows, table) {
            Ok(true) => state.unfinished.push_back(table),
            Ok(false) => drop(state.unreadable.remove(&table)),
            Err(fault) => state.note_unreadable(table, &fault),
        }
        !state.unfinished.is_empty()
    }

    /// Describes the outstanding violations, if any.
    pub(super) fn violations(&self) -> Option<String> {
        let state = self.0.lock();
        if let Some((table, what)) = state.unreadable.first_key_value() {
            return Some(format!("table {} has unreadable rows: {what}", table.name));
        }
        let Some(((table, _), what)) = state.broken.first_key_value() else {
            let what = state.broken_sums.first()?;
            let sums = state.broken_sums.len();
            return Some(format!(
                "{sums} invariants do not hold (see this member's log), for example: {what}"
            ));
        };
        let rows = state.broken.len();
        Some(format!(
            "{rows} rows violate an invariant (see this member's log), for example in table {}: \
             {what}",
            table.name
        ))
    }
}

/// Checks cross-row invariants. Returns `None` if there are too many rows, or if their size cannot
/// be determined. Unreadable tables are reported by the per-row steps.
fn check_all(core: &impl Core, rows: &impl ReadTables) -> Option<Vec<String>> {
    if !is_small(core, rows).ok()? {
        return None;
    }
    let mut found = Vec::new();
    let checked = core.check_all(rows, &mut found);
    found.extend(checked.err().map(|fault| format!("the rows cannot be read: {fault}")));
    Some(found)
}

fn is_small(core: &impl Core, rows: &impl ReadTables) -> Result<bool, StorageFault> {
    let mut bytes = 0;
    for table in core.checked_tables() {
        rows.scan(*table, b"", &mut |key, value| {
            bytes += key.len() + value.len();
            Ok(if bytes > MAX_WHOLE { Visit::Stop } else { Visit::Next })
        })?;
        if bytes > MAX_WHOLE {
            return Ok(false);
        }
    }
    Ok(true)
}

impl State {
    fn note_sums(&mut self, found: Vec<String>) {
        for wrong in found.iter().filter(|wrong| !self.broken_sums.contains(wrong)) {
            tracing::error!(%wrong, "invariant violated; please report this as a bug");
            metrics::counter!("invariant_violations_total", "table" => "several").increment(1);
        }
        self.broken_sums = found;
    }

    /// Rechecks a table's broken rows and forgets any that have been fixed or deleted.
    fn recheck_broken(&mut self, core: &impl Core, rows: &impl ReadTables, table: Table) {
        let is_broken = |key: &[u8]| match rows.get(table, key) {
            Ok(Some(value)) => !matches!(row_violations(core, rows, table, key, &value), Ok(None)),
            Ok(None) => false,
            Err(_) => true,
        };
        self.broken.retain(|(of, key), _| *of != table || is_broken(key));
    }

    /// Checks a table's next batch of rows. Returns whether any rows remain.
    fn check_next_rows(
        &mut self,
        core: &impl Core,
        rows: &impl ReadTables,
        table: Table,
    ) -> Result<bool, StorageFault> {
        let from = self.positions.get(&table).cloned().unwrap_or_default();
        let (mut seen, mut next) = (0, None);
        rows.scan(table, &from, &mut |key, value| {
            if seen == ROWS {
                next = Some(key.to_vec());
                return Ok(Visit::Stop);
            }
            seen += 1;
            let wrong = row_violations(core, rows, table, key, value)
                .unwrap_or_else(|fault| Some(fault.to_string()));
            self.note(table, key, wrong);
            Ok(Visit::Next)
        })?;
        let has_more = next.is_some();
        match next {
            Some(next) => self.positions.insert(table, next),
            None => self.positions.remove(&table),
        };
        Ok(has_more)
    }

    /// Records that the rest of a table cannot be read. The next pass restarts from its first row.
    fn note_unreadable(&mut self, table: Table, fault: &StorageFault) {
        let from = self.positions.remove(&table).unwrap_or_default();
        if self.unreadable.insert(table, fault.to_string()).is_none() {
            tracing::error!(
                table = table.name,
                from = %Hex(&from),
                %fault,
                "cannot read table rows"
            );
            metrics::counter!("invariant_violations_total", "table" => table.name).increment(1);
        }
    }

    fn note(&mut self, table: Table, key: &[u8], wrong: Option<String>) {
        let Some(wrong) = wrong else { return };
        if self.broken.contains_key(&(table, key.to_vec())) {
            return;
        }
        tracing::error!(
            table = table.name,
            row = %Hex(key),
            %wrong,
            "a row violates an invariant; please report this as a bug"
        );
        metrics::counter!("invariant_violations_total", "table" => table.name).increment(1);
        if self.broken.len() < MAX_REMEMBERED {
            self.broken.insert((table, key.to_vec()), wrong);
        }
    }
}

fn row_violations(
    core: &impl Core,
    rows: &impl ReadTables,
    table: Table,
    key: &[u8],
    value: &[u8],
) -> Result<Option<String>, StorageFault> {
    let mut found = Vec::new();
    core.check_row(rows, table, key, value, &mut found)?;
    Ok((!found.is_empty()).then(|| found.join("; ")))
}

#[cfg(test)]
mod tests {
    use tables::{MemoryTables, Visitor, WriteTables};
    use types::LogIndex;

    use super::*;

    const NUMBERS: Table = Table { id: 1, name: "numbers" };
    const OTHERS: Table = Table { id: 2, name: "others" };

    /// Requires that no value is a single zero byte, and that the table `OTHERS` has an even number
    /// of rows.
    struct NotZero;

    impl Core for NotZero {
        fn apply(
            &self,
            _: LogIndex,
            _: &[u8],
            _: &mut dyn WriteTables,
        ) -> Result<Vec<u8>, StorageFault> {
            Ok(Vec::new())
        }

        fn checked_tables(&self) -> &[Table] {
            &[NUMBERS, OTHERS]
        }

        fn check_row(
            &self,
            _: &dyn ReadTables,
            _: Table,
            _: &[u8],
            value: &[u8],
            found: &mut Vec<String>,
        ) -> Result<(), StorageFault> {
            found.extend((value == [0]).then(|| "zero".to_owned()));
            Ok(())
        }

        fn check_all(
            &self,
            tables: &dyn ReadTables,
            found: &mut Vec<String>,
        ) -> Result<(), StorageFault> {
            let mut others = 0;
            tables.scan(OTHERS, b"", &mut |_, _| {
                others += 1;
                Ok(Visit::Next)
            })?;
            found.extend((others % 2 == 1).then(|| "an odd number of others".to_owned()));
            Ok(())
        }
    }

    #[test]
    fn a_pass_covers_all_rows_and_corrected_rows_are_forgotten() {
        let mut tables = MemoryTables::default();
        for number in 0..300_u32 {
            tables.put(NUMBERS, &number.to_be_bytes(), vec![u8::from(number != 299)]);
        }
        let checks = Checks::default();
        // The first and the third step read `NUMBERS`. The second one reads `OTHERS`, which is
        // empty.
        for _ in 0..3 {
            assert!(checks.step(&NotZero, &tables));
            assert_eq!(checks.violations(), None);
        }
        assert!(!checks.step(&NotZero, &tables), "the pass ends with the last row");
        let found = checks.violations().expect("the last row is wrong");
        assert!(found.contains("1 rows") && found.contains("numbers: zero"), "{found}");
        tables.put(NUMBERS, &299_u32.to_be_bytes(), vec![1]);
        assert!(checks.step(&NotZero, &tables));
        assert_eq!(checks.violations(), None);
    }

    #[test]
    fn invariants_over_several_rows_are_checked_while_there_are_few() {
        let mut tables = MemoryTables::default();
        tables.put(OTHERS, b"lonely", vec![1]);
        let checks = Checks::default();
        while checks.step(&NotZero, &tables) {}
        let found = checks.violations().expect("`OTHERS` has a single row");
        assert!(found.contains("1 invariants") && found.contains("an odd number"), "{found}");
        tables.put(OTHERS, b"large", vec![1; MAX_WHOLE]);
        tables.put(OTHERS, b"third", vec![1]);
        while checks.step(&NotZero, &tables) {}
        assert_eq!(checks.violations(), Some(found), "a known violation is not forgotten");
        let restarted = Checks::default();
        while restarted.step(&NotZero, &tables) {}
        assert_eq!(restarted.violations(), None, "this would take too long");
        tables.delete(OTHERS, b"large");
        while checks.step(&NotZero, &tables) {}
        assert_eq!(checks.violations(), None, "two small rows are left");
    }

    /// Tables on a disk that returns errors.
    struct Unreadable;

    impl ReadTables for Unreadable {
        fn get(&self, _: Table, _: &[u8]) -> Result<Option<Vec<u8>>, StorageFault> {
            Err(StorageFault("EIO".to_owned()))
        }

        fn scan(&self, _: Table, _: &[u8], _: &mut Visitor<'_>) -> Result<(), StorageFault> {
            Err(StorageFault("EIO".to_owned()))
        }
    }

    #[test]
    fn an_unreadable_table_is_reported_until_a_pass_has_read_it() {
        let checks = Checks::default();
        for _ in 0..4 {
            while checks.step(&NotZero, &Unreadable) {}
            let found = checks.violations().expect("the tables are unreadable");
            assert!(found.contains("table numbers has unreadable rows"), "{found}");
            assert!(checks.0.lock().broken.is_empty(), "no row is known to be wrong");
        }
        while checks.step(&NotZero, &MemoryTables::default()) {}
        assert_eq!(checks.violations(), None);
    }
}
