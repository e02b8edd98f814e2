// Goal: a small batch goes as an order, with the answers of a bulk batch, and takes effect exactly once
// among many writers, after an interruption, and through a node that lies.
// Method: use the library and the commands over HTTP against four nodes in this process. The tables have
// format 1, in which a batch goes as a small order or in bulk. The lies are replaced responses.

import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { loadProgram } from '../../../node/authoring/load-program.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { ticketFolder } from '../../../node/cli/table/tickets.ts';
import { ApiError } from '../../../node/client/http/error.ts';
import { type Client, createClient } from '../../../node/client/http/http.ts';
import { applyBatch } from '../../../node/client/tables/batches/apply.ts';
import {
  openSession,
  openTables,
  type TableAccount,
  type TablesOptions,
} from '../../../node/client/tables/tables.ts';
import type { BatchTicket } from '../../../node/client/tables/write-types.ts';
import { oneBatch } from '../../../node/verifier/tables/batch.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { machinePrice } from '../../../protocol/ledger/contract-calls.ts';
import { orderKeys } from '../../../protocol/ledger/tables/order-store.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';
import { devAccount, devGenesis } from '../../../protocol/receipt/trust/dev-keys.ts';
import { parseTrust } from '../../../protocol/receipt/trust/trust.ts';
import { orderBytesMax } from '../../../protocol/table/encoding/orders.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { type Document, deviations } from '../../support/nodes/api.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { until } from '../../support/until.ts';

const directory = temporaryFolder('orders');
const rows = [
  { key: 'rich', value: { cents: 1_000_000 } },
  { key: 'hot', value: { cents: 1_000 } },
  { key: 'broken', value: 7 },
];
const pay = (to: string, cents = 1, key = 'rich') => ({ key, message: { to, cents } });
/** Fits into an order, but has too many messages in its two rounds. */
const fanOut = (to: string) => Array.from({ length: 20 }, () => pay(to));
let network: TestNetwork;
let node: Client;
let tables: TableAccount;
let program: Uint8Array;
let bank: string;

const tokens = async () => BigInt((await node.account(tables.account)).tokens);
const cents = async (key: string) => (await tables.get<{ cents: number }>(bank, key)).value?.cents;
const codeOf = (work: Promise<unknown>) => work.catch(({ code }) => code);
const replacing = (parts: Partial<Client>) => openTables({ node: { ...node, ...parts } });
const rewriting = (rewrite: (url: string) => string) =>
  createClient({ url: network.url, fetch: (url, init) => fetch(rewrite(url), init) });
const command = (...words: string[]) =>
  runWords(tableCommands, ['table', ...words, '--api', network.url], {
    directory,
    environment: { HOME: directory },
  });

/** A writer whose session reuses what it has read, however long the test takes. */
async function steadyWriter(options: TablesOptions, to: string) {
  const session = await openSession(options);
  const batch = await oneBatch([pay(to)]);
  return () => {
    const basis = session.orderBases.get(bank);
    if (basis) session.orderBases.set(bank, { ...basis, readMs: Date.now(), usedMs: Date.now() });
    return applyBatch(session, tables.address(bank), batch, {});
  };
}

/** What one writer sees, without the fields that differ between any two runs, in price, or by the note. */
async function script(name: string, note: string): Promise<unknown> {
  await tables.create(name, { program, rows, tableFormat: 1 });
  const answers: unknown[] = [];
  for (const options of [
    { messages: [pay('a'), pay('b', 2_000, 'hot')], expected: 1 },
    { messages: [pay('a')], expected: 1 },
    { messages: [pay('a')], expected: 9 },
    { messages: [pay('a')], budget: 2n ** 63n },
    { messages: [pay('a')], rounds: 1 },
    { messages: [{ key: 'broken', message: { kind: 'interest' } }] },
    { messages: fanOut('a') },
  ]) {
    const messages = options.messages.map(({ key, message }) => ({
      key,
      message: { ...message, note },
    }));
    const before = await tokens();
    const answer = await tables.apply(name, { ...options, messages }).catch(({ detail }) => detail);
    expect(answer.cost?.total ?? '0').toBe(`${before - (await tokens())}`);
    answers.push(answer);
  }
  answers.push((await tables.log(name)).data, await tables.getAt(name, 'a', 'before'));
  const varying = /^(tag|batch|receipt|cost|fuel|timeMs|endedHeight|blockTimeMs|staleWarning)$/;
  return JSON.parse(JSON.stringify(answers, (key, value) => (varying.test(key) ? 0 : value)));
}

