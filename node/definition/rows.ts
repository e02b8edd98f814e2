/** The `db` of an operation: typed collections, counters and settings over the table's plain rows. */
import { demand, taking } from './checks.ts';
import { openCounter } from './counters.ts';
import { type CollectionRules, collectionRules, moveEntries } from './indexes.ts';
import { fitsBytes, indexStatePrefix, isStorable, rowKey, settingsKey } from './keys.ts';
import { listRows, type RowRead } from './list.ts';
import type { Refuser } from './refusals.ts';
import type { RunningCall } from './runtime.ts';
import { type StoredValues, storedValues, type ValueFunctions } from './stored.ts';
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

/** Returns the function that reads a row. It tries the runtime's shortcut, which needs no other check. */
function rowReader(call: RunningCall, { name, rules }: OpenedCollection): (id: string) => unknown {
  const { readRow } = call.runtime;
  const { typed } = rules.patterns;
  const prefix = rowKey(name, '');
  return (id) => {
    const row = typed !== null && typeof id === 'string' ? readRow(prefix + id, typed) : undefined;
    if (row !== undefined) return row;
    const key = rowKey(name, id);
    return rules.read(key, storedRow(call, key));
  };
}

function collectionReader(call: RunningCall, opened: OpenedCollection) {
  const { name, indexes, rules } = opened;
  const { refuse, runtime } = call;
  const get = rowReader(call, opened);
  const answer = (read: RowRead): unknown =>
    typeof read === 'string'
      ? call.rows.get(read)
      : call.rows.range(read.prefix, { from: read.from, limit: read.limit });
  const listed = { name, indexes, refuse, read: rules.read, compare: runtime.compare };
  return {
    key: taking(1, `db.${name}.key`, (id: string) => rowKey(name, id)),
    get: taking(1, `db.${name}.get`, get),
    getMany: taking(1, `db.${name}.getMany`, (ids: readonly string[]) => {
      demand(Array.isArray(ids), 'getMany takes an array of ids');
      const rows = [];
      for (let at = 0; at < ids.length; at++) rows[at] = get(ids[at]!);
      return rows;
    }),
    list: taking(2, `db.${name}.list`, (index: string, options?: AnyListOptions) => {
      const work = listRows({ ...listed, table: call.table, marksCursors: true }, index, options);
      let next = work.next();
      while (!next.done) next = work.next(next.value.map(answer));
      return next.value;
    }),
  };
}

function collectionWriter(call: RunningCall, opened: OpenedCollection) {
  const { name, rules } = opened;
  const { refuse } = call;
  const { rowText, readRow, lineOf, setLine, copy } = call.runtime;
  const {
    hasIndexes,
    patterns: { exact },
  } = rules;
  const get = rowReader(call, opened);
  const prefix = rowKey(name, '');
  const stateKey = indexStatePrefix + name;
  const completeState = JSON.stringify(rules.nextState(null));
  let updatedInCall = 0;
  const updateState = (): void => {
    const text = rowText(stateKey);
    if (text !== completeState) call.rows.set(stateKey, rules.nextState(JSON.parse(text)));
    updatedInCall = call.number;
  };
  /**
   * Once the row is set, only a refusal can follow, so an author's `catch` cannot separate it from its entries.
   * @param line - The result of `lineOf`, if that has not declined.
   */
  const store = (id: string, key: string, row: unknown, line?: string): void => {
    if (id === '' || (line === undefined && !isStorable(key)))
      refuse('invalid-row', `the id of a row of ${name} is empty or too long`);
    if (updatedInCall !== call.number) updateState();
    const before = hasIndexes ? rules.storedEntries(id, call.rows.get(key)) : null;
    if (line === undefined) call.rows.set(key, row);
    else setLine(key, line);
    if (before !== null)
      moveEntries(id, before, rules.entriesFor(id, call.rows.get(key)), call.rows.set);
  };
  /** Returns the schema's output, unless the shortcut has stored the row as it was given. */
  const write = (id: string, given: unknown): unknown => {
    const plainKey = exact !== null && typeof id === 'string' ? prefix + id : null;
    const line = plainKey === null ? undefined : lineOf(plainKey, exact!, given);
    if (line !== undefined) return store(id, plainKey!, given, line);
    return parseAndStore(id, rowKey(name, id), given);
  };
  const parseAndStore = (id: string, key: string, given: unknown): unknown => {
    const row = rules.parse(key, given, () => storedRow(call, key));
    store(id, key, row);
    return row;
  };
  return {
    set: taking(2, `db.${name}.set`, (id: string, row: unknown) => {
      write(id, row);
    }),
    insert: taking(2, `db.${name}.insert`, (id: string, row: unknown) => {
      const isFree =
        exact !== null && typeof id === 'string' && readRow(prefix + id, exact) === null;
      if (!isFree && storedRow(call, rowKey(name, id)) !== null)
        refuse('row-exists', rowKey(name, id));
      write(id, row);
    }),
    update: taking(2, `db.${name}.update`, (id: string, change: (row: unknown) => unknown) => {
      const given = change(get(id) ?? refuse('no-row', rowKey(name, id)));
      return write(id, given) ?? copy(given, exact);
    }),
    delete: taking(1, `db.${name}.delete`, (id: string) => store(id, rowKey(name, id), null)),
  };
}

/** `read` turns the row of the settings, which can be null, into what an operation sees. */
export function settingsRules(
  { settings }: DataDeclaration,
  refuse: Refuser,
  values: ValueFunctions,
): { readonly read: (row: unknown) => unknown; readonly write: StoredValues['write'] } {
  const { read, write } = storedValues(settings, 'settings', values);
  const missing = (text: string): never => refuse('no-settings', text);
  return { read: (row) => settings && read(row ?? {}, 'settings', missing), write };
}

function settingsOf(call: RunningCall, data: DataDeclaration) {
  const { read, write } = settingsRules(data, call.refuse, call.runtime);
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
    const rules = collectionRules(name, declared, call.refuse, call.runtime);
    const opened = { name, indexes: declared.indexes, rules };
    reading[name] = collectionReader(call, opened);
    writing[name] = { ...reading[name], ...collectionWriter(call, opened) };
  }
  for (const [name, declared] of Object.entries(data.counters ?? {})) {
    const { reader, writer } = openCounter(call, name, declared);
    reading[name] = reader;
    writing[name] = writer;
  }
  return {
    reading: { ...reading, settings: { get: settings.get } },
    writing: { ...writing, settings },
  };
}
