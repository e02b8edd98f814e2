// Goal: a lie is accepted no more often than the plan prints, whatever K seats and lazy ones do; and
// whoever copies is neither counted nor paid.
// Method: seeded lanes on the real draw, table and rules of hidden claims. Liars, silent, late and
// copying seats choose what they say and in which of several blocks a wave is drawn.
import { describe, expect, test } from 'vitest';
import { nativeSha256 } from '../../node/crypto.ts';
import { sameBytes } from '../../protocol/brand.ts';
import { hash, installSha256 } from '../../protocol/crypto/hash.ts';
import { stream } from '../../protocol/crypto/stream.ts';
import { hiddenVerdicts } from '../../protocol/lane/hidden/votes.ts';
import { paidHiddenSlots } from '../../protocol/ledger/jobs/hidden-jobs.ts';
import { cutLane, drawSeats } from '../../protocol/sampling/draw.ts';
import { acceptedRisk, type DrawPlan, planFor } from '../../protocol/sampling/plan.ts';
import { claimOf, HiddenScene, truth } from '../support/hidden-scene.ts';

installSha256(nativeSha256);

/**
 * honest: works. lazy: repeats the most common name, with a proof of its own, if there is one; else it
 * works. gossip: the same, but believes claims that are told outside. The others are adversarial. liar:
 * one common lie, always told at once. sly: the lie, but silent where it cannot win. leaker: a liar that
 * tells the lie outside. silent, keeper: keep back what the lane needs. late: a liar that commits
 * only once a further wave is drawn.
 */
type Habit =
  | 'honest'
  | 'lazy'
  | 'gossip'
  | 'liar'
  | 'sly'
  | 'leaker'
  | 'silent'
  | 'keeper'
  | 'late';

const lie = claimOf(1);
const madeUp = (seat: number, wave: number): Uint8Array => hash('dev', 'made up', seat, wave);
const network = hash('dev', 'the bound of hidden claims');

type Play = {
  readonly plan: DrawPlan;
  readonly habits: readonly Habit[];
  readonly run: number;
  /** Beacons of which the adversary takes the one that it likes best. */
  readonly choices?: number;
  /** Lies that anyone can guess. */
  readonly guessable?: boolean;
};

/** Plays one lane to its end. */
function play({ plan, habits, run, choices = 1, guessable = false }: Play): HiddenScene {
  const { seats, adversarial, perLane, lanesMax } = plan;
  const faulty = Math.floor((seats - 1) / 3);
  const scene = new HiddenScene({
    ...{ seats, adversarial, perLane, lanesMax, faulty, waves: 12 },
    loss: plan.loss,
  });
  const isBad = (seat: number): boolean => !['honest', 'lazy', 'gossip'].includes(habits[seat]!);
  const isTold = guessable || habits.includes('leaker');
  const badIn = (order: readonly number[]): number => order.slice(0, perLane).filter(isBad).length;
  const orderOf = (wave: number): readonly number[] => {
    const orders = Array.from({ length: choices }, (_, choice) => {
      const beacon = hash('dev', run, wave, choice);
      return drawSeats({ network, height: run, wave, beacon, seats });
    });
    return orders.reduce((best, one) => (badIn(one) > badIn(best) ? one : best));
  };
  const claimed = new Map<string, typeof truth | 'copy'>();
  for (let block = 0; scene.lane.outcome === 'open'; block++) {
    expect(block).toBeLessThan(400);
    if (block === 0) scene.draw(cutLane(orderOf(0), perLane, 0));
    else if (scene.wave.closed !== null) {
      scene.height -= 1;
      scene.draw(orderOf(scene.lane.waves.length));
    }
    const canWin = scene.lane.slots.filter(({ seat }) => isBad(seat)).length * 2;
    const names: (() => void)[] = [];
    const publications: (() => void)[] = [];
    for (const { seat, wave } of [...scene.lane.slots]) {
      const habit = habits[seat]!;
      if (habit === 'silent' || (habit === 'sly' && canWin <= scene.lane.slots.length)) continue;
      if (habit === 'late' && wave === scene.lane.waves.length - 1) continue;
      const key = `${wave}/${seat}`;
      if (!claimed.has(key)) {
        const hasName = scene.lane.names.length > 0;
        const believes =
          isTold && hasName && (habit === 'gossip' || (habit === 'lazy' && guessable));
        if (isBad(seat) && habit !== 'keeper') claimed.set(key, lie);
        else if (believes) claimed.set(key, lie);
        else claimed.set(key, habit === 'lazy' && hasName ? 'copy' : truth);
      }
      const claim = claimed.get(key)!;
      // Who copies can only repeat a name: its proof is made up.
      const made = claim === 'copy' ? madeUp(seat, wave) : undefined;
      const told = claim === 'copy' ? truth : claim;
      scene.say(scene.commit(seat, told, made));
      names.push(() => scene.say(scene.name(seat, told, made)));
      if (habit !== 'keeper' && made === undefined)
        publications.push(() => scene.say(scene.publish(seat, told)));
    }
    // All in one block, as it suits liars best: a name is only taken when nobody else can commit.
    for (const say of [...names, ...publications]) say();
    scene.end(4_000);
  }
  return scene;
}

