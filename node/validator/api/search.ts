/** The search route. It reads only indexes, and a bounded number of pages. */

import { hex, unhex } from '../../../protocol/bytes.ts';
import { headerHash } from '../../../protocol/ledger/header.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { tableStore } from '../../../protocol/ledger/tables/store.ts';
import { rowKeyBytesMax } from '../../../protocol/table/row.ts';
import type { SearchResult } from '../../api-schema/routes/explorer.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { safeNumber } from '../../base/printed-values.ts';
import { bareDigits } from '../../base/saved-text.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import type { ListedTable } from '../tables/catalog.ts';
import { places } from './body.ts';
import type { ApiDeps } from './dependencies.ts';
import { json, type Route, route } from './route.ts';
import { tableReader } from './table-pages.ts';

const searchCountMax = 2;
/** The number of matches of each kind. */
const matchCountMax = 20;
const idDigitCountMin = 4;
/** A key is looked up in this many tables, which are the most recently changed, for this many milliseconds. */
const rowSearch = { tableCountMax: 16, prefixCountMax: 4, msMax: 3_000 };
/** The kinds of row in the ledger example. */
const ledgerPrefixes = ['transfer/', 'account/'];

const headOf = (node: AnwansiNode, address: Uint8Array) =>
  tableStore(new StateCursor(node.state().final.map)).head(address).get();

function tableResult(node: AnwansiNode, { address, name, owner }: ListedTable): SearchResult {
  const owners = headOf(node, address)?.control?.owners ?? [owner];
  return { kind: 'table', id: hex(address), name, owners: owners.map(hex) };
}

export function searchRoute({ node }: ApiDeps): Route {
  const searches = places(searchCountMax, 'searches');
  const reader = tableReader(node);

  /** Keys often begin with their kind, as in `transfer/ID`. The first page shows a table's common kinds. */
  const rowsIn = async (
    table: ListedTable,
    text: string,
    signal: AbortSignal,
  ): Promise<readonly SearchResult[]> => {
    const of = { table: table.address, head: headOf(node, table.address)! };
    const rows = reader.of(of.head);
    const sample = await rows.firstKeys(of, signal);
    const prefixes = new Set(sample.flatMap((key) => /^[^/:]{1,32}[/:]/.exec(key)?.[0] ?? []));
    const found: SearchResult[] = [];
    const sampled = [...prefixes].slice(0, rowSearch.prefixCountMax);
    for (const prefix of new Set(['', ...ledgerPrefixes, ...sampled])) {
      const key = prefix + text;
      if (Buffer.byteLength(key) > rowKeyBytesMax) continue;
      if ((await rows.row({ ...of, key }, signal)).value() !== 'null')
        found.push({ ...tableResult(node, table), kind: 'row', key });
      if (await rows.isFilledPrefix({ ...of, key }, signal))
        found.push({ ...tableResult(node, table), kind: 'range', key });
    }
    return found;
  };

  return route(routes.search, ({ query: { text }, request }) =>
    searches(async () => {
      const tables = node.tables.list().toReversed();
      const lower = text.toLowerCase();
      const named = tables.filter(({ name }) => name.toLowerCase().includes(lower));
      const exact = named.filter(({ name }) => name.length === text.length);
      const matches = [...new Set([...exact, ...named])]
        .slice(0, matchCountMax)
        .map((table) => tableResult(node, table));
      if (text === '') return json({ data: matches, isPartial: false });
      const signal = AbortSignal.any([request.signal, AbortSignal.timeout(rowSearch.msMax)]);
      const rows = await Promise.all(
        tables
          .slice(0, rowSearch.tableCountMax)
          .map((table) => rowsIn(table, text, signal).catch(() => null)),
      );
      const data = [
        ...(await idResults(node, bareDigits(text), tables)),
        ...matches,
        ...rows.flatMap((some) => some ?? []),
      ];
      return json({ data, isPartial: rows.includes(null) || rows.length < tables.length });
    }),
  );
}

async function idResults(
  node: AnwansiNode,
  digits: string,
  tables: readonly ListedTable[],
): Promise<readonly SearchResult[]> {
  const height = (!digits.startsWith('0') && safeNumber(digits)) || Infinity;
  const block = height <= node.state().final.header.height ? await node.block(height) : null;
  const found: SearchResult[] = block
    ? [{ kind: 'block', id: hex(headerHash(block.block.header)), height }]
    : [];
  if (!/^[\da-f]{0,64}$/.test(digits) || digits.length < idDigitCountMin) return found;
  const complete = (kind: 'block' | 'job' | 'transaction') =>
    node.completeId(kind, digits, matchCountMax);
  for (const id of await complete('block'))
    found.push({ kind: 'block', id, height: (await node.heightOf(unhex(id)!)) ?? 0 });
  for (const id of await complete('transaction'))
    found.push({
      kind: 'transaction',
      id,
      height: (await node.indexedTransaction(unhex(id)!))?.height ?? 0,
    });
  for (const id of await complete('job')) found.push({ kind: 'job', id });
  const starting = (sorted: Iterable<string>): readonly string[] => {
    const ids: string[] = [];
    for (const id of sorted) if (!id.startsWith(digits) || ids.push(id) === matchCountMax) break;
    return ids;
  };
  for (const id of starting(node.machines.addresses(digits))) found.push({ kind: 'machine', id });
  const addresses = starting(node.tables.addresses(digits));
  if (addresses.length > 0)
    found.push(
      ...tables
        .filter(({ address }) => addresses.includes(hex(address)))
        .map((table) => tableResult(node, table)),
    );
  // The state has accounts only under the hashes of their keys, so few can be found by their first digits.
  const known = [
    ...node.rules.seats.map(({ publicKey }) => publicKey),
    ...tables.slice(0, 1_000).map(({ owner }) => owner),
  ].map(hex);
  const isKey =
    digits.length === 64 &&
    (found.length === 0 || new StateCursor(node.state().final.map).tokens(unhex(digits)!) > 0n);
  const accounts = starting(
    new Set([...known.filter((key) => key.startsWith(digits)), ...(isKey ? [digits] : [])]),
  );
  return [...found, ...accounts.map((id) => ({ kind: 'account', id }) as const)];
}
