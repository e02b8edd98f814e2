// Goal: operators can resume a chain that has halted because too many seats lost their disks. No key signs
// two conflicting messages, no block with a quorum of Final votes is lost, and the chain continues.
// Method: seeded worlds of `halt.ts` with 4 and 7 seats, rules 2, 5 and 6, a switch of rules, and fixed or
// changing seats. The twins end the wait without a fence, or weaken one part of it.
// SEED=… runs a single seed.
import { expect, test } from 'vitest';
import { rounds } from '../support/effort.ts';
import { linesElsewhere } from '../support/spec/line-shares.ts';
import { reachEveryLine } from '../support/spec/lines.ts';
import { type HaltCase, type HaltTwin, runHalt } from './halt.ts';
import { loadMachine } from './mutant.ts';

const only = process.env.SEED;
if (only === undefined) reachEveryLine('sync', linesElsewhere('sync', [[58, 63]]));

const seedsUpTo = (count: number): number[] =>
  only === undefined ? [...Array(count).keys()] : [Number(only)];

const versions = [7, 8];
const groups = [
  { seats: 4, hasEpochs: false, versions, count: rounds(300, 12) },
  { seats: 7, hasEpochs: false, versions, count: rounds(100, 3) },
  { seats: 4, hasEpochs: true, versions, count: rounds(200, 6) },
  { seats: 7, hasEpochs: true, versions, count: rounds(50, 1) },
  { seats: 4, hasEpochs: true, isSwitching: true, versions: [5], count: rounds(200, 4) },
];

test('a halted chain resumes without evidence or a lost block', () => {
  const seen = new Set<string>();
  for (const { count, versions, ...group } of groups)
    for (const version of versions)
      for (const seed of seedsUpTo(count)) {
        const one: HaltCase = { ...group, seed, version, isThorough: seed % 10 === 0 };
        const outcome = runHalt(one);
        expect(outcome.violations, JSON.stringify(one)).toEqual([]);
        for (const situation of outcome.seen) seen.add(situation);
      }
  if (only !== undefined) return;
  expect([...seen].sort()).toEqual(
    expect.arrayContaining([
      'a backup',
      'a fence with a block',
      'a fence without a block',
      'a final block that no witness knows',
      'a seat that is gone',
      'a second loss',
      'a switch of rules after the halt',
      'lost votes in the next epoch',
      'restored without the step',
      'too-few-witnesses',
      'unneeded',
    ]),
  );
});

test('a bare quorum resumes although the first block of an epoch reached a witness early', () => {
  const outcome = runHalt({ seats: 4, hasEpochs: true, isSwitching: true, seed: 77, version: 5 });
  expect(outcome.violations).toEqual([]);
  expect(outcome.seen).toContain('a seat that is gone');
});

test('a restored seat fetches a block whose certificate came between its header and its parent', () => {
  expect(runHalt({ seats: 4, hasEpochs: false, seed: 5078, version: 6 }).violations).toEqual([]);
});

/** Requires a violation within a number of seeds, and that the real code passes with that seed. */
function expectCaught(twin: HaltTwin, pattern: RegExp, firstSeed = 0): void {
  const caseOf = (seed: number): HaltCase => ({ seed, seats: 4, version: 5, hasEpochs: false });
  const seed = Array.from({ length: 600 }, (_, at) => firstSeed + at).find((each) =>
    runHalt(caseOf(each), twin).violations.some((violation) => pattern.test(violation)),
  );
  expect(seed).toBeDefined();
  expect(runHalt(caseOf(seed!)).violations).toEqual([]);
}

const twins: readonly [string, HaltTwin, RegExp][] = [
  ['simply ending the wait gets a seat slashed', { endsWait: true }, /SIM10 equivocation/],
  ['a fence that names no block', { fence: (fence) => ({ ...fence, block: null }) }, /skip beside/],
  ['a fence without a height', { fence: (fence) => ({ ...fence, height: 0 }) }, /abstain beside/],
];

// Few seeds lead to a fork, so the search starts at one that does.
test('twin: simply ending the wait loses a final block', () =>
  expectCaught({ endsWait: true }, /SIM1 agreement/, 166));

test.each(twins)('twin: %s', (_title, twin, pattern) => expectCaught(twin, pattern));

test.each([
  [
    'a fence that ends one view early',
    { file: 'replica/fence.ts', text: 'final: view + 2', by: 'final: view + 1' },
    /SIM10 equivocation/,
  ],
  [
    'a seat that does not fetch the named block',
    { file: 'replica/consensus-effects.ts', text: '      seekFencedBlock(state);\n', by: '' },
    /has not resumed/,
  ],
])('twin: %s', async (_title, cut, pattern) =>
  expectCaught({ machine: await loadMachine([cut]) }, pattern),
);
