//! What lies between the functions of `program.rs` and the network. You need not change it.
//!
//! - `program!` names the functions that the network calls;
//! - `data!` declares a struct that can be a value, a part of one, or the parameters;
//! - `Data` is the trait of all types that can be: integers, `bool`, `char`, `String`, `Option`,
//!   tuples, arrays, `Vec`, sets and maps of such, and what `data!` declares.
#![allow(dead_code, unused_imports, unused_macros)]

mod json;
mod memory;

use std::sync::atomic::{AtomicU32, Ordering};

pub(crate) use json::data;
pub use json::{name_of, read_all, show, write_text, Data, Reader};

/// Names the functions of a program, in this order; all behind `combine` can be left out:
///
/// `program!(map, combine, render, count, parameters: Type);`
///
/// - `map(item)` returns the value of an item, which is a `&str` or a `&[u8]`;
/// - `combine(a, b)` makes one value of two;
/// - `render(value)` returns the result as a text. Without it, a text is the result as it is, and
///   everything else is shown as JSON;
/// - with `parameters`, `map` and `render` take them as their second argument;
/// - `count(parameters)` is for programs without an input. It returns how many items there are, and
///   `map` gets the number of its item, a `u64` from 0.
macro_rules! program {
    ($map:ident, $combine:ident, $render:ident, count, parameters: $type:ty) => {
        $crate::anwansi::program!($map, $combine, $render, parameters: $type);
        $crate::anwansi::export_count!(count, $type);
    };
    ($map:ident, $combine:ident, count, parameters: $type:ty) => {
        $crate::anwansi::program!($map, $combine, parameters: $type);
        $crate::anwansi::export_count!(count, $type);
    };
    ($map:ident, $combine:ident, $render:ident, parameters: $type:ty) => {
        $crate::anwansi::export!(
            $combine,
            |item, given: $type| $map(item, given),
            |value, given: $type| String::from($render(value, given))
        );
    };
    ($map:ident, $combine:ident, parameters: $type:ty) => {
        $crate::anwansi::export!(
            $combine,
            |item, given: $type| $map(item, given),
            |value, _: $type| $crate::anwansi::show(&value)
        );
    };
    ($map:ident, $combine:ident, $render:ident) => {
        $crate::anwansi::export!(
            $combine,
            |item, _: ()| $map(item),
            |value, _: ()| String::from($render(value))
        );
    };
    ($map:ident, $combine:ident) => {
        $crate::anwansi::export!(
            $combine,
            |item, _: ()| $map(item),
            |value, _: ()| $crate::anwansi::show(&value)
        );
    };
}
pub(crate) use program;

macro_rules! export {
    ($combine:ident, $map:expr, $render:expr) => {
        #[no_mangle]
        extern "C" fn anw_map(text: usize, text_length: usize, item: usize, length: usize) -> u64 {
            $crate::anwansi::begin();
            let given = $crate::anwansi::parameters(text, text_length);
            let item = $crate::anwansi::Item::of($crate::anwansi::bytes(item, length));
            $crate::anwansi::give($combine, ($map)(item, given))
        }

        #[no_mangle]
        extern "C" fn anw_combine(a: usize, a_length: usize, b: usize, b_length: usize) -> u64 {
            $crate::anwansi::begin();
            let a = $crate::anwansi::take($combine, a, a_length);
            let b = $crate::anwansi::take($combine, b, b_length);
            $crate::anwansi::give($combine, $combine(a, b))
        }

        #[no_mangle]
        extern "C" fn anw_render(text: usize, text_length: usize, at: usize, length: usize) -> u64 {
            $crate::anwansi::begin();
            let given = $crate::anwansi::parameters(text, text_length);
            let value = $crate::anwansi::take($combine, at, length);
            $crate::anwansi::result(($render)(value, given))
        }
    };
}
pub(crate) use export;