beforeAll(async () => {
  const nonce = new Uint8Array(randomBytes(32));
  const dev = devGenesis({ seats: 4, nonce, timeMs: Date.now(), version: defaultRules });
  // A test holds up a job, whose seats must not be replaced meanwhile.
  const genesis = {
    ...dev,
    parameters: { ...dev.parameters, commitWindowMs: 600_000 },
  };
  const kept = { genesis, directory };
  network = await startTestNetwork({ nonce, inMemory: true, kept });
  node = createClient({ url: network.url });
  tables = await openTables({ node });
  program = (await loadProgram('bank', () => '/nowhere')).bytes;
  bank = (await tables.create('bank', { program, rows, writers: 'anybody', tableFormat: 1 }))
    .address;
});
afterAll(async () => {
  await network?.stop();
  await removeTemporaryFolder(directory);
});

test('one writer gets the same answers through orders as through bulk batches', async () => {
  const inBulk = await script('bulk', 'x'.repeat(orderBytesMax));
  expect(await script('ordered', '')).toEqual(inBulk);
  const document = (await (await fetch(`${network.url}/openapi.json`)).json()) as Document;
  const check = async (name: string, end: (tag: string) => string, status: number) => {
    const { tag } = (await tables.receipt(name, 1)).transition;
    const path = `/v1/tables/${hex(tables.address(name))}/orders/${hex(tables.account)}/${end(tag)}`;
    const response = await fetch(network.url + path);
    expect([response.status, await deviations(document, 'GET', path, response)]).toEqual([
      status,
      [],
    ]);
  };
  await check('ordered', (tag) => tag, 200);
  await check('ordered', (tag) => `${tag}/refusals`, 200);
  await check('bulk', (tag) => `${tag}?waitMs=0`, 404);
  await check('bulk', (tag) => `${tag}/refusals`, 404);
  await check('ordered', () => `${2n ** 64n}`, 400);
  await check('ordered', (tag) => `${tag}?waitMs=20001`, 400);
});

test('orders wait behind a bulk batch, can be canceled, and then share a version and a hot row', async () => {
  const gate = Promise.withResolvers<void>();
  onTestFinished(() => gate.resolve());
  const { render } = network.executor;
  const held = vi
    .spyOn(network.executor, 'render')
    .mockImplementation((...call) => gate.promise.then(() => render(...call)));
  const stuck = codeOf(tables.apply(bank, { each: { kind: 'interest' } }));
  await until('the batch runs', async () => held.mock.calls.length > 0);
  const waiting = (count: number) =>
    until(`${count} orders wait`, async () => (await tables.status(bank)).waitingOrders === count);
  const writers = await Promise.all(
    [1, 2, 3, 4, 5, 6, 7, 8].map((at) => openTables({ node, keys: devAccount(at) })),
  );
  const debits = Array.from({ length: 40 }, (_, at) =>
    writers[at % 8]!.apply(bank, { messages: [pay('debited', 30, 'hot')] }),
  );
  const failing = codeOf(tables.apply(bank, { messages: [pay('debited')], rounds: 1 }));
  await waiting(41);
  const tickets = new Map<string, BatchTicket>();
  const canceled = codeOf(tables.apply(bank, { messages: [pay('debited')], tickets }));
  await waiting(42);
  const { tag } = [...tickets.values()][0]!;
  const url = `${network.url}/v1/tables/${bank}`;
  expect((await fetch(`${url}/orders/${hex(tables.account)}/${tag}?waitMs=0`)).status).toBe(204);
  expect((await command('status', bank)).out).toMatch(
    /queued {3}write of .*\nqueued {3}and 26 more writes/,
  );
  expect((await command('cancel', bank, '1')).err).toContain('TABLE_NOT_WAITING');
  for (const one of [tag, (await tables.status(bank)).run!.tag])
    expect(await command('cancel', bank, one)).toMatchObject({ exitCode: 0 });
  held.mockRestore();
  gate.resolve();
  expect(await Promise.all([stuck, canceled, failing])).toEqual([
    'TABLE_CANCELLED',
    'TABLE_CANCELLED',
    'TABLE_TOO_MANY_ROUNDS',
  ]);
  const applied = await Promise.all(debits);
  const refusal = { key: 'hot', line: 1, reason: 'not enough money' };
  expect(applied.flatMap(({ refusals }) => refusals)).toEqual(Array(7).fill(refusal));
  for (const one of applied) expect(one).toMatchObject({ version: 2, order: { count: 41 } });
  expect([await cents('hot'), await cents('debited')]).toEqual([10, 990]);
  expect((await command('log', bank)).out).toContain(
    'group of transactions  version 2: 7 refused\n',
  );
  expect((await command('log', bank, '-v')).out).toContain('version 2: 73 messages in 2 rounds');
  const { number, batch } = (await tables.log(bank)).data[0]!;
  const log = await (await fetch(`${url}/transitions/${number}/batch`)).arrayBuffer();
  expect(formatCid(blobCid(new Uint8Array(log)))).toBe(batch!.cid);
});

