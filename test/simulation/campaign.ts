/** Derives a world from a seed, runs it, and reports the violations. */

import { type Job, jobId, type SignedJob } from '../../protocol/job/job.ts';
import { sameClaim } from '../../protocol/lane/common.ts';
import type { JobRecord } from '../../protocol/ledger/job-record.ts';
import { defaultRules, oldestLiveRules, rulesVersions } from '../../protocol/versions.ts';
import { someOf } from '../support/effort.ts';
import type { Role } from './adversaries.ts';
import { type Behaviour, modelClaim } from './lane.ts';
import { simulatedJob } from './network.ts';
import { chance } from './random.ts';
import { type WeatherName, weathers } from './weather.ts';
import { type Plan, World } from './world.ts';

/** The behavior of the f faulty seats in a campaign. With `none`, all seats are honest. */
export const campaignRoles = ['none', 'silent', 'equivocating', 'lying', 'miscounting'] as const;
export const campaignWeathers = ['delayed', 'lossy', 'doubled', 'shuffled', 'stormy'] as const;
export type CampaignRole = (typeof campaignRoles)[number];

/** One case of a campaign. These fields determine the whole run. */
export type Case = {
  readonly seed: number;
  readonly seats: number;
  readonly role: Role | 'none';
  readonly weather: WeatherName;
  readonly crashes?: boolean;
  /** Version of the network's rules. */
  readonly version?: number;
};

/** The case for a seed. Every 25 seeds cover each combination of role and weather once. */
export function caseOf(seed: number, seats: number): Case {
  const role = campaignRoles[seed % campaignRoles.length]!;
  const place = Math.floor(seed / campaignRoles.length) % campaignWeathers.length;
  return { seed, seats, role, weather: campaignWeathers[place]! };
}

/** Makes the last seats faulty, as many as consensus tolerates. */
export function rolesOf({ seats, role }: Pick<Case, 'seats' | 'role'>): Map<number, Role> {
  const faulty = Math.floor((seats - 1) / 3);
  const entries: [number, Role][] = [];
  if (role !== 'none') for (let i = 1; i <= faulty; i++) entries.push([seats - i, role]);
  return new Map(entries);
}

/** A few crashes a second at the start, and a targeted fault at one height in four. */
const crashChaos = { untilMs: 15_000, crashPerEffects: 15, triggerPercent: 25 };
/** Virtual time in which everything must have ended. */
const limitMs = 600_000;

export type Outcome = {
  readonly violations: readonly string[];
  readonly world: World;
  readonly virtualMs: number;
  /** The final state of each job, such as `settled`, or null if the job did not end. */
  readonly ends: readonly (JobRecord['state'] | null)[];
};

type Work = {
  readonly signed: SignedJob;
  readonly behaviour: Behaviour;
  readonly to: number;
  readonly afterMs: number;
};

/** The one or two jobs of a seed. Some of them fail, and some cannot be run at all. */
function workOf(world: World, { seed, seats, role }: Case): readonly Work[] {
  const pick = chance(seed, 'workload');
  const anchor = world.nodes[0]!.state!.final.header;
  return Array.from({ length: pick.percent(30) ? 2 : 1 }, (_, place) => {
    const items = 3 + pick.below(8);
    const change: Partial<Job> = {
      nonce: BigInt(place + 1),
      input: { kind: 'generated', items },
      subtasks: 1 + pick.below(items),
    };
    const signed = simulatedJob(world.network, anchor, change);
    const kind = pick.below(20);
    const behaviour: Behaviour =
      kind === 0
        ? { abstain: 'timeout' }
        : kind <= 2 && role !== 'lying'
          ? { failing: pick.below(items) }
          : {};
    return { signed, behaviour, to: pick.below(seats - 2), afterMs: place * pick.below(3_000) };
  });
}

/**
 * Runs a case to its end, or until a violation whose name matches `until`.
 * @param plan - Overrides parts of the plan, for example to remove a rule or make disks lose data.
 */
