/** Reads one page of an index, or of ids with one prefix. It yields its reads, so that both a program and a client can answer them. */
import { checkFields, demand, isRecord } from './checks.ts';
import { markOf, readCursor } from './cursors.ts';
import { builtSlices, type IndexState, indexKindOf } from './indexes.ts';
import {
  beginsWithNumber,
  groupPrefix,
  indexStatePrefix,
  isStorable,
  rowKey,
  shardNames,
  sliceCount,
  sortText,
} from './keys.ts';
import type { Refuser } from './refusals.ts';
import { type IdParts, idAfter, idRules, prefixKey } from './row-ids.ts';
import type {
  AnyListOptions,
  AnyPrefixOptions,
  CollectionDeclaration,
  IndexFunctions,
  IndexGroup,
  IndexPage,
  RowId,
} from './types.ts';

/** Leaves half of a transaction's keys for its other rows. */
const pageRowsMax = 500;

export type RangeRead = { readonly prefix: string; readonly from: string; readonly limit: number };
export type KeyedValue = { readonly key: string; readonly value: unknown };
/** The answer to a key is its value, and to a range a list of `KeyedValue`. */
export type RowRead = string | RangeRead;
export type ReadingRows<T> = Generator<readonly RowRead[], T, readonly unknown[]>;

/** Compares two strings of up to a few hundred characters by their UTF-8 bytes. */
export type KeyOrder = (a: string, b: string) => number;

export type ListedCollection = Pick<CollectionDeclaration, 'indexes' | 'idParts'> & {
  readonly name: string;
  /** The former collections whose rows move into this one. */
  readonly sources?: readonly string[];
  /** The table's address, in hexadecimal. */
  readonly table: string;
  /** False for a table of runtime 2. */
  readonly marksCursors: boolean;
  readonly refuse: Refuser;
  readonly compare: KeyOrder;
  /** Turns a stored row into the value of a page. */
  readonly read: (key: string, stored: unknown) => unknown;
  /** Gets one for each row of the page. */
  readonly places?: ListedPlace[] | undefined;
};

/** The key of a row, and the cursor that continues its list after it. */
export type ListedPlace = { readonly key: string; readonly cursor: string };

type IndexEntry = { readonly position: string; readonly id: string };
/** Positions from `start` on, except `after`, and below `end`. */
type PositionBounds = {
  readonly start: string;
  readonly after: string | null;
  readonly end: string | null;
};
/** `sample` is any entry that was read, even outside the bounds. */
type FoundEntries = { readonly entries: IndexEntry[]; readonly sample: IndexEntry | undefined };

/** The partitions of a list. `group` is undefined for an index without groups. */
export function indexPrefixes(name: string, index: string, group?: IndexGroup): string[] {
  const groups = group === undefined ? [...shardNames] : [group];
  return groups.map((one) => groupPrefix(name + '.' + index, one)).filter(isStorable);
}

export function boundsOf(
  { min, max }: AnyListOptions,
  after: string | null,
  compare: KeyOrder,
): PositionBounds {
  const lowest = min === undefined ? '' : sortText(min);
  const start = after !== null && compare(after, lowest) > 0 ? after : lowest;
  // A space follows the sort value, and "!" is the next character.
  return { start, after, end: max === undefined ? null : `${sortText(max)}!` };
}

/** The first entries of all partitions together. Reads on only in those that can still contribute. */
function* firstEntries(
  prefixes: readonly string[],
  { start, after, end }: PositionBounds,
  count: number,
  compare: KeyOrder,
): ReadingRows<FoundEntries> {
  // Entries are spread evenly, and a range begins with the entry that was already seen.
  let limit = Math.min(count, Math.ceil((1.25 * count) / prefixes.length) + 2) + 1;
  let open = prefixes.map((prefix) => ({ prefix, start, seen: after }));
  let found: string[] = [];
  const ids = new Map<string, string>();
  while (open.length > 0) {
    const ranges = yield open.map(({ prefix, start }) => ({ prefix, from: prefix + start, limit }));
    const unfinished = open.flatMap(({ prefix, seen }, at) => {
      const range = ranges[at] as readonly KeyedValue[];
      let position = '';
      for (const { key, value } of range) {
        position = key.slice(prefix.length);
        ids.set(position, `${value}`);
        if (end !== null && compare(position, end) >= 0) return [];
        if (position !== seen) found.push(position);
      }
      return range.length < limit ? [] : [{ prefix, start: position, seen: position }];
    });
    if (prefixes.length > 1) found.sort(compare);
    found = found.slice(0, count);
    const last = found[count - 1];
    open = unfinished.filter(({ seen }) => last === undefined || compare(seen, last) < 0);
    limit = Math.min(count + 1, 2 * limit);
  }
  const entryAt = (position: string): IndexEntry => ({ position, id: ids.get(position)! });
  const [sampled] = ids.keys();
  return {
    entries: found.map(entryAt),
    sample: sampled === undefined ? sampled : entryAt(sampled),
  };
}

