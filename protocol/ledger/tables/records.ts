/** Writes the records of transitions, and the heads of the versions that they make. */

import { mark } from '../../assert.ts';
import type { TableSize } from '../../table/encoding/rounds.ts';
import type { TaskLedger } from '../tasks/store.ts';
import { resize, sizeOf } from './deposit.ts';
import { advanceEras } from './eras.ts';
import {
  type TableRun,
  type TransitionRecord,
  type TransitionRequest,
  tableStore,
} from './store.ts';

export type UnstagedRun = Omit<TableRun, 'stage'>;

export function newRun({ timeMs }: TaskLedger, request: TransitionRequest): UnstagedRun {
  return { ...request, timeMs, round: 0, messages: 0, refusals: null, refused: 0 };
}

/** The table's next record. */
export function nextRecord(
  ledger: TaskLedger,
  table: Uint8Array,
  run: UnstagedRun,
  outcome: TransitionRecord['outcome'],
): TransitionRecord {
  const head = tableStore(ledger.cursor).head(table).get()!;
  const { owner, name, lossExponent, adversary, version, root, transitions: number } = head;
  const { writer, tag, batch, each, isEdit, fuel, rounds, program, timeMs } = run;
  const { round, messages, refusals, refused } = run;
  return {
    number,
    owner,
    name,
    lossExponent,
    adversary,
    writer,
    tag,
    batch,
    each,
    isEdit,
    fuel,
    rounds,
    program,
    timeMs,
    round,
    messages,
    refusals,
    refused,
    version,
    root,
    outcome,
    endedHeight: ledger.height,
    ...(head.control && { control: head.control }),
  };
}

/** Writes a transition's record and refunds the rest of its budget. @see spec/protocol/table.md Z45 */
export function writeRecord(
  ledger: TaskLedger,
  table: Uint8Array,
  run: UnstagedRun,
  outcome: TransitionRecord['outcome'],
): void {
  mark('Z45');
  const store = tableStore(ledger.cursor);
  const head = store.head(table).get()!;
  const record = nextRecord(ledger, table, run, outcome);
  const { number, writer, tag } = record;
  if (ledger.rules.features.sharedTables) advanceEras(ledger.cursor, table, record);
  store.transition(table, number).set(record);
  store.head(table).set({ ...head, transitions: number + 1 });
  ledger.credit(writer, run.budget);
  ledger.cursor.events.push({ kind: 'batch-ended', table, writer, tag, number });
}

/** Makes the next version. The caller has written its record, and settled the deposit. */
export function advanceHead(
  ledger: TaskLedger,
  table: Uint8Array,
  size: TableSize,
  deposit: bigint,
): void {
  const place = tableStore(ledger.cursor).head(table);
  const head = place.get()!;
  resize(ledger, head, size);
  place.set({ ...head, ...sizeOf(size), deposit, version: head.version + 1 });
}
