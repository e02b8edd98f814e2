// Goal: a node names exactly the tables whose rows no seat has, and counts those rows, in both formats.
// Method: nodes in this process with real disks, in which each seat keeps only its share. The disks are
// lost one after another, and the count is compared with the rows that can still be read.
import { expect, test } from 'vitest';
import type { AnwansiNode, NodeOptions } from '../../../node/validator/runtime/node.ts';
import { spanOf } from '../../../protocol/table/trie/path.ts';
import { grains, spanQuery } from '../../../protocol/table/trie/view.ts';
import {
  accountsBatch,
  applyAt,
  createTableAt,
  tablesAt,
  untilHeld,
} from '../../support/tables/owner.ts';
import { fetchTimeoutMs, seatsOf } from '../../support/tables/seats.ts';

const rowCount = 500;
const signal = (): AbortSignal => AbortSignal.timeout(fetchTimeoutMs);
const sharing = (options: NodeOptions): NodeOptions => ({
  ...options,
  trieLimits: { replicatedBytesMax: 0 },
});

async function lostAt(node: AnwansiNode): Promise<Record<string, number>> {
  const lost = await node.tables.lost(signal());
  return Object.fromEntries(lost.map(({ name, rows }) => [name, rows]));
}

/** The rows of a table in format 2 that a node fails to read. */
async function unreadableRows(node: AnwansiNode, table: Uint8Array): Promise<number> {
  const { root } = tablesAt(node).head(table).get()!;
  const open = (query: ReturnType<typeof spanQuery>) =>
    node.tables.openTrie({ table, root, queries: [query] }, signal());
  const query = spanQuery(grains.buckets);
  const counts = (await open(query))!
    .pieces(query)
    .map(async (bucket) =>
      (await open(spanQuery(grains.rows, spanOf(bucket)))) ? 0 : bucket.rows,
    );
  return (await Promise.all(counts)).reduce((sum, count) => sum + count, 0);
}

test('the report follows the loss of one disk after another', async () => {
  const { nodes, start, stop, losePages } = await seatsOf(4);
  await start([0, 1, 2, 3], sharing);
  const paged = await createTableAt(nodes[0]!, 'paged', null);
  const trie = await createTableAt(nodes[0]!, 'trie', null, 9, { separator: null });
  await createTableAt(nodes[0]!, 'empty', null, 9, { separator: null });
  for (const table of [paged, trie]) {
    await applyAt(nodes[0]!, table, { batch: accountsBatch(rowCount), isEdit: true });
    await untilHeld(nodes, table);
  }
  expect(await lostAt(nodes[0]!)).toEqual({});

  // Each bucket has three holders, so one of them is left.
  await stop(2, 3);
  expect(await lostAt(nodes[0]!)).toEqual({});

  await stop(1);
  const { trie: rows } = await lostAt(nodes[0]!);
  expect([rows! > 0, rows! < rowCount]).toEqual([true, true]);
  expect(rows).toBe(await unreadableRows(nodes[0]!, trie));

  await stop(0);
  await losePages(0, 1);
  await start([0, 1], sharing);
  expect(await lostAt(nodes[0]!)).toEqual({ paged: rowCount, trie: rowCount });
});
