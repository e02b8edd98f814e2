/** Reads the rows and indexes of a collection, and counters, with the same rules as the program. */
import { compareBytes, utf8 } from '../../../protocol/bytes.ts';
import { textAt } from '../../../protocol/table/row.ts';
import { fromStored } from '../../definition/bigints.ts';
import { demand, taking } from '../../definition/checks.ts';
import { checkedCount } from '../../definition/counters.ts';
import { groupPrefix, isStorable, rowKey } from '../../definition/keys.ts';
import { checkMoved, type ListedCollection, listRows } from '../../definition/list.ts';
import { type MigratedValues, migrationText, withMigrations } from '../../definition/migrations.ts';
import { movesInto } from '../../definition/moves.ts';
import type { DefinitionOutline } from '../../definition/outline.ts';
import type { Refuser } from '../../definition/refusals.ts';
import { idRules } from '../../definition/row-ids.ts';
import { storedValues, type ValueFunctions } from '../../definition/stored.ts';
import type {
  AnyListOptions,
  AnyPrefixOptions,
  DataDeclaration,
  IndexGroup,
  RowId,
} from '../../definition/types.ts';
import { parseRow } from '../../verifier/tables/batch.ts';
import type { ReadableVersion, TableAccess, TableReadOptions } from './access.ts';
import { takingAtMost } from './calls.ts';
import {
  definitionAdvice,
  doubtfulField,
  formerFields,
  objectsIn,
  ownShape,
  undeclared,
} from './declared.ts';
import { RefusalError } from './errors.ts';
import { knownOutline } from './outline.ts';
import { answerReads, openForRead, readRows } from './reads.ts';
import { scanPages } from './scan.ts';

export type ListOptions = AnyListOptions & AnyPrefixOptions & TableReadOptions;

/** A list by prefix has all of its options in its first argument. */
export function listOptions<Options extends ListOptions>(
  by: string | Options,
  options?: Options,
): Partial<Options> {
  if (typeof by === 'string') return options ?? {};
  demand(options == null, 'a list by prefix takes one argument: { prefix, after, limit }');
  return by ?? {};
}

const compare = (a: string, b: string): number => compareBytes(utf8(a), utf8(b));

const withoutRuntime: ValueFunctions = {
  storedText: () => null,
  parseStored: JSON.parse,
  matches: () => undefined,
  copy: () => undefined,
};

function refuserOf(name: string): Refuser {
  return (refusal, reason = '') => {
    throw new RefusalError(`a read of ${name}`, { refusal, reason });
  };
}

export function counterOf(access: TableAccess, name: string) {
  const get = async (id: string, recency?: TableReadOptions) => {
    const key = rowKey(name, id);
    const opened = await openForRead(access, recency);
    const outline = await knownOutline(opened);
    if (outline !== null && !outline.counters?.includes(name)) throw undeclared('counter', name);
    const [stored] = await readRows(opened, [key].filter(isStorable));
    const value = checkedCount(key, stored ?? 0, refuserOf(name));
    return { value, version: opened.version, timeMs: opened.timeMs };
  };
  return { key: (id: string) => rowKey(name, id), get: takingAtMost(2, 'get', get) };
}

/** A deployment moves the rows out of a renamed collection, so their absence is true but misleading. */
function checkDeclared(
  { indexes, idParts }: DefinitionOutline,
  { name, sources = [], idParts: ownParts }: Pick<ListedCollection, 'name' | 'sources' | 'idParts'>,
  index: string | undefined,
): void {
  if (!Object.hasOwn(indexes, name)) {
    if (sources.some((one) => Object.hasOwn(indexes, one))) return;
    throw undeclared('collection', name);
  }
  if (`${idParts?.[name]}` !== `${ownParts}`)
    throw undeclared('collection', `${name} with ids of this type`);
  if (index !== undefined && !indexes[name]!.includes(index))
    throw undeclared('index', `${name}.${index}`);
}

