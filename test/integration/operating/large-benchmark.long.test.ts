// Goal: the benchmark of large networks keeps working, and its model adds up.
// Method: its simulated seats take a real node through every role once; they throw if the node does not
// vote, collect or settle. The model is compared with sums of round figures.
import { expect, test } from 'vitest';
import { breakEvenMs, networkMs, replicasMs } from '../../../bench/network/large/model.ts';
import { measureOneNode } from '../../../bench/network/large/one-node.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';

test('a real node collects votes and settles jobs among 39 simulated seats', async () => {
  const { collectorMs } = await measureOneNode(packageRoot, 40, { runs: () => 1 });
  expect(collectorMs).not.toBeNull();
});

test('a job pays for its executions, its lanes and the heartbeats while it runs', () => {
  const costs = { seats: 64, blockMs: 28, shortJobMs: 100, allLanesMs: 200, idleMsPerSecond: 10 };
  expect(networkMs(costs, 100, 5e6)).toBeCloseTo(12 * 100 + 64 * (100 + 2));
  expect(networkMs(costs, 60_000, 5e6)).toBeCloseTo(12 * 60_000 + 64 * (200 + 240));
  const evenMs = breakEvenMs((ms) => networkMs(costs, ms, 5e6) / replicasMs(costs, ms));
  expect(evenMs / ((64 * (100 - 28)) / (64 - 12 - 64 * 0.02))).toBeCloseTo(1, 1);
});
