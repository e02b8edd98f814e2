// Goal: no retry of a write pays twice: on any computer, whatever its node says, whatever has changed since
// its first attempt, and although chain time jumps. Every error says whether the write may have been
// applied. A writer serves many callers, and settings are never read stale.
// Method: use the library and the commands over HTTP against four nodes in this process. The lies are
// replaced responses, and a held sandbox makes orders wait. An attempt is interrupted by failing or delaying
// its request, before or after the node has taken the transaction.

import { randomBytes } from 'node:crypto';
import { getMaxListeners } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { commandsFor } from '../../../node/cli/commands.ts';
import { ticketFolder } from '../../../node/cli/table/tickets.ts';
import { ApiError } from '../../../node/client/http/error.ts';
import { type Client, createClient } from '../../../node/client/http/http.ts';
import { WriteFate } from '../../../node/client/tables/batches/fate.ts';
import { attemptTag, sendWithId } from '../../../node/client/tables/batches/ids.ts';
import type { TransitionOptions } from '../../../node/client/tables/batches/request.ts';
import { openSession, openTables, type TableAccount } from '../../../node/client/tables/tables.ts';
import { oneBatch } from '../../../node/verifier/tables/batch.ts';
import { TableError } from '../../../node/verifier/tables/error.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { orderStore } from '../../../protocol/ledger/tables/order-store.ts';
import { outcomeLifeMs } from '../../../protocol/ledger/tables/outcome-sweep.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { withCallerClock } from '../../support/caller-clock.ts';
import { runWords, type World } from '../../support/cli/command-line.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { otherBank } from '../../support/tables/other-bank.ts';
import { staleSettings } from '../../support/tables/stale-settings.ts';
import { until } from '../../support/until.ts';

const hourMs = 3_600_000;
const rows = [
  { key: 'rich', value: { cents: 1_000_000 } },
  { key: 'text', value: { cents: '20' } },
];
const pay = (to: string, cents = 1) => ({ key: 'rich', message: { to, cents, memo: undefined } });
let network: TestNetwork;
let node: Client;
let tables: TableAccount;
let programs: Uint8Array[];

const cents = async (key: string) =>
  (await tables.get<{ cents: number }>('bank', key)).value?.cents ?? 0;
const version = async () => (await tables.status('bank')).version;
const errorOf = (work: Promise<unknown>) =>
  work.catch(({ code, mayBeApplied }) => [code, mayBeApplied]);
const replacing = (parts: Partial<Client>) => openTables({ node: { ...node, ...parts } });
/** Its node denies that there is any order. */
const hiding = () =>
  createClient({
    url: network.url,
    fetch: (url, init) => fetch(url.replace(/\d+\?waitMs=\d+/, '1?waitMs=0'), init),
  });

/** Holds up all jobs, until `release` is called. */
function holdJobs() {
  const gate = Promise.withResolvers<void>();
  onTestFinished(() => gate.resolve());
  const { render } = network.executor;
  const held = vi
    .spyOn(network.executor, 'render')
    .mockImplementation((...call) => gate.promise.then(() => render(...call)));
  const release = (): void => {
    held.mockRestore();
    gate.resolve();
  };
  return { held, release };
}

/** Starts a bulk batch that keeps all orders waiting, until the returned function is called. */
async function blockTable(): Promise<() => Promise<unknown>> {
  const { held, release } = holdJobs();
  const stuck = errorOf(tables.apply('bank', { each: { kind: 'work', turns: 1 } }));
  await until('the batch runs', () => held.mock.calls.length > 0);
  return async () => {
    await tables.cancel('bank', BigInt((await tables.status('bank')).run!.tag));
    release();
    return stuck;
  };
}
const waiting = (count: number) =>
  until(`${count} orders wait`, async () => (await tables.status('bank')).waitingOrders === count);

