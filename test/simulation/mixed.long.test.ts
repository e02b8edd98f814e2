// Goal: the same as mixed.whole.test.ts, for many more seeds.
// Method: 2,000 worlds, starting at SEED. `mixed-campaign.ts` runs any other range.
import { beforeAll, expect, test } from 'vitest';
import { ownShare } from '../support/share.ts';
import { type Build, runMixedSeeds, smallPoolBuild } from './mixed.ts';

const first = Number(process.env.SEED ?? 40);
const chunks = Array.from({ length: 40 }, (_, at) => ({ from: first + 50 * at, seeds: 50 }));

let build: Build;
beforeAll(async () => {
  build = await smallPoolBuild();
});

test.each(ownShare(chunks))(
  '$seeds mixed worlds from seed $from have no violation',
  ({ from, seeds }) => {
    const { violations, counts } = runMixedSeeds(from, seeds, build);
    expect(violations).toEqual([]);
    expect(counts).toMatchObject({ worlds: seeds, switches: seeds });
  },
);
