// Goal: a write with an id is applied once, on any computer and whatever its node says. Errors say
// whether it can have been applied. A writer serves many callers, and settings are never read stale.
// Method: use the library and the commands over HTTP against four nodes in this process. The lies are
// replaced responses, and a held sandbox makes orders wait.
import { getMaxListeners } from 'node:events';
import { readdirSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { ApiError } from '../../../node/client/http/error.ts';
import { type Client, createClient } from '../../../node/client/http/http.ts';
import { openSession, openTables, type TableAccount } from '../../../node/client/tables/tables.ts';
import { WriteFate } from '../../../node/client/tables/write/fate.ts';
import { attemptTag, sendWithId } from '../../../node/client/tables/write/ids.ts';
import { oneBatch } from '../../../node/verifier/tables/batch.ts';
import { sameBytes } from '../../../protocol/bytes.ts';
import { tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { withCallerClock } from '../../support/caller-clock.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { withoutMemory } from '../../support/nodes/client-answers.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { otherBank } from '../../support/tables/other-bank.ts';
import { buildTableProgram } from '../../support/tables/transactions.ts';
import { until } from '../../support/until.ts';

const directory = temporaryFolder('ids');
const rows = [
  { key: 'rich', value: { cents: 1_000_000 } },
  { key: 'text', value: { cents: '20' } },
];
const pay = (to: string, cents = 1) => ({ key: 'rich', message: { to, cents, memo: undefined } });
let network: TestNetwork;
let node: Client;
let tables: TableAccount;
let programs: Uint8Array[];
const stops: (() => Promise<unknown>)[] = [];

const cents = async (key: string) =>
  (await tables.get<{ cents: number }>('bank', key)).value?.cents;
const errorOf = (work: Promise<unknown>) =>
  work.catch(({ code, mayBeApplied }) => [code, mayBeApplied]);
const replacing = (parts: Partial<Client>) => openTables({ node: { ...node, ...parts } });
/** Its node denies that there is any order. */
const hiding = () =>
  createClient({
    url: network.url,
    fetch: (url, init) => fetch(url.replace(/\d+\?waitMs=\d+/, '1?waitMs=0'), init),
  });
const command = (line: string) =>
  runWords(tableCommands, ['table', ...line.split(' '), '--api', network.url], {
    directory,
    environment: { ANWANSI_DATA_DIR: directory },
  });

/** Starts a bulk batch that keeps all orders waiting, until the returned function is called. */
async function blockTable(): Promise<() => Promise<unknown>> {
  const gate = Promise.withResolvers<void>();
  onTestFinished(() => gate.resolve());
  const { render } = network.executor;
  const held = vi
    .spyOn(network.executor, 'render')
    .mockImplementation((...call) => gate.promise.then(() => render(...call)));
  const stuck = errorOf(tables.apply('bank', { each: { kind: 'work', turns: 1 } }));
  await until('the batch runs', () => held.mock.calls.length > 0);
  return async () => {
    await tables.cancel('bank', BigInt((await tables.status('bank')).run!.tag));
    held.mockRestore();
    gate.resolve();
    return stuck;
  };
}
const waiting = (count: number) =>
  until(`${count} orders wait`, async () => (await tables.status('bank')).waitingOrders === count);

/** Starts four nodes, with the table `bank`. */
async function startBank(rules = defaultRules) {
  const parameters = { commitWindowMs: 600_000 };
  const network = await startTestNetwork({ inMemory: true, rules, parameters });
  stops.push(network.stop);
  const node = createClient({ url: network.url });
  const tables = await openTables({ node });
  await tables.create('bank', { program: programs[0], rows });
  return { network, node, tables };
}

beforeAll(async () => {
  programs = [await buildExample('bank'), await otherBank()];
  ({ network, node, tables } = await startBank());
});
afterAll(async () => {
  for (const stop of stops.toReversed()) await stop();
  await removeTemporaryFolder(directory);
});

test('the tags of an id never change', () => {
  expect([attemptTag('invoice-4711', 0), attemptTag('invoice-4711', 1)]).toEqual([
    13343044466413119624n,
    15514552582009676090n,
  ]);
});

test('concurrent and later repeats get one outcome, and other messages are an error', async () => {
  const { version: expected } = await tables.status('bank');
  const request = { id: 'one', messages: [pay('once')], expected };
  const callers = await Promise.all([0, 1, 2].map(() => replacing({})));
  const first = await Promise.all(callers.map((caller) => caller.apply('bank', request)));
  const later = await tables.apply('bank', request);
  expect([...first, later].map(({ version }) => version)).toEqual(new Array(4).fill(expected + 1));
  expect([...first, later].filter(({ repeated }) => !repeated)).toHaveLength(1);
  const other = tables.apply('bank', { id: 'one', messages: [pay('once', 2)] });
  expect(await errorOf(other)).toEqual(['TABLE_ID_REUSED', false]);
  await tables.apply('bank', { id: 'two', messages: request.messages });
  expect(await cents('once')).toBe(2);
});

test('a bulk batch reports a missing program with the code of the node', async () => {
  const getBlob: Client['getBlob'] = (cid, how) =>
    node.getBlob(cid.with(-1, cid.at(-1)! ^ 1) as typeof cid, how);
  const applied = (await replacing({ getBlob })).apply('bank', { each: { kind: 'interest' } });
  expect(await errorOf(applied)).toEqual(['API_BLOB_UNKNOWN', false]);
});

test('only a failure that the messages caused uses up the id', async () => {
  const wrong = { id: 'wrong', messages: [pay('text')] };
  const { transitions } = await tables.status('bank');
  for (const _ of [1, 2])
    expect(await errorOf(tables.apply('bank', wrong))).toEqual(['TABLE_SENT_REFUSED', false]);
  expect((await tables.status('bank')).transitions).toBe(transitions + 1);
  const poor = { id: 'poor', messages: [pay('poor')] };
  expect(await errorOf(tables.apply('bank', { ...poor, budget: 1n }))).toEqual([
    'TABLE_BUDGET',
    true,
  ]);
  const tag = `${attemptTag('poor', 1)}`;
  expect(await tables.apply('bank', poor)).toMatchObject({ tag, repeated: false });
  expect(await tables.apply('bank', { ...poor, budget: 1n })).toMatchObject({
    tag,
    repeated: true,
  });
  expect([await cents('poor'), await cents('text')]).toEqual([1, '20']);
  for (const invalid of [{ id: '' }, { id: 'edit', isEdit: true }])
    expect(await errorOf(tables.apply('bank', { ...poor, ...invalid }))).toEqual([
      'TABLE_MALFORMED',
      false,
    ]);
});

test('a late repeat only looks for the outcome, and no false time extends the window', async () => {
  const submitTransaction = vi.fn(node.submitTransaction);
  const late = { id: 'two', messages: [pay('once')], firstSentMs: Date.now() - 490_000 };
  const honest = await replacing({ submitTransaction });
  expect(await honest.apply('bank', late)).toMatchObject({ repeated: true });
  const forgetful = await openTables({ node: { ...hiding(), submitTransaction } });
  expect(await errorOf(forgetful.apply('bank', late))).toEqual(['TABLE_FATE_UNKNOWN', true]);
  const shifted = (ms: number) => async () => {
    const now = await node.status();
    return { ...now, final: { ...now.final, timeMs: now.final.timeMs + ms } };
  };
  const early = await openTables({
    node: { ...hiding(), submitTransaction, status: shifted(200_000) },
  });
  const repeat = early.apply('bank', { ...late, firstSentMs: undefined });
  expect(await errorOf(repeat)).toEqual(['TABLE_FATE_UNKNOWN', true]);
  // Only a network with private keys refuses an id while its chain time is behind.
  const session = await openSession({
    node: { ...hiding(), submitTransaction, status: shifted(-70_000) },
  });
  const genesis = { ...session.genesis, seats: session.genesis.seats.toReversed() };
  const hooks = { check: () => {}, keep: () => {}, fate: new WriteFate({ hasId: true }) };
  const order = {
    id: 'behind',
    table: tables.address('bank'),
    batch: (await oneBatch([pay('x')]))!,
  };
  await expect(
    sendWithId({ ...session, genesis, keys: devAccount(0) }, { ...order, ...hooks }),
  ).rejects.toMatchObject({ code: 'NETWORK_TIME_BEHIND' });
  expect(submitTransaction).not.toHaveBeenCalled();
});

test('a receipt from before the window proves nothing about a new transaction', async () => {
  const later = Date.now() + 600_000;
  const status = async () => {
    const { catchUp: _, ...now } = await node.status();
    return { ...now, sync: 'synced' as const, final: { ...now.final, timeMs: later } };
  };
  const meanwhile = tables.apply('bank', { messages: [pay('meanwhile')] });
  const repeat = withCallerClock(
    () => later,
    async () => {
      await meanwhile;
      return (await replacing({ status })).apply('bank', { id: 'wrong', messages: [pay('text')] });
    },
  );
  expect(await errorOf(repeat)).toEqual(['TABLE_SENT_REFUSED', true]);
  // The blocks that were made meanwhile do not have the caller's time.
  expect((await node.status()).final.timeMs).toBeLessThan(later);
});

test('a false refusal is never reported as certain', async () => {
  const submitTransaction: Client['submitTransaction'] = async (signed) => {
    await node.submitTransaction(signed);
    const detail = {
      code: 'TRANSACTION_TOKENS',
      status: 422,
      title: '',
      remedy: '',
      retryable: false,
    };
    throw new ApiError(detail, 'too few tokens');
  };
  const messages = [pay('moved')];
  const late: Client['submitTransaction'] = (signed) =>
    submitTransaction(signed).finally(() =>
      until('it has run', async () => (await cents('moved')) === 1),
    );
  await (await replacing({ submitTransaction: late })).apply('bank', { messages });
  const lying = await openTables({ node: { ...hiding(), submitTransaction } });
  await expect(lying.apply('bank', { messages })).rejects.toMatchObject({
    code: 'TRANSACTION_TOKENS',
    mayBeApplied: true,
    message: expect.stringContaining('may still have been applied'),
  });
  await until('the money has moved', async () => (await cents('moved')) === 2);
  const unsent = tables.apply('bank', { messages, budget: 2n ** 63n });
  expect(await errorOf(unsent)).toEqual(['TRANSACTION_TOKENS', false]);
});

test('writes that wait during a change of the program are sent again, unless it is pinned', async () => {
  const program = (await tables.status('bank')).program!;
  const release = await blockTable();
  const messages = [pay('upgraded')];
  const writer = tables.writer('bank');
  const following = Promise.all([
    tables.apply('bank', { messages }),
    tables.apply('bank', { messages, id: 'upgrade' }),
    writer.send(messages[0]!),
    writer.send(messages[0]!),
  ]);
  const pinned = errorOf(tables.apply('bank', { messages, program }));
  await waiting(4);
  const bulk = tables.apply('bank', { messages: new Array(40).fill(messages[0]) });
  const isQueued = async () => (await tables.status('bank')).queue.some(({ order }) => !order);
  await until('the bulk batch waits', isQueued);
  await tables.configure('bank', { program: programs[1] });
  await release();
  const [, { tag }] = await following;
  await bulk;
  expect([await pinned, tag]).toEqual([
    ['TABLE_OTHER_PROGRAM', false],
    `${attemptTag('upgrade', 1)}`,
  ]);
  const repeat = await tables.apply('bank', { messages, id: 'upgrade', program });
  expect([repeat.tag, repeat.repeated, await cents('upgraded')]).toEqual([tag, true, 44]);
});

test('each caller of a writer gets its own outcome, with few orders and no warning', async () => {
  const { signal } = new AbortController();
  const submitTransaction = vi.fn(node.submitTransaction);
  const writer = (await openTables({ node: { ...node, submitTransaction }, signal })).writer(
    'bank',
  );
  const messages = Array.from({ length: 200 }, () => pay('packed'));
  messages[7] = pay('packed', 2_000_000);
  messages[50] = pay('text');
  messages[99] = {
    key: 'rich',
    message: { ...pay('packed').message, memo: 'x'.repeat(3_000) as never },
  };
  const outcomes = await Promise.all(
    messages.map((message) => errorOf(writer.send(message).then(({ refusal }) => refusal))),
  );
  await writer.close();
  const odd = { 7: 'not enough money', 50: ['TABLE_SENT_REFUSED', false] };
  expect(outcomes).toEqual(Object.assign(new Array(200).fill(null), odd));
  expect(await cents('packed')).toBe(198);
  const nonces = new Set(
    submitTransaction.mock.calls.map(([{ transaction }]) => transaction.nonce),
  );
  expect(nonces.size).toBeLessThan(30);
  expect(getMaxListeners(submitTransaction.mock.calls[0]![1]!.signal!)).toBe(Infinity);
});

test('a command leaves the ticket of a running one alone, and takes an id', async () => {
  await writeFile(join(directory, 'pay.jsonl'), JSON.stringify(pay('equal')));
  const release = await blockTable();
  const first = command('apply bank pay.jsonl');
  await waiting(1);
  const second = await command('apply bank pay.jsonl --receipt other.receipt --json');
  expect(second.document.errors).toMatchObject([{ code: 'TABLE_BATCH_UNDER_WAY' }]);
  const marked = await command('apply bank pay.jsonl --expect 999 --json');
  expect(marked.document.errors).toMatchObject([{ code: 'TABLE_BATCH_UNDER_WAY' }]);
  const named = command('apply bank pay.jsonl --id equal');
  await waiting(2);
  await release();
  expect([(await first).exitCode, (await named).exitCode]).toEqual([0, 0]);
  const repeat = await command('apply bank pay.jsonl --id equal --first-sent 2020-01-01T00:00:00Z');
  expect(repeat.err).toContain('already applied');
  expect((await command('apply bank pay.jsonl --program bank')).err).toContain(
    'TABLE_OTHER_PROGRAM',
  );
  expect([await cents('equal'), readdirSync(join(directory, 'table-batches'))]).toEqual([2, []]);
});

/** A table that has just lost its writers, and a client whose node serves three older proofs of it. */
async function staleSettings(node: Client) {
  const tables = await openTables({ node });
  await tables.create('stock', { writers: 'anybody' });
  const key = tableKeys.head(tables.address('stock'));
  const old = new Array(3).fill(await node.stateProof(key));
  await tables.configure('stock', { writers: [] });
  const stateProof: Client['stateProof'] = async (asked) =>
    (sameBytes(asked, key) && old.pop()) || node.stateProof(asked);
  return { old, deceived: await openTables({ node: { ...withoutMemory(node), stateProof } }) };
}

test('the ledger refuses to seal old settings', async () => {
  const { deceived } = await staleSettings(node);
  await expect(deceived.configure('stock', { seal: true })).rejects.toMatchObject({
    code: 'TABLE_SETTINGS_CHANGED',
  });
  const sealed = await tables.configure('stock', { seal: true });
  expect([sealed.writers, sealed.control?.threshold]).toEqual([[], null]);
});

describe('under rules 5', () => {
  let node: Client;
  let tables: TableAccount;
  beforeAll(async () => {
    ({ node, tables } = await startBank(5));
  });

  test('the client does not seal old settings', async () => {
    const { old, deceived } = await staleSettings(node);
    const sealed = await deceived.configure('stock', { seal: true });
    expect([old.length, sealed.writers, sealed.control?.threshold]).toEqual([0, [], null]);
  });

  test('a long batch with an id is refused before the table is read', async () => {
    for (const count of [33, 9_000])
      await expect(
        tables.apply('unknown', { id: 'long', messages: new Array(count).fill(pay('long')) }),
      ).rejects.toMatchObject({
        code: 'TABLE_NOT_SMALL',
        message: expect.stringContaining('at most 32 messages'),
        mayBeApplied: false,
      });
  });

  test('a batch with an id that has too many bytes for an order is not sent', async () => {
    const big = { id: 'big', messages: new Array(20).fill(pay('big')) };
    const { transitions } = await tables.status('bank');
    for (const _ of [1, 2])
      expect(await errorOf(tables.apply('bank', big))).toEqual(['TABLE_NOT_SMALL', false]);
    expect((await tables.status('bank')).transitions).toBe(transitions);
  });

  test('an error names the template to use instead of transact', async () => {
    const program = await buildTableProgram('export function transact() {}');
    await expect(tables.create('new', { program })).rejects.toMatchObject({
      code: 'TABLE_TRANSACT_UNSUPPORTED',
      message: expect.stringContaining('--template step'),
    });
  });
});
