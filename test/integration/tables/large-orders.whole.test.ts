// Goal: the client uses large orders by itself, and one bad message costs its neighbors little.
// Method: the library over HTTP against four nodes in this process. Orders are counted as they are
// submitted, and tokens in the writer's account.
import { randomBytes } from 'node:crypto';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildProgram } from '../../../node/authoring/build.ts';
import { openProject } from '../../../node/authoring/project.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { type Client, createClient } from '../../../node/client/http/http.ts';
import { openWriter, writerDeps } from '../../../node/client/tables/batches/step-writer.ts';
import type { TableSession } from '../../../node/client/tables/session.ts';
import {
  openSession,
  type TableAccount,
  tableAccountOf,
} from '../../../node/client/tables/tables.ts';
import type { TableWriter } from '../../../node/client/tables/write-types.ts';
import type { TableMessage } from '../../../node/verifier/tables/batch.ts';
import { hex } from '../../../protocol/bytes.ts';
import type { TableChange } from '../../../protocol/table/encoding/change.ts';
import { budgets } from '../../support/budgets.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

let network: TestNetwork;
let node: Client;
let session: TableSession;
let tables: TableAccount;
let changes: TableChange[] = [];

const accountCount = 200;
const startCents = 1_000_000;

/** The bank example, which also throws on request. */
async function throwingBank(): Promise<Uint8Array> {
  const folder = temporaryFolder('throwing-bank');
  try {
    cpSync(join(packageRoot, 'programs/tables/bank'), folder, { recursive: true });
    const file = join(folder, 'source/program.ts');
    const more = "case 'throw': throw new Error('as requested');\ncase 'interest':";
    writeFileSync(file, readFileSync(file, 'utf8').replace("case 'interest':", more));
    return await buildProgram((await openProject(folder)).recipe);
  } finally {
    removeTemporaryFolder(folder);
  }
}

beforeAll(async () => {
  network = await startTestNetwork({ inMemory: true });
  node = createClient({ url: network.url });
  const submitTransaction: Client['submitTransaction'] = (signed, how) => {
    for (const action of signed.transaction.actions)
      if (action.kind === 'table') changes.push(action.change);
    return node.submitTransaction(signed, how);
  };
  session = await openSession({ node: { ...node, submitTransaction } });
  tables = tableAccountOf(session);
  const rows = Array.from({ length: accountCount }, (_, at) => ({
    key: `a${at}`,
    value: { cents: startCents },
  }));
  const program = await throwingBank();
  await tables.create('bank', {
    tableFormat: 1,
    program,
    rows: [...rows, { key: 'broken', value: { cents: 'none' } }],
  });
  await tables.create('bank2', { program, rows });
});
afterAll(async () => {
  await network?.stop();
});

/** Payments of one cent from many accounts to a new one. */
function payments(count: number, table = 'bank') {
  const to = randomBytes(8).toString('hex');
  const messages = Array.from(
    { length: count },
    (_, at): TableMessage => ({ key: `a${at % accountCount}`, message: { to, cents: 1 } }),
  );
  const paid = async () => (await tables.get<{ cents: number }>(table, to)).value?.cents ?? 0;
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

/** Its clock stands still, so the load on this computer does not change the size of its orders. */
const steadyWriter = (): TableWriter =>
  openWriter({ ...writerDeps(session, tables.address('bank'), {}), now: () => 0 });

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
  const writer = steadyWriter();
  const { messages, paid } = payments(6_001);
  const many = await counted(() => sendAll(writer, messages.slice(1)));
  expect(many.result).toEqual(new Array(6_000).fill(null));
  expect(many.kinds.length).toBeLessThan(budgets.writerOrders);
  expect((await counted(() => writer.send(messages[0]!))).kinds).toEqual(['small']);
  expect(await paid()).toBe(6_001);
});

test.each([
  [1, ['small']],
  [30, ['large']],
  [900, ['large']],
  [1_500, ['bulk']],
])('in format 2, a batch of %i payments goes as %j', async (count, kinds) => {
  const { messages, paid } = payments(count, 'bank2');
  expect((await counted(() => tables.apply('bank2', { messages }))).kinds).toEqual(kinds);
  expect(await paid()).toBe(count);
});

