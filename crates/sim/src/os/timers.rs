//! Runs actions at virtual times, outside the simulated processes.
//!
//! The network delivers its messages with these timers. A timer of tokio would wake the process
//! once more for each message, and would round the delay up to a millisecond.

use std::collections::BTreeMap;
use std::time::Duration;

use super::scheduler::{self, ThreadId, current_thread, with};

type Action = Box<dyn FnOnce() + Send>;

#[derive(Default)]
pub(super) struct Timers {
    /// Actions by their time, and by the order in which they were added.
    pending: BTreeMap<(u64, u64), Action>,
    added: u64,
    /// Thread that runs the actions. `None` until it has started.
    thread: Option<ThreadId>,
}

/// Runs `action` after `delay`. The action must not wait, because that would delay all others.
pub(crate) fn after(delay: Duration, action: impl FnOnce() + Send + 'static) {
    let action: Action = Box::new(action);
    with(|state| {
        let at = state.now + delay.as_nanos() as u64;
        state.timers.added += 1;
        state.timers.pending.insert((at, state.timers.added), action);
        if let Some(thread) = state.timers.thread {
            state.shorten_sleep(thread, at);
        }
    });
}

/// Main function of the thread that runs the actions.
pub(super) fn run() {
    let Some(me) = current_thread() else { scheduler::die("timers need a simulated thread") };
    with(|state| state.timers.thread = Some(me));
    loop {
        let next = with(|state| match state.timers.pending.first_entry() {
            Some(first) if first.key().0 <= state.now => Ok(first.remove()),
            first => Err(first.map_or(u64::MAX, |first| first.key().0 - state.now)),
        });
        match next {
            Ok(action) => action(),
            Err(wait) => scheduler::sleep(me, wait),
        }
    }
}
