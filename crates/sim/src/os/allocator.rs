//! Allocator that gives the simulated processes the same small blocks in each run of a seed.
//!
//! Addresses influence the events: parking_lot hashes the address of a lock to decide which waiting
//! thread gets it. With `malloc`, they would depend on everything else that the program allocates,
//! such as its arguments and its own path. The simulated processes therefore have an arena at a
//! fixed address. It is also faster, because all threads share their lists of free blocks.

#![expect(unsafe_code, reason = "implements an allocator")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::ops::Range;
use std::ptr::null_mut;
use std::sync::atomic::{AtomicBool, AtomicPtr, AtomicUsize, Ordering::Relaxed};

use super::scheduler::current_thread;

/// Addresses that Linux leaves unused, even with a 39-bit address space.
const ARENA: Range<usize> = 0x20_0000_0000..0x24_0000_0000;
/// Difference between two size classes.
const STEP: usize = 16;
const CLASSES: usize = 512;
const MAX_ALIGN: usize = 128;

// Only one thread at a time uses the arena, so these variables need no lock.
/// Most recently freed block of each size class. Each free block points to the next one.
static FREE: [AtomicPtr<u8>; CLASSES] = [const { AtomicPtr::new(null_mut()) }; CLASSES];
/// Start of the part of the arena that has never been used.
static UNUSED: AtomicUsize = AtomicUsize::new(ARENA.start);
static IS_BYPASSED: AtomicBool = AtomicBool::new(false);

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

struct Allocator;

/// Maps the arena. Must be called before the simulation begins.
pub(super) fn map_arena() -> std::io::Result<()> {
    let (start, access) = (ARENA.start as *mut libc::c_void, libc::PROT_READ | libc::PROT_WRITE);
    let flags =
        libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE | libc::MAP_FIXED_NOREPLACE;
    // SAFETY: The call replaces no other mapping.
    if unsafe { libc::mmap(start, ARENA.len(), access, flags, -1, 0) } != start {
        return Err(std::io::Error::last_os_error());
    }
    // SAFETY: Huge pages only save page faults, so a failure does not matter.
    unsafe { libc::madvise(start, ARENA.len(), libc::MADV_HUGEPAGE) };
    Ok(())
}

/// Returns the number of bytes of the arena that have been used.
pub(super) fn arena_size() -> usize {
    UNUSED.load(Relaxed) - ARENA.start
}

/// Runs code whose allocations must not influence the simulation. It must not switch threads.
pub(crate) fn bypass_arena<T>(work: impl FnOnce() -> T) -> T {
    let before = IS_BYPASSED.swap(true, Relaxed);
    let result = work();
    IS_BYPASSED.store(before, Relaxed);
    result
}

/// Returns the size class of a layout, or `None` if it is too large for the arena.
fn size_class(layout: Layout) -> Option<usize> {
    let class = layout.pad_to_align().size().div_ceil(STEP);
    (class < CLASSES && layout.align() <= MAX_ALIGN).then_some(class)
}

fn uses_arena() -> bool {
    current_thread().is_some() && !IS_BYPASSED.load(Relaxed)
}

/// Returns a block that has never been used, or null if the arena is full.
fn new_block(class: usize) -> *mut u8 {
    let size = class * STEP;
    // The alignment of each layout in this class divides the size.
    let align = MAX_ALIGN.min(1 << size.trailing_zeros());
    let start = UNUSED.load(Relaxed).next_multiple_of(align);
    if start + size > ARENA.end {
        return null_mut();
    }
    UNUSED.store(start + size, Relaxed);
    start as *mut u8
}

/// Loads a free block into the processor's cache, so that the next allocation does not wait for it.
fn prefetch(block: *const u8) {
    #[cfg(target_arch = "x86_64")]
    // SAFETY: A prefetch has no effect if the address is invalid.
    unsafe {
        std::arch::x86_64::_mm_prefetch::<{ std::arch::x86_64::_MM_HINT_T0 }>(block.cast());
    }
    let _ = block;
}

// SAFETY: A block returns to the allocator from which it came, as its address shows. No allocation
// is empty, so each block of the arena has room for a pointer.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let Some(class) = size_class(layout).filter(|_| uses_arena()) else {
            // SAFETY: The caller upholds the contract.
            return unsafe { System.alloc(layout) };
        };
        let block = FREE[class].load(Relaxed);
        if block.is_null() {
            return new_block(class);
        }
        // SAFETY: A free block begins with a pointer.
        let next = unsafe { block.cast::<*mut u8>().read() };
        prefetch(next);
        FREE[class].store(next, Relaxed);
        block
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: The caller guarantees that the new layout is valid.
        unsafe {
            let new_layout = Layout::from_size_align_unchecked(size, layout.align());
            if size_class(layout).is_none() && size_class(new_layout).is_none() {
                return System.realloc(block, layout, size);
            }
            let new = self.alloc(new_layout);
            if !new.is_null() {
                new.copy_from_nonoverlapping(block, size.min(layout.size()));
                self.dealloc(block, layout);
            }
            new
        }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: The caller no longer uses the block.
        unsafe {
            match size_class(layout).filter(|_| ARENA.contains(&block.addr())) {
                Some(class) => {
                    block.cast::<*mut u8>().write(FREE[class].load(Relaxed));
                    FREE[class].store(block, Relaxed);
                }
                None => System.dealloc(block, layout),
            }
        }
    }
}
