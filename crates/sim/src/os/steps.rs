//! Numbers the disk operations of all machines, and cuts the power before one of them.
//!
//! A seed repeats its events, so a run that cuts the power before step `n` is identical to a run
//! without a cut until then.

use std::path::Path;

use parking_lot::Mutex;

use super::disk::DiskId;
use super::scheduler;

/// Steps of this run. `None` disables the recording.
static STEPS: Mutex<Option<Steps>> = Mutex::new(None);

struct Steps {
    phase: &'static str,
    names: Vec<String>,
    cut_before: usize,
}

/// Starts to record steps. All processes die just before the step with this number.
pub(crate) fn record(cut_before: usize) {
    *STEPS.lock() = Some(Steps { phase: "", names: Vec::new(), cut_before });
}

/// Sets the first word in the names of the following steps.
pub(crate) fn begin_phase(phase: &'static str) {
    STEPS.lock().iter_mut().for_each(|steps| steps.phase = phase);
}

pub(crate) fn is_cut() -> bool {
    STEPS.lock().as_ref().is_some_and(|steps| steps.names.len() > steps.cut_before)
}

/// Stops recording, and returns the names of the steps. After a cut, the last one did not happen.
pub(crate) fn finish() -> Vec<String> {
    STEPS.lock().take().map(|steps| steps.names).unwrap_or_default()
}

/// Records an operation that a running process is about to make.
pub(super) fn before<P: AsRef<Path>>(disk: DiskId, operation: &str, path: impl FnOnce() -> P) {
    let mut steps = STEPS.lock();
    let Some(steps) = steps.as_mut().filter(|steps| steps.names.len() <= steps.cut_before) else {
        return;
    };
    let path = path();
    let file = without_numbers(&path.as_ref().file_name().unwrap_or_default().to_string_lossy());
    let machine = without_numbers(&disk.name());
    steps.names.push(format!("{}: {machine} {operation} {file}", steps.phase));
    if steps.names.len() > steps.cut_before {
        scheduler::with(scheduler::State::kill_machines);
    }
}

/// Replaces each number with `N`, so that all members and all files of a kind have the same name.
fn without_numbers(name: &str) -> String {
    let is_number = |word: &str| {
        word.contains(|c: char| c.is_ascii_digit()) && word.chars().all(|c| c.is_ascii_hexdigit())
    };
    let words = name.split_inclusive(['-', '.']).map(|word| {
        let bare = word.trim_end_matches(['-', '.']);
        if is_number(bare) { word.replace(bare, "N") } else { word.to_owned() }
    });
    words.collect()
}
