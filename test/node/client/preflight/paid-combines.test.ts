// Goal: the limits of a job that pays for its combines are sufficient for any bracketing, and cost
// little.
// Method: programs are modeled as formulas for the size of a value and the fuel of a combine, and
// measured as a client would. Real fold plans of seats are checked against the chosen limits. The
// control derives the limits from the samples alone.
import { expect, test } from 'vitest';
import { chooseLimits } from '../../../../node/client/preflight/fuel-limits.ts';
import { type PaidQuestion, paidTerms } from '../../../../node/client/preflight/paid-combines.ts';
import type { Measured } from '../../../../node/program/measure.ts';
import { foldPlan } from '../../../../protocol/algebra/execution-order.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';

/** The size in bytes of the combined value of this many items. */
type Growth = (items: number) => number;
const growths = {
  sum: () => 8,
  digits: (items) => 6 + Math.floor(Math.log10(items)),
  words: (items) => Math.round(20_000 * items ** 0.6),
  groups: (items) => Math.min(items, 4) * 50_000,
  list: (items) => 100 * items,
} satisfies Record<string, Growth>;

const itemFuel = 1_000_000;
const combineFuel = (bytes: number): number => {
  const doublings = Math.max(0, Math.floor(Math.log2(bytes / 20_000)));
  return 20_000 + Math.round(bytes * Math.log2(bytes)) + doublings * 1_000_000;
};
const combined = (size: Growth, a: number, b: number): number => combineFuel(size(a) + size(b));

function questionOf(
  size: Growth,
  count: number,
  changes: Partial<PaidQuestion> = {},
): PaidQuestion {
  const tried = Array.from({ length: Math.min(count, 16) }, (_, index) => ({
    ...{ index, bytes: null, class: null, said: null, place: null, lines: null },
    ...{ memoryBytes: 0, ms: 1, fuel: BigInt(itemFuel), valueBytes: size(1) },
  }));
  const samples = tried.slice(1).map(({ index }) => ({
    ...{ fuel: BigInt(combined(size, index, 1)), valueBytes: size(index + 1) },
    argumentBytes: size(index) + size(1),
  }));
  const had = { item: 1n, combine: 1n, fold: 1n, render: 1n };
  const rest = { combine: null, combineMs: 0, render: null, unrun: null };
  const measured: Measured = { limits: had, items: tried, samples, ...rest };
  return {
    ...{
      measured,
      items: { count, bytes: null },
      limits: chooseLimits({}, measured),
      requested: {},
    },
    mayShrink: true,
    ...{ subtasks: Math.min(count, 256), isNamed: false, seats: 4, lanes: 1, ...changes },
  };
}

function dearestCombine(size: Growth, items: number, seat: number): number {
  const stack: number[] = [];
  let most = 0;
  for (const entry of foldPlan(hash('dev', seat), items)) {
    const [a, b] = entry < 0 ? stack.splice(-2) : [1, 0];
    if (entry < 0) most = Math.max(most, combined(size, a!, b!));
    stack.push(a! + b!);
  }
  return most;
}

const foldOf = (size: Growth, subtasks: number, each: number): number =>
  Array.from({ length: subtasks - 1 }, (_, at) => combined(size, (at + 1) * each, each)).reduce(
    (sum, fuel) => sum + fuel,
    0,
  );

const cases = Object.entries(growths).flatMap(([name, size]) =>
  [2, 300, 20_000].map((count) => [name, count, size] as const),
);

test.each(cases)(
  '%s of %i items has enough fuel, and is priced within a factor of two',
  (_, count, size) => {
    for (const named of [{}, { subtasks: 2, isNamed: true }]) {
      const { subtasks, limits, combineFuel: expected } = paidTerms(questionOf(size, count, named));
      const each = Math.ceil(count / subtasks);
      for (const seat of [0, 1, 2])
        expect(dearestCombine(size, each, seat)).toBeLessThanOrEqual(limits.combine);
      expect(foldOf(size, subtasks, each)).toBeLessThanOrEqual(limits.fold);
      const paid =
        (count - subtasks) * Number(limits.combine) + foldOf(size, subtasks, count / subtasks);
      // Values that stop growing cannot be told apart from values that grow slowly.
      if (size !== growths.groups || count <= 16)
        expect(Math.abs(Math.log2(Number(expected) / paid))).toBeLessThan(1);
    }
  },
);

test('four times the most expensive sample is not enough if values grow', () => {
  const { samples } = questionOf(growths.list, 20_000).measured;
  expect(dearestCombine(growths.list, 10_000, 0)).toBeGreaterThan(4n * samples!.at(-1)!.fuel);
});

test('a sum keeps 256 subtasks, word counts get one per item, and a long list stays below 2,000', () => {
  const terms = (size: Growth, count: number) => paidTerms(questionOf(size, count));
  expect(terms(growths.sum, 20_000).subtasks).toBe(256);
  expect(terms(growths.sum, 20_000).combineFuel).toBeLessThan((20_000 * itemFuel) / 15);
  expect(terms(growths.words, 300).subtasks).toBe(300);
  const list = terms(growths.list, 20_000);
  expect(list.subtasks).toBeLessThan(2_000);
  expect(list.combineFuel).toBeLessThan(foldOf(growths.list, 20_000, 1) / 5);
});

test('an input whose samples have no values, or equal values, gets one subtask per item', () => {
  const items = { count: 1_000, bytes: 2 ** 30 };
  for (const bytes of [0, 8]) {
    const question = questionOf(() => bytes || 1, 1_000, { items });
    const measured = { ...question.measured, ...(bytes === 0 && { samples: [] }) };
    expect(paidTerms({ ...question, measured }).subtasks).toBe(1_000);
  }
});

test('explicit settings are kept, and a high combine limit leads to more subtasks', () => {
  const requested = { combine: 2n ** 34n, fold: 77n };
  const free = paidTerms(questionOf(growths.sum, 1_000, { requested }));
  expect(free).toMatchObject({ subtasks: 1_000, limits: requested });
  expect(paidTerms(questionOf(growths.sum, 1_000, { requested, isNamed: true })).subtasks).toBe(
    256,
  );
});

const large = { seats: 256, lanes: 17 };

test('in a large network, the number of lanes follows the measured work', () => {
  const subtasksOf = (count: number) => paidTerms(questionOf(growths.sum, count, large)).subtasks;
  expect([1, 300, 16_000, 20_000, 160_000].map(subtasksOf)).toEqual([1, 1, 1, 2, 10]);
  expect(subtasksOf(400_000)).toBeGreaterThanOrEqual(256);
});

test.each<[string, Growth, Partial<PaidQuestion>]>([
  ['the submitter chose them', growths.sum, { isNamed: true }],
  ['the submitter chose the combine limit', growths.sum, { requested: { combine: 30_000n } }],
  ['the caller needs them', growths.sum, { mayShrink: false }],
  ['the network is small', growths.sum, { seats: 17, lanes: 3 }],
  ['values that were not measured may be larger', growths.digits, {}],
  ['its combines would cost too much', () => 50_000, {}],
])('a short job keeps its subtasks if %s', (_, size, changes) => {
  expect(paidTerms(questionOf(size, 200, { ...large, ...changes })).subtasks).toBe(200);
});