const isLie = ({ lane }: HiddenScene): boolean =>
  lane.accepted !== null && lane.published[lane.accepted]!.claim === lie;

/** A number of seats with these habits, by chance; all others have the last one. */
function cast(seats: number, run: number, ...groups: readonly [Habit, number][]): Habit[] {
  const order = stream(hash('dev', 'cast', run)).shuffled(seats);
  const habits = new Array<Habit>(seats).fill(groups.at(-1)![0]);
  let at = 0;
  for (const [habit, count] of groups)
    for (let i = 0; i < count && at < seats; i++) habits[order[at++]!] = habit;
  return habits;
}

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
    sizes.flatMap(([seats, loss]) => attacks.map((attack) => [seats, loss, ...attack] as const)),
  )('of %i seats at a loss of 1e-%i holds where K seats %s', (seats, loss, _, mix, choices) => {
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
    // What a quote and a receipt print is of the whole job: its lanes share it.
    const printed = acceptedRisk({ ...plan, skippedViews: [0] }, plan.adversarial);
    const allowed = Number(printed.numerator) / Number(printed.denominator) / plan.lanesMax;
    expect(lies / runs).toBeLessThanOrEqual(allowed);
    if (loss === 1 && seats < 64 && mix.length === 1)
      expect(lies, 'liars do win some lanes').toBeGreaterThan(0);
  });
});

describe('whoever copies', () => {
  const seven = planFor({ seats: 7, adversarial: 2, lossExponent: 9, skippedViews: 0 });
  const cases: readonly [string, ...(readonly [Habit, number][])][] = [
    ['one liar and one silent seat', ['liar', 1], ['silent', 1], ['honest', 1], ['lazy', 7]],
    ['two liars', ['liar', 2], ['honest', 1], ['lazy', 7]],
    ['two who keep their claims', ['keeper', 2], ['honest', 2], ['lazy', 7]],
    ['nobody faulty', ['honest', 3], ['lazy', 7]],
  ];
  test.each(cases)(
    'beside %s is not counted and not paid, and no lie is accepted',
    (name, ...groups) => {
      let copies = 0;
      for (let run = 0; run < 1_000; run++) {
        const scene = play({ plan: seven, habits: cast(7, run, ...groups), run });
        expect(isLie(scene)).toBe(false);
        const verdicts = hiddenVerdicts(scene.lane, scene.rules);
        const paid = new Set(paidHiddenSlots(scene.lane, scene.rules));
        for (const [at, slot] of scene.lane.slots.entries()) {
          if (slot.proof === null || !sameBytes(slot.proof, madeUp(slot.seat, slot.wave))) continue;
          copies += 1;
          expect([verdicts[at] === 'agreed', paid.has(slot)]).toEqual([false, false]);
        }
      }
      // Only a lie leads to a wave after names, and so to something to copy.
      expect(copies > 100).toBe(name.includes('liar'));
    },
  );

  test('of what a liar tells outside, or what can be guessed, is counted: the page says so', () => {
    const told = (guessable: boolean): number => {
      const cast1 = (run: number) =>
        guessable
          ? cast(7, run, ['liar', 1], ['silent', 1], ['honest', 1], ['lazy', 7])
          : cast(7, run, ['leaker', 1], ['silent', 1], ['honest', 1], ['gossip', 7]);
      const runs = Array.from({ length: 1_000 }, (_, run) =>
        isLie(play({ plan: seven, habits: cast1(run), run, guessable })),
      );
      return runs.filter(Boolean).length / runs.length;
    };
    // The page names this share.
    expect(told(true)).toBe(0.277);
    expect(told(false)).toBe(0.277);
  });
});
