/** Reads one page of an index. It yields its reads, so that both a program and a client can answer them. */
import { checkFields, demand } from './checks.ts';
import { builtSlices, type IndexState, indexKindOf } from './indexes.ts';
import {
  groupPrefix,
  indexStatePrefix,
  isStorable,
  rowKey,
  shardNames,
  sliceCount,
  sortText,
} from './keys.ts';
import type { Refuser } from './refusals.ts';
import type { AnyListOptions, CollectionDeclaration, IndexPage } from './types.ts';

/** Leaves half of a transaction's keys for its other rows. */
const pageRowsMax = 500;

export type RangeRead = { readonly prefix: string; readonly from: string; readonly limit: number };
export type KeyedValue = { readonly key: string; readonly value: unknown };
/** The answer to a key is its value, and to a range a list of `KeyedValue`. */
export type RowRead = string | RangeRead;
export type ReadingRows<T> = Generator<readonly RowRead[], T, readonly unknown[]>;

type IndexEntry = { readonly position: string; readonly rank: string; readonly id: string };
/** Positions from `start` on, except `after`, and below `end`. */
type PositionBounds = {
  readonly start: string;
  readonly after: string | null;
  readonly end: string | null;
};

/** Moves surrogates above all other code units, so that `<` has the order of UTF-8. */
function rankOf(position: string): string {
  return position.replace(/[\ud800-\uffff]/g, (unit) =>
    String.fromCharCode(unit.charCodeAt(0) + (unit < '\ue000' ? 0x2000 : -0x800)),
  );
}

function boundsOf({ min, max, after = null }: AnyListOptions): PositionBounds {
  demand(after === null || typeof after === 'string', '"after" must be the "next" of a page');
  const lowest = min === undefined ? '' : sortText(min);
  const start = after !== null && rankOf(after) > rankOf(lowest) ? after : lowest;
  // A space follows the sort value, and "!" is the next character.
  return { start, after, end: max === undefined ? null : rankOf(`${sortText(max)}!`) };
}

/** The first entries of all partitions together. Reads on only in those that can still contribute. */
function* firstEntries(
  prefixes: readonly string[],
  { start, after, end }: PositionBounds,
  count: number,
): ReadingRows<IndexEntry[]> {
  // Entries are spread evenly, and a range begins with the entry that was already seen.
  let limit = Math.min(count, Math.ceil((1.25 * count) / prefixes.length) + 2) + 1;
  let open = prefixes.map((prefix) => ({ prefix, start, seen: after }));
  let found: IndexEntry[] = [];
  while (open.length > 0) {
    const ranges = yield open.map(({ prefix, start }) => ({ prefix, from: prefix + start, limit }));
    const unfinished = open.flatMap(({ prefix, seen }, at) => {
      const range = ranges[at] as readonly KeyedValue[];
      let position = '';
      for (const { key, value } of range) {
        position = key.slice(prefix.length);
        const rank = rankOf(position);
        if (end !== null && rank >= end) return [];
        if (position !== seen) found.push({ position, rank, id: `${value}` });
      }
      return range.length < limit ? [] : [{ prefix, start: position, seen: position }];
    });
    if (prefixes.length > 1) found.sort((a, b) => (a.rank < b.rank ? -1 : 1));
    found = found.slice(0, count);
    const last = found[count - 1];
    open = unfinished.filter(({ seen }) => last === undefined || rankOf(seen) < last.rank);
    limit = Math.min(count + 1, 2 * limit);
  }
  return found;
}

type ListedCollection = Pick<CollectionDeclaration, 'indexes'> & {
  readonly name: string;
  readonly refuse: Refuser;
};

export function* listRows(
  { name, indexes, refuse }: ListedCollection,
  index: string,
  options: AnyListOptions = {},
): ReadingRows<IndexPage<unknown>> {
  demand(Object.hasOwn(indexes, index), `the collection ${name} has no index "${index}"`);
  const { group, sort } = indexes[index]!;
  const fields = [...(group ? ['group'] : []), ...(sort ? ['min', 'max'] : []), 'after', 'limit'];
  checkFields(`a list of ${index}`, options, fields);
  const { limit = pageRowsMax } = options;
  const isLimit = Number.isInteger(limit) && limit >= 1 && limit <= pageRowsMax;
  demand(isLimit, `the limit of a list must be from 1 to ${pageRowsMax}`);
  const groups = group ? [options.group!] : [...shardNames];
  const prefixes = groups.map((one) => groupPrefix(name, index, one)).filter(isStorable);
  const incomplete = (): never => refuse('index-incomplete', `reindex ${name} to read ${index}`);

  const state = (yield [indexStatePrefix + name])[0] as IndexState | null;
  if (state !== null && builtSlices(state, index, indexKindOf(indexes[index]!)) !== sliceCount)
    incomplete();
  const bounds = boundsOf(options);
  if (prefixes.length > 0 && !isStorable(prefixes[0] + bounds.start))
    refuse('invalid-input', '"min" or "after" is too long');
  const entries = yield* firstEntries(prefixes, bounds, limit + 1);
  const hasMore = entries.length > limit;
  demand(
    !hasMore || options.limit !== undefined,
    `the list of ${index} has more than ${pageRowsMax} rows: give it a limit, and follow "next"`,
  );
  const page = entries.slice(0, limit);
  const values = yield page.map(({ id }) => rowKey(name, id));
  // An owner's edit has deleted a row without its entries.
  if (values.includes(null)) incomplete();
  const rows = page.map(({ id }, at) => ({ id, value: values[at] }));
  return { rows, next: hasMore ? page[limit - 1]!.position : null };
}
