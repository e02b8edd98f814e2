/** The `db` of an operation: typed collections, counters and settings over the table's plain rows. */
import { fromStored, toStored } from './bigints.ts';
import { demand, taking } from './checks.ts';
import { openCounter } from './counters.ts';
import type { CollectionRules } from './indexes.ts';
import { fitsBytes, isStorable, rowKey, settingsKey } from './keys.ts';
import { type ListedPlace, listRows, type RowRead } from './list.ts';
import { type MigratedValues, withMigrations } from './migrations.ts';
import { noPatterns, type SchemaPatterns } from './patterns.ts';
import type { Refuser } from './refusals.ts';
import type { RunningCall } from './runtime.ts';
import { type StoredValues, storedValues, type ValueFunctions } from './stored.ts';
import type {
  AnyListOptions,
  AnyPrefixOptions,
  CollectionDeclaration,
  DataDeclaration,
  IndexPage,
  RowId,
} from './types.ts';
import { pendingMoveCheck, upkeepOf } from './upkeep.ts';

/** The message of a bulk operation has 4 KiB, for a copy of the settings and for its input. */
const settingsBytesMax = 2_048;

export type NamedCollection = CollectionDeclaration & { readonly name: string };
type OpenedCollection = NamedCollection & {
  readonly rules: CollectionRules;
  /** Whether rows can still be under their former keys. Null if no move is declared. */
  readonly isMoving: (() => boolean) | null;
};

/** The functions here take the text of an id. For ids with parts, this converts their first argument. */
function takingIds<Rest, Result>(
  { idParts, rules }: OpenedCollection,
  use: (id: string, rest: Rest) => Result,
): (id: string, rest: Rest) => Result {
  return idParts === undefined ? use : (id, rest) => use(rules.ids.textOf(id), rest);
}

/** The runtime's shortcuts do not know ids with parts. */
function shortcutsOf({ idParts, rules }: OpenedCollection): SchemaPatterns {
  return idParts === undefined ? rules.patterns : noPatterns;
}

/** The row with a key, even if it has yet to move there. */
function storedRow({ rows }: RunningCall, opened: OpenedCollection, key: string): unknown {
  if (opened.isMoving?.()) return opened.rules.moves.find(key, rows.get)?.stored ?? null;
  return isStorable(key) ? rows.get(key) : null;
}

/**
 * Returns the function that reads a row. It tries the runtime's shortcut, which needs no other check.
 * @param onDeclined - Called for any other row, which may be old.
 */
function rowReader(
  call: RunningCall,
  opened: OpenedCollection,
  onDeclined?: () => void,
): (id: string) => unknown {
  const { name, rules, isMoving } = opened;
  const { readRow } = call.runtime;
  const { typed } = shortcutsOf(opened);
  const { isOld } = rules;
  const prefix = rowKey(name, '');
  return (id) => {
    const isPlain = typed !== null && typeof id === 'string' && !isMoving?.();
    const row = isPlain ? readRow(prefix + id, typed) : undefined;
    if (row === null || (row !== undefined && !isOld?.(row, id))) return row;
    onDeclined?.();
    const key = rules.ids.keyOf(id);
    return rules.read(key, storedRow(call, opened, key));
  };
}

export function readList(
  call: RunningCall,
  { name, indexes, idParts }: NamedCollection,
  by: string | AnyPrefixOptions,
  options?: AnyListOptions,
  places?: ListedPlace[],
): IndexPage<unknown, RowId> {
  const { refuse, runtime, rows, table } = call;
  const { moves, read } = call.collections.get(name)!;
  const answer = (read: RowRead): unknown =>
    typeof read === 'string'
      ? rows.get(read)
      : rows.range(read.prefix, { from: read.from, limit: read.limit });
  const listed = {
    name,
    indexes,
    ...(idParts && { idParts }),
    sources: moves.sources,
    refuse,
    read,
    compare: runtime.compare,
    table,
    marksCursors: true,
    places,
  };
  const work = listRows(listed, by, options);
  let next = work.next();
  while (!next.done) next = work.next(next.value.map(answer));
  return next.value;
}

function collectionReader(call: RunningCall, opened: OpenedCollection) {
  const { name, rules } = opened;
  const get = takingIds<void, unknown>(opened, rowReader(call, opened));
  return {
    key: taking(1, `db.${name}.key`, takingIds(opened, rules.ids.keyOf)),
    get: taking(1, `db.${name}.get`, get),
    getMany: taking(1, `db.${name}.getMany`, (ids: readonly string[]) => {
      demand(Array.isArray(ids), 'getMany takes an array of ids');
      const rows = [];
      for (let at = 0; at < ids.length; at++) rows[at] = get(ids[at]!);
      return rows;
    }),
    list: taking(2, `db.${name}.list`, readList.bind(null, call, opened)),
  };
}

