/** Runs a whole batch on this computer, against the proved rows of a table. Nothing is sent or paid. */
import { assert } from '../../../../protocol/assert.ts';
import { hex } from '../../../../protocol/bytes.ts';
import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import { recent } from '../../../../protocol/lru.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import {
  groupOrderCountMax,
  largeGroupLimits,
} from '../../../../protocol/table/encoding/orders.ts';
import type { TableFailure } from '../../../../protocol/table/failure.ts';
import { linesOfBytes, textAt } from '../../../../protocol/table/row.ts';
import { runTransition } from '../../../../protocol/table/table.ts';
import { sizeView } from '../../../api-schema/table-views.ts';
import { transactionFuel } from '../../../base/defaults.ts';
import { TableHostError } from '../../../program/local-table.ts';
import type { TableBatch } from '../../../verifier/tables/batch.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { limitsOf, nameOfBatch } from '../batches/bulk.ts';
import { type BatchPiece, pieceCutter } from '../batches/pieces.ts';
import { checkedRequest, type GuardedOptions, type TransitionOptions } from '../batches/request.ts';
import type { AppliedBatch } from '../batches/result.ts';
import {
  checkAccepted,
  checkFitsOneOrder,
  checkInstallable,
  entryFor,
  knownProgram,
} from '../entry.ts';
import { type ChangedRows, firstChanges } from '../read/changed-rows.ts';
import { failureError, type TransactionReply, transactionOutcomes } from '../read/outcomes.ts';
import { provedRow, refusalsIn, type TableRefusal } from '../read/read.ts';
import type { TableSession } from '../session.ts';
import { groupOfBatches, localRerun, runGroupLocally } from './local-group.ts';
import { runOnVersion } from './reexecute.ts';
import type { SampledWork } from './sample.ts';

/** Those of `apply`. A dry run pays nothing and is not an attempt, so a budget, id or ticket has no effect. */
export type DryRunOptions = TransitionOptions & {
  /** A built program that runs in place of the table's own. It is not uploaded. */
  readonly tryProgram?: Uint8Array | undefined;
};

/** The version that a batch would make if it were applied now. */
export type DryRunResult = Omit<
  AppliedBatch,
  'number' | 'tag' | 'receipt' | 'resumed' | 'cost' | 'refusals' | 'replies'
> & {
  readonly refusals: readonly TableRefusal[];
  readonly changed: ChangedRows;
  /** Only for transactions, like `logs`. */
  readonly replies?: readonly TransactionReply[];
  /** Each line that the program has logged, with the key and the line of its message. */
  readonly logs?: readonly { readonly key: string; readonly line: number; readonly text: string }[];
};

type DryWork = Omit<SampledWork, 'rounds'>;

/** @throws TableError with the code, key and line with which the transition would fail */
export async function dryRunBatch(
  given: TableSession,
  table: Uint8Array,
  batch: TableBatch | null,
  options: DryRunOptions & GuardedOptions,
): Promise<DryRunResult> {
  const each = checkedRequest(batch, options);
  const current = (await provedRow(given, table, '-')).head;
  if (current.version !== (options.expected ?? current.version))
    throw new TableError('TABLE_VERSION', `the table is at version ${current.version}`);
  if (options.program !== undefined) checkAccepted(given, current, options);
  const { session, head } = await withTriedProgram(given, current, options);
  checkAccepted(session, head, { ...options, program: undefined });
  const sent = await options.guard?.check(session, { table, head, batch, each });
  const work = { table, head, batch: sent ?? batch, each };
  const entry = await entryFor(session, head, { ...options, ...work });
  const run = entry === 'transact' ? tryTransactions : trySteps;
  return run(session, work, options).catch((cause: unknown) => {
    session.signal.throwIfAborted();
    if (!(cause instanceof TableHostError)) throw cause;
    throw new TableError(cause.code, cause.message, {}, { cause });
  });
}

