/**
 * Computes the index entries of a row, and records which indexes are complete.
 *
 * Every write to a collection first updates the collection's *index state*, by dropping the indexes that this
 * program does not maintain. An index in that row has therefore missed no write, under any program.
 */
import { type BigintPlaces, fromStored } from './bigints.ts';
import { demand } from './checks.ts';
import { groupPrefix, isStorable, shardOf, sliceCount, sortText } from './keys.ts';
import { type MigratedValues, withMigrations } from './migrations.ts';
import { type IncomingMoves, movesInto } from './moves.ts';
import type { SchemaPatterns } from './patterns.ts';
import type { Refuser } from './refusals.ts';
import { type IdRules, idRules } from './row-ids.ts';
import { type StoredValues, storedValues, type ValueFunctions } from './stored.ts';
import type { DataDeclaration, IndexFunctions, RowId } from './types.ts';

type GroupedKind = 'group' | 'group and sort';
export type IndexKind = GroupedKind | `unique ${GroupedKind}` | 'sort' | 'id';
/** `built` counts the slices whose entries are right. */
export type IndexState = Readonly<
  Record<string, { readonly built: number; readonly by: IndexKind }>
>;
export type SliceRange = { readonly from: number; readonly to: number };
/** One for each index. Null if the index leaves the row out. */
export type EntryKeys = readonly (string | null)[];

export function indexKindOf({ group, sort, unique }: IndexFunctions<never, never>): IndexKind {
  if (group === undefined) return sort === undefined ? 'id' : 'sort';
  const kind = sort === undefined ? 'group' : 'group and sort';
  return unique ? `unique ${kind}` : kind;
}

export function builtSlices(state: IndexState, index: string, kind: IndexKind): number {
  return state[index]?.by === kind ? state[index].built : 0;
}

/** The rules of one collection, which transactions and bulk operations share. An `id` here is the text of one. */
export type CollectionRules = {
  readonly hasIndexes: boolean;
  /** In the order of a row's entries. */
  readonly indexNames: readonly string[];
  readonly isUnique: readonly boolean[];
  readonly ids: IdRules;
  readonly moves: IncomingMoves;
  readonly patterns: SchemaPatterns;
  /** Only `read` returns a `bigint`. All other functions here take and return its stored form. */
  readonly bigints: BigintPlaces | null;
  /** A stored row after its migrations, without defaults. `applied` gets their numbers. */
  readonly upgrade: (key: string, stored: unknown, applied?: number[]) => unknown;
  readonly isOld: MigratedValues['isOld'];
  readonly unknownField: StoredValues['unknownField'];
  readonly sortedCopy: StoredValues['sortedCopy'];
  /** What an operation sees of a stored row. Refuses the call if the row does not have its type. */
  readonly read: (key: string, stored: unknown) => unknown;
  readonly readJson: CollectionRules['read'];
  /** The row to store for what an operation has given. `storedOf` returns the row that it replaces, or null. */
  readonly parse: (key: string, given: unknown, storedOf: () => unknown) => unknown;
  /**
   * Refuses the call if an entry fails. The row's fields must be sorted, as they are when it is read.
   * @param isCurrent - True if the row is known to need no migration.
   */
  readonly entriesFor: (id: string, row: unknown, isCurrent?: boolean) => EntryKeys;
  /** Never fails, so that a row from before an index or from an edit can be replaced. */
  readonly storedEntries: (id: string, row: unknown, isCurrent?: boolean) => EntryKeys;
  /** The state after a write, or after a batch that has built some slices. */
  readonly nextState: (state: IndexState | null, built?: SliceRange) => IndexState;
};

