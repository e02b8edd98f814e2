// Goal: the journal continues a row's history with exactly the messages for its key, each request does
// bounded work, and a node that lies cannot add a message.
// Method: the node's search in a real journal, and the client's check, on a bare ledger. Receipts are taken
// as verified, but inputs are checked. table-transactions.whole.test.ts has transactions and a real node.

import { expect, onTestFinished, test, vi } from 'vitest';
import {
  type RowMessagesView,
  searchedInputBytesMax,
} from '../../node/api-schema/routes/tables.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../node/base/temporary.ts';
import { nodeSource } from '../../node/client/feed/source.ts';
import type { TableEndpoints } from '../../node/client/tables/endpoints.ts';
import type { TableSession } from '../../node/client/tables/session.ts';
import { searchRowMessages } from '../../node/validator/api/row-messages.ts';
import { openTableJournal } from '../../node/validator/tables/journal/journal.ts';
import { rowMessages } from '../../pages/explorer/workers/row-messages.ts';
import { hex, utf8 } from '../../protocol/bytes.ts';
import { groupWriter } from '../../protocol/ledger/tables/order-store.ts';
import { type TransitionRecord, transitionCodec } from '../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../protocol/merkle/blob.ts';
import { stateProofCodec } from '../../protocol/receipt/state/proof.ts';
import { tableProofCodec } from '../../protocol/receipt/table/proof.ts';
import { orderOf } from '../../protocol/table/encoding/change.ts';
import { groupLogCodec } from '../../protocol/table/encoding/orders.ts';
import { linesOf } from '../support/tables/model.ts';
import { TableWorld } from '../support/tables/world.ts';

const key = 'a/1';
const { signal } = new AbortController();
const proof = new Uint8Array(0);
const noLimits = { transitions: Infinity, ms: Infinity, bytes: Infinity };

const world = new TableWorld(4, 1, { version: 6 });
const table = world.create();
world.apply(table, [[key, 1]], { isEdit: true });
world.apply(table, [[key, { kind: 'throw' }]]);
const [edit, failed] = world.records(table) as [TransitionRecord, TransitionRecord];

// The search reads only the record in a receipt.
vi.spyOn(tableProofCodec, 'decode').mockImplementation((state) => ({ state }) as never);
vi.spyOn(stateProofCodec, 'decode').mockImplementation((value) => ({ value }) as never);

/** A completed batch by default. `lacks` is what the journal does not have. */
type Entry = Partial<TransitionRecord> & {
  readonly input?: Uint8Array;
  readonly lacks?: 'record' | 'input';
};
type Behavior = {
  readonly limits?: Partial<typeof noLimits>;
  readonly lie?: Partial<RowMessagesView>;
  readonly input?: Uint8Array;
};

const to = (...messages: readonly unknown[]) => linesOf(messages.map((one) => [key, one]));

async function scene(entries: readonly Entry[]) {
  const directory = temporaryFolder('row-messages');
  const blobs = { claim: () => {}, release: () => {}, size: async () => null };
  const journal = await openTableJournal({ directory, blobs, bytesMax: Infinity });
  onTestFinished(() => journal.close().finally(() => removeTemporaryFolder(directory)));
  const records: TransitionRecord[] = [];
  for (const [number, { input, lacks, ...changes }] of entries.entries()) {
    const batch = input ? { cid: blobCid(input), bytes: input.length } : null;
    const record = { ...edit, number, version: number, isEdit: false, batch, ...changes };
    records.push(record);
    const receipt = transitionCodec.encode(record);
    const kept = lacks === 'input' ? 'missing' : (input ?? null);
    if (lacks !== 'record')
      await journal.add(table, {
        number,
        timeMs: 0,
        receipt,
        input: kept,
        isUpload: true,
        program: null,
      });
  }
  const head = { ...world.head(table), transitions: records.length };
  const inputReads = vi.spyOn(journal, 'input');
  const readAll = async ({ limits, lie, input }: Behavior = {}) => {
    const ask: Partial<TableEndpoints> = {
      rowMessages: async (_, __, before) => ({
        ...(await searchRowMessages(journal, { table, head, key, before }, signal, {
          ...noLimits,
          ...limits,
        })),
        ...lie,
      }),
      batch: async (_, number) =>
        input ??
        (await journal.input(table, number)) ??
        Promise.reject({ code: 'API_TABLE_UNAVAILABLE' }),
    };
    const session = { node: {}, ask, signal } as TableSession;
    const source = {
      input: nodeSource(session, table).input,
      head: async () => ({ head, timeMs: 0, proof }),
      record: async (number: number) =>
        entries[number]!.lacks === 'record' ? null : { record: records[number]!, proof },
    };
    const parts = [await rowMessages(session, source, { table, key }, records.length)];
    while (parts.at(-1)!.end === 'limit' && parts.length < 100)
      parts.push(await rowMessages(session, source, { table, key }, parts.at(-1)!.reached));
    const transitions = parts.flatMap((part) => part.transitions);
    const lines = transitions.map(({ transition, messages, unread }) =>
      [
        `${transition.number}:`,
        ...messages.map(({ message, doubt }) => message + (doubt ? `?${doubt}` : '')),
        ...(unread ? [unread] : []),
      ].join(' '),
    );
    const missing = parts.reduce((sum, part) => sum + part.missing, 0);
    return { ...parts.at(-1)!, transitions, lines, missing, requestCount: parts.length };
  };
  return { readAll, inputReads };
}

