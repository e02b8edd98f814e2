/**
 * Mixed worlds, in which real replicas run tables, machines and a job under many simultaneous faults.
 * Meanwhile a seat joins, the rules change, an outsider keeps the transaction pools full, and the
 * network, the nodes and one seat misbehave.
 *
 * A seed decides everything. `mixed-clients.ts` and `mixed-decisions.ts` have the actors, and
 * `mixed-laws.ts` has the models of tokens, tables and machines.
 * The invariants of `checker.ts`, `epoch-laws.ts` and `certified-laws.ts` apply too.
 */

import { jobId } from '../../protocol/job/job.ts';
import { type NetworkParameters, quickParameters } from '../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import type { Duty } from '../../protocol/replica/effect.ts';
import { TableHost } from '../support/tables/model.ts';
import type { Role } from './adversaries.ts';
import { certifiedLaws } from './certified-laws.ts';
import { epochLaws } from './epoch-laws.ts';
import type { Machine } from './machine.ts';
import {
  type Actor,
  floodAccounts,
  flooder,
  holder,
  machineOwner,
  newcomer,
  orderWriter,
  type Scene,
  sceneOf,
  tableOwner,
  userAccounts,
} from './mixed-clients.ts';
import { coOwners, voters } from './mixed-decisions.ts';
import { MixedLaws } from './mixed-laws.ts';
import { type Cut, loadMachine } from './mutant.ts';
import { simulatedJob, simulatedNetwork } from './network.ts';
import { chance } from './random.ts';
import { shareBlocks } from './shared-blocks.ts';
import { taskRunner } from './tasks.ts';
import { type WeatherName, weathers } from './weather.ts';
import { type Plan, World } from './world.ts';

export type MixedCase = {
  readonly seed: number;
  /** The version of the rules at genesis. */
  readonly version: number;
  /** The version to which the network switches. */
  readonly target: number;
  readonly weather: WeatherName;
  /** The behavior of the last of the four initial seats. A silent seat would prevent the rules change. */
  readonly role: Role | 'none';
  readonly crashes: boolean;
  readonly partition: boolean;
  /** Two tables with several batches and two machines, instead of one of each. */
  readonly isLarge: boolean;
  /** Whether owners seal a table, and validators expel the last initial seat. */
  readonly hasDecisions: boolean;
};

/** A replica implementation, and the number of transactions that fill its pool. */
export type Build = { readonly machine: Machine; readonly capacity: number };

const seats = 4;
const epochMs = 3_000;
const tickMs = 100;
/** Virtual time in which all work must end. */
const limitMs = 600_000;
const smallCapacity = 8;

/** Long steps let a block collect all statements of a lane, so that a world needs few blocks. */
const slowParameters: NetworkParameters = {
  ...quickParameters,
  stepMinMs: 750,
  viewTimeoutMs: 3_200,
  commitWindowMs: 4_000,
  revealWindowMs: 4_000,
};

const weatherNames = ['calm', 'delayed', 'lossy', 'shuffled', 'stormy'] as const;
const roleNames = [
  'none',
  'lying',
  'lying',
  'lying',
  'miscounting',
  'equivocating',
  'withholding',
  'forging',
] as const;

export function mixedCaseOf(seed: number): MixedCase {
  const { below, percent } = chance(seed, 'mixed case');
  return {
    seed,
    version: percent(25) ? 2 : 3 + (seed % 2),
    target: seed % 4 < 2 ? 8 : 7,
    weather: weatherNames[below(weatherNames.length)]!,
    role: roleNames[below(roleNames.length)]!,
    crashes: percent(35),
    partition: percent(25),
    isLarge: percent(3),
    hasDecisions: seed % 7 === 0,
  };
}

/**
 * A copy of the replica that makes a world cheap: its pool holds few transactions, and the replicas
 * of a world apply each block once.
 * @param cuts - Planted bugs, in files of `protocol/replica/`.
 */
