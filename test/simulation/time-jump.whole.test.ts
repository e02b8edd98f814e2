// Goal: chain time is current soon after an outage of any length. Open jobs, groups, storing
// and evidence survive the jump, and no leader can move chain time ahead of honest clocks.
// Method: worlds in virtual time whose machines all stop, and return with later clocks. The same worlds
// fail with deadlines that follow the clock, and with voters that ignore their clocks.
import { beforeAll, describe, expect, test } from 'vitest';
import { jobId } from '../../protocol/job/job.ts';
import { machineStore } from '../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { tableStore } from '../../protocol/ledger/tables/store.ts';
import { jumpTimeMsMax } from '../../protocol/ledger/time-jump.ts';
import { defaultRules } from '../../protocol/versions.ts';
import { linesElsewhere } from '../support/spec/line-shares.ts';
import { reachEveryLine } from '../support/spec/lines.ts';
import { type Dating, hostileLeader, loadHostileTime } from './hostile-time.ts';
import { laboratory, lone } from './lone.ts';
import { type Machine, realMachine } from './machine.ts';
import { type MixedCase, runMixed, smallPoolBuild } from './mixed.ts';
import type { Actor, Scene } from './mixed-clients.ts';
import { loadMachine } from './mutant.ts';
import { simulatedJob } from './network.ts';
import { switchWorld } from './switch.ts';
import { weathers } from './weather.ts';
import { type Plan, World } from './world.ts';

reachEveryLine('replica', linesElsewhere('replica', [[94, 95]]));

const dayMs = 86_400_000;
const yearMs = 365 * dayMs;
const recoveryMs = 120_000;

type OutageKind = 'restart' | 'suspension';

/** Stops all machines, and lets them continue with later clocks. A suspended machine keeps its memory. */
function interrupt(world: World, outageMs: number, kind: OutageKind): void {
  if (kind === 'restart') for (const node of world.nodes) world.bury(node);
  for (const node of world.nodes) node.clockOffset += outageMs;
  for (const node of world.nodes) world.raise(node);
}

/** How far the last final block of a machine is behind its clock. */
function lagMs(world: World, machine = 1): number {
  const { clockOffset, state } = world.nodes[machine]!;
  return world.now + clockOffset - state!.final.header.timeMs;
}

function newWorld(plan: Partial<Plan>): World {
  return new World({ seed: 1, seats: 4, weather: weathers.calm, ...plan });
}

/** Interrupts a world right after it has drawn a job whose lanes take 1.5 s. */
function runOutage(world: World, outageMs: number, kind: OutageKind, limitMs = recoveryMs) {
  const node = world.nodes[1]!;
  const signed = simulatedJob(world.network, node.state!.final.header, { slowItemMs: 250 });
  const id = jobId(signed.job);
  world.submit(1, signed, { runMs: 1_500 });
  expect(world.run(60_000, () => world.jobState(node, id)?.plan != null)).toBe(true);
  interrupt(world, outageMs, kind);
  const isCurrent = world.run(limitMs, () => world.ended([id]) && lagMs(world) < 5_000);
  const { state, lanes } = world.jobState(node, id)!;
  const waves = Math.max(...lanes.map((lane) => lane.waves.length));
  return { isCurrent, state, waves, violations: world.checker.violations };
}

const recovered = { isCurrent: true, state: 'settled', waves: 1, violations: [] };

describe.each(['restart', 'suspension'] as const)('after a %s', (kind) => {
  test.each([8_000, 12_000, 20_000, 600_000, 2 * dayMs, yearMs])(
    'chain time is current and an open job settles in its first wave: %i ms',
    (outageMs) => expect(runOutage(newWorld({}), outageMs, kind)).toEqual(recovered),
  );

  test('a pause of three seconds needs no jump', () => {
    const world = newWorld({});
    const outcome = runOutage(world, 3_000, kind);
    expect(outcome).toMatchObject({ isCurrent: true, state: 'settled' });
    expect(new StateCursor(world.nodes[1]!.state!.final.map).skippedMs()).toBe(0);
  });
});

test.each([1, 2, 3])(
  'seven seats recover with lost messages and skewed clocks (seed %i)',
  (seed) => {
    const world = newWorld({ seed, seats: 7, weather: weathers.lossy, skewMs: 300 });
    expect(runOutage(world, yearMs, 'restart')).toMatchObject({
      ...recovered,
      waves: expect.any(Number),
    });
  },
);

test('a network that switches from rules 5 while it is a year behind catches up', () => {
  const { world, top, submit, violations } = switchWorld({}, { version: 5 }, () => ({ ready: 6 }));
  const id = submit(5_000);
  world.run(60_000, () => world.jobState(world.nodes[0]!, id)?.plan != null);
  interrupt(world, yearMs, 'restart');
  expect(top(0).version).toBe(5);
  expect(world.run(recoveryMs, () => lagMs(world) < 5_000 && world.ended([id]))).toBe(true);
  expect([top(0).version, world.jobState(world.nodes[0]!, id)!.state]).toEqual([6, 'settled']);
  expect(violations()).toEqual([]);
});

test('a leader whose clock is ten minutes fast moves no time, and still gets blocks', () => {
  const world = newWorld({});
  world.nodes[0]!.clockOffset = 600_000;
  const signed = simulatedJob(world.network, world.nodes[1]!.state!.final.header, {
    slowItemMs: 10_000,
  });
  world.submit(1, signed, { runMs: 40_000 });
  const proposers: number[] = [];
  world.watchers.push(({ seat }, effect) => {
    if (seat === 1 && effect.kind === 'finalize')
      proposers.push(...effect.blocks.map(({ header }) => header.proposer));
  });
  world.run(40_000, () => false);
  expect(proposers).toContain(0);
  expect(new StateCursor(world.nodes[1]!.state!.final.map).skippedMs()).toBe(0);
});

