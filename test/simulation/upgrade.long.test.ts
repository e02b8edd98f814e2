// Goal: a network with faulty seats switches to rules 7 in the middle of its work, and its lanes of parts survive
// forks, restarts, snapshots and changes of seats. No claim is wrong, and no payment is lost or repeated.
// Method: seeded worlds of real replicas, which count each of these situations. Planted bugs must be caught.

import { beforeAll, expect, test } from 'vitest';
import { rounds } from '../support/effort.ts';
import { loadRuleset, type Ruleset } from './certified.ts';
import { runUpgrade, runUpgradeSeeds, type UpgradeCase } from './upgrade.ts';

/** No other campaign has these seeds. */
const firstSeed = 700_000;

let machine: Ruleset;
beforeAll(async () => {
  machine = await loadRuleset();
});

test('worlds that switch to rules 7 have no violation', async () => {
  // Any twelve consecutive seeds have every conduct.
  const worlds = rounds(2_000, 12);
  const { violations, counts } = await runUpgradeSeeds(firstSeed, worlds, machine);
  expect(violations).toEqual([]);
  expect(counts.worlds).toBe(worlds);
  const minimumsIn12Worlds = {
    switchesInGroup: 6,
    switchesInBulk: 6,
    partsAcrossEpochs: 8,
    partsAcrossSeatChanges: 4,
    restartsInParts: 12,
    snapshotsInParts: 24,
    mergedLanes: 12,
    lanesOfLostForks: 2,
    convictions: 1,
    dissents: 12,
    stalls: 4,
    crashes: 24,
    seatChanges: 12,
    orders: 60,
    batches: 36,
  };
  for (const [name, minimum] of Object.entries(minimumsIn12Worlds))
    expect(counts[name], name).toBeGreaterThanOrEqual((minimum * worlds) / 12);
});

test.each([
  {
    bug: 'a seat merges the records of a lane of parts without checking its certificate',
    file: 'replica/voting/voting.ts',
    text: 'const isValid = certificateFault',
    by: 'const isValid = rules.isOptional || certificateFault',
    pattern: /^claims: /,
  },
  {
    bug: 'a node that starts ignores the lanes that are already open',
    file: 'replica/boot.ts',
    text: 'startVotings(state, final, openLanes(final));',
    by: '',
    pattern: /^results: /,
  },
  {
    bug: 'the ledger checks a certificate against the seats of a later epoch',
    file: 'ledger/jobs/certified.ts',
    text: 'seatsOf(cursor, record.plan, rules);',
    by: 'rules.seats;',
    pattern: /^results: /,
  },
])('the invariants catch it if $bug', async ({ pattern, ...cut }) => {
  const twin = await loadRuleset([cut]);
  const calm = {
    seats: 5,
    faulty: ['lying'],
    weather: 'calm',
    crashes: false,
    partition: false,
  } as const;
  let found: UpgradeCase | null = null;
  for (let seed = firstSeed; found === null && seed < firstSeed + 12; seed++) {
    const { violations } = await runUpgrade({ ...calm, seed }, twin);
    if (pattern.test(violations[0] ?? '')) found = { ...calm, seed };
  }
  expect(found).not.toBeNull();
  expect((await runUpgrade(found!, machine)).violations).toEqual([]);
});
