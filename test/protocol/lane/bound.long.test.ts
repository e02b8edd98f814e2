// Goal: a lie is accepted no more often than the plan states, whatever K seats and any lazy seats do. A
// seat that copies is neither counted nor paid.
// Method: run seeded lanes with the real draw, table and rules for hidden claims. Lying, silent, late
// and copying seats choose their statements and in which of several blocks a wave is drawn.

import { describe, expect, test } from 'vitest';
import { sameBytes } from '../../../protocol/bytes.ts';
import { slotVerdicts } from '../../../protocol/lane/votes.ts';
import { paidSlots } from '../../../protocol/ledger/jobs/jobs.ts';
import { acceptedRisk, planFor } from '../../../protocol/sampling/plan.ts';
import { cast, type Habit, isLie, madeUp, play } from '../../simulation/habits.ts';
import { someOf } from '../../support/effort.ts';

describe('the bound', () => {
  const sizes = [16, 31, 64].flatMap((seats) => [1, 2].map((loss) => [seats, loss] as const));
  const attacks = [
    ['lie at once', ['liar'], 1],
    ['lie where it pays', ['sly'], 1],
    ['lie, and choose among beacons', ['liar'], 2],
    ['lie, delay, copy, are silent and choose', ['liar', 'late', 'leaker', 'gossip', 'silent'], 2],
  ] as const;
  const runs = 3_000;
  test.each(
    someOf(sizes).flatMap(([seats, loss]) =>
      attacks.map((attack) => [seats, loss, ...attack] as const),
    ),
  )('for %i seats at a loss of 1e-%i holds when K seats %s', (seats, loss, _, mix, choices) => {
    const plan = planFor({
      ...{ seats, lossExponent: loss, skippedViews: 0 },
      adversarial: Math.floor((seats + 4) / 5),
    });
    let lies = 0;
    for (let run = 0; run < runs; run++) {
      const bad = Array.from({ length: plan.adversarial }, (_, at): [Habit, number] => [
        mix[(run + at) % mix.length]!,
        1,
      ]);
      const habits = cast(seats, run, ...bad, ['honest', seats]);
      if (isLie(play({ plan, habits, run, choices }))) lies += 1;
    }
    // A quote and a receipt state the risk of the whole job, which its lanes share.
    const printed = acceptedRisk({ ...plan, skippedViews: [0] }, plan.adversarial);
    const allowed = Number(printed.numerator) / Number(printed.denominator) / plan.lanesMax;
    expect(lies / runs).toBeLessThanOrEqual(allowed);
    if (loss === 1 && seats < 64 && mix.length === 1)
      expect(lies, 'liars do win some lanes').toBeGreaterThan(0);
  });
});

describe('a copying seat', () => {
  const seven = planFor({ seats: 7, adversarial: 2, lossExponent: 9, skippedViews: 0 });
  const cases: readonly [string, ...(readonly [Habit, number][])][] = [
    ['one liar and one silent seat', ['liar', 1], ['silent', 1], ['honest', 1], ['copier', 7]],
    ['two liars', ['liar', 2], ['honest', 1], ['copier', 7]],
    ['two who keep their claims', ['keeper', 2], ['honest', 2], ['copier', 7]],
    ['nobody faulty', ['honest', 3], ['copier', 7]],
  ];
  test.each(cases)(
    'alongside %s is not counted or paid, and no lie is accepted',
    (name, ...groups) => {
      let copies = 0;
      for (let run = 0; run < 1_000; run++) {
        const scene = play({ plan: seven, habits: cast(7, run, ...groups), run });
        expect(isLie(scene)).toBe(false);
        const verdicts = slotVerdicts(scene.lane, scene.rules);
        const paid = new Set(paidSlots(scene.lane, scene.rules));
        for (const [at, slot] of scene.lane.slots.entries()) {
          if (slot.proof === null || !sameBytes(slot.proof, madeUp(slot.seat, slot.wave))) continue;
          copies += 1;
          expect([verdicts[at] === 'agreed', paid.has(slot)]).toEqual([false, false]);
        }
      }
      // Only a lie causes another wave after the names, and so leaves something to copy.
      expect(copies > 100).toBe(name.includes('liar'));
    },
  );

  test('is counted if the claim was leaked or can be guessed, as documented', () => {
    const told = (guessable: boolean): number => {
      const cast1 = (run: number) =>
        guessable
          ? cast(7, run, ['liar', 1], ['silent', 1], ['honest', 1], ['copier', 7])
          : cast(7, run, ['leaker', 1], ['silent', 1], ['honest', 1], ['gossip', 7]);
      const runs = Array.from({ length: 1_000 }, (_, run) =>
        isLie(play({ plan: seven, habits: cast1(run), run, guessable })),
      );
      return runs.filter(Boolean).length / runs.length;
    };
    // The specification states this fraction.
    expect(told(true)).toBe(0.277);
    expect(told(false)).toBe(0.277);
  });
});
