//! Allocator that reuses small blocks across all simulated threads.
//!
//! `malloc` keeps a cache for each thread. A simulation has hundreds of threads, and often frees a
//! block on another one, so most allocations would miss these caches.

#![expect(unsafe_code, reason = "implements an allocator")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::ptr::null_mut;
use std::sync::atomic::{AtomicPtr, Ordering};

use super::scheduler::is_simulated;

/// Difference between two size classes, and the alignment that `malloc` guarantees.
const STEP: usize = 16;
const CLASSES: usize = 512;

/// Most recently freed block of each size class. Each free block points to the next one. Only
/// simulated threads use these lists, and only one of them runs at a time.
static FREE: [AtomicPtr<u8>; CLASSES] = [const { AtomicPtr::new(null_mut()) }; CLASSES];

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

struct Allocator;

/// Returns the list for small blocks with this layout, and their real layout.
fn size_class(layout: Layout) -> Option<(&'static AtomicPtr<u8>, Layout)> {
    let class = layout.size().div_ceil(STEP);
    let list = FREE.get(class).filter(|_| layout.align() <= STEP)?;
    Some((list, Layout::from_size_align(class * STEP, STEP).ok()?))
}

// SAFETY: Every block comes from `System`. All blocks of a class have the same layout, which has
// room for a pointer, because no allocation is empty.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: The layouts are not empty, and a free block begins with a pointer.
        unsafe {
            let Some((list, layout)) = size_class(layout) else { return System.alloc(layout) };
            let block = if is_simulated() { list.load(Ordering::Relaxed) } else { null_mut() };
            if block.is_null() {
                return System.alloc(layout);
            }
            list.store(block.cast::<*mut u8>().read(), Ordering::Relaxed);
            block
        }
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
        // SAFETY: The block was allocated with the layout of its class.
        unsafe {
            match size_class(layout) {
                Some((list, _)) if is_simulated() => {
                    block.cast::<*mut u8>().write(list.load(Ordering::Relaxed));
                    list.store(block, Ordering::Relaxed);
                }
                Some((_, layout)) => System.dealloc(block, layout),
                None => System.dealloc(block, layout),
            }
        }
    }
}
