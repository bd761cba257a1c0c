//! Suspends one simulated thread and resumes another.
//!
//! Each simulated thread has a real thread, because the C library gives thread-local storage only
//! to real threads. There are two ways to run it, and a seed produces the same events with both:
//!
//! - On x86-64, the real thread sleeps forever. The program's main thread runs its code on a
//!   separate stack, and uses its thread-local storage. A switch only exchanges registers.
//! - Elsewhere, the real thread runs the code, and the kernel switches between the threads. That
//!   takes a hundred times as long.
//!
//! Real threads never exit, so the destructors of their thread-local variables do not run. On
//! x86-64, a new simulated thread reuses the stack and the storage of one that has ended.

#![expect(unsafe_code, reason = "switches stacks and thread-local storage")]

use std::ffi::c_void;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

use super::real;

/// State of a thread that is not running.
#[derive(Default)]
pub(super) struct Context {
    /// Saved stack pointer. Zero if the real thread runs the code itself.
    stack: AtomicUsize,
    /// End of the separate stack, which grows downward. Zero if there is none.
    stack_top: AtomicUsize,
    /// Address of the thread-local storage.
    storage: AtomicUsize,
    /// One if the real thread may continue.
    may_run: AtomicU32,
    /// One once the real thread has started.
    has_started: AtomicU32,
}

/// Code of a thread. It must not return.
type Main = Box<dyn FnOnce()>;

struct NewThread {
    context: &'static Context,
    main: Main,
}

impl Context {
    /// Returns the context of the calling thread.
    pub(super) fn current() -> &'static Self {
        let context = Box::leak(Box::<Self>::default());
        context.storage.store(registers::storage(), Ordering::Relaxed);
        context
    }

    /// Creates a thread that calls `main` when it is first resumed. `main` must not return.
    pub(super) fn new(main: Main) -> std::io::Result<&'static Self> {
        let context: &'static Self = Box::leak(Box::default());
        let thread = Box::into_raw(Box::new(NewThread { context, main }));
        if registers::can_switch() {
            context.stack_top.store(registers::new_stack()?, Ordering::Relaxed);
            registers::prepare_start(context, thread);
        }
        let (mut handle, attributes) = (0, std::ptr::null());
        // SAFETY: The arguments are valid, and `thread` lives until it has been resumed.
        match unsafe { real::pthread_create(&raw mut handle, attributes, start, thread.cast()) } {
            0 => take(&context.has_started),
            error => return Err(std::io::Error::from_raw_os_error(error)),
        }
        Ok(context)
    }

    /// Returns whether [`Self::reuse`] is possible after this thread has ended.
    pub(super) fn is_reusable(&self) -> bool {
        self.stack_top.load(Ordering::Relaxed) != 0
    }

    /// Like [`Self::new`], but uses the context of a thread that has ended.
    pub(super) fn reuse(&'static self, main: Main) -> &'static Self {
        registers::reset_storage(self);
        registers::prepare_start(self, Box::into_raw(Box::new(NewThread { context: self, main })));
        self
    }

    /// Suspends the calling thread, whose context is `self`, and resumes `next`.
    pub(super) fn switch_to(&self, next: &Self) {
        if registers::can_switch() {
            registers::switch(self, next);
        } else {
            give(&next.may_run);
            take(&self.may_run);
        }
    }
}

fn give(signal: &AtomicU32) {
    signal.store(1, Ordering::Release);
    real::wake(signal);
}

fn take(signal: &AtomicU32) {
    while signal.swap(0, Ordering::Acquire) == 0 {
        real::wait(signal, 0);
    }
}

/// First function of a real thread.
extern "C" fn start(thread: *mut c_void) -> *mut c_void {
    let thread = thread.cast::<NewThread>();
    // SAFETY: The thread has not been resumed yet, because its creator is waiting.
    let context = unsafe { (*thread).context };
    context.storage.store(registers::storage(), Ordering::Relaxed);
    if registers::can_switch() {
        registers::signal_and_sleep(&context.has_started);
    }
    give(&context.has_started);
    take(&context.may_run);
    run(thread)
}

extern "C" fn run(thread: *mut NewThread) -> ! {
    // SAFETY: The pointer comes from a box, and a thread starts only once.
    let thread = unsafe { Box::from_raw(thread) };
    (thread.main)();
    std::process::abort()
}

#[cfg(target_arch = "x86_64")]
mod registers {
    use std::arch::{asm, naked_asm};
    use std::ffi::{c_int, c_void};
    use std::slice::from_raw_parts;
    use std::sync::LazyLock;
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::{Context, NewThread, run};

    /// Stack size of a simulated thread, as in Rust's standard library.
    const STACK: usize = 2 << 20;

    /// Returns whether programs may write the register `fs`, which Linux allows since 5.9. The
    /// variable `SIM_KERNEL_THREADS` disables this, because debuggers see only real threads.
    pub(super) fn can_switch() -> bool {
        const HWCAP2_FSGSBASE: u64 = 2;
        static CAN_SWITCH: LazyLock<bool> = LazyLock::new(|| {
            // SAFETY: Has no preconditions.
            let features = unsafe { libc::getauxval(libc::AT_HWCAP2) };
            features & HWCAP2_FSGSBASE != 0 && std::env::var_os("SIM_KERNEL_THREADS").is_none()
        });
        *CAN_SWITCH
    }

    pub(super) fn storage() -> usize {
        let address;
        // SAFETY: The first word of the thread-local storage contains its own address.
        unsafe { asm!("mov {}, fs:0", out(reg) address, options(nostack, readonly)) };
        address
    }

