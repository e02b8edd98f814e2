/**
 * Worlds of rules 1 to 7, with or without epochs, whose operators install a release with rules 8 one after another.
 *
 * The faulty seats have that release from the start, and sign for it even if they are otherwise silent. A job is
 * submitted before each installation. The other invariants are those of `checker.ts`.
 */
import { hex } from '../../protocol/bytes.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { faultyMax } from '../../protocol/params.ts';
import { type Role, roles } from './adversaries.ts';
import { addLegacySeats } from './legacy-seat.ts';
import type { Machine } from './machine.ts';
import { chance } from './random.ts';
import { type SwitchWorld, switchWorld } from './switch.ts';
import type { WeatherName } from './weather.ts';

export type RollingCase = {
  readonly seed: number;
  readonly version: number;
  readonly hasEpochs: boolean;
  readonly seats: number;
  readonly role: Role | 'none';
  readonly weather: WeatherName;
  readonly crashes: boolean;
};

export type RollingOutcome = {
  readonly violations: readonly string[];
  readonly counts: Readonly<Record<string, number>>;
};

const weathers = ['calm', 'delayed', 'lossy', 'shuffled', 'stormy'] as const;
/** Virtual time in which the chain must advance, or all work must end. */
const limitMs = 400_000;

/** Any seven consecutive seeds have every version. */
export function rollingCaseOf(seed: number): RollingCase {
  const { below, percent } = chance(seed, 'rolling case');
  const version = 1 + (seed % 7);
  return {
    seed,
    version,
    hasEpochs: version > 1 && percent(50),
    seats: percent(75) ? 4 : 7,
    role: percent(25) ? 'none' : roles[below(roles.length)]!,
    weather: weathers[below(weathers.length)]!,
    crashes: percent(50),
  };
}

/** All honest machines run the last release. */
export function rollingWorld(one: RollingCase, machine?: Machine): SwitchWorld {
  const { version, hasEpochs, seats, role } = one;
  const honestCount = seats - (role === 'none' ? 0 : faultyMax(seats));
  const scene = switchWorld(
    { ...one, epochs: 8 },
    { version, newcomers: 0, ...(!hasEpochs && { genesis: {} }), ...(machine && { machine }) },
    (at) => (at < honestCount ? { release: 'last', ready: null } : { ready: 8 }),
  );
  addLegacySeats(scene.world, (at) => scene.operators[at]!.release === 'last');
  return scene;
}

export function runRolling(one: RollingCase, machine?: Machine): RollingOutcome {
  const scene = rollingWorld(one, machine);
  const { world, stopped } = scene;
  const { violate, violations, onNewHeight } = world.checker;
  const pick = chance(one.seed, 'rolling');
  const counts = { worlds: 1, jobs: 0, acrossSwitch: 0, refunds: 0, stops: 0, lateSwitches: 0 };
  let top = world.nodes[0]!.state!.final;
  const ended = new Set<string>();
  onNewHeight.push(({ chains, ended: jobs }) => {
    for (const chain of chains!) {
      if (chain.header.height <= top.header.height) continue;
      if (chain.header.version !== top.header.version) {
        counts.acrossSwitch += new StateCursor(top.map).open().length;
        counts.lateSwitches += Number(chain.header.epoch === top.header.epoch);
      }
      top = chain;
    }
    for (const { id, record } of jobs) {
      ended.add(hex(id));
      const isRefund = record.reason === 'JOB_RULES_CHANGED' && one.version === 1;
      counts.refunds += Number(isRefund);
      if (record.state !== 'settled' && !isRefund) violate('jobs', `a job is ${record.state}`);
    }
  });
  const until = (what: string, holds: () => boolean): void => {
    const untilMs = world.elapsedMs + limitMs;
    while (violations.length === 0 && !holds()) {
      if (world.elapsedMs > untilMs) violate('progress', `it never happens that ${what}`);
      for (const { seat, role } of world.nodes) if (role === 'silent') scene.signFalsely(seat, 8);
      world.run(1_000, holds);
    }
  };
  const submit = (): Uint8Array => {
    until('the first machine is up', () => world.nodes[0]!.state !== null);
    return scene.submit(pick.below(3_000));
  };

  for (const { seat } of world.honest()) {
    if (stopped.size === 0 && violations.length === 0) submit();
    const height = top.header.height + 1 + pick.below(4);
    // With a faulty signer, the switch can come before a quorum of honest seats has the release.
    const mayHalt = () => top.header.version === 8 && one.role !== 'none';
    until('the chain advances', () => top.header.height >= height || mayHalt());
    counts.stops += Number(stopped.has(seat));
    scene.restart(seat, { release: 'this', ready: 8 });
  }
  until('all honest machines have rules 8', () =>
    world.honest().every(({ state }) => state?.rules.ledger.version === 8),
  );
  // A crash can lose a job before another machine has it.
  const later: string[] = [];
  let nextMs = 0;
  until('a job of rules 8 ends', () => {
    if (world.elapsedMs >= nextMs && world.nodes[0]!.state !== null) {
      nextMs = world.elapsedMs + 30_000;
      later.push(hex(scene.submit(10)));
    }
    return later.some((id) => ended.has(id));
  });
  until('all jobs end', () => new StateCursor(top.map).open().length === 0);
  counts.jobs = ended.size;
  return { violations: scene.violations(), counts: { ...counts, crashes: world.crashes } };
}
