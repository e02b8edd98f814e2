/** Worlds under rules 8, in which a table runs scans and scheduled calls beside its writers, among faulty seats. */
import type { Action } from '../../protocol/account/transaction.ts';
import { hex, textOf, utf8 } from '../../protocol/bytes.ts';
import type { Duty } from '../../protocol/replica/effect.ts';
import type { LaneOutcome } from '../../protocol/replica/input.ts';
import { tableAddress } from '../../protocol/table/encoding/change.ts';
import type { TransactCall } from '../../protocol/table/transact/message.ts';
import { TrieView } from '../../protocol/table/trie/view.ts';
import { linesOf, TableHost } from '../support/tables/model.ts';
import { scheduleLines, schedulingProgram } from '../support/tables/schedule-program.ts';
import { bankId } from '../support/tables/world.ts';
import {
  type CertifiedCase,
  type CertifiedOutcome,
  calmCase,
  certifiedCaseOf,
  certifiedPlanOf,
  type Ruleset,
} from './certified.ts';
import { type CertifiedCounts, certifiedLaws } from './certified-laws.ts';
import { Coalition, isPlotter } from './coalition.ts';
import {
  type Actor,
  holder,
  newcomer,
  type Scene,
  sceneOf,
  send,
  userAccounts,
} from './mixed-clients.ts';
import { MixedLaws } from './mixed-laws.ts';
import { simulatedNetwork } from './network.ts';
import { chance } from './random.ts';
import { ScheduleLaws } from './schedule-laws.ts';
import { type TaskRunner, taskRunner } from './tasks.ts';
import { type Plan, World } from './world.ts';
import { stalledMs } from './writes.ts';

export type ScheduleCase = CertifiedCase & {
  /** Whether epochs are short, and a seat joins during a scan. */
  readonly hasEpochs: boolean;
  /** All machines stop for this long during a scan; 0 if they do not. */
  readonly outageMs: number;
  /** At most 1,000, with which a scan has two lanes. */
  readonly holdings: number;
  readonly scanMs: number;
  readonly balance: bigint;
};

/** Changes that all seats share, so that no lane can notice them. */
export type ScheduleBugs = {
  readonly program?: TransactCall;
  readonly duty?: (duty: Duty) => Duty;
  readonly plan?: (plan: Plan) => Plan;
  /** Lets wrong claims pass, so that only the laws of the schedule can notice them. */
  readonly ignoresClaims?: true;
};

export const calmSchedule: ScheduleCase = {
  ...calmCase,
  writes: 3,
  hasEpochs: false,
  outageMs: 0,
  holdings: 20,
  scanMs: 300,
  balance: 10n ** 8n,
};

const tickMs = 20;
const outagesMs = [20_000, 600_000, 365 * 86_400_000];
/** No outage reaches this time. */
const distantMs = 2 ** 46;
const [owner, , ...writers] = userAccounts;

/** A world with f faulty seats. */
export function scheduleCaseOf(seed: number): ScheduleCase {
  const { below } = chance(seed, 'schedule case');
  const one = certifiedCaseOf(seed);
  const hasEpochs = seed % 3 === 0;
  return {
    ...calmSchedule,
    ...one,
    // A twinning leader repeats the lines of writers in its own orders, and would schedule their calls twice.
    faulty: one.faulty.map((conduct) => (conduct === 'twinning' ? 'lying' : conduct)),
    switches: false,
    writes: 4,
    hasEpochs,
    // Crashes also reset clocks, which would undo the outage.
    outageMs: !one.crashes && seed % 2 === 0 ? outagesMs[below(outagesMs.length)]! : 0,
    holdings: seed % 2 === 1 ? 1_000 : 1 + below(300),
    scanMs: hasEpochs ? 6_000 : 300 + below(1_500),
  };
}

function planOf(one: ScheduleCase): Plan {
  const plan = { ...certifiedPlanOf(one), version: 8 };
  if (!one.hasEpochs) return plan;
  const { partition, genesis } = plan;
  const key = simulatedNetwork(one.seats, one.seed).keys(one.seats).publicKey;
  const accounts = [...genesis!.accounts!, { key, tokens: 10n ** 9n }];
  const groups = partition?.groups.map((group, at) => (at === 0 ? [...group, one.seats] : group));
  return {
    ...plan,
    newcomers: 1,
    genesis: { ...genesis, accounts, epochMs: 3_000 },
    ...(partition && { partition: { ...partition, groups: groups! } }),
  };
}

