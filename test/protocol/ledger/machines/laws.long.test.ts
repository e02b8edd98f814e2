// Goal: as in laws.whole.test.ts, with many more seeds. Random programs alone catch a bug for
// each law.
// Method: run the same worlds with random programs, for WORLDS seeds starting at SEED.
import { expect, test } from 'vitest';
import { rounds } from '../../../support/effort.ts';
import {
  loadMachineTwin,
  plantedBugs,
  programs,
  thieves,
  worldRules,
  writers,
} from '../../../support/machines/laws.ts';

const first = Number(process.env.SEED ?? 1_000);
const seeds = Array.from(
  { length: Number(process.env.WORLDS ?? rounds(100)) },
  (_, at) => first + at,
);

test('the laws hold with random programs, users and faulty seats', () => {
  const worlds = seeds.map((seed) => {
    try {
      return programs(seed, undefined, worldRules[seed % 3]);
    } catch (cause) {
      throw new Error(`seed ${seed}`, { cause });
    }
  });
  for (const name of ['applied', 'uses', 'spentNotes', 'forwarded'] as const) {
    const sum = worlds.reduce((all, one) => all + one[name], 0);
    console.info(name, sum);
    expect(sum, name).toBeGreaterThan(seeds.length);
  }
  expect([...new Set(worlds.flatMap(({ failures }) => failures))]).toEqual(
    expect.arrayContaining([
      ...['STEP_REFUSED', 'STEP_TRAPPED', 'STEP_OUTPUT', 'MESSAGE_BUDGET'],
      ...['CAPABILITY_NOT_HELD', 'CAPABILITY_DROPPED', 'CAPABILITY_REVOKED'],
    ]),
  );
});

test.each(seeds.filter((seed) => seed % 8 === 0))('thieves and writers: seed %i', (seed) => {
  expect(thieves(seed, undefined, worldRules[seed % 3])).toBeGreaterThan(0);
  writers(seed, undefined, worldRules[seed % 3]);
});

test.each([
  // A program cannot write the context of another's capability, but it can try another method.
  ...plantedBugs.filter(([law]) => law !== 'no right comes from nowhere'),
  [
    'no right comes from nowhere',
    programs,
    'ledger/machines/access.ts',
    ' || !allows(to, method)',
    '',
  ] as const,
])('random programs catch a planted bug: %s', async (law, _, file, text, by) => {
  const twin = await loadMachineTwin({ file, text, by });
  expect(() => {
    for (let seed = 0; seed < 12; seed++) programs(seed, twin);
  }).toThrow(law);
});
