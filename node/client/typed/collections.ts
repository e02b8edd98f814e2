/** Reads the rows and indexes of a collection, and counters, with the same rules as the program. */
import { compareBytes, utf8 } from '../../../protocol/bytes.ts';
import { checkedCount } from '../../definition/counters.ts';
import { groupPrefix, isStorable, rowKey } from '../../definition/keys.ts';
import { type ListedCollection, listRows } from '../../definition/list.ts';
import type { Refuser } from '../../definition/refusals.ts';
import { type StoredValues, storedValues, type ValueFunctions } from '../../definition/stored.ts';
import type { AnyListOptions, CollectionDeclaration, IndexGroup } from '../../definition/types.ts';
import type { OpenedVersion, RecencyOptions, TableAccess } from './access.ts';
import { takingAtMost } from './calls.ts';
import { RefusalError } from './errors.ts';
import { answerReads, openRecent, readRows } from './reads.ts';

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

export function collectionOf(
  access: TableAccess,
  name: string,
  { schema, indexes }: CollectionDeclaration,
) {
  const refuse = refuserOf(name);
  let values: StoredValues | undefined;
  const read = (key: string, stored: unknown): unknown =>
    (values ??= storedValues(schema, name, withoutRuntime)).read(stored, key, (reason) =>
      refuse('invalid-row', reason),
    );
  /** Runtime 2 accepts rows that do not match their schema, so its readers get them as they are stored. */
  const readOrKeep: typeof read = (key, stored) => {
    try {
      return read(key, stored);
    } catch {
      return stored;
    }
  };
  const listedAt = async (opened: OpenedVersion): Promise<ListedCollection> => {
    const isSecond = (await opened.runtime()) === 2;
    const { table } = opened.scope;
    const rules = { marksCursors: !isSecond, read: isSecond ? readOrKeep : read };
    return { name, indexes, table, refuse, compare, ...rules };
  };
  const proveGroup = async (index: string, group: IndexGroup): Promise<Uint8Array> => {
    const opened = await openRecent(access);
    // A list rejects an index that is unknown, incomplete or without groups.
    const listed = { ...(await listedAt(opened)), read: readOrKeep };
    await answerReads(opened, listRows(listed, index, { group, limit: 1 }));
    return opened.proveRange(groupPrefix(name, index, group));
  };
  const get = async (id: string, recency?: RecencyOptions) => {
    const key = rowKey(name, id);
    const opened = await openRecent(access, recency);
    const [stored = null] = await readRows(opened, [key].filter(isStorable));
    const value = stored === null ? null : (await listedAt(opened)).read(key, stored);
    return { value, version: opened.version, timeMs: opened.timeMs };
  };
  const list = async (index: string, options: AnyListOptions & RecencyOptions = {}) => {
    const { maxAgeMs, minVersion, signal, ...bounds } = options;
    const opened = await openRecent(access, { maxAgeMs, minVersion, signal });
    const page = await answerReads(opened, listRows(await listedAt(opened), index, bounds));
    return { ...page, version: opened.version, timeMs: opened.timeMs };
  };
  return {
    key: (id: string) => rowKey(name, id),
    proveGroup: takingAtMost(2, 'proveGroup', proveGroup),
    get: takingAtMost(2, 'get', get),
    list: takingAtMost(2, 'list', list),
  };
}
