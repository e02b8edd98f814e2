// Goal: check the figures behind theorems 4 to 6. An adversary who controls timing stays below the
// printed bound under rules 4, and exceeds it under rules 2.
// Method: count arrangements of liars exactly, using the real tables and wave sizes. Sum the weights of
// the draws that leaders can foresee as fractions, using the real S9 and S13.
import { describe, expect, test } from 'vitest';
import { laneTable } from '../../../protocol/lane/common.ts';
import { turnLossExponent } from '../../../protocol/ledger/tasks/task.ts';
import { add, compare, multiply, one, type Ratio, ratio, zero } from '../../../protocol/ratio.ts';
import {
  acceptedRisk,
  type DrawPlan,
  drawBudget,
  planFor,
  skippedViews,
  waveSize,
} from '../../../protocol/sampling/plan.ts';
import { featuresOf } from '../../../protocol/versions.ts';
import { sceneRules } from '../../support/lane/legacy-scene.ts';

function memo(compute: (...given: number[]) => bigint): (...given: number[]) => bigint {
  const known = new Map<string, bigint>();
  return (...given) => {
    const name = given.join();
    return known.get(name) ?? known.set(name, compute(...given)).get(name)!;
  };
}

const binomial: (of: number, chosen: number) => bigint = memo((of, chosen) => {
  if (chosen < 0 || chosen > of) return 0n;
  return chosen === 0 ? 1n : (binomial(of - 1, chosen - 1) * BigInt(of)) / BigInt(chosen);
});

const tableOf = (plan: DrawPlan, version: number, wave: number) =>
  laneTable(
    { waves: Array.from({ length: wave + 1 }, () => ({ skippedViews: 0 })) },
    { ...sceneRules, ...plan, hasOneOrder: featuresOf(version).fixedOrder },
  );

const unit = 2n ** 256n;

/** The probability that one of 2^k tries hits, scaled by `unit` and rounded down. */
function anyHit(hits: bigint, all: bigint, k: number): bigint {
  let miss = unit - (hits * unit) / all;
  for (let at = 0; at < k; at++) miss = (miss * miss + unit - 1n) / unit;
  return unit - miss;
}

/**
 * The probability that liars win one lane of four waves if they may skip through the 8,192 beacons of a
 * later wave until one gives a good enough order. Exact if all beacons give the same order, and
 * otherwise rounded down. The liars lose once the true claim has enough votes, or once a wave has no
 * liar to keep it open.
 */
function timedChance(plan: DrawPlan, version: number): Ratio {
  const { seats, adversarial } = plan;
  const rest = (bad: number, good: number) => binomial(seats - bad - good, adversarial - bad);
  // How many arrangements of the remaining seats the liars win.
  const won: (wave: number, bad: number, good: number) => bigint = memo((wave, bad, good) => {
    if (wave === 4) return 0n;
    const table = tableOf(plan, version, wave);
    const standing = { votes: Math.max(bad, good), others: Math.min(bad, good), wave };
    const size = Math.min(
      seats - bad - good,
      wave === 0 ? plan.perLane : waveSize(table, standing),
    );
    let paths = [[1n, 0n]];
    for (let step = 0; step < size; step++) {
      const next = Array.from({ length: step + 2 }, () => [0n, 0n]);
      for (const [more, pair] of paths.entries()) {
        const [b, g] = [bad + more, good + step - more];
        for (const ripe of [0, 1]) {
          next[more + 1]![ripe || b + 1 >= table.needed(g) ? 1 : 0]! += pair[ripe]!;
          if (g + 1 < table.needed(b)) next[more]![ripe]! += pair[ripe]!;
        }
      }
      paths = next;
    }
    // The outcomes of the wave from best to worst. More liars are better.
    const ends = [1, 0].flatMap((ripe) =>
      [...paths.entries()].reverse().flatMap(([more, pair]) => {
        const [b, g, ways] = [bad + more, good + size - more, pair[ripe]!];
        if (ways * rest(b, g) === 0n || more === 0) return [];
        return { all: ways * rest(b, g), won: ways * (ripe ? rest(b, g) : won(wave + 1, b, g)) };
      }),
    );
    const hasChoice = wave > 0 && !featuresOf(version).fixedOrder;
    let [taken, wins, best] = [0n, 0n, 0n];
    for (const end of ends) {
      taken += end.all;
      wins += end.won;
      const all = rest(bad, good);
      const worth = hasChoice ? (wins * all * anyHit(taken, all, 13)) / (taken * unit) : wins;
      if (worth > best) best = worth;
    }
    return best;
  });
  return ratio(won(0, 0, 0), rest(0, 0));
}

/** The best strategy for a single order: silence all honest seats and draw the lane to its end. */
function bestChance(plan: DrawPlan): Ratio {
  const { seats, adversarial } = plan;
  const { needed } = tableOf(plan, 4, 11);
  const won: (bad: number, good: number) => bigint = memo((bad, good) => {
    if (bad > adversarial || good > seats - adversarial) return 0n;
    if (bad >= needed(good)) return binomial(seats - bad - good, adversarial - bad);
    return won(bad + 1, good) + won(bad, good + 1);
  });
  return ratio(won(0, 0), binomial(seats, adversarial));
}

