/**
 * Finds the rows that a migration moves into a collection, while they are still under their former keys.
 *
 * A move is *pending* while the former collection has an index state. A list could then miss rows, so it is refused.
 */

import { isStorable } from './keys.ts';
import { moveOfRow, movesOf } from './migrations.ts';
import type { DataDeclaration } from './types.ts';

export type FormerRow = { readonly from: string; readonly key: string; readonly stored: unknown };

export type IncomingMoves = {
  /** The former collections that have a move into this one. */
  readonly sources: readonly string[];
  /** Where the row with a key could still be. */
  readonly formerKeys: (key: string) => string[];
  /** @param storedAt - Returns the row at one of the `formerKeys`, or null. */
  readonly formerRow: (key: string, storedAt: (key: string) => unknown) => FormerRow | null;
};

export const collectionOfKey = (key: string): string => key.slice(0, Math.max(0, key.indexOf(':')));

/** The key of the same id in another collection. */
export const keyIn = (collection: string, key: string): string =>
  collection + key.slice(key.indexOf(':'));

export function movesInto(data: DataDeclaration, name: string): IncomingMoves {
  const moves = movesOf(data);
  const sources = [...new Set(moves.filter(({ into }) => into === name).map(({ from }) => from))];
  const formerKeys = (key: string): string[] =>
    sources.map((from) => keyIn(from, key)).filter(isStorable);
  return {
    sources,
    formerKeys,
    formerRow: (own, storedAt) => {
      for (const key of formerKeys(own)) {
        const stored = storedAt(key);
        const from = collectionOfKey(key);
        if (stored !== null && moveOfRow(moves, from, stored)?.into === name)
          return { from, key, stored };
      }
      return null;
    },
  };
}
