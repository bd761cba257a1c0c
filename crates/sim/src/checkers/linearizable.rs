//! Checks that the operations on a register are linearizable: some total order explains every
//! result and respects real time. If one operation ended before another began, it also comes first
//! in this order.
//!
//! This is Wing and Gong's algorithm with Lowe's cache of visited states, as in porcupine and
//! Knossos.

use std::collections::BTreeSet;
use std::time::Duration;

/// Value of a register; `None` if it does not exist.
pub(crate) type Value = Option<u64>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    /// A read that returned this value.
    Read(Value),
    /// A write that succeeded. If `expected` is set, the register had this value before.
    Write { expected: Option<Value>, value: Value },
    /// A conditional write that was rejected, because the register had another value.
    Rejected { expected: Value },
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Operation {
    pub(crate) client: usize,
    pub(crate) action: Action,
    pub(crate) began: Duration,
    /// `None` if the outcome is unknown. The operation may take effect at any later time, or never.
    pub(crate) ended: Option<Duration>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Linearizable,
    /// The history is not linearizable. Contains the operation at which the longest attempt got
    /// stuck.
    Violation(usize),
    /// The search took too long. This counts as a failure.
    Unknown,
}

/// Maximum number of search steps.
const MAX_STEPS: usize = 3_000_000;

impl Action {
    /// Returns the register's value after the operation, or `None` if the operation is impossible
    /// while the register has this `value`.
    fn apply(self, value: Value) -> Option<Value> {
        match self {
            Self::Read(found) => (found == value).then_some(value),
            Self::Write { expected, value: new } => {
                expected.is_none_or(|expected| expected == value).then_some(new)
            }
            Self::Rejected { expected } => (expected != value).then_some(value),
        }
    }
}

/// Bit set of the operations that have been placed in the order.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Placed(Vec<u64>);

impl Placed {
    fn has(&self, at: usize) -> bool {
        self.0[at / 64] & (1 << (at % 64)) != 0
    }

    fn flip(&mut self, at: usize) {
        self.0[at / 64] ^= 1 << (at % 64);
    }
}

/// Partial linearization: an order of some of the operations that explains their results.
struct Attempt<'a> {
    operations: Vec<(usize, &'a Operation)>,
    placed: Placed,
    value: Value,
    /// Operations placed so far, each with the register's value before it.
    order: Vec<(usize, Value)>,
    /// Number of placed operations with a known outcome.
    known: usize,
    visited: BTreeSet<(Placed, Value)>,
}

impl Attempt<'_> {
    /// Appends the first possible operation at or after position `from` to the order. Returns false
    /// if there is none. An operation is possible if it began before every other unplaced operation
    /// ended, and if the register's value allows it.
    fn advance(&mut self, from: usize) -> bool {
        let mut limit = Duration::MAX;
        for at in 0..self.operations.len() {
            let Operation { action, began, ended, .. } = *self.operations[at].1;
            if began > limit {
                return false;
            }
            if self.placed.has(at) {
                continue;
            }
            limit = limit.min(ended.unwrap_or(Duration::MAX));
            let Some(value) = action.apply(self.value).filter(|_| at >= from) else { continue };
            self.placed.flip(at);
            if self.visited.insert((self.placed.clone(), value)) {
                self.order.push((at, self.value));
                self.value = value;
                self.known += usize::from(ended.is_some());
                return true;
            }
            self.placed.flip(at);
        }
        false
    }

    /// Backtracks: removes the last operation from the order and returns its position in
    /// `operations`.
    fn back(&mut self) -> Option<usize> {
        let (at, before) = self.order.pop()?;
        self.placed.flip(at);
        self.value = before;
        self.known -= usize::from(self.operations[at].1.ended.is_some());
        Some(at)
    }

    /// Returns the unplaced operation that ended first.
    fn first_missing(&self) -> usize {
        let missing = (0..self.operations.len()).filter(|at| !self.placed.has(*at));
        let first = missing.min_by_key(|at| self.operations[*at].1.ended.unwrap_or(Duration::MAX));
        first.map_or(0, |at| self.operations[at].0)
    }
}

