// Goal: whatever faulty seats and outsiders send, honest replicas store little of it and make progress.
// Method: each honest replica receives thousands of hostile messages while it works: either those that
// pass gossip validation, or all of them, as if its host did not validate.
import { expect, test } from 'vitest';
import { jobId } from '../../protocol/job/job.ts';
import type { Role } from './adversaries.ts';
import { runCase } from './campaign.ts';
import { sizes } from './checker.ts';
import { flood } from './flood.ts';
import { simulatedJob } from './network.ts';
import { weathers } from './weather.ts';
import { World } from './world.ts';

const rounds = 60;
const roundMs = 100;
const messagesARound = 25;

test.each([
  { seats: 4, judged: true },
  { seats: 7, judged: true },
  { seats: 4, judged: false },
])('memory stays bounded in a flood on $seats seats (validated: $judged)', ({ seats, judged }) => {
  const faulty = Array.from({ length: Math.floor((seats - 1) / 3) }, (_, i) => seats - 1 - i);
  const roles = new Map(faulty.map((seat): [number, Role] => [seat, 'silent']));
  const world = new World({ seed: 5, seats, weather: weathers.delayed, roles });
  const next = flood(world.network, faulty, 5);
  const ids = [1n, 2n, 3n].map((nonce) => {
    const signed = simulatedJob(world.network, world.nodes[0]!.state!.final.header, {
      nonce,
      slowItemMs: 2_000,
    });
    // The jobs stay open during the whole flood.
    world.submit(0, signed, { runMs: rounds * roundMs });
    return jobId(signed.job);
  });
  for (let round = 0; round < rounds; round++) {
    world.run(roundMs, () => false);
    for (const { seat, state } of world.honest())
      for (let i = 0; i < messagesARound; i++) {
        const [topic, bytes] = next(state!);
        world.inject(seat, topic, bytes, judged);
      }
  }
  for (const { state } of world.honest()) {
    for (const [name, size, limit] of sizes(state!, seats))
      expect(size, name).toBeLessThanOrEqual(limit);
    const { tree, orphans, wanted, pool } = state!;
    expect(tree.size + orphans.size).toBeLessThan(2 * (4 * seats + 64) + 20);
    expect(wanted.size).toBeLessThan(20);
    expect(pool.jobs.size).toBeLessThanOrEqual(ids.length);
  }
  expect(world.run(120_000, () => world.ended(ids))).toBe(true);
  expect(world.checker.violations).toEqual([]);
  for (const { state } of world.honest()) {
    const { jobs, statements } = state!.pool;
    expect([jobs.size, statements.size]).toEqual([0, 0]);
  }
  for (const id of ids) expect(world.jobState(world.honest()[0]!, id)?.state).toBe('settled');
});

test.each(['withholding', 'forging', 'equivocating'] as const)(
  'leaders that are %s break no invariant, and every job ends',
  (role) => {
    for (const seats of [4, 7])
      for (let seed = 0; seed < 8; seed++) {
        const { violations, ends } = runCase({ seed, seats, role, weather: 'shuffled' });
        expect(violations, `seed ${seed}`).toEqual([]);
        expect(ends).not.toContain(null);
      }
  },
);

test('honest replicas refuse a forged state root with BLOCK_STATE_ROOT', () => {
  const refused = new Set<string>();
  const { world } = runCase({ seed: 1, seats: 4, role: 'forging', weather: 'calm' });
  for (const { state } of world.honest())
    for (const { fault } of state!.tree.values()) if (fault !== null) refused.add(fault);
  expect(world.checker.notices.get('BLOCK_STATE_ROOT')).toBeGreaterThan(0);
  expect([...refused].filter((code) => code !== 'BLOCK_STATE_ROOT')).toEqual([]);
});
