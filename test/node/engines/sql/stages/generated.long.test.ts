// Goal: more than 20,000 generated queries in stages against SQLite, and 4,000 against a second plan.
// Method: as in generated.test.ts, with other seeds. Select batches as in `-t 'nested batch 3 '`.
import { expect, test } from 'vitest';
import { ownShare } from '../../../../support/share.ts';
import { type QueryKind, tryMany } from './generated.ts';

const batchSize = 500;
const batches = (kind: QueryKind, count: number) =>
  Array.from({ length: count / batchSize }, (_, at) => [kind, at + 1] as const);

test.each(
  ownShare([...batches('flat', 9_000), ...batches('nested', 13_500), ...batches('open', 4_000)]),
)('%s batch %i with random plans and shuffled pieces', async (kind, batch) => {
  const { faults, compared } = await tryMany(kind, 1_000 + (batch - 1) * batchSize, batchSize);
  expect(faults).toEqual([]);
  expect(compared).toBeGreaterThan(0.9 * batchSize);
});