/** The session and the head as they would be if the table had the program. */
async function withTriedProgram(
  session: TableSession,
  head: TableHead,
  { tryProgram, isEdit }: DryRunOptions,
): Promise<{ readonly session: TableSession; readonly head: TableHead }> {
  if (tryProgram === undefined) return { session, head };
  if (!(tryProgram instanceof Uint8Array))
    throw new TableError('TABLE_MALFORMED', 'tryProgram must be the bytes of a built program');
  if (isEdit)
    throw new TableError('TABLE_MALFORMED', 'an edit bypasses the program, so it cannot try one');
  checkInstallable(tryProgram, head);
  const program = blobCid(tryProgram);
  const programs: TableSession['programs'] = recent(1);
  programs.set(hex(program), Promise.resolve(knownProgram(tryProgram)));
  return { session: { ...session, programs }, head: { ...head, program } };
}

const wouldFail = (failure: TableFailure, batch: TableBatch | null): TableError =>
  failureError(failure, batch, (place) => `the batch would fail${place}`);

async function trySteps(
  session: TableSession,
  work: DryWork,
  options: DryRunOptions,
): Promise<DryRunResult> {
  const { table, head, batch, each } = work;
  const { version, root } = head;
  const { isEdit = false } = options;
  const { fuel, rounds } = await limitsOf(session, work, options);
  const program = isEdit ? null : head.program;
  const rerun = await localRerun(session, program);
  const input = {
    table,
    version,
    root,
    writer: session.account,
    each,
    isEdit,
    fuel,
    rounds,
    timeMs: Date.now(),
    program,
    batch: nameOfBatch(batch),
  };
  const copies = [...rerun.copies, ...(batch === null ? [] : [batch.bytes])];
  const transition = runTransition(input);
  const { end, blobs, writtenRows } = await runOnVersion(transition, input, { ...rerun, copies });
  if ('failure' in end) throw wouldFail(end.failure, batch);
  const changed = await firstChanges(writtenRows(end));
  return {
    version: version + 1,
    ...sizeView(end),
    messages: end.messages,
    rounds: end.rounds,
    refused: end.refused,
    refusals: end.refusals === null ? [] : refusalsIn(blobs.get(end.refusals)!, batch?.lineOf),
    changed,
  };
}

/** The pieces of a batch run as the orders of one group. */
async function tryTransactions(
  session: TableSession,
  { table, head, batch }: DryWork,
  { fuel = transactionFuel, inPieces }: DryRunOptions,
): Promise<DryRunResult> {
  const { count, bytes, lineOf } = batch!;
  const tooLong = (): TableError =>
    new TableError(
      'TABLE_NOT_RUN',
      'the pieces of a dry run must fit into one group of orders; try the first lines of the batch',
    );
  if (!inPieces) checkFitsOneOrder(batch!);
  if (bytes.length > largeGroupLimits.lineBytes) throw tooLong();
  const cut = pieceCutter(batch!);
  const pieces: BatchPiece[] = [];
  for (let from = 0; from < count; from += pieces.at(-1)!.count) pieces.push(cut(from));
  assert(pieces.length <= groupOrderCountMax, 'a group has room for the pieces of its lines');
  const start = {
    ...head,
    table,
    timeMs: Date.now(),
    writer: session.account,
    program: head.program!,
    fuel,
  };
  const { end, writtenRows, noted } = await runGroupLocally(
    session,
    await groupOfBatches(session, head, start, pieces),
  );
  if ('failure' in end) throw wouldFail(end.failure, batch);
  for (const [place, { failure }] of end.results.entries())
    if (failure !== null) throw wouldFail(failure, pieces[place]!);
  if (end.results.length < pieces.length) throw tooLong();
  const lines = linesOfBytes(bytes);
  const ran = [...noted.values()];
  const notes = ran.flatMap((order) => order.notes);
  const outcomes = transactionOutcomes(
    lines,
    ran.flatMap((order) => order.outcomes),
    lineOf,
    notes,
  );
  return {
    version: head.version + pieces.length,
    ...sizeView(end),
    messages: count,
    rounds: 1,
    refused: outcomes.refusals.length,
    ...outcomes,
    logs: notes.flatMap(({ log }, at) =>
      log.map((text) => ({ key: textAt(lines[at]!), line: lineOf(at + 1), text })),
    ),
    changed: await firstChanges(writtenRows(end)),
    ...(inPieces && { pieces: { count: pieces.length, firstLine: lineOf(1), unlisted: [] } }),
  };
}
