/**
 * Computes the index entries of a row, and records which indexes are complete.
 *
 * Every write to a collection first updates the collection's *index state*, by dropping the indexes that this
 * program does not maintain. An index in that row has therefore missed no write, under any program.
 */
import { demand } from './checks.ts';
import { groupPrefix, isStorable, shardOf, sliceCount, sortText } from './keys.ts';
import type { Refuser } from './refusals.ts';
import { type StoredText, storedValues } from './stored.ts';
import type { CollectionDeclaration, IndexFunctions } from './types.ts';

export type IndexKind = 'group' | 'sort' | 'group and sort' | 'id';
/** `built` counts the slices whose entries are right. */
export type IndexState = Readonly<
  Record<string, { readonly built: number; readonly by: IndexKind }>
>;
export type SliceRange = { readonly from: number; readonly to: number };
/** One for each index. Null if the index leaves the row out. */
export type EntryKeys = readonly (string | null)[];

export function indexKindOf({ group, sort }: IndexFunctions<never>): IndexKind {
  if (group === undefined) return sort === undefined ? 'id' : 'sort';
  return sort === undefined ? 'group' : 'group and sort';
}

export function builtSlices(state: IndexState, index: string, kind: IndexKind): number {
  return state[index]?.by === kind ? state[index].built : 0;
}

/** The rules of one collection, which transactions and bulk operations share. */
export type CollectionRules = {
  readonly hasIndexes: boolean;
  /** What an operation sees of a stored row. Refuses the call if the row does not have its type. */
  readonly read: (key: string, stored: unknown) => unknown;
  /** The row to store for what an operation has given. `storedOf` returns the row that it replaces, or null. */
  readonly parse: (key: string, given: unknown, storedOf: () => unknown) => unknown;
  /** Refuses the call if an entry fails. The row's fields must be sorted, as they are when it is read. */
  readonly entriesFor: (id: string, row: unknown) => EntryKeys;
  /** Never fails, so that a row from before an index or from an edit can be replaced. */
  readonly storedEntries: (id: string, row: unknown) => EntryKeys;
  /** The state after a write, or after a batch that has built some slices. */
  readonly nextState: (state: IndexState | null, built?: SliceRange) => IndexState;
};

export function collectionRules(
  name: string,
  { schema, indexes }: CollectionDeclaration,
  refuse: Refuser,
  textOf: StoredText,
): CollectionRules {
  const names = Object.keys(indexes).sort();
  const { read, write } = storedValues(schema, name, textOf);
  const invalid = (text: string): never => refuse('invalid-row', text);
  const entryKey = (index: string, id: string, row: unknown): string | null => {
    if (row === null) return null;
    const { group: groupOf, sort: sortOf } = indexes[index] as IndexFunctions<unknown>;
    const group = groupOf === undefined ? shardOf(id) : groupOf(row, id);
    if (group == null) return null;
    const prefix = groupPrefix(name, index, group);
    if (sortOf === undefined) return prefix + id;
    const value = sortOf(row, id);
    return value == null ? null : `${prefix}${sortText(value)} ${id}`;
  };
  const storableKey: typeof entryKey = (index, id, row) => {
    const key = entryKey(index, id, row);
    demand(key === null || isStorable(key), 'the key exceeds 200 bytes, or splits a character');
    return key;
  };
  return {
    hasIndexes: names.length > 0,
    read: (key, stored) => (stored === null ? null : read(stored, key, invalid)),
    parse: (key, given, storedOf) =>
      write(given, key, storedOf, invalid) ?? invalid(`a row of ${name} cannot be null`),
    entriesFor: (id, row) =>
      names.map((index) => {
        try {
          return storableKey(index, id, row);
        } catch (thrown) {
          return invalid(`${name}.${index}: ${Object(thrown).message}`);
        }
      }),
    storedEntries: (id, row) =>
      names.map((index) => {
        try {
          return storableKey(index, id, row);
        } catch {
          return null;
        }
      }),
    nextState: (state, { from, to } = { from: 0, to: 0 }) => {
      const entries = names.map((index) => {
        const by = indexKindOf(indexes[index]!);
        // Without a state, the collection has never had a row.
        const built = state === null ? sliceCount : builtSlices(state, index, by);
        return [index, { built: built >= from ? Math.max(built, to) : built, by }];
      });
      return Object.fromEntries(entries);
    },
  };
}

/** @param write - Gets the row's id for a new entry, and null for one that must go. */
export function moveEntries(
  id: string,
  before: EntryKeys,
  after: EntryKeys,
  write: (key: string, value: string | null) => void,
): void {
  for (let at = 0; at < after.length; at++) {
    if (before[at] === after[at]) continue;
    if (before[at]) write(before[at]!, null);
    if (after[at]) write(after[at]!, id);
  }
}