export function runCase(one: Case, plan: Partial<Plan> = {}, until = /./): Outcome {
  const { seed, seats, weather, version = defaultRules } = one;
  const world = new World({
    seed,
    seats,
    weather: weathers[weather],
    roles: rolesOf(one),
    version,
    ...(one.crashes === true ? { chaos: crashChaos, skewMs: 300 } : {}),
    ...plan,
  });
  const work = workOf(world, one);
  for (const { signed, behaviour, to, afterMs } of work)
    world.submit(to, signed, behaviour, afterMs);
  const ids = work.map(({ signed }) => jobId(signed.job));
  const { violations: found } = world.checker;
  const done = world.run(
    limitMs,
    () => found.some(({ name }) => until.test(name)) || world.ended(ids),
  );
  const violations = found.map(({ name, detail }) => `${name}: ${detail}`);
  if (!done) violations.push(`SIM20 progress: ${stuckAt(world, ids)}`);
  const [node] = world.honest();
  const ends = work.map(({ signed, behaviour }, place) => {
    const record = node === undefined ? null : world.jobState(node, ids[place]!);
    if (record?.ended == null) return null;
    violations.push(...unsound(signed.job, behaviour, record));
    return record.state;
  });
  return { violations, world, virtualMs: world.now - world.network.startMs, ends };
}

/** SIM12: the accepted result matches the model. These worlds never have more liars than a job assumes. */
function unsound(job: Job, behaviour: Behaviour, record: JobRecord): string[] {
  if (record.state === 'voided' || record.state === 'expired')
    return behaviour.abstain === undefined && record.reason === 'LANE_CONTRADICTION'
      ? ['SIM12 soundness: two acceptable claims']
      : [];
  if (behaviour.abstain !== undefined)
    return [`SIM12 soundness: nobody ran it, yet ${record.state}`];
  const wrong = record.lanes.some(
    ({ claim }, lane) =>
      claim === null || !sameClaim(claim, modelClaim(job, behaviour, record.lanes.length, lane)),
  );
  const fails = behaviour.failing !== undefined;
  if (wrong || (record.state === 'failed') !== fails)
    return [`SIM12 soundness: ${record.state} with a result that the model does not give`];
  return [];
}

function stuckAt(world: World, ids: readonly Uint8Array[]): string {
  return world.nodes
    .map((node) => {
      const { state, seat } = node;
      if (state === null) return `${seat} down`;
      const jobs = ids.map((id) => world.jobState(node, id)?.reason ?? 'unknown').join('+');
      return `${seat} height ${state.finalRef.height} view ${state.engine.view} ${jobs}`;
    })
    .join(', ');
}

/** The command that reruns only this case, followed by a description of the case. */
export function nameOf({
  seed,
  seats,
  role,
  weather,
  crashes,
  version = defaultRules,
}: Case): string {
  const file = crashes === true ? 'crash.whole' : seats === 4 ? 'n4' : 'n7.whole';
  return `SEED=${seed}${version === defaultRules ? '' : ` RULES=${version}`} npx vitest run test/simulation/${file}.test.ts (${seats} seats, ${role}, ${weather})`;
}

/** The cases of a campaign, grouped by role and weather. The variable `SEED` selects a single case. */
export function casesOf(
  seats: number,
  count: number,
  crashes = false,
): readonly (readonly [title: string, cases: readonly Case[]])[] {
  const asked = process.env.SEED;
  const seeds = asked === undefined ? Array.from({ length: count }, (_, i) => i) : [Number(asked)];
  const groups = new Map<string, Case[]>();
  // Outside test:long, each earlier version that is still live gets one seed.
  const allVersions = rulesVersions.filter((version) => version >= oldestLiveRules).reverse();
  const versions = process.env.RULES === undefined ? allVersions : [Number(process.env.RULES)];
  for (const [at, version] of versions.entries())
    for (const seed of at === 0 ? seeds : someOf(seeds)) {
      const one = { ...caseOf(seed, seats), crashes, version };
      const faults = one.role === 'none' ? 'nobody faulty' : `f ${one.role}`;
      const title = `${faults}, ${one.weather}, rules ${version}`;
      groups.set(title, [...(groups.get(title) ?? []), one]);
    }
  return [...groups];
}

/** Runs the cases and returns their violations, each with the command that reruns its case. */
export function faultsOf(cases: readonly Case[]): readonly string[] {
  return cases.flatMap((one) => {
    const { violations } = runCase(one);
    return violations.map((violation) => `${nameOf(one)}: ${violation}`);
  });
}

/** The record of a run, which must be identical for identical plans. */
export function traceOf(one: Case): unknown {
  const { world, virtualMs, ends } = runCase(one);
  const { trace, events, crashes, traffic } = world;
  return { trace, events, crashes, traffic, virtualMs, ends, finals: [...world.checker.finals] };
}
