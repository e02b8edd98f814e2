/**
 * Read characters in UTF-8, classify them, and write words in lower case and composed (NFC).
 *
 * An invalid byte is read as U+FFFD, which is a symbol and ends a word.
 */
import {
  blockOf,
  codePointCount,
  composedOf,
  distanceOf,
  kindOf,
  pairCount,
  pairCountPlane0,
  pairOf,
  rewrittenOf,
  rowOf,
} from './letter-table';

/** Kinds of characters. What ends a word: */
export const other: u32 = 0;
/** What is ignored, such as a soft hyphen. */
export const invisible: u32 = 1;
/** What is replaced by other characters, as in NFC: U+0958, or the ligature U+FB01. */
export const rewritten: u32 = 2;
/** Letters, marks and numbers that stand in words as they are. */
export const letter: u32 = 3;
/** Those that may compose with the character before them, such as accents. */
export const combining: u32 = 4;
/** U+200C and U+200D, which change how the letters beside them look. */
export const joiner: u32 = 5;
// Kinds above are capitals.

const replacement: u32 = 0xfffd;

// @ts-ignore: decorator
@inline
function isContinuation(byte: u32): bool {
  return (byte & 0xc0) == 0x80;
}

/** A code point, with the number of its bytes in the high byte. */
// @ts-ignore: decorator
@inline
function character(codePoint: u32, bytes: u32): u32 {
  return (bytes << 24) | codePoint;
}

// @ts-ignore: decorator
@inline
export function codePointOf(read: u32): u32 {
  return read & 0xffffff;
}

// @ts-ignore: decorator
@inline
export function bytesOf(read: u32): u32 {
  return read >> 24;
}

/** The character at `at` (RFC 3629). Loads up to three bytes behind `end`, but does not use them. */
// @ts-ignore: decorator
@inline
export function readCharacter(at: usize, end: usize): u32 {
  const none = character(replacement, 1);
  const first = u32(load<u8>(at));
  if (first < 0x80) return character(first, 1);
  const second = u32(load<u8>(at, 1));
  if (first < 0xc2 || at + 1 >= end || !isContinuation(second)) return none;
  if (first < 0xe0) return character(((first & 0x1f) << 6) | (second & 0x3f), 2);
  const third = u32(load<u8>(at, 2));
  if (at + 2 >= end || !isContinuation(third)) return none;
  const three = ((second & 0x3f) << 6) | (third & 0x3f);
  if (first < 0xf0) {
    const codePoint = ((first & 0x0f) << 12) | three;
    // Neither one that has a shorter form nor a surrogate.
    return codePoint < 0x800 || codePoint >> 11 == 0x1b ? none : character(codePoint, 3);
  }
  const fourth = u32(load<u8>(at, 3));
  if (first > 0xf4 || at + 3 >= end || !isContinuation(fourth)) return none;
  const codePoint = ((first & 0x07) << 18) | (three << 6) | (fourth & 0x3f);
  return codePoint < 0x10000 || codePoint > 0x10ffff ? none : character(codePoint, 4);
}

/** Writes a character; returns where the next one goes. */
export function writeCharacter(to: usize, codePoint: u32): usize {
  if (codePoint < 0x80) {
    store<u8>(to, <u8>codePoint);
    return to + 1;
  }
  let bytes: u32 = codePoint < 0x800 ? 2 : codePoint < 0x10000 ? 3 : 4;
  const end = to + bytes;
  // The first byte has as many high bits set as there are bytes.
  const mark: u32 = (0xf00 >> bytes) & 0xff;
  for (; bytes > 1; bytes--) {
    store<u8>(to + bytes - 1, <u8>(0x80 | (codePoint & 0x3f)));
    codePoint >>= 6;
  }
  store<u8>(to, <u8>(mark | codePoint));
  return end;
}

/** The kind of a character. */
// @ts-ignore: decorator
@inline
export function kindAt(codePoint: u32): u32 {
  if (codePoint >= codePointCount) return codePoint >> 12 == 0xe0 ? invisible : other;
  const row = u32(load<u8>(rowOf + (codePoint >> 7)));
  const block = u32(load<u8>(blockOf + (row << 5) + ((codePoint >> 2) & 31)));
  return u32(load<u8>(kindOf + (block << 2) + (codePoint & 3)));
}

