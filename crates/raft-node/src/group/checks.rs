//! Checks the invariants of stored rows in the background, at a low rate: once after startup, and
//! after each snapshot that this member takes or receives.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::Group;

/// Maximum number of steps per check. With 128 rows per step, that is about 16,000 rows. A check
/// ends earlier if it has read all rows.
const STEPS: u32 = 128;
const MIN_PAUSE: Duration = Duration::from_millis(1);

/// Checks rows some time after startup, and after each snapshot from another member.
///
/// In a small group, months may pass before this member takes a snapshot of its own. The rows of a
/// received snapshot come from another member, so corruption there would otherwise go unnoticed on
/// this member.
pub(super) async fn check_received(group: Group) {
    let adapter = group.0.adapter.clone();
    // Startup is busy with elections and reconnecting clients, so wait before the first check.
    let _ = tokio::time::timeout(group.0.config.first_check, adapter.installed()).await;
    loop {
        check_rows(group.clone()).await;
        adapter.installed().await;
    }
}

/// Checks a bounded number of rows. Violations are reported but do not stop the group.
pub(super) async fn check_rows(group: Group) {
    let Ok(_one_at_a_time) = group.0.checking.try_lock() else { return };
    for _ in 0..STEPS {
        let (machine, began) = (Arc::clone(group.0.adapter.machine()), Instant::now());
        match tokio::task::spawn_blocking(move || machine.check_some()).await {
            Ok(true) => {}
            Ok(false) => return,
            Err(error) => {
                return tracing::error!(
                    group = %group.id(),
                    %error,
                    "row invariant check panicked"
                );
            }
        }
        // Sleep three times as long as the step took, which limits the checks to 25% of a core.
        tokio::time::sleep((began.elapsed() * 3).max(MIN_PAUSE)).await;
    }
}
