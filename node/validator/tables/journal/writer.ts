/** Adds each final transition to the node's journal, in the background. */
import { type Hex, hex, unhex } from '../../../../protocol/bytes.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { tableStore, transitionCountMax } from '../../../../protocol/ledger/tables/store.ts';
import { groupLogCodec } from '../../../../protocol/table/encoding/orders.ts';
import { hasOrderProofs, type OrderProofs } from '../../../api-schema/order-proofs.ts';
import { scheduleTables } from '../schedule.ts';
import { gatherEntry, lacksOrders, ownEvidence, withOwnOrders } from './entries.ts';
import { type FillerDeps, searchMs, startHoleFiller } from './filler.ts';
import { dueHole } from './holes.ts';

/** How many earlier records a new journal begins with. An archive that is further behind skips to as many. */
const firstRecordCount = 16;
/** Milliseconds of chain time between two searches for expired entries. */
const expiryPauseMs = 600_000;

export type JournalWriter = {
  /** Call this for each table that a final block has changed. */
  readonly look: (table: Uint8Array) => void;
  /** Call this at the start, and when the journal has lost an input of the table. Null means that it was damaged. */
  readonly fill: (table: Uint8Array | null) => void;
  /** Call this after each final block. */
  readonly tick: () => void;
  /** From the journal, or else from the state. Null unless one of them has the proofs of all orders. */
  readonly orderProofs: (table: Uint8Array, number: number) => Promise<OrderProofs | null>;
  readonly drained: () => Promise<unknown>;
};

async function orderProofs(
  deps: FillerDeps,
  table: Uint8Array,
  number: number,
): Promise<OrderProofs | null> {
  const kept = await deps.journal.proofs(table, number);
  if (kept !== null && kept.entries.length > 0) return kept;
  const own = await ownEvidence(deps, table, number);
  if (own === null || !hasOrderProofs(own.record)) return null;
  const { cid, bytes: bytesMax } = own.record.batch!;
  const log =
    (await deps.journal.input(table, number)) ?? (await deps.readBlob(table, { cid, bytesMax }));
  const proved = log && (await withOwnOrders(deps, table, own, groupLogCodec.decode(log)));
  if (proved === null || lacksOrders(proved)) return null;
  return { receipt: proved.receipt, entries: proved.entries };
}

export function startJournalWriter(deps: FillerDeps): JournalWriter {
  const { journal, final, failed, signal } = deps;
  /** A table can be deleted and created again between two looks. */
  const createdHeights = new Map<Hex, number>();
  let expiredMs = 0;
  const filler = startHoleFiller(deps);
  // An archive that syncs old blocks finds few inputs among blobs, and the filler gets them sooner.
  const search = journal.isArchive ? { fetchTimeoutMs: searchMs } : {};

  /** Returns false if the record is not in the state on disk yet. */
  const add = async (table: Uint8Array, number: number): Promise<boolean> => {
    const own = await ownEvidence(deps, table, number);
    if (own === null) return false;
    const entry = await gatherEntry(deps, table, own, (wanted) =>
      deps.readBlob(table, { ...wanted, ...search }),
    );
    await journal.add(table, entry);
    if (dueHole(journal.holes(table))?.tries === 0) filler.add(hex(table));
    return true;
  };
  const catchUp = async (name: Hex): Promise<boolean> => {
    const table = unhex(name)!;
    const head = tableStore(new StateCursor(final().chain.map)).head(table).get();
    if (head === null) return true;
    const { transitions, createdHeight } = head;
    if ((createdHeights.get(name) ?? createdHeight) !== createdHeight)
      await journal.noteDeletion(table);
    createdHeights.set(name, createdHeight);
    const first = Math.max(
      0,
      journal.next(table) ?? transitions - firstRecordCount,
      transitions - (journal.isArchive ? firstRecordCount : transitionCountMax),
    );
    for (let number = first; number < transitions; number++)
      if (signal.aborted || !(await add(table, number))) return false;
    if (head.isDeleted) await journal.noteDeletion(table);
    return true;
  };
  const work = scheduleTables(deps, catchUp);
  return {
    look: (table) => work.add(hex(table)),
    fill: (table) => {
      if (table !== null) return filler.add(hex(table));
      for (const name of journal.isArchive ? createdHeights.keys() : []) {
        work.add(name);
        filler.add(name);
      }
    },
    tick: () => {
      const { timeMs } = final().chain.header;
      if (signal.aborted || timeMs < expiredMs + expiryPauseMs) return;
      expiredMs = timeMs;
      journal.expire(timeMs).catch(failed);
    },
    orderProofs: (table, number) => orderProofs(deps, table, number),
    drained: () => Promise.all([work.drained(), filler.drained()]),
  };
}