export async function smallPoolBuild(cuts: readonly Cut[] = []): Promise<Build> {
  const shrink = {
    file: 'replica/transaction-pool.ts',
    text: 'pooledTransactionCountMax = 16 * blockTransactionCountMax',
    by: `pooledTransactionCountMax = ${smallCapacity}`,
  };
  return {
    machine: await loadMachine([shrink, shareBlocks, ...cuts], ['replica']),
    capacity: smallCapacity,
  };
}

/** Makes every node signal at boot that its operator is ready for a version of the rules. */
function readyMachine(machine: Machine, version: number): Machine {
  return {
    ...machine,
    boot: (setup, kept, now) => {
      const booted = machine.boot(setup, kept, now);
      const ready = machine.step(booted.state, { kind: 'ready', now, version });
      return { state: ready.state, effects: [...booted.effects, ...ready.effects] };
    },
  };
}

function planOf(one: MixedCase, { machine }: Build): Plan {
  const { seed, version, role } = one;
  const { below } = chance(seed, 'mixed plan');
  const { keys } = simulatedNetwork(seats, seed, version);
  const nodes = Array.from({ length: seats + 1 }, (_, node) => node);
  const accounts = [...nodes, ...userAccounts, ...floodAccounts].map((index) => ({
    key: keys(index).publicKey,
    tokens: 10n ** 9n,
  }));
  const first = below(nodes.length);
  const minority = [first, (first + 1 + below(seats)) % nodes.length];
  const fromMs = below(12_000);
  const partition = {
    groups: [minority, nodes.filter((node) => !minority.includes(node))],
    fromMs,
    untilMs: fromMs + 1_000 + below(5_000),
  };
  const chaos = { untilMs: 20_000, crashPerEffects: 4, triggerPercent: 6 };
  return {
    seed,
    seats,
    version,
    newcomers: 1,
    weather: weathers[one.weather],
    roles: new Map(role === 'none' ? [] : [[seats - 1, role]]),
    machine: readyMachine(machine, one.target),
    reportsConnections: one.target >= 7,
    genesis: {
      epochMs,
      leastBond: 1_000n,
      accounts,
      parameters: one.isLarge && seed % 2 === 0 ? quickParameters : slowParameters,
    },
    ...(one.crashes && { chaos, skewMs: 200 }),
    ...(one.partition && { partition }),
  };
}

/** Submits an ordinary job, resubmits it if it is not ordered in time, and waits until it has ended. */
function* submitter({ world, laws, pick, serial, counts }: Scene): Actor {
  for (;;) {
    const terms = { nonce: serial(), subtasks: 1, adversary: 'max' } as const;
    const signed = simulatedJob(world.network, laws.top.header, terms, userAccounts[0]);
    world.submit(0, signed, { runMs: pick.below(2_000) });
    const id = jobId(signed.job);
    const record = () => new StateCursor(laws.top.map).job(id);
    while (record() === null && laws.top.header.timeMs <= signed.job.includeByMs) yield;
    if (record() === null) continue;
    while (record()!.ended === null) yield;
    counts.jobs += 1;
    if (record()!.state !== 'settled')
      world.checker.violate('lanes', `a job is ${record()!.state}`);
    return;
  }
}

function* seatChanges(scene: Scene, hasDecisions: boolean): Actor {
  yield* newcomer(scene, seats);
  if (hasDecisions) yield* voters(scene, seats - 1);
}

function usersOf(scene: Scene, { isLarge, hasDecisions }: MixedCase): Map<string, Actor> {
  const [first, second, third, fourth] = userAccounts;
  const users = new Map([
    ['seats', seatChanges(scene, hasDecisions)],
    ['machine', machineOwner(scene, first, isLarge ? 4 : 1 + scene.pick.below(2))],
    ['table', tableOwner(scene, second, isLarge ? 3 : 1)],
    ['writer', orderWriter(scene, third, isLarge ? 4 : 2)],
    ['second writer', orderWriter(scene, fourth, 1)],
  ]);
  if (isLarge || scene.pick.percent(25)) users.set('job', submitter(scene));
  if (hasDecisions) users.set('owners', coOwners(scene, [second, third, fourth]));
  if (isLarge) {
    users.set('second machine', machineOwner(scene, third, 3));
    users.set('second table', tableOwner(scene, fourth, 2));
  }
  return users;
}

