/**
 * The index of the seconds at which machines have timers, from rules 6. Timers follow the clock, so a
 * block must find those that a jump has passed without visiting each second.
 *
 * The index is a radix tree over the five bytes of a second. Each node lists the bytes of its children.
 *
 * @see spec/protocol/time.md L68, L69
 */
import { mark } from '../../assert.ts';
import { concatBytes, sameBytes, utf8 } from '../../bytes.ts';
import { codec } from '../../codec/codec.ts';
import { list, uint } from '../../codec/schema.ts';
import { uint64 } from '../../crypto/hash.ts';
import { mapEntries, type StateMap } from '../../merkle/map.ts';
import type { StateCursor } from '../state.ts';
import { type MachineLedger, machineKeys } from './store.ts';

const radix = 256;
const levelCount = 5;
const nodeCodec = codec('timers', 1_024, list(uint(radix - 1), radix, 1));

/** @param prefix - The first `level` bytes of the seconds below the node, as a number. */
export function timerNode(cursor: StateCursor, level: number, prefix: number) {
  return cursor.place(nodeCodec, concatBytes(utf8('timers/'), uint64(level), uint64(prefix)));
}

function indexSecond(cursor: StateCursor, second: number, hasTimers: boolean): void {
  let path = second;
  for (let level = levelCount - 1; level >= 0; level--) {
    const digit = path % radix;
    path = Math.floor(path / radix);
    const node = timerNode(cursor, level, path);
    const others = (node.get() ?? []).filter((one) => one !== digit);
    const digits = hasTimers ? [...others, digit].sort((a, b) => a - b) : others;
    node.set(digits.length === 0 ? null : digits);
    if (others.length > 0) return;
  }
}

/** Replaces the answers that wait for a second. */
export function setTimers(ledger: MachineLedger, second: number, answers: readonly number[]): void {
  ledger.wake(second).set(answers.length === 0 ? null : answers);
  if (ledger.rules.features.timeJumps) indexSecond(ledger.cursor, second, answers.length > 0);
}

/** The earliest second that has a timer, or null if none has. */
export function firstTimerSecond(cursor: StateCursor): number | null {
  mark('L68');
  let prefix = 0;
  for (let level = 0; level < levelCount; level++) {
    const digits = timerNode(cursor, level, prefix).get();
    if (digits === null) return null;
    prefix = prefix * radix + digits[0]!;
  }
  return prefix;
}

/** Indexes the timers of earlier rules. The state is ordered by hash, so this reads every key. */
export function indexEarlierTimers(cursor: StateCursor, map: StateMap): void {
  mark('L69');
  const { length } = machineKeys.wake(0);
  for (const { key } of mapEntries(map)) {
    if (key.length !== length) continue;
    const second = key.subarray(-levelCount).reduce((sum, digit) => sum * radix + digit, 0);
    if (sameBytes(key, machineKeys.wake(second))) indexSecond(cursor, second, true);
  }
}
