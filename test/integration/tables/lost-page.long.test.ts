// Goal: on real seats, an order that reads a lost page does not fail its whole group.
// Method: nodes in this process with real disks and sandboxes. All holders of one bucket lose their disks,
// and one transaction then sends an order for a lost row and an order for another row.
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { NodeOptions } from '../../../node/validator/runtime/node.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { orderStore } from '../../../protocol/ledger/tables/order-store.ts';
import { tableHolders } from '../../../protocol/ledger/tables/storing.ts';
import { bucketBits, bucketOf, pathOf } from '../../../protocol/table/holders.ts';
import { pageFinder } from '../../../protocol/table/legacy/page.ts';
import { bucketIndexOf } from '../../../protocol/table/trie/path.ts';
import { TrieView } from '../../../protocol/table/trie/view.ts';
import { signedTransfer } from '../../support/ledger/transactions.ts';
import {
  accountsBatch,
  applyAt,
  createTableAt,
  pagesAt,
  tableOwner,
  tablesAt,
  untilHeld,
} from '../../support/tables/owner.ts';
import { bank, seatsOf } from '../../support/tables/seats.ts';
import { until } from '../../support/until.ts';

const seats = [0, 1, 2, 3];
const rowCount = 9_000;
const sharing = (options: NodeOptions): NodeOptions => ({
  ...options,
  trieLimits: { replicatedBytesMax: 0, segmentBytes: 16_384 },
});
const lost = { kind: 'failed', failure: { code: 'TABLE_JOB_FAILED', detail: 'INPUT_UNAVAILABLE' } };

test.each([1, 2])('with format %i, the other order is applied', async (format) => {
  const { nodes, start, stop, losePages, directoryOf } = await seatsOf(4, {});
  await start(seats, sharing);
  const table = await createTableAt(
    nodes[0]!,
    'bank',
    bank,
    9,
    format === 2 ? { separator: null } : {},
  );
  await applyAt(nodes[0]!, table, { batch: accountsBatch(rowCount), isEdit: true });
  await untilHeld(nodes, table);
  const pages = format === 1 ? await pagesAt(nodes[0]!, table) : null;
  const holders = tableHolders({ adversary: 'max' }, nodes[0]!.rules);
  const holdersOf = (key: string): readonly number[] => {
    if (pages) return holders[bucketOf(table, pages[pageFinder(pages)(pathOf(key))]!.prefix)]!;
    const index = bucketIndexOf(new TrieView(null, null).pathOf(key));
    return holders[bucketOf(table, index.toString(2).padStart(bucketBits, '0'))]!;
  };
  const losers = holdersOf('a0');
  const safeKey = Array.from({ length: rowCount }, (_, at) => `a${at}`).find((key) =>
    holdersOf(key).some((seat) => !losers.includes(seat)),
  )!;
  await stop(...seats);
  await losePages(...losers);
  // In format 2, the page files have the patches, from which the holders could rebuild the lost row.
  for (const seat of format === 2 ? seats : [])
    await rm(join(directoryOf(seat), 'tables/pages'), { recursive: true, force: true });
  await start(seats, sharing);

  const node = nodes[0]!;
  const { height } = node.state().final.header;
  await until('the chain goes on', () => node.state().final.header.height > height + 1);
  const terms = { table, fuel: 2n ** 24n, rounds: 2, expected: null, budget: 10n ** 6n };
  const program = tablesAt(node).head(table).get()!.program!;
  const actions = ['a0', safeKey].map((key, at) => {
    const lines = utf8(`${JSON.stringify([key, { to: key, cents: 1 }])}\n`);
    const change = { kind: 'order', ...terms, tag: BigInt(at), lines, program } as const;
    return { kind: 'table', change } as const;
  });
  const pay = { nonce: 1n, price: 1n, priceMax: 1_000_000n, actions };
  const signed = signedTransfer(tableOwner, tableOwner.publicKey, node.state().final, pay);
  expect(node.submitTransaction(signed).verdict).toBe('accept');
  const outcomeOf = (tag: bigint) => {
    const store = orderStore(new StateCursor(node.state().final.map), table);
    const entry = store.order({ writer: tableOwner.publicKey, tag }).get();
    return entry?.kind === 'ended' ? entry.record.outcome : null;
  };
  await until('both orders end', () => outcomeOf(1n) !== null, 120_000);
  expect([0n, 1n].map(outcomeOf)).toMatchObject([lost, { kind: 'done' }]);
});
