// Goal: a feed waits for a missing log only while the network is halted.
// Method: a source that lacks the log for five tries. The feed really pauses between them.
import { expect, test } from 'vitest';
import type { FeedSource } from '../../../../node/client/feed/source.ts';
import { feedOf, records, table, world } from '../../../support/tables/feed-scene.ts';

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
