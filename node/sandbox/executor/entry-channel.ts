/** The questions by which a sandbox process reads a machine's entries during a turn. */
import type { OwnedEntry } from '../../../protocol/machine/value.ts';
import { type Answerer, askParent } from './channel.ts';

/** Maximum keys per request: as many as an update may write. */
export const askedKeyCountMax = 64;
/** A copy of `entryKeyBytesMax`, whose file imports packages that a child loads only for turns. */
const keyBytesMax = 80;
/** JSON needs at most six characters per byte. */
const questionLengthMax = askedKeyCountMax * (6 * keyBytesMax + 4) + 8;

export function isEntryKey(key: unknown): key is string {
  if (typeof key !== 'string' || !key.isWellFormed()) return false;
  return key !== '' && Buffer.byteLength(key) <= keyBytesMax;
}

/** Runs in the child: requests entries from the parent and blocks until they arrive. */
export function askEntries(turn: number, keys: readonly string[]): readonly (OwnedEntry | null)[] {
  return askParent([turn, ...keys]);
}

/** Runs in the parent. @param entryAt - Throws if the child is not running that turn. */
export function entryAnswerer(entryAt: (turn: number, key: string) => OwnedEntry | null): Answerer {
  return {
    lengthMax: questionLengthMax,
    answer: (question) => {
      const [turn, ...keys] = question as [number, ...unknown[]];
      if (!Number.isInteger(turn) || keys.length > askedKeyCountMax || !keys.every(isEntryKey))
        throw new Error('no question');
      return keys.map((key) => entryAt(turn, key));
    },
  };
}
