/** Worlds whose seats join, leave, change their keys, crash and lie over many epochs. */

import { offerSeat } from '../../protocol/account/seat.ts';
import type { Action, Transaction } from '../../protocol/account/transaction.ts';
import { transactionMessage } from '../../protocol/account/transaction.ts';
import { hex } from '../../protocol/bytes.ts';
import { jobId } from '../../protocol/job/job.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import type { Topic } from '../../protocol/replica/input.ts';
import type { Role } from './adversaries.ts';
import { type EpochLaws, epochLaws } from './epoch-laws.ts';
import { simulatedJob, simulatedNetwork } from './network.ts';
import { type Chance, chance } from './random.ts';
import { type WeatherName, weathers } from './weather.ts';
import { type Plan, World } from './world.ts';

export type EpochCase = {
  readonly seed: number;
  readonly seats: number;
  readonly weather: WeatherName;
  readonly role: Role | 'none';
  readonly crashes: boolean;
  readonly epochs: number;
};

const epochMs = 3_000;
const bond = 1_000n;
/** A request pays by its weight, and one with new keys is the heaviest. */
const requestCostMax = 7n;
/** Virtual time after the last job in which everything must have ended. */
const limitMs = 400_000;
/** The account that submits jobs. */
const submitter = 1_000;

const roles = ['none', 'silent', 'equivocating', 'none', 'lying'] as const;
const weatherNames = ['calm', 'delayed', 'lossy', 'shuffled', 'stormy'] as const;

export function epochCaseOf(seed: number, epochs = 20): EpochCase {
  const { below } = chance(seed, 'case');
  return {
    epochs,
    seed,
    seats: 4 + below(10),
    weather: weatherNames[below(weatherNames.length)]!,
    role: roles[below(roles.length)]!,
    crashes: below(3) === 0,
  };
}

/** Creates a world with four spare machines, and with f faulty seats unless the role is `none`. */
export function epochWorld(one: EpochCase, plan: Partial<Plan> = {}): World {
  const { seed, seats, weather, role, crashes, epochs } = one;
  const chaos = { untilMs: epochs * epochMs, crashPerEffects: 4, triggerPercent: 10 };
  const faulty = role === 'none' ? 0 : Math.floor((seats - 1) / 3);
  const { newcomers = 4 } = plan;
  const { keys } = simulatedNetwork(seats, seed);
  const machines = Array.from({ length: seats + newcomers }, (_, index) => index);
  const accounts = [submitter, ...machines].map((index) => ({
    key: keys(index).publicKey,
    tokens: 10n ** 9n,
  }));
  const groups = [0, 1].map((half) => machines.filter((index) => index % 2 === half));
  return new World({
    ...{ seed, seats, newcomers, weather: weathers[weather] },
    roles: new Map(machines.slice(seats - faulty, seats).map((seat) => [seat, role as Role])),
    genesis: { epochMs, leastFee: 0n, leastBond: bond, accounts },
    ...(crashes ? { chaos, skewMs: 200 } : {}),
    // Partition the network into halves for about two epochs.
    ...(seed % 4 === 1 ? { partition: { groups, untilMs: 2 * epochMs + 1_500 } } : {}),
    ...plan,
  });
}

export type EpochOutcome = ReturnType<EpochLaws['counts']> & {
  readonly violations: readonly string[];
  readonly jobs: number;
};

