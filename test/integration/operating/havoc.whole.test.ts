// Goal: any process can be killed at any time. Acknowledged jobs are kept and end, receipts verify, no
// seat signs two votes and all nodes share one chain. This file uses four nodes; test:long uses seven
// and 200 kills.
// Method: kill -9 real processes (`node start`) while submitting jobs over HTTP, then read all logs.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Fleet, inspect, startFleet } from '../../support/nodes/process-network.ts';
import { endsOf, wreakHavoc } from '../../support/nodes/random-kills.ts';

const msMax = 240_000;
let fleet: Fleet;
beforeAll(async () => {
  fleet = await startFleet(4);
});
afterAll(() => fleet?.remove(), msMax);

test('survives killing one of four nodes twice, then all four during a job', async () => {
  const report = await wreakHavoc(fleet, { seed: 7, rounds: 2, victims: 1, everyMs: 400 });
  expect(report.kills).toBe(2);
  expect(report.acknowledged.size).toBeGreaterThan(3);
  const ends = await endsOf(fleet, report, 120_000);
  expect([...ends.keys()]).toEqual(['settled JOB_SETTLED']);

  const last = await fleet.submit(0, 1);
  await Promise.all([0, 1, 2, 3].map((seat) => fleet.kill(seat)));
  await Promise.all([0, 1, 2, 3].map((seat) => fleet.start(seat)));
  const acknowledged = new Map([[last, 0]]);
  const after = await endsOf(fleet, { ...report, acknowledged }, 120_000);
  expect([...after.keys()]).toEqual(['settled JOB_SETTLED']);

  await fleet.stop();
  const { votes, doubles, forks, heights } = await inspect(fleet);
  expect(doubles).toEqual([]);
  expect(forks).toEqual([]);
  expect(votes).toBeGreaterThan(40);
  expect(Math.min(...heights)).toBeGreaterThan(10);
});