test('a following order reads nothing again, but notices a changed table', async () => {
  const urls: string[] = [];
  const apply = await steadyWriter(
    { node: rewriting((url) => urls[urls.push(url) - 1]!), keys: devAccount(1) },
    'series',
  );
  await apply();
  urls.length = 0;
  await apply();
  expect(urls.filter((url) => /\/(status|state|row|versions|blobs)/.test(url))).toEqual([]);
  await tables.configure(bank, { writers: [] });
  await expect(apply()).rejects.toMatchObject({ code: 'TABLE_NOT_WRITER', detail: { line: null } });
  expect(await cents('series')).toBe(2);
});

test("the reader's policy stops an order before it is sent", async () => {
  await tables.create('weak', { program, lossExponent: 1 });
  const own = parseTrust(await node.trust());
  const strict = await openTables({
    node,
    trust: { ...own, policy: { ...own.policy, loss: '1e-6' } },
  });
  const before = await tokens();
  expect(await codeOf(strict.apply('weak', { messages: [pay('a')] }))).toBe('AUDIT_POLICY');
  expect(await codeOf(strict.apply('none', { messages: [pay('a')] }))).toBe('TABLE_UNKNOWN');
  expect(await tokens()).toBe(before);
});

test('only a budget that the client chose leads to a bulk batch', async () => {
  const price = machinePrice(network);
  const messages = [{ key: 'worker', message: { kind: 'work', turns: 40_000 } }];
  const stages: string[] = [];
  const onProgress = ({ stage }: { stage: string }) => void stages.push(stage);
  const attempts = () => stages.splice(0).filter((stage) => stage === 'sending').length;
  const session = await replacing({});
  expect(await codeOf(session.apply(bank, { messages, budget: price, onProgress }))).toBe(
    'TABLE_BUDGET',
  );
  expect(attempts()).toBe(1);
  const poor = { ...(await node.account(tables.account)), tokens: `${280n * price}` };
  const account = vi.fn(node.account).mockResolvedValueOnce(poor);
  await (await replacing({ account })).apply(bank, { messages, onProgress });
  expect(attempts()).toBe(2);
});

test.each([
  ['the order', [pay('cut0')], 'order', true],
  ['an order that is too big', fanOut('cut1'), 'order', false],
  ['the upload of the bulk batch', fanOut('cut2'), 'upload', false],
  ['the bulk batch', fanOut('cut3'), 'apply', true],
])('a retry after %s applies the batch once', async (_, messages, step, resumed) => {
  const tickets = await ticketFolder(directory);
  const lost = new Error('interrupted');
  const broken = await replacing({
    putBlob: (...given) => (step === 'upload' ? Promise.reject(lost) : node.putBlob(...given)),
    submitTransaction: async (signed) => {
      const view = await node.submitTransaction(signed);
      const [action] = signed.transaction.actions;
      if (action?.kind === 'table' && action.change.kind === step) throw lost;
      return view;
    },
  });
  await expect(broken.apply(bank, { messages, tickets })).rejects.toBe(lost);
  expect(await tables.apply(bank, { messages, tickets })).toMatchObject({ resumed });
  expect(await cents(messages[0]!.message.to)).toBe(messages.length);
  await tickets.unlock();
});

