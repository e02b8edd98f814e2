// Goal: each call's hint is beside its line in the log of its group.
// Method: calls that fill several orders, on a network in this process.
import { expect, onTestFinished, test } from 'vitest';
import { testSigner } from '../../../node/authoring/test-signers.ts';
import { openTable, openTables } from '../../../node/client/index.ts';
import { tableEndpoints } from '../../../node/client/tables/endpoints.ts';
import { localNode } from '../../../node/embedded/local-node.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { groupLogCodec } from '../../../protocol/table/encoding/orders.ts';
import { linesOfBytes } from '../../../protocol/table/row.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import stock from '../../support/definition/stock.ts';
import { startTestNetwork } from '../../support/nodes/test-network.ts';

const program = await buildDefinition('stock.ts');

test('a hint is beside its line', async () => {
  const network = await startTestNetwork();
  onTestFinished(network.stop);
  const { node } = localNode(network);
  const { signal } = new AbortController();
  const tables = await openTables({ node });
  await tables.create('stock', { program });
  const table = await openTable(stock, { node, trust: 'dev', table: 'stock' });
  const request = await table.ask.sign({ warehouse: 20 }, { signer: testSigner('ama') });
  // The lines of these calls fill several orders.
  const note = 'x'.repeat(480);
  const [pong, asked, ...counts] = await Promise.all([
    table.ping(),
    table.$submit(request),
    ...Array.from({ length: 400 }, (_, at) => table.deliver({ warehouse: at % 8, note })),
  ]);
  expect([pong, asked]).toMatchObject(['pong', { ok: true, reply: 20 }]);
  expect(counts.filter((count) => count === 50)).toHaveLength(8);

  const seen: [warehouse: number | null, hint: number][] = [];
  const { batch } = tableEndpoints(node, { signal });
  for (const { number } of (await tables.log('stock')).data)
    for (const order of groupLogCodec.decode(await batch(unhex(table.$address)!, number)).orders)
      for (const [at, line] of linesOfBytes(order.lines).entries()) {
        const warehouse = /warehouse\\?":(\d+)/.exec(line)?.[1];
        const hint = order.entry === 'transact' ? order.hints?.[at] : undefined;
        seen.push([warehouse === undefined ? null : Number(warehouse), hint ?? 0]);
      }
  expect(seen.length).toBeGreaterThanOrEqual(402);
  for (const [warehouse, hint] of seen) expect(hint).toBe(warehouse === null ? 0 : warehouse + 1);
});
