// Goal: whatever accounts, programs and captured machines do, tokens and linear capabilities are
// conserved and no right grows. With K bad seats, batches apply atomically, in order and once. A
// restart changes nothing.
// Method: run seeded worlds of real blocks and check their raw state. Each law catches a planted bug.

import { expect, test } from 'vitest';
import { rounds } from '../../../support/effort.ts';
import {
  loadMachineTwin,
  plantedBugs,
  plantedSharedBugs,
  programs,
  thieves,
  worldRules,
  writers,
} from '../../../support/machines/laws.ts';

const seeds = Array.from({ length: Number(process.env.WORLDS ?? rounds(4, 2)) }, (_, seed) => seed);

const worlds = worldRules.flatMap((rules) => seeds.map((seed) => [seed, rules] as const));

test.each(worlds)('thieves gain nothing: seed %i, rules %s', (seed, rules) => {
  expect(thieves(seed, undefined, rules)).toBeGreaterThan(30);
});

test.each(worlds)('writers are served in order: seed %i, rules %s', (seed, rules) =>
  writers(seed, undefined, rules),
);

test.each(worlds)('the laws hold with random programs: seed %i, rules %s', (seed, rules) => {
  expect(programs(seed, undefined, rules).applied).toBeGreaterThan(0);
});

test.each(plantedSharedBugs)(
  'a bug in shared lanes is caught: %s',
  async (law, play, file, text, by) => {
    const twin = await loadMachineTwin({ file, text, by });
    expect(() => {
      for (let seed = 0; seed < 10; seed++) play(seed, twin, 4);
    }).toThrow(law);
  },
);

test.each(plantedBugs)('a planted bug is caught: %s', async (law, play, file, text, by) => {
  const twin = await loadMachineTwin({ file, text, by });
  expect(() => {
    for (let seed = 0; seed < 10; seed++) play(seed, twin);
  }).toThrow(law);
});
