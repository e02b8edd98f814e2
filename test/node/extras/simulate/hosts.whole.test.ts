// Goal: the simulator reproduces a run from its seed, injects the requested faults, shrinks a violation
// to a minimal set of steps, and rejects what it cannot simulate.
// Method: scenarios with hosts and collections, which need no program; each has a variant that must
// fail.
import { describe, expect, test } from 'vitest';
import {
  explore,
  noFaults,
  type Scenario,
  type SimulatedWorld,
  simulate,
} from '../../../../node/extras/simulate/index.ts';
import { gossip, handshake } from '../../../../programs/machines/people/simulation.ts';
import { latest, sum } from '../../../../protocol/collections/algebras.ts';

/**
 * Three hosts increment a counter in a collection, either with `add` or by reading and writing it back.
 */
const counting = (verb: 'add' | 'put'): Scenario => ({
  durationMs: 3_000,
  faults: { loss: 0.3, crashes: 0.2, partitions: 0.2 },
  setup(world) {
    let count = 0;
    const copies = ['a', 'b', 'c'].map((name) => {
      const host = world.host(name, () =>
        host.sometimes('counts', () => {
          count++;
          own[verb]('n', verb === 'add' ? 1 : (own.get('n') ?? 0) + 1);
        }),
      );
      const own = host.collection<number>('counts', verb === 'add' ? sum : latest);
      return own;
    });
    world.eventually('equal', () => new Set(copies.map((own) => own.root())).size === 1);
    world.eventually('exact', () => (copies[0]!.get('n') ?? 0) === count);
  },
});

describe('collections', () => {
  test('converge to the exact sum, but only if given time to settle', async () => {
    expect(await explore(counting('add'), { seeds: 5 })).toBeNull();
    const early = await explore({ ...counting('add'), settleMs: 0 }, { shrinkRuns: 0 });
    expect(early).toMatchObject({ violation: { name: 'equal' }, isMinimal: false });
  });

  test('a lost update is shrunk to a minimal set of steps', async () => {
    const scenario = { ...counting('put'), settleMs: 6_000 };
    const found = (await explore(scenario))!;
    const { seed, steps, violation } = found;
    expect(found).toMatchObject({ violation: { name: 'exact' }, isMinimal: true });
    expect(steps.filter(({ kind }) => kind === 'action')).toHaveLength(2);
    const stored = JSON.parse(JSON.stringify({ seed, steps }));
    expect(await simulate(scenario, stored)).toEqual({ seed, steps, violation, log: found.log });
    for (const at of steps.keys()) {
      const fewer = await simulate(scenario, { seed, steps: steps.toSpliced(at, 1) });
      expect(fewer.violation).toBeNull();
    }
  });

  test('a run is a function of its seed', async () => {
    const run = (seed: number) => simulate(counting('add'), { seed });
    expect(await run(1)).toEqual(await run(1));
    expect((await run(2)).log).not.toEqual((await run(1)).log);
  });
});

describe.each(Object.entries({ handshake, gossip }))('the %s example', (_name, example) => {
  test('succeeds if messages are repeated; otherwise one lost message breaks it', async () => {
    expect(await explore(example({ repeats: true }), { seeds: 20 })).toBeNull();
    const found = await explore(example({ repeats: false }));
    expect(found!.steps).toMatchObject([{ kind: 'lose' }]);
  });
});

