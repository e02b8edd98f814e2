// Goal: the same as mixed.whole.test.ts, for any range of seeds.
// Method: COUNT worlds (default 2,000), starting at SEED. `mixed-campaign.ts` does the same faster.
import { beforeAll, expect, test } from 'vitest';
import { ownShare } from '../support/share.ts';
import { type Build, runMixedSeeds, smallPoolBuild } from './mixed.ts';

const first = Number(process.env.SEED ?? 40);
const count = Number(process.env.COUNT ?? 2_000);
const chunks = Array.from({ length: Math.ceil(count / 50) }, (_, at) => ({
  from: first + 50 * at,
  seeds: Math.min(50, count - 50 * at),
}));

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