/** Runs a case. In each epoch, owners request seat changes and a job is submitted. */
export function runEpochs(one: EpochCase, world = epochWorld(one)): EpochOutcome {
  const { seed, epochs } = one;
  const { violate } = world.checker;
  const laws = epochLaws(world, BigInt(2 * epochs) * requestCostMax);
  const pick = chance(seed, 'epochs');
  const nextRequest = seatRequests(world, pick);
  const ids: Uint8Array[] = [];
  let nonce = 1n;
  for (let epoch = 0; epoch < epochs; epoch++) {
    const up = world.honest().filter(({ state }) => state !== null);
    const node = up[pick.below(Math.max(up.length, 1))];
    if (node !== undefined) {
      const signed = simulatedJob(world.network, node.state!.final.header, {
        ...{ nonce: nonce++, subtasks: 2, input: { kind: 'generated', items: 4 } },
        // A world has f liars, which is more than a fifth of the seats if there are ten or more.
        adversary: 'max',
      });
      world.submit(node.seat, signed, { runMs: pick.below(4_000) });
      ids.push(jobId(signed.job));
      for (let count = 1 + pick.below(2); count > 0 && node.state !== null; count--) {
        const wanted = nextRequest(new StateCursor(laws.top().map));
        if (wanted !== null) order(world, node.seat, wanted.who, wanted.what, nonce++);
      }
    }
    // Isolate some machines, so that the others may cross epoch boundaries without them.
    if (seed % 2 === 1 && pick.percent(25))
      for (const other of up)
        if (pick.percent(25))
          other.isolatedUntil = world.elapsedMs + epochMs + pick.below(2 * epochMs);
    if (world.checker.violations.length > 0) break;
    if (world.run(limitMs, () => laws.top().header.epoch > epoch)) continue;
    violate('progress', `epoch ${epoch} does not end`);
    break;
  }
  // A job can expire before any other node receives it.
  const ordered = () => ids.filter((id) => new StateCursor(laws.top().map).job(id) !== null);
  if (world.checker.violations.length === 0) {
    if (!world.run(limitMs, () => world.ended(ordered())))
      violate('progress', 'a job has not ended');
    // An equivocator can also lose its seat for missed views. That excuses it only where the evidence may
    // have been delayed, for example by the partitions of odd seeds.
    const isUndisturbed = one.weather === 'calm' && !one.crashes && seed % 2 === 0;
    const offenders = isUndisturbed ? laws.unslashed : laws.unpaid;
    if (!world.run(60_000, () => offenders().length === 0))
      violate('evidence', 'an equivocation was not paid for');
    if (!world.run(60_000, () => 2 * ordered().length >= ids.length))
      violate('progress', 'most jobs were never ordered');
  }
  for (const id of ordered()) {
    const { state } = new StateCursor(laws.top().map).job(id)!;
    if (state !== 'settled' && state !== 'running' && state !== 'ordered')
      violate('lanes', `a job is ${state}`);
  }
  const violations = world.checker.violations.map(({ name, detail }) => `${name}: ${detail}`);
  return { violations, jobs: ordered().length, ...laws.counts() };
}

/**
 * Crashes machines `effects` effects after the proposal that ends an epoch with a seat change.
 * @returns The violations, or null if all machines reach the next epoch before that effect.
 */
export function crashAtBoundary(effects: number, who: 'one' | 'all'): readonly string[] | null {
  const one = {
    seed: 2,
    seats: 4,
    weather: 'calm',
    role: 'none',
    crashes: false,
    epochs: 3,
  } as const;
  const world = epochWorld(one, { newcomers: 1 });
  const key = world.network.keys(3).publicKey;
  order(world, 0, 3, { kind: 'rekey', key, ...offer(world, 4, 3) }, 99n);
  let count: number | null = null;
  world.watchers.push((node, effect) => {
    if (world.crashes > 0 || effect.kind === 'wake') return;
    const { number, endMs } = new StateCursor(node.state!.final.map).epoch()!;
    if (effect.kind === 'log-proposal' && number === 1 && effect.block.header.timeMs >= endMs)
      count ??= 0;
    if (count === null || world.nodes.every(({ state }) => state!.final.header.epoch > 1)) return;
    if (count++ === effects)
      for (const victim of who === 'all' ? world.nodes : [node]) world.crash(victim);
  });
  const { violations, changes } = runEpochs(one, world);
  if (world.crashes === 0) return null;
  return changes > 0 ? violations : [...violations, 'the seats never changed'];
}

/**
 * Stops seats one after another, each after a newcomer has replaced the previous one. At the end, the
 * stopped machines come back with their old disks.
 */
export function replaceDying(
  seats: number,
  dying: number,
  plan: Partial<Plan> = {},
): readonly string[] {
  const seed = 1;
  const { keys } = simulatedNetwork(seats, seed);
  const machines = Array.from({ length: seats + dying }, (_, index) => index);
  const accounts = machines.map((index) => ({ key: keys(index).publicKey, tokens: 10n ** 6n }));
  const world = new World({
    ...{ seed, seats, newcomers: dying, weather: weathers.calm },
    genesis: { epochMs: 20_000, leastFee: 0n, leastBond: bond, accounts },
    ...plan,
  });
  const { nodes } = world;
  const faults: string[] = [];
  const isSeated = (index: number): boolean => {
    const own = hex(keys(index).publicKey);
    const { rules } = nodes[seats + dying - 1]!.state!;
    return rules.ledger.seats.some(({ publicKey }) => hex(publicKey) === own);
  };
  for (let dead = 0; dead < dying; dead++) {
    const newcomer = seats + dead;
    world.bury(nodes[dead]!);
    order(world, newcomer, newcomer, { kind: 'join', ...offer(world, newcomer), bond });
    if (!world.run(400_000, () => isSeated(newcomer) && !isSeated(dead)))
      faults.push(`machine ${newcomer} has not taken the place of ${dead}`);
  }
  const height = Math.max(...world.checker.finals.keys());
  for (let dead = 0; dead < dying; dead++) world.raise(nodes[dead]!);
  world.run(60_000, () => false);
  if (Math.max(...world.checker.finals.keys()) <= height) faults.push('the chain stands still');
  const last = nodes.map(({ state }) => state!.final.header.epoch);
  if (Math.max(...last) - Math.min(...last) > 1) faults.push(`some stay behind: ${last.join(' ')}`);
  return [...faults, ...world.checker.violations.map(({ name, detail }) => `${name}: ${detail}`)];
}