function collectionWriter(call: RunningCall, opened: OpenedCollection) {
  const { name, rules, isMoving } = opened;
  const { refuse } = call;
  const { readRow, lineOf, setLine, copy } = call.runtime;
  const { hasIndexes, isOld, bigints } = rules;
  const { keyOf } = rules.ids;
  const { exact } = shortcutsOf(opened);
  let isReadCurrent = false;
  const get = rowReader(call, opened, () => {
    isReadCurrent = false;
  });
  const prefix = rowKey(name, '');
  const { updateState, moveIn, writeEntries } = upkeepOf(call, name, rules);
  let updatedInCall = 0;
  /**
   * Once the row is set, only a refusal can follow, so an author's `catch` cannot separate it from its entries.
   * @param line - The result of `lineOf`, if that has not declined.
   * @param wasCurrent - True if the replaced row is known to need no migration.
   */
  const store = (
    id: string,
    key: string,
    row: unknown,
    line?: string,
    wasCurrent?: boolean,
  ): void => {
    if (id === '' || (line === undefined && !isStorable(key)))
      refuse('invalid-row', `the id of a row of ${name} is empty or too long`);
    if (updatedInCall !== call.number) updateState();
    updatedInCall = call.number;
    call.written?.push(key);
    if (isMoving?.()) moveIn(id);
    const before = hasIndexes ? rules.storedEntries(id, call.rows.get(key), wasCurrent) : null;
    if (line === undefined) call.rows.set(key, row);
    else setLine(key, line);
    // `parse` refuses a row that a migration takes for old.
    if (isOld !== null && line !== undefined && isOld(call.rows.get(key), id))
      rules.parse(key, row, () => null);
    if (before !== null) writeEntries(id, before, rules.entriesFor(id, call.rows.get(key), true));
  };
  /** Returns the schema's output, unless the shortcut has stored the row as it was given. */
  const write = (id: string, given: unknown, wasCurrent?: boolean): unknown => {
    const plainKey = exact !== null && typeof id === 'string' ? prefix + id : null;
    const line = plainKey === null ? undefined : lineOf(plainKey, exact!, given);
    if (line !== undefined) return store(id, plainKey!, given, line, wasCurrent);
    return parseAndStore(id, keyOf(id), given);
  };
  const parseAndStore = (id: string, key: string, given: unknown): unknown => {
    const json = bigints === null ? given : toStored(given, bigints);
    const row = rules.parse(key, json, () => storedRow(call, opened, key));
    store(id, key, row);
    return bigints === null ? row : fromStored(row, bigints);
  };
  const method = <Rest>(count: 1 | 2, own: string, use: (id: string, rest: Rest) => unknown) =>
    taking(count, `db.${name}.${own}`, takingIds(opened, use));
  return {
    set: method(2, 'set', (id, row: unknown) => {
      write(id, row);
    }),
    insert: method(2, 'insert', (id, row: unknown) => {
      const isPlain = exact !== null && typeof id === 'string' && !isMoving?.();
      const isFree = isPlain && readRow(prefix + id, exact) === null;
      if (!isFree && storedRow(call, opened, keyOf(id)) !== null) refuse('row-exists', keyOf(id));
      write(id, row);
    }),
    update: method(2, 'update', (id, change: (row: unknown) => unknown) => {
      isReadCurrent = true;
      const row = get(id) ?? refuse('no-row', keyOf(id));
      const wasCurrent = isReadCurrent;
      const given = change(row);
      return write(id, given, wasCurrent) ?? copy(given, exact);
    }),
    delete: method(1, 'delete', (id) => store(id, keyOf(id), null)),
  };
}

export function checkSettingsSize(value: unknown, refuse: (text: string) => never): void {
  if (!fitsBytes(JSON.stringify(value), settingsBytesMax))
    refuse(`the settings can have at most ${settingsBytesMax} bytes`);
}

/** The settings' schema and migrations. */
export function settingsValues(data: DataDeclaration, values: ValueFunctions): MigratedValues {
  const plain = storedValues(data.settings, 'settings', values);
  return withMigrations(plain, data, 'settings', () => undefined);
}

/** `read` turns the row of the settings, which can be null, into what an operation sees. */
export function settingsRules(
  data: DataDeclaration,
  refuse: Refuser,
  values: ValueFunctions,
): { readonly read: (row: unknown) => unknown; readonly write: StoredValues['write'] } {
  const { read, write, bigints } = settingsValues(data, values);
  const missing = (text: string): never => refuse('no-settings', text);
  const readJson = (row: unknown) => data.settings && read(row ?? {}, 'settings', missing);
  return {
    read: bigints === null ? readJson : (row) => fromStored(readJson(row), bigints),
    write: (given, ...rest) => write(toStored(given, bigints), ...rest),
  };
}

function settingsOf(call: RunningCall, data: DataDeclaration) {
  const { read, write } = settingsRules(data, call.refuse, call.runtime);
  const invalid = (text: string): never => call.refuse('invalid-row', text);
  const stored = (): unknown => call.rows.get(settingsKey);
  return {
    get: taking(0, 'db.settings.get', () => read(stored())),
    set: taking(1, 'db.settings.set', (given: unknown) => {
      const value = write(given, 'settings', stored, invalid) ?? null;
      checkSettingsSize(value, invalid);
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
    const rules = call.collections.get(name)!;
    const isMoving = rules.moves.sources.length > 0 ? pendingMoveCheck(call, rules) : null;
    const opened = { ...declared, name, rules, isMoving };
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
