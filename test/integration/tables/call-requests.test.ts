// Goal: a transaction makes no request that it does not need, from the command line or from the typed client.
// Method: count the requests to a real network, which both send through the global `fetch`.
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { tableCall } from '../../../node/cli/table/call.ts';
import { createClient, devAccount, openTable, openTables } from '../../../node/client/index.ts';
import { openSession } from '../../../node/client/tables/tables.ts';
import { budgets } from '../../support/budgets.ts';
import { runWords } from '../../support/cli/command-line.ts';
import items from '../../support/definition/items.ts';
import { buildItems } from '../../support/definition/model.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

let network: TestNetwork;

beforeAll(async () => {
  network = await startTestNetwork();
  const tables = await openTables({ node: createClient({ url: network.url }) });
  await tables.create('items', { program: await buildItems() });
});
afterAll(() => network.stop());

/** The method and path of each request, with X for addresses, keys and tags. */
async function requestsOf(work: () => Promise<unknown>): Promise<readonly string[]> {
  const { fetch } = globalThis;
  const requests: string[] = [];
  globalThis.fetch = (url, init) => {
    const path = new URL(`${url}`).pathname.replace(/[0-9a-f]{64}|(?<=\/)\d+$/g, 'X');
    requests.push(`${init?.method} ${path}`);
    return fetch(url, init);
  };
  await work().finally(() => {
    globalThis.fetch = fetch;
  });
  return requests;
}

const writing = ['POST /v1/transactions', 'GET /v1/tables/X/orders/X/X'];

test.each([
  ['a transaction', ['count', '1'], budgets.callRequests.transaction],
  ['a query', ['page', '{"index":"all"}'], budgets.callRequests.query],
])('`table call` opens its table once for %s', async (_, call, countMax) => {
  const folder = temporaryFolder('call');
  onTestFinished(() => removeTemporaryFolder(folder));
  const words = ['table', 'call', 'items', ...call, '--api', network.url, '--data-dir', folder];
  const requests = await requestsOf(async () => {
    expect(await runWords([tableCall], words)).toMatchObject({ exitCode: 0 });
  });
  // On a slow computer, the status is read again after a second, and a wait for a receipt may end early.
  const isTimed = (request: string): boolean => /status|orders|transactions\/X/.test(request);
  const counted = requests.filter((one, at) => !isTimed(one) || requests.indexOf(one) === at);
  expect(counted).toEqual([...new Set(requests)]);
  expect(counted.length).toBeLessThanOrEqual(countMax);
});

test('a call that follows another makes two requests, and so do many together', async () => {
  const node = createClient({ url: network.url });
  const table = await openTable(items, { node, trust: 'dev', table: 'items' });
  onTestFinished(table.$close);
  await table.count(1);
  expect(await requestsOf(() => table.count(1))).toEqual(writing);
  const many = () => Promise.all(Array.from({ length: 8 }, () => table.count(1)));
  expect(await requestsOf(many)).toEqual(writing);
});

test('a session derives its keys once, and replaces portable ones by equal fast ones', async () => {
  const node = createClient({ url: network.url });
  const portable = devAccount(0);
  const message = Uint8Array.of(1, 2, 3);
  for (const given of [undefined, portable]) {
    const { keys } = await openSession({ node, keys: given });
    expect(keys!.sign).not.toBe(portable.sign);
    expect(await keys!.sign(message)).toEqual(portable.sign(message));
  }
});
