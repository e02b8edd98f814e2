// Goal: no retry of a write pays twice, whatever has changed since its first attempt. Every error says
// whether the write may have been applied, and a write ends at its deadline.
// Method: commands and the library over HTTP against four nodes in this process. An attempt is
// interrupted by failing its request, before or after the node has taken the transaction.

import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { commandsFor } from '../../../node/cli/commands.ts';
import { ticketFolder } from '../../../node/cli/table/tickets.ts';
import { type Client, createClient } from '../../../node/client/http/http.ts';
import { openTables, type TableAccount } from '../../../node/client/tables/tables.ts';
import type { TransitionOptions } from '../../../node/client/tables/write/apply.ts';
import { TableError } from '../../../node/verifier/tables/error.ts';
import { withCallerClock } from '../../support/caller-clock.ts';
import { runWords, type World } from '../../support/cli/command-line.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { until } from '../../support/until.ts';

let network: TestNetwork;
let node: Client;
let tables: TableAccount;

beforeAll(async () => {
  network = await startTestNetwork({ inMemory: true });
  node = createClient({ url: network.url });
  tables = await openTables({ node });
  const rows = [{ key: 'rich', value: { cents: 1_000_000 } }];
  await tables.create('bank', { program: await buildExample('bank'), rows });
});
afterAll(async () => {
  await network?.stop();
});

/** A payment of one cent to a payee of its own, from a computer of its own. */
function newPayment() {
  const directory = temporaryFolder('retries');
  onTestFinished(() => removeTemporaryFolder(directory));
  const payee = randomBytes(8).toString('hex');
  const line = { key: 'rich', message: { to: payee, cents: 1 } };
  writeFileSync(join(directory, 'pay.jsonl'), JSON.stringify(line));
  const folder = join(directory, 'table-batches');
  const paid = async () => (await tables.get<{ cents: number }>('bank', payee)).value?.cents ?? 0;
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
      const broken = await openTables({ node: { ...node, submitTransaction } });
      const before = await paid();
      await expect(broken.apply('bank', { ...options, messages: [line], tickets })).rejects.toBe(
        lost,
      );
      await tickets.unlock();
      if (isDelivered) await until('it is paid', async () => (await paid()) > before);
    },
  };
}
const version = async () => (await tables.status('bank')).version;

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
  const slow = await openTables({ node: { ...node, status } });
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
  const aborting = await openTables({ node: { ...node, submitTransaction } });
  const bulk = aborting.apply('bank', { messages: [line], isEdit: true, signal: stop.signal });
  await expect(bulk).rejects.toMatchObject({ mayBeApplied: true });
  const retry = { messages: [line], tickets: new Map(), signal: AbortSignal.abort(new Error()) };
  await expect(tables.apply('bank', retry)).rejects.toMatchObject({ mayBeApplied: true });
});

test('a late retry of an id allows for a call before the one that left its ticket', async () => {
  const { line } = newPayment();
  const submitTransaction = vi.fn(node.submitTransaction);
  const watched = await openTables({ node: { ...node, submitTransaction } });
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
