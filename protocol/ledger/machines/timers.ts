/**
 * The index of the seconds at which machines have timers, from rules 6.
 *
 * @see spec/protocol/time.md L68, L69
 */
import { mark } from '../../assert.ts';
import { utf8 } from '../../bytes.ts';
import { codec } from '../../codec/codec.ts';
import { fixedBytes } from '../../codec/schema.ts';
import { zeroDigest } from '../../crypto/hash.ts';
import { digestBytes } from '../../params.ts';
import type { RulesFeatures } from '../../versions.ts';
import type { StateCursor } from '../state.ts';
import { firstIndexedTime, indexTime, timeIndexLevels, timeIndexRadix } from '../time-index.ts';
import type { MachineLedger } from './store.ts';

const pathCodec = codec('timer scan', 64, fixedBytes(digestBytes));

/** The most keys that a block visits after a switch, and the most seconds that it indexes. */
export const scanLimits = { keys: 4_096, seconds: 128 } as const;

/** Replaces the answers that wait for a second. */
export function setTimers(ledger: MachineLedger, second: number, answers: readonly number[]): void {
  ledger.wake(second).set(answers.length === 0 ? null : answers);
  if (ledger.rules.features.timeJumps)
    indexTime(ledger.cursor, 'timers/', second, answers.length > 0);
}

/** The earliest second that has a timer, or null if none has. */
export function firstTimerSecond(cursor: StateCursor): number | null {
  mark('L68');
  return firstIndexedTime(cursor, 'timers/');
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
    const second = key
      .subarray(-timeIndexLevels)
      .reduce((sum, digit) => sum * timeIndexRadix + digit, 0);
    indexTime(cursor, 'timers/', second, true);
    return ++indexed === scanLimits.seconds;
  };
  place.set(cursor.scanBase({ from, count: scanLimits.keys, tag: 'wake/', visit }));
}
