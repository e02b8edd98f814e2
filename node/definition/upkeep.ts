/** What a transaction does for a collection besides writing a row: it keeps the indexes, and moves old rows in. */
import { type CollectionRules, type EntryKeys, type IndexState, moveEntries } from './indexes.ts';
import { indexStatePrefix, sliceCount } from './keys.ts';
import { pendingMoveText } from './list.ts';
import { collectionOfKey } from './moves.ts';
import type { RunningCall } from './runtime.ts';

export type CollectionUpkeep = {
  /** Must come before any write to the collection. */
  readonly updateState: () => void;
  /** Moves the row with an id from its former key as it is, unless the collection has such a row. */
  readonly moveIn: (id: string) => void;
  /** Refuses the call if another row has a unique value. */
  readonly writeEntries: (id: string, before: EntryKeys, after: EntryKeys) => void;
};

export const takenText = (entry: string, id: string, holder: unknown): string =>
  `the rows "${holder}" and "${id}" have the same value in the unique index ${collectionOfKey(entry)}`;

export const unbuiltText = (collection: string, index: string): string =>
  `the unique index ${collection}.${index} cannot take new values until it is built`;

/** Returns the function that says whether a move into a collection is pending. It reads once in each call. */
export function pendingMoveCheck(call: RunningCall, { moves }: CollectionRules): () => boolean {
  const stateKeys = moves.sources.map((from) => indexStatePrefix + from);
  const hasState = (key: string): boolean => call.runtime.rowText(key) !== 'null';
  let checkedInCall = 0;
  let isPending = false;
  return () => {
    if (checkedInCall !== call.number) isPending = stateKeys.some(hasState);
    checkedInCall = call.number;
    return isPending;
  };
}

/** Deletes a row or an entry of a former collection, whose indexes no program can then take for complete. */
export function deleteFormer({ rows, runtime }: RunningCall, from: string, key: string): void {
  rows.set(key, null);
  if (runtime.rowText(indexStatePrefix + from) !== '{}') rows.set(indexStatePrefix + from, {});
}

export function markIncomplete({ rows }: RunningCall, name: string, index: string): void {
  const state = rows.get(indexStatePrefix + name) as IndexState;
  if (state[index]?.built)
    rows.set(indexStatePrefix + name, { ...state, [index]: { ...state[index], built: 0 } });
}

export function upkeepOf(
  call: RunningCall,
  name: string,
  rules: CollectionRules,
): CollectionUpkeep {
  const { indexNames, isUnique, moves } = rules;
  const stateKey = indexStatePrefix + name;
  const completeState = JSON.stringify(rules.nextState(null));

  /** A missing entry could hide a row with the same value. */
  const checkBuilt = (index: string): void => {
    const { rows, refuse } = call;
    if ((rows.get(stateKey) as IndexState)[index]!.built < sliceCount)
      refuse('index-incomplete', unbuiltText(name, index));
    for (const from of moves.sources)
      if (rows.get(indexStatePrefix + from) !== null)
        refuse('index-incomplete', pendingMoveText(from, name));
  };
  const writeUnique = (id: string, key: string, isAdded: boolean, index: string): void => {
    const holder = call.rows.get(key);
    if (isAdded) checkBuilt(index);
    if (holder === null || holder === id) call.rows.set(key, isAdded ? id : null);
    else if (isAdded) call.refuse('row-exists', takenText(key, id, holder));
  };
  let writtenId = '';
  const writeEntry = (key: string, value: string | null, at: number): void => {
    if (isUnique[at]) writeUnique(writtenId, key, value !== null, indexNames[at]!);
    else call.rows.set(key, value);
  };

  return {
    updateState: () => {
      const text = call.runtime.rowText(stateKey);
      if (text !== completeState) call.rows.set(stateKey, rules.nextState(JSON.parse(text)));
    },
    moveIn: (id) => {
      const { rows } = call;
      const key = rules.ids.keyOf(id);
      const former = moves.find(key, rows.get);
      if (former === null || former.key === key) return;
      deleteFormer(call, collectionOfKey(former.key), former.key);
      rows.set(key, former.stored);
      for (const [at, entry] of rules.storedEntries(id, former.stored).entries()) {
        if (entry === null) continue;
        const holder = rows.get(entry);
        if (holder === null) rows.set(entry, id);
        // The deployment reports a unique value that is taken, and the row can still be changed or deleted.
        else if (holder !== id) markIncomplete(call, name, indexNames[at]!);
      }
    },
    writeEntries: (id, before, after) => {
      writtenId = id;
      moveEntries(id, before, after, writeEntry);
    },
  };
}
