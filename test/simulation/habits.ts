/** Simulates lanes with the real draw and rules, and seats that work, copy, guess, lie or stay silent. */
import { assert } from '../../protocol/assert.ts';
import { hash } from '../../protocol/crypto/hash.ts';
import { stream } from '../../protocol/crypto/stream.ts';
import { cutLane, drawSeats } from '../../protocol/sampling/draw.ts';
import type { DrawPlan } from '../../protocol/sampling/plan.ts';
import { claimOf, HiddenScene, truth } from '../support/lane/scene.ts';

/**
 * How a seat behaves. All habits except the first three are adversarial.
 * - honest: runs the program.
 * - copier: repeats the most common name, if there is one, with its own proof. Otherwise runs the
 *   program.
 * - gossip: like a copier, but also believes claims that are shared outside the protocol.
 * - liar: always reports the common lie immediately.
 * - sly: reports the lie, but stays silent if it cannot win.
 * - leaker: a liar that also shares the lie outside the protocol.
 * - silent, keeper: withhold what the lane needs.
 * - late: a liar that commits only after a further wave is drawn.
 * - guesser: makes up a claim without running the program.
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
  /** The number of beacons from which the adversary picks the most favorable. */
  readonly choices?: number;
  /** Whether anyone can guess the lie. */
  readonly guessable?: boolean;
  /** Called for each seat that runs the program. */
  readonly onWork?: (seat: number) => void;
};

/** Simulates one lane until it ends. */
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
  const isLeaked = guessable || habits.includes('leaker');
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
          isLeaked && hasName && (habit === 'gossip' || (habit === 'copier' && guessable));
        if (habit === 'guesser') claimed.set(key, claimOf(2 + seat));
        else if (isBad(seat) && habit !== 'keeper') claimed.set(key, lie);
        else if (believes) claimed.set(key, lie);
        else claimed.set(key, habit === 'copier' && hasName ? 'copy' : truth);
        if (claimed.get(key) === truth) onWork?.(seat);
      }
      const claim = claimed.get(key)!;
      // A copier can only repeat a name, so its proof is made up.
      const made = claim === 'copy' ? madeUp(seat, wave) : undefined;
      const reported = claim === 'copy' ? truth : claim;
      scene.say(scene.commit(seat, reported, made));
      names.push(() => scene.say(scene.name(seat, reported, made)));
      if (habit !== 'keeper' && made === undefined)
        publications.push(() => scene.say(scene.publish(seat, reported)));
    }
    // Everything goes into one block, which suits liars best: a name is accepted only when no other
    // seat can still commit.
    for (const say of [...names, ...publications]) say();
    scene.end(4_000);
  }
  return scene;
}

export const isLie = ({ lane }: HiddenScene): boolean =>
  lane.accepted !== null && lane.published[lane.accepted]!.claim === lie;

/** Assigns each habit to the given number of random seats. The remaining seats get the last habit. */
export function cast(seats: number, run: number, ...groups: readonly [Habit, number][]): Habit[] {
  const order = stream(hash('dev', 'cast', run)).shuffled(seats);
  const habits = new Array<Habit>(seats).fill(groups.at(-1)![0]);
  let at = 0;
  for (const [habit, count] of groups)
    for (let i = 0; i < count && at < seats; i++) habits[order[at++]!] = habit;
  return habits;
}
