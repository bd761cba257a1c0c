//! Moves the program's code into huge pages.
//!
//! A simulation switches between all roles many thousand times per second. With small pages, their
//! code needs more entries than the processor's TLB has.

#![expect(unsafe_code, reason = "replaces the mapping of the running code")]

use std::ffi::{c_int, c_void};

const HUGE_PAGE: usize = 2 << 20;

/// Does nothing if `SIM_PROFILE` is set, because `perf` finds no symbols for the moved code.
pub(super) fn use_huge_pages() {
    if std::env::var_os("SIM_PROFILE").is_none() {
        // SAFETY: The callback follows the contract of this function.
        unsafe { libc::dl_iterate_phdr(Some(move_code), std::ptr::null_mut()) };
    }
}

/// Handles the first loaded object, which is the program itself, and ends the iteration.
unsafe extern "C" fn move_code(object: *mut libc::dl_phdr_info, _: usize, _: *mut c_void) -> c_int {
    // SAFETY: The C library passes a valid description of the object.
    let (base, segments) = unsafe {
        let object = &*object;
        (object.dlpi_addr, std::slice::from_raw_parts(object.dlpi_phdr, object.dlpi_phnum.into()))
    };
    let code = libc::PF_R | libc::PF_X;
    for segment in segments.iter().filter(|it| it.p_type == libc::PT_LOAD && it.p_flags == code) {
        let start = (base + segment.p_vaddr) as usize;
        let end = (start + segment.p_memsz as usize) / HUGE_PAGE * HUGE_PAGE;
        let start = start.next_multiple_of(HUGE_PAGE);
        if start < end {
            // SAFETY: The range is part of a segment that is readable and never changes.
            unsafe { replace_by_copy(start as *mut c_void, end - start) };
        }
    }
    1
}

/// Replaces a range of code by an identical copy. If a step fails, the original stays in place.
///
/// # Safety
/// The range must be readable, and its content must never change.
unsafe fn replace_by_copy(code: *mut c_void, length: usize) {
    let (access, flags) =
        (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
    // SAFETY: The copy lies within the new mapping, and `mremap` puts it in place in one step.
    unsafe {
        let mapping = libc::mmap(std::ptr::null_mut(), length + HUGE_PAGE, access, flags, -1, 0);
        if mapping == libc::MAP_FAILED {
            return;
        }
        let copy = mapping.map_addr(|address| address.next_multiple_of(HUGE_PAGE));
        libc::madvise(copy, length, libc::MADV_HUGEPAGE);
        copy.cast::<u8>().copy_from_nonoverlapping(code.cast(), length);
        if libc::mprotect(copy, length, libc::PROT_READ | libc::PROT_EXEC) == 0 {
            libc::mremap(copy, length, length, libc::MREMAP_MAYMOVE | libc::MREMAP_FIXED, code);
        }
    }
}
