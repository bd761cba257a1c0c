//! Tests that check the whole workspace: dependencies between packages and between modules, the
//! length and language of source files, the compatibility of messages between processes, and
//! whether the documentation matches the code.
//!
//! To add a dependency between packages, edit [`edges`] in the same commit, so that a reviewer sees
//! it.

#[cfg(test)]
mod console;
#[cfg(test)]
mod cores;
#[cfg(test)]
mod docs;
#[cfg(test)]
mod edges;
#[cfg(test)]
mod files;
#[cfg(test)]
mod language;
#[cfg(test)]
mod messages;
#[cfg(test)]
mod modules;
#[cfg(test)]
mod workspace;
