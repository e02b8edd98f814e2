// Goal: the laws of peers.whole.test.ts hold for many more seeds.
// Method: 20,000 further seeds. A failure names its seed.
import { expect, test } from 'vitest';
import { violationsOf } from './peer-laws.ts';

test.each(Array.from({ length: 20 }, (_, at) => 36 + 1_000 * at))(
  '1,000 worlds from seed %i break no law',
  (from) => {
    for (let seed = from; seed < from + 1_000; seed++)
      expect(violationsOf(seed), `seed ${seed}`).toEqual([]);
  },
);
