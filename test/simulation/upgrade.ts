/**
 * Worlds that switch from rules 6 to rules 7 while one table runs groups of payments and another bulk batches.
 *
 * Up to f seats misbehave throughout (`coalition.ts`). After the switch, the heavy groups get lanes of parts.
 * While such lanes are open, machines restart, continue from a snapshot, join and leave.
 * The invariants are those of `checker.ts`, `payments.ts` and the three files of laws.
 */
import { parametersFor } from '../../node/validator/runtime/parameters.ts';
import { hex, sameBytes } from '../../protocol/bytes.ts';
import type { ChainState } from '../../protocol/ledger/chain.ts';
import { certifiedTermsOf, hasPartLanes } from '../../protocol/ledger/job-record.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { orderStore } from '../../protocol/ledger/tables/order-store.ts';
import { tableStore } from '../../protocol/ledger/tables/store.ts';
import { faultyMax } from '../../protocol/params.ts';
import type { Duty } from '../../protocol/replica/effect.ts';
import { TableHost } from '../support/tables/model.ts';
import type { Ruleset } from './certified.ts';
import { certifiedLaws } from './certified-laws.ts';
import { bystanders, Coalition, type Conduct, isPlotter, plotters } from './coalition.ts';
import { epochLaws } from './epoch-laws.ts';
import { mirrorOf } from './mirror.ts';
import type { MixedCounts, MixedOutcome } from './mixed.ts';
import {
  type Actor,
  holder,
  newcomer,
  type Scene,
  sceneOf,
  send,
  tableOwner,
  userAccounts,
} from './mixed-clients.ts';
import { MixedLaws } from './mixed-laws.ts';
import { simulatedNetwork } from './network.ts';
import { Payments, paymentRunner } from './payments.ts';
import { chance } from './random.ts';
import { type WeatherName, weathers } from './weather.ts';
import { type Plan, World } from './world.ts';
import { stalledMs } from './writes.ts';

export type UpgradeCase = {
  readonly seed: number;
  /** The initial seats. One more machine starts from a snapshot, and joins them. */
  readonly seats: number;
  /** The conducts of the last initial seats. A `dead` one stops at the switch. */
  readonly faulty: readonly Conduct[];
  readonly weather: WeatherName;
  /** Whether machines also crash at random, between any two effects. */
  readonly crashes: boolean;
  readonly partition: boolean;
};

/** A silent seat would prevent the switch. Lies and forks get a double share. */
const conducts: readonly Conduct[] = [
  ...plotters,
  ...bystanders.filter((one) => one !== 'silent'),
  'lying',
  'twinning',
];
const weatherNames = Object.keys(weathers) as WeatherName[];
/** Virtual time in which all work must end. */
const limitMs = 180_000;
const tickMs = 100;
const epochMs = 3_000;

export function upgradeCaseOf(seed: number): UpgradeCase {
  const { below, percent } = chance(seed, 'upgrade case');
  const seats = percent(90) ? 5 : 7;
  return {
    seed,
    seats,
    faulty: Array.from(
      { length: faultyMax(seats) },
      (_, at) => conducts[at === 0 ? seed % conducts.length : below(conducts.length)]!,
    ),
    weather: weatherNames[below(weatherNames.length)]!,
    crashes: percent(35),
    partition: percent(25),
  };
}

function planOf(one: UpgradeCase): Plan {
  const { seed, seats } = one;
  const { below } = chance(seed, 'upgrade plan');
  const nodes = Array.from({ length: seats + 1 }, (_, node) => node);
  const { keys } = simulatedNetwork(seats, seed);
  const accounts = [...nodes, ...userAccounts].map((at) => ({
    key: keys(at).publicKey,
    tokens: 10n ** 9n,
  }));
  const cut = 1 + below(seats - 1);
  const fromMs = below(15_000);
  const groups = [nodes.slice(0, cut), nodes.slice(cut)];
  const partition = { groups, fromMs, untilMs: fromMs + 1_000 + below(6_000) };
  const chaos = { untilMs: 20_000, crashPerEffects: 4, triggerPercent: 5 };
  // Long steps keep the number of blocks small.
  const parameters = { ...parametersFor(7, seats), stepMinMs: 250 };
  return {
    seed,
    seats,
    version: 6,
    newcomers: 1,
    weather: weathers[one.weather],
    reportsConnections: below(2) === 0,
    genesis: { accounts, epochMs, leastBond: 1_000n, parameters },
    ...(one.crashes && { chaos, skewMs: 200 }),
    ...(one.partition && { partition }),
  };
}

