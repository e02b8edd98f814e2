/** Offers jobs with fields at their limits to a seeded ledger, and runs the jobs that it admits. */
import { expect } from 'vitest';
import { hash } from '../../../protocol/crypto/hash.ts';
import {
  adversaryShares,
  adversaryWords,
  type Job,
  jobId,
  type SignedJob,
} from '../../../protocol/job/job.ts';
import { laneItemCount } from '../../../protocol/job/split.ts';
import { tokensMax } from '../../../protocol/ledger/genesis.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { cidOf, listCodec, manifestBlockCodec, rawCodec } from '../../../protocol/merkle/cid.ts';
import * as limit from '../../../protocol/params.ts';
import { chance } from '../../simulation/random.ts';
import { fakeKeys, fakeWorld, type LedgerWorld, type SeatRole, smallProgram } from './world.ts';

/** For each field: values at and near the limits of what is admitted, and values beyond them. */
type Edges = { readonly [K in keyof Job]: readonly [readonly Job[K][], readonly Job[K][]] };

const other = hash('dev', 'other');

function edgesOf(world: LedgerWorld, stepMs: number): Edges {
  const { tip, chains, rules, keys } = world;
  const { version, seats, features } = world.nextRules();
  const { length: n } = seats;
  const calls = (most: bigint) =>
    [[1n, 2n, most] as const, [0n, most + 1n, limit.fuelMax]] as const;
  const counts = [1, 2, n - 1, n, n + 1, limit.subtaskCountMax];
  const spares = [1, n - 2, n - 1, n, n + 1, limit.spareCountMax];
  const now = tip.header.timeMs + stepMs;
  const last = tip.header.timeMs + limit.jobLifeMsMax;
  return {
    version: [
      [limit.protocolVersion, ...(features.paidCombines ? [limit.paidJobVersion] : [])],
      [0, limit.paidJobVersion, 255],
    ],
    rewriter: [[limit.rewriterVersion], [0, limit.largeRewriterVersion, 255]],
    programBytes: [[], [1]],
    costTable: [[limit.costTableVersion], [0, 255]],
    network: [[rules.network], [other]],
    submitter: [[keys.account(0).publicKey], [keys.account(1).publicKey]],
    nonce: [[], [0n, 2n ** 64n - 1n]],
    program: [
      [cidOf(rawCodec, other), cidOf(manifestBlockCodec, other)],
      [cidOf(listCodec, other), new Uint8Array(limit.cidBytes)],
    ],
    input: [
      [...counts, limit.itemCountMax].flatMap((items) => [
        { kind: 'generated', items } as const,
        { kind: 'list', root: other, items } as const,
      ]),
      [],
    ],
    cut: [['lines', 'fixed', 'whole'], ['generated']],
    parameters: [[new Uint8Array(0), new Uint8Array(limit.parameterBytesMax)], []],
    subtasks: [counts, [limit.subtaskCountMax]],
    tier: [version === 1 ? ['exact'] : ['exact', 'exact', 'none'], ['none', 'proved', 'rational']],
    lossExponent: [[limit.lossExponentMin, 2, limit.lossExponentMax], []],
    adversary: features.quorumLanes ? [adversaryWords, []] : [adversaryShares, ['quorum']],
    spare: [version === 1 ? [0] : [0, 0, ...spares], [1, limit.spareCountMax + 1, 255]],
    fuelItem: calls(limit.fuelCallMax),
    fuelCombine: calls(limit.fuelCallMax),
    fuelFold: calls(limit.fuelFoldMax),
    fuelRender: calls(limit.fuelCallMax),
    slowItemMs: [[0, 1, limit.slowItemMsMax], []],
    fee: [
      [0n, 1n, 1n, 2n ** 32n],
      [2n ** 63n, 2n ** 64n - 1n],
    ],
    anchorHeight: [
      [0, tip.header.height],
      [tip.header.height + 1, limit.heightMax],
    ],
    anchorHash: [[], [other, chains[0]!.hash]],
    includeByMs: [
      [now, now, last],
      [0, now - 1, last + 1, limit.timeMsMax],
    ],
    waves: [
      [limit.waveCountMin, limit.waveCountMax],
      [1, limit.waveCountMin - 1],
    ],
  };
}

/**
 * @param maySleep - Whether the job's items may be slow, which puts deadlines years of chain time away.
 */
