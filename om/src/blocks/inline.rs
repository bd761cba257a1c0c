//! Decides which objects the OM stores inline, instead of in blocks on datanodes.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tables::{ReadTables, StorageFault};

use crate::Config;
use crate::machine::OmMachine;

/// Free space that the OM's disk must have for inline objects. A full disk would stop the
/// namespace, and with it the deletes that could free space.
const MIN_FREE_BYTES: u64 = 2 << 30;
/// Interval between checks of the free space.
const CHECK_EVERY: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct InlinePolicy {
    max_size: u64,
    max_objects: u64,
    /// Time and result of the last check of the free space.
    space: Mutex<Option<(Instant, bool)>>,
}

impl InlinePolicy {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            max_size: config.max_inline_size,
            max_objects: config.max_inline_objects,
            space: Mutex::default(),
        }
    }

    /// Returns whether a new object of this size is stored inline. Concurrent writes can exceed the
    /// limits slightly.
    pub(crate) fn admits(
        &self,
        machine: &OmMachine,
        tables: &dyn ReadTables,
        size: u64,
    ) -> Result<bool, StorageFault> {
        if size > self.max_size || self.max_size == 0 {
            return Ok(false);
        }
        let count = om_core::inline::count(tables)?;
        Ok(count < self.max_objects && self.has_space(machine))
    }

    fn has_space(&self, machine: &OmMachine) -> bool {
        let mut space = self.space.lock();
        if let Some((_, has_space)) = space.filter(|(at, _)| at.elapsed() < CHECK_EVERY) {
            return has_space;
        }
        let has_space = machine.free_disk_bytes().is_ok_and(|free| free >= MIN_FREE_BYTES);
        if !has_space && space.is_none_or(|(_, had_space)| had_space) {
            tracing::warn!(
                "the OM's disk has less than 2 GiB free, storing small objects on the datanodes"
            );
        }
        *space = Some((Instant::now(), has_space));
        has_space
    }
}