/** The open jobs that have lanes of parts. */
function splitJobs({ map }: ChainState): readonly Uint8Array[] {
  const cursor = new StateCursor(map);
  return cursor.open().filter((id) => {
    const record = cursor.job(id)!;
    return record.state === 'running' && hasPartLanes(record);
  });
}

function areSeatsChanging({ map }: ChainState): boolean {
  const { seats, next } = new StateCursor(map).epoch()!;
  return !sameBytes(seats, next);
}

const isCertified = ({ job, task }: Duty): boolean =>
  Boolean(certifiedTermsOf(new StateCursor(task!.map).job(job)!));

/** Counts what the final blocks show about switches, epochs and forks. The counts grow while the world runs. */
function situationsOf({ world, tables }: Scene, payments: Uint8Array) {
  const counts = {
    switchesInGroup: 0,
    switchesInBulk: 0,
    partsAcrossEpochs: 0,
    partsAcrossSeatChanges: 0,
    lanesOfLostForks: 0,
  };
  const drawn = new Map<string, number>();
  let last: ChainState | null = null;
  const follow = (before: ChainState, { header }: ChainState): void => {
    if (header.epoch === before.header.epoch) return;
    if (header.version !== before.header.version) {
      const cursor = new StateCursor(before.map);
      const isRunning = (table: Uint8Array): boolean =>
        tableStore(cursor).run(table).get()?.stage.kind === 'computing';
      const hasGroup = orderStore(cursor, payments).group().get() !== null;
      counts.switchesInGroup += Number(hasGroup && isRunning(payments));
      counts.switchesInBulk += Number(tables.some((one) => one !== payments && isRunning(one)));
    }
    const split = splitJobs(before).length;
    counts.partsAcrossEpochs += split;
    if (!sameBytes(header.seatSetHash, before.header.seatSetHash))
      counts.partsAcrossSeatChanges += split;
  };
  world.checker.onNewHeight.push(({ chains }) => {
    for (const chain of chains!) {
      if (last !== null && chain.header.height <= last.header.height) continue;
      if (last !== null) follow(last, chain);
      last = chain;
    }
    for (const [block, height] of drawn) {
      if (!world.checker.finals.has(height)) continue;
      counts.lanesOfLostForks += Number(world.checker.finals.get(height) !== block);
      drawn.delete(block);
    }
  });
  world.watchers.push(({ state }, effect) => {
    const voting = effect.kind === 'execute' && state?.votings.lanes.get(effect.duty.key);
    if (voting && voting.earlyBlock !== null) drawn.set(hex(voting.earlyBlock), voting.draw.base);
  });
  return counts;
}

/** A newcomer joins, and the first seat leaves, which gives the others new numbers. */
function* seatChanges(scene: Scene, { seats, faulty }: UpgradeCase): Actor {
  const joining = newcomer(scene, seats);
  joining.next();
  const key = scene.world.network.keys(0).publicKey;
  // Crashes can already have cost it its seat, or have left too few others.
  if (faultyMax(seats - 1) >= faulty.length)
    yield* send(scene, 0, [{ kind: 'leave', key }], [null, 'SEAT_UNKNOWN', 'SEAT_NEEDED']);
  yield* joining;
}

