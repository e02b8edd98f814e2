//! The memory of a program. The allocator of the standard library would grow it by a page at a time,
//! and each growth costs a million units of fuel.
use std::alloc::{GlobalAlloc, Layout};
use std::cell::UnsafeCell;

use super::fail;

/// Sizes of blocks: multiples of 16 up to 128, then four in each doubling.
const SIZES: usize = 96;
const PAGE: usize = 65_536;
const OUT_OF_MEMORY: &str = "out of memory: a call has 256 MiB";

struct Memory(UnsafeCell<Heap>);

struct Heap {
    /// Where unused memory begins; 0 before the first call.
    top: usize,
    /// The first free block of each size; it has the address of the next one.
    free: [usize; SIZES],
}

// A program has one thread.
unsafe impl Sync for Memory {}

#[global_allocator]
static MEMORY: Memory = Memory(UnsafeCell::new(Heap {
    top: 0,
    free: [0; SIZES],
}));

extern "C" {
    /// Behind the program's data; the linker defines it.
    static __heap_base: u8;
}

/// The size of the block for some bytes, and its place in the list of sizes.
fn block(bytes: usize) -> (usize, usize) {
    let bytes = bytes.max(1);
    let shift = (usize::BITS - (bytes - 1).leading_zeros())
        .saturating_sub(3)
        .max(4);
    let steps = ((bytes - 1) >> shift) + 1;
    (steps << shift, (shift as usize - 4) * 4 + steps - 1)
}

impl Heap {
    /// Takes unused memory up to `end`.
    fn extend(&mut self, end: usize) {
        let pages = core::arch::wasm32::memory_size(0);
        if end > pages * PAGE {
            let needed = (end - pages * PAGE + PAGE - 1) / PAGE;
            let failed = usize::MAX;
            if core::arch::wasm32::memory_grow(0, needed.max(pages)) == failed
                && core::arch::wasm32::memory_grow(0, needed) == failed
            {
                fail(OUT_OF_MEMORY);
            }
        }
        self.top = end;
    }
}

unsafe impl GlobalAlloc for Memory {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let heap = &mut *self.0.get();
        if layout.size() > 1 << 28 {
            fail(OUT_OF_MEMORY);
        }
        let (size, place) = block(layout.size());
        let found = heap.free[place];
        if found != 0 && layout.align() <= 16 {
            heap.free[place] = *(found as *const usize);
            return found as *mut u8;
        }
        let unused = heap.top.max(std::ptr::addr_of!(__heap_base) as usize);
        let align = layout.align().max(16);
        let start = (unused + align - 1) & !(align - 1);
        heap.extend(start + size);
        start as *mut u8
    }

    unsafe fn dealloc(&self, start: *mut u8, layout: Layout) {
        let heap = &mut *self.0.get();
        let (_, place) = block(layout.size());
        *(start as *mut usize) = heap.free[place];
        heap.free[place] = start as usize;
    }

    unsafe fn realloc(&self, start: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        let heap = &mut *self.0.get();
        let (before, _) = block(layout.size());
        let (after, _) = block(bytes.min(1 << 28));
        if before == after {
            return start;
        }
        // The last block can grow where it is.
        if start as usize + before == heap.top && after > before && bytes <= 1 << 28 {
            heap.extend(start as usize + after);
            return start;
        }
        let moved = self.alloc(Layout::from_size_align_unchecked(bytes, layout.align()));
        std::ptr::copy_nonoverlapping(start, moved, layout.size().min(bytes));
        self.dealloc(start, layout);
        moved
    }
}
