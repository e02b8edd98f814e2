/** Worlds in which a table's groups, gathers and rounds run in certificate lanes, among faulty seats. */
import { parametersFor } from '../../node/validator/runtime/parameters.ts';
import type { AdversaryName } from '../../protocol/job/job.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { orderStore } from '../../protocol/ledger/tables/order-store.ts';
import { tableStore } from '../../protocol/ledger/tables/store.ts';
import { draftBlock } from '../../protocol/ledger/transition.ts';
import { faultyMax } from '../../protocol/params.ts';
import { isCollectorSize } from '../../protocol/replica/presence.ts';
import { TableHost } from '../support/tables/model.ts';
import { certifiedLaws } from './certified-laws.ts';
import {
  bystanders,
  Coalition,
  type Conduct,
  isPlotter,
  laneMessageOf,
  plotters,
} from './coalition.ts';
import type { Machine } from './machine.ts';
import {
  type Actor,
  holder,
  orderWriter,
  type Scene,
  sceneOf,
  send,
  tableOwner,
  userAccounts,
} from './mixed-clients.ts';
import { MixedLaws } from './mixed-laws.ts';
import { type Cut, loadMachine, loadTwin, machineFiles } from './mutant.ts';
import { simulatedNetwork } from './network.ts';
import { chance } from './random.ts';
import { shareBlocks } from './shared-blocks.ts';
import { taskRunner } from './tasks.ts';
import { type WeatherName, weathers } from './weather.ts';
import { type Plan, World } from './world.ts';
import { bulkTerms, deposits, stalledMs, wideBatchSizes } from './writes.ts';

export type CertifiedCase = {
  readonly seed: number;
  readonly seats: number;
  readonly adversary: AdversaryName;
  /** The conducts of the last seats. */
  readonly faulty: readonly Conduct[];
  readonly weather: WeatherName;
  readonly crashes: boolean;
  readonly partition: boolean;
  /** Whether the network starts under rules 6, and its operators ask for rules 7 during a bulk transition. */
  readonly switches: boolean;
  /** The bulk transitions, and the transactions of each of two writers. */
  readonly batches: number;
  readonly writes: number;
  /** Whether further transitions follow, one of which has a round with several lanes. */
  readonly hasWideRound: boolean;
};

export const calmCase: CertifiedCase = {
  seed: 1,
  seats: 4,
  adversary: 'max',
  faulty: [],
  weather: 'calm',
  crashes: false,
  partition: false,
  switches: false,
  batches: 1,
  writes: 2,
  hasWideRound: false,
};

const conducts = [...plotters, ...bystanders];
const weatherNames = ['calm', 'delayed', 'lossy', 'doubled', 'shuffled', 'stormy'] as const;
/** Virtual time in which all work must end. */
const limitMs = 300_000;
const tickMs = 100;

/** A world with f faulty seats. Any eleven consecutive seeds have every conduct. */
export function certifiedCaseOf(seed: number): CertifiedCase {
  const { below, percent } = chance(seed, 'certified case');
  const seats = percent(75) ? 4 : 7;
  const faulty = Array.from(
    { length: faultyMax(seats) },
    (_, at) => conducts[at === 0 ? seed % conducts.length : below(conducts.length)]!,
  );
  // Every seat must ask for a switch.
  const switches = percent(25) && faulty.every((one) => one !== 'dead' && one !== 'silent');
  return {
    ...calmCase,
    seed,
    seats,
    faulty,
    adversary: percent(30) ? 'quorum' : 'max',
    weather: weatherNames[below(weatherNames.length)]!,
    crashes: percent(35),
    partition: percent(30),
    switches,
    hasWideRound: switches || percent(50),
  };
}

export function certifiedPlanOf(one: CertifiedCase): Plan {
  const { seed, seats, switches } = one;
  const { below } = chance(seed, 'certified plan');
  const nodes = Array.from({ length: seats }, (_, node) => node);
  const { keys } = simulatedNetwork(seats, seed);
  const accounts = [...nodes, ...userAccounts].map((at) => ({
    key: keys(at).publicKey,
    tokens: 10n ** 9n,
  }));
  const cut = 1 + below(seats - 1);
  const fromMs = below(2_000);
  const groups = [nodes.slice(0, cut), nodes.slice(cut)];
  const partition = { groups, fromMs, untilMs: fromMs + 1_000 + below(12_000) };
  const chaos = { untilMs: 15_000, crashPerEffects: 6, triggerPercent: 8 };
  // Seats keep their numbers in a long epoch, and a switch needs short ones.
  const epochMs = switches ? 3_000 : 10 * limitMs;
  return {
    seed,
    seats,
    version: switches ? 6 : 7,
    weather: weathers[one.weather],
    reportsConnections: seed % 2 === 0,
    genesis: { accounts, epochMs, leastBond: 1n, parameters: parametersFor(7, seats) },
    ...(one.crashes && { chaos, skewMs: 200 }),
    ...(one.partition && { partition }),
  };
}

