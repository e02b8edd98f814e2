/** Fills the holes of a journal, from the journals of peers, or else from the state and the blobs. */
import { hex, unhex } from '../../../../protocol/bytes.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { tableStore, transitionCountMax } from '../../../../protocol/ledger/tables/store.ts';
import { turns } from '../../../base/async.ts';
import { scheduleTables, type TableSchedule } from '../schedule.ts';
import type { WantedTableBlob } from '../supply.ts';
import {
  type ContentReader,
  type EntryDeps,
  gatherEntry,
  lacksOrders,
  ownEvidence,
} from './entries.ts';
import { dueHole, type Hole } from './holes.ts';
import { isComplete, recordOfReceipt } from './journal.ts';
import type { PeerJournals } from './requests.ts';

/** The transitions that one step asks for at the same time: half of what a peer answers at once. */
const stepCount = 4;
/** A run of this many retries that fill nothing is followed by a pause, which grows to a minute. */
const runStepCountMax = 64;
/** Milliseconds to search the blobs of peers. An old hole can have very many inputs that nobody has. */
export const searchMs = 100;

export type FillerDeps = EntryDeps & {
  readonly peers: Pick<PeerJournals, 'evidence' | 'content'>;
  /** Reads a blob from the node's own stores, or else from those of its peers. */
  readonly readBlob: (table: Uint8Array, wanted: WantedTableBlob) => Promise<Uint8Array | null>;
  readonly failed: (reason: unknown) => void;
  readonly signal: AbortSignal;
};

/** The result of an attempt holds for all numbers up to before `to`. */
type FillResult = { readonly to: number; readonly isFilled: boolean };

/** Stores what can be found for one transition. */
async function attempt(deps: FillerDeps, table: Uint8Array, number: number): Promise<FillResult> {
  const { journal, peers } = deps;
  const nextKept = async () => (await journal.nextRecord(table, number)) ?? Infinity;
  const proofs = await journal.proofs(table, number);
  // The record has expired.
  if (proofs === null && !journal.isArchive) return { to: await nextKept(), isFilled: true };
  const kept = proofs && { ...proofs, record: recordOfReceipt(proofs.receipt) };
  const offered = kept === null || lacksOrders(kept) ? await peers.evidence(table, number) : null;
  const isBetter = offered?.record.number === number && (kept === null || !lacksOrders(offered));
  const known = (isBetter ? offered : kept) ?? (await ownEvidence(deps, table, number));
  if (known !== null) {
    const read: ContentReader = async (wanted) =>
      (wanted.kind === 'input' ? await journal.input(table, number) : null) ??
      (await peers.content(table, number, wanted)) ??
      deps.readBlob(table, { ...wanted, fetchTimeoutMs: searchMs });
    const entry = await gatherEntry(deps, table, known, read);
    await journal.fill(table, entry);
    return { to: number + 1, isFilled: isComplete(entry) };
  }
  const { transitions } = tableStore(new StateCursor(deps.final().chain.map))
    .head(table)
    .existing();
  const nextOffered = offered?.record.number ?? Infinity;
  const to = Math.min(nextOffered, await nextKept(), transitions - transitionCountMax);
  return { to, isFilled: false };
}

/** Tries the first transitions of a hole. Returns whether it has filled one. */
async function step(deps: FillerDeps, table: Uint8Array, hole: Hole): Promise<boolean> {
  const attempts = await Promise.all(
    Array.from({ length: Math.min(stepCount, hole.to - hole.from) }, (_, at) =>
      // An error must not keep the filler at this number.
      attempt(deps, table, hole.from + at).catch((reason: unknown): FillResult => {
        if (!deps.signal.aborted) deps.failed(reason);
        return { to: 0, isFilled: false };
      }),
    ),
  );
  deps.signal.throwIfAborted();
  for (const [at, { to, isFilled }] of attempts.entries()) {
    const from = hole.from + at;
    const range = { from, to: Math.min(Math.max(to, from + 1), hole.to) };
    await deps.journal.markRange(table, range, isFilled ? null : hole.tries + 1);
  }
  return attempts.some(({ isFilled }) => isFilled);
}

/**
 * Has a schedule of its own, so that it never delays new records. Tables take turns after each step.
 * @see spec/protocol/storage.md B49
 */
export function startHoleFiller(deps: FillerDeps): TableSchedule {
  const { exclusive } = turns();
  const schedule = scheduleTables(deps, async (name) => {
    const table = unhex(name)!;
    let isUseful = false;
    for (let count = 0; count < runStepCountMax; count++) {
      const hole = dueHole(deps.journal.holes(table));
      if (hole === undefined) return deps.journal.holes(table).length === 0;
      if ((await exclusive('', () => step(deps, table, hole))) || hole.tries === 0) isUseful = true;
    }
    if (isUseful) schedule.add(hex(table));
    return isUseful;
  });
  return schedule;
}
