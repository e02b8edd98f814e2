// Goal: a network of any rules neither stalls nor forks while its validators are upgraded one by one, reaches rules 8,
// and loses no job, with crashes and hostile leaders. Rules 7 change only with the operators' agreement.
// Method: seeded worlds of real replicas in virtual time, whose machines know different versions. Planted bugs must be caught.
import { expect, test } from 'vitest';
import { fixedTermMs } from '../../protocol/ledger/epochs/switch.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { rounds, seedsUpTo } from '../support/effort.ts';
import type { Machine } from './machine.ts';
import { loadMachine } from './mutant.ts';
import { type RollingCase, rollingCaseOf, rollingWorld, runRolling } from './rolling-upgrade.ts';
import type { SwitchWorld } from './switch.ts';

const calm: RollingCase = {
  seed: 2,
  version: 1,
  hasEpochs: false,
  seats: 4,
  role: 'none',
  weather: 'calm',
  crashes: false,
};

const versionsOf = ({ world }: SwitchWorld) =>
  world.nodes.map(({ state }) => state?.rules.ledger.version ?? 'down');
const wait = ({ world }: SwitchWorld, ms: number) => world.run(ms, () => false);

function install(scene: SwitchWorld, ...machines: number[]): void {
  for (const machine of machines) scene.restart(machine, { release: 'this', ready: 8 });
}

function settlesJob({ world, submit }: SwitchWorld): boolean {
  const job = submit(10);
  return world.run(60_000, () => world.jobState(world.nodes[0]!, job)?.state === 'settled');
}

test('worlds with crashes and faulty seats reach rules 8 without a violation', () => {
  const total: Record<string, number> = {};
  for (const one of seedsUpTo(rounds(2_000, 14)).map(rollingCaseOf)) {
    const { violations, counts } = runRolling(one);
    expect(violations, JSON.stringify(one)).toEqual([]);
    for (const [name, count] of Object.entries(counts)) total[name] = (total[name] ?? 0) + count;
  }
  for (const name of ['acrossSwitch', 'refunds', 'stops', 'lateSwitches', 'crashes'])
    expect(total[name], name).toBeGreaterThan(0);
});

test.each([
  { version: 1, hasEpochs: false },
  { version: 6, hasEpochs: true },
])('two of four upgraded validators lose no view, and a third switches %j', (network) => {
  const scene = rollingWorld({ ...calm, ...network });
  install(scene, 0, 1);
  wait(scene, 10_000);
  const before = scene.top(0);
  expect(settlesJob(scene)).toBe(true);
  const after = scene.top(0);
  if (!network.hasEpochs) expect(after.view - before.view).toBe(after.height - before.height);
  expect(scene.proposed.filter(({ version }) => version === 8)).toEqual([]);
  install(scene, 2);
  wait(scene, 30_000);
  expect([versionsOf(scene), settlesJob(scene)]).toEqual([[8, 8, 8, 'down'], true]);
  install(scene, 3);
  wait(scene, 30_000);
  expect([versionsOf(scene), scene.violations()]).toEqual([[8, 8, 8, 8], []]);
});

test('an upgraded seat leaves the work and the fees of rules 1 to the others', () => {
  const scene = rollingWorld(calm);
  install(scene, 0, 1);
  expect(settlesJob(scene)).toBe(true);
  const { final, rules } = scene.world.nodes[0]!.state!;
  const tokens = rules.ledger.seats.map(({ publicKey }) =>
    new StateCursor(final.map).tokens(publicKey),
  );
  expect(tokens.map((some) => some > 0n)).toEqual([false, false, true, true]);
});

test('without epochs, rules 7 stay until all four agree, and a withdrawn agreement expires', () => {
  const scene = rollingWorld({ ...calm, version: 7 });
  install(scene, 0, 1, 2);
  scene.restart(3, { release: 'this' });
  wait(scene, 30_000);
  const { world } = scene;
  scene.restart(2, { ready: null });
  // An outage lets the hour pass.
  const heard = world.nodes[0]!.state!.readiness.heard;
  expect([...heard.keys()].sort()).toEqual([0, 1, 2]);
  for (const machine of [2, 3]) world.bury(world.nodes[machine]!);
  wait(scene, fixedTermMs);
  for (const machine of [2, 3]) world.raise(world.nodes[machine]!);
  world.run(600_000, () => world.nodes[0]!.state!.readiness.heard !== heard);
  install(scene, 3);
  wait(scene, 60_000);
  expect(versionsOf(scene)).toEqual([7, 7, 7, 7]);
  install(scene, 2);
  wait(scene, 60_000);
  expect([versionsOf(scene), scene.violations()]).toEqual([[8, 8, 8, 8], []]);
});

/** The share of views that get a block, while a seat signs for rules 8 but never votes for them. */
function besideFalseSigner(machine?: Machine): number {
  const scene = rollingWorld({ ...calm, version: 3 }, machine);
  install(scene, 0, 1);
  scene.signFalsely(3, 8);
  expect(scene.world.run(600_000, () => scene.top(0).height > 100)).toBe(true);
  expect(scene.proposed.filter(({ version }) => version === 8)).not.toEqual([]);
  expect([settlesJob(scene), versionsOf(scene)]).toEqual([true, [3, 3, 3, 3]]);
  expect([scene.stopped.size, scene.violations()]).toEqual([0, []]);
  return scene.top(0).height / scene.top(0).view;
}

test('a false signer costs few views, unless leaders try the switch in every block', async () => {
  expect(besideFalseSigner()).toBeGreaterThan(0.85);
  const cut = { file: 'replica/readiness.ts', text: 'if (pausedCount > 0)', by: 'if (false)' };
  expect(besideFalseSigner(await loadMachine([cut]))).toBeLessThan(0.7);
});

test.each([
  {
    bug: 'a voided job keeps its escrow',
    file: 'ledger/legacy/jobs.ts',
    text: 'cursor.tokens(before.submitter) + before.escrow',
    by: 'cursor.tokens(before.submitter)',
    pattern: /^SIM7/,
  },
  {
    bug: 'a network without epochs forgets its switch',
    file: 'ledger/epochs/epoch-change.ts',
    text: 'number === given.epoch ? rules : null',
    by: 'number === given.epoch ? given : null',
    pattern: /^progress/,
  },
])('the invariants catch it if $bug', async ({ pattern, ...cut }) => {
  const machine = await loadMachine([cut]);
  expect(runRolling(calm, machine).violations[0]).toMatch(pattern);
  expect(runRolling(calm).violations).toEqual([]);
});
