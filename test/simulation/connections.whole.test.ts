// Goal: after a broken connection, writes do not wait for a timeout, and false reports do no harm.
// Method: whole replicas in virtual time, whose hosts report stopped machines, or report at random.

import { expect, test } from 'vitest';
import { quickParameters } from '../../protocol/ledger/genesis.ts';
import { rounds, seedsUpTo } from '../support/effort.ts';
import { linesElsewhere } from '../support/spec/line-shares.ts';
import { reachEveryLine } from '../support/spec/lines.ts';
import { order } from './epochs.ts';
import { simulatedNetwork } from './network.ts';
import { chance } from './random.ts';
import { weathers } from './weather.ts';
import { World } from './world.ts';
import { median, Writes } from './writes.ts';

reachEveryLine('replica', linesElsewhere('replica', [[98, 98]]));

const { viewTimeoutMs } = quickParameters;
const weather = { ...weathers.calm, delaySpreadMs: 0 };

/** The times of ten writes a second, for four seconds. */
function steady(writes: Writes, beforeEach: () => void = () => {}): number[] {
  const tags = Array.from({ length: 40 }, () => {
    beforeEach();
    const tag = writes.order();
    writes.pass(100);
    return tag;
  });
  expect(new Set(writes.finish())).toEqual(new Set(['done']));
  expect(writes.world.checker.violations).toEqual([]);
  return tags.map((tag) => writes.tookMs.get(tag)!);
}

test.each([true, false])(
  'after a crash, writes wait for a timeout unless it is reported: %s',
  (reportsConnections) => {
    const writes = new Writes({ weather, reportsConnections });
    const { world } = writes;
    const healthyMs = median(writes.lone(5).map(({ ms }) => ms));
    world.bury(world.nodes[3]!);
    const tookMs = steady(writes);
    if (reportsConnections) {
      expect(Math.max(...tookMs)).toBeLessThan(viewTimeoutMs / 4);
      expect(median(tookMs)).toBeLessThanOrEqual(1.25 * healthyMs);
    } else {
      expect(Math.max(...tookMs)).toBeGreaterThan(viewTimeoutMs);
      expect(median(tookMs)).toBeGreaterThan(3 * healthyMs);
    }
    world.raise(world.nodes[3]!);
    writes.pass(weather.delayMinMs);
    expect(world.nodes[0]!.state!.disconnected.size).toBe(0);
  },
);

test.each(seedsUpTo(rounds(40, 1)))(
  'all writes end beside a dead seat and false reports, seed %i',
  (seed) => {
    const writes = new Writes({ seed, weather: weathers.calm });
    const { world } = writes;
    const { below, percent } = chance(seed, 'reports');
    world.bury(world.nodes[3]!);
    steady(writes, () => {
      for (const node of world.nodes) world.report(node, below(5), percent(25));
    });
    expect(Math.max(...writes.tookMs.values())).toBeLessThan(4 * viewTimeoutMs);
  },
);

test('votes refute reports that every connection has broken', () => {
  const writes = new Writes({ weather });
  const { world } = writes;
  for (const node of world.nodes)
    for (const peer of world.nodes) if (peer !== node) world.report(node, peer.seat, false);
  expect(Math.max(...writes.lone(5).map(({ ms }) => ms))).toBeLessThan(viewTimeoutMs / 4);
  expect(world.nodes.map(({ state }) => state!.disconnected.size)).toEqual([0, 0, 0, 0]);
});

test('a replica forgets the report about a seat that has left', () => {
  const { publicKey: key } = simulatedNetwork(5, 1).keys(4);
  const genesis = { epochMs: 3_000, leastBond: 1n, accounts: [{ key, tokens: 1_000n }] };
  const world = new World({ seed: 1, seats: 5, weather, genesis, reportsConnections: true });
  const state = () => world.nodes[0]!.state!;
  world.bury(world.nodes[4]!);
  world.run(100, () => false);
  expect(state().disconnected.size).toBe(1);
  order(world, 0, 4, { kind: 'leave', key });
  expect(world.run(30_000, () => state().rules.ledger.seats.length === 4)).toBe(true);
  expect(state().disconnected.size).toBe(0);
});

test('a network with collectors ignores reports', () => {
  const world = new World({ seed: 1, seats: 18, weather });
  world.report(world.nodes[0]!, 1, false);
  expect(world.nodes[0]!.state!.disconnected.size).toBe(0);
});