/** Returns the position in a cursor, unless that clearly belongs to another list. */
function* positionAfter(
  { name, indexes, refuse, marksCursors }: ListedCollection,
  index: string,
  cursor: string,
  ownMark: string,
): ReadingRows<string> {
  const marked = readCursor(cursor);
  // Without marks, an id may end like one.
  const isMarked = marksCursors || marked.mark === ownMark;
  const { position, mark } = isMarked ? marked : { position: cursor, mark: null };
  const foreign = (): never =>
    refuse(
      'invalid-input',
      `"after" must be the "next" of a page of ${index}, with the same group`,
    );
  if (!isStorable(position)) refuse('invalid-input', '"after" is too long');
  if (mark !== null) return mark === ownMark ? position : foreign();
  if (indexes[index]!.sort === undefined || position === '') return position;
  // In a sorted index, a position is a sort value, a space and an id. A row's id can have a space too.
  const space = position.indexOf(' ');
  if (space === -1) foreign();
  const keys = [position, position.slice(space + 1)].map((id) => rowKey(name, id));
  if (beginsWithNumber(position) || !keys.every(isStorable)) return position;
  const [rowOfWhole, rowOfRest] = yield keys;
  return rowOfWhole !== null && rowOfRest === null ? foreign() : position;
}

/** Numbers and strings are written differently, so a bound of the other type would select arbitrary rows. */
function* checkSortType(
  { name, indexes, idParts, refuse, read }: ListedCollection,
  index: string,
  given: Readonly<Record<string, unknown>>,
  { position, id }: IndexEntry,
): ReadingRows<void> {
  let type = beginsWithNumber(position) ? 'number' : 'string';
  // Only its row can tell a string of 16 digits from a number.
  if (type === 'number') {
    const { keyOf, idOf } = idRules(name, idParts);
    const [row] = yield [keyOf(id)];
    const { sort } = indexes[index] as Required<IndexFunctions<unknown, RowId>>;
    if (row !== null && typeof sort(read(keyOf(id), row), idOf(id)) === 'string') type = 'string';
  }
  const typeOf = (bound: unknown): string => (typeof bound === 'bigint' ? 'number' : typeof bound);
  const wrong = Object.keys(given).find(
    (option) => given[option] !== undefined && typeOf(given[option]) !== type,
  );
  if (wrong !== undefined)
    refuse('invalid-input', `"${wrong}" does not fit the index ${index}, which sorts by ${type}s`);
}

function pageBoundsOf({ limit = pageRowsMax, after: cursor = null }: AnyPrefixOptions) {
  const isLimit = Number.isInteger(limit) && limit >= 1 && limit <= pageRowsMax;
  demand(isLimit, `the limit of a list must be from 1 to ${pageRowsMax}`);
  demand(cursor === null || typeof cursor === 'string', '"after" must be the "next" of a page');
  return { limit, cursor };
}

function checkComplete(list: string, hasMore: boolean, { limit }: AnyPrefixOptions): void {
  demand(
    !hasMore || limit !== undefined,
    `the list of ${list} has more than ${pageRowsMax} rows: give it a limit, and follow "next"`,
  );
}

/** Refuses the call while rows of the collection may still be under their former keys. */
export function* checkMoved({
  name,
  sources = [],
  refuse,
}: Pick<ListedCollection, 'name' | 'sources' | 'refuse'>): ReadingRows<void> {
  if (sources.length === 0) return;
  const states = yield sources.map((from) => indexStatePrefix + from);
  const from = sources.find((_, at) => states[at] !== null);
  if (from !== undefined) refuse('index-incomplete', pendingMoveText(from, name));
}

export const pendingMoveText = (from: string, into: string): string =>
  `the deployment that moves the rows of ${from} into ${into} has not finished`;

