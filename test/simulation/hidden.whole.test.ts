// Goal: networks under the default rules agree and end every job, also with a silent seat.
// Method: the same seeded worlds, checker and faults as the campaigns. Then measure the virtual time
// from submission to settlement.
import { describe, expect, test } from 'vitest';
import { jobId } from '../../protocol/job/job.ts';
import { defaultRules } from '../../protocol/versions.ts';
import { linesElsewhere } from '../support/spec/line-shares.ts';
import { reachEveryLine } from '../support/spec/lines.ts';
import { type Case, caseOf, faultsOf } from './campaign.ts';
import { simulatedJob } from './network.ts';
import { weathers } from './weather.ts';
import { World } from './world.ts';

reachEveryLine(
  'replica',
  linesElsewhere('replica', [
    [74, 78],
    [80, 80],
  ]),
);

const hiddenCases = (seats: number, seeds: readonly number[], crashes: boolean): readonly Case[] =>
  seeds.map((seed) => ({ ...caseOf(seed, seats), crashes, version: defaultRules }));
const seeds = Array.from({ length: 25 }, (_, seed) => seed);

test('4 seats keep all invariants for every faulty role and network condition', () => {
  expect(faultsOf(hiddenCases(4, seeds, false))).toEqual([]);
});

test('4 seats keep all invariants through crashes', () => {
  expect(faultsOf(hiddenCases(4, seeds.slice(0, 10), true))).toEqual([]);
});

describe('time from submission to settlement', () => {
  /** The median over some seeds, in virtual milliseconds. */
  const medianMs = (seats: number): number => {
    const times = Array.from({ length: 9 }, (_, seed) => {
      const roles = new Map([[seed % seats, 'silent' as const]]);
      const world = new World({ seed, seats, weather: weathers.calm, roles });
      const node = world.nodes[(seed + 1) % seats]!;
      world.run(3_000 + 77 * seed, () => false);
      const signed = simulatedJob(world.network, node.state!.final.header, { subtasks: 1 });
      const begin = world.now;
      world.submit(node.seat, signed);
      const id = jobId(signed.job);
      expect(world.run(60_000, () => world.jobState(node, id)?.ended != null)).toBe(true);
      return world.now - begin;
    });
    return times.sort((a, b) => a - b)[4]!;
  };

  test('a job settles within two seconds with one silent seat of seven', () => {
    expect(medianMs(7)).toBeLessThan(2_000);
  });
});

test('lagging chain time catches up, with only heartbeat blocks while seats work', () => {
  const world = new World({ seed: 0, seats: 4, weather: weathers.calm });
  const node = world.nodes[0]!;
  const signed = simulatedJob(world.network, node.state!.final.header, { slowItemMs: 10_000 });
  world.submit(0, signed, { runMs: 100_000 });
  world.run(1_000, () => false);
  // A longer outage would end with a jump.
  for (const one of world.nodes) one.isolatedUntil = world.elapsedMs + 8_000;
  world.run(12_000, () => false);
  const before = node.state!.final.header;
  world.run(20_000, () => false);
  const after = node.state!.final.header;
  expect(after.height - before.height).toBeLessThan(16);
  expect(after.view - before.view, 'no leader is skipped').toBe(after.height - before.height);
  expect(after.timeMs - before.timeMs).toBeGreaterThan(22_000);
});

describe('a second wave', () => {
  /** Long enough to detect that a seat is absent. */
  const warmMs = 11_000;
  const settled = (role: 'silent' | 'lying', seat: number, runMs: number): World => {
    const world = new World({
      seed: 0,
      seats: 7,
      weather: weathers.calm,
      roles: new Map([[seat, role]]),
    });
    const node = world.nodes[0]!;
    world.run(warmMs, () => false);
    const signed = simulatedJob(world.network, node.state!.final.header, { slowItemMs: runMs / 3 });
    const id = jobId(signed.job);
    world.submit(0, signed, { runMs });
    expect(world.run(60_000, () => world.ended([id]))).toBe(true);
    expect(world.jobState(node, id)!.lanes.some(({ waves }) => waves.length > 1)).toBe(true);
    return world;
  };

  test('ends once it has its commits, without waiting for a heartbeat or an absent leader', () => {
    expect(settled('silent', 6, 30).elapsedMs - warmMs).toBeLessThan(2_400);
  });

  test('produces only heartbeat blocks while its seats work', () => {
    const { height, view } = settled('lying', 5, 18_000).nodes[0]!.state!.final.header;
    expect(height).toBeLessThan(40);
    expect(view, 'and no leader is skipped for waiting').toBe(height);
  });
});
