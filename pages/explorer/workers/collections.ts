/**
 * Counts and lists the rows of a definition's collections, with a bounded amount of work.
 *
 * Rows are stored in the order of their hashes, mixed with index entries and events. A small table is therefore
 * read whole. In a large one, a count comes from a sample, and a list without an index from a limited search.
 */
import type { OpenedVersion } from '../../../node/client/typed/access.ts';
import { RefusalError } from '../../../node/client/typed/errors.ts';
import { answerReads, readRows } from '../../../node/client/typed/reads.ts';
import type { IndexState } from '../../../node/definition/indexes.ts';
import { indexStatePrefix, separator, unescaped } from '../../../node/definition/keys.ts';
import { type KeyedValue, type ListedCollection, listRows } from '../../../node/definition/list.ts';
import type { IdPartType } from '../../../node/definition/types.ts';
import { parseRow } from '../../../node/verifier/tables/batch.ts';
import { compareBytes, utf8 } from '../../../protocol/bytes.ts';
import { textAt } from '../../../protocol/table/row.ts';
import { spanOf, triePathOf } from '../../../protocol/table/trie/path.ts';
import { grains, spanQuery } from '../../../protocol/table/trie/view.ts';

/** The most that one task reads row by row. A browser hashes that in about a second. */
export const scanLimits = { rows: 20_000, bytes: 4 * 1024 * 1024 };
/** An estimate from this many rows is usually within 5% of the table's size. */
const sampleRowCount = 512;
const searchBatchRowCount = 512;
const groupCountMax = 30;

/** Without `index`, the first index that needs no group is used. With null, none is. */
export type RowSelection = {
  readonly collection: string;
  readonly index?: string | null | undefined;
  readonly group?: string | undefined;
  readonly after?: string | undefined;
};

/** `idParts` are those of the selected collection, and `sources` the former collections of declared moves. */
export type CollectionsTask = {
  readonly counted: readonly string[];
  readonly selection: RowSelection;
  readonly idParts?: readonly IdPartType[] | undefined;
  readonly sources?: readonly string[];
  readonly limit: number;
};

/** `sampled` is the number of rows that the counts were estimated from, or null if they are exact. */
export type CollectionCounts = {
  readonly counts: readonly number[];
  readonly sampled: number | null;
  /** Whether rows still wait under the keys of a former collection, where they are not counted or listed. */
  readonly isMoving: boolean;
};

/** `next` is the `after` of the following page. A list can be empty and still have one. */
export type CollectionRows = {
  readonly order: 'index' | 'id' | 'stored';
  readonly index: string | null;
  readonly hasGroups: boolean;
  /** Until a group is chosen, the first few of them. A large table has only those of a sample. */
  readonly groups: readonly string[];
  readonly rows: readonly KeyedValue[];
  readonly next: string | null;
};

const compare = (a: string, b: string): number => compareBytes(utf8(a), utf8(b));
const belongsTo = (collection: string) => (line: string) =>
  textAt(line).startsWith(`${collection}:`);

/** Null if the table is too large. */
async function allLines({ open }: OpenedVersion): Promise<readonly string[] | null> {
  const { top } = await open([]);
  if (top !== null && (top.rows > scanLimits.rows || top.bytes > scanLimits.bytes)) return null;
  const query = spanQuery(grains.rows);
  return (await open([query])).pieces(query).map(({ line }) => line!);
}

/**
 * Rows at evenly spaced ranks, which the proved sizes of subtrees lead to. Evenly spaced paths would count
 * a partition with a million index entries as one row.
 */
async function sampledLines({ open, rowCount }: OpenedVersion): Promise<readonly string[]> {
  const view = await open([]);
  const count = Math.min(sampleRowCount, rowCount);
  let picks = Array.from({ length: count }, (_, at) => ({
    node: view.top!,
    rank: Math.floor(((at + 0.5) * rowCount) / count),
  }));
  while (picks.some(({ node }) => node.line === null)) {
    const queries = picks.map(({ node, rank }) => {
      const rows = node.rows === 1 ? 0 : Math.ceil(node.rows / 8);
      return spanQuery({ ...grains.whole, rows }, spanOf(node), rank + 1);
    });
    await open(queries, view);
    picks = picks.map(({ rank }, at) => {
      const before = view.pieces(queries[at]!);
      const node = before.pop()!;
      return { node, rank: before.reduce((left, { rows }) => left - rows, rank) };
    });
  }
  return picks.map(({ node }) => node.line!);
}

type RowPage = Pick<CollectionRows, 'rows' | 'next'>;

