// Goal: whatever accounts, programs and captured machines do, tokens and linear capabilities are
// conserved and no right grows; with K bad seats, batches count wholly, in order, and once. A restart
// changes nothing.
// Method: seeded worlds of real blocks, judged by their raw state. Each law catches a planted bug.
import { expect, test } from 'vitest';
import {
  loadMachineTwin,
  plantedBugs,
  programs,
  thieves,
  writers,
} from '../support/machine-laws.ts';

const seeds = Array.from({ length: Number(process.env.WORLDS ?? 4) }, (_, seed) => seed);

test.each(seeds)('thieves gain nothing: seed %i', (seed) => {
  expect(thieves(seed)).toBeGreaterThan(30);
});

test.each(seeds)('writers are served in order: seed %i', (seed) => writers(seed));

test.each(seeds)('random programs keep the laws: seed %i', (seed) => {
  expect(programs(seed).applied).toBeGreaterThan(0);
});

test.each(plantedBugs)('a planted bug is caught: %s', async (law, play, file, text, by) => {
  const twin = await loadMachineTwin({ file, text, by });
  expect(() => {
    for (let seed = 0; seed < 10; seed++) play(seed, twin);
  }).toThrow(law);
});