/** Liars give each slice another sum. */
const falseProgram: TransactCall = (input, fuel, read) => {
  const reply = schedulingProgram(input, fuel, read);
  if (reply.kind !== 'ok' || !textOf(input).includes('"key":"sum"')) return reply;
  return { ...reply, value: utf8(textOf(reply.value).replace('"sum":{', '"sum":{"forged":"1",')) };
};

/** Computes each result once for all seats that have the same state. */
function scheduleRunner(host: TableHost, bugs: ScheduleBugs): TaskRunner {
  const run = taskRunner(host);
  const known = new WeakMap<object, Map<string, LaneOutcome>>();
  return (duty, lie) => {
    const outcomes = known.get(duty.task!.map) ?? new Map<string, LaneOutcome>();
    known.set(duty.task!.map, outcomes);
    const name = `${hex(duty.job)} ${duty.lane} ${lie}`;
    host.transaction = lie === 'value' ? falseProgram : (bugs.program ?? schedulingProgram);
    if (!outcomes.has(name)) outcomes.set(name, run(bugs.duty?.(duty) ?? duty, lie));
    return outcomes.get(name)!;
  };
}

/** A world with one table, which has its holdings once `run(create())` has returned. */
export class ScheduleWorld {
  readonly world: World;
  readonly scene: Scene;
  readonly laws: ScheduleLaws;
  readonly certified: CertifiedCounts | null;
  readonly #case: ScheduleCase;
  readonly #table: Uint8Array;
  readonly #holders: readonly Actor[];