/** Runs a world until its work has ended or an invariant is violated. */
export async function runUpgrade(one: UpgradeCase, machine: Ruleset): Promise<MixedOutcome> {
  const host = new TableHost();
  const runTask = paymentRunner(host);
  const faulty = new Map(one.faulty.map((conduct, at) => [one.seats - 1 - at, conduct]));
  const coalition = new Coalition(faulty, runTask, machine.draftBlock);
  const pick = chance(one.seed, 'upgrade actors');
  const counts = { stalls: 0, restartsInParts: 0, snapshotsInParts: 0 };
  let hasSwitched = false;
  const world: World = new World({
    ...planOf(one),
    machine,
    roles: new Map([...faulty.keys()].map((node) => [node, 'scripted'])),
    script: (node, network) => {
      const { speak, twins } = coalition.script(node, network);
      // A leader that forks under rules 6 would lose its seat before it could fork under rules 7.
      return {
        twins,
        speak: (topic, bytes, to) => (hasSwitched ? speak(topic, bytes, to) : [bytes]),
      };
    },
    runTask: (duty, _, node) => {
      const conduct = faulty.get(node);
      if (conduct === 'abstaining') return { kind: 'local', class: 'timeout' };
      return payments.merging(node, duty, () => runTask(duty, isPlotter(conduct) ? 'value' : null));
    },
    workMs: (duty, node) => {
      const conduct = faulty.get(node);
      const isStalled = conduct === 'slow' || (isPlotter(conduct) && isCertified(duty));
      counts.stalls += Number(conduct === 'slow');
      if (isStalled) return stalledMs;
      // Most merges take long enough for the certificates of their parts to arrive.
      if (duty.lane > 0) return 10 + pick.below(100);
      return 100 + pick.below(areSeatsChanging(laws.top) ? epochMs : 600);
    },
  });
  const { violate, violations } = world.checker;
  const laws = new MixedLaws(world, host);
  const epochs = epochLaws(world, 1_000n);
  const certified = certifiedLaws(world, runTask);
  const scene = sceneOf({ world, laws, host, pick, capacity: Infinity });
  const [owner, , ...payers] = userAccounts;
  const payments = new Payments(scene, payers[0]);
  const situations = situationsOf(scene, payments.table);
  const { skip } = mirrorOf(world);
  coalition.join(scene);
  world.watchers.push((_, effect) => {
    if (effect.kind === 'notice' && effect.notice.kind === 'result-differs')
      violate('claims', 'an honest seat has another result than a certificate');
  });
  const late = world.nodes[one.seats]!;
  world.bury(late);

  let isOver = false;
  let actors = [
    tableOwner(scene, owner, 3),
    ...payers.map((payer) => payments.writer(payer, () => !isOver)),
  ];
  const holders = world.nodes.map((node) => holder(scene, node));
  /** Returns false if an invariant is violated first. */
  const until = (what: string, holds: () => boolean): boolean => {
    while (violations.length === 0 && !holds()) {
      if (world.elapsedMs > limitMs) violate('progress', `it never happens that ${what}`);
      for (const node of world.nodes) if (node.state?.readyFor !== 7) world.ready(node, 7);
      for (const actor of holders) actor.next();
      actors = actors.filter((actor) => !actor.next().done);
      world.run(tickMs, () => false);
      if (certified.expired + certified.abstained > 0)
        violate('results', 'a lane has ended without a claim');
    }
    return violations.length === 0;
  };
  const untilParts = (): boolean =>
    until('lanes of parts are open', () => splitJobs(laws.top).length > 0);

  hasSwitched = until('the rules switch', () => laws.top.header.version === 7);
  for (const [node, conduct] of faulty) if (conduct === 'dead') world.bury(world.nodes[node]!);
  const seated = world.honest().filter((node) => node !== late);
  if (untilParts()) {
    for (const node of [late, seated[pick.below(seated.length)]!]) await skip(node);
    counts.snapshotsInParts += 2;
  }
  let haveSeatsChanged = false;
  actors.push(
    (function* () {
      yield* seatChanges(scene, one);
      haveSeatsChanged = true;
    })(),
  );
  until('time passes', () => pick.percent(15));
  if (untilParts()) {
    const up = seated.filter(({ state }) => state !== null);
    const stopped = pick.percent(40) ? up : up.slice(pick.below(seated.length));
    for (const node of stopped) world.crash(node);
    counts.restartsInParts += stopped.length;
  }
  until('the seats change', () => haveSeatsChanged && !areSeatsChanging(laws.top));
  isOver = true;
  until('all writes end', () => actors.length + laws.unfinished() === 0);
  const { height } = laws.top.header;
  until('all honest nodes catch up', () =>
    world.honest().every(({ state }) => state !== null && state.final.header.height >= height),
  );
  return {
    violations: violations.map(({ name, detail }) => `${name}: ${detail}`),
    counts: {
      worlds: 1,
      blocks: height,
      ...situations,
      ...counts,
      ...payments.counts,
      batches: laws.ends.length,
      certificates: certified.accepted,
      dissents: certified.dissents,
      crashes: world.crashes,
      seatChanges: epochs.counts().changes,
      convictions: epochs.counts().convictions,
      twinGroups: coalition.twinGroups,
    },
  };
}

/** Runs `count` seeds, starting at `first`. Each violation names its case. */
export async function runUpgradeSeeds(
  first: number,
  count: number,
  machine: Ruleset,
): Promise<MixedOutcome> {
  const violations: string[] = [];
  const counts: MixedCounts = {};
  for (let seed = first; seed < first + count; seed++) {
    const one = upgradeCaseOf(seed);
    const outcome = await runUpgrade(one, machine).catch(
      (error: Error): MixedOutcome => ({ violations: [`threw ${error.stack}`], counts: {} }),
    );
    violations.push(...outcome.violations.map((text) => `${JSON.stringify(one)} ${text}`));
    for (const [name, more] of Object.entries(outcome.counts))
      counts[name] = (counts[name] ?? 0) + more;
  }
  return { violations, counts };
}
