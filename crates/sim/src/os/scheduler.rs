//! Threads, processes and the clock of the simulation.
//!
//! Only one simulated thread runs at a time, so the [`State`] needs no lock.

#![expect(
    unsafe_code,
    reason = "only the running thread accesses the state, which the compiler cannot check"
)]

use std::cell::{Cell, UnsafeCell};
use std::fs::File;
use std::io::Write;

use super::context::Context;
use super::descriptors::OpenFile;
use super::disk::{Disk, DiskId};
use super::random::Random;
use super::real;
use super::timers::Timers;

/// Virtual time that each thread switch takes, in nanoseconds. Without it, the clock would stand
/// still while threads only wake each other.
const SWITCH: u64 = 1_000;
/// Virtual time that each clock read takes, in nanoseconds. Without it, a busy loop that waits for
/// a certain time would never end.
pub(super) const LOOK: u64 = 50;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Pid(usize);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ThreadId(pub(super) usize);

pub(super) struct Process {
    pub(super) disk: Option<DiskId>,
    pub(super) is_alive: bool,
    pub(super) frozen_until: u64,
    /// Nanoseconds for which the process's monotonic clock has stood still.
    pub(super) paused: u64,
    /// Offset of the process's wall clock from the correct time, in nanoseconds.
    pub(super) clock_shift: i64,
    pub(super) drift: Drift,
    /// Number of waits and file writes after which the process dies. `None` means no limit.
    pub(super) steps_left: Option<u64>,
}

/// Error of a process's clocks, which run too fast or too slow. Times are in nanoseconds, and do
/// not include pauses.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Drift {
    /// Excess speed of the clocks. Negative if they are too slow.
    percent: i64,
    since: u64,
    /// Time that the monotonic clock has gained in earlier drifts.
    gained: i64,
}

impl Drift {
    /// Returns the time that the clocks have gained in the current drift.
    fn error(self, now: u64) -> i64 {
        now.saturating_sub(self.since).cast_signed() * self.percent / 100
    }
}

impl Process {
    fn monotonic(&self, now: u64) -> u64 {
        let running = now - self.paused;
        running.saturating_add_signed(self.drift.gained + self.drift.error(running))
    }

    /// Returns the difference between the process's time of day and the correct one.
    pub(super) fn clock_error(&self, now: u64) -> i64 {
        self.clock_shift + self.drift.error(now - self.paused)
    }

