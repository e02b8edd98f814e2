// Goal: a follower detects validators that collude to sign a wrong outcome, for every kind of transition.
// Method: follow the records of a bare ledger through a source that verifies nothing, as if a quorum had
// signed them. The false root is that of the previous version, so all of its pages can be fetched.
import { describe, expect, test } from 'vitest';
import type { TransactRun } from '../../../../node/base/interfaces.ts';
import { followFeed } from '../../../../node/client/feed/feed.ts';
import type { FeedSource } from '../../../../node/client/feed/source.ts';
import { messagesOf } from '../../../../node/client/feed/watch.ts';
import type { TableSession } from '../../../../node/client/tables/session.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { isGroup } from '../../../../protocol/ledger/tables/order-store.ts';
import type { TransitionRecord } from '../../../../protocol/ledger/tables/store.ts';
import type { TableChange } from '../../../../protocol/table/encoding/change.ts';
import { groupLogCodec } from '../../../../protocol/table/encoding/orders.ts';
import { runSequence } from '../../../../protocol/table/transact/sequence.ts';
import { all } from '../../../support/nodes/client-answers.ts';
import { TableWorld } from '../../../support/tables/world.ts';

const payment = [['a', { cents: 1, to: 'b' }]];

/** The same five transitions before and after a conversion, a large order, and an order of transactions. */
const world = new TableWorld(4, 1, { version: 6 });
const table = world.create();
const send = (...changes: (readonly [number, TableChange])[]): void => {
  world.step(...changes);
  world.settle(table);
};
for (const format of [1, 2]) {
  world.apply(table, [['a', { cents: 70, seen: 0 }]], { isEdit: true });
  send([1, world.order(table, payment)], [2, world.order(table, payment)]);
  send([1, world.order(table, payment)]);
  world.apply(table, payment);
  world.apply(table, [], { each: '{"kind":"touch"}' });
  if (format === 1) send([0, world.conversion(table)]);
}
send([1, world.order(table, new Array(40).fill(payment[0]), { fuelMax: 2n ** 30n })]);
const swaps = [
  ['a', { cents: 1 }],
  ['a', 'refuse'],
];
send([1, world.order(table, swaps, { fuelMax: 2n ** 30n, entry: 'transact' })]);
const records = world.records(table);

const executor = {
  files: { write: async () => 'bank', remove: async () => {} },
  render: async (_path: string, _parameters: Uint8Array, input: Uint8Array) =>
    world.host.program(input),
  transact: async ({ task, rows }: TransactRun) => {
    const sequence = runSequence(task, rows, () => world.host.transaction);
    for (let next = sequence.next(); ; next = sequence.next()) {
      if (next.done) return { kind: 'transacted', result: next.value };
      await rows.load(next.value);
    }
  },
};
const { signal } = new AbortController();
const session = { signal, executor: async () => executor } as unknown as TableSession;

/** Follows a table whose latest transition has this record. */
function feedOf(record: TransitionRecord, changes: Partial<FeedSource>, once: boolean) {
  const { number, version, root } = record;
  const proof = new Uint8Array(0);
  const head = { ...world.head(table), version: version + 1, transitions: number + 1 };
  const source: FeedSource = {
    head: async () => ({ head, timeMs: 0, proof }),
    record: async () => ({ record, proof }),
    input: async ({ batch }) => (batch === null ? new Uint8Array(0) : world.host.get(batch.cid)),
    program: async () => new Uint8Array(1),
    list: async (_, cid) => world.host.get(cid),
    page: async (_, __, { cid }) => world.host.get(cid),
    witness: async (_, cid, queries) => world.host.view(cid, queries),
    ...changes,
  };
  const after = { version, root, next: number };
  return followFeed(session, table, source, { after, once });
}

const follow = (record: TransitionRecord, changes: Partial<FeedSource> = {}) =>
  all(feedOf(record, changes, true));

test('only the orders of one block, and a large order, form a group', () => {
  expect(records.filter(isGroup).map(({ number }) => number)).toEqual([1, 7, 11, 12]);
});