/** Returns the function that computes the key of a row's entry. That throws if the key cannot be stored. */
function entryMaker(
  index: string,
  { group: groupOf, sort: sortOf, unique }: IndexFunctions<unknown, RowId>,
  partsOf: IdRules['idOf'] | null,
): (id: string, row: unknown) => string | null {
  // Most updates keep their entries, so the same key is wanted twice in a row.
  const last = { id: '', group: null as unknown, value: null as unknown, key: '' };
  return (id, row) => {
    if (row === null) return null;
    const ownId = partsOf === null ? id : partsOf(id);
    const group = groupOf === undefined ? shardOf(id) : groupOf(row, ownId);
    if (group == null) return null;
    const isSameGroup = id === last.id && group === last.group;
    const prefix = isSameGroup ? null : groupPrefix(index, group);
    const value = sortOf === undefined ? '' : sortOf(row, ownId);
    if (value == null) return null;
    if (isSameGroup && value === last.value) return last.key;
    const start = prefix ?? groupPrefix(index, group);
    // Rows with the same unique value compete for one key.
    const end = unique ? '' : id;
    const key = sortOf === undefined ? start + end : start + sortText(value) + ' ' + end;
    demand(isStorable(key), 'the key exceeds 200 bytes, or splits a character');
    last.id = id;
    last.group = group;
    last.value = value;
    last.key = key;
    return key;
  };
}

export function collectionRules(
  data: DataDeclaration,
  name: string,
  refuse: Refuser,
  values: ValueFunctions,
): CollectionRules {
  const { schema, indexes, idParts } = data.rows[name]!;
  const names = Object.keys(indexes).sort();
  const ids = idRules(name, idParts);
  const plain = storedValues(schema, name, values);
  const idAt = (key: string): RowId => ids.idOf(ids.textOfKey(key)!);
  const migrated = withMigrations(plain, data, name, idAt);
  const { patterns, read, write, upgrade, upgradeOrKeep, isOld, unknownField } = migrated;
  const isMigrated = read !== plain.read;
  const mayBeOld = (id: string, stored: unknown): boolean =>
    stored !== null && (!values.matches(stored, patterns.typed) || !!isOld?.(stored, ids.idOf(id)));
  const invalid = (text: string): never => refuse('invalid-row', text);
  const { bigints } = plain;
  const readJson: CollectionRules['read'] = (key, stored) =>
    stored === null ? null : read(stored, key, invalid);
  const makers = names.map((index): ReturnType<typeof entryMaker> => {
    const make = entryMaker(
      `${name}.${index}`,
      indexes[index] as IndexFunctions<unknown, RowId>,
      idParts ? ids.idOf : null,
    );
    return bigints === null ? make : (id, row) => make(id, fromStored(row, bigints));
  });
  return {
    hasIndexes: names.length > 0,
    indexNames: names,
    isUnique: names.map((index) => indexes[index]!.unique === true),
    ids,
    moves: movesInto(data, name, refuse),
    patterns,
    bigints,
    upgrade: (key, stored, applied) => upgrade(stored, key, invalid, applied),
    isOld,
    unknownField,
    sortedCopy: plain.sortedCopy,
    read: bigints === null ? readJson : (key, stored) => fromStored(readJson(key, stored), bigints),
    readJson,
    parse: (key, given, storedOf) =>
      write(given, key, storedOf, invalid) ?? invalid(`a row of ${name} cannot be null`),
    entriesFor: (id, stored, isCurrent) => {
      const row =
        isMigrated && !isCurrent && mayBeOld(id, stored)
          ? upgrade(stored, ids.keyOf(id), invalid)
          : stored;
      const keys = [];
      try {
        for (let at = 0; at < makers.length; at++) keys[at] = makers[at]!(id, row);
      } catch (thrown) {
        invalid(`${name}.${names[keys.length]}: ${Object(thrown).message}`);
      }
      return keys;
    },
    storedEntries: (id, stored, isCurrent) => {
      const row =
        isMigrated && !isCurrent && mayBeOld(id, stored)
          ? upgradeOrKeep(stored, ids.keyOf(id))
          : stored;
      const keys = [];
      for (let at = 0; at < makers.length; at++)
        try {
          keys[at] = makers[at]!(id, row);
        } catch {
          keys[at] = null;
        }
      return keys;
    },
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

/** @param write - Gets the row's id for a new entry, and null for one that must go. `at` counts the indexes. */
export function moveEntries(
  id: string,
  before: EntryKeys,
  after: EntryKeys,
  write: (key: string, value: string | null, at: number) => void,
): void {
  for (let at = 0; at < after.length; at++) {
    if (before[at] === after[at]) continue;
    if (before[at]) write(before[at]!, null, at);
    if (after[at]) write(after[at]!, id, at);
  }
}
