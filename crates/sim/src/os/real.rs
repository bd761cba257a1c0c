//! The C library functions that this program replaces, for calls that must not be simulated.

#![expect(unsafe_code, reason = "calls C library functions by address")]

use std::ffi::{c_char, c_int, c_long, c_void};
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

use libc::{pthread_attr_t, pthread_t, size_t, ssize_t, timespec};

/// Function that a new thread runs.
pub(super) type Start = extern "C" fn(*mut c_void) -> *mut c_void;

/// Returns the address of the C library's own function, not of this program's replacement. `name`
/// must be NUL-terminated.
fn resolve(known: &AtomicUsize, name: &'static str) -> usize {
    let address = known.load(Ordering::Relaxed);
    if address != 0 {
        return address;
    }
    // SAFETY: `name` is NUL-terminated.
    let address = unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr().cast()) } as usize;
    if address == 0 {
        std::process::abort();
    }
    known.store(address, Ordering::Relaxed);
    address
}

macro_rules! real {
    ($($name:ident($($arg:ident: $type:ty),*) -> $result:ty;)*) => {$(
        /// # Safety
        /// Callers must follow the rules of the C function with this name.
        pub(super) unsafe fn $name($($arg: $type),*) -> $result {
            static ADDRESS: AtomicUsize = AtomicUsize::new(0);
            let address = resolve(&ADDRESS, concat!(stringify!($name), "\0"));
            // SAFETY: The function at this address has this signature. Variadic functions take
            // their arguments in the same registers.
            let function: unsafe extern "C" fn($($type),*) -> $result =
                unsafe { std::mem::transmute(address) };
            // SAFETY: The caller upholds the function's contract.
            unsafe { function($($arg),*) }
        }
    )*};
}

real! {
    syscall(
        number: c_long, a: c_long, b: c_long, c: c_long, d: c_long, e: c_long, f: c_long
    ) -> c_long;
    pthread_create(
        thread: *mut pthread_t, attr: *const pthread_attr_t, start: Start, arg: *mut c_void
    ) -> c_int;
    pthread_join(thread: pthread_t, result: *mut *mut c_void) -> c_int;
    pthread_detach(thread: pthread_t) -> c_int;
    clock_gettime(clock: c_int, time: *mut timespec) -> c_int;
    nanosleep(span: *const timespec, rest: *mut timespec) -> c_int;
    clock_nanosleep(
        clock: c_int, flags: c_int, span: *const timespec, rest: *mut timespec
    ) -> c_int;
    sched_getaffinity(process: libc::pid_t, size: size_t, cpus: *mut libc::cpu_set_t) -> c_int;
    sched_yield() -> c_int;
    getrandom(bytes: *mut c_void, length: size_t, flags: u32) -> ssize_t;
    open64(path: *const c_char, flags: c_int, mode: u32) -> c_int;
    read(file: c_int, bytes: *mut c_void, length: size_t) -> ssize_t;
    readv(file: c_int, slices: *const libc::iovec, count: c_int) -> ssize_t;
    writev(file: c_int, slices: *const libc::iovec, count: c_int) -> ssize_t;
    copy_file_range(
        file: c_int, from: *mut i64, target: c_int, to: *mut i64, length: size_t, flags: u32
    ) -> ssize_t;
    lseek64(file: c_int, offset: i64, whence: c_int) -> i64;
    flock(file: c_int, operation: c_int) -> c_int;
    write(file: c_int, bytes: *const c_void, length: size_t) -> ssize_t;
    pwrite64(file: c_int, bytes: *const c_void, length: size_t, offset: i64) -> ssize_t;
    ftruncate64(file: c_int, length: i64) -> c_int;
    pread64(file: c_int, bytes: *mut c_void, length: size_t, offset: i64) -> ssize_t;
    pwritev64(file: c_int, slices: *const libc::iovec, count: c_int, offset: i64) -> ssize_t;
    fallocate64(file: c_int, mode: c_int, offset: i64, length: i64) -> c_int;
    statvfs64(path: *const c_char, status: *mut libc::statvfs64) -> c_int;
    linkat(
        from_folder: c_int, from: *const c_char, to_folder: c_int, to: *const c_char, flags: c_int
    ) -> c_int;
    posix_fadvise64(file: c_int, offset: i64, length: i64, advice: c_int) -> c_int;
    close(file: c_int) -> c_int;
    fsync(file: c_int) -> c_int;
    fdatasync(file: c_int) -> c_int;
    rename(from: *const c_char, to: *const c_char) -> c_int;
    unlink(path: *const c_char) -> c_int;
    mkdir(path: *const c_char, mode: u32) -> c_int;
}

pub(super) fn set_errno(error: c_int) {
    // SAFETY: The pointer refers to the calling thread's `errno`.
    unsafe { *libc::__errno_location() = error };
}

/// Waits until another thread calls [`wake`] on the same word, unless the word is no longer
/// `expected`.
pub(super) fn wait(word: &AtomicU32, expected: u32) {
    let wait = c_long::from(libc::FUTEX_WAIT | libc::FUTEX_PRIVATE_FLAG);
    let address = std::ptr::from_ref(word) as c_long;
    // SAFETY: The word outlives the call.
    unsafe { syscall(libc::SYS_futex, address, wait, c_long::from(expected), 0, 0, 0) };
}

pub(super) fn wake(word: &AtomicU32) {
    let wake = c_long::from(libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG);
    // SAFETY: The word outlives the call.
    unsafe { syscall(libc::SYS_futex, std::ptr::from_ref(word) as c_long, wake, 1, 0, 0, 0) };
}
