// Goal: after a power loss at any moment, a node restarts from its disk with a final chain that it had
// before, and remains bound by every message that it sent. A disk that loses a bucket is detected.
// Method: four drivers with in-memory stores in virtual time. The invariants are checked on every prefix
// of one node's writes, and that node is also stopped at some batches and restarted.
import { expect, test } from 'vitest';
import type { Bucket } from '../../../../node/base/interfaces.ts';
import { isLong, rounds, seedsUpTo } from '../../../support/effort.ts';
import { crashFaults, crashRun, cutEverywhere } from '../../../support/nodes/crash-run.ts';

const plans = [
  { seed: 1, lossPercent: 0 },
  { seed: 2, lossPercent: 15 },
  { seed: 4, lossPercent: 40 },
  ...seedsUpTo(rounds(12, 0)).map((seed) => ({ seed, lossPercent: (seed * 7) % 45 })),
];

test.each(plans)(
  'seed $seed, loss $lossPercent %: every disk state that a crash can leave is valid',
  async (plan) => {
    const { world, ended } = await crashRun(plan);
    expect(ended).toBe(true);
    expect(world.violations).toEqual([]);
    const { broken, cuts } = await cutEverywhere(world);
    expect([...broken]).toEqual([]);
    expect(cuts).toBeGreaterThan(20);
  },
);

const twins: readonly (readonly [Bucket, RegExp])[] = [
  ['vote', /votes durable/],
  ['statement', /statements durable/],
  ['proposal', /proposals durable/],
  ['ballot', /view goes on/],
  ['tree', /voted bodies/],
  ['state', /STORE_CORRUPT/],
  ['history', /STORE_CORRUPT/],
  ['block', /STORE_CORRUPT/],
  ['submission', /acknowledged/],
  ['certificate', /final kept/],
  ['height', /final found by hash/],
  ['job', /open jobs known/],
];

test('the invariants detect a disk that loses any one bucket', async () => {
  const { world } = await crashRun(plans[2]!);
  for (const [bucket, law] of twins) {
    const { broken } = await cutEverywhere(world, bucket);
    expect([...broken].join(), bucket).toMatch(law);
  }
});

test('the invariants detect a node that flushes only votes, only statements or nothing', async () => {
  const { world } = await crashRun(plans[0]!);
  const flushing = async (bucket: Bucket | null): Promise<string> => {
    const [host] = world.hosts;
    const written = host!.witness.written.map(({ changes }) => ({
      changes,
      durable: changes.some((change) => change.bucket === bucket),
    }));
    const hosts = [{ ...host!, witness: { ...host!.witness, written } }];
    const { network, now } = world;
    return [...(await cutEverywhere({ network, now, hosts })).broken].join();
  };
  expect(await flushing('vote')).toMatch(/statements durable/);
  expect(await flushing('statement')).toMatch(/votes durable/);
  expect(await flushing(null)).toMatch(/proposals durable.*acknowledged/);
});

const restarted = isLong ? plans : [plans[1]!];

test.each(restarted)(
  'a node restarted at a batch never contradicts itself, and jobs end',
  async (plan) => {
    const { world } = await crashRun(plan);
    const batches = world.hosts[0]!.witness.written.length;
    for (let batch = 0; batch < batches; batch += isLong ? 1 : 24)
      for (const when of ['before', 'after'] as const) {
        const cut = { batch, when, power: (batch + when.length) % 2 === 0 };
        expect(await crashFaults({ ...plan, cut }), JSON.stringify(cut)).toEqual([]);
      }
  },
);

test.each([-3_600_000, 3_600_000])(
  'a clock that is off by %i ms after a restart costs only views',
  async (clockMs) => {
    for (const batch of [3, 12]) {
      const cut = { batch, when: 'after', power: true, clockMs } as const;
      expect(await crashFaults({ ...plans[0]!, cut }), JSON.stringify(cut)).toEqual([]);
    }
  },
);

test('a node that restarts without its statements is caught equivocating', async () => {
  const found = new Set<string>();
  const isCaught = (): boolean =>
    [...found].some((one) => /^SIM10 equivocation.*abstain/.test(one));
  for (let batch = 8; batch < 40 && !isCaught(); batch += 2) {
    const cut = { batch, when: 'after', power: false } as const;
    for (const fault of await crashFaults({ ...plans[1]!, cut, forgets: 'statement' }))
      found.add(fault);
  }
  expect(isCaught(), [...found].join()).toBe(true);
});
