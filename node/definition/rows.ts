/** The `db` of an operation: typed collections and settings over the table's plain rows. */
import { taking } from './checks.ts';
import { type CollectionRules, collectionRules, type IndexState, moveEntries } from './indexes.ts';
import { fitsBytes, indexStatePrefix, isStorable, rowKey, settingsKey } from './keys.ts';
import { listRows, type RowRead } from './list.ts';
import type { Refuser } from './refusals.ts';
import type { RunningCall } from './runtime.ts';
import { type StoredText, type StoredValues, storedValues } from './stored.ts';
import type { AnyListOptions, CollectionDeclaration, DataDeclaration } from './types.ts';

/** The message of a bulk operation has 4 KiB, for a copy of the settings and for its input. */
const settingsBytesMax = 2_048;

type OpenedCollection = Pick<CollectionDeclaration, 'indexes'> & {
  readonly name: string;
  readonly rules: CollectionRules;
};

function storedRow({ rows }: RunningCall, key: string): unknown {
  return isStorable(key) ? rows.get(key) : null;
}

function collectionReader(call: RunningCall, { name, indexes, rules }: OpenedCollection) {
  const { refuse, runtime } = call;
  const answer = (read: RowRead): unknown =>
    typeof read === 'string'
      ? call.rows.get(read)
      : call.rows.range(read.prefix, { from: read.from, limit: read.limit });
  const listed = { name, indexes, refuse, read: rules.read, compare: runtime.compare };
  return {
    key: taking(1, `db.${name}.key`, (id: string) => rowKey(name, id)),
    get: taking(1, `db.${name}.get`, (id: string) => {
      const key = rowKey(name, id);
      return rules.read(key, storedRow(call, key));
    }),
    list: taking(2, `db.${name}.list`, (index: string, options?: AnyListOptions) => {
      const work = listRows({ ...listed, table: call.table, marksCursors: true }, index, options);
      let next = work.next();
      while (!next.done) next = work.next(next.value.map(answer));
      return next.value;
    }),
  };
}

function collectionWriter(call: RunningCall, { name, rules }: OpenedCollection) {
  const { refuse } = call;
  const stateKey = indexStatePrefix + name;
  const completeState = JSON.stringify(rules.nextState(null));
  const updateState = (): void => {
    const state = call.rows.get(stateKey) as IndexState | null;
    if (JSON.stringify(state) !== completeState) call.rows.set(stateKey, rules.nextState(state));
    call.written.push(name);
  };
  /** Once the row is set, only a refusal can follow, so an author's `catch` cannot separate it from its entries. */
  const store = (id: string, key: string, row: unknown): void => {
    if (id === '' || !isStorable(key))
      refuse('invalid-row', `the id of a row of ${name} is empty or too long`);
    if (!call.written.includes(name)) updateState();
    const before = rules.hasIndexes ? rules.storedEntries(id, call.rows.get(key)) : null;
    call.rows.set(key, row);
    if (before !== null)
      moveEntries(id, before, rules.entriesFor(id, call.rows.get(key)), call.rows.set);
  };
  const write = (id: string, key: string, given: unknown): unknown => {
    const row = rules.parse(key, given, () => storedRow(call, key));
    store(id, key, row);
    return row;
  };
  return {
    set: taking(2, `db.${name}.set`, (id: string, row: unknown) => {
      write(id, rowKey(name, id), row);
    }),
    insert: taking(2, `db.${name}.insert`, (id: string, row: unknown) => {
      const key = rowKey(name, id);
      if (storedRow(call, key) !== null) refuse('row-exists', key);
      write(id, key, row);
    }),
    update: taking(2, `db.${name}.update`, (id: string, change: (row: unknown) => unknown) => {
      const key = rowKey(name, id);
      const row = rules.read(key, storedRow(call, key)) ?? refuse('no-row', key);
      return write(id, key, change(row));
    }),
    delete: taking(1, `db.${name}.delete`, (id: string) => store(id, rowKey(name, id), null)),
  };
}

/** `read` turns the row of the settings, which can be null, into what an operation sees. */
export function settingsRules(
  { settings }: DataDeclaration,
  refuse: Refuser,
  textOf: StoredText,
): { readonly read: (row: unknown) => unknown; readonly write: StoredValues['write'] } {
  const { read, write } = storedValues(settings, 'settings', textOf);
  const missing = (text: string): never => refuse('no-settings', text);
  return { read: (row) => settings && read(row ?? {}, 'settings', missing), write };
}

function settingsOf(call: RunningCall, data: DataDeclaration) {
  const { read, write } = settingsRules(data, call.refuse, call.runtime.storedText);
  const invalid = (text: string): never => call.refuse('invalid-row', text);
  const stored = (): unknown => call.rows.get(settingsKey);
  return {
    get: taking(0, 'db.settings.get', () => read(stored())),
    set: taking(1, 'db.settings.set', (given: unknown) => {
      const value = write(given, 'settings', stored, invalid) ?? null;
      if (!fitsBytes(JSON.stringify(value), settingsBytesMax))
        invalid(`the settings can have at most ${settingsBytesMax} bytes`);
      call.rows.set(settingsKey, value);
    }),
  };
}

/** The `db` of a query has no function that writes. */
export function databasesOf(call: RunningCall, data: DataDeclaration) {
  const settings = settingsOf(call, data);
  const reading: Record<string, object> = {};
  const writing: Record<string, object> = {};
  for (const [name, declared] of Object.entries(data.rows)) {
    const rules = collectionRules(name, declared, call.refuse, call.runtime.storedText);
    const opened = { name, indexes: declared.indexes, rules };
    reading[name] = collectionReader(call, opened);
    writing[name] = { ...reading[name], ...collectionWriter(call, opened) };
  }
  return {
    reading: { ...reading, settings: { get: settings.get } },
    writing: { ...writing, settings },
  };
}