/** A payment of one cent to a payee of its own, from a computer of its own. */
function newPayment() {
  const directory = temporaryFolder('retries');
  onTestFinished(() => removeTemporaryFolder(directory));
  const payee = randomBytes(8).toString('hex');
  const line = pay(payee);
  writeFileSync(join(directory, 'pay.jsonl'), JSON.stringify(line));
  const folder = join(directory, 'table-batches');
  const paid = () => cents(payee);
  const run = async (text: string, world: World = {}) => {
    const words = [...text.split(' '), '--json'];
    const environment = { ANWANSI_DATA_DIR: directory, ANWANSI_API: network.url };
    const end = await runWords(await commandsFor(words), words, {
      directory,
      environment,
      ...world,
    });
    return { ...end, ...end.document, error: end.document.errors[0] };
  };
  const ticketFiles = () => readdirSync(folder).map((name) => join(folder, name));
  return {
    line,
    paid,
    run,
    ticketFiles,
    apply: (flags = '') => run(`table apply bank pay.jsonl ${flags}`.trim()),
    editTicket: (edit: (ticket: Record<string, number>) => object) => {
      const [file] = ticketFiles();
      writeFileSync(file!, JSON.stringify(edit(JSON.parse(readFileSync(file!, 'utf8')))));
    },
    interrupt: async (options: TransitionOptions, isDelivered = true) => {
      const lost = new Error('interrupted');
      const submitTransaction: Client['submitTransaction'] = async (signed) => {
        if (isDelivered) await node.submitTransaction(signed);
        throw lost;
      };
      const tickets = await ticketFolder(directory);
      const broken = await replacing({ submitTransaction });
      const before = await paid();
      await expect(broken.apply('bank', { ...options, messages: [line], tickets })).rejects.toBe(
        lost,
      );
      await tickets.unlock();
      if (isDelivered) await until('it is paid', async () => (await paid()) > before);
    },
  };
}

