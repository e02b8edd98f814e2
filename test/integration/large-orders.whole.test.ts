// Goal: under rules 6, the client uses large orders by itself, and one bad message costs its neighbors little.
// Method: the library over HTTP against four nodes in this process. Orders are counted as they are
// submitted, and tokens in the writer's account.
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Client, createClient } from '../../node/client/http/http.ts';
import { openTables, type TableAccount } from '../../node/client/tables/tables.ts';
import type { TableWriter } from '../../node/client/tables/writer.ts';
import { buildExample } from '../../node/extras/authoring/load-program.ts';
import { type Listening, startApi } from '../../node/validator/api/server.ts';
import { type Embedded, startEmbedded } from '../../node/validator/runtime/dev-network.ts';
import type { TableMessage } from '../../node/verifier/tables/batch.ts';
import type { TableChange } from '../../protocol/table/change.ts';
import { testApi } from '../support/nodes/api.ts';

let network: Embedded;
let api: Listening;
let node: Client;
let tables: TableAccount;
let changes: TableChange[] = [];

const accountCount = 200;
const startCents = 1_000_000;

beforeAll(async () => {
  const plain = { faulty: 0, fault: null, readable: [], inMemory: true };
  network = await startEmbedded({ ...plain, seats: 4, nonce: randomBytes(32), rules: 6 });
  const { executor, scratch, nodes } = network;
  const { stateProof } = nodes[0]!;
  const { app, parts } = testApi({ node: nodes[0]!, executor, scratch }, { stateProof });
  api = await startApi({ app, host: '127.0.0.1', port: 0, allowRemote: false, log: parts.log });
  node = createClient({ url: api.address });
  const submitTransaction: Client['submitTransaction'] = (signed, how) => {
    for (const action of signed.transaction.actions)
      if (action.kind === 'table') changes.push(action.change);
    return node.submitTransaction(signed, how);
  };
  tables = await openTables({ node: { ...node, submitTransaction } });
  const rows = Array.from({ length: accountCount }, (_, at) => ({
    key: `a${at}`,
    value: { cents: startCents },
  }));
  await tables.create('bank', {
    program: await buildExample('bank'),
    rows: [...rows, { key: 'broken', value: { cents: 'none' } }],
  });
});
afterAll(async () => {
  await api?.stop();
  await network?.stop();
});

/** Payments of one cent from many accounts to a new one. */
function payments(count: number) {
  const to = randomBytes(8).toString('hex');
  const messages = Array.from(
    { length: count },
    (_, at): TableMessage => ({ key: `a${at % accountCount}`, message: { to, cents: 1 } }),
  );
  const paid = async () => (await tables.get<{ cents: number }>('bank', to)).value?.cents ?? 0;
  return { messages, paid };
}

/** What some work has sent and paid. */
async function counted<T>(work: () => Promise<T>) {
  const balance = async () => Number((await node.account(tables.account)).tokens);
  const before = await balance();
  changes = [];
  const result = await work();
  const kinds = changes.map((change) =>
    change.kind !== 'order' ? 'bulk' : change.fuelMax === undefined ? 'small' : 'large',
  );
  return { result, kinds, tokens: before - (await balance()) };
}

const sendAll = (writer: TableWriter, messages: readonly TableMessage[]) =>
  Promise.all(
    messages.map((message) =>
      writer.send(message).then(
        ({ refusal }) => refusal,
        (error) => error,
      ),
    ),
  );

test('a writer sends one message as a small order, and thousands in a few large ones', async () => {
  const writer = tables.writer('bank');
  const { messages, paid } = payments(6_001);
  const many = await counted(() => sendAll(writer, messages.slice(1)));
  expect(many.result).toEqual(new Array(6_000).fill(null));
  expect(many.kinds.length).toBeLessThan(20);
  expect((await counted(() => writer.send(messages[0]!))).kinds).toEqual(['small']);
  expect(await paid()).toBe(6_001);
});

test.each([
  [1, ['small']],
  [30, ['large']],
  [900, ['large']],
  [1_500, ['bulk']],
])('a batch of %i payments goes as %j', async (count, kinds) => {
  const { messages, paid } = payments(count);
  expect((await counted(() => tables.apply('bank', { messages }))).kinds).toEqual(kinds);
  expect(await paid()).toBe(count);
});
