/**
 * The index of the seconds at which machines have timers, from rules 6. Timers follow the clock, so a
 * block must find those that a jump has passed without visiting each second.
 *
 * The index is a radix tree over the five bytes of a second. Each node lists the bytes of its children.
 *
 * @see spec/protocol/time.md L68, L69
 */
import { mark } from '../../assert.ts';
import { utf8 } from '../../bytes.ts';
import { codec } from '../../codec/codec.ts';
import { fixedBytes, list, uint } from '../../codec/schema.ts';
import { zeroDigest } from '../../crypto/hash.ts';
import { digestBytes } from '../../params.ts';
import type { RulesFeatures } from '../../versions.ts';
import { type StateCursor, stateKey } from '../state.ts';
import type { MachineLedger } from './store.ts';

const radix = 256;
const levelCount = 5;
const nodeCodec = codec('timers', 1_024, list(uint(radix - 1), radix, 1));
const pathCodec = codec('timer scan', 64, fixedBytes(digestBytes));

/** The most keys that a block visits after a switch, and the most seconds that it indexes. */
export const scanLimits = { keys: 4_096, seconds: 128 } as const;

/** @param prefix - The first `level` bytes of the seconds below the node, as a number. */
export function timerNode(cursor: StateCursor, level: number, prefix: number) {
  return cursor.place(nodeCodec, stateKey('timers/', level, prefix));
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

/** The path from which the next block looks for timers of earlier rules; null once all are indexed. */
export function timerScan(cursor: StateCursor) {
  return cursor.place(pathCodec, utf8('timer-scan'));
}

export function hasTimerIndex(cursor: StateCursor, { timeJumps }: RulesFeatures): boolean {
  return timeJumps && timerScan(cursor).get() === null;
}

/** Indexes the next few timers of earlier rules. The state is ordered by hash, so all keys must be read. */
export function indexEarlierTimers(cursor: StateCursor, isSwitch: boolean): void {
  const place = timerScan(cursor);
  const from = isSwitch ? zeroDigest : place.get();
  if (from === null) return;
  mark('L69');
  let indexed = 0;
  const visit = (key: Uint8Array): boolean => {
    const second = key.subarray(-levelCount).reduce((sum, digit) => sum * radix + digit, 0);
    indexSecond(cursor, second, true);
    return ++indexed === scanLimits.seconds;
  };
  place.set(cursor.scanBase({ from, count: scanLimits.keys, tag: 'wake/', visit }));
}
