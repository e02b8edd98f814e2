/** Reads the rows and indexes of a collection, and counters, with the same rules as the program. */
import { compareBytes, utf8 } from '../../../protocol/bytes.ts';
import { textAt } from '../../../protocol/table/row.ts';
import { taking } from '../../definition/checks.ts';
import { checkedCount } from '../../definition/counters.ts';
import { groupPrefix, isStorable, rowKey } from '../../definition/keys.ts';
import { checkMoved, type ListedCollection, listRows } from '../../definition/list.ts';
import { withMigrations } from '../../definition/migrations.ts';
import { movesInto } from '../../definition/moves.ts';
import type { Refuser } from '../../definition/refusals.ts';
import { idRules } from '../../definition/row-ids.ts';
import { type StoredValues, storedValues, type ValueFunctions } from '../../definition/stored.ts';
import type {
  AnyListOptions,
  AnyPrefixOptions,
  DataDeclaration,
  IndexGroup,
  RowId,
} from '../../definition/types.ts';
import { parseRow } from '../../verifier/tables/batch.ts';
import type { OpenedVersion, RecencyOptions, TableAccess } from './access.ts';
import { takingAtMost } from './calls.ts';
import { RefusalError } from './errors.ts';
import { knownOutline } from './outline.ts';
import { answerReads, openRecent, readRows } from './reads.ts';
import { scanPages } from './scan.ts';

export type ListOptions = AnyListOptions & AnyPrefixOptions & RecencyOptions;

const compare = (a: string, b: string): number => compareBytes(utf8(a), utf8(b));

const withoutRuntime: ValueFunctions = {
  storedText: () => null,
  matches: () => undefined,
  copy: () => undefined,
};

function refuserOf(name: string): Refuser {
  return (refusal, reason = '') => {
    throw new RefusalError(`a read of ${name}`, { refusal, reason });
  };
}

export function counterOf(access: TableAccess, name: string) {
  const get = async (id: string, recency?: RecencyOptions) => {
    const key = rowKey(name, id);
    const opened = await openRecent(access, recency);
    const [stored] = await readRows(opened, [key].filter(isStorable));
    const value = checkedCount(key, stored ?? 0, refuserOf(name));
    return { value, version: opened.version, timeMs: opened.timeMs };
  };
  return { key: (id: string) => rowKey(name, id), get: takingAtMost(2, 'get', get) };
}

export function collectionOf(access: TableAccess, name: string, data: DataDeclaration) {
  const { schema, indexes, idParts } = data.rows[name]!;
  const refuse = refuserOf(name);
  const ids = idRules(name, idParts);
  const moves = movesInto(data, name, refuse);
  const idAt = (key: string): RowId => ids.idOf(ids.textOfKey(key)!);
  let values: StoredValues | undefined;
  const read = (key: string, stored: unknown): unknown => {
    values ??= withMigrations(storedValues(schema, name, withoutRuntime), data, name, idAt);
    return values.read(stored, key, (reason) => refuse('invalid-row', reason));
  };
  /** Runtime 2 accepts rows that do not match their schema, so its readers get them as they are stored. */
  const readOrKeep: typeof read = (key, stored) => {
    try {
      return read(key, stored);
    } catch {
      return stored;
    }
  };
  /** A deployment moves the rows out of a renamed collection, so their absence is true but misleading. */
  const checkDeclared = async (opened: OpenedVersion): Promise<void> => {
    const canMoveRows = (await opened.runtime()) > 2;
    const installed = canMoveRows ? await knownOutline(opened) : null;
    if (installed === null || [name, ...moves.sources].some((one) => one in installed.indexes))
      return;
    refuse(
      'unknown-operation',
      `the table's program has no collection ${name}; use the definition that is installed`,
    );
  };
  const listedAt = async (opened: OpenedVersion): Promise<ListedCollection> => {
    const isSecond = (await opened.runtime()) === 2;
    const { table } = opened.scope;
    const rules = { marksCursors: !isSecond, read: isSecond ? readOrKeep : read };
    const { sources } = moves;
    return {
      name,
      indexes,
      ...(idParts && { idParts }),
      sources,
      table,
      refuse,
      compare,
      ...rules,
    };
  };
  const proveGroup = async (index: string, group: IndexGroup): Promise<Uint8Array> => {
    const opened = await openRecent(access);
    await checkDeclared(opened);
    // A list rejects an index that is unknown, incomplete or without groups.
    const listed = { ...(await listedAt(opened)), read: readOrKeep };
    await answerReads(opened, listRows(listed, index, { group, limit: 1 }));
    return opened.proveRange(groupPrefix(name, index, group));
  };
  const keyOf = (id: RowId): string => ids.keyOf(ids.textOf(id));
  const get = async (id: RowId, recency?: RecencyOptions) => {
    const key = keyOf(id);
    const opened = await openRecent(access, recency);
    const keys = [key, ...moves.formerKeys(key)].filter(isStorable);
    const found = await readRows(opened, keys);
    const storedAt = (one: string): unknown => found[keys.indexOf(one)] ?? null;
    const stored = moves.find(key, storedAt)?.stored ?? null;
    if (stored === null) await checkDeclared(opened);
    const value = stored === null ? null : (await listedAt(opened)).read(key, stored);
    return { value, version: opened.version, timeMs: opened.timeMs };
  };
  const list = async (by: string | ListOptions, options: ListOptions = {}) => {
    const isIndex = typeof by === 'string';
    const { maxAgeMs, minVersion, signal, ...bounds } = isIndex ? options : (by ?? {});
    const opened = await openRecent(access, { maxAgeMs, minVersion, signal });
    await checkDeclared(opened);
    const listed = await listedAt(opened);
    const work = isIndex ? listRows(listed, by, bounds) : listRows(listed, bounds);
    return { ...(await answerReads(opened, work)), version: opened.version, timeMs: opened.timeMs };
  };
  async function* all(recency?: RecencyOptions) {
    const opened = await openRecent(access, recency);
    const { version, timeMs } = opened;
    await checkDeclared(opened);
    const listed = await listedAt(opened);
    await answerReads(opened, checkMoved(listed));
    for await (const lines of scanPages(opened))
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