export function jobAtLimits(
  world: LedgerWorld,
  { below, percent }: Pick<ReturnType<typeof chance>, 'below' | 'percent'>,
  stepMs: number,
  maySleep: boolean,
): SignedJob {
  const any = <T>(some: readonly T[]): T => some[below(some.length)]!;
  const edges = Object.entries(edgesOf(world, stepMs));
  const pick = (side: 0 | 1, some: typeof edges): Partial<Job> =>
    Object.fromEntries(
      some.flatMap(([name, sides]) =>
        sides[side].length === 0 ? [] : [[name, any<unknown>(sides[side])]],
      ),
    );
  const job = pick(0, edges) as Job;
  const large = { rewriter: limit.largeRewriterVersion, programBytes: limit.largeProgramBytesMax };
  return world.job(smallProgram, {
    ...job,
    ...(job.version === limit.paidJobVersion && percent(50) ? large : {}),
    cut: job.input.kind === 'generated' ? 'generated' : job.cut,
    subtasks: Math.min(job.subtasks, job.input.items),
    anchorHash: world.chains[job.anchorHeight]!.hash,
    slowItemMs: maySleep ? job.slowItemMs : 0,
    ...(percent(25) ? pick(1, [any(edges)]) : {}),
  });
}

/** A job can have a million items, so seats do not run them. They claim zero fuel or the maximum. */
function claimAtLimits(world: LedgerWorld): void {
  const shares = new Map<string, bigint>();
  world.execute = (id, { items, subtasks, plan, fuelItem }, lane, _slot, drawId, lie) => {
    const share = [items, subtasks, plan!.lanes, lane] as const;
    if (!shares.has(`${share}`)) shares.set(`${share}`, BigInt(laneItemCount(...share)));
    const size = lie === null ? [0, limit.inlineValueBytesMax, null][id[0]! % 3]! : 1;
    const value = size === null ? null : new Uint8Array(size);
    const mapFuel = BigInt(id[1]! % 2) * shares.get(`${share}`)! * fuelItem;
    const claim = { laneRoot: other, valueCid: value && blobCid(value), mapFuel };
    return { claim, value, saltKey: drawId, transcript: { workRoot: other } as never };
  };
}

const casts = ['honest', 'honest', 'abstain', 'lie', 'silent', 'nobody'] as const;
const sizes = [4, 5, 7, 16, 17];

/** Asserts that every admitted job is drawn and ends. Returns the final states of the jobs. */
export function runJobsAtLimits(seed: number, offered: number): readonly string[] {
  const dice = chance(seed, 'job limits');
  const any = <T>(some: readonly T[]): T => some[dice.below(some.length)]!;
  const version = 1 + (seed % 4);
  const cast = casts[Math.floor(seed / 4) % casts.length]!;
  const seats = any(sizes);
  const later = { leastFee: any([0n, 1n]), epochMs: any([0, 120_000]), leastBond: 0n };
  const accounts = [{ key: fakeKeys(seed).account(0).publicKey, tokens: tokensMax }];
  const world = fakeWorld(seats, seed, { version, accounts, ...(version === 1 ? {} : later) });
  claimAtLimits(world);
  // No items are run, so there is nothing to open.
  const roleOf = (seat: number): SeatRole => {
    if (cast === 'abstain') return cast;
    if (cast === 'nobody') return 'silent';
    if (seat > 0 || cast === 'honest') return 'unopened';
    return cast === 'lie' && version === 1 ? 'equivocate' : cast;
  };
  for (let seat = 0; seat < seats; seat++) world.roles.set(seat, roleOf(seat));
  const stepMs = world.genesis.parameters.stepMaxMs;
  world.block([], { skip: any([0, 0, 40, 2 ** 40]) });
  const isHonest = cast === 'honest' || cast === 'abstain';
  const items = Array.from({ length: offered }, () => {
    const signed = jobAtLimits(world, dice, stepMs, isHonest);
    return { kind: 'job', signed } as const;
  });
  const refused = world.block(items, { stepMs }).map(({ item }) => item);
  const ids = items.filter((one) => !refused.includes(one)).map(({ signed }) => jobId(signed.job));
  world.block([], { skip: any([0, 0, 1, 2 ** 40]) });
  for (const id of ids) expect(world.record(id)!.plan, `seed ${seed}: it is drawn`).not.toBe(null);
  const isOpen = (id: Uint8Array): boolean => world.record(id)!.ended === null;
  for (let block = 0; block < 4_000 && ids.some(isOpen); block++) {
    const said = cast === 'nobody' ? [] : world.due();
    world.block(
      said.map((signed) => ({ kind: 'statement', signed })),
      { stepMs },
    );
  }
  expect(ids.filter(isOpen).length, `seed ${seed}: it ends`).toBe(0);
  return ids.map((id) => world.record(id)!.state);
}
