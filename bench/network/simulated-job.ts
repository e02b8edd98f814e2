/** Time one job in the simulator, in virtual time. */
import { jobId } from '../../protocol/job/job.ts';
import { defaultRules } from '../../protocol/versions.ts';
import { simulatedJob } from '../../test/simulation/network.ts';
import { weathers } from '../../test/simulation/weather.ts';
import { World } from '../../test/simulation/world.ts';

/** Milliseconds from submit to settled of a job of one item, if every message takes `hopMs`. */
export function simulatedSettleMs(seats: number, hopMs: number, seed: number): number {
  const weather = { ...weathers.calm, delayMinMs: hopMs, delaySpreadMs: 0 };
  const world = new World({ seed, seats, weather, version: defaultRules });
  const node = world.nodes[0]!;
  world.run(10_000, () => node.state!.finalRef.height >= 2);
  const signed = simulatedJob(world.network, node.state!.final.header, {
    input: { kind: 'generated', items: 1 },
    subtasks: 1,
  });
  const id = jobId(signed.job);
  const submittedAt = world.now;
  world.submit(0, signed);
  if (!world.run(120_000, () => world.jobState(node, id)?.state === 'settled'))
    throw new Error(`the job did not settle: seats ${seats}, seed ${seed}`);
  return world.now - submittedAt;
}