/** Counts of events in one or more worlds, so that a test can detect that the worlds did nothing. */
export type MixedCounts = Record<string, number>;

export type MixedOutcome = { readonly violations: readonly string[]; readonly counts: MixedCounts };

/**
 * @param forcedLie - A planted fault that must be caught: selects the duties about which every seat
 *   lies.
 * @param extra - Further actors, which must also finish.
 */
export function runMixed(
  one: MixedCase,
  build: Build,
  forcedLie: (duty: Duty) => boolean = () => false,
  extra: readonly ((scene: Scene) => Actor)[] = [],
): MixedOutcome {
  const host = new TableHost();
  const plan = planOf(one, build);
  const runTask = taskRunner(host);
  let lies = 0;
  const world = new World({
    ...plan,
    runTask: (duty, lie) => {
      if (lie !== null) lies += 1;
      return runTask(duty, forcedLie(duty) ? 'value' : lie);
    },
  });
  const { violate, violations } = world.checker;
  const laws = new MixedLaws(world, host);
  const epochs = epochLaws(world, 1_000n);
  const certified = certifiedLaws(world, runTask);
  const scene = sceneOf({
    world,
    laws,
    host,
    pick: chance(one.seed, 'mixed actors'),
    capacity: build.capacity,
  });
  const users = usersOf(scene, one);
  for (const [at, actor] of extra.entries()) users.set(`extra ${at}`, actor(scene));
  const background = [flooder(scene), ...world.nodes.map((node) => holder(scene, node))];
  const isDone = (): boolean => users.size === 0 && laws.unfinished() === 0;
  while (violations.length === 0 && !isDone() && world.elapsedMs < limitMs) {
    for (const actor of background) actor.next();
    for (const [name, user] of users) if (user.next().done) users.delete(name);
    world.run(tickMs, () => false);
  }
  if (violations.length === 0 && !isDone())
    violate(
      'progress',
      `unfinished: [${[...users.keys()]}], ${laws.unfinished()} batches or messages`,
    );
  const { height } = laws.top.header;
  const hasCaughtUp = (): boolean =>
    world.honest().every(({ state }) => state !== null && state.final.header.height >= height);
  if (violations.length === 0 && !world.run(limitMs, hasCaughtUp))
    violate('progress', `an honest node does not reach height ${height}`);
  const counts: MixedCounts = {
    worlds: 1,
    blocks: height,
    events: world.events,
    crashes: world.crashes,
    partitions: Number(world.elapsedMs > (plan.partition?.fromMs ?? Infinity)),
    lies,
    switches: Number(laws.top.header.version === one.target),
    seatChanges: epochs.counts().changes,
    convictions: epochs.counts().convictions,
    messages: laws.applied(),
    groupedOrders: laws.groupedOrders,
    certificates: certified.accepted,
    ...scene.counts,
  };
  for (const end of laws.ends) counts[`batches ${end}`] = (counts[`batches ${end}`] ?? 0) + 1;
  return { violations: violations.map(({ name, detail }) => `${name}: ${detail}`), counts };
}

/** Runs `count` seeds, starting at `first`. Each violation names its case. */
export function runMixedSeeds(first: number, count: number, build: Build): MixedOutcome {
  const violations: string[] = [];
  const counts: MixedCounts = {};
  for (let seed = first; seed < first + count; seed++) {
    const one = mixedCaseOf(seed);
    try {
      const outcome = runMixed(one, build);
      violations.push(...outcome.violations.map((text) => `${JSON.stringify(one)} ${text}`));
      for (const [name, more] of Object.entries(outcome.counts))
        counts[name] = (counts[name] ?? 0) + more;
    } catch (error) {
      violations.push(`${JSON.stringify(one)} threw ${(error as Error).stack}`);
    }
  }
  return { violations, counts };
}
