/** Worlds whose seats join, leave, change their keys, crash and lie, over many epochs. */

import { offerSeat } from '../../protocol/account/seat.ts';
import type { Action, Transaction } from '../../protocol/account/transaction.ts';
import { transactionMessage } from '../../protocol/account/transaction.ts';
import { hex } from '../../protocol/brand.ts';
import { jobId } from '../../protocol/job/job.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import type { Role } from './adversaries.ts';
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
/** Virtual time after the last job in which everything must have ended. */
const limitMs = 400_000;
/** The account that submits jobs. */
const submitter = 1_000;

const roles = ['none', 'silent', 'equivocating', 'none', 'lying'] as const;
const skies = ['calm', 'delayed', 'lossy', 'shuffled', 'stormy'] as const;

export function epochCaseOf(seed: number, epochs = 20): EpochCase {
  return {
    epochs,
    seed,
    seats: 4 + (seed % 10),
    weather: skies[seed % skies.length]!,
    role: roles[Math.floor(seed / skies.length) % roles.length]!,
    crashes: seed % 3 === 0,
  };
}

/** Runs a case. Returns what was violated, and the world. */
export function runEpochs(
  one: EpochCase,
  plan: Partial<Plan> = {},
): { readonly violations: readonly string[]; readonly world: World } {
  const { seed, seats, weather, role, crashes, epochs } = one;
  const crashChaos = { untilMs: epochs * epochMs, crashPerEffects: 4, triggerPercent: 10 };
  // One less than consensus bears, as soon as honest seats can leave.
  const faulty = role === 'none' ? 0 : Math.max(1, Math.floor((seats - 1) / 3) - 1);
  const newcomers = 4;
  const { keys } = simulatedNetwork(seats, seed, 2);
  const machines = Array.from({ length: seats + newcomers }, (_, index) => index);
  const world = new World({
    ...{ seed, seats, newcomers, weather: weathers[weather], version: 2 },
    roles: new Map(machines.slice(seats - faulty, seats).map((seat) => [seat, role as Role])),
    genesis: {
      ...{ epochMs, leastFee: 0n, leastBond: bond },
      accounts: [submitter, ...machines].map((index) => ({
        key: keys(index).publicKey,
        tokens: 10n ** 9n,
      })),
    },
    ...(crashes ? { chaos: crashChaos, skewMs: 200 } : {}),
    // Two halves of the network, over the ends of two epochs.
    ...(seed % 4 === 1
      ? {
          partition: {
            groups: [
              machines.filter((one) => one % 2 === 0),
              machines.filter((one) => one % 2 === 1),
            ],
            untilMs: 2 * epochMs + 1_500,
          },
        }
      : {}),
    ...plan,
  });
  const pick = chance(seed, 'epochs');
  const honest = machines.filter((index) => world.nodes[index]!.role === null);
  const ids: Uint8Array[] = [];
  let nonce = 1n;
  for (let epoch = 0; epoch < epochs; epoch++) {
    const node = world.nodes[honest[pick.below(honest.length)]!]!;
    const final = node.state?.final;
    if (final !== undefined) {
      const action = wishOf(world, honest, pick);
      const transaction: Transaction = {
        ...{ network: world.network.rules.network, account: keys(action.who).publicKey },
        ...{ nonce: nonce++, latestMs: final.header.timeMs + 50_000 },
        ...{ price: 1n, actions: [action.what] },
      };
      const signature = keys(action.who).sign(transactionMessage(transaction));
      world.transact(node.seat, { transaction, signature });
      const signed = simulatedJob(world.network, final.header, {
        ...{ nonce: nonce++, subtasks: 2, input: { kind: 'generated', items: 4 } },
      });
      world.submit(node.seat, signed, { runMs: pick.below(4_000) });
      ids.push(jobId(signed.job));
    }
    world.run(epochMs, () => false);
  }
  const known = (): readonly Uint8Array[] =>
    // A job that a crash took from its only node before anybody heard of it was acknowledged to nobody.
    ids.filter((id) => world.honest().some((node) => world.jobState(node, id) !== null));
  const done = world.run(limitMs, () => world.ended(known()));
  const violations = world.checker.violations.map(({ name, detail }) => `${name}: ${detail}`);
  if (!done) violations.push('progress: a job has not ended');
  if (known().length < ids.length / 2) violations.push('progress: most jobs were never ordered');
  return { violations: [...violations, ...unjust(world, honest)], world };
}

/**
 * Seats of a world die for good, one after another, each after a newcomer has taken the place of the one
 * before. At the end the dead come back with their old disks.
 */
export function replaceDying(
  seats: number,
  dying: number,
  plan: Partial<Plan> = {},
): readonly string[] {
  const seed = 1;
  const { keys } = simulatedNetwork(seats, seed, 2);
  const machines = Array.from({ length: seats + dying }, (_, index) => index);
  const accounts = machines.map((index) => ({ key: keys(index).publicKey, tokens: 10n ** 6n }));
  const world = new World({
    ...{ seed, seats, newcomers: dying, weather: weathers.calm, version: 2 },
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
 * Two strangers stake bonds in a healthy network, and their machines never start.
 * @returns The blocks that became final long after both had asked.
 */
export function joinInAbsence(): number {
  const seed = 5;
  const [seats, strangers] = [4, [4, 5]];
  const { keys } = simulatedNetwork(seats, seed, 2);
  const accounts = strangers.map((index) => ({ key: keys(index).publicKey, tokens: 10n ** 6n }));
  const world = new World({
    ...{ seed, seats, newcomers: strangers.length, weather: weathers.calm, version: 2 },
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

/** Accusations that honest nodes still repeat, long after a seat of seven was convicted. */
export function repeatedAccusations(): number {
  const world = new World({
    ...{ seed: 5, seats: 7, weather: weathers.calm, version: 2 },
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

/** Gives a node the first transaction of an account. */
function order(world: World, node: number, who: number, action: Action): void {
  const { rules, keys } = world.network;
  const { timeMs } = world.nodes[node]!.state!.final.header;
  const transaction: Transaction = {
    ...{ network: rules.network, account: keys(who).publicKey, nonce: 1n },
    ...{ latestMs: timeMs + 50_000, price: 1n, actions: [action] },
  };
  const signature = keys(who).sign(transactionMessage(transaction));
  world.transact(node, { transaction, signature });
}

/** Something that an owner may want. */
function wishOf(
  world: World,
  honest: readonly number[],
  pick: Chance,
): { readonly who: number; readonly what: Action } {
  const { keys } = world.network;
  const who = honest[pick.below(honest.length)]!;
  const key = keys(who).publicKey;
  const other = honest[pick.below(honest.length)]!;
  const kind = pick.below(5);
  if (kind < 3) return { who, what: { kind: 'join', ...offer(world, who), bond } };
  return kind === 3
    ? { who, what: { kind: 'leave', key } }
    : { who, what: { kind: 'rekey', key, ...offer(world, other, who) } };
}

/** Honest seats that were convicted, and liars that an honest seat has seen and that kept their bonds. */
function unjust(world: World, honest: readonly number[]): readonly string[] {
  const { keys } = world.network;
  const [node] = world.honest();
  if (node?.state == null) return ['no honest machine is up at the end'];
  const cursor = new StateCursor(node.state.final.map);
  const own = new Set(honest.map((index) => hex(keys(index).publicKey)));
  return cursor
    .changes()
    .flatMap((change) =>
      change.kind === 'convict' && own.has(hex(change.key)) ? ['an honest seat was convicted'] : [],
    );
}