function* wideWriter(scene: Scene, account: number): Actor {
  const { laws, host, tables } = scene;
  while (!tables[0] || !tableStore(new StateCursor(laws.top.map)).head(tables[0]).get()) yield;
  for (const messages of wideBatchSizes) {
    const table = tables[0];
    const tag = scene.serial();
    const lines = deposits(messages);
    laws.expectBatch(table, tag, { lines, each: null, rounds: 1 });
    const change = { kind: 'apply', table, tag, batch: host.batch(lines), ...bulkTerms } as const;
    yield* send(scene, account, [{ kind: 'table', change }]);
  }
}

/** Whether the final state has a bulk transition that still has tasks to order. */
function isMidway({ laws, tables: [table] }: Scene): boolean {
  if (table === undefined) return false;
  const cursor = new StateCursor(laws.top.map);
  const run = tableStore(cursor).run(table).get();
  return run?.stage.kind === 'computing' && orderStore(cursor, table).group().get() === null;
}

/** A replica, and the ledger with which a faulty leader builds blocks that are valid for that replica. */
export type Ruleset = Machine & { readonly draftBlock: typeof draftBlock };

/** Loads a replica with planted bugs. The replicas of a world share blocks unless a bug is in the ledger. */
export async function loadRuleset(cuts: readonly Cut[] = []): Promise<Ruleset> {
  if (cuts.every(({ file }) => file.startsWith('replica/')))
    return { ...(await loadMachine([shareBlocks, ...cuts], ['replica'])), draftBlock };
  return loadTwin(cuts, [...machineFiles, 'ledger/transition.ts']);
}

export type CertifiedOutcome = {
  readonly violations: readonly string[];
  readonly counts: Readonly<Record<string, number>>;
};

/** Runs a world until its work has ended or an invariant is violated. */
export function runCertified(one: CertifiedCase, machine: Ruleset): CertifiedOutcome {
  const host = new TableHost();
  const runTask = taskRunner(host);
  const faulty = new Map(one.faulty.map((conduct, at) => [one.seats - 1 - at, conduct]));
  const coalition = new Coalition(faulty, runTask, machine.draftBlock);
  const pick = chance(one.seed, 'certified actors');
  let hasSwitched = !one.switches;
  // Until a switch, tasks are long enough for a transition to span it.
  const world = new World({
    ...certifiedPlanOf(one),
    machine,
    roles: new Map(
      [...faulty].map(([seat, conduct]) => [seat, conduct === 'silent' ? conduct : 'scripted']),
    ),
    script: (seat, network) => coalition.script(seat, network),
    runTask: (duty) =>
      faulty.get(duty.seat) === 'abstaining'
        ? { kind: 'local', class: 'timeout' }
        : runTask(duty, null),
    workMs: ({ seat }) =>
      faulty.get(seat) === 'slow' || isPlotter(faulty.get(seat))
        ? stalledMs
        : (hasSwitched ? 10 : 900) + pick.below(30),
  });
  const { violate, violations } = world.checker;
  const laws = new MixedLaws(world, host);
  const certified = certifiedLaws(world, runTask);
  const scene = sceneOf({ world, laws, host, pick, capacity: Infinity });
  coalition.join(scene);
  const counts = { directed: 0, warnings: 0, midwaySwitches: 0 };
  world.watchers.push((_, effect) => {
    if (effect.kind === 'send' && laneMessageOf(effect.topic, effect.bytes)) counts.directed += 1;
    if (effect.kind === 'notice' && effect.notice.kind === 'result-differs') counts.warnings += 1;
  });
  world.checker.onNewHeight.push(({ chain }) => {
    if (hasSwitched || chain.header.version !== 7) return;
    hasSwitched = true;
    counts.midwaySwitches += Number(isMidway(scene) && certified.step === 0);
  });
  // Collectors are used once every seat has announced itself.
  if (isCollectorSize(one.seats)) world.run(4_000, () => false);
  for (const [seat, conduct] of faulty) if (conduct === 'dead') world.bury(world.nodes[seat]!);

  const [owner, , ...writers] = userAccounts;
  let users = [
    tableOwner(scene, owner, one.batches, one.adversary),
    ...(one.hasWideRound ? [wideWriter(scene, owner)] : []),
    ...writers.map((writer) => orderWriter(scene, writer, one.writes)),
  ];
  const holders = world.nodes.map((node) => holder(scene, node));
  const isDone = (): boolean => users.length + laws.unfinished() === 0;
  for (let isAsked = false; violations.length === 0 && !isDone() && world.elapsedMs < limitMs; ) {
    isAsked ||= one.switches && isMidway(scene);
    for (const node of world.nodes) if (isAsked && node.state?.readyFor !== 7) world.ready(node, 7);
    for (const actor of holders) actor.next();
    users = users.filter((user) => !user.next().done);
    world.run(tickMs, () => false);
    if (certified.expired + certified.abstained > 0)
      violate('results', 'a lane has ended without a claim');
  }
  if (violations.length === 0 && !isDone())
    violate('progress', `${laws.unfinished()} writes have not ended`);
  return {
    violations: violations.map(({ name, detail }) => `${name}: ${detail}`),
    counts: { ...certified, ...counts, twinGroups: coalition.twinGroups, crashes: world.crashes },
  };
}
