/** Begins and ends transitions, and computes the deposit of a table. */
import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { jobId } from '../../job/job.ts';
import { tableFailure } from '../../table/failure.ts';
import { emptyTableList } from '../../table/page.ts';
import { listEntryCost, type TableSize } from '../../table/round-formats.ts';
import { defaultTableBytes } from '../genesis.ts';
import type { TableTask, TaskLedger } from '../tasks/store.ts';
import { askForPlace } from './job-slots.ts';
import {
  type TableHead,
  type TableRun,
  type TransitionRecord,
  type TransitionRequest,
  tableStore,
} from './store.ts';
import { gatherTask } from './task.ts';

/** The deposit for a table's head and program, which every node stores, in units of price. */
const headPrices = 1_024n;

export const emptySize: TableSize = { root: emptyTableList.cid, pages: 1, rows: 0, bytes: 0 };

export function sizeOf({ root, pages, rows, bytes }: TableSize): TableSize {
  return { root, pages, rows, bytes };
}

/** Empty pages count too, because keys can be chosen to create many of them. */
function storedBytes({ pages, bytes }: TableSize): number {
  return bytes + listEntryCost * (pages - 1);
}

/** The base deposit plus one unit of price per KiB. @see spec/protocol/table.md Z44 */
export function tableDepositOf(size: TableSize, price: bigint): bigint {
  mark('Z44');
  return price * (headPrices + (BigInt(storedBytes(size)) + 1_023n) / 1_024n);
}

export function resize({ cursor }: TaskLedger, from: TableSize, to: TableSize): void {
  const place = tableStore(cursor).bytes();
  place.set((place.get() ?? 0) + storedBytes(to) - storedBytes(from) || null);
}

/** Why a table cannot grow to a size, or null. */
export function lackOfRoom(
  { cursor, rules, price }: TaskLedger,
  head: TableHead,
  size: TableSize,
  budget: bigint,
): string | null {
  const growth = storedBytes(size) - storedBytes(head);
  const all = (tableStore(cursor).bytes().get() ?? 0) + growth;
  if (growth > 0 && all > (rules.genesis.tableBytes ?? defaultTableBytes)) return 'TABLES_FULL';
  return tableDepositOf(size, price) - head.deposit > budget ? 'TABLE_BUDGET' : null;
}

export function mayWrite(
  { owner, writers }: TableHead,
  { writer, isEdit }: TransitionRequest,
): boolean {
  return (
    sameBytes(writer, owner) ||
    (!isEdit && (writers?.some((one) => sameBytes(one, writer)) ?? true))
  );
}

/**
 * Returns why a table refuses a batch, or null. The program must match, because an owner could
 * otherwise switch programs to spend the writer's budget.
 */
export function requestFault(head: TableHead, request: TransitionRequest): string | null {
  if (!mayWrite(head, request)) return 'TABLE_NOT_WRITER';
  if (request.isEdit) return null;
  if (head.program === null) return 'TABLE_NO_PROGRAM';
  return sameBytes(head.program, request.program!) ? null : 'TABLE_OTHER_PROGRAM';
}

type UnstagedRun = Omit<TableRun, 'stage'>;

export function newRun({ timeMs }: TaskLedger, request: TransitionRequest): UnstagedRun {
  return { ...request, timeMs, round: 0, messages: 0, refusals: null, refused: 0 };
}

/** Begins the first queued batch, unless a transition is in progress. @see spec/protocol/table.md Z37 */
export function beginNext(ledger: TaskLedger, table: Uint8Array): void {
  const store = tableStore(ledger.cursor);
  const [request, ...rest] = store.queue(table).get() ?? [];
  if (request === undefined || store.run(table).get() !== null) return;
  mark('Z37');
  store.queue(table).set(rest.length > 0 ? rest : null);
  const head = store.head(table).get()!;
  const input = {
    root: head.root,
    batch: request.batch,
    isEach: request.each !== null,
    values: [],
  };
  goOn(
    ledger,
    newRun(ledger, request),
    head,
    gatherTask(ledger, table, head, input, request.batch?.bytes ?? 0),
  );
}

/** Makes a task the next task of a run. */
export function goOn(ledger: TaskLedger, run: UnstagedRun, size: TableSize, task: TableTask): void {
  const job = jobId(task.job);
  ledger.task(job).set(task);
  askForPlace(ledger, job);
  tableStore(ledger.cursor)
    .run(task.table)
    .set({ ...run, stage: { kind: 'computing', job, ...sizeOf(size) } });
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
  const { owner, name, lossExponent, adversary, version, root, transitions: number } = head;
  const { writer, tag, batch, each, isEdit, fuel, rounds, program, timeMs } = run;
  const { round, messages, refusals, refused } = run;
  store.transition(table, number).set({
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
  });
  store.head(table).set({ ...head, transitions: number + 1 });
  ledger.credit(writer, run.budget);
  ledger.cursor.events.push({ kind: 'batch-ended', table, writer, tag, number });
}

/** Ends the current run. A job that it has already ordered keeps running, and its result is ignored. */
export function endRun(
  ledger: TaskLedger,
  table: Uint8Array,
  outcome: TransitionRecord['outcome'],
): void {
  const store = tableStore(ledger.cursor);
  const run = store.run(table).get()!;
  writeRecord(ledger, table, run, outcome);
  if (outcome.kind === 'done') {
    const head = store.head(table).get()!;
    const deposit = tableDepositOf(outcome, ledger.price);
    // A refund goes to the owner; otherwise one writer could take what another has deposited.
    const { writer, tag } = run;
    const tokens = deposit - head.deposit;
    const payer = tokens > 0n ? writer : head.owner;
    ledger.credit(payer, -tokens);
    if (sameBytes(payer, writer))
      ledger.cursor.events.push({ kind: 'batch-deposit', table, writer, tag, tokens });
    resize(ledger, head, outcome);
    store.head(table).set({ ...head, ...sizeOf(outcome), deposit, version: head.version + 1 });
  }
  store.run(table).set(null);
  beginNext(ledger, table);
}

export function failRun(ledger: TaskLedger, table: Uint8Array, code: string, detail = ''): void {
  endRun(ledger, table, { kind: 'failed', failure: tableFailure(code, detail) });
}
