/** Measure how often wrong results are accepted, by the seats of a lane and the kind of their errors. */
import { nativeSha256 } from '../../node/base/crypto.ts';
import { hash, installSha256 } from '../../protocol/crypto/hash.ts';
import { stream } from '../../protocol/crypto/stream.ts';
import { type Ratio, ratio } from '../../protocol/ratio.ts';
import { tableRisk } from '../../protocol/sampling/accept-table.ts';
import { cutLane, drawSeats } from '../../protocol/sampling/draw.ts';
import { drawBudget, waveTable } from '../../protocol/sampling/plan.ts';
import { claimOf, HiddenScene, truth } from '../../test/support/lane/scene.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { exactly } from '../support/measure.ts';

const seats = 64;
const adversarial = 13;
const sizes = [1, 2, 3, 4, 5, 6, 7, 8];
/** Percent of executions that go wrong: seldom by more seats at once than may be adversarial. */
const errorPercent = 10;

/** What a seat answers: 0 is the truth, and equal numbers are equal claims. */
const kinds = {
  'independent errors': (_seat: number, chance: number, own: number) =>
    chance < errorPercent ? own : 0,
  'errors that coincide': (_seat: number, chance: number) => (chance < errorPercent ? 1 : 0),
  'colluding seats': (seat: number) => (seat < adversarial ? 1 : 0),
} as const;
type Kind = keyof typeof kinds;

async function run(effort: Effort): Promise<readonly Row[]> {
  installSha256(nativeSha256);
  const runs = effort.runs(1_000);
  return (Object.keys(kinds) as Kind[]).flatMap((kind) =>
    sizes.map((perLane) => rowOf(kind, perLane, runs)),
  );
}

/** The least loss with which a lane has so many seats. */
function lossOf(perLane: number): Ratio {
  let [bad, all] = [1n, 1n];
  for (let seat = 0; seat < perLane; seat++) {
    bad *= BigInt(adversarial - seat);
    all *= BigInt(seats - seat);
  }
  return ratio(2n * drawBudget([0]) * BigInt(Math.floor(seats / perLane)) * bad, all);
}

function rowOf(kind: Kind, perLane: number, runs: number): Row {
  const lanesMax = Math.floor(seats / perLane);
  const loss = lossOf(perLane);
  let wrong = 0;
  for (let lane = 0; lane < runs; lane++) if (isWrong(kind, perLane, loss, lane)) wrong += 1;
  const question = { seats, adversarial, loss, lanesMax, perLane, skippedViews: [0] };
  // Of one lane and one draw: that of a job is for all of them, and ends at 1.
  const bound = tableRisk(waveTable(question), adversarial)!;
  const share = Number(bound.numerator) / Number(bound.denominator);
  const figure = (100 * wrong) / runs;
  return {
    what: `${perLane} ${perLane === 1 ? 'seat' : 'seats'}: ${kind}`,
    unit: '% accepted',
    figure: exactly(figure),
    ...(share >= 1
      ? {}
      : {
          against: {
            name: 'bound of a lane',
            figure: exactly(100 * share),
            ratio: exactly(figure / (100 * share)),
          },
        }),
    note: `${wrong} of ${runs} lanes`,
  };
}

function isWrong(kind: Kind, perLane: number, loss: Ratio, run: number): boolean {
  const network = hash('dev', kind, perLane);
  const faulty = Math.floor((seats - 1) / 3);
  const lanesMax = Math.floor(seats / perLane);
  const scene = new HiddenScene({
    ...{ seats, adversarial, perLane, lanesMax, faulty, loss, waves: 12, hasOneOrder: true },
  });
  const chance = stream(hash('dev', 'errors', network, run));
  const order = drawSeats({ network, height: run, wave: 0, beacon: hash('dev', run, 0), seats });
  const answers = new Map<string, number>();
  while (scene.lane.outcome === 'open') {
    const wave = scene.lane.waves.length;
    if (wave === 0 || scene.wave.closed !== null) {
      if (wave > 0) scene.height -= 1;
      scene.draw(wave === 0 ? cutLane(order, perLane, 0) : order);
    }
    const words = scene.lane.slots.map(({ seat, wave: drawn }) => {
      const key = `${drawn}/${seat}`;
      const answer = answers.get(key) ?? kinds[kind](seat, chance.below(100), 2 + answers.size);
      answers.set(key, answer);
      return [seat, answer === 0 ? truth : claimOf(answer)] as const;
    });
    // All commits first: a name is only taken when nobody else can commit.
    for (const [seat, claim] of words) scene.say(scene.commit(seat, claim));
    for (const [seat, claim] of words) scene.say(scene.name(seat, claim));
    for (const [seat, claim] of words) scene.say(scene.publish(seat, claim));
    scene.end(60_000);
  }
  const { accepted, published } = scene.lane;
  return accepted !== null && published[accepted]!.claim !== truth;
}

export const errorRates: Benchmark = {
  name: 'errors',
  question: 'How often is a wrong result accepted, for one to eight seats a lane?',
  run,
};
