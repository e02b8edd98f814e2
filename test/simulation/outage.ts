/** A world whose links are all cut while a job is open. */

import { jobId } from '../../protocol/job/job.ts';
import { genesisChain } from '../../protocol/ledger/chain.ts';
import { simulatedJob } from './network.ts';
import { weathers } from './weather.ts';
import { World } from './world.ts';

export type Outage = {
  readonly seats: number;
  readonly seconds: number;
  readonly drawn: boolean;
};

/**
 * Runs a job whose lanes take 1.5 s through an outage that starts before or after the draw. Returns how
 * the job ended, and how long after the outage.
 */
export function endOf({ seats, seconds, drawn }: Outage) {
  const world = new World({ seed: 1, seats, weather: weathers.calm });
  // Windows depend on the time that a job declares: six items take 1.5 s.
  const signed = simulatedJob(world.network, genesisChain(world.network.rules).header, {
    slowItemMs: 250,
  });
  const id = jobId(signed.job);
  const node = world.nodes[0]!;
  const record = () => world.jobState(node, id);
  world.submit(0, signed, { runMs: 1_500 });
  const isThere = () => record() !== null && (!drawn || record()!.plan !== null);
  if (!world.run(60_000, isThere)) throw new Error('the job was not ordered');
  for (const one of world.nodes) one.isolatedUntil = world.elapsedMs + seconds * 1_000;
  world.run(seconds * 1_000, () => false);
  const healedMs = world.elapsedMs;
  if (!world.run(900_000, () => world.ended([id]))) throw new Error('the job does not end');
  const { state, lanes } = record()!;
  const waves = Math.max(...lanes.map((lane) => lane.waves.length));
  return { state, waves, afterMs: world.elapsedMs - healedMs };
}
