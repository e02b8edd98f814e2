// Goal: a follower detects validators that collude to sign a wrong outcome, for every kind of transition.
// Method: follow the records of a bare ledger through a source that verifies nothing, as if a quorum had
// signed them. The false root is that of the previous version, so all of its pages can be fetched.
import { describe, expect, test } from 'vitest';
import type { FeedSource } from '../../../../node/client/feed/source.ts';
import { messagesOf } from '../../../../node/client/feed/watch.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { isGroup } from '../../../../protocol/ledger/tables/order-store.ts';
import type { TransitionRecord } from '../../../../protocol/ledger/tables/store.ts';
import { groupLogCodec } from '../../../../protocol/table/encoding/orders.ts';
import { all } from '../../../support/nodes/client-answers.ts';
import { feedOf, records, table, world } from '../../../support/tables/feed-scene.ts';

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
