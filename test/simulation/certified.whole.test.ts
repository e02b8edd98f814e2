// Goal: under rules 7, with up to f faulty seats of which up to K lie, copy or equivocate, no certificate lane
// accepts a wrong claim, and every group, gather and round ends with a result.
// Method: seeded worlds of real replicas. Each claim is computed again, and rows are compared with a sequential
// model. Each invariant has a planted bug, or too many liars, that must violate it.

import { beforeAll, describe, expect, test } from 'vitest';
import { isLong, rounds, seedsUpTo } from '../support/effort.ts';
import {
  type CertifiedCase,
  calmCase,
  certifiedCaseOf,
  loadRuleset,
  type Ruleset,
  runCertified,
} from './certified.ts';
import { bystanders, type Conduct, plotters } from './coalition.ts';
import type { Cut } from './mutant.ts';

let machine: Ruleset;
beforeAll(async () => {
  machine = await loadRuleset();
});

/** Runs worlds that must have no violation, and adds up their counts. */
function countsOf(cases: readonly CertifiedCase[]): Record<string, number> {
  const total: Record<string, number> = {};
  for (const one of cases) {
    const { violations, counts } = runCertified(one, machine);
    expect(violations, JSON.stringify(one)).toEqual([]);
    for (const [name, count] of Object.entries(counts)) total[name] = (total[name] ?? 0) + count;
  }
  return total;
}

const repeated = (conducts: readonly Conduct[], length: number): Conduct[] =>
  Array.from({ length }, (_, at) => conducts[at % conducts.length]!);

test('worlds with every conduct, crashes, partitions and switches of the rules have no violation', () => {
  const cases = seedsUpTo(rounds(2_000, 11)).map(certifiedCaseOf);
  const counts = countsOf(cases);
  expect(counts.warnings).toBe(0);
  for (const name of ['group', 'gather', 'step', 'wide', 'dissents', 'crashes', 'midwaySwitches'])
    expect(counts[name], name).toBeGreaterThanOrEqual(cases.length / 11);
  expect(cases.some(({ adversary }) => adversary === 'quorum')).toBe(true);
  expect(cases.some(({ partition }) => partition)).toBe(true);
});

/** The attack must also win a race against the honest certificate, as it does in about one world of thirteen. */
const twinCases = (count: number): CertifiedCase[] =>
  seedsUpTo(count).map((seed) => ({ ...calmCase, seed, writes: 6, faulty: ['twinning'] }));

test('a leader gains nothing from two blocks whose groups have one job id and different orders', () => {
  const cases = twinCases(rounds(200, 30));
  expect(countsOf(cases).twinGroups).toBeGreaterThanOrEqual(cases.length / 2);
});

describe('many seats', () => {
  const seats = rounds(100, 55);
  const tolerated = (seats - 1) / 3;
  const large = { ...calmCase, seats, writes: 1 };

  test.for(seedsUpTo(rounds(12, 1)))(
    'end sampled lanes beside a third of faulty seats, seed %i',
    (seed) => {
      // A seat that is silent from the start keeps the network from using collectors.
      const usesGossip = seed % 4 === 0;
      const mixed = [...plotters, ...bystanders].filter((one) => usesGossip || one !== 'silent');
      const faulty = repeated(seed % 3 === 0 ? ['lying'] : mixed, tolerated);
      const counts = countsOf([
        { ...large, seed, faulty, weather: seed % 2 === 0 ? 'lossy' : 'calm' },
      ]);
      expect(counts.sampled).toBe(counts.group! + counts.gather! + counts.step!);
      for (const name of ['group', 'gather', 'step', 'dissents'])
        expect(counts[name], name).toBeGreaterThan(0);
      if (!faulty.includes('silent')) expect(counts.directed).toBeGreaterThan(0);
    },
  );

  test.runIf(isLong)('accept a wrong claim from one more liar', () => {
    const { violations } = runCertified(
      { ...large, faulty: repeated(['lying'], tolerated + 1) },
      machine,
    );
    expect(violations[0]).toMatch(/^claims: /);
  });
});

describe('the invariants catch', () => {
  test('two liars of four, who only fail the writes with the adversary quorum', () => {
    const one: CertifiedCase = { ...calmCase, faulty: ['lying', 'lying'] };
    expect(runCertified(one, machine).violations[0]).toMatch(/^claims: /);
    expect(runCertified({ ...one, adversary: 'quorum' }, machine).violations).toEqual([
      expect.stringMatching(/^results: /),
    ]);
  });

  const noTimer: Cut = {
    file: 'replica/voting/start.ts',
    text: 'return certificate === null && extra < rules.seats;',
    by: 'return false;',
  };
  const withConduct = (conduct: Conduct): CertifiedCase[] => [{ ...calmCase, faulty: [conduct] }];

  test.each([
    {
      bug: 'a certificate with too few voters',
      cuts: [{ file: 'lane/certified/certificate.ts', text: 'if (!isEnough)', by: 'if (false)' }],
      cases: withConduct('lying'),
      pattern: /^claims: /,
    },
    {
      bug: 'a vote that does not name its block',
      cuts: [
        {
          file: 'ledger/jobs/certified-draw.ts',
          text: 'blockHash, wave: 0',
          by: 'blockHash: network, wave: 0',
        },
      ],
      cases: twinCases(120),
      pattern: /^claims: a group /,
    },
    {
      bug: 'a seat that never stands in for a slow one',
      cuts: [noTimer],
      cases: withConduct('slow'),
      pattern: /^results: /,
    },
    {
      bug: 'a lane that neither gets a certificate nor expires',
      cuts: [
        noTimer,
        {
          file: 'ledger/jobs/certified-draw.ts',
          text: 'groupLifeFactor = 6',
          by: 'groupLifeFactor = 8_000',
        },
        { file: 'ledger/jobs/certified-draw.ts', text: 'let count = 0;', by: 'let count = 8_000;' },
      ],
      cases: withConduct('slow'),
      pattern: /^progress: /,
    },
  ])('$bug', async ({ cuts, cases, pattern }) => {
    const twin = await loadRuleset(cuts);
    const found = cases.find((one) => pattern.test(runCertified(one, twin).violations[0] ?? ''));
    expect(found).toBeDefined();
    expect(runCertified(found!, machine).violations).toEqual([]);
  });
});
