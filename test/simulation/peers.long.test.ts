// Goal: the laws of peers.whole.test.ts hold for many more seeds.
// Method: 20,000 further seeds. A failure names its seed.
import { expect, test } from 'vitest';
import { ownShare } from '../support/share.ts';
import { violationsOf } from './peer-laws.ts';

test.each(ownShare(Array.from({ length: 40 }, (_, at) => 36 + 500 * at)))(
  '500 worlds from seed %i break no law',
  (from) => {
    for (let seed = from; seed < from + 500; seed++)
      expect(violationsOf(seed), `seed ${seed}`).toEqual([]);
  },
);