    /// Sets the signal and never returns. It bypasses the C library, because the main thread uses
    /// this thread's storage, including `errno`, as soon as the signal is set.
    pub(super) fn signal_and_sleep(signal: &'static AtomicU32) -> ! {
        // SAFETY: The signal stays valid, and the code touches no other memory.
        unsafe {
            asm!(
                "mov dword ptr [rdi], 1",
                "syscall",
                "2: mov eax, {pause}",
                "syscall",
                "jmp 2b",
                pause = const libc::SYS_pause,
                in("rax") libc::SYS_futex,
                in("rdi") signal.as_ptr(),
                in("rsi") libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG,
                in("rdx") 1,
                options(noreturn, nostack),
            )
        }
    }

    /// Returns the top of a new stack.
    pub(super) fn new_stack() -> std::io::Result<usize> {
        const GUARD: usize = 4096;
        let access = libc::PROT_READ | libc::PROT_WRITE;
        let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_STACK;
        // SAFETY: The mapping is new.
        unsafe {
            let bottom = libc::mmap(std::ptr::null_mut(), STACK, access, flags, -1, 0);
            if bottom == libc::MAP_FAILED || libc::mprotect(bottom, GUARD, libc::PROT_NONE) != 0 {
                return Err(std::io::Error::last_os_error());
            }
            Ok(bottom.byte_add(STACK) as usize)
        }
    }

    /// Makes [`exchange`] continue with [`enter`] on the stack of a thread that is not running.
    pub(super) fn prepare_start(context: &Context, thread: *mut NewThread) {
        // The registers r15, r14, r13, r12, rbx and rbp, and the return address.
        let frame = [0, 0, 0, 0, thread as usize, 0, enter as *const () as usize];
        let stack = context.stack_top.load(Ordering::Relaxed) - size_of_val(&frame);
        // SAFETY: The frame is within the stack, which nothing else uses.
        unsafe { (stack as *mut [usize; 7]).write(frame) };
        context.stack.store(stack, Ordering::Relaxed);
    }

    /// Gives this program's thread-local variables their initial values in a thread that has ended.
    /// Those of the C library, such as the cache of `malloc`, stay as they are.
    pub(super) fn reset_storage(context: &Context) {
        /// Handles the first loaded object, which is the program itself, and ends the iteration.
        unsafe extern "C" fn reset(
            program: *mut libc::dl_phdr_info,
            _: usize,
            other_storage: *mut c_void,
        ) -> c_int {
            // SAFETY: The C library passes a valid description. The program's variables have the
            // same position in the storage of each thread.
            unsafe {
                let program = &*program;
                let variables = other_storage.byte_sub(storage() - program.dlpi_tls_data.addr());
                let segments = from_raw_parts(program.dlpi_phdr, program.dlpi_phnum.into());
                for segment in segments.iter().filter(|segment| segment.p_type == libc::PT_TLS) {
                    let initial = (program.dlpi_addr + segment.p_vaddr) as *const c_void;
                    variables.write_bytes(0, segment.p_memsz as usize);
                    variables.copy_from_nonoverlapping(initial, segment.p_filesz as usize);
                }
            }
            1
        }
        let storage = context.storage.load(Ordering::Relaxed) as *mut c_void;
        // SAFETY: The callback follows the contract of this function.
        unsafe { libc::dl_iterate_phdr(Some(reset), storage) };
    }

    pub(super) fn switch(from: &Context, to: &Context) {
        let (stack, storage) =
            (to.stack.load(Ordering::Relaxed), to.storage.load(Ordering::Relaxed));
        // SAFETY: `to` is suspended, so its stack has the frame that `exchange` expects.
        unsafe { exchange(from.stack.as_ptr(), stack, storage) };
    }

    /// Saves the registers that a C function must preserve, and restores those of another thread.
    #[unsafe(naked)]
    unsafe extern "C" fn exchange(saved: *mut usize, stack: usize, storage: usize) {
        naked_asm!(
            "push rbp; push rbx; push r12; push r13; push r14; push r15",
            "mov [rdi], rsp",
            "mov rsp, rsi",
            "wrfsbase rdx",
            "pop r15; pop r14; pop r13; pop r12; pop rbx; pop rbp",
            "ret",
        )
    }

    /// Outermost frame of a new stack. Backtraces end here.
    #[unsafe(naked)]
    unsafe extern "C" fn enter() {
        naked_asm!(
            ".cfi_startproc",
            ".cfi_undefined rip",
            "mov rdi, rbx",
            "call {run}",
            ".cfi_endproc",
            run = sym run,
        )
    }
}

#[cfg(not(target_arch = "x86_64"))]
mod registers {
    use super::{AtomicU32, Context, NewThread};

    pub(super) fn can_switch() -> bool {
        false
    }

    pub(super) fn storage() -> usize {
        0
    }

    pub(super) fn signal_and_sleep(_: &AtomicU32) -> ! {
        unreachable!("the kernel switches threads on this processor")
    }

    pub(super) fn prepare_start(_: &Context, _: *mut NewThread) {
        unreachable!("the kernel switches threads on this processor")
    }

    pub(super) fn reset_storage(_: &Context) {
        unreachable!("the kernel switches threads on this processor")
    }

    pub(super) fn new_stack() -> std::io::Result<usize> {
        unreachable!("the kernel switches threads on this processor")
    }

    pub(super) fn switch(_: &Context, _: &Context) {
        unreachable!("the kernel switches threads on this processor")
    }
}
