/** Predicts and measures job outcomes on ten seats with lost messages, crashed seats and one liar. */
import { jobId } from '../../protocol/job/job.ts';
import { sameClaim } from '../../protocol/lane/common.ts';
import { genesisChain } from '../../protocol/ledger/chain.ts';
import { modelClaim } from './lane.ts';
import { simulatedJob } from './network.ts';
import { weathers } from './weather.ts';
import { World } from './world.ts';

const [seats, faulty, jobCount] = [10, 3, 20];
/** The virtual time limit for the jobs of a world. A tenth of it applies if no block is expected. */
const limitMs = 600_000;

export type Conditions = { readonly lossPercent: number; readonly crashed: number };
/** Fractions of all jobs. */
export type JobShares = { settled: number; firstDraw: number; wrong: number };

/**
 * Blocks need all but f seats, and lost messages are resent. A lane has two seats, because one may lie,
 * and the first draw is enough only if both are up and honest.
 */
export function predicted({ crashed }: Conditions): JobShares {
  if (crashed > faulty) return { settled: 0, firstDraw: 0, wrong: 0 };
  const good = seats - crashed - 1;
  return { settled: 1, firstDraw: (good * (good - 1)) / (seats * (seats - 1)), wrong: 0 };
}

export function measured({ lossPercent, crashed }: Conditions, worlds: number, liars = 1) {
  const counts: JobShares = { settled: 0, firstDraw: 0, wrong: 0 };
  const times: number[] = [];
  for (let seed = 0; seed < worlds; seed++) {
    const roles = new Map(Array.from({ length: liars }, (_, at) => [1 + at, 'lying'] as const));
    const weather = { ...weathers.calm, lossPercent };
    const world = new World({ seed: seed + 100 * lossPercent, seats, weather, roles });
    for (const node of world.nodes.slice(seats - crashed)) world.bury(node);
    const anchor = genesisChain(world.network.rules).header;
    const jobs = Array.from({ length: jobCount }, (_, at) => {
      const terms = { nonce: BigInt(at + 1), subtasks: 1, adversary: '1/10' } as const;
      const signed = simulatedJob(world.network, anchor, terms);
      world.submit(0, signed);
      return signed.job;
    });
    const ids = jobs.map(jobId);
    const records = () => ids.map((id) => world.jobState(world.nodes[0]!, id));
    world.run(crashed > faulty ? limitMs / 10 : limitMs, () =>
      records().every((one) => one?.ended),
    );
    if (world.checker.violations.length > 0) throw new Error(world.checker.violations[0]!.detail);
    times.push(world.elapsedMs);
    for (const [at, record] of records().entries()) {
      if (record?.state !== 'settled') continue;
      const { claim, waves } = record.lanes[0]!;
      counts.settled++;
      if (waves.length === 1) counts.firstDraw++;
      if (!sameClaim(claim!, modelClaim(jobs[at]!, {}, 1, 0))) counts.wrong++;
    }
  }
  const jobs = worlds * jobCount;
  const { settled, firstDraw, wrong } = counts;
  const medianMs = times.sort((a, b) => a - b)[worlds >> 1]!;
  return {
    settled: settled / jobs,
    firstDraw: firstDraw / jobs,
    wrong: wrong / jobs,
    jobs,
    medianMs,
  };
}

/**
 * The names of the fractions that differ from the prediction. `firstDraw` may be off by three standard
 * deviations. Above 10% loss its prediction is only an upper bound, because running seats can be too
 * late.
 */
export function deviations(found: ReturnType<typeof measured>, conditions: Conditions): string[] {
  const wanted = predicted(conditions);
  const spread = 3 * Math.sqrt((wanted.firstDraw * (1 - wanted.firstDraw)) / found.jobs);
  const excess = found.firstDraw - wanted.firstDraw;
  const isOff = excess > spread || (excess < -spread && conditions.lossPercent <= 10);
  const exact = (['settled', 'wrong'] as const).filter((name) => found[name] !== wanted[name]);
  return isOff ? [...exact, 'firstDraw'] : exact;
}
