// Goal: a write that is under way while chain time jumps is applied at most once, and is never reported as
// having no effect if it had one, even if the jump is long enough for its outcome to be removed.
// Method: four nodes in this process. The client is cut off at a chosen moment, and all clocks then move ahead.
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { type Client, createClient } from '../../../node/client/http/http.ts';
import { openTables, type TableAccount } from '../../../node/client/tables/tables.ts';
import { attemptTag } from '../../../node/client/tables/write/ids.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { orderStore } from '../../../protocol/ledger/tables/order-store.ts';
import { outcomeLifeMs } from '../../../protocol/ledger/tables/outcome-sweep.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { until } from '../../support/until.ts';

const hourMs = 3_600_000;
const unknown = { code: 'TABLE_FATE_UNKNOWN', mayBeApplied: true };
let network: TestNetwork;
let tables: TableAccount;
let aheadMs = 0;

const final = () => network.nodes[0]!.state().final;
const cents = async (key: string) =>
  (await tables.get<{ cents: number }>('bank', key)).value?.cents ?? 0;
const entryOf = (id: string) =>
  orderStore(new StateCursor(final().map), tables.address('bank'))
    .order({ writer: devAccount(0).publicKey, tag: attemptTag(id, 0) })
    .get();

/** Pays one cent to the row with the name of the id. */
const pay = (id: string) => ({
  id,
  firstSentMs: Date.now(),
  messages: [{ key: 'rich', message: { to: id, cents: 1 } }],
});
const endOf = (caller: TableAccount, write: ReturnType<typeof pay>) =>
  caller.apply('bank', write).then(
    () => 'applied',
    ({ code, mayBeApplied }) => ({ code, mayBeApplied }),
  );

async function jump(lengthMs: number): Promise<void> {
  aheadMs += lengthMs;
  const targetMs = Date.now();
  await until('chain time has jumped', () => final().header.timeMs >= targetMs);
}

/** Starts a write whose first transaction is delayed, or whose answer is, until `resume` is called. */
async function interrupt(write: ReturnType<typeof pay>, delayed: 'transaction' | 'answer') {
  const node = createClient({ url: network.url });
  const cut = Promise.withResolvers<void>();
  const gate = Promise.withResolvers<void>();
  const submitTransaction: Client['submitTransaction'] = async (signed, how) => {
    const answer = delayed === 'answer' ? await node.submitTransaction(signed, how) : null;
    cut.resolve();
    await gate.promise;
    return answer ?? node.submitTransaction(signed, how);
  };
  const end = endOf(await openTables({ node: { ...node, submitTransaction } }), write);
  await cut.promise;
  return {
    resume: () => {
      gate.resolve();
      return end;
    },
  };
}

beforeAll(async () => {
  const { now } = Date;
  vi.spyOn(Date, 'now').mockImplementation(() => now() + aheadMs);
  const parameters = { commitWindowMs: 600_000 };
  network = await startTestNetwork({ inMemory: true, rules: 6, parameters });
  tables = await openTables({ node: createClient({ url: network.url }) });
  const rows = [{ key: 'rich', value: { cents: 1_000 } }];
  await tables.create('bank', { program: await buildExample('bank'), rows });
});
afterAll(async () => {
  await network?.stop();
  vi.restoreAllMocks();
});

test('a write that ended before a jump, or was still in transit, is applied at most once', async () => {
  const ended = pay('ended');
  const late = pay('late');
  const calls = [await interrupt(ended, 'answer'), await interrupt(late, 'transaction')];
  await until('the order has ended', () => entryOf('ended')?.kind === 'ended');
  await jump(hourMs);
  expect(await Promise.all(calls.map(({ resume }) => resume()))).toEqual(['applied', unknown]);
  expect([await endOf(tables, ended), await endOf(tables, late)]).toEqual(['applied', unknown]);
  expect([await cents('ended'), await cents('late')]).toEqual([1, 0]);
});

test('a write whose outcome a jump removes is not repeated, and one that waits is finished', async () => {
  const removed = pay('removed');
  const waiting = pay('waiting');
  const first = await interrupt(removed, 'answer');
  await until('the order has ended', () => entryOf('removed')?.kind === 'ended');
  const gate = Promise.withResolvers<void>();
  const { render } = network.executor;
  vi.spyOn(network.executor, 'render').mockImplementation((...call) =>
    gate.promise.then(() => render(...call)),
  );
  const second = await interrupt(waiting, 'answer');
  await until('the order waits', () => entryOf('waiting') !== null);
  await jump(outcomeLifeMs + hourMs);
  await until('the outcome is removed', () => entryOf('removed') === null);
  expect(entryOf('waiting')?.kind).toBe('waiting');
  gate.resolve();
  expect([await first.resume(), await second.resume()]).toEqual([unknown, 'applied']);
  expect([await endOf(tables, removed), await endOf(tables, waiting)]).toEqual([
    unknown,
    'applied',
  ]);
  expect([await cents('removed'), await cents('waiting')]).toEqual([1, 1]);
  // Twin: only the time of the first call keeps the id from running again.
  expect([await endOf(tables, pay('removed')), await cents('removed')]).toEqual(['applied', 2]);
});
