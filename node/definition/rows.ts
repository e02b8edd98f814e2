/** The `db` of an operation: typed collections and settings over the table's plain rows. */
import { demand, parserOf, type ValueParser } from './checks.ts';
import { collectionRules, type IndexState, moveEntries } from './indexes.ts';
import { fitsBytes, indexStatePrefix, isStorable, rowKey, settingsKey } from './keys.ts';
import { type KeyedValue, listRows, type RowRead } from './list.ts';
import type { Refuser } from './refusals.ts';
import type { AnyListOptions, CollectionDeclaration, DataDeclaration } from './types.ts';

/** The message of a bulk operation has 4 KiB, for a copy of the settings and for its input. */
const settingsBytesMax = 2_048;

/** The `db` that the runtime gives to `transact`. */
export type PlainRows = {
  readonly get: (key: string) => unknown;
  readonly set: (key: string, value: unknown) => void;
  readonly range: (prefix: string, options: { from: string; limit: number }) => KeyedValue[];
};

/** The call that is running. All functions are made at build time, and find their call here. */
export type RunningCall = {
  rows: PlainRows;
  timeMs: number;
  /** The collections whose index state this call has updated. */
  written: string[];
  readonly refuse: Refuser;
};

function collectionReader(call: RunningCall, name: string, { indexes }: CollectionDeclaration) {
  const answer = (read: RowRead): unknown =>
    typeof read === 'string'
      ? call.rows.get(read)
      : call.rows.range(read.prefix, { from: read.from, limit: read.limit });
  return {
    key: (id: string): string => rowKey(name, id),
    get: (id: string): unknown => {
      const key = rowKey(name, id);
      return isStorable(key) ? call.rows.get(key) : null;
    },
    list: (index: string, options?: AnyListOptions) => {
      const work = listRows({ name, indexes, refuse: call.refuse }, index, options);
      let next = work.next();
      while (!next.done) next = work.next(next.value.map(answer));
      return next.value;
    },
  };
}

function collectionWriter(call: RunningCall, name: string, declared: CollectionDeclaration) {
  const { refuse } = call;
  const rules = collectionRules(name, declared, refuse);
  const reader = collectionReader(call, name, declared);
  const stateKey = indexStatePrefix + name;
  const completeState = JSON.stringify(rules.nextState(null));
  const updateState = (): void => {
    const state = call.rows.get(stateKey) as IndexState | null;
    if (JSON.stringify(state) !== completeState) call.rows.set(stateKey, rules.nextState(state));
    call.written.push(name);
  };
  /** Once the row is set, only a refusal can follow, so an author's `catch` cannot separate it from its entries. */
  const write = (id: string, row: unknown): void => {
    const key = rowKey(name, id);
    if (id === '' || !isStorable(key))
      refuse('invalid-row', `the id of a row of ${name} is empty or too long`);
    if (!call.written.includes(name)) updateState();
    const before = rules.hasIndexes ? rules.storedEntries(id, call.rows.get(key)) : null;
    call.rows.set(key, row);
    if (before !== null)
      moveEntries(id, before, rules.entriesFor(id, call.rows.get(key)), call.rows.set);
  };
  return {
    ...reader,
    set: (id: string, row: unknown): void => write(id, rules.parse(row)),
    insert: (id: string, row: unknown): void => {
      if (reader.get(id) !== null) refuse('row-exists', rowKey(name, id));
      write(id, rules.parse(row));
    },
    update: (id: string, change: (row: unknown) => unknown): unknown => {
      const row = rules.parse(change(reader.get(id) ?? refuse('no-row', rowKey(name, id))));
      write(id, row);
      return row;
    },
    delete: (id: string): void => write(id, null),
  };
}

/** Turns the row of the settings, which can be null, into what an operation sees. */
export function settingsParser({ settings }: DataDeclaration, refuse: Refuser): ValueParser {
  if (settings === undefined) return () => undefined;
  const parse = parserOf(settings, 'settings', 'no-settings', refuse);
  return (row) => parse(row ?? {});
}

/** The `db` of a query has no function that writes. */
export function databasesOf(call: RunningCall, data: DataDeclaration) {
  const parseStored = settingsParser(data, call.refuse);
  const parseNew = parserOf(data.settings, 'settings', 'invalid-row', call.refuse);
  const get = (): unknown => parseStored(call.rows.get(settingsKey));
  const set = (given: unknown): void => {
    const value = parseNew(given) ?? null;
    const text = JSON.stringify(value);
    const isStable = JSON.stringify(parseNew(value) ?? null) === text;
    demand(isStable, 'the schema of the settings must accept its own output unchanged');
    if (!fitsBytes(text, settingsBytesMax))
      call.refuse('invalid-row', `the settings can have at most ${settingsBytesMax} bytes`);
    call.rows.set(settingsKey, value);
  };
  const each = (open: typeof collectionReader): object =>
    Object.fromEntries(
      Object.entries(data.rows).map(([name, one]) => [name, open(call, name, one)]),
    );
  return {
    reading: { ...each(collectionReader), settings: { get } },
    writing: { ...each(collectionWriter), settings: { get, set } },
  };
}