  constructor(one: ScheduleCase, machine: Ruleset, bugs: ScheduleBugs = {}) {
    const host = new TableHost();
    host.tries.add(new TrieView('/', null));
    const runTask = scheduleRunner(host, bugs);
    const faulty = new Map(one.faulty.map((conduct, at) => [one.seats - 1 - at, conduct]));
    const coalition = new Coalition(faulty, runTask, machine.draftBlock);
    const pick = chance(one.seed, 'schedule actors');
    const plan: Plan = {
      ...planOf(one),
      machine,
      roles: new Map(
        [...faulty].map(([seat, conduct]) => [seat, conduct === 'silent' ? conduct : 'scripted']),
      ),
      script: (seat, network) => coalition.script(seat, network),
      runTask: (duty, _, node) =>
        faulty.get(node) === 'abstaining'
          ? { kind: 'local', class: 'timeout' }
          : runTask(duty, null),
      workMs: ({ isScan }, node) =>
        faulty.get(node) === 'slow' || isPlotter(faulty.get(node))
          ? stalledMs
          : (isScan ? one.scanMs : 10) + pick.below(30),
    };
    const world = new World(bugs.plan?.(plan) ?? plan);
    const { keys, rules } = world.network;
    this.world = world;
    this.#case = one;
    this.#table = tableAddress(rules.network, keys(owner).publicKey, 'bonds');
    this.scene = sceneOf({
      world,
      laws: new MixedLaws(world, host),
      host,
      pick,
      capacity: Infinity,
    });
    this.scene.tables.push(this.#table);
    this.laws = new ScheduleLaws(this.scene, this.#table);
    this.certified = bugs.ignoresClaims ? null : certifiedLaws(world, runTask);
    this.#holders = world.nodes.map((node) => holder(this.scene, node));
    coalition.join(this.scene);
    for (const [seat, conduct] of faulty) if (conduct === 'dead') world.bury(world.nodes[seat]!);
  }

  /** Runs until all actors have ended, a law is violated or the time is over. Returns whether they have ended. */
  run(actors: readonly Actor[], limitMs = 300_000): boolean {
    const { world } = this;
    let left = actors;
    for (const endMs = world.now + limitMs; world.now < endMs; world.run(tickMs, () => false)) {
      for (const actor of this.#holders) actor.next();
      left = left.filter((actor) => !actor.next().done);
      if (left.length === 0 || world.checker.violations.length > 0) break;
    }
    return left.length === 0;
  }

  *create(): Actor {
    const { adversary, balance, holdings } = this.#case;
    const terms = { program: bankId, writers: null, lossExponent: 9, adversary, separator: '/' };
    yield* send(this.scene, owner, [
      { kind: 'table', change: { kind: 'create', name: 'bonds', ...terms } },
      { kind: 'transfer', to: this.#table, tokens: balance },
    ]);
    const rows = Array.from(
      { length: holdings },
      (_, at) => [`h/${at}`, { bank: `${at % 3}`, units: at }] as const,
    );
    const lines = [0, 250, 500, 750].map((at) => scheduleLines.put(rows.slice(at, at + 250)));
    yield* this.write(owner, ...lines);
  }

  /** Sends an order, and waits until a final version has its writes. */
  *write(account: number, ...lines: readonly unknown[]): Actor {
    const tag = this.scene.serial();
    const all = linesOf([...lines, scheduleLines.put([[`order:${tag}`, 1]])]);
    const limits = { fuel: 2n ** 24n, fuelMax: 2n ** 33n, budget: 10n ** 6n };
    const terms = {
      program: bankId,
      entry: 'transact',
      rounds: 1,
      expected: null,
      ...limits,
    } as const;
    const order: Action = {
      kind: 'table',
      change: { kind: 'order', table: this.#table, tag, lines: all, ...terms },
    };
    yield* send(this.scene, account, [order]);
    while (!this.laws.rows.has(`order:${tag}`)) yield;
  }

  /** Begins with a scan. Every later order also changes a holding, so no two versions have the same totals. */
  *writer(account: number): Actor {
    const { laws, scene } = this;
    const { put, schedule, cancel, scan } = scheduleLines;
    const { below } = scene.pick;
    for (let count = 0; count < this.#case.writes; count++) {
      const name = `${account}-${count}`;
      const change = put([[`h/${below(60)}`, { bank: name, units: 1 + below(5_000) }]]);
      const kind = count < 2 ? count : below(4);
      if (kind === 0) {
        laws.expectRuns(name, 1);
        yield* this.write(account, scan(name), change);
      } else if (kind === 3) {
        laws.expectRuns(name, 0);
        yield* this.write(account, schedule(distantMs, { name }), change);
        yield* this.write(account, cancel(distantMs, name));
      } else {
        const atMs = scene.laws.top.header.timeMs + below(3_000) - 200;
        const again = below(3);
        laws.expectRuns(name, 1 + again, atMs);
        yield* this.write(account, schedule(atMs, { name, again }), change);
      }
    }
  }

  /** Waits for a scan, and then stops all machines. They continue with later clocks, and half of the time restart. */
  *outage(): Actor {
    const { world, scene } = this;
    while (!this.laws.isScanning) yield;
    const running = world.nodes.filter(({ state }) => state !== null);
    if (scene.pick.percent(50)) for (const node of running) world.bury(node);
    for (const node of world.nodes) node.clockOffset += this.#case.outageMs;
    for (const node of running) world.raise(node);
  }

  *drain(): Actor {
    while (this.laws.waiting().length > 0) yield;
  }
}

/** Runs a world until its work has ended or a law is violated. */
export function runSchedules(
  one: ScheduleCase,
  machine: Ruleset,
  bugs: ScheduleBugs = {},
): CertifiedOutcome {
  const table = new ScheduleWorld(one, machine, bugs);
  const { world, laws, certified } = table;
  const { violate, violations } = world.checker;
  const users = [
    ...writers.map((account) => table.writer(account)),
    ...(one.hasEpochs ? [newcomer(table.scene, one.seats)] : []),
    ...(one.outageMs > 0 ? [table.outage()] : []),
  ];
  const hasWritten = table.run([table.create()]) && table.run(users);
  if (violations.length === 0 && !hasWritten) violate('progress', 'a user has not finished');
  // A table without tokens must not keep a test busy for long.
  const drainMs = one.balance === calmSchedule.balance ? 300_000 : 10_000;
  if (violations.length === 0 && !table.run([table.drain()], drainMs) && violations.length === 0)
    violate('waiting', laws.waiting().join());
  return {
    violations: violations.map(({ name, detail }) => `${name}: ${detail}`),
    counts: { ...certified, ...laws.counts, crashes: world.crashes },
  };
}
