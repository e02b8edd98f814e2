// Goal: the invariants of test/node/validator/runtime/crash-points.whole.test.ts hold at every batch, under many
// network conditions.
// Method: the same nodes. One of them is stopped before and after each batch that it writes, with and
// without a power loss. SEED=… runs a single seed.
import { expect, test } from 'vitest';
import { crashFaults, crashRun, cutEverywhere } from '../../../support/nodes/crash-run.ts';

const first = Number(process.env.SEED ?? 1);
const seeds = Array.from({ length: process.env.SEED === undefined ? 12 : 1 }, (_, i) => first + i);

test.each(seeds)(
  'seed %i: a node stopped at any batch never contradicts itself, and jobs end',
  async (seed) => {
    const plan = { seed, lossPercent: (seed * 7) % 45 };
    const { world, ended } = await crashRun(plan);
    expect([ended, world.violations]).toEqual([true, []]);
    const { broken, cuts } = await cutEverywhere(world);
    expect([...broken]).toEqual([]);
    for (let batch = 0; batch < cuts; batch++)
      for (const when of ['before', 'after'] as const) {
        const cut = { batch, when, power: (batch + when.length) % 2 === 0 };
        expect(await crashFaults({ ...plan, cut }), JSON.stringify(cut)).toEqual([]);
      }
  },
);
