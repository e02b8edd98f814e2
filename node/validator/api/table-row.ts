/** Reads one row of a table for the API, in either format. */

import type { TableHead } from '../../../protocol/ledger/tables/store.ts';
import { separatorOf } from '../../../protocol/ledger/tables/store.ts';
import { issueRowProof } from '../../../protocol/receipt/table/legacy/issue.ts';
import { issueTrieRowProof } from '../../../protocol/receipt/table/proof.ts';
import { rangeQuery } from '../../../protocol/receipt/table/range.ts';
import { formatOf } from '../../../protocol/table/encoding/format.ts';
import { pathOf } from '../../../protocol/table/holders.ts';
import { rowInPage } from '../../../protocol/table/legacy/page.ts';
import { linesOfBytes, quoted, textAt } from '../../../protocol/table/row.ts';
import { valueOfLine } from '../../../protocol/table/trie/overlay.ts';
import { allPaths, triePathOf } from '../../../protocol/table/trie/path.ts';
import { grains, pathQuery, spanQuery } from '../../../protocol/table/trie/view.ts';
import { answerBytes, pacedWitness } from '../../../protocol/table/trie/witness.ts';
import { runInSlices } from '../../base/async.ts';
import type { tableReader } from './table-pages.ts';

const sampledKeyCount = 256;

type TableReader = ReturnType<typeof tableReader>;
type WantedRow = {
  readonly table: Uint8Array;
  readonly head: TableHead;
  readonly key: string;
};
/** The value is JSON. `state` is a proof of the head. */
type FoundRow = {
  readonly value: () => string;
  readonly proof: (state: Uint8Array) => Promise<Uint8Array>;
};

async function pagedRow(
  reader: TableReader,
  { table, head: { root }, key }: WantedRow,
  signal: AbortSignal,
): Promise<FoundRow> {
  const { pages, find, prove } = await reader.list(table, root, signal);
  const index = find(pathOf(key));
  const lines = await reader.page(table, root, pages[index]!, signal);
  return {
    value: () => rowInPage(lines, key) ?? 'null',
    proof: async (state) => issueRowProof({ state, key, pages, index, lines }, await prove(index)),
  };
}

async function trieRow(
  reader: TableReader,
  { table, head, key }: WantedRow,
  signal: AbortSignal,
): Promise<FoundRow> {
  const { root } = head;
  const path = triePathOf(key, separatorOf(head));
  const queries = [pathQuery(path)];
  const view = await reader.trie({ table, root, queries }, signal);
  return {
    value: () => valueOfLine(view.find(path).row?.line, quoted(key)),
    proof: async (state) =>
      issueTrieRowProof(state, key, await runInSlices(pacedWitness(view, queries, answerBytes))),
  };
}

export function readRow(
  reader: TableReader,
  wanted: WantedRow,
  signal: AbortSignal,
): Promise<FoundRow> {
  return (formatOf(wanted.head) === 2 ? trieRow : pagedRow)(reader, wanted, signal);
}

/** Whether `key` ends with the table's separator, and some row begins with it. */
export async function isFilledPrefix(
  reader: TableReader,
  { table, head, key }: WantedRow,
  signal: AbortSignal,
): Promise<boolean> {
  const { root } = head;
  const separator = separatorOf(head);
  if (!separator || !key.endsWith(separator)) return false;
  const query = rangeQuery({ prefix: key, from: key, isAfter: false, limit: 1 }, separator);
  return (await reader.trie({ table, root, queries: [query] }, signal)).pieces(query).length > 0;
}

/** The keys of the first rows, which their hashes make a random sample. */
export async function firstKeys(
  reader: TableReader,
  { table, head }: Omit<WantedRow, 'key'>,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { root } = head;
  if (formatOf({ root }) === 1) {
    const page = (await reader.pages(table, root, signal)).at(0);
    return linesOfBytes(await reader.page(table, root, page!, signal)).map((line) => textAt(line));
  }
  const query = spanQuery(grains.rows, allPaths, sampledKeyCount);
  const view = await reader.trie({ table, root, queries: [query] }, signal);
  return view.pieces(query).map(({ line }) => textAt(line!));
}