test.each([
  [0, { refused: 0 }],
  [600_000, 'TABLE_FATE_UNKNOWN'],
])(
  'a node forwards an order, claims to refuse it, and adds %i ms to its time',
  async (jumpMs, answer) => {
    const submitTransaction = vi.fn(node.submitTransaction);
    const status = vi.fn(node.status);
    // With the jump, the node also hides the order.
    let isHiding = false;
    const own = rewriting((url) => (isHiding ? url.replace(/\d+\?waitMs=\d+/, '1?waitMs=0') : url));
    const apply = await steadyWriter(
      { node: { ...own, submitTransaction, status } },
      `forwarded${jumpMs}`,
    );
    const messages = [pay(`forwarded${jumpMs}`)];
    await apply();
    submitTransaction.mockImplementationOnce(async (signed) => {
      await node.submitTransaction(signed);
      isHiding = jumpMs > 0;
      const now = await node.status();
      status.mockResolvedValueOnce({
        ...now,
        final: { ...now.final, timeMs: now.final.timeMs + jumpMs },
      });
      throw new ApiError(
        { code: 'TABLE_NOT_SMALL', status: 422, title: '', remedy: '', retryable: false },
        '',
      );
    });
    expect([await codeOf(apply())]).toMatchObject([answer]);
    await until('the order ends', async () => (await cents(`forwarded${jumpMs}`)) !== 1);
    await tables.apply(bank, { messages });
    expect(await cents(`forwarded${jumpMs}`)).toBe(3);
  },
);

test('only fresh proofs show that an order is absent', async () => {
  const table = tables.address(bank);
  const keys = [
    orderKeys.order(table, { writer: tables.account, tag: 1n }),
    orderKeys.kept(table, tables.account),
  ];
  const oldProofs = await Promise.all(keys.map((key) => node.stateProof(key)));
  const tickets = new Map<string, BatchTicket>();
  const { tag } = await tables.apply(bank, { messages: [pay('hidden')], tickets });
  const ticket = [...tickets.values()][0]!;
  const late = { ...ticket, latestMs: 0 };
  const hiding = rewriting((url) =>
    url.replace(/\d+\?waitMs=\d+/, '1?waitMs=0').replace(`tag=${tag}`, 'tag=1'),
  );
  const hidden = await openTables({ node: hiding });
  expect(await hidden.outcome(late)).toMatchObject({ tag });
  expect(await hidden.outcome({ ...late, since: 1e6, earliestMs: undefined })).toMatchObject({
    tag,
  });
  // Nothing has been removed yet, so `removedMs` is 0.
  const absent = { ...late, tag: '1', earliestMs: 1 };
  expect(await hidden.outcome(absent)).toBe(null);
  expect(await codeOf(hidden.outcome({ ...absent, earliestMs: 0 }))).toBe('TABLE_FATE_UNKNOWN');
  expect(await codeOf(hidden.outcome({ ...absent, earliestMs: undefined }))).toBe(
    'TABLE_FATE_UNKNOWN',
  );
  for (const [at, stale] of keys.entries()) {
    let requests = 0;
    const stateProof: Client['stateProof'] = async (key) =>
      sameBytes(key, stale) && requests++ === 0 ? oldProofs[at]! : node.stateProof(key);
    await (await openTables({ node: { ...hiding, stateProof } })).outcome(absent);
    expect(requests).toBeGreaterThan(1);
  }
  const swapping = await openTables({ node: rewriting((url) => url.replace('/1?', `/${tag}?`)) });
  expect(await codeOf(swapping.outcome({ ...absent, latestMs: 2 ** 47 }))).toBe(
    'TABLE_ANSWER_WRONG',
  );
});

test('the error for a lost version says why it was not kept for a day', async () => {
  const { tables: store } = network.nodes[0]!;
  expect((await command('status', bank)).out).not.toContain('history');
  const mocks = [
    vi.spyOn(store, 'read').mockResolvedValue(null),
    vi.spyOn(store, 'eviction').mockReturnValue({ timeMs: network.genesis.timeMs }),
  ];
  for (const mock of mocks) onTestFinished(() => mock.mockRestore());
  const { version } = await tables.status(bank);
  const errorAt = async (at: number) =>
    (await fetch(`${network.url}/v1/tables/${bank}/versions/${at}/pages/0`)).text();
  expect(await errorAt(1)).toContain('instead of a day');
  expect(await errorAt(version)).not.toContain('instead of a day');
  expect((await command('status', bank)).out).toMatch(/history .* instead of a day/);
});