macro_rules! export_count {
    ($count:ident, $type:ty) => {
        #[no_mangle]
        extern "C" fn anw_count(text: usize, length: usize) -> u64 {
            $crate::anwansi::begin();
            let given: $type = $crate::anwansi::parameters(text, length);
            $count(given)
        }

        #[no_mangle]
        extern "C" fn anw_item(_text: usize, _length: usize, index: u64) -> u64 {
            $crate::anwansi::result(index.to_le_bytes())
        }
    };
}
pub(crate) use export_count;

/// What `map` can take as its item.
pub trait Item {
    fn of(bytes: &'static [u8]) -> Self;
}

impl Item for &'static [u8] {
    fn of(bytes: &'static [u8]) -> Self {
        bytes
    }
}

/// Without the last line end, as `split` would return an empty line behind it. Bytes that are not
/// UTF-8 become U+FFFD.
impl Item for &'static str {
    fn of(bytes: &'static [u8]) -> Self {
        let bytes = bytes.strip_suffix(b"\n").unwrap_or(bytes);
        match std::str::from_utf8(bytes) {
            Ok(text) => text,
            Err(_) => Box::leak(String::from_utf8_lossy(bytes).into_owned().into_boxed_str()),
        }
    }
}

/// The number of an item that the program generates.
impl Item for u64 {
    fn of(bytes: &'static [u8]) -> Self {
        u64::from_le_bytes(bytes.try_into().expect("the item is not a number"))
    }
}

// What the exported functions consist of. Arguments and results lie in memory that is never freed:
// every call has an instance of its own.

#[no_mangle]
extern "C" fn anw_abi_v1() {}

#[no_mangle]
extern "C" fn anw_alloc(length: usize) -> usize {
    Vec::<u8>::with_capacity(length).leak().as_ptr() as usize
}

pub fn bytes(start: usize, length: usize) -> &'static [u8] {
    if length == 0 {
        return &[];
    }
    // The host has written them to what it got from `anw_alloc`.
    unsafe { std::slice::from_raw_parts(start as *const u8, length) }
}

/// The parameters; none at all are read as `{}`.
pub fn parameters<T: Data>(start: usize, length: usize) -> T {
    let text = if length == 0 {
        "{}"
    } else {
        Item::of(bytes(start, length))
    };
    read_all(text, "parameters")
}

/// A value; `combine` is only there for its type.
pub fn take<T: Data>(_combine: fn(T, T) -> T, start: usize, length: usize) -> T {
    read_all(Item::of(bytes(start, length)), "value")
}

pub fn give<T: Data>(_combine: fn(T, T) -> T, value: T) -> u64 {
    let mut text = String::new();
    value.write(&mut text);
    result(text)
}

pub fn result(bytes: impl Into<Vec<u8>>) -> u64 {
    let bytes = bytes.into().leak();
    (bytes.as_ptr() as u64) << 32 | bytes.len() as u64
}

// How a trap tells its cause.

/// Address and length of the message that the host reads after a trap.
#[no_mangle]
#[allow(non_upper_case_globals)]
pub static trap_message: [AtomicU32; 2] = [AtomicU32::new(0), AtomicU32::new(0)];

pub fn fail(message: &str) -> ! {
    trap_message[0].store(message.as_ptr() as u32, Ordering::Relaxed);
    trap_message[1].store(message.len() as u32, Ordering::Relaxed);
    core::arch::wasm32::unreachable()
}

/// Called first in each call: keeps the message of a panic, with its place in the sources.
pub fn begin() {
    std::panic::set_hook(Box::new(|panic| {
        let payload = panic.payload();
        let text = payload.downcast_ref::<String>().map(String::as_str);
        let text = text
            .or(payload.downcast_ref::<&str>().copied())
            .unwrap_or("panic");
        let place = panic.location().map(|place| place.to_string());
        // The standard library's own files tell an author nothing.
        match place.filter(|file| !file.starts_with('/') && !file.starts_with("library/")) {
            Some(place) => fail(&format!("{text}, {place}")),
            None => fail(text),
        }
    }));
}