test('a conversion changes no row, and stops the feed if its root has other rows', async () => {
  const record = records[5]!;
  const noTrie = { witness: async () => null };
  expect(await follow(record, noTrie)).toMatchObject([{ kind: 'conversion', changes: [] }]);
  await expect(follow({ ...record, outcome: records[6]!.outcome })).rejects.toMatchObject({
    code: 'AUDIT_REEXECUTION',
  });
});

test.each([4, 11])('a head with the rows of transition %i needs its record', async (number) => {
  const { version, outcome } = records[number]!;
  const head = { ...world.head(table), ...outcome, version: version + 1, transitions: number };
  const source = { head: async () => ({ head, timeMs: 0, proof: new Uint8Array(0) }) };
  await expect(follow(records[number]!, source)).rejects.toMatchObject({
    code: 'TABLE_ANSWER_WRONG',
  });
});

test('a witness that shows nothing new stops the feed', async () => {
  const witness: FeedSource['witness'] = async (_, root) => world.host.view(root, []);
  await expect(follow(records[7]!, { witness })).rejects.toMatchObject({
    code: 'TABLE_ANSWER_WRONG',
  });
});

test('transactions show their outcomes, and stop the feed if their log has other ones', async () => {
  const record = records[12]!;
  const [order] = (await follow(record))[0]!.orders;
  expect([...messagesOf(order!)]).toMatchObject([
    { cause: null, refusal: null, reply: expect.stringContaining('"message":{"cents":1}') },
    { cause: 'refused', refusal: 'no', reply: null },
  ]);
  const { outcomes: _, ...log } = groupLogCodec.decode(world.host.get(record.batch!.cid));
  const outcomes = [utf8('["done","forged"]\n["refused","no"]\n')];
  for (const bytes of [log, { ...log, outcomes }].map((one) => groupLogCodec.encode(one))) {
    const batch = { cid: world.host.put(bytes), bytes: bytes.length };
    await expect(follow({ ...record, batch })).rejects.toMatchObject({ code: 'AUDIT_REEXECUTION' });
  }
});

test.concurrent.each([
  ['waits while the network is halted', 0, false, 'orders'],
  ['stops if the network makes blocks', 1_000, false, 'TABLE_FEED_GAP'],
  ['stops if it is to run only once', 0, true, 'TABLE_FEED_GAP'],
])('a feed whose node lacks a log for five tries %s', async (_, stepMs, once, expected) => {
  const record = records[7]!;
  const head = { ...world.head(table), version: record.version + 1, transitions: 8 };
  let tries = 0;
  const source: Partial<FeedSource> = {
    head: async () => ({ head, timeMs: stepMs * tries++, proof: new Uint8Array(0) }),
    input: async ({ batch }) => (tries <= 5 ? null : world.host.get(batch!.cid)),
  };
  const feed = feedOf(record, source, once);
  const outcome = await feed.next().then(
    ({ value }) => value.kind,
    ({ code }) => code,
  );
  await feed.return(undefined);
  expect(outcome).toBe(expected);
});

const kinds = ['an edit', 'a group', 'a single order', 'a bulk batch', 'a message to each row'];

describe.each([
  ...kinds.map((kind, at) => [`${kind} in format 1`, at] as const),
  ...kinds.map((kind, at) => [`${kind} in format 2`, 6 + at] as const),
  ['a large order', 11] as const,
  ['an order of transactions', 12] as const,
])('%s', (_, number) => {
  const record = records[number]!;

  test('is followed if its outcome is true', async () => {
    const [only, ...others] = await follow(record);
    expect([only!.version, others]).toEqual([number + 1, []]);
    expect([...only!.changes].map(({ key }) => key)).toContain('a');
  });

  test('stops the feed if its root is false', async () => {
    const outcome = { ...record.outcome, root: record.root };
    await expect(follow({ ...record, outcome })).rejects.toMatchObject({
      code: 'AUDIT_REEXECUTION',
    });
  });

  test('stops the feed if its number of refusals is false', async () => {
    await expect(follow({ ...record, refused: record.refused + 1 })).rejects.toMatchObject({
      code: 'AUDIT_REEXECUTION',
    });
  });
});