test.each([
  [12, ['small']],
  [30, ['small', 'bulk']],
  [100, ['bulk']],
])(
  'in format 1, a batch of %i payments goes as %j, and has its own record',
  async (count, kinds) => {
    const { messages, paid } = payments(count);
    const { kinds: sent, result } = await counted(() => tables.apply('bank', { messages }));
    expect([sent, await paid()]).toEqual([kinds, count]);
    const { transition } = await tables.receipt('bank', result.number);
    expect(transition).toMatchObject({ writer: hex(tables.account), tag: result.tag });
  },
);

test('in format 2, a batch that exceeds a small order goes as a large one', async () => {
  const messages = [{ key: 'a0', message: { kind: 'work', turns: 400_000 } }];
  expect((await counted(() => tables.apply('bank2', { messages }))).kinds).toEqual([
    'small',
    'large',
  ]);
});

test('a large order with an id is paid once, and is no longer than earlier releases allow', async () => {
  const { messages, paid } = payments(32);
  const apply = () => tables.apply('bank', { messages, id: 'payroll' });
  const first = await counted(apply);
  expect([first.kinds, first.result.repeated]).toEqual([['large'], false]);
  expect(await apply()).toMatchObject({ repeated: true, version: first.result.version });
  expect(await paid()).toBe(32);
  await expect(
    tables.apply('bank', { messages: payments(33).messages, id: 'long' }),
  ).rejects.toMatchObject({
    code: 'TABLE_NOT_SMALL',
    mayBeApplied: false,
  });
});

test('more fuel does not change the outcome of an id that was too small', async () => {
  const messages = [{ key: 'a0', message: { kind: 'work', turns: 400_000 } }];
  const fuel = 2n ** 30n;
  for (const more of [{}, { fuel }])
    await expect(tables.apply('bank', { messages, id: 'heavy', ...more })).rejects.toMatchObject({
      code: 'TABLE_NOT_SMALL',
    });
  expect((await tables.apply('bank', { messages, id: 'heavy again', fuel })).repeated).toBe(false);
});

const throwing = { kind: 'throw' };
test.each([
  ['throws', throwing, 1_000, 'TABLE_STEP_THREW', 3, 2],
  ['is refused in a later round', { to: 'broken', cents: 1 }, 1_000, 'TABLE_SENT_REFUSED', 3, 2.2],
  ['never ends', { kind: 'work', turns: 1e15 }, 1_000, 'STEP_OUT_OF_FUEL', 30, 16],
  ['in a hundred throws', throwing, 3_000, 'TABLE_STEP_THREW', 120, 4],
])(
  'one message that %s costs the others little',
  async (_, bad, count, code, orderCount, factor) => {
    const writer = steadyWriter();
    await sendAll(writer, payments(1_200).messages);
    const healthy = await counted(() => sendAll(writer, payments(count).messages));
    const { messages, paid } = payments(count);
    const isBad = (at: number): boolean => (count === 1_000 ? at === 617 : at % 100 === 17);
    const mixed = messages.map((one, at) => (isBad(at) ? { ...one, message: bad } : one));
    const { result, kinds, tokens } = await counted(() => sendAll(writer, mixed));
    const proved = expect.objectContaining({
      code,
      mayBeApplied: false,
      detail: expect.objectContaining({ receipt: expect.any(Uint8Array) }),
    });
    expect(result).toEqual(mixed.map((_, at) => (isBad(at) ? proved : null)));
    expect(await paid()).toBe(result.filter((one) => one === null).length);
    expect(kinds.length).toBeLessThanOrEqual(orderCount);
    expect(tokens).toBeLessThan(factor * healthy.tokens);
  },
);

test('the default budgets pay for new rows of format 2', async () => {
  await tables.create('trie', { program: await throwingBank() });
  const opening = (prefix: string): TableMessage[] =>
    Array.from({ length: 1_500 }, (_, at) => ({
      key: `${prefix}${at}`,
      message: { kind: 'work', turns: 1 },
    }));
  const written = await sendAll(tables.writer('trie'), opening('order '));
  expect(written).toEqual(new Array(1_500).fill(null));
  const { kinds, result } = await counted(() =>
    tables.apply('trie', { messages: opening('bulk ') }),
  );
  expect([kinds, result.rows]).toEqual([['bulk'], 3_000]);
});
