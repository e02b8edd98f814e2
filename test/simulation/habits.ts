/** Plays lanes on the real draw and rules, with seats that work, copy, guess, lie or keep silent. */
import { assert } from '../../protocol/assert.ts';
import { hash } from '../../protocol/crypto/hash.ts';
import { stream } from '../../protocol/crypto/stream.ts';
import { cutLane, drawSeats } from '../../protocol/sampling/draw.ts';
import type { DrawPlan } from '../../protocol/sampling/plan.ts';
import { claimOf, HiddenScene, truth } from '../support/hidden-scene.ts';

/**
 * honest: works. copier: repeats the most common name, with a proof of its own, if there is one; else it
 * works. gossip: the same, but believes claims that are told outside. The others are adversarial. liar:
 * one common lie, always told at once. sly: the lie, but silent where it cannot win. leaker: a liar that
 * tells the lie outside. silent, keeper: keep back what the lane needs. late: a liar that commits
 * only once a further wave is drawn. guesser: does not work, and makes a claim up.
 */
export type Habit =
  | 'honest'
  | 'copier'
  | 'gossip'
  | 'guesser'
  | 'liar'
  | 'sly'
  | 'leaker'
  | 'silent'
  | 'keeper'
  | 'late';

const lie = claimOf(1);
export const madeUp = (seat: number, wave: number): Uint8Array =>
  hash('dev', 'made up', seat, wave);
const network = hash('dev', 'the bound of hidden claims');

type Play = {
  readonly plan: DrawPlan;
  readonly habits: readonly Habit[];
  readonly run: number;
  /** Beacons of which the adversary takes the one that it likes best. */
  readonly choices?: number;
  /** Lies that anyone can guess. */
  readonly guessable?: boolean;
  /** Told of each seat that runs the program. */
  readonly onWork?: (seat: number) => void;
};

/** Plays one lane to its end. */
export function play({
  plan,
  habits,
  run,
  choices = 1,
  guessable = false,
  onWork,
}: Play): HiddenScene {
  const { seats, adversarial, perLane, lanesMax } = plan;
  const faulty = Math.floor((seats - 1) / 3);
  const scene = new HiddenScene({
    ...{ seats, adversarial, perLane, lanesMax, faulty, waves: 12 },
    loss: plan.loss,
  });
  const isBad = (seat: number): boolean => !['honest', 'copier', 'gossip'].includes(habits[seat]!);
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
    assert(block < 400, 'a lane ends');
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
          isTold && hasName && (habit === 'gossip' || (habit === 'copier' && guessable));
        if (habit === 'guesser') claimed.set(key, claimOf(2 + seat));
        else if (isBad(seat) && habit !== 'keeper') claimed.set(key, lie);
        else if (believes) claimed.set(key, lie);
        else claimed.set(key, habit === 'copier' && hasName ? 'copy' : truth);
        if (claimed.get(key) === truth) onWork?.(seat);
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

export const isLie = ({ lane }: HiddenScene): boolean =>
  lane.accepted !== null && lane.published[lane.accepted]!.claim === lie;

/** A number of seats with these habits, by chance; all others have the last one. */
export function cast(seats: number, run: number, ...groups: readonly [Habit, number][]): Habit[] {
  const order = stream(hash('dev', 'cast', run)).shuffled(seats);
  const habits = new Array<Habit>(seats).fill(groups.at(-1)![0]);
  let at = 0;
  for (const [habit, count] of groups)
    for (let i = 0; i < count && at < seats; i++) habits[order[at++]!] = habit;
  return habits;
}
