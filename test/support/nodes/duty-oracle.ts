/** Checks a duty history against the blocks alone: what was drawn, stated and paid. */

import type { DutyView } from '../../../node/api-schema/duty-view.ts';
import type { Store } from '../../../node/base/interfaces.ts';
import {
  type dutyChanges,
  readDuties,
} from '../../../node/validator/runtime/stats/duty-history.ts';
import { hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { jobId } from '../../../protocol/job/job.ts';
import {
  claimName,
  claimProof,
  type LaneClaim,
  type Statement,
} from '../../../protocol/job/statement.ts';
import { acceptedClaim } from '../../../protocol/lane/lane.ts';
import { blockItemCodec } from '../../../protocol/ledger/block.ts';
import type { ChainState, LedgerRules } from '../../../protocol/ledger/chain.ts';
import type { JobRecord } from '../../../protocol/ledger/job-record.ts';
import type { EndedJob } from '../../../protocol/ledger/jobs/end.ts';
import { laneEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import type { SealedBlock } from '../../../protocol/replica/wire.ts';
import type { LedgerWorld } from '../ledger/world.ts';
import { openMemoryStore } from '../storage/memory-store.ts';

/** A run of a chain: all its states from height 0 on, and the blocks between them. */
export type ChainRun = {
  readonly rules: LedgerRules;
  readonly chains: readonly ChainState[];
  /** `blocks[h]` leads from height h to height h + 1. */
  readonly blocks: readonly SealedBlock[];
  /** The jobs that ended at each height. */
  readonly ended: readonly (readonly EndedJob[])[];
};

export function runOf({ rules, chains, bodies, ended }: LedgerWorld): ChainRun {
  const blocks = chains.slice(1).map(({ header }, place) => ({
    header,
    signature: new Uint8Array(64),
    items: bodies[place + 1]!,
  }));
  return { rules, chains, blocks, ended };
}

/** The heights at which a run was finalized, in order. The last height is its tip. */
export type Cuts = readonly number[];

export function everyHeight({ chains }: ChainRun): Cuts {
  return chains.slice(1).map(({ header }) => header.height);
}

/** The jobs that ended above height `from`, up to and including height `to`. */
export function endedIn({ ended }: ChainRun, from: number, to: number): readonly EndedJob[] {
  return ended.slice(from + 1, to + 1).flat();
}

/** The function that writes the duty history. A test can substitute a mutant. */
export type Bookkeeper = typeof dutyChanges;

/** The duty history of all seats, as their nodes would write it. */
export async function bookOf(run: ChainRun, cuts: Cuts, write: Bookkeeper): Promise<Store> {
  const { chains, rules } = run;
  const store = openMemoryStore();
  let from = 0;
  for (const to of cuts) {
    const stretch = { before: chains[from]!, ended: endedIn(run, from, to), chain: chains[to]! };
    for (const seat of rules.genesis.seats.keys())
      await store.batch(write(stretch, rules, seat), { durable: true });
    from = to;
  }
  return store;
}

/** Reads all rows of a duty history, page by page. */
export async function rowsOf(store: Store, limit = 1_000): Promise<DutyView[]> {
  const rows: DutyView[] = [];
  for (let cursor: string | null = null; ; ) {
    const { data, next }: Awaited<ReturnType<typeof readDuties>> = await readDuties(
      store,
      cursor,
      limit,
    );
    rows.push(...data);
    if (next === null) return rows;
    cursor = next;
  }
}

/** The errors in the rows of all seats. Empty for a correct history. */
export function bookFaults(run: ChainRun, rows: readonly DutyView[]): readonly string[] {
  return [...drawFaults(run, rows), ...stateFaults(run, rows), ...payFaults(run, rows)];
}

function jobsOf({ blocks }: ChainRun): readonly Uint8Array[] {
  return blocks.flatMap(({ items }) =>
    items.flatMap((bytes) => {
      const item = tryDecode(blockItemCodec, bytes);
      return item?.kind === 'job' ? [jobId(item.signed.job)] : [];
    }),
  );
}

/** The latest record of a job, which may have left the state. */
function recordOf({ chains, ended }: ChainRun, id: Uint8Array): JobRecord {
  const job = ended.flat().find((one) => sameBytes(one.id, id));
  return job?.record ?? new StateCursor(chains.at(-1)!.map).job(id)!;
}

/** Checks that each drawn slot has one row, and that each row belongs to a drawn slot. */
function drawFaults(run: ChainRun, rows: readonly DutyView[]): readonly string[] {
  const faults: string[] = [];
  const cursor = new StateCursor(run.chains.at(-1)!.map);
  const counts = new Map<string, number>();
  const seen = new Set<string>();
  for (const { job, lane, wave, seat } of rows) {
    const draw = `${job}/${lane}/${wave}`;
    counts.set(draw, (counts.get(draw) ?? 0) + 1);
    if (seen.has(`${draw}/${seat}`)) faults.push(`two rows of seat ${seat} for one draw`);
    seen.add(`${draw}/${seat}`);
  }
  let drawn = 0;
  for (const id of jobsOf(run)) {
    const { plan, lanes, ended } = recordOf(run, id);
    for (let lane = 0; lane < (plan?.lanes ?? 0); lane++) {
      const open = ended === null ? laneEntry(cursor, id, lane).existing() : null;
      const waves = open === null ? lanes[lane]!.waves : open.waves;
      for (const wave of waves.keys()) {
        const slots =
          open === null
            ? lanes[lane]!.waves[wave]!.seats
            : open.slots.filter((slot) => slot.wave === wave).length;
        const recorded = counts.get(`${hex(id)}/${lane}/${wave}`) ?? 0;
        if (recorded !== slots)
          faults.push(`wave ${wave} drew ${slots} seats, ${recorded} have rows`);
        drawn += slots;
      }
    }
  }
  if (rows.length !== drawn) faults.push(`${rows.length} rows for ${drawn} draws`);
  return faults;
}

/** The statements in the blocks, grouped by job, lane, wave and seat. */
export function saidIn({
  blocks,
}: Pick<ChainRun, 'blocks'>): ReadonlyMap<string, readonly Statement[]> {
  const statements = new Map<string, Statement[]>();
  for (const { items } of blocks)
    for (const bytes of items) {
      const item = tryDecode(blockItemCodec, bytes);
      if (item?.kind !== 'statement') continue;
      const { statement } = item.signed;
      const { job, lane, wave, seat } = statement;
      const key = `${hex(job)}/${lane}/${wave}/${seat}`;
      statements.set(key, [...(statements.get(key) ?? []), statement]);
    }
  return statements;
}

const endStates = ['counted', 'dissenting', 'abstained', 'silent', 'equivocated', 'late'];

/** Checks that each row's state follows from its seat's statements and the lane's result. */
function stateFaults(run: ChainRun, rows: readonly DutyView[]): readonly string[] {
  const statements = saidIn(run);
  const cursor = new StateCursor(run.chains.at(-1)!.map);
  return rows.flatMap((row) => {
    const { job, lane, wave, seat, state, closedHeight } = row;
    const own = statements.get(`${job}/${lane}/${wave}/${seat}`) ?? [];
    const id = unhex(job)!;
    const record = recordOf(run, id);
    const open = laneEntry(cursor, id, lane).get();
    const closed = record.lanes[lane];
    const claim = closed?.claim ?? (open && acceptedClaim(open));
    const over = record.ended !== null || open!.outcome !== 'open';
    const faults = possible(own, claim, over).includes(state)
      ? []
      : [`seat ${seat} is told ${state} in wave ${wave} after ${own.map(({ kind }) => kind)}`];
    if (over !== (closedHeight !== null)) faults.push(`a row is closed with its lane: ${state}`);
    if (claim !== null && !endStates.includes(state))
      faults.push(`${state} is no end for a lane with a result`);
    return faults;
  });
}

/**
 * The states that are consistent with a seat's statements. What it missed depends on when phases ended.
 */
function possible(
  own: readonly Statement[],
  claim: LaneClaim | null,
  over: boolean,
): readonly DutyView['state'][] {
  const commits = own.filter(({ kind }) => kind === 'commit').length;
  const named = own.find((one) => one.kind === 'name');
  if (commits > 1) return ['equivocated'];
  if (own.some(({ kind }) => kind === 'abstain')) return ['abstained'];
  if (named !== undefined) {
    if (claim === null) return ['revealed'];
    const agrees =
      sameBytes(named.name, claimName(named.job, named.lane, claim)) &&
      sameBytes(named.proof, claimProof(named, claim));
    return [agrees ? 'counted' : 'dissenting'];
  }
  if (commits > 0) return [claim === null ? 'committed' : 'late'];
  return over ? ['silent'] : ['drawn', 'silent'];
}

/** Checks that the payments in a seat's rows add up to what its account gained. */
function payFaults({ rules, chains }: ChainRun, rows: readonly DutyView[]): readonly string[] {
  const before = new StateCursor(chains[0]!.map);
  const after = new StateCursor(chains.at(-1)!.map);
  return [...rules.genesis.seats.entries()].flatMap(([seat, { publicKey }]) => {
    const earned = after.tokens(publicKey) - before.tokens(publicKey);
    const recorded = rows
      .filter((row) => row.seat === seat)
      .reduce((sum, { paid }) => sum + BigInt(paid), 0n);
    return earned === recorded ? [] : [`seat ${seat} earned ${earned}, its rows say ${recorded}`];
  });
}