function* listByPrefix(
  listed: ListedCollection,
  options: AnyPrefixOptions,
): ReadingRows<IndexPage<unknown, RowId>> {
  const { name, idParts, refuse } = listed;
  demand(idParts !== undefined, `a list of ${name} needs the name of an index`);
  checkFields('a list by prefix', options, ['prefix', 'after', 'limit']);
  const { limit, cursor } = pageBoundsOf(options);
  const prefix = prefixKey(name, idParts, options.prefix);
  if (!isStorable(prefix)) return { rows: [], next: null };
  const mark = markOf(listed.table, prefix);
  const after = cursor === null ? null : readCursor(cursor);
  const from = prefix + (after?.position ?? '');
  if (after !== null && (after.mark !== mark || !isStorable(from)))
    refuse('invalid-input', '"after" must be the "next" of a page with the same prefix');
  yield* checkMoved(listed);
  // One row is that of the cursor, and one shows that there are more.
  const [range] = yield [{ prefix, from, limit: limit + 2 }];
  const found = (range as KeyedValue[]).filter(({ key }) => after === null || key !== from);
  checkComplete(name, found.length > limit, options);
  const rows = found.slice(0, limit).map(({ key, value }) => ({
    id:
      idAfter(idParts, options.prefix as IdParts, key.slice(prefix.length)) ??
      refuse('invalid-row', `${key} has no id of ${name}`),
    value: listed.read(key, value),
  }));
  listed.places?.push(
    ...found.slice(0, limit).map(({ key }) => ({ key, cursor: key.slice(prefix.length) + mark })),
  );
  const next = found.length > limit ? found[limit - 1]!.key.slice(prefix.length) + mark : null;
  return { rows, next };
}

/** @param by - The name of an index, or the options of a list by prefix. */
export function listRows(
  listed: ListedCollection,
  by: string | AnyPrefixOptions,
  options?: AnyListOptions,
): ReadingRows<IndexPage<unknown, RowId>> {
  if (typeof by === 'string') return listByIndex(listed, by, options);
  demand(isRecord(by) && options == null, 'a list takes the name of an index, or { prefix }');
  return listByPrefix(listed, by);
}

function* listByIndex(
  listed: ListedCollection,
  index: string,
  options: AnyListOptions = {},
): ReadingRows<IndexPage<unknown, RowId>> {
  const { name, indexes, refuse, compare } = listed;
  demand(Object.hasOwn(indexes, index), `the collection ${name} has no index "${index}"`);
  const { group, sort } = indexes[index]!;
  const fields = [...(group ? ['group'] : []), ...(sort ? ['min', 'max'] : []), 'after', 'limit'];
  checkFields(`a list of ${index}`, options, fields);
  const { min, max } = options;
  const { limit, cursor } = pageBoundsOf(options);
  demand(!group || options.group !== undefined, `a list of ${index} needs a group`);
  const prefixes = indexPrefixes(name, index, options.group);
  const mark = (): string => markOf(listed.table, prefixes[0] ?? '');
  const incomplete = (): never => refuse('index-incomplete', `reindex ${name} to read ${index}`);

  yield* checkMoved(listed);
  const state = (yield [indexStatePrefix + name])[0] as IndexState | null;
  if (state !== null && builtSlices(state, index, indexKindOf(indexes[index]!)) !== sliceCount)
    incomplete();
  const after = cursor === null ? null : yield* positionAfter(listed, index, cursor, mark());
  const bounds = boundsOf(options, after, compare);
  if (prefixes.length > 0 && !isStorable(prefixes[0] + bounds.start))
    refuse('invalid-input', '"min" or "after" is too long');
  const found = yield* firstEntries(prefixes, bounds, limit + 1, compare);
  // A cursor that begins with a number could also be of a string.
  const typed = { min, max, after: sort && after && !beginsWithNumber(after) ? after : undefined };
  if ((min ?? max ?? typed.after) !== undefined) {
    const unbounded = { start: '', after: null, end: null };
    const needsSample = found.sample === undefined && bounds.start !== '';
    const { sample } = needsSample ? yield* firstEntries(prefixes, unbounded, 1, compare) : found;
    if (sample !== undefined) yield* checkSortType(listed, index, typed, sample);
  }
  const hasMore = found.entries.length > limit;
  checkComplete(index, hasMore, options);
  const { keyOf, idOf } = idRules(name, listed.idParts);
  const page = found.entries.slice(0, limit);
  const keys = page.map(({ id }) => keyOf(id));
  const values = yield keys;
  // An owner's edit has deleted a row without its entries.
  if (values.includes(null)) incomplete();
  const rows = page.map(({ id }, at) => ({
    id: idOf(id),
    value: listed.read(keys[at]!, values[at]),
  }));
  const end = listed.places && mark();
  listed.places?.push(
    ...page.map(({ position }, at) => ({ key: keys[at]!, cursor: position + end })),
  );
  if (!hasMore) return { rows, next: null };
  const { position } = page[limit - 1]!;
  return { rows, next: listed.marksCursors ? position + mark() : position };
}
