/** Adds each final transition to the node's journal, in the background, and fills in inputs that arrive late. */
import { type Hex, hex, sameBytes, unhex } from '../../../../protocol/bytes.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { isGroup, orderStore } from '../../../../protocol/ledger/tables/order-store.ts';
import {
  tableKeys,
  tableStore,
  transitionCodec,
  transitionCountMax,
} from '../../../../protocol/ledger/tables/store.ts';
import { stateProofCodec } from '../../../../protocol/receipt/state/proof.ts';
import { issueTableProof } from '../../../../protocol/receipt/table/proof.ts';
import type { FinalView } from '../keeping.ts';
import { scheduleTables, type TableSchedule } from '../schedule.ts';
import { recordOfReceipt, type TableJournal } from './journal.ts';

/** How many earlier records a new journal begins with. The state still has the others. */
const firstRecordCount = 16;
/** Milliseconds of chain time between two searches for expired entries. */
const expiryPauseMs = 600_000;
/** An attempt to fill a table's holes ends after this many inputs that no peer has. The next one goes on. */
const missCountMax = 8;

export type JournalWriterDeps = {
  readonly journal: TableJournal;
  readonly final: () => FinalView;
  readonly stateProof: (key: Uint8Array) => Promise<Uint8Array>;
  readonly readInput: (
    table: Uint8Array,
    cid: Uint8Array,
    bytes: number,
  ) => Promise<Uint8Array | null>;
  readonly failed: (reason: unknown) => void;
  readonly signal: AbortSignal;
};

export type JournalWriter = {
  /** Call this for each table that a final block has changed. */
  readonly look: (table: Uint8Array) => void;
  /** Call this at the start, and when the journal has lost an input of the table. */
  readonly fill: (table: Uint8Array) => void;
  /** Call this after each final block. */
  readonly tick: () => void;
  readonly drained: () => Promise<unknown>;
};

export function startJournalWriter(deps: JournalWriterDeps): JournalWriter {
  const { journal, final, failed, signal } = deps;
  const cursor = (): StateCursor => new StateCursor(final().chain.map);
  /** A table can be deleted and created again between two looks. */
  const createdHeights = new Map<Hex, number>();
  let expiredMs = 0;
  const filler = startHoleFiller(deps);

  /** Returns false if the record is not in the state on disk yet. */
  const add = async (table: Uint8Array, number: number): Promise<boolean> => {
    const state = await deps.stateProof(tableKeys.transition(table, number));
    const { value } = stateProofCodec.decode(state);
    const record = value && transitionCodec.decode(value);
    if (record?.number !== number) return false;
    const { batch, timeMs, outcome } = record;
    const isDone = outcome.kind === 'done';
    const order = orderStore(cursor(), table).order(record).get();
    const isOrder =
      order?.kind === 'ended' && batch !== null && sameBytes(order.record.batch!.cid, batch.cid);
    const isUpload = !isGroup(record) && !isOrder;
    const input =
      isDone && batch ? ((await deps.readInput(table, batch.cid, batch.bytes)) ?? 'missing') : null;
    const receipt = issueTableProof(state, { kind: 'transition' });
    await journal.add(table, {
      number,
      timeMs,
      receipt,
      input,
      isUpload,
      program: isDone ? record.program : null,
    });
    if (input === 'missing') filler.add(hex(table));
    return true;
  };
  const catchUp = async (name: Hex): Promise<boolean> => {
    const table = unhex(name)!;
    const head = tableStore(cursor()).head(table).get();
    if (head === null) return true;
    const { transitions, createdHeight } = head;
    if ((createdHeights.get(name) ?? createdHeight) !== createdHeight)
      await journal.noteDeletion(table);
    createdHeights.set(name, createdHeight);
    const first = Math.max(
      0,
      journal.next(table) ?? transitions - firstRecordCount,
      transitions - transitionCountMax,
    );
    for (let number = first; number < transitions; number++)
      if (signal.aborted || !(await add(table, number))) return false;
    if (head.isDeleted) await journal.noteDeletion(table);
    return true;
  };
  const work = scheduleTables(deps, catchUp);
  return {
    look: (table) => work.add(hex(table)),
    fill: (table) => filler.add(hex(table)),
    tick: () => {
      const { timeMs } = final().chain.header;
      if (signal.aborted || timeMs < expiredMs + expiryPauseMs) return;
      expiredMs = timeMs;
      journal.expire(timeMs).catch(failed);
    },
    drained: () => Promise.all([work.drained(), filler.drained()]),
  };
}

/** Has a schedule of its own, so that an input that is lost for good does not delay new records. */
function startHoleFiller(deps: JournalWriterDeps): TableSchedule {
  const { journal, signal } = deps;
  /** For each table, the number at which the next attempt begins. */
  const resumeAt = new Map<Hex, number>();
  const fill = async (table: Uint8Array, number: number): Promise<boolean> => {
    const receipt = await journal.receipt(table, number);
    if (receipt === null) return false;
    const { cid, bytes } = recordOfReceipt(receipt).batch!;
    const input = await deps.readInput(table, cid, bytes);
    if (input !== null) await journal.fill(table, number, input);
    return input !== null;
  };
  return scheduleTables(deps, async (name) => {
    const table = unhex(name)!;
    let from = resumeAt.get(name) ?? 0;
    resumeAt.delete(name);
    for (let missCount = 0; missCount < missCountMax && !signal.aborted; ) {
      const number = await journal.nextHole(table, from);
      if (number === null) return (await journal.nextHole(table, 0)) === null;
      if (!(await fill(table, number))) missCount++;
      from = number + 1;
    }
    resumeAt.set(name, from);
    return false;
  });
}
