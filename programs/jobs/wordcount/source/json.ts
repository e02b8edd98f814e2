/** Write a list of counts as JSON. */
import { headerBytes, wordLength } from './list';
import { allocate, result } from '../../shared-as/source/memory';

/** Bytes that an entry needs beside its word: quotes, colon, comma, twenty digits. */
const frameBytes: u64 = 24;

let to: usize = 0;

/** Where the next byte goes. */
export function writeTo(target: usize): void {
  to = target;
}

/** Where the last byte went, and one further. */
export function written(): usize {
  return to;
}

@inline
export function put(byte: u32): void {
  store<u8>(to, <u8>byte);
  to += 1;
}

/** A word in quotes. No character of one needs an escape: quotes, backslashes and controls end words. */
export function putWord(word: usize, end: usize): void {
  put(34); // "
  memory.copy(to, word, end - word);
  to += end - word;
  put(34);
}

export function putCount(count: u64): void {
  let power: u64 = 1;
  while (count / power >= 10) power *= 10;
  for (; power > 0; power /= 10) put(48 + <u32>((count / power) % 10));
}

/** One JSON object; its keys are the words in the order of their bytes. */
export function renderList(list: usize, length: usize): u64 {
  const end = list + length;
  let bytes: u64 = 2;
  for (let entry = list; entry < end; ) {
    const word = wordLength(entry, end);
    bytes += u64(word) + frameBytes;
    entry += headerBytes + word;
  }
  const target = allocate(bytes);
  to = target;
  put(123); // {
  for (let entry = list; entry < end; ) {
    const word = entry + headerBytes;
    const wordEnd = word + load<u32>(entry);
    if (entry != list) put(44); // ,
    putWord(word, wordEnd);
    put(58); // :
    putCount(load<u64>(entry, 4));
    entry = wordEnd;
  }
  put(125); // }
  return result(target, to - target);
}
