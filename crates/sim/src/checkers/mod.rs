//! Checkers, each named after the property that it checks.

pub(crate) mod edn;
pub(crate) mod linearizable;
