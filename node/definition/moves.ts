/**
 * Finds the rows that a migration moves into a collection, while they are still under their former keys.
 *
 * A move is *pending* while the former collection has an index state. A list could then miss rows, so it is refused.
 * Operations look at the former keys only during that time.
 */

import { isStorable } from './keys.ts';
import { moveOfRow, movesOf } from './migrations.ts';
import type { Refuser } from './refusals.ts';
import { idRules } from './row-ids.ts';
import type { CollectionMove, DataDeclaration } from './types.ts';

export type LocatedRow = { readonly key: string; readonly stored: unknown };

export type IncomingMoves = {
  /** The former collections that have a move into this one. */
  readonly sources: readonly string[];
  /** Where the row with a key could still be. */
  readonly formerKeys: (key: string) => string[];
  /**
   * The row with a key, even if it has yet to move there. Refuses the call if several rows claim the key, because
   * any choice would let the writer of one hide the other.
   * @param storedAt - Returns the row at the key or at one of its `formerKeys`, or null.
   */
  readonly find: (key: string, storedAt: (key: string) => unknown) => LocatedRow | null;
};

export const collectionOfKey = (key: string): string => key.slice(0, Math.max(0, key.indexOf(':')));

/** The key of the same id in another collection. */
export const keyIn = (collection: string, key: string): string =>
  collection + key.slice(key.indexOf(':'));

/** The move that takes a row. Without one, or if the row's id does not suit the new collection, it is *stranded*. */
export function moveAt(
  data: DataDeclaration,
  key: string,
  stored: unknown,
): CollectionMove | undefined {
  const move = moveOfRow(movesOf(data), collectionOfKey(key), stored);
  if (move?.into == null) return move;
  const to = keyIn(move.into, key);
  const { textOfKey } = idRules(move.into, data.rows[move.into]!.idParts);
  return isStorable(to) && textOfKey(to) !== null ? move : undefined;
}

export function movesInto(data: DataDeclaration, name: string, refuse: Refuser): IncomingMoves {
  const moves = movesOf(data);
  const sources = [...new Set(moves.filter(({ into }) => into === name).map(({ from }) => from))];
  const formerKeys = (key: string): string[] =>
    sources.map((from) => keyIn(from, key)).filter(isStorable);
  return {
    sources,
    formerKeys,
    find: (own, storedAt) => {
      if (!isStorable(own)) return null;
      let found: LocatedRow | null = null;
      for (const key of [own, ...formerKeys(own)]) {
        const stored = storedAt(key);
        if (stored === null) continue;
        if (key !== own && moveOfRow(moves, collectionOfKey(key), stored)?.into !== name) continue;
        if (found !== null) refuse('row-exists', `${found.key} and ${key} have the same id`);
        found = { key, stored };
      }
      return found;
    },
  };
}