describe.each([
  [64, 13],
  [128, 26],
  [256, 52],
  [256, 85],
])('%i seats with %i liars at a loss of 1e-9', (seats, adversarial) => {
  const plan = planFor({ seats, adversarial, lossExponent: 9, skippedViews: 0 });
  const printed = acceptedRisk({ ...plan, skippedViews: [0] }, adversarial);

  test('under rules 4 the best strategy over all lanes reaches a quarter of the printed bound', () => {
    const best = bestChance(plan);
    expect(multiply(best, ratio(4n * BigInt(plan.lanesMax)))).toEqual(printed);
    expect(compare(printed, plan.loss)).toBe(-1);
    const timed = timedChance(plan, 4);
    expect(compare(timed, zero)).toBe(1);
    expect(compare(timed, best)).toBeLessThanOrEqual(0);
  });

  test('under rules 2 timing exceeds that bound in a single lane', () => {
    expect(compare(timedChance(plan, 2), printed)).toBe(1);
  });
});

describe('the weight of the draws that a job can have', () => {
  const sum = (terms: readonly Ratio[]): Ratio => terms.reduce(add, zero);
  const range = (from: number, to: number) =>
    Array.from({ length: to - from }, (_, at) => from + at);
  const weight = (s: number): Ratio => ratio(1n, drawBudget([s]));
  // 1 / B(s) is below 1 / (2 s (s + 1) (s + 2)), which sums to 1 / (4 m (m + 1)) from m on.
  const weightsFrom = (s: number) => sum([...range(s, 40).map(weight), ratio(1n, 4n * 40n * 41n)]);
  const spanMax = 10;

  /** Expected weight of the chains of faulty leaders, up to a span, whose draw is in a view. */
  function foreseen(view: number, share: Ratio, isSigned: boolean): Ratio {
    const chains = range(2, spanMax + 1).flatMap((span) => {
      const chance = range(0, span).reduce((product) => multiply(product, share), one);
      const first = view - span + 1;
      const weights = range(0, 2 ** (span - 2)).map((bits) => {
        const inner = range(0, span - 2).filter((at) => (bits >> at) & 1);
        const views = [first - 1, first, ...inner.map((at) => first + 1 + at), view];
        const points = views.map((at, height) => ({ view: at, height }));
        const [parent, ordering, next] = points.slice(-3);
        if (isSigned && ordering!.view <= 0) return zero;
        // The author signs in view 1. Skipped views before the chain or before view 1 do not count.
        const after = views.filter((at) => at > Math.max(0, first - 1)).length;
        const before = Math.max(0, first - 1);
        const anchor = isSigned ? { view: 0, height: next!.height - after - before } : parent!;
        return weight(skippedViews({ next: next!, parent: parent!, anchor }));
      });
      return multiply(chance, sum(weights));
    });
    return sum(chains);
  }

  const third = ratio(1n, 3n);
  // There are 2^(m - 2) longer chains for each span m, and half of them have s >= 1.
  const longer = multiply(ratio(2n ** BigInt(spanMax + 1), 3n ** BigInt(spanMax)), ratio(7n, 192n));

  test('is at most 13/216 per view for chains of faulty leaders, and below 0.323 otherwise', () => {
    for (const view of range(2, 12))
      for (const isSigned of [true, false])
        expect(compare(add(foreseen(view, third, isSigned), longer), ratio(13n, 216n))).toBe(-1);
    expect(compare(weightsFrom(0), ratio(323n, 1_000n))).toBe(-1);
  });

  test('is below 0.99 for a signed job, and above 1 if all its leaders are faulty', () => {
    for (const view of [11, 12, 20])
      expect(compare(foreseen(view, third, true), multiply(third, weight(view - 10)))).toBe(-1);
    // A third of a chain ends in each view, and 4/3 are known when the job gets its anchor.
    const later = multiply(ratio(5n, 3n), weightsFrom(1));
    const all = sum([weightsFrom(0), ratio(9n * 13n, 216n), later]);
    expect(compare(all, ratio(99n, 100n))).toBe(-1);
    expect(compare(sum(range(2, 11).map((view) => foreseen(view, one, true))), one)).toBe(1);
  });

  test('falls with the height by powers of ten, starting at a tenth of the loss', () => {
    const machine = { lossExponent: 0, createdHeight: 0 };
    const exponents = range(0, 48).map((k) => turnLossExponent(machine, 2 ** k - 1));
    expect(exponents[0]).toBe(1);
    expect(exponents).toEqual(exponents.toSorted((a, b) => a - b));
    const losses = exponents.map((exponent, k) => ratio(2n ** BigInt(k), 10n ** BigInt(exponent)));
    expect(compare(sum(losses), one)).toBe(-1);
  });
});
