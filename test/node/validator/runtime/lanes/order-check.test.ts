// Goal: a seat detects with its own folds, at a bounded cost, that a result depends on the order of
// values. It never accuses a program that merely fails.
// Method: property tests over synthetic values and folds, with lawful programs and ones that must be
// detected.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import type { CallOutcome } from '../../../../../node/base/interfaces.ts';
import {
  type FoldedLane,
  mindsOrder,
  sampleValues,
} from '../../../../../node/validator/runtime/lanes/order-check.ts';
import { hash } from '../../../../../protocol/crypto/hash.ts';
import { stream } from '../../../../../protocol/crypto/stream.ts';
import { linesElsewhere } from '../../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../../support/spec/lines.ts';

reachEveryLine('laws', linesElsewhere('laws', [[8, 10]]));

type Combine = (a: number, b: number) => number | null;

/** Folds bytes from left to right; null means a failure. Each combine costs `cost` units of fuel. */
function folding(combine: Combine, cost = 1n) {
  const spent = { fuel: 0n, calls: 0 };
  const fold = async (values: readonly Uint8Array[], most: bigint): Promise<CallOutcome> => {
    const fuel = cost * BigInt(values.length - 1);
    const result = values
      .map(([byte]): number | null => byte!)
      .reduce((sum, byte) => (sum === null || byte === null ? null : combine(sum, byte)));
    spent.calls += 1;
    spent.fuel += fuel < most ? fuel : most;
    if (result === null || fuel > most)
      return {
        kind: 'failed',
        class: fuel > most ? 'out-of-fuel' : 'trap',
        reason: '',
        fuel: most,
      };
    return { kind: 'ok', value: Uint8Array.of(result & 255), wallMs: 0, fuel };
  };
  return { spent, fold };
}

const chance = (seed: number) => stream(hash('dev', 'own fold', seed));
const bytes = (values: readonly number[]) => values.map((value) => Uint8Array.of(value));
const distinct = fc.uniqueArray(fc.integer({ min: 1, max: 250 }), { minLength: 5, maxLength: 16 });

/** A lane with these sampled values. `value` is their fold if the sample is the whole lane. */
function laneOf(values: readonly number[], value: Uint8Array | null, fuel = 0n): FoldedLane {
  const sample = { values: () => bytes(values), isWhole: () => value !== null };
  return { sample, value: value ?? new Uint8Array(0), fuel };
}

async function minds(combine: Combine, values: readonly number[], seed = 1): Promise<boolean> {
  const { fold } = folding(combine);
  const told = await mindsOrder(laneOf(values, null), fold, chance(seed));
  const all = await fold(bytes(values), 2n ** 20n);
  if (all.kind === 'ok')
    expect(await mindsOrder(laneOf(values, all.value), fold, chance(seed))).toBe(told);
  return told;
}

test('a lawful program is never refused, even if it fails or runs out of fuel', async () => {
  const lawful: readonly Combine[] = [
    (a, b) => a + b,
    (a, b) => Math.max(a, b),
    // Fails for some bracketings and not for others, which does not count as a different result.
    (a, b) => (a + b > 300 ? null : a + b),
  ];
  await fc.assert(
    fc.asyncProperty(distinct, fc.nat(999), async (values, seed) => {
      for (const combine of lawful) expect(await minds(combine, values, seed)).toBe(false);
      const dear = folding((a, b) => a - b, 2n ** 30n);
      expect(await mindsOrder(laneOf(values, null), dear.fold, chance(seed))).toBe(false);
    }),
  );
  expect(await minds((a) => a, [7])).toBe(false);
});

test('a combine that keeps one operand, subtracts or averages is refused', async () => {
  const lawless: readonly Combine[] = [
    (a) => a,
    (_, b) => b,
    (a, b) => a - b,
    // Commutative but not associative.
    (a, b) => ((a + b) >> 1) ^ 1,
  ];
  for (const [at, combine] of lawless.entries()) {
    const told: boolean[] = [];
    for (let seed = 0; seed < 20; seed++)
      for (const values of [
        [3, 90, 200, 11, 64, 128, 250, 17],
        [3, 90, 200],
        [3, 90],
      ])
        told.push(await minds(combine, values, seed));
    expect(told.filter(Boolean).length, `${at}`).toBeGreaterThan(45);
  }
});

test("the check uses at most an eighth of the lane's fuel, but gets a minimum budget", async () => {
  for (const laneFuel of [0n, 2n ** 40n]) {
    const most = laneFuel === 0n ? 2n ** 24n : laneFuel / 8n;
    const { fold, spent } = folding((a, b) => a + b, most / 20n);
    await mindsOrder(laneOf([1, 2, 3, 4, 5, 6, 7, 8, 9, 10], null, laneFuel), fold, chance(1));
    expect(spent.calls).toBeGreaterThan(1);
    expect(spent.fuel <= most).toBe(true);
  }
});

test('the sample is bounded, and each value of a lane is equally likely to be in it', () => {
  const counts = new Array<number>(40).fill(0);
  for (let seed = 0; seed < 2_000; seed++) {
    const sample = sampleValues(chance(seed));
    for (let value = 0; value < 40; value++) sample.add(Uint8Array.of(value));
    expect(sample.values().length).toBe(16);
    expect(sample.isWhole()).toBe(false);
    for (const [value] of sample.values()) counts[value!]! += 1;
  }
  // The expected count is 800, with a standard deviation of about 22.
  for (const count of counts) expect(Math.abs(count - 800)).toBeLessThan(110);
  const whole = sampleValues(chance(1));
  for (const byte of [5, 1, 9]) whole.add(Uint8Array.of(byte));
  expect([...whole.values()].map(([byte]) => byte)).toEqual([5, 1, 9]);
  expect(whole.isWhole()).toBe(true);
  const large = sampleValues(chance(1));
  for (let value = 0; value < 40; value++) large.add(new Uint8Array(1024 * 1024));
  expect(large.values().length).toBe(4);
});