describe('a hostile leader', () => {
  const datings: Readonly<Record<string, Dating>> = {
    'a day ahead': (nowMs) => nowMs + dayMs,
    'at the latest valid time': () => jumpTimeMsMax,
    'as far ahead as the slack allows': (nowMs) => nowMs + 1_000,
    'with the shortest jump': (_, parentMs) => parentMs + 4_001,
    'with the longest ordinary step': (_, parentMs) => parentMs + 4_000,
    'with the shortest step': () => 0,
  };
  let hostile: Machine;
  beforeAll(async () => {
    hostile = await loadHostileTime();
  });

  /** Also returns how far a final block was ahead of the clock at most. */
  function runHostile(machine: Machine, dating: Dating, seat: number) {
    Object.assign(hostileLeader, { seat, dating });
    const world = newWorld({ machine });
    let aheadMs = 0;
    world.watchers.push((node, effect) => {
      if (effect.kind !== 'finalize') return;
      aheadMs = Math.max(aheadMs, effect.chain.header.timeMs - world.now - node.clockOffset);
    });
    const outcome = runOutage(world, 60_000, 'restart');
    world.run(15_000, () => false);
    return { ...outcome, aheadMs };
  }

  test.each(Object.entries(datings))('that dates its blocks %s gains nothing', (_, dating) => {
    for (const seat of [0, 1, 2, 3]) {
      const { aheadMs, ...outcome } = runHostile(hostile, dating, seat);
      expect(outcome).toMatchObject({ ...recovered, waves: expect.any(Number) });
      expect(aheadMs).toBeLessThanOrEqual(1_000);
    }
  });

  test('moves chain time ahead if voters ignore their clocks', async () => {
    const text = 'if (entry.header.timeMs > state.now + slack) {';
    const careless = await loadHostileTime([{ file: 'replica/tree.ts', text, by: 'if (false) {' }]);
    Object.assign(hostileLeader, { seat: 0, dating: datings['a day ahead'] });
    const world = newWorld({ machine: careless });
    expect(world.run(60_000, () => lagMs(world) < -1_000)).toBe(true);
  });
});

describe('tables and machines', () => {
  const one: MixedCase = {
    seed: 1,
    version: defaultRules,
    target: defaultRules,
    weather: 'calm',
    role: 'lying',
    crashes: false,
    partition: false,
    isLarge: false,
    hasDecisions: false,
  };
  const isStoring = ({ laws, tables }: Scene): boolean =>
    tables.some(
      (table) =>
        tableStore(new StateCursor(laws.top.map)).run(table).get()?.stage.kind === 'storing',
    );
  const runsGroup = ({ laws }: Scene): boolean => {
    const { cursor, task } = machineStore(new StateCursor(laws.top.map));
    return cursor.open().some((id) => task(id).get()?.kind === 'group');
  };

  /** Interrupts the world at a moment, and waits until chain time has jumped. */
  const outageWhile = (isMoment: (scene: Scene) => boolean, outageMs: number, kind: OutageKind) =>
    function* (scene: Scene): Actor {
      while (!isMoment(scene)) yield;
      interrupt(scene.world, outageMs, kind);
      while (lagMs(scene.world) > 15_000) yield;
    };
  const outages = (outageMs: number, kind: OutageKind) => [
    outageWhile(isStoring, outageMs, kind),
    outageWhile(runsGroup, outageMs, kind),
  ];

  test.each([
    [1, 20_000, 'suspension'],
    [2, 600_000, 'restart'],
    [3, yearMs, 'restart'],
    [4, yearMs, 'suspension'],
  ] as const)('lose and repeat nothing (seed %i, %i ms, %s)', async (seed, outageMs, kind) => {
    const { violations, counts } = runMixed(
      { ...one, seed },
      await build,
      undefined,
      outages(outageMs, kind),
    );
    expect(violations).toEqual([]);
    expect(counts['batches done']).toBeGreaterThan(0);
    expect(counts['batches TABLE_NOT_STORED']).toBeUndefined();
    expect(counts['batches TABLE_JOB_FAILED']).toBeUndefined();
  });
  const build = smallPoolBuild();

  test('lose a storing transition if deadlines follow the clock', async () => {
    const cut = { file: 'ledger/state.ts', text: 'timeMs - this.skippedMs()', by: 'timeMs' };
    const twin = { machine: await loadMachine([cut]), capacity: 0 };
    const { counts, violations } = runMixed(one, twin, undefined, outages(600_000, 'restart'));
    expect([...Object.keys(counts), ...violations].join()).toContain('TABLE_NOT_STORED');
  });
});

test('an accusation that waits during a jump gets a new deadline', () => {
  const lab = laboratory(4, 1, defaultRules, { epochMs: dayMs });
  const replica = lone(lab, { machine: realMachine });
  const deadlines = (): number[] =>
    [...replica.state().pool.transactions.waiting.values()].map((one) => one.transaction.latestMs);
  const jump = lab.block(lab.genesis, lab.viewOf(1), { timeMs: lab.network.startMs + yearMs });
  for (const block of [lab.genesis.hash, jump.hash]) replica.voted(lab.vote(3, 'notar', 1, block));
  expect(deadlines()).toEqual([lab.network.startMs + 60_000]);
  replica.tick(yearMs);
  replica.settle(jump);
  expect(deadlines()).toEqual([lab.network.startMs + yearMs + 60_000]);
});