const life: readonly Entry[] = [
  { input: to(0, 1), isEdit: true },
  {
    input: linesOf([
      ['a/10', 2],
      ['b', { to: key }],
    ]),
  },
  { input: to(3, 4) },
  { input: to(5), outcome: failed.outcome },
  { each: '6' },
  { input: utf8('[ "a\\/\\u0031" , 7]\n'), refused: 1 },
  { input: linesOf([['b', [key]]]) },
  { input: to(null), isEdit: true },
];
const lines = ['7: null', '5: 7?refusals', '4: 6', '2: 4 3', '0: 1'];

test('edits, messages in any spelling, and messages for each row are listed', async () => {
  const { readAll } = await scene(life);
  expect(await readAll()).toMatchObject({ lines, end: 'creation', missing: 0, requestCount: 1 });
});

test.each([
  [{ transitions: 3 }, 3],
  [{ ms: 0 }, 8],
  [{ bytes: 1 }, 6],
])('a request ends at the limit %o, and the next one continues', async (limits, requestCount) => {
  const { readAll } = await scene(life);
  expect(await readAll({ limits })).toMatchObject({ lines, end: 'creation', requestCount });
});

test('a request lists ten transitions, and twenty messages of each', async () => {
  const input = to(...Array.from({ length: 25 }, (_, at) => at));
  const { readAll } = await scene(Array.from({ length: 11 }, () => ({ input })));
  const { transitions, requestCount } = await readAll();
  expect([transitions.length, requestCount]).toEqual([11, 2]);
  expect(transitions[0]).toMatchObject({
    count: 25,
    messages: { length: 20, 0: { message: '24' } },
  });
});

test('the search reports holes, large inputs and the end of the journal', async () => {
  const { readAll, inputReads } = await scene([
    { input: to(0), lacks: 'record' },
    { input: to(1) },
    { input: to(2), lacks: 'record' },
    { input: to(3), lacks: 'record' },
    { input: to(4), lacks: 'input' },
    { input: to(5), batch: { cid: blobCid(to(5)), bytes: searchedInputBytesMax + 1 } },
  ]);
  expect(await readAll()).toMatchObject({
    lines: ['5: large', '4: lost', '1: 1'],
    missing: 2,
    end: 'expiry',
    oldest: { number: 1 },
  });
  expect(inputReads.mock.calls.map(([, number]) => number)).not.toContain(5);
});

test('a group shows the outcomes that its log has, and no order that is known not to have run', async () => {
  const order = (message: number, isTransaction: boolean) => {
    const large = isTransaction && ({ fuelMax: 1n, entry: 'transact' } as const);
    return orderOf(world.address(1), { ...world.order(table, [[key, message]]), ...large });
  };
  const terms = {
    table,
    root: edit.root,
    version: 0,
    timeMs: 0,
    rate: 0n,
    price: 0n,
    room: 0,
    allows: 'small',
    format: 1,
    patch: null,
  } as const;
  const orders = [order(1, true), order(2, true), order(3, false), order(4, false), order(5, true)];
  const outcomes = [linesOf([['done', 9]]), proof, proof];
  const { readAll } = await scene([
    { writer: groupWriter, input: groupLogCodec.encode({ terms, orders }) },
    { writer: groupWriter, input: groupLogCodec.encode({ terms, orders, outcomes }) },
  ]);
  const found = await readAll();
  expect(found.lines).toEqual(['1: 3?group 1', '0: 4?group 3?group']);
  expect(found.transitions[0]!.messages[1]).toMatchObject({
    reply: '9',
    writer: hex(world.address(1)),
  });
});

test('the messages of a deleted table are not those of its successor', async () => {
  const { createdHeight: endedHeight } = world.head(table);
  const { readAll } = await scene([{ input: to(0), endedHeight }, { input: to(1) }]);
  expect(await readAll()).toMatchObject({ lines: ['1: 1'], end: 'creation', reached: 1 });
  await expect(readAll({ lie: { candidates: [1, 0], reached: 0 } })).rejects.toMatchObject({
    code: 'TABLE_ANSWER_WRONG',
  });
});

test.each<[string, Behavior]>([
  ['alters an input', { input: to(1_000) }],
  ['lists a failed transition', { lie: { candidates: [3] } }],
  ['lists a transition twice', { lie: { candidates: [2, 2] } }],
  ['lists a later transition', { lie: { candidates: [8] } }],
  ['would list a transition again in its next answer', { lie: { reached: 5 } }],
  ['makes no progress', { lie: { candidates: [], reached: 8, end: 'limit' } }],
])('a node is caught if it %s', async (_, behavior) => {
  const { readAll } = await scene(life);
  await expect(readAll(behavior)).rejects.toMatchObject({ code: 'TABLE_ANSWER_WRONG' });
});

test('a node can leave messages out, as the page says, but cannot add those of other rows', async () => {
  const { readAll } = await scene(life);
  expect((await readAll({ lie: { candidates: [6, 2, 1] } })).lines).toEqual(['2: 4 3']);
});