/**
 * Two outsiders stake bonds in a healthy network, but their machines never start.
 * @returns The number of blocks finalized in a period long after both requested to join.
 */
export function joinInAbsence(): number {
  const seed = 5;
  const [seats, strangers] = [4, [4, 5]];
  const { keys } = simulatedNetwork(seats, seed);
  const accounts = strangers.map((index) => ({ key: keys(index).publicKey, tokens: 10n ** 6n }));
  const world = new World({
    ...{ seed, seats, newcomers: strangers.length, weather: weathers.calm },
    genesis: { epochMs: 20_000, leastFee: 0n, leastBond: bond, accounts },
  });
  world.run(2_000, () => false);
  for (const index of strangers) {
    world.bury(world.nodes[index]!);
    order(world, 0, index, { kind: 'join', ...offer(world, index), bond });
  }
  world.run(120_000, () => false);
  const height = Math.max(...world.checker.finals.keys());
  world.run(60_000, () => false);
  return Math.max(...world.checker.finals.keys()) - height;
}

/**
 * The number of accusations that honest nodes still repeat, long after one of seven seats was slashed.
 */
export function repeatedAccusations(): number {
  const world = new World({
    ...{ seed: 5, seats: 7, weather: weathers.calm },
    roles: new Map([[6, 'equivocating']]),
    genesis: { epochMs: 20_000, leastFee: 0n, leastBond: bond },
  });
  const isConvicted = (): boolean =>
    world.honest().some(({ state }) => new StateCursor(state!.final.map).changes().length > 0);
  if (!world.run(20_000, isConvicted)) throw new Error('nobody was convicted');
  world.run(5_000, () => false);
  return world.honest().reduce((sum, { state }) => sum + state!.pool.transactions.own.size, 0);
}

function offer({ network: { keys, rules } }: World, index: number, owner = index) {
  return offerSeat(keys(index), keys(owner).publicKey, rules.network);
}

/** Signs a transaction with an account's key and submits it to a node. */
export function order(world: World, node: number, who: number, action: Action, nonce = 1n): void {
  const { rules, keys } = world.network;
  const { timeMs } = world.nodes[node]!.state!.final.header;
  const transaction: Transaction = {
    ...{ network: rules.network, account: keys(who).publicKey, nonce },
    ...{ latestMs: timeMs + 50_000, price: 1n, actions: [action] },
  };
  const signature = keys(who).sign(transactionMessage(transaction));
  world.transact(node, { transaction, signature });
}

type OwnerSetup = { readonly who: number; readonly what: Action };

/**
 * Generates the seat changes that honest owners request in a state. No seat leaves if more than f of
 * the remaining seats could then be faulty.
 */
export function seatRequests(
  world: World,
  pick: Chance,
): (cursor: StateCursor) => OwnerSetup | null {
  const machineOf = new Map(
    world.honest().map(({ seat }) => [hex(world.network.keys(seat).publicKey), seat]),
  );
  const leaving = new Set<string>();
  const any = <T>(some: readonly T[]): T | undefined => some[pick.below(Math.max(some.length, 1))];
  return (cursor) => {
    const members = cursor.members().map((one) => ({ ...one, key: hex(one.seat.publicKey) }));
    const honest = members.filter(({ key }) => machineOf.has(key));
    const [, free] =
      any([...machineOf].filter(([key]) => honest.every((one) => one.key !== key))) ?? [];
    const member = any(honest)!;
    const [who, key] = [machineOf.get(hex(member.owner))!, member.seat.publicKey];
    const kind = pick.below(3);
    if (kind === 0) {
      const staying = honest.filter((one) => !leaving.has(one.key) && one.standsUntil === 0);
      const faulty = members.length - honest.length;
      if (faulty > 0 && staying.length - 1 <= 2 * faulty) return null;
      leaving.add(member.key);
      return { who, what: { kind: 'leave', key } };
    }
    if (free === undefined) return null;
    if (kind === 1) return { who: free, what: { kind: 'join', ...offer(world, free), bond } };
    return { who, what: { kind: 'rekey', key, ...offer(world, free, who) } };
  };
}

/** The number of slashings in a world where one seat equivocates only on `topic` (null: on no topic). */
export function convictionsFor(topic: Topic | null): number {
  const one = {
    seed: 4,
    seats: 4,
    weather: 'calm',
    role: 'equivocating',
    crashes: false,
    epochs: 3,
  } as const;
  const world = epochWorld(one, { newcomers: 0 });
  const { tongue } = world.nodes[3]!;
  const { speak } = tongue!;
  const narrow: typeof speak = (about, bytes, to) =>
    about === topic ? speak(about, bytes, to) : [bytes];
  Object.assign(tongue!, { speak: narrow });
  return runEpochs(one, world).convictions;
}