beforeAll(async () => {
  programs = [await buildExample('bank'), await otherBank()];
  network = await startTestNetwork({ inMemory: true, parameters: { commitWindowMs: 600_000 } });
  node = createClient({ url: network.url });
  tables = await openTables({ node });
  await tables.create('bank', { program: programs[0], rows });
});
afterAll(async () => {
  await network?.stop();
  vi.restoreAllMocks();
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

test('a bulk batch reports a missing program, in format 1 with the code of the node', async () => {
  await tables.create('paged', { program: programs[0], rows, tableFormat: 1 });
  const getBlob: Client['getBlob'] = (cid, how) =>
    node.getBlob(cid.with(-1, cid.at(-1)! ^ 1) as typeof cid, how);
  const caller = await replacing({ getBlob });
  const apply = (table: string) => errorOf(caller.apply(table, { each: { kind: 'interest' } }));
  expect(await apply('paged')).toEqual(['API_BLOB_UNKNOWN', false]);
  expect(await apply('bank')).toEqual(['TABLE_NOT_RUN', false]);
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
  const hooks = { keep: () => {}, fate: new WriteFate({ hasId: true }) };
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
  const bulk = tables.apply('bank', { messages: new Array(1_500).fill(messages[0]) });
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
  expect([repeat.tag, repeat.repeated, await cents('upgraded')]).toEqual([tag, true, 1_504]);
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
  const { apply, paid, ticketFiles } = newPayment();
  const release = await blockTable();
  const first = apply();
  await waiting(1);
  for (const flags of ['--receipt other.receipt', '--expect 999'])
    expect((await apply(flags)).errors).toMatchObject([{ code: 'TABLE_BATCH_UNDER_WAY' }]);
  const named = apply('--id equal');
  await waiting(2);
  await release();
  expect([(await first).exitCode, (await named).exitCode]).toEqual([0, 0]);
  const repeat = await apply('--id equal --first-sent 2020-01-01T00:00:00Z');
  expect(repeat.err).toContain('already applied');
  expect((await apply('--program bank')).error.code).toBe('TABLE_OTHER_PROGRAM');
  expect([await paid(), ticketFiles()]).toEqual([2, []]);
});

test('a retry that differs neither pays nor reports the first outcome as its own', async () => {
  const payment = newPayment();
  const expected = await version();
  await payment.interrupt({ expected });
  const same = `--expect ${expected}`;
  for (const flags of [`--expect ${expected + 1}`, '', `${same} --id new`, `${same} --rounds 2`]) {
    const { error, exitCode } = await payment.apply(flags);
    expect(error, flags).toMatchObject({ code: 'TABLE_BATCH_UNFINISHED', mayBeApplied: true });
    expect(error.message).toContain(`was applied in version ${expected + 1}`);
    expect([error.hint, exitCode]).toEqual([expect.stringContaining(payment.ticketFiles()[0]!), 2]);
  }
  expect((await payment.apply(same)).data).toMatchObject({ resumed: true });
  expect([await payment.paid(), payment.ticketFiles()]).toEqual([1, []]);
});

test('an old ticket does not pass a further payment off as done', async () => {
  const payment = newPayment();
  await payment.interrupt({});
  const [ticket] = payment.ticketFiles();
  utimesSync(ticket!, 0, Date.now() / 1_000 - 3_600);
  for (let attempt = 0; attempt < 2; attempt++) {
    const { error, exitCode, data } = await payment.apply();
    expect([error.code, exitCode, data.resumed]).toEqual(['TABLE_TICKET_OLD', 2, true]);
    expect(error.hint).toContain(ticket);
  }
  expect(await payment.paid()).toBe(1);
  rmSync(ticket!);
  expect([(await payment.apply()).exitCode, await payment.paid()]).toEqual([0, 2]);
});

test('a refused message gives exit code 8, unless the refusals are saved', async () => {
  const payment = newPayment();
  const lines = [payment.line, pay('other', 2 ** 50)].map((line) => `${JSON.stringify(line)}\n`);
  const stdin = async function* () {
    yield Buffer.from(lines.join(''));
  };
  const exitCodes = [];
  for (const flags of ['--dry-run', '--expect', '--refusals refused.jsonl']) {
    const all = flags === '--expect' ? `--expect ${await version()}` : flags;
    const { exitCode, data } = await payment.run(`table apply bank - ${all}`, { stdin });
    expect(data.refused).toBe(1);
    exitCodes.push(exitCode);
  }
  expect([exitCodes, await payment.paid(), payment.ticketFiles()]).toEqual([[8, 8, 0], 2, []]);
});

test('deleting the ticket goes on, and one that proves no effect says so', async () => {
  const payment = newPayment();
  await payment.interrupt({ rounds: 3 }, false);
  payment.editTicket((ticket) => ({ ...ticket, latestMs: 0 }));
  const { error } = await payment.apply();
  expect(error).toMatchObject({ code: 'TABLE_BATCH_UNFINISHED', mayBeApplied: false });
  expect(error.message).toContain('was never applied');
  rmSync(payment.ticketFiles()[0]!);
  expect([(await payment.apply()).exitCode, await payment.paid()]).toEqual([0, 1]);
});

test('a ticket of release 0.4 is compared by the version at which its batch began', async () => {
  const payment = newPayment();
  const expected = await version();
  await payment.interrupt({ expected });
  payment.editTicket(({ terms: _, batch: __, ...ticket }) => ticket);
  const { error } = await payment.apply(`--expect ${expected + 1}`);
  expect(error).toMatchObject({ code: 'TABLE_BATCH_UNFINISHED', mayBeApplied: true });
  expect((await payment.apply(`--expect ${expected}`)).data).toMatchObject({ resumed: true });
  expect(await payment.paid()).toBe(1);
});

test('the ticket of an id stops an equal batch without one, but not another id', async () => {
  const payment = newPayment();
  await payment.interrupt({ id: 'first' });
  expect((await payment.apply()).error).toMatchObject({ code: 'TABLE_BATCH_UNFINISHED' });
  expect((await payment.apply('--id second')).data).toMatchObject({ repeated: false });
  const other = await payment.run('table apply bank - --id first', {
    stdin: async function* () {
      yield Buffer.from(JSON.stringify({ ...payment.line, key: 'other' }));
    },
  });
  expect(other.error).toMatchObject({ code: 'TABLE_ID_REUSED', mayBeApplied: false });
  expect(payment.ticketFiles()).toHaveLength(1);
  expect((await payment.apply('--id first')).data).toMatchObject({ repeated: true });
  expect([await payment.paid(), payment.ticketFiles()]).toEqual([2, []]);
});

test.each([true, false])(
  'an hour after the first call of an id (delivered: %s), a proof decides whether to send',
  async (isDelivered) => {
    const payment = newPayment();
    const id = `late-${isDelivered}`;
    await payment.interrupt({ id }, isDelivered);
    payment.editTicket((ticket) => ({ ...ticket, firstSentMs: ticket.firstSentMs! - 3_600_000 }));
    const submit = vi.spyOn(network.nodes[0]!, 'submitTransaction');
    onTestFinished(() => submit.mockRestore());
    expect((await payment.apply(`--id ${id}`)).data).toMatchObject({ repeated: isDelivered });
    expect([await payment.paid(), submit.mock.calls.length > 0]).toEqual([1, !isDelivered]);
  },
);

test('an id whose window has passed while it waited for the network is still sent', async () => {
  const { line, paid } = newPayment();
  // The call begins an hour ago, and its first request takes until now.
  let behindMs = 0;
  const status: Client['status'] = (asking) => {
    behindMs = 0;
    return node.status(asking);
  };
  const slow = await replacing({ status });
  const messages = (function* () {
    yield line;
    behindMs = 3_600_000;
  })();
  const applied = withCallerClock(
    (realMs) => realMs - behindMs,
    () => slow.apply('bank', { id: 'waited', messages }),
  );
  expect(await applied).toMatchObject({ repeated: false });
  expect(await paid()).toBe(1);
});

test('each error of a command that writes says whether the write may have been applied', async () => {
  const payment = newPayment();
  const fateOf = async (text: string, world?: World) => {
    const { error, err } = await payment.run(text, world);
    const sentence = error.mayBeApplied ? 'may have been applied' : 'was not applied';
    expect(err.includes(sentence), text).toBe(error.mayBeApplied !== undefined);
    return error.mayBeApplied;
  };
  const down = '--api http://127.0.0.1:1';
  const unsent = [
    'table apply bank pay.jsonl --bogus',
    'table apply bank missing.jsonl',
    'table apply unknown pay.jsonl',
    `table apply bank pay.jsonl ${down}`,
    'table delete unknown',
    `account send --to dev1 --tokens 1 ${down}`,
    `machine send counter add ${down}`,
  ];
  for (const text of unsent) expect(await fateOf(text), text).toBe(false);
  expect(await fateOf('table get unknown key')).toBeUndefined();
  expect(await fateOf(`table apply bank pay.jsonl --id any ${down}`)).toBe(true);

  // Each of these fails only after its transaction has reached the node.
  const { submitTransaction } = network.nodes[0]!;
  const submit = vi.spyOn(network.nodes[0]!, 'submitTransaction');
  onTestFinished(() => submit.mockRestore());
  let interrupt = (_: 'SIGINT') => {};
  submit.mockImplementationOnce((signed) => {
    interrupt('SIGINT');
    return submitTransaction(signed);
  });
  const world: World = {
    interrupt: (give) => {
      interrupt = give;
    },
  };
  expect(await fateOf('account send --to dev1 --tokens 1', world)).toBe(true);
  const receipt = join(temporaryFolder('receipt'), 'pay.receipt');
  onTestFinished(() => removeTemporaryFolder(join(receipt, '..')));
  submit.mockImplementationOnce((signed) => {
    mkdirSync(receipt);
    return submitTransaction(signed);
  });
  expect(await fateOf(`table apply bank pay.jsonl --receipt ${receipt}`)).toBe(true);
  expect(await fateOf(`table apply bank pay.jsonl ${down}`)).toBe(true);
  expect((await payment.apply()).data).toMatchObject({ resumed: true });
});

test('the ticket stays if the outcome cannot be printed', async () => {
  const payment = newPayment();
  const { err } = await payment.run('table apply bank pay.jsonl', { isOutputFull: true });
  expect(err).toContain('Run the same command again with the same data directory');
  const truncated = async function* () {
    yield Buffer.from('{"key":"rich","message":{"to":');
  };
  const { error } = await payment.run('table apply bank -', { stdin: truncated });
  expect(error).toMatchObject({ mayBeApplied: true });
  expect((await payment.apply()).data).toMatchObject({ resumed: true });
  expect([await payment.paid(), payment.ticketFiles()]).toEqual([1, []]);
});

test('an abort never passes for a proof, whatever its reason', async () => {
  const { line } = newPayment();
  const stop = new AbortController();
  const reason = Object.assign(new TableError('TABLE_VERSION', 'of another write'), {
    mayBeApplied: false,
  });
  const submitTransaction = async () => {
    stop.abort(reason);
    throw reason;
  };
  const aborting = await replacing({ submitTransaction });
  const bulk = aborting.apply('bank', { messages: [line], isEdit: true, signal: stop.signal });
  await expect(bulk).rejects.toMatchObject({ mayBeApplied: true });
  const retry = { messages: [line], tickets: new Map(), signal: AbortSignal.abort(new Error()) };
  await expect(tables.apply('bank', retry)).rejects.toMatchObject({ mayBeApplied: true });
});

test('a late retry of an id allows for a call before the one that left its ticket', async () => {
  const { line } = newPayment();
  const submitTransaction = vi.fn(node.submitTransaction);
  const watched = await replacing({ submitTransaction });
  const request = { id: 'repeat', messages: [line], tickets: new Map() };
  await tables.apply('bank', request);
  // Under the five-minute rule alone, it would sign again, and the first call may be eleven minutes ago.
  for (const ticket of request.tickets.values()) ticket.firstSentMs -= 6 * 60_000;
  expect(await watched.apply('bank', request)).toMatchObject({ repeated: true });
  expect(submitTransaction).not.toHaveBeenCalled();
});

test('a write ends at its deadline, and names the validators that a quorum lacks', async () => {
  const { line } = newPayment();
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const hanging: Client['submitTransaction'] = (_, { signal } = {}) =>
    new Promise((_, reject) => signal!.addEventListener('abort', () => reject(signal!.reason)));
  const status = vi.fn(async () => ({ ...(await node.status()), heard: [0, 2] }));
  const halted = await openTables({
    node: { ...node, status, submitTransaction: hanging },
    signal: stop.signal,
  });
  const writer = halted.writer('bank', { timeoutMs: 50 });
  const writes = [halted.apply('bank', { messages: [line], timeoutMs: 50 }), writer.send(line)];
  for (const error of await Promise.all(writes.map((write) => write.catch((error) => error)))) {
    expect(error).toMatchObject({ code: 'TABLE_WRITE_TIMEOUT', mayBeApplied: expect.any(Boolean) });
    expect(error.message).toMatch(/a quorum: .* missing seats 1, 3/);
  }
  await writer.close();
  const aborted = tables.apply('bank', {
    messages: [line],
    signal: AbortSignal.abort(new Error()),
  });
  await expect(aborted).rejects.toMatchObject({ mayBeApplied: false });
});

test('every read takes the version as its siblings do', async () => {
  const payment = newPayment();
  await payment.apply();
  const at = await version();
  await payment.apply();
  const { to } = payment.line.message;
  const earlier = { version: at, value: { cents: 1 } };
  expect(await tables.get('bank', to, { at })).toMatchObject({ ...earlier, loss: '1e-9' });
  expect(await tables.getAt('bank', to, { at })).toMatchObject(earlier);
  expect(await tables.rows('bank', { at })).toMatchObject({ version: at });
  expect(await payment.paid()).toBe(2);
});

test('the ledger refuses to seal old settings', async () => {
  const { deceived } = await staleSettings(node);
  await expect(deceived.configure('stock', { seal: true })).rejects.toMatchObject({
    code: 'TABLE_SETTINGS_CHANGED',
  });
  const sealed = await tables.configure('stock', { seal: true });
  expect([sealed.writers, sealed.control?.threshold]).toEqual([[], null]);
});

// These come last, because chain time cannot go back.
describe('across jumps of chain time', () => {
  const unknown = ['TABLE_FATE_UNKNOWN', true];
  let aheadMs = 0;

  const final = () => network.nodes[0]!.state().final;
  const entryOf = (id: string) =>
    orderStore(new StateCursor(final().map), tables.address('bank'))
      .order({ writer: devAccount(0).publicKey, tag: attemptTag(id, 0) })
      .get();

  /** Pays one cent to the row with the name of the id. */
  const writeOf = (id: string) => ({ id, firstSentMs: Date.now(), messages: [pay(id)] });
  const endOf = (caller: TableAccount, write: ReturnType<typeof writeOf>) =>
    errorOf(caller.apply('bank', write).then(() => 'applied'));

  async function jump(lengthMs: number): Promise<void> {
    aheadMs += lengthMs;
    const targetMs = Date.now();
    await until('chain time has jumped', () => final().header.timeMs >= targetMs);
  }

  /** Starts a write whose first transaction is delayed, or whose answer is, until `resume` is called. */
  async function interrupt(write: ReturnType<typeof writeOf>, delayed: 'transaction' | 'answer') {
    const cut = Promise.withResolvers<void>();
    const gate = Promise.withResolvers<void>();
    const submitTransaction: Client['submitTransaction'] = async (signed, how) => {
      const answer = delayed === 'answer' ? await node.submitTransaction(signed, how) : null;
      cut.resolve();
      await gate.promise;
      return answer ?? node.submitTransaction(signed, how);
    };
    const end = endOf(await replacing({ submitTransaction }), write);
    await cut.promise;
    return {
      resume: () => {
        gate.resolve();
        return end;
      },
    };
  }

  beforeAll(() => {
    const { now } = Date;
    vi.spyOn(Date, 'now').mockImplementation(() => now() + aheadMs);
  });

  test('a write that ended before a jump, or was still in transit, is applied at most once', async () => {
    const ended = writeOf('ended');
    const late = writeOf('late');
    const calls = [await interrupt(ended, 'answer'), await interrupt(late, 'transaction')];
    await until('the order has ended', () => entryOf('ended')?.kind === 'ended');
    await jump(hourMs);
    expect(await Promise.all(calls.map(({ resume }) => resume()))).toEqual(['applied', unknown]);
    expect([await endOf(tables, ended), await endOf(tables, late)]).toEqual(['applied', unknown]);
    expect([await cents('ended'), await cents('late')]).toEqual([1, 0]);
  });

  test('a write whose outcome a jump removes is not repeated, and one that waits is finished', async () => {
    const removed = writeOf('removed');
    const queued = writeOf('waiting');
    const first = await interrupt(removed, 'answer');
    await until('the order has ended', () => entryOf('removed')?.kind === 'ended');
    const { release } = holdJobs();
    const second = await interrupt(queued, 'answer');
    await until('the order waits', () => entryOf('waiting') !== null);
    await jump(outcomeLifeMs + hourMs);
    await until('the outcome is removed', () => entryOf('removed') === null);
    expect(entryOf('waiting')?.kind).toBe('waiting');
    release();
    expect([await first.resume(), await second.resume()]).toEqual([unknown, 'applied']);
    expect([await endOf(tables, removed), await endOf(tables, queued)]).toEqual([
      unknown,
      'applied',
    ]);
    expect([await cents('removed'), await cents('waiting')]).toEqual([1, 1]);
    // Twin: only the time of the first call keeps the id from running again.
    expect([await endOf(tables, writeOf('removed')), await cents('removed')]).toEqual([
      'applied',
      2,
    ]);
  });
});
