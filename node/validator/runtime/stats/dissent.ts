/**
 * Counts how often each seat and each program has dissented from accepted results.
 *
 * The counts are kept in memory. Changed counts are written in the same batch as their final block, so a
 * crash cannot cause a job to be counted twice or skipped. The protocol never reads them.
 */

import { concatBytes, hex, sameBytes, textOf, utf8 } from '../../../../protocol/bytes.ts';
import { codec } from '../../../../protocol/codec/codec.ts';
import { struct, uint } from '../../../../protocol/codec/schema.ts';
import { jobsIn } from '../../../../protocol/ledger/block.ts';
import type { ChainState, LedgerRules } from '../../../../protocol/ledger/chain.ts';
import type { NetworkParameters, Seat } from '../../../../protocol/ledger/genesis.ts';
import { jobFaultCode } from '../../../../protocol/ledger/item-fault.ts';
import type { JobPlan } from '../../../../protocol/ledger/job-record.ts';
import type { EndedJob } from '../../../../protocol/ledger/jobs/end.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { type Cid, formatCid } from '../../../../protocol/merkle/cid.ts';
import { seatCountMax } from '../../../../protocol/params.ts';
import type { SealedBlock } from '../../../../protocol/replica/wire.ts';
import { type DissentView, dissentRate } from '../../../api-schema/dissent-view.ts';
import type { Store, StoreChange } from '../../../base/interfaces.ts';
import { readSignedJob } from '../../storage/chain/jobs.ts';
import { pages } from '../../storage/chain/records.ts';
import type { FinalStretch } from './duty-history.ts';
import { observeEndedLanes } from './lane-kinds.ts';

/** Maximum number of counters of each kind. The least recently updated counter is evicted first. */
const defaultLimits = { all: 1, seat: 2 * seatCountMax, program: 1_024 };
type CountKind = keyof typeof defaultLimits;
const listedProgramsMax = 20;
/** The rows are stored in the `meta` bucket, after the rows of the machine index. */
const keyPrefix = Uint8Array.of(3);
const end = Uint8Array.of(4);

const whole = uint(Number.MAX_SAFE_INTEGER);
const countCodec = codec(
  'dissent count',
  64,
  struct({ answers: whole, dissents: whole, firstHeight: whole, lastHeight: whole }),
);
type DissentCount = ReturnType<typeof countCodec.decode>;

export type DissentCounter = {
  readonly restore: (store: Store, final: ChainState) => Promise<void>;
  /** Counts the jobs that ended in newly final blocks. Returns the changes to add to their batch. */
  readonly count: (stretch: FinalStretch, blocks: readonly SealedBlock[]) => StoreChange[];
  /** @param program - A content id. If omitted, the programs with the most dissents are listed. */
  readonly view: (seats: readonly Seat[], program?: string) => DissentView;
};

/** The answers in lanes that accepted a result. Silent, late and abstaining seats are not counted. */
function answersOf(job: EndedJob, parameters: NetworkParameters) {
  const { record } = job;
  // A seat that runs a lane alone always agrees.
  if (record.tier === 'none' || record.reason === jobFaultCode) return [];
  return observeEndedLanes(job)
    .filter(({ acceptedClaim }) => acceptedClaim !== null)
    .flatMap(({ state, verdicts }) =>
      verdicts(parameters).map((verdict, at) => ({ seat: state.slots[at]!.seat, verdict })),
    )
    .filter(({ verdict }) => !['silent', 'passed-over', 'abstaining'].includes(verdict));
}

/** The seats from which a job that has just ended was drawn; null if neither state has them. */
export function seatsOfPlan(
  { seatSetHash: set }: JobPlan,
  { before, chain }: FinalStretch,
  rules: LedgerRules,
): readonly Seat[] | null {
  if (sameBytes(set, rules.seatSet)) return rules.seats;
  return new StateCursor(chain.map).seats(set) ?? new StateCursor(before.map).seats(set);
}

export function createDissentCounter(rules: LedgerRules, limits = defaultLimits): DissentCounter {
  /** Ordered by last update. */
  const counts: Record<CountKind, Map<string, DissentCount>> = {
    all: new Map(),
    seat: new Map(),
    program: new Map(),
  };
  /** The program of each open, user-submitted job, because a job record does not name its program. */
  const programs = new Map<string, string>();
  const rateOf = (kind: CountKind, name: string) => {
    const { answers = 0, dissents = 0 } = counts[kind].get(name) ?? {};
    return dissentRate(answers, dissents);
  };
  return {
    restore: async (store, final) => {
      const rows: [string, DissentCount][] = [];
      for await (const page of pages(store, 'meta', keyPrefix, end))
        for (const [key, row] of page) rows.push([textOf(key.subarray(1)), countCodec.decode(row)]);
      for (const [key, count] of rows.sort(([, a], [, b]) => a.lastHeight - b.lastHeight)) {
        const [kind, name] = key.split('/');
        counts[kind as CountKind].set(name!, count);
      }
      for (const id of new StateCursor(final.map).open()) {
        const signed = await readSignedJob(store, id);
        if (signed !== null) programs.set(hex(id), formatCid(signed.job.program as Cid));
      }
    },
    count: (stretch, blocks) => {
      for (const { id, signed } of blocks.flatMap(({ items }) => jobsIn(items)))
        programs.set(hex(id), formatCid(signed.job.program as Cid));
      const changed = new Map<string, DissentCount | null>();
      const add = (kind: CountKind, name: string, isDissent: boolean, height: number): void => {
        const known = counts[kind];
        const { answers = 0, dissents = 0, firstHeight = height } = known.get(name) ?? {};
        const sums = { answers: answers + 1, dissents: dissents + Number(isDissent) };
        known.delete(name);
        known.set(name, { ...sums, firstHeight, lastHeight: height });
        changed.set(`${kind}/${name}`, known.get(name)!);
        if (known.size <= limits[kind]) return;
        const [oldest] = known.keys();
        known.delete(oldest!);
        changed.set(`${kind}/${oldest}`, null);
      };
      for (const job of stretch.ended) {
        const program = programs.get(hex(job.id));
        programs.delete(hex(job.id));
        const { plan, ended: height } = job.record;
        if (plan === null) continue;
        const seats = seatsOfPlan(plan, stretch, rules);
        for (const { seat, verdict } of answersOf(job, rules.genesis.parameters)) {
          const isDissent = verdict !== 'agreed';
          add('all', '', isDissent, height!);
          if (seats !== null) add('seat', hex(seats[seat]!.publicKey), isDissent, height!);
          if (program !== undefined) add('program', program, isDissent, height!);
        }
      }
      return [...changed].map(([key, count]) => ({
        bucket: 'meta',
        key: concatBytes(keyPrefix, utf8(key)),
        value: count && countCodec.encode(count),
      }));
    },
    view: (seats, asked) => ({
      sinceHeight: counts.all.get('')?.firstHeight ?? null,
      all: rateOf('all', ''),
      seats: seats.map(({ publicKey }, seat) => {
        const key = hex(publicKey);
        return { seat, key, ...rateOf('seat', key) };
      }),
      programs: (asked === undefined ? [...counts.program.keys()] : [asked])
        .map((program) => ({ program, ...rateOf('program', program) }))
        .sort((a, b) => b.dissents - a.dissents || b.answers - a.answers)
        .slice(0, listedProgramsMax),
    }),
  };
}
