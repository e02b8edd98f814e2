//! The types of values and parameters, written and read as JSON.
//!
//! Seats compare values byte by byte, so each value is written in one way only: maps and sets in
//! the order of their keys, numbers as plain digits, the fields of a struct as they are declared.
//! Floating-point numbers are left out: their sums depend on the order of the items.
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::fmt::{Display, Write};
use std::hash::Hash;

use super::fail;

/// Declares a struct that is `Data`, as all of its fields have to be. Derive traits as usual:
/// `data! { #[derive(Default)] struct Sum { total: u64 } }`.
/// In parameters, a field of type `Option` may be left out.
macro_rules! data {
    ($(#[$about:meta])* $public:vis struct $name:ident {
        $($(#[$what:meta])* $shown:vis $field:ident: $type:ty),* $(,)?
    }) => {
        $(#[$about])*
        $public struct $name { $($(#[$what])* $shown $field: $type),* }

        impl $crate::anwansi::Data for $name {
            fn write(&self, to: &mut String) {
                let mut separator = '{';
                $(
                    to.push(std::mem::replace(&mut separator, ','));
                    $crate::anwansi::write_text($crate::anwansi::name_of(stringify!($field)), to);
                    to.push(':');
                    $crate::anwansi::Data::write(&self.$field, to);
                )*
                if separator == '{' { to.push('{'); }
                to.push('}');
            }

            fn read(from: &mut $crate::anwansi::Reader) -> Self {
                let names: &[&str] = &[$($crate::anwansi::name_of(stringify!($field))),*];
                $(let mut $field: Option<$type> = None;)*
                from.list('{', '}', |from| {
                    let name = from.text();
                    from.need(':');
                    $(if name == $crate::anwansi::name_of(stringify!($field)) {
                        if $field.is_some() { from.refuse(&format!("{name} is given twice")); }
                        $field = Some($crate::anwansi::Data::read(from));
                        return;
                    })*
                    from.refuse(&format!("unknown name {name}; expected {}", names.join(", ")));
                });
                $name {
                    $($field: $field
                        .or_else($crate::anwansi::Data::missing)
                        .unwrap_or_else(|| from.refuse(&format!(
                            "{} is missing", $crate::anwansi::name_of(stringify!($field))
                        )))),*
                }
            }
        }
    };
}
pub(crate) use data;

/// What can be a value, a part of one, or the parameters.
pub trait Data: Sized {
    /// Whether it is written as a JSON string.
    const IS_TEXT: bool = false;

    /// Appends it as JSON, always in the same way.
    fn write(&self, to: &mut String);

    fn read(from: &mut Reader) -> Self;

    /// What it is if its field is left out; `None` if it must be there.
    fn missing() -> Option<Self> {
        None
    }
}

macro_rules! integers {
    ($($type:ty)*) => {$(
        impl Data for $type {
            fn write(&self, to: &mut String) {
                write_display(self, to);
            }
            fn read(from: &mut Reader) -> Self {
                let word = from.word();
                word.parse().unwrap_or_else(|_| {
                    let (least, most) = (<$type>::MIN, <$type>::MAX);
                    from.expected(&format!("a whole number from {least} to {most}"), word)
                })
            }
        }
    )*};
}
integers!(u8 u16 u32 u64 u128 usize i8 i16 i32 i64 i128 isize);

impl Data for bool {
    fn write(&self, to: &mut String) {
        write_display(self, to);
    }
    fn read(from: &mut Reader) -> Self {
        let word = from.word();
        word.parse()
            .unwrap_or_else(|_| from.expected("true or false", word))
    }
}

impl Data for String {
    const IS_TEXT: bool = true;
    fn write(&self, to: &mut String) {
        write_text(self, to);
    }
    fn read(from: &mut Reader) -> Self {
        from.text()
    }
}

/// A part of the item, such as a word: it needs no memory of its own.
impl Data for &'static str {
    const IS_TEXT: bool = true;
    fn write(&self, to: &mut String) {
        write_text(self, to);
    }
    fn read(from: &mut Reader) -> Self {
        Box::leak(from.text().into_boxed_str())
    }
}

impl Data for char {
    const IS_TEXT: bool = true;
    fn write(&self, to: &mut String) {
        write_text(self.encode_utf8(&mut [0; 4]), to);
    }
    fn read(from: &mut Reader) -> Self {
        let text = from.text();
        let mut characters = text.chars();
        match (characters.next(), characters.next()) {
            (Some(only), None) => only,
            _ => from.expected("a single character", &text),
        }
    }
}

/// Nothing: a program without parameters.
impl Data for () {
    fn write(&self, to: &mut String) {
        to.push_str("{}");
    }
    fn read(from: &mut Reader) -> Self {
        from.list('{', '}', |from| {
            let name = from.text();
            from.refuse(&format!(
                "unknown name {name}; this program has no parameters"
            ))
        });
    }
}

/// `None` is `null`. An option in an option would be, too, whichever of them is `None`.
impl<T: Data> Data for Option<T> {
    fn write(&self, to: &mut String) {
        match self {
            Some(value) => value.write(to),
            None => to.push_str("null"),
        }
    }
    fn read(from: &mut Reader) -> Self {
        if from.has("null") {
            None
        } else {
            Some(T::read(from))
        }
    }
    fn missing() -> Option<Self> {
        Some(None)
    }
}

impl<T: Data> Data for Box<T> {
    const IS_TEXT: bool = T::IS_TEXT;
    fn write(&self, to: &mut String) {
        (**self).write(to);
    }
    fn read(from: &mut Reader) -> Self {
        Box::new(T::read(from))
    }
}

impl<T: Data> Data for Vec<T> {
    fn write(&self, to: &mut String) {
        write_list(self.iter(), to);
    }
    fn read(from: &mut Reader) -> Self {
        let mut list = Vec::new();
        from.list('[', ']', |from| list.push(T::read(from)));
        list
    }
}

impl<T: Data, const N: usize> Data for [T; N] {
    fn write(&self, to: &mut String) {
        write_list(self.iter(), to);
    }
    fn read(from: &mut Reader) -> Self {
        let list = Vec::read(from);
        let count = list.len().to_string();
        list.try_into()
            .unwrap_or_else(|_| from.expected(&format!("a list of {N}"), &count))
    }
}

impl<T: Data + Ord> Data for BTreeSet<T> {
    fn write(&self, to: &mut String) {
        write_list(self.iter(), to);
    }
    fn read(from: &mut Reader) -> Self {
        Vec::read(from).into_iter().collect()
    }
}

/// Written in the order of a `BTreeSet`.
impl<T: Data + Ord + Hash> Data for HashSet<T> {
    fn write(&self, to: &mut String) {
        let mut list: Vec<&T> = self.iter().collect();
        list.sort_unstable();
        write_list(list.into_iter(), to);
    }
    fn read(from: &mut Reader) -> Self {
        Vec::read(from).into_iter().collect()
    }
}

impl<K: Data + Ord, V: Data> Data for BTreeMap<K, V> {
    fn write(&self, to: &mut String) {
        write_map(self.iter(), to);
    }
    fn read(from: &mut Reader) -> Self {
        let mut map = BTreeMap::new();
        from.map(|key, value| map.insert(key, value));
        map
    }
}

/// Written in the order of a `BTreeMap`.
impl<K: Data + Ord + Hash, V: Data> Data for HashMap<K, V> {
    fn write(&self, to: &mut String) {
        let mut list: Vec<(&K, &V)> = self.iter().collect();
        list.sort_unstable_by(|a, b| a.0.cmp(b.0));
        write_map(list.into_iter(), to);
    }
    fn read(from: &mut Reader) -> Self {
        let mut map = HashMap::new();
        from.map(|key, value| map.insert(key, value));
        map
    }
}

macro_rules! tuples {
    ($($type:ident $at:tt),+) => {
        impl<$($type: Data),+> Data for ($($type,)+) {
            fn write(&self, to: &mut String) {
                let mut separator = '[';
                $(
                    to.push(std::mem::replace(&mut separator, ','));
                    self.$at.write(to);
                )+
                to.push(']');
            }
            fn read(from: &mut Reader) -> Self {
                let mut separator = '[';
                let tuple = ($({
                    from.need(std::mem::replace(&mut separator, ','));
                    $type::read(from)
                },)+);
                from.need(']');
                tuple
            }
        }
    };
}
tuples!(A 0);
tuples!(A 0, B 1);
tuples!(A 0, B 1, C 2);
tuples!(A 0, B 1, C 2, D 3);

fn write_display(value: &impl Display, to: &mut String) {
    let _ = write!(to, "{value}");
}

fn write_list<'a, T: Data + 'a>(list: impl Iterator<Item = &'a T>, to: &mut String) {
    to.push('[');
    for (at, value) in list.enumerate() {
        if at > 0 {
            to.push(',');
        }
        value.write(to);
    }
    to.push(']');
}

/// A key that is no text is written as the text of its JSON.
fn write_map<'a, K, V>(entries: impl Iterator<Item = (&'a K, &'a V)>, to: &mut String)
where
    K: Data + 'a,
    V: Data + 'a,
{
    to.push('{');
    for (at, (key, value)) in entries.enumerate() {
        if at > 0 {
            to.push(',');
        }
        if K::IS_TEXT {
            key.write(to);
        } else {
            let mut text = String::new();
            key.write(&mut text);
            write_text(&text, to);
        }
        to.push(':');
        value.write(to);
    }
    to.push('}');
}

pub fn write_text(text: &str, to: &mut String) {
    to.push('"');
    let mut plain = 0;
    for (at, byte) in text.bytes().enumerate() {
        if byte >= 0x20 && byte != b'"' && byte != b'\\' {
            continue;
        }
        to.push_str(&text[plain..at]);
        plain = at + 1;
        let _ = match byte {
            b'\n' => write!(to, "\\n"),
            b'\t' => write!(to, "\\t"),
            b'\r' => write!(to, "\\r"),
            8 => write!(to, "\\b"),
            12 => write!(to, "\\f"),
            b'"' | b'\\' => write!(to, "\\{}", byte as char),
            _ => write!(to, "\\u{byte:04x}"),
        };
    }
    to.push_str(&text[plain..]);
    to.push('"');
}

/// The name of a field; one that is a word of Rust is declared as `r#type`.
pub fn name_of(field: &str) -> &str {
    field.strip_prefix("r#").unwrap_or(field)
}

/// Reads JSON from its beginning to its end, and traps at what is not expected.
pub struct Reader<'a> {
    text: &'a str,
    at: usize,
    /// What is read, for messages.
    what: &'static str,
}

impl<'a> Reader<'a> {
    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn skip_space(&mut self) {
        let rest = self.rest().trim_start_matches([' ', '\t', '\n', '\r']);
        self.at = self.text.len() - rest.len();
    }

    /// Whether `token` comes next; if so it is taken.
    fn has(&mut self, token: &str) -> bool {
        self.skip_space();
        let is_next = self.rest().starts_with(token);
        if is_next {
            self.at += token.len();
        }
        is_next
    }

    pub fn need(&mut self, token: char) {
        if !self.has(token.encode_utf8(&mut [0; 4])) {
            let rest = self.rest();
            self.expected(&token.to_string(), rest);
        }
    }

    /// Reads what is between two brackets, with commas between.
    pub fn list(&mut self, open: char, close: char, mut one: impl FnMut(&mut Self)) {
        self.need(open);
        let end = close.to_string();
        if self.has(&end) {
            return;
        }
        loop {
            one(self);
            if self.has(&end) {
                return;
            }
            self.need(',');
        }
    }

    /// Reads what `write_map` has written, or a person.
    fn map<K: Data, V: Data, Old>(&mut self, mut insert: impl FnMut(K, V) -> Option<Old>) {
        let what = self.what;
        self.list('{', '}', |from| {
            let key = if K::IS_TEXT {
                K::read(from)
            } else {
                read_all(&from.text(), what)
            };
            from.need(':');
            if insert(key, V::read(from)).is_some() {
                from.refuse("a name is given twice");
            }
        });
    }

    /// A number or a name.
    fn word(&mut self) -> &'a str {
        self.skip_space();
        let rest = self.rest();
        let end = rest.find([',', ']', '}', ':', ' ', '\t', '\n', '\r', '"', '[', '{']);
        // A text or a list is shown in the message, so a part of it is taken.
        let word = &rest[..end.filter(|&end| end > 0).unwrap_or(rest.len())];
        self.at += word.len();
        word
    }

    pub fn text(&mut self) -> String {
        self.skip_space();
        let rest = self.rest();
        if !rest.starts_with('"') {
            self.expected("a text in double quotes", rest);
        }
        self.at += 1;
        let mut text = String::new();
        loop {
            let rest = self.rest();
            let end = rest.find(['"', '\\']);
            let end = end.unwrap_or_else(|| self.refuse("a text has no end"));
            text.push_str(&rest[..end]);
            self.at += end + 1;
            if rest[end..].starts_with('"') {
                return text;
            }
            text.push(self.escaped());
        }
    }

    /// The character behind a backslash.
    fn escaped(&mut self) -> char {
        let kind = self.rest().chars().next().unwrap_or(' ');
        self.at += kind.len_utf8();
        match kind {
            'n' => '\n',
            't' => '\t',
            'r' => '\r',
            'b' => '\u{8}',
            'f' => '\u{c}',
            '"' | '\\' | '/' => kind,
            'u' => {
                let first = self.code();
                if !(0xd800..0xdc00).contains(&first) {
                    return char::from_u32(first).unwrap_or(char::REPLACEMENT_CHARACTER);
                }
                // A character beyond the first 65,536 is written as two.
                let second = if self.rest().starts_with("\\u") {
                    self.at += 2;
                    self.code()
                } else {
                    0
                };
                char::from_u32(0x10000 + ((first - 0xd800) << 10) + second.wrapping_sub(0xdc00))
                    .filter(|_| (0xdc00..0xe000).contains(&second))
                    .unwrap_or(char::REPLACEMENT_CHARACTER)
            }
            _ => self.refuse("a text has a wrong escape sequence"),
        }
    }

    fn code(&mut self) -> u32 {
        let digits = self.rest().get(..4).unwrap_or("");
        let code = u32::from_str_radix(digits, 16);
        self.at += 4;
        code.unwrap_or_else(|_| self.refuse("a text has a wrong escape sequence"))
    }

    fn expected(&self, what: &str, found: &str) -> ! {
        let found: String = found.chars().take(40).collect();
        let found = if found.is_empty() {
            "its end".to_string()
        } else {
            found
        };
        self.refuse(&format!("expected {what}, found {found}"))
    }

    pub fn refuse(&self, why: &str) -> ! {
        fail(&format!("{}: {why}", self.what))
    }
}

pub fn read_all<T: Data>(text: &str, what: &'static str) -> T {
    let mut reader = Reader { text, at: 0, what };
    let value = T::read(&mut reader);
    reader.skip_space();
    if reader.at < text.len() {
        reader.expected("its end", reader.rest());
    }
    value
}

/// A value as people read it: a text as it is, everything else as JSON in lines.
pub fn show<T: Data>(value: &T) -> String {
    let mut json = String::new();
    value.write(&mut json);
    if T::IS_TEXT {
        return read_all(&json, "the value");
    }
    let mut shown = String::with_capacity(2 * json.len());
    let (mut depth, mut is_text, mut before) = (0, false, ' ');
    let line = |shown: &mut String, depth: usize| {
        shown.push('\n');
        (0..depth).for_each(|_| shown.push_str("  "));
    };
    for character in json.chars() {
        if is_text {
            is_text = character != '"' || before == '\\';
            // Behind an escaped backslash, a quote ends the text.
            before = if before == '\\' { ' ' } else { character };
            shown.push(character);
            continue;
        }
        let is_end = matches!(character, ']' | '}');
        depth -= usize::from(is_end);
        if is_end != matches!(before, '[' | '{') && (is_end || matches!(before, '[' | '{')) {
            line(&mut shown, depth);
        }
        shown.push(character);
        match character {
            '[' | '{' => depth += 1,
            ',' => line(&mut shown, depth),
            ':' => shown.push(' '),
            '"' => is_text = true,
            _ => (),
        }
        before = character;
    }
    shown
}
