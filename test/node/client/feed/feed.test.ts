// Goal: a follower detects validators that collude to sign a wrong outcome, for every kind of transition.
// Method: follow the records of a bare ledger through a source that verifies nothing, as if a quorum had
// signed them. The false root is that of the previous version, so all of its pages can be fetched.
import { describe, expect, test } from 'vitest';
import { followFeed } from '../../../../node/client/feed/feed.ts';
import type { FeedSource } from '../../../../node/client/feed/source.ts';
import type { TableSession } from '../../../../node/client/tables/session.ts';
import { isGroup } from '../../../../protocol/ledger/tables/order-store.ts';
import type { TransitionRecord } from '../../../../protocol/ledger/tables/store.ts';
import { all } from '../../../support/nodes/client-answers.ts';
import { TableWorld } from '../../../support/tables/world.ts';

const world = new TableWorld(4, 1, { version: 5 });
const table = world.create();
const payment = [['a', { cents: 1, to: 'b' }]];
world.apply(table, [['a', { cents: 70, seen: 0 }]], { isEdit: true });
world.step([1, world.order(table, payment)], [2, world.order(table, payment)]);
world.settle(table);
world.step([1, world.order(table, payment)]);
world.settle(table);
world.apply(table, payment);
world.apply(table, [], { each: '{"kind":"touch"}' });
const records = world.records(table);

const executor = {
  files: { write: async () => 'bank', remove: async () => {} },
  render: async (_path: string, _parameters: Uint8Array, input: Uint8Array) =>
    world.host.program(input),
};
const { signal } = new AbortController();
const session = { signal, executor: async () => executor } as unknown as TableSession;

/** Follows a table whose latest transition has this record. */
function follow(record: TransitionRecord) {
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
  };
  const after = { version, root, next: number };
  return all(followFeed(session, table, source, { after, once: true }));
}

test('only the orders of one block form a group', () => {
  expect(records.map(isGroup)).toEqual([false, true, false, false, false]);
});

describe.each([
  ['an edit', 0],
  ['a group of orders', 1],
  ['a single order', 2],
  ['a bulk batch', 3],
  ['a message to each row', 4],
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
    await expect(follow({ ...record, refused: 1 })).rejects.toMatchObject({
      code: 'AUDIT_REEXECUTION',
    });
  });
});