/// Searches for a linearization of the operations. At first, the register does not exist.
pub(crate) fn check(operations: &[Operation]) -> Verdict {
    // Each write with an unknown outcome doubles the search. Such a write need not have happened,
    // so first try without those whose values no client has read.
    let is_read = |value| operations.iter().any(|other| other.action == Action::Read(value));
    let is_likely = |operation: &Operation| match operation.action {
        Action::Write { value, .. } if operation.ended.is_none() => is_read(value),
        _ => true,
    };
    let likely: Vec<Operation> = operations.iter().copied().filter(is_likely).collect();
    match search(&likely) {
        Verdict::Linearizable => Verdict::Linearizable,
        _ => search(operations),
    }
}

fn search(operations: &[Operation]) -> Verdict {
    let mut sorted: Vec<(usize, &Operation)> = operations.iter().enumerate().collect();
    sorted.sort_by_key(|(_, operation)| operation.began);
    let known = sorted.iter().filter(|(_, operation)| operation.ended.is_some()).count();
    let mut attempt = Attempt {
        placed: Placed(vec![0; sorted.len().div_ceil(64)]),
        operations: sorted,
        value: None,
        order: Vec::new(),
        known: 0,
        visited: BTreeSet::new(),
    };
    let (mut from, mut farthest, mut stuck) = (0, 0, 0);
    for _ in 0..MAX_STEPS {
        if attempt.known == known {
            return Verdict::Linearizable;
        }
        if attempt.advance(from) {
            from = 0;
            continue;
        }
        if attempt.known >= farthest {
            farthest = attempt.known;
            stuck = attempt.first_missing();
        }
        match attempt.back() {
            Some(last) => from = last + 1,
            None => return Verdict::Violation(stuck),
        }
    }
    Verdict::Unknown
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    fn done(action: Action, began: u64, ended: u64) -> Operation {
        Operation { client: 0, action, began: at(began), ended: Some(at(ended)) }
    }

    fn write(value: u64) -> Action {
        Action::Write { expected: None, value: Some(value) }
    }

    fn swap(from: u64, to: u64) -> Action {
        Action::Write { expected: Some(Some(from)), value: Some(to) }
    }

    #[test]
    fn concurrent_operations_may_have_any_order() {
        let history = [
            done(write(1), 0, 10),
            done(write(2), 5, 20),
            done(Action::Read(Some(2)), 12, 14),
            done(Action::Read(Some(2)), 30, 31),
        ];
        assert_eq!(check(&history), Verdict::Linearizable);
    }

    #[test]
    fn a_read_of_an_overwritten_value_is_a_violation() {
        let history =
            [done(write(1), 0, 1), done(write(2), 2, 3), done(Action::Read(Some(1)), 4, 5)];
        assert_eq!(check(&history), Verdict::Violation(2));
    }

    #[test]
    fn a_lost_write_is_a_violation() {
        assert!(matches!(
            check(&[done(write(1), 0, 1), done(Action::Read(None), 4, 5)]),
            Verdict::Violation(_)
        ));
    }

    #[test]
    fn a_write_with_an_unknown_outcome_may_happen_later_or_never() {
        let lost = Operation { ended: None, ..done(write(7), 0, 0) };
        let read = |value, began| done(Action::Read(value), began, began + 1);
        assert_eq!(check(&[lost, read(None, 5), read(Some(7), 9)]), Verdict::Linearizable);
        assert_eq!(check(&[lost, read(None, 5), read(None, 9)]), Verdict::Linearizable);
        assert!(matches!(check(&[lost, read(Some(7), 5), read(None, 9)]), Verdict::Violation(_)));
    }

    #[test]
    fn only_one_of_two_conditional_writes_succeeds() {
        let first = done(write(1), 0, 1);
        assert_eq!(
            check(&[first, done(swap(1, 2), 2, 9), done(swap(2, 3), 2, 9)]),
            Verdict::Linearizable
        );
        assert!(matches!(
            check(&[first, done(swap(1, 2), 2, 9), done(swap(1, 3), 2, 9)]),
            Verdict::Violation(_)
        ));
        let rejected = done(Action::Rejected { expected: Some(1) }, 2, 9);
        assert!(matches!(check(&[first, rejected]), Verdict::Violation(_)));
    }
}
