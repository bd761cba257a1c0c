//! Simulated operating system: its threads, clocks, random numbers and disks depend only on a seed.
//!
//! The production code uses the C library for all of these. This binary defines some of the C
//! library's functions itself ([`hooks`], [`files`]), and the linker prefers these definitions. The
//! simulated processes therefore run the production code unchanged, including its threads.
//!
//! Only one simulated thread runs at a time. It runs until it waits for another thread, for the
//! clock or for a disk. Then the [`scheduler`] uses the seed's random numbers to choose the next
//! thread. If all threads are waiting, the clock jumps to the time at which the first wait ends.
//!
//! Threads outside of the simulation, such as the main thread before [`run`], use the real
//! functions.

mod allocator;
mod code_pages;
mod content;
mod context;
mod descriptors;
mod disk;
mod files;
mod hooks;
mod image;
mod random;
mod real;
mod scheduler;
pub(crate) mod steps;
mod timers;

use std::time::Duration;

pub(crate) use allocator::bypass_arena;
pub(crate) use disk::{CONTAINER, DiskId, DiskStats, LOG, Power, ReadFault, create as create_disk};
pub(crate) use hooks::{cpu_seconds_of_children, fork_and_wait};
pub(crate) use image::Image;
pub(crate) use scheduler::Pid;
pub(crate) use timers::after;

/// Runs `main` as the first thread of a simulation. Must be called only once, before any other
/// thread uses the replaced functions. The other threads stop when `main` returns.
pub(crate) fn run<T>(seed: u64, main: impl FnOnce() -> T) -> T {
    hooks::limit_cpu_time();
    if let Err(error) = allocator::map_arena() {
        scheduler::die(&format!("reserving memory: {error}"));
    }
    scheduler::begin(seed);
    start_process(None, timers::run);
    let result = main();
    scheduler::end();
    result
}

/// Does the work that all seeds have in common. Must be called before anything else, because it may
/// restart the program. Later calls do nothing.
pub(crate) fn prepare() {
    static ONCE: std::sync::Once = std::sync::Once::new();
    ONCE.call_once(|| {
        if let Err(error) = hooks::fix_addresses() {
            eprintln!(
                "memory addresses are random, so two runs with the same seed may differ: {error}"
            );
        }
        code_pages::use_huge_pages();
        // openraft uses these histograms. The first one computes 25 MB of tables.
        drop(base2histogram::Histogram::<()>::new());
    });
}

/// Time since the start of the simulation.
pub(crate) fn now() -> Duration {
    Duration::from_nanos(scheduler::with(|state| state.now))
}

/// Returns a random number that depends only on the seed and the previous calls.
pub(crate) fn random() -> u64 {
    scheduler::with(|state| state.random.next())
}

/// Returns a random number below `end`.
pub(crate) fn below(end: u64) -> u64 {
    scheduler::with(|state| state.random.below(end))
}

/// Adds an event to the trace. Two runs with the same seed must have the same trace.
pub(crate) fn trace(event: &str) {
    scheduler::with(|state| state.trace.note(state.now, event));
}

/// Returns a hash over all scheduling decisions, disk operations and traced events so far. It
/// includes the size of the arena, because other addresses change only a few seeds' events.
pub(crate) fn trace_digest() -> u64 {
    scheduler::with(|state| state.trace.digest()) ^ allocator::arena_size() as u64
}

/// Writes every event to a file. Compare two files to find the first difference between two runs.
pub(crate) fn trace_to(path: &std::path::Path) -> std::io::Result<()> {
    scheduler::with(|state| std::fs::File::create(path).map(|file| state.trace.write_to(file)))
}

/// Starts a process whose first thread runs `main`. `disk` is the disk on which it can write.
pub(crate) fn start_process(disk: Option<DiskId>, main: impl FnOnce() + Send + 'static) -> Pid {
    let pid = scheduler::with(|state| state.add_process(disk));
    scheduler::in_process(pid, || {
        // The thread ends with its process, so nothing needs to join it.
        drop(std::thread::spawn(main));
    });
    pid
}

/// Kills a process. Its threads run until they notice, but they can no longer change anything:
/// their disk operations fail, and the network drops their messages.
pub(crate) fn kill(pid: Pid) {
    scheduler::with(|state| state.process(pid).is_alive = false);
}

/// Kills a process after it has waited or written a file this many more times.
pub(crate) fn kill_after(pid: Pid, steps: u64) {
    scheduler::with(|state| state.process(pid).steps_left = Some(steps));
}

/// Cancels [`kill_after`].
pub(crate) fn spare(pid: Pid) {
    scheduler::with(|state| state.process(pid).steps_left = None);
}

pub(crate) fn is_alive(pid: Pid) -> bool {
    scheduler::with(|state| state.process(pid).is_alive)
}

/// Returns whether a process is frozen or paused.
pub(crate) fn is_stopped(pid: Pid) -> bool {
    scheduler::with(|state| state.process(pid).frozen_until > state.now)
}

/// Process of the calling thread, or `None` outside of the simulation.
pub(crate) fn current() -> Option<Pid> {
    scheduler::current_thread().map(|thread| scheduler::with(|state| state.process_of(thread)))
}

/// Returns the name of the calling thread's machine, in brackets if its process has been killed.
pub(crate) fn machine_name() -> String {
    let Some(pid) = current() else { return String::new() };
    let disk = scheduler::with(|state| state.process(pid).disk);
    let name = disk.map(DiskId::name).unwrap_or_default();
    if is_alive(pid) { name } else { format!("[{name}]") }
}

/// Stops all threads of a process for `span`, as SIGSTOP does. Its clocks keep running.
pub(crate) fn freeze(pid: Pid, span: Duration) {
    scheduler::with(|state| state.freeze(pid, nanos(span)));
}

/// Pauses the virtual machine of a process for `span`. Its monotonic clock does not notice.
pub(crate) fn pause(pid: Pid, span: Duration) {
    scheduler::with(|state| state.pause(pid, nanos(span)));
}

/// Shifts the wall clock of a process. Its monotonic clock does not change.
pub(crate) fn shift_clock(pid: Pid, by_millis: i64) {
    scheduler::with(|state| state.process(pid).clock_shift = by_millis * 1_000_000);
}

/// Makes both clocks of a process run faster by this percentage, or slower if it is negative. Zero
/// ends the drift, and corrects the wall clock.
pub(crate) fn drift(pid: Pid, percent: i64) {
    scheduler::with(|state| {
        let now = state.now;
        state.process(pid).set_drift(now, percent);
    });
}

fn nanos(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)
}