    /// Changes the speed of the clocks. The time of day loses the error of an earlier drift.
    pub(super) fn set_drift(&mut self, now: u64, percent: i64) {
        // A pause is counted in advance, so the new speed applies from its end.
        let since = now.max(self.frozen_until) - self.paused;
        self.drift = Drift { percent, since, gained: self.drift.gained + self.drift.error(since) };
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Doing {
    Running,
    /// Waits for a wake-up at this address, or until this time.
    Futex {
        address: usize,
        until: Option<u64>,
    },
    Sleeping {
        until: u64,
    },
    Joining(ThreadId),
    Exited,
}

struct Thread {
    process: Pid,
    doing: Doing,
    /// Sequence number of the thread's last wait. The thread that has waited longest is woken
    /// first.
    wait: u64,
    /// Position in [`State::live`].
    slot: usize,
    /// Whether the last wait timed out.
    timed_out: bool,
    context: &'static Context,
}

pub(super) struct State {
    pub(super) now: u64,
    pub(super) random: Random,
    pub(super) trace: Trace,
    pub(super) disks: Vec<Disk>,
    /// Open files on simulated disks, by their descriptor.
    pub(super) descriptors: Vec<Option<OpenFile>>,
    pub(super) timers: Timers,
    threads: Vec<Thread>,
    /// Threads that have not exited, in the order in which they were started.
    live: Vec<ThreadId>,
    /// Time from which each live thread can run. Every switch searches this list, so it is compact.
    due: Vec<u64>,
    /// Address at which each live thread waits, or zero.
    addresses: Vec<usize>,
    processes: Vec<Process>,
    waits: u64,
    ready: Vec<ThreadId>,
    /// Contexts of threads that have ended.
    spare: Vec<&'static Context>,
}

struct Shared(UnsafeCell<Option<State>>);

// SAFETY: Only the running thread accesses the state; see `with`.
unsafe impl Sync for Shared {}

static STATE: Shared = Shared(UnsafeCell::new(None));

const OUTSIDE: usize = usize::MAX;

thread_local! {
    static ME: Cell<usize> = const { Cell::new(OUTSIDE) };
    /// Process for new threads that this thread starts. `None` means its own process.
    static STARTS_IN: Cell<Option<Pid>> = const { Cell::new(None) };
    static IN_STATE: Cell<bool> = const { Cell::new(false) };
}

/// Returns the calling thread, or `None` if it does not belong to the simulation. While a thread
/// accesses the simulation's state, it counts as outside the simulation, because that code uses the
/// real operating system.
pub(super) fn current_thread() -> Option<ThreadId> {
    (ME.get() != OUTSIDE && !IN_STATE.get()).then(|| ThreadId(ME.get()))
}

/// Accesses the state of the simulation. During the call, the thread uses the real operating
/// system.
pub(super) fn with<T>(access: impl FnOnce(&mut State) -> T) -> T {
    if IN_STATE.replace(true) {
        die("the state of the simulation was accessed while it was in use");
    }
    // SAFETY: No other thread is running, and `IN_STATE` excludes a second reference.
    let result = match unsafe { &mut *STATE.0.get() } {
        Some(state) => access(state),
        None => die("no simulation is running"),
    };
    IN_STATE.set(false);
    result
}

/// Exits because the simulation itself is broken. A panic would run code of the simulated
/// processes.
pub(super) fn die(why: &str) -> ! {
    let text = format!("simulation: {why}\n");
    // SAFETY: The buffer is valid.
    unsafe { real::write(2, text.as_ptr().cast(), text.len()) };
    // SAFETY: Ends the process immediately, without exit handlers.
    unsafe { libc::_exit(70) };
}

pub(super) fn begin(seed: u64) {
    let mut state = State {
        now: 1_000_000_000,
        random: Random::new(seed),
        trace: Trace::default(),
        disks: Vec::new(),
        descriptors: Vec::new(),
        timers: Timers::default(),
        threads: Vec::new(),
        live: Vec::new(),
        due: Vec::new(),
        addresses: Vec::new(),
        processes: Vec::new(),
        waits: 0,
        ready: Vec::new(),
        spare: Vec::new(),
    };
    let pid = state.add_process(None);
    let me = state.add_thread(pid, Context::current());
    // SAFETY: No other thread of the simulation exists yet.
    unsafe { *STATE.0.get() = Some(state) };
    ME.set(me.0);
}

/// Takes the calling thread out of the simulation. No other thread runs again.
pub(super) fn end() {
    ME.set(OUTSIDE);
}

/// Runs `start`, and assigns the threads that it starts to this process.
pub(super) fn in_process(pid: Pid, start: impl FnOnce()) {
    STARTS_IN.set(Some(pid));
    start();
    STARTS_IN.set(None);
}

impl State {
    pub(super) fn add_process(&mut self, disk: Option<DiskId>) -> Pid {
        self.processes.push(Process {
            disk,
            is_alive: true,
            frozen_until: 0,
            paused: 0,
            clock_shift: 0,
            drift: Drift::default(),
            steps_left: None,
        });
        Pid(self.processes.len() - 1)
    }

    pub(super) fn process(&mut self, pid: Pid) -> &mut Process {
        &mut self.processes[pid.0]
    }

    pub(super) fn process_of(&self, thread: ThreadId) -> Pid {
        self.threads[thread.0].process
    }

    /// Returns the time on the monotonic clock of a thread.
    pub(super) fn monotonic(&self, thread: ThreadId) -> u64 {
        self.processes[self.process_of(thread).0].monotonic(self.now)
    }

    /// Returns how long it takes for `span` to pass on the clock of a thread.
    pub(super) fn real_span(&self, thread: ThreadId, span: u64) -> u64 {
        let speed = 100 + self.processes[self.process_of(thread).0].drift.percent;
        span.checked_mul(100).map_or(span, |span| span.div_ceil(speed.cast_unsigned()))
    }

    /// Stops a process and its monotonic clock, which delays all of its timeouts. Does nothing if
    /// the process is already stopped.
    pub(super) fn pause(&mut self, pid: Pid, span: u64) {
        let (now, process) = (self.now, self.process(pid));
        if process.frozen_until > now {
            return;
        }
        process.frozen_until = now + span;
        process.paused += span;
        for thread in self.threads.iter_mut().filter(|thread| thread.process == pid) {
            if let Doing::Sleeping { until } | Doing::Futex { until: Some(until), .. } =
                &mut thread.doing
            {
                *until = until.saturating_add(span);
            }
        }
        self.reschedule_all();
    }

    /// Stops a process, but not its clocks.
    pub(super) fn freeze(&mut self, pid: Pid, span: u64) {
        let (now, process) = (self.now, self.process(pid));
        process.frozen_until = process.frozen_until.max(now + span);
        self.reschedule_all();
    }

    /// Wakes a sleeping thread at this time, unless its sleep ends earlier.
    pub(super) fn shorten_sleep(&mut self, id: ThreadId, at: u64) {
        if let Doing::Sleeping { until } = self.threads[id.0].doing {
            self.set_doing(id, Doing::Sleeping { until: until.min(at) });
        }
    }

    fn reschedule_all(&mut self) {
        for slot in 0..self.live.len() {
            let id = self.live[slot];
            self.threads[id.0].slot = slot;
            self.set_doing(id, self.threads[id.0].doing);
        }
    }

    fn set_doing(&mut self, id: ThreadId, doing: Doing) {
        let thread = &mut self.threads[id.0];
        let (until, address) = match doing {
            Doing::Running => (0, 0),
            Doing::Sleeping { until } => (until, 0),
            Doing::Futex { address, until } => (until.unwrap_or(u64::MAX), address),
            Doing::Joining(_) | Doing::Exited => (u64::MAX, 0),
        };
        thread.doing = doing;
        if doing != Doing::Exited {
            self.due[thread.slot] = until.max(self.processes[thread.process.0].frozen_until);
            self.addresses[thread.slot] = address;
        }
    }

    /// Kills all processes that run on a machine, which leaves only the scenario itself.
    pub(super) fn kill_machines(&mut self) {
        let on_machines = self.processes.iter_mut().filter(|process| process.disk.is_some());
        on_machines.for_each(|process| process.is_alive = false);
    }

    /// Counts a step of this thread towards [`Process::steps_left`].
    pub(super) fn count_step(&mut self, thread: ThreadId) {
        let process = self.process(self.process_of(thread));
        if let Some(left) = process.steps_left {
            process.steps_left = left.checked_sub(1);
            process.is_alive &= left > 0;
        }
    }

    fn add_thread(&mut self, process: Pid, context: &'static Context) -> ThreadId {
        let (id, doing, slot) = (ThreadId(self.threads.len()), Doing::Running, self.live.len());
        self.threads.push(Thread { process, doing, wait: 0, slot, timed_out: false, context });
        self.live.push(id);
        self.due.push(0);
        self.addresses.push(0);
        self.set_doing(id, doing);
        id
    }

    /// Returns whether another thread can run now.
    fn has_others(&self, me: ThreadId) -> bool {
        let can_run = |id: ThreadId| id != me && self.threads[id.0].doing == Doing::Running;
        self.due.iter().zip(&self.live).any(|(due, id)| *due <= self.now && can_run(*id))
    }

    /// Chooses the next thread. If all threads are waiting, first moves the clock forward.
    fn choose(&mut self) -> ThreadId {
        // Most threads wait for much longer, so this branch is easy to predict.
        let mut next = u64::MAX - 1;
        self.ready.clear();
        for (slot, due) in self.due.iter().enumerate() {
            if *due <= next {
                let due = self.now.max(*due);
                if due < next {
                    next = due;
                    self.ready.clear();
                }
                self.ready.push(self.live[slot]);
            }
        }
        if self.ready.is_empty() {
            die(&format!("deadlock, all threads are waiting for each other: {}", self.describe()));
        }
        self.now = next;
        let chosen = self.ready[self.random.below(self.ready.len() as u64) as usize];
        self.now += SWITCH;
        let thread = &mut self.threads[chosen.0];
        thread.timed_out = matches!(thread.doing, Doing::Futex { .. });
        self.set_doing(chosen, Doing::Running);
        self.trace.count(self.now, chosen);
        chosen
    }

    fn describe(&self) -> String {
        let live = self.live.iter().map(|id| {
            let thread = &self.threads[id.0];
            format!("\n  thread {} of process {}: {:?}", id.0, thread.process.0, thread.doing)
        });
        live.collect()
    }

    /// Wakes at most `count` threads that are waiting at this address, and returns how many it
    /// woke.
    fn wake(&mut self, address: usize, count: i64) -> i64 {
        let mut woken = 0;
        while woken < count {
            let waiting = self.addresses.iter().zip(&self.live).filter(|(at, _)| **at == address);
            let first = waiting.map(|(_, id)| *id).min_by_key(|id| self.threads[id.0].wait);
            let Some(first) = first else { break };
            self.set_doing(first, Doing::Running);
            self.threads[first.0].timed_out = false;
            woken += 1;
        }
        woken
    }
}

/// Lets other threads run until this one is chosen again. Returns whether the wait timed out.
fn give_way(me: ThreadId, doing: Doing) -> bool {
    let (mine, next) = with(|state| {
        state.count_step(me);
        state.waits += 1;
        state.threads[me.0].wait = state.waits;
        state.set_doing(me, doing);
        let chosen = state.choose();
        (state.threads[me.0].context, (chosen != me).then(|| state.threads[chosen.0].context))
    });
    if let Some(next) = next {
        mine.switch_to(next);
    }
    with(|state| state.threads[me.0].timed_out)
}

/// Lets another thread run, if one is ready.
pub(super) fn step_aside(me: ThreadId) {
    if with(|state| state.has_others(me)) {
        give_way(me, Doing::Running);
    }
}

pub(super) fn sleep(me: ThreadId, nanos: u64) {
    let until = with(|state| state.now.saturating_add(nanos));
    give_way(me, Doing::Sleeping { until });
}

/// Waits for a wake-up at the address. Returns false if the wait timed out.
pub(super) fn futex_wait(me: ThreadId, address: usize, until: Option<u64>) -> bool {
    !give_way(me, Doing::Futex { address, until })
}

pub(super) fn futex_wake(me: ThreadId, address: usize, count: i64) -> i64 {
    let (woken, switch) = with(|state| {
        let woken = state.wake(address, count);
        (woken, woken > 0 && state.random.one_in(4))
    });
    // Sometimes let another thread run right after the wake-up. If the calling thread always kept
    // running until its next wait, some interleavings would never occur.
    if switch {
        step_aside(me);
    }
    woken
}

/// Starts a thread that runs `main`.
pub(super) fn spawn(parent: ThreadId, main: impl FnOnce() + 'static) -> ThreadId {
    let chosen = STARTS_IN.get();
    with(|state| {
        let me = ThreadId(state.threads.len());
        let main = Box::new(move || {
            ME.set(me.0);
            main();
            exit(me);
        });
        let context = match state.spare.pop() {
            Some(spare) => spare.reuse(main),
            None => Context::new(main)
                .unwrap_or_else(|error| die(&format!("starting a thread: {error}"))),
        };
        state.add_thread(chosen.unwrap_or_else(|| state.process_of(parent)), context)
    })
}

/// Ends the calling thread. Does not return.
fn exit(me: ThreadId) {
    with(|state| {
        state.live.retain(|id| *id != me);
        // No thread can be started before this one has switched to another.
        state.spare.extend(Some(state.threads[me.0].context).filter(|it| it.is_reusable()));
        state.due.pop();
        state.addresses.pop();
        for id in &state.live {
            let thread = &mut state.threads[id.0];
            if thread.doing == Doing::Joining(me) {
                thread.doing = Doing::Running;
            }
        }
        state.reschedule_all();
    });
    give_way(me, Doing::Exited);
}

/// Waits until a thread has exited.
pub(super) fn join(me: ThreadId, thread: ThreadId) {
    if with(|state| state.threads[thread.0].doing != Doing::Exited) {
        give_way(me, Doing::Joining(thread));
    }
}

/// Record of all events, which must be identical in two runs with the same seed.
#[derive(Default)]
pub(super) struct Trace {
    hash: u64,
    events: u64,
    file: Option<std::io::BufWriter<File>>,
}

impl Trace {
    fn mix(&mut self, value: u64) {
        self.hash = (self.hash.rotate_left(5) ^ value).wrapping_mul(0x517c_c1b7_2722_0a95);
    }

    fn count(&mut self, now: u64, thread: ThreadId) {
        self.events += 1;
        self.mix(now);
        self.mix(thread.0 as u64);
        if let Some(file) = &mut self.file {
            let _ = writeln!(file, "{now} thread {}", thread.0);
        }
    }

    /// Records a disk operation.
    pub(super) fn disk(&mut self, now: u64, what: &str, from: u64, length: u64) {
        self.events += 1;
        self.mix(from);
        self.mix(length);
        if let Some(file) = &mut self.file {
            let _ = writeln!(file, "{now} {what} {from} {length}");
        }
    }

    pub(super) fn note(&mut self, now: u64, event: &str) {
        self.events += 1;
        event.bytes().for_each(|byte| self.mix(u64::from(byte)));
        if let Some(file) = &mut self.file {
            let _ = writeln!(file, "{now} {event}");
        }
    }

    pub(super) fn digest(&mut self) -> u64 {
        if let Some(file) = &mut self.file {
            let _ = file.flush();
        }
        self.hash ^ self.events
    }

    pub(super) fn write_to(&mut self, file: File) {
        self.file = Some(std::io::BufWriter::new(file));
    }
}
