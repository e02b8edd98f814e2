/** Writes the records of transitions, and the heads of the versions that they make. */

import { assert, mark } from '../../assert.ts';
import type { TableOutcomeSize } from '../../table/encoding/rounds.ts';
import type { TaskLedger } from '../tasks/store.ts';
import { resize, sizeOf } from './deposit.ts';
import { advanceEras } from './eras.ts';
import {
  type TableHead,
  type TableRun,
  type TransitionRecord,
  type TransitionRequest,
  tableStore,
} from './store.ts';

export type UnstagedRun = Omit<TableRun, 'stage'>;

/** How a run ends. A record keeps only the size of a new version, and the head also gets its patch. */
export type RunResult =
  | ({ readonly kind: 'done' } & TableOutcomeSize)
  | Extract<TransitionRecord['outcome'], { kind: 'failed' }>;

export function newRun({ timeMs }: TaskLedger, request: TransitionRequest): UnstagedRun {
  return { ...request, timeMs, round: 0, messages: 0, refusals: null, refused: 0 };
}

/** The table's next record. */
export function nextRecord(
  ledger: TaskLedger,
  table: Uint8Array,
  run: UnstagedRun,
  outcome: RunResult,
): TransitionRecord {
  const head = tableStore(ledger.cursor).head(table).existing();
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
    outcome: outcome.kind === 'done' ? { kind: 'done', ...sizeOf(outcome) } : outcome,
    endedHeight: ledger.height,
    ...(head.control && { control: head.control }),
  };
}

/** Writes a transition's record and refunds the rest of its budget. @see spec/protocol/table.md Z45 */
export function writeRecord(
  ledger: TaskLedger,
  table: Uint8Array,
  run: UnstagedRun,
  outcome: RunResult,
): void {
  mark('Z45');
  const store = tableStore(ledger.cursor);
  const head = store.head(table).existing();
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
  size: TableOutcomeSize,
  deposit: bigint,
): void {
  const place = tableStore(ledger.cursor).head(table);
  const head = place.existing();
  resize(ledger, head, size);
  place.set({ ...headAt(head, size, ledger.timeMs), deposit, version: head.version + 1 });
}

/**
 * The head with the root and size of a new version. A version that changes no row has no patch. The head
 * then keeps its earlier patch, which still leads to the same root.
 */
function headAt(head: TableHead, size: TableOutcomeSize, timeMs: number): TableHead {
  if (size.format === 1) {
    assert(head.format === 1, 'no run converts a table back to format 1');
    return { ...head, ...sizeOf(size) };
  }
  const converted = { format: 2, separator: null, patch: null, createdMs: timeMs } as const;
  const before = head.format === 2 ? head : { ...head, ...converted };
  return { ...before, ...sizeOf(size), patch: size.patch ?? before.patch };
}
