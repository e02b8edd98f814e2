// Goal: the laws of tables hold for many more seeds than the quick test runs.
// Method: as in laws.apart.test.ts, with other seeds and more batches.
import { expect, test } from 'vitest';
import { liveTable } from '../../../support/tables/laws.ts';

test.each(Array.from({ length: 90 }, (_, at) => 100 + at))(
  'the laws of tables hold: seed %i',
  (seed) => {
    expect(liveTable(seed, 10).broken).toEqual([]);
  },
);