describe('faults', () => {
  /** Sends 2,000 numbers, one every 50 ms, and returns those that arrive. */
  async function arrivals(faults: Scenario['faults']): Promise<number[]> {
    const got: number[] = [];
    const setup = (world: SimulatedWorld): void => {
      world.host('to', (to) => to.on('n', ({ value }) => got.push(value as number)));
      world.host('from', (from) =>
        from.every(50, () => world.nowMs <= 100_000 && from.send('to', 'n', world.nowMs / 50)),
      );
    };
    await simulate({ setup, faults: { ...noFaults, ...faults }, durationMs: 100_000 });
    return got;
  }
  const all = Array.from({ length: 2_000 }, (_, at) => at + 1);

  test('occur at the requested rates', async () => {
    expect(await arrivals({})).toEqual(all);
    expect((await arrivals({ loss: 0.3 })).length / 2_000).toBeCloseTo(0.7, 1);
    expect((await arrivals({ duplicates: 0.3 })).length / 2_000).toBeCloseTo(1.3, 1);
    const late = await arrivals({ delays: 0.3 });
    expect(late).not.toEqual(all);
    expect(late.toSorted((a, b) => a - b)).toEqual(all);
    for (const name of ['partitions', 'crashes'])
      expect((await arrivals({ [name]: 0.2 })).length).toBeLessThan(1_800);
  });

  test('a crash cancels timers and restarts the host, but keeps its collections', async () => {
    const seen: unknown[] = [];
    const setup = (world: SimulatedWorld): void => {
      world.host('a', (a) => {
        const starts = a.collection('starts', sum);
        starts.add('n', 1);
        a.after(1_000, () => seen.push([world.nowMs, starts.get('n')]));
      });
    };
    const steps = [{ atMs: 500, kind: 'crash', subject: 'a', occasion: 4, ms: 200 }] as const;
    await simulate({ setup }, { steps });
    expect(seen).toEqual([[1_700, 2]]);
  });
});

describe('mistakes', () => {
  test('an exception in a host is a violation', async () => {
    const found = await explore({
      setup: (world) => void world.host('a', (a) => a.sometimes('reads', () => JSON.parse('{'))),
    });
    expect(found).toMatchObject({
      violation: { name: 'a throws' },
      steps: [{ subject: 'a reads' }],
    });
  });

  test.each<[string, Scenario]>([
    ['setup function', {} as Scenario],
    ['unknown fault los', { setup() {}, faults: { los: 1 } as never }],
    ['from 0 to 1', { setup() {}, faults: { loss: 20 } }],
    ['durationMs', { setup() {}, durationMs: Number.POSITIVE_INFINITY }],
    ['snapshot', { setup() {}, from: '{}' }],
    ['async', { async setup() {} }],
    ['async', { setup: (world) => world.always('x', async () => false) }],
    ['taken', { setup: (world) => void [world.host('a'), world.host('a')] }],
    ['taken', { setup: (world) => void world.host('clock') }],
    ['loadMachine', { setup: (world) => void world.machine('m', 'counter' as never) }],
    ['during setup', { setup: (world) => void world.host('a', () => world.host('b')) }],
    ['has not started', { setup: (world) => world.host('a').on('x', () => {}) }],
    [
      'the message',
      { setup: (world) => void world.host('a', (a) => a.send('null', 'x'.repeat(33))) },
    ],
    ['interval', { setup: (world) => void world.host('a', (a) => a.every(0, () => {})) }],
    [
      'a cannot send x to bob: MACHINE_NAME',
      { setup: (world) => void world.host('a', (a) => a.send('bob', 'x')) },
    ],
  ])('are refused: %s', async (part, scenario) => {
    await expect(explore(scenario)).rejects.toMatchObject({
      code: 'SIMULATION_INVALID',
      message: expect.stringContaining(part),
    });
  });

  test('state kept outside of setup is detected', async () => {
    let runs = 0;
    const setup = (world: SimulatedWorld) => world.eventually('x', () => runs++ > 0);
    await expect(explore({ setup })).rejects.toMatchObject({ code: 'SIMULATION_UNREPEATABLE' });
  });

  test('an endless chain of timers is stopped', async () => {
    const setup = (world: SimulatedWorld): void => {
      world.host('a', function again(a) {
        a.after(0, () => again(a));
      });
    };
    await expect(simulate({ setup })).rejects.toMatchObject({ code: 'SIMULATION_ENDLESS' });
  });
});
