/** Adds each final transition to the node's journal, in the background. */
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
import { issueTransitionReceipt } from '../../../../protocol/receipt/table/proof.ts';
import type { TableJournal } from '../../storage/table-journal.ts';
import type { FinalView } from './holder.ts';
import { scheduleTables } from './schedule.ts';

/** How many earlier records a new journal begins with. The state still has the others. */
const firstRecordCount = 16;
/** Milliseconds of chain time between two searches for expired entries. */
const expiryPauseMs = 600_000;

export type JournalWriterParts = {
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
  /** Call this after each final block. */
  readonly tick: () => void;
  readonly drained: () => Promise<unknown>;
};

export function startJournalWriter(parts: JournalWriterParts): JournalWriter {
  const { journal, final, failed, signal } = parts;
  const cursor = (): StateCursor => new StateCursor(final().chain.map);
  /** A table can be deleted and created again between two looks. */
  const createdHeights = new Map<Hex, number>();
  let expiredMs = 0;

  /** Returns false if the record is not in the state on disk yet. */
  const add = async (table: Uint8Array, number: number): Promise<boolean> => {
    const state = await parts.stateProof(tableKeys.transition(table, number));
    const { value } = stateProofCodec.decode(state);
    const record = value && transitionCodec.decode(value);
    if (record?.number !== number) return false;
    const { batch, timeMs, outcome } = record;
    const isDone = outcome.kind === 'done';
    const order = orderStore(cursor(), table).order(record).get();
    const isOrder =
      order?.kind === 'ended' && batch !== null && sameBytes(order.record.batch!.cid, batch.cid);
    const isUpload = !isGroup(record) && !isOrder;
    const input = isDone && batch ? await parts.readInput(table, batch.cid, batch.bytes) : null;
    const receipt = issueTransitionReceipt(state);
    await journal.add(table, {
      number,
      timeMs,
      receipt,
      input,
      isUpload,
      program: isDone ? record.program : null,
    });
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
  const work = scheduleTables(signal, {
    isUrgent: () => false,
    run: (name) =>
      catchUp(name).catch((reason: unknown) => {
        if (!signal.aborted) failed(reason);
        return false;
      }),
  });
  return {
    look: (table) => work.add(hex(table)),
    tick: () => {
      const { timeMs } = final().chain.header;
      if (signal.aborted || timeMs < expiredMs + expiryPauseMs) return;
      expiredMs = timeMs;
      journal.expire(timeMs).catch(failed);
    },
    drained: work.drained,
  };
}