function pageOf(found: readonly KeyedValue[], limit: number): RowPage {
  return { rows: found.slice(0, limit), next: found.length > limit ? found[limit - 1]!.key : null };
}

async function searchRows(
  { open }: OpenedVersion,
  { collection, after }: RowSelection,
  limit: number,
): Promise<RowPage> {
  const found: KeyedValue[] = [];
  let last = after;
  for (let rows = 0, bytes = 0; rows < scanLimits.rows && bytes < scanLimits.bytes; ) {
    const from = last === undefined ? '' : triePathOf(last, separator);
    const query = spanQuery(grains.rows, { from, to: null }, searchBatchRowCount);
    const pieces = (await open([query])).pieces(query);
    const lines = pieces.map(({ line }) => line!).filter((line) => textAt(line) !== last);
    found.push(...lines.filter(belongsTo(collection)).map(parseRow));
    if (found.length > limit || pieces.length < searchBatchRowCount) return pageOf(found, limit);
    last = textAt(lines.at(-1)!);
    rows += pieces.length;
    bytes += pieces.reduce((sum, piece) => sum + piece.bytes, 0);
  }
  return { rows: found, next: last! };
}

/** `$describe` names the indexes, and their state says what they list. A list needs no more of their functions. */
async function indexedRows(
  opened: OpenedVersion,
  { selection: { collection: name, group, after }, idParts, limit }: CollectionsTask,
  index: string,
  by: string,
): Promise<RowPage> {
  const functions = {
    ...(by.includes('group') && { group: () => '' }),
    ...(by.includes('sort') && { sort: () => '' }),
    ...(by.includes('unique') && { unique: true }),
  };
  if (functions.group && group === undefined) return { rows: [], next: null };
  const listed: ListedCollection = {
    name,
    indexes: { [index]: functions },
    ...(idParts && { idParts }),
    table: opened.scope.table,
    marksCursors: false,
    compare,
    read: (key, value) => ({ key, value }),
    refuse: (refusal, reason = '') => {
      throw new RefusalError(`a list of ${name}`, { refusal, reason });
    },
  };
  const options = { limit, after: after ?? null, ...(functions.group && { group: group! }) };
  const { rows, next } = await answerReads(opened, listRows(listed, index, options));
  return { rows: rows.map(({ value }) => value as KeyedValue), next };
}

function groupsIn(lines: readonly string[], collection: string, index: string): readonly string[] {
  const prefix = `${collection}.${index}:`;
  const groups = lines
    .map((line) => textAt(line))
    .filter((key) => key.startsWith(prefix))
    .map((key) => unescaped(key.slice(prefix.length).split(separator)[0]!));
  return [...new Set(groups)].sort(compare).slice(0, groupCountMax);
}

export async function readCollections(
  opened: OpenedVersion,
  task: CollectionsTask,
): Promise<CollectionCounts & CollectionRows> {
  const { counted, selection, sources = [], limit } = task;
  const { collection, after } = selection;
  const stateKeys = [collection, ...sources].map((name) => indexStatePrefix + name);
  const [state, ...former] = await readRows(opened, stateKeys);
  const kinds = new Map(
    Object.entries((state ?? {}) as IndexState).map(([name, one]) => [name, `${one?.by}`]),
  );
  const { index = [...kinds].find(([, by]) => !by.includes('group'))?.[0] ?? null } = selection;
  const hasGroups = kinds.get(index ?? '')?.includes('group') ?? false;
  const needsGroup = hasGroups && selection.group === undefined;
  const isSurveyed = counted.length > 0 || needsGroup;
  const all = index === null || isSurveyed ? await allLines(opened) : null;
  const lines = isSurveyed ? (all ?? (await sampledLines(opened))) : [];
  const scale = opened.rowCount / Math.max(1, lines.length);
  const shared = {
    counts: counted.map((name) => scale * lines.filter(belongsTo(name)).length),
    sampled: lines.length < opened.rowCount ? lines.length : null,
    isMoving: former.some((one) => one !== null),
    index,
    hasGroups,
    groups: needsGroup ? groupsIn(lines, collection, index!) : [],
  };
  if (index !== null) {
    const page = await indexedRows(opened, task, index, kinds.get(index) ?? 'id');
    return { ...shared, order: 'index', ...page };
  }
  if (all === null)
    return { ...shared, order: 'stored', ...(await searchRows(opened, selection, limit)) };
  const rows = all
    .filter(belongsTo(collection))
    .map(parseRow)
    .filter(({ key }) => compare(key, after ?? '') > 0)
    .sort((a, b) => compare(a.key, b.key));
  return { ...shared, order: 'id', ...pageOf(rows, limit) };
}
