/**
 * Find the words of a text: runs of letters, marks and numbers, in lower case and composed (NFC),
 * without invisible characters such as soft hyphens.
 *
 * A word in ASCII is lowered and counted in place. One with another character is copied.
 */
import {
  bytesOf,
  codePointOf,
  combining,
  distanceAt,
  endWord,
  joiner,
  kindAt,
  letter,
  other,
  readCharacter,
  rewritten,
  writeCharacter,
  writeCombining,
  writeJoiner,
  writeRewritten,
} from '../../shared-as/source/letters';
import { allocate } from '../../shared-as/source/memory';
import { prefixOf } from './list';
import { countWord, openTable, writeTable } from './table';

/** Per byte: an ASCII letter or digit in lower case, else 0. */
const lowerCase = memory.data<u8>([
  0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
  0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 48, 49, 50, 51, 52, 53, 54, 55, 56, 57, 0, 0, 0, 0,
  0, 0, 0, 97, 98, 99, 100, 101, 102, 103, 104, 105, 106, 107, 108, 109, 110, 111, 112, 113, 114,
  115, 116, 117, 118, 119, 120, 121, 122, 0, 0, 0, 0, 0, 0, 97, 98, 99, 100, 101, 102, 103, 104,
  105, 106, 107, 108, 109, 110, 111, 112, 113, 114, 115, 116, 117, 118, 119, 120, 121, 122, 0, 0, 0,
  0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
  0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
  0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
  0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
]);

@inline
function tailWith(tail: u32, byte: u32): u32 {
  return (rotl(tail, 5) ^ byte) * 0x9e3779b1;
}

/** Where the next copied word goes; 0 before the first one. */
let free: usize = 0;

/**
 * Counts a word that began at `word`, is in lower case up to `at`, and has a character beyond ASCII
 * there. Returns where to look for the next word.
 */
function countBeyond(word: usize, at: usize, end: usize): usize {
  // A character becomes twice as long at most: three bytes of U+0958 are replaced by six.
  if (free == 0) free = allocate(u64(end - word) * 2);
  const start = free;
  let to = start + (at - word);
  memory.copy(start, word, at - word);
  while (at < end) {
    const byte = u32(load<u8>(at));
    if (byte < 0x80) {
      at += 1;
      const lower = load<u8>(lowerCase + byte);
      if (lower == 0) break;
      store<u8>(to, lower);
      to += 1;
      continue;
    }
    const read = readCharacter(at, end);
    const codePoint = codePointOf(read);
    const kind = kindAt(codePoint);
    if (kind == letter) {
      // Copies four bytes whatever the length: the next character overwrites the rest.
      store<u32>(to, load<u32>(at));
      to += bytesOf(read);
    } else if (kind > joiner) to = writeCharacter(to, codePoint + distanceAt(kind));
    else if (kind == combining) to = writeCombining(start, to, codePoint);
    else if (kind == joiner) to = writeJoiner(start, to, codePoint);
    else if (kind == rewritten) to = writeRewritten(start, to, codePoint);
    at += bytesOf(read);
    if (kind == other) break;
  }
  to = endWord(start, to);
  const length = <u32>(to - start);
  if (length == 0) return at;
  free = to;
  let tail: u32 = 0;
  for (let next = start + 8; next < to; next++) tail = tailWith(tail, u32(load<u8>(next)));
  countWord(start, length, prefixOf(start, length), tail);
  return at;
}

/** Counts the words of a text; writes lower case into it. */
export function countWords(text: usize, length: usize): u64 {
  openTable();
  const end = text + length;
  let at = text;
  while (at < end) {
    let byte = u32(load<u8>(at));
    let lower = u32(load<u8>(lowerCase + byte));
    if (lower == 0) {
      if (byte < 0x80) at += 1;
      else at = countBeyond(at, at, end);
      continue;
    }
    const word = at;
    let prefix: u64 = 0;
    const prefixEnd = min(end, word + 8);
    do {
      // Most text is lower case already: a store a byte would cost more than the question.
      if (lower != byte) store<u8>(at, <u8>lower);
      prefix = (prefix << 8) | u64(lower);
      at += 1;
      if (at == prefixEnd) break;
      byte = u32(load<u8>(at));
      lower = u32(load<u8>(lowerCase + byte));
    } while (lower != 0);
    let tail: u32 = 0;
    const prefixLength = <u32>(at - word);
    if (prefixLength == 8) {
      while (at < end) {
        byte = u32(load<u8>(at));
        lower = u32(load<u8>(lowerCase + byte));
        if (lower == 0) break;
        if (lower != byte) store<u8>(at, <u8>lower);
        tail = tailWith(tail, lower);
        at += 1;
      }
    }
    if (byte >= 0x80) at = countBeyond(word, at, end);
    else {
      countWord(word, <u32>(at - word), prefix << (u64(8 - prefixLength) << 3), tail);
      // Skip the character that ended the word.
      at += 1;
    }
  }
  return writeTable();
}
