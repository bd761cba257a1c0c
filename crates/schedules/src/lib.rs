//! Tests the structures that threads share, with [shuttle](https://docs.rs/shuttle).
//!
//! Shuttle runs the threads of a test in a random order, and can switch between them at each lock
//! and channel operation. It needs its own versions of `parking_lot` and `tokio`, so this package
//! compiles the production files again, with those versions. Timeouts never expire, so a lost
//! wake-up fails the test as a deadlock.
//!
//! Each function in [`checks`] is one run. `tests/schedules.rs` repeats them.

// The included files have unit tests of their own, which need their own packages.
#![cfg(not(test))]
#![expect(dead_code, unreachable_pub, unused_imports, reason = "the files are used only in part")]

pub mod checks;
mod disk;

#[path = "../../raft-node/src/raft/append_order.rs"]
mod append_order;
#[path = "../../../gateway/src/front/table.rs"]
mod connections;
#[path = "../../raft-node/src/errors.rs"]
mod errors;
#[path = "../../raft-node/src/machine.rs"]
mod machine;
#[path = "../../../gateway/src/memory/mod.rs"]
mod memory;
#[path = "../../../datanode/src/disk/open_files.rs"]
mod open_files;
#[path = "../../raft-node/src/progress.rs"]
mod progress;
#[path = "../../../datanode/src/container/sync.rs"]
mod syncer;
#[path = "../../raft-node/src/table/mod.rs"]
mod table;

// Names that the included files import from their own packages.
use disk::{self as data_file, self as disk_io, self as wal};
use errors::OpenError;
use machine::{Command, Core, Entry, SnapshotSink, SnapshotSource, StateMachine};
use progress::Progress;

mod wire {
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub(crate) struct StreamPosition {
        pub(crate) stream: u64,
        pub(crate) number: u64,
    }
}
