// Goal: a job is not lost because its seats are late. A job that is open while the network is stalled
// or suspended resumes afterward. Chain time then catches up with the clock, but slowly enough for
// seats to run their lanes.
// Method: worlds in virtual time whose links are all cut for a while; the same world with leaders that
// ignore open jobs, which loses the job; and seats that need longer than a wave.
import { expect, test } from 'vitest';
import { jobId } from '../../protocol/job/job.ts';
import { genesisChain } from '../../protocol/ledger/chain.ts';
import { reachEveryLine } from '../support/spec/lines.ts';
import { linesBut } from './lone.ts';
import { loadMachine } from './mutant.ts';
import { simulatedJob } from './network.ts';
import { endOf } from './outage.ts';
import { weathers } from './weather.ts';
import { World } from './world.ts';

reachEveryLine('replica', linesBut(72, 73));

test.each([
  { seats: 4, seconds: 28, drawn: true },
  { seats: 4, seconds: 400, drawn: false },
  { seats: 7, seconds: 400, drawn: true },
  { seats: 4, seconds: 400, drawn: false, version: 5 },
  { seats: 7, seconds: 400, drawn: true, version: 5 },
  { seats: 4, seconds: 1_800, drawn: true, version: 2 },
  { seats: 7, seconds: 1_800, drawn: true, version: 2 },
])('$seats seats settle an open job in its first wave after an outage of $seconds s', (outage) => {
  const { afterMs, ...end } = endOf(outage);
  expect(end).toEqual({ state: 'settled', waves: 1 });
  expect(afterMs).toBeLessThan(10_000);
});

test('under rules 5, the job expires if leaders let chain time catch up immediately', async () => {
  const hasty = await loadMachine([
    {
      file: 'replica/propose.ts',
      text: 'return chain !== null && openJobs(chain).size > 0;',
      by: 'return false;',
    },
  ]);
  const outage = { seats: 4, seconds: 400, drawn: false, version: 5 };
  expect(endOf(outage, hasty)).toMatchObject({ state: 'expired', waves: 12 });
});

test('under rules 1, seats that need longer than three waves settle the job in the fourth', () => {
  const world = new World({ seed: 1, seats: 4, weather: weathers.calm, version: 1 });
  const signed = simulatedJob(world.network, genesisChain(world.network.rules).header);
  const id = jobId(signed.job);
  world.submit(0, signed, { runMs: 20_000 });
  expect(world.run(200_000, () => world.ended([id]))).toBe(true);
  const { state, lanes } = world.jobState(world.nodes[0]!, id)!;
  expect({ state, waves: lanes.map(({ waves }) => waves.length) }).toEqual({
    state: 'settled',
    waves: [4, 4],
  });
});