/** Returns the function that makes the `read` of rows for an installed program. */
function rowReaderOf(data: DataDeclaration, name: string, idAt: (key: string) => RowId) {
  const { schema } = data.rows[name]!;
  const refuse = (reason: string): never => refuserOf(name)('invalid-row', reason);
  const migrations = data.migrations?.map((one) => ({ text: migrationText(one) }));
  let values: MigratedValues | undefined;
  return (outline: DefinitionOutline | null): ListedCollection['read'] => {
    const shapes = [ownShape(schema), outline?.shapes?.rows[name]] as const;
    const former = {
      own: formerFields(migrations, name),
      installed: formerFields(outline?.migrations, name),
    };
    return (key, stored) => {
      values ??= withMigrations(storedValues(schema, name, withoutRuntime), data, name, idAt);
      const row = values.upgrade(stored, key, refuse);
      const value = values.read(row, key, refuse);
      for (const object of objectsIn(row, shapes)) {
        const field = doubtfulField(object, former);
        if (field !== undefined)
          refuse(
            `${key} lacks the field ${field}, which the table's program may have renamed, removed or given another default; ${definitionAdvice}`,
          );
      }
      return fromStored(value, values.bigints);
    };
  };
}

/** Runtime 2 accepts rows that do not match their schema, so its readers get them as they are stored. */
function orStored(read: ListedCollection['read']): ListedCollection['read'] {
  return (key, stored) => {
    try {
      return read(key, stored);
    } catch {
      return stored;
    }
  };
}

export function collectionOf(access: TableAccess, name: string, data: DataDeclaration) {
  const { indexes, idParts } = data.rows[name]!;
  const refuse = refuserOf(name);
  const ids = idRules(name, idParts);
  const moves = movesInto(data, name, refuse);
  const idAt = (key: string): RowId => ids.idOf(ids.textOfKey(key)!);
  const readerFor = rowReaderOf(data, name, idAt);
  const declared = { name, indexes, ...(idParts && { idParts }), sources: moves.sources };
  const listedAt = async (opened: ReadableVersion, index?: string): Promise<ListedCollection> => {
    const outline = await knownOutline(opened);
    // The list itself reports an index that the client lacks.
    const ownIndex = index !== undefined && Object.hasOwn(indexes, index) ? index : undefined;
    if (outline !== null) checkDeclared(outline, declared, ownIndex);
    const isSecond = (await opened.runtime()) === 2;
    const read = isSecond ? orStored(readerFor(outline)) : readerFor(outline);
    const { table } = opened.scope;
    return { ...declared, table, refuse, compare, marksCursors: !isSecond, read };
  };
  const proveGroup = async (index: string, group: IndexGroup): Promise<Uint8Array> => {
    const opened = await access.latest({});
    const listed = await listedAt(opened, index);
    // A list rejects an index that is unknown, incomplete or without groups.
    const work = listRows({ ...listed, read: orStored(listed.read) }, index, { group, limit: 1 });
    await answerReads(opened, work);
    return opened.proveRange(groupPrefix(`${name}.${index}`, group));
  };
  const keyOf = (id: RowId): string => ids.keyOf(ids.textOf(id));
  const get = async (id: RowId, recency?: TableReadOptions) => {
    const key = keyOf(id);
    const opened = await openForRead(access, recency);
    const { read } = await listedAt(opened);
    const keys = [key, ...moves.formerKeys(key)].filter(isStorable);
    const found = await readRows(opened, keys);
    const storedAt = (one: string): unknown => found[keys.indexOf(one)] ?? null;
    const stored = moves.find(key, storedAt)?.stored ?? null;
    const value = stored === null ? null : read(key, stored);
    return { value, version: opened.version, timeMs: opened.timeMs };
  };
  const list = async (by: string | ListOptions, options?: ListOptions) => {
    const isIndex = typeof by === 'string';
    const { at, maxAgeMs, minVersion, signal, ...bounds } = listOptions(by, options);
    const opened = await openForRead(access, { at, maxAgeMs, minVersion, signal });
    const listed = await listedAt(opened, isIndex ? by : undefined);
    const work = isIndex ? listRows(listed, by, bounds) : listRows(listed, bounds);
    return { ...(await answerReads(opened, work)), version: opened.version, timeMs: opened.timeMs };
  };
  async function* all(recency?: TableReadOptions) {
    const opened = await openForRead(access, recency);
    const { version, timeMs } = opened;
    const listed = await listedAt(opened);
    await answerReads(opened, checkMoved(listed));
    for await (const { lines } of scanPages(opened))
      for (const line of lines) {
        const key = textAt(line);
        if (ids.textOfKey(key) === null) continue;
        yield { id: idAt(key), value: listed.read(key, parseRow(line).value), version, timeMs };
      }
  }
  return {
    key: keyOf,
    proveGroup: takingAtMost(2, 'proveGroup', proveGroup),
    get: takingAtMost(2, 'get', get),
    list: takingAtMost(2, 'list', list),
    all: taking(1, 'all', all),
  };
}