/** What to add to a character of this kind for its lower case. */
// @ts-ignore: decorator
@inline
export function distanceAt(kind: u32): u32 {
  return load<i32>(distanceOf + (usize(kind) << 2));
}

/** What two characters in a row are as one (NFC), in lower case; 0 when they stay two. */
function compose(first: u32, second: u32): u32 {
  // Syllables of Hangul: a first consonant and a vowel, then a last consonant.
  if (second - 0x1161 < 21 && first - 0x1100 < 19)
    return 0xac00 + ((first - 0x1100) * 21 + (second - 0x1161)) * 28;
  if (second - 0x11a8 < 27 && first - 0xac00 < 11172 && (first - 0xac00) % 28 == 0)
    return first + (second - 0x11a7);
  const key = (second << 16) | (first & 0xffff);
  const plane = first >> 16;
  let low: u32 = plane == 0 ? 0 : pairCountPlane0;
  let high: u32 = plane == 0 ? pairCountPlane0 : plane == 1 ? pairCount : 0;
  while (low < high) {
    const middle = (low + high) >> 1;
    const found = load<u32>(pairOf + (usize(middle) << 2));
    if (found == key) return (plane << 16) | u32(load<u16>(composedOf + (usize(middle) << 1)));
    if (found < key) low = middle + 1;
    else high = middle;
  }
  return 0;
}

/** Where the last character before `to` begins. */
// @ts-ignore: decorator
@inline
function lastBefore(to: usize): usize {
  do to -= 1;
  while (isContinuation(u32(load<u8>(to))));
  return to;
}

/** Writes a combining character behind a word, as one with the last character where NFC has one. */
export function writeCombining(word: usize, to: usize, codePoint: u32): usize {
  if (to > word) {
    const last = lastBefore(to);
    const composed = compose(codePointOf(readCharacter(last, to)), codePoint);
    if (composed != 0) return writeCharacter(last, composed);
  }
  return writeCharacter(to, codePoint);
}

/** Writes what replaces a character of the kind `rewritten` behind a word. */
export function writeRewritten(word: usize, to: usize, codePoint: u32): usize {
  let entry = rewrittenOf;
  while (u32(load<u16>(entry)) != codePoint) entry += 8;
  for (let at = entry + 2; at < entry + 8 && load<u16>(at) != 0; at += 2)
    to = writeCombining(word, to, u32(load<u16>(at)));
  return to;
}

/**
 * Writes a joiner behind a word, if its last character is of a script from Arabic on (U+0600): in
 * Persian, Sinhala and others, words are spelled with joiners. Elsewhere they are ignored.
 */
export function writeJoiner(word: usize, to: usize, codePoint: u32): usize {
  if (to == word) return to;
  const last = codePointOf(readCharacter(lastBefore(to), to));
  return last < 0x600 || kindAt(last) == joiner ? to : writeCharacter(to, codePoint);
}

/** Drops a joiner at the end of a word, or gives a sigma its final form; returns the word's end. */
export function endWord(word: usize, to: usize): usize {
  if (to < word + 4) return to;
  const end = load<u32>(to - 4);
  // U+200C and U+200D are E2 80 8C and E2 80 8D.
  if (((end >> 8) & 0xfeffff) == 0x8c80e2) return to - 3;
  // U+03C3 is CF 83, U+03C2 is CF 82. Behind ASCII it is no word's end but a sign, as in 5σ.
  if (end >> 16 == 0x83cf && (end & 0x8000) != 0) store<u8>(to - 1, 0x82);
  return to;
}

/** Whether a text could be part of a counted word. */
export function isLowerCaseWord(at: usize, end: usize): bool {
  while (at < end) {
    const read = readCharacter(at, end);
    const kind = kindAt(codePointOf(read));
    if (kind < letter || kind > joiner) return false;
    at += bytesOf(read);
  }
  return true;
}
