//! Replacements for the C library functions for threads, clocks and random numbers.
//!
//! The standard library, tokio and parking_lot wait by making the system call `futex` through the C
//! function `syscall`. Replacing `syscall` therefore covers mutexes, condition variables and
//! parking.
//!
//! A thread that holds a lock inside a C library must not be suspended, because other threads
//! would wait for this lock in the real operating system, and the simulation would hang. C
//! libraries call `getrandom` and `clock_gettime` under such locks, so these two functions never
//! switch threads.

#![expect(unsafe_code, reason = "defines C library functions")]

use std::ffi::{c_int, c_long, c_void};
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::sync::atomic::{AtomicU32, Ordering};

use libc::{pthread_attr_t, pthread_t, size_t, ssize_t, timespec};

use super::real::{self, Start, set_errno};
use super::scheduler::{self, LOOK, ThreadId, current_thread, with};

/// Wall-clock time at the start of the simulation: 2026-01-01, in nanoseconds.
const EPOCH: i64 = 1_767_225_600_000_000_000;

/// Bit that distinguishes the handles returned by [`pthread_create`] from real ones.
const HANDLE: pthread_t = 1 << 62;

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_create(
    thread: *mut pthread_t,
    attr: *const pthread_attr_t,
    start: Start,
    arg: *mut c_void,
) -> c_int {
    let Some(me) = current_thread() else {
        // SAFETY: The caller upholds the contract.
        return unsafe { real::pthread_create(thread, attr, start, arg) };
    };
    let id = scheduler::spawn(me, move || {
        start(arg);
    });
    // SAFETY: The caller passes a valid pointer.
    unsafe { *thread = HANDLE | id.0 as pthread_t };
    0
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_join(thread: pthread_t, result: *mut *mut c_void) -> c_int {
    match current_thread() {
        Some(me) if thread & HANDLE != 0 => {
            scheduler::join(me, ThreadId((thread & !HANDLE) as usize));
            0
        }
        // SAFETY: The caller upholds the contract.
        _ => unsafe { real::pthread_join(thread, result) },
    }
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_detach(thread: pthread_t) -> c_int {
    if thread & HANDLE != 0 {
        return 0;
    }
    // SAFETY: The caller upholds the contract.
    unsafe { real::pthread_detach(thread) }
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(
    number: c_long,
    a: c_long,
    b: c_long,
    c: c_long,
    d: c_long,
    e: c_long,
    f: c_long,
) -> c_long {
    match (current_thread(), number) {
        // SAFETY: The caller passes the arguments of this system call.
        (Some(me), libc::SYS_futex) => unsafe { futex(me, a, b, c, d) },
        (Some(_), libc::SYS_getrandom) => {
            // SAFETY: As above.
            unsafe { getrandom(a as *mut c_void, b as size_t, c as u32) as c_long }
        }
        // redb locks its files with this call.
        (Some(_), libc::SYS_fcntl)
            if matches!(b as c_int, libc::F_OFD_SETLK | libc::F_OFD_SETLKW)
                && super::descriptors::is_orphaned(a as c_int) =>
        {
            0
        }
        // SAFETY: As above.
        _ => unsafe { real::syscall(number, a, b, c, d, e, f) },
    }
}

/// # Safety
/// The arguments must be valid for the system call `futex`.
unsafe fn futex(
    me: ThreadId,
    address: c_long,
    command: c_long,
    value: c_long,
    time: c_long,
) -> c_long {
    let flags = c_long::from(libc::FUTEX_PRIVATE_FLAG | libc::FUTEX_CLOCK_REALTIME);
    let is_relative = match (command & !flags) as c_int {
        libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET => {
            return scheduler::futex_wake(me, address as usize, value);
        }
        libc::FUTEX_WAIT => true,
        libc::FUTEX_WAIT_BITSET => false,
        other => scheduler::die(&format!("futex command {other} is not simulated")),
    };
    // SAFETY: The address is valid while the caller waits.
    let word = unsafe { &*(address as *const AtomicU32) };
    if word.load(Ordering::SeqCst) != value as u32 {
        set_errno(libc::EAGAIN);
        return -1;
    }
    let until = (time != 0).then(|| {
        // SAFETY: The pointer is valid if it is not null.
        let span = nanos(unsafe { &*(time as *const timespec) });
        with(|state| {
            let start = if is_relative { 0 } else { state.monotonic(me) };
            state.now.saturating_add(state.real_span(me, span.saturating_sub(start)))
        })
    });
    if scheduler::futex_wait(me, address as usize, until) {
        return 0;
    }
    set_errno(libc::ETIMEDOUT);
    -1
}

fn nanos(time: &timespec) -> u64 {
    (time.tv_sec as u64).saturating_mul(1_000_000_000).saturating_add(time.tv_nsec as u64)
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: c_int, time: *mut timespec) -> c_int {
    let Some(me) = current_thread() else {
        // SAFETY: The caller upholds the contract.
        return unsafe { real::clock_gettime(clock, time) };
    };
    let nanos = with(|state| {
        state.now += LOOK;
        let pid = state.process_of(me);
        match clock {
            libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE => {
                let now = state.now;
                now as i64 + EPOCH + state.process(pid).clock_error(now)
            }
            _ => state.monotonic(me) as i64,
        }
    });
    // SAFETY: The caller passes a valid pointer.
    unsafe { *time = timespec { tv_sec: nanos / 1_000_000_000, tv_nsec: nanos % 1_000_000_000 } };
    0
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn nanosleep(span: *const timespec, rest: *mut timespec) -> c_int {
    let Some(me) = current_thread() else {
        // SAFETY: The caller upholds the contract.
        return unsafe { real::nanosleep(span, rest) };
    };
    // SAFETY: The caller passes a valid pointer.
    let span = nanos(unsafe { &*span });
    scheduler::sleep(me, with(|state| state.real_span(me, span)));
    0
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn clock_nanosleep(
    clock: c_int,
    flags: c_int,
    span: *const timespec,
    rest: *mut timespec,
) -> c_int {
    let Some(me) = current_thread() else {
        // SAFETY: The caller upholds the contract.
        return unsafe { real::clock_nanosleep(clock, flags, span, rest) };
    };
    // SAFETY: The caller passes a valid pointer.
    let span = nanos(unsafe { &*span });
    let is_absolute = flags & libc::TIMER_ABSTIME != 0;
    let now = with(|state| state.monotonic(me));
    let span = if is_absolute { span.saturating_sub(now) } else { span };
    scheduler::sleep(me, with(|state| state.real_span(me, span)));
    0
}

#[unsafe(no_mangle)]
extern "C" fn sched_yield() -> c_int {
    match current_thread() {
        Some(me) => {
            scheduler::step_aside(me);
            0
        }
        // SAFETY: Has no preconditions.
        None => unsafe { real::sched_yield() },
    }
}

/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(bytes: *mut c_void, length: size_t, flags: u32) -> ssize_t {
    if current_thread().is_none() {
        // SAFETY: The caller upholds the contract.
        return unsafe { real::getrandom(bytes, length, flags) };
    }
    // SAFETY: The caller passes a valid buffer of this length.
    let bytes = unsafe { std::slice::from_raw_parts_mut(bytes.cast::<u8>(), length) };
    with(|state| state.random.fill(bytes));
    length as ssize_t
}

/// Reports two processors, whatever the real machine has.
///
/// # Safety
/// The caller must uphold the contract of the C function.
#[unsafe(no_mangle)]
unsafe extern "C" fn sched_getaffinity(
    process: libc::pid_t,
    size: size_t,
    cpus: *mut libc::cpu_set_t,
) -> c_int {
    // SAFETY: The caller passes a valid set of this size.
    unsafe {
        if current_thread().is_none() {
            return real::sched_getaffinity(process, size, cpus);
        }
        cpus.cast::<u8>().write_bytes(0, size);
        (0..2).for_each(|cpu| libc::CPU_SET(cpu, &mut *cpus));
    }
    0
}

/// Lets the kernel end a simulation that is stuck in a loop.
pub(super) fn limit_cpu_time() {
    const SECONDS: libc::rlim_t = 600;
    let limit = libc::rlimit { rlim_cur: SECONDS, rlim_max: SECONDS };
    // SAFETY: The pointer is valid. The call fails only if the limit is already lower.
    unsafe { libc::setrlimit(libc::RLIMIT_CPU, &raw const limit) };
}

/// Returns the CPU time of all child processes that have ended, in seconds.
pub(crate) fn cpu_seconds_of_children() -> f64 {
    // SAFETY: All-zero bytes are a valid `rusage`, and the pointer is valid.
    let usage = unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        libc::getrusage(libc::RUSAGE_CHILDREN, &raw mut usage);
        usage
    };
    let seconds = |time: libc::timeval| time.tv_sec as f64 + time.tv_usec as f64 / 1e6;
    seconds(usage.ru_utime) + seconds(usage.ru_stime)
}

/// Forks this process, which must have only one thread. The parent waits for the child, and gets
/// its id and exit status. The child gets `None`, and its errors go to the standard output.
pub(crate) fn fork_and_wait() -> std::io::Result<Option<(u32, ExitStatus)>> {
    let mut status = 0;
    // SAFETY: No other thread can hold a lock, and the pointer is valid.
    unsafe {
        match libc::fork() {
            0 if libc::dup2(libc::STDOUT_FILENO, libc::STDERR_FILENO) >= 0 => Ok(None),
            child @ 1.. if libc::waitpid(child, &raw mut status, 0) == child => {
                Ok(Some((child.cast_unsigned(), ExitStatus::from_raw(status))))
            }
            _ => Err(std::io::Error::last_os_error()),
        }
    }
}

/// Restarts this program without address space layout randomization (ASLR), unless ASLR is already
/// disabled.
///
/// parking_lot keeps waiting threads in a hash table, keyed by address. Locks outside the
/// [arena](super::allocator) could otherwise be acquired in a different order in each run.
pub(super) fn fix_addresses() -> std::io::Result<()> {
    const ASK: libc::c_ulong = 0xffff_ffff;
    // SAFETY: Only reads and changes a setting of this process.
    let persona = unsafe { libc::personality(ASK) };
    if persona & libc::ADDR_NO_RANDOMIZE != 0 {
        return Ok(());
    }
    // SAFETY: As above.
    if unsafe { libc::personality((persona | libc::ADDR_NO_RANDOMIZE) as libc::c_ulong) } == -1 {
        return Err(std::io::Error::last_os_error());
    }
    // The standard library would give each thread a second stack, on which it reports an overflow
    // of the first. It does not if these signals are ignored, and a fault still ends the program.
    for signal in [libc::SIGSEGV, libc::SIGBUS] {
        // SAFETY: Has no preconditions.
        unsafe { libc::signal(signal, libc::SIG_IGN) };
    }
    let mut again = std::process::Command::new(std::env::current_exe()?);
    again.args(std::env::args_os().skip(1)).env("GLIBC_TUNABLES", ONE_HEAP);
    Err(std::os::unix::process::CommandExt::exec(&mut again))
}

/// Settings for `malloc` that avoid page faults and system calls: all threads share one heap of
/// huge pages, which never shrinks.
const ONE_HEAP: &str = "glibc.malloc.arena_max=1:glibc.malloc.hugetlb=1:glibc.malloc.top_pad=\
    8388608:glibc.malloc.mmap_threshold=33554432:glibc.malloc.trim_threshold=1073741824:\
    glibc.malloc.tcache_count=256";
