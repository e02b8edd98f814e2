/**
 * An index of the seconds or ticks at which something waits. Such times follow the clock, so a block must find
 * those that a jump has passed without visiting each one.
 *
 * The index is a radix tree over the five bytes of a time. Each node lists the bytes of its children.
 */
import { codec } from '../codec/codec.ts';
import { list, uint } from '../codec/schema.ts';
import { type StateCursor, stateKey } from './state.ts';

export const timeIndexRadix = 256;
export const timeIndexLevels = 5;
const nodeCodec = codec('timers', 1_024, list(uint(timeIndexRadix - 1), timeIndexRadix, 1));

type TimeIndexTag = 'timers/' | 'table-wakes/';

/** @param prefix - The first `level` bytes of the times below the node, as a number. */
export function timeIndexNode(
  cursor: StateCursor,
  tag: TimeIndexTag,
  level: number,
  prefix: number,
) {
  return cursor.place(nodeCodec, stateKey(tag, level, prefix));
}

/** Adds a time to an index, or removes it. */
export function indexTime(
  cursor: StateCursor,
  tag: TimeIndexTag,
  time: number,
  isUsed: boolean,
): void {
  let path = time;
  for (let level = timeIndexLevels - 1; level >= 0; level--) {
    const digit = path % timeIndexRadix;
    path = Math.floor(path / timeIndexRadix);
    const node = timeIndexNode(cursor, tag, level, path);
    const others = (node.get() ?? []).filter((one) => one !== digit);
    const digits = isUsed ? [...others, digit].sort((a, b) => a - b) : others;
    node.set(digits.length === 0 ? null : digits);
    if (others.length > 0) return;
  }
}

/** The earliest time in an index, or null if it is empty. */
export function firstIndexedTime(cursor: StateCursor, tag: TimeIndexTag): number | null {
  let prefix = 0;
  for (let level = 0; level < timeIndexLevels; level++) {
    const digits = timeIndexNode(cursor, tag, level, prefix).get();
    if (digits === null) return null;
    prefix = prefix * timeIndexRadix + digits[0]!;
  }
  return prefix;
}
