/** Runs each kind of operation for `table call`, and prints its result. */

import { counted, plainText, shellWord, withoutControls } from '../../base/text.ts';
import type { AppliedBatch } from '../../client/tables/batches/result.ts';
import { batchName } from '../../client/tables/batches/tickets.ts';
import type { CallTicket } from '../../client/tables/calls/network.ts';
import { provedReceipt } from '../../client/tables/read/read.ts';
import type { TableSession } from '../../client/tables/session.ts';
import type { BulkCallOptions, TableAccess } from '../../client/typed/access.ts';
import { buildIndexes, runBulkOperation } from '../../client/typed/bulk-calls.ts';
import {
  attemptTransaction,
  type OnceOptions,
  type OperationOutcome,
} from '../../client/typed/calls.ts';
import { RefusalError } from '../../client/typed/errors.ts';
import { sendRows } from '../../client/typed/import/import.ts';
import { prepareImport } from '../../client/typed/import/prepare.ts';
import { provableCalls } from '../../client/typed/network.ts';
import { askProgram } from '../../client/typed/reads.ts';
import { checkedValue } from '../../verifier/tables/batch.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { catalogued } from '../connection/transaction.ts';
import type { Context, OptionValues } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { checkTarget, writeTarget } from '../frame/write-files.ts';
import { costLine, firstLines } from './applied-lines.ts';
import { rowsToImport } from './import/import.ts';
import { type inputFileOptions, openInputFile } from './input-file.ts';
import { printResult } from './open.ts';
import { batchProgress } from './progress.ts';
import { showSplit } from './split-lines.ts';
import { hadNoEffect, superviseTicket, ticketsOf } from './supervise-ticket.ts';
import type { TicketFolder } from './tickets.ts';

type OperationCall = OptionValues<typeof inputFileOptions> &
  Readonly<Record<'id' | 'receipt' | 'from' | 'into' | 'dataDir', string | undefined>> & {
    readonly context: Context;
    readonly session: TableSession;
    readonly address: Uint8Array;
    readonly access: TableAccess;
    readonly operation: string;
    readonly input: unknown;
    readonly fuel: bigint | undefined;
    readonly createdMs: number | undefined;
    readonly acceptLossOf: readonly string[];
  };

/** About one screen. */
const shownRefusalsMax = 20;

async function callQuery({ context, access, operation, input }: OperationCall) {
  const answer = await askProgram(access, { key: operation, message: { query: input } }).catch(
    (error: unknown) => {
      if (!(error instanceof RefusalError)) throw error;
      if (context.output.json)
        context.output.result({ refusal: error.refusal, reason: error.reason }, '');
      // A query writes nothing, so its error has no `mayBeApplied`.
      throw new TableError(error.code, error.message);
    },
  );
  context.output.note(`version ${answer.version}, at ${new Date(answer.timeMs).toISOString()}`);
  printResult(context, answer, [JSON.stringify(answer.value)]);
}

const resumedRefusalWarning =
  'this is the refusal of an earlier attempt; run the command again to make a new one';

/** Equal calls have the same name, unless the table has been deleted and created again between them. */
async function callName({
  session,
  address,
  access,
  operation,
  input,
}: OperationCall): Promise<string> {
  const { createdMs } = (await access.latest({})).scope;
  const each = `${createdMs} ${operation} ${checkedValue({ input }, operation, null)}`;
  return batchName(session.account, { table: address, cid: null, each, isEdit: false });
}

async function callTransaction(call: OperationCall) {
  const { context, id, createdMs } = call;
  if (call.receipt !== undefined) await checkTarget(call.receipt);
  const folder = await ticketsOf(context, call.dataDir);
  if (id === undefined) return callWithTicket(call, folder);
  const earlier = (await folder.isEmpty())
    ? undefined
    : await folder.abandonedCall(await callName(call));
  if (earlier !== undefined)
    throw catalogued(
      'TABLE_BATCH_UNFINISHED',
      'an equal call without an id was interrupted and may have been applied, so this one was not sent',
      `To finish that call, run it again without --id. To send this one as a further call, first delete ${shellWord(earlier)}`,
    );
  context.output.repeating(
    () => 'With the same --id and --created-ms, a repeat of this command cannot be applied twice.',
  );
  const { outcome, receipt } = await sendCall(call, { id, createdMs: createdMs! });
  if (outcome.repeated)
    context.output.note('this id was already applied, so this is its earlier reply');
  await printOutcome(call, outcome, receipt);
}

/** Sends the call as the typed client does. `receipt` is that of its order. */
async function sendCall(
  { session, address, fuel, operation, input }: OperationCall,
  once: OnceOptions,
  ticket?: CallTicket,
): Promise<{ readonly outcome: OperationOutcome; readonly receipt: Uint8Array }> {
  const { send } = provableCalls(session, address, { fuel, ticket });
  let receipt: Uint8Array | undefined;
  const access: Pick<TableAccess, 'send'> = {
    send: async (line, options) => {
      const sent = await send(line, options);
      receipt = sent.receipt;
      return sent;
    },
  };
  return { outcome: await attemptTransaction(access, operation, input, once), receipt: receipt! };
}

/** A ticket protects the call, because an id would limit the length of its reply. */
async function callWithTicket(call: OperationCall, folder: TicketFolder) {
  const { context } = call;
  const tickets = folder.ofCall(await callName(call));
  const ticket = superviseTicket(folder, context, true);
  // A call that stores no ticket has sent nothing, so its outcome is that of an earlier command.
  let repeated = true;
  const set: CallTicket['set'] = (sent) => {
    repeated = false;
    return tickets.set(sent);
  };
  try {
    const { outcome, receipt } = await sendCall(call, {}, { get: tickets.get, set });
    context.output.writing(true);
    if (repeated && !outcome.ok) context.output.warn(resumedRefusalWarning);
    await printOutcome(call, { ...outcome, repeated }, receipt);
    ticket.applied(repeated);
  } catch (error) {
    if (hadNoEffect(error, folder)) ticket.state = 'ended';
    throw error;
  }
}

async function printOutcome(
  { context, session, address, operation, receipt: file }: OperationCall,
  { prove, ...ended }: OperationOutcome,
  receipt: Uint8Array,
): Promise<void> {
  const { output } = context;
  if (file !== undefined) {
    // If the proof cannot be saved, the error must not suggest that the call was not applied.
    output.writing(true);
    await writeTarget(file, await prove());
  }
  const number = output.verbose
    ? provedReceipt(session, address, receipt).record.number
    : undefined;
  const outcome = { ...ended, ...(await showSplit(context, session, address, number)) };
  if (!outcome.ok) {
    if (output.json) output.result(outcome, '');
    throw new RefusalError(operation, { ...outcome, reason: withoutControls(outcome.reason) });
  }
  if (!outcome.repeated) output.note(`version ${outcome.version}`);
  printResult(context, outcome, [JSON.stringify(outcome.reply)]);
}

function withProgress<T>(
  { context, operation, fuel }: OperationCall,
  send: (options: BulkCallOptions) => Promise<T>,
): Promise<T> {
  const display = batchProgress(context, `running ${plainText(operation, 80)}`);
  const onProgress: BulkCallOptions['onProgress'] = (progress) => {
    context.output.writing(true);
    display.report(progress);
  };
  return send({ fuel, onProgress }).finally(display.end);
}

async function printBatches(
  { context, session, address }: OperationCall,
  outcome: { readonly version: number; readonly batches: readonly AppliedBatch[] },
  summary: string,
): Promise<void> {
  const batches = [];
  for (const { receipt: _, ...batch } of outcome.batches)
    batches.push({ ...batch, ...(await showSplit(context, session, address, batch.number)) });
  printResult(context, { ...outcome, batches }, [
    `version ${outcome.version}: ${summary}`,
    ...batches.map(({ cost }) => costLine(cost)),
  ]);
}

async function callBulk(call: OperationCall) {
  const { context, access, operation, input, receipt: file } = call;
  if (file !== undefined) await checkTarget(file);
  const folder = await ticketsOf(context, call.dataDir);
  const ticket = superviseTicket(folder, context);
  const outcome = await withProgress(call, (options) =>
    runBulkOperation(access, operation, input, { ...options, tickets: folder }),
  ).catch(async (error: unknown) => {
    if (hadNoEffect(error, folder)) ticket.state = 'ended';
    if (error instanceof TableError && error.detail.receipt !== undefined) {
      context.output.note(costLine(error.detail.cost ?? null));
      if (file !== undefined) await writeTarget(file, error.detail.receipt);
    }
    throw error;
  });
  const { resumed, receipt } = outcome.batches[0]!;
  if (file !== undefined) await writeTarget(file, receipt);
  await printBatches(call, outcome, `applied ${operation}`);
  ticket.applied(resumed ?? false);
}

/** An import never changes an existing row, so it needs no ticket. */
async function callImport(call: OperationCall) {
  const { context, access, operation, into, acceptLossOf } = call;
  const hint = 'Add --from FILE --key COLUMN.';
  const source = await openInputFile(call.from, call, context, hint);
  if (source === undefined) throw usageError(`${operation} is an import, which needs a file`, hint);
  const display = context.output.progress();
  const startedAt = performance.now();
  const prepared = await prepareImport(access, operation, { into });
  const rows = await rowsToImport(access, prepared, { ...source, acceptLossOf }, (done, total) =>
    display.show({
      state: 'checking the file',
      elapsedMs: performance.now() - startedAt,
      subtasks: { done, total, name: 'rows' },
    }),
  ).finally(display.end);
  const outcome = await withProgress(call, (options) =>
    sendRows(access, prepared, rows(), options),
  ).catch((error: unknown) => {
    const totals = error instanceof TableError ? error.detail.import : undefined;
    if (totals === undefined) throw error;
    const lines = firstLines(
      totals.rows,
      shownRefusalsMax,
      ({ line, id, refusal, reason }) =>
        `refused line ${line}, ${JSON.stringify(id)}: ${refusal}: ${reason}`,
    );
    printResult(context, totals, lines);
    throw error;
  });
  await printBatches(call, outcome, `imported ${counted(outcome.imported, 'row')}`);
}

async function callReindex(call: OperationCall) {
  const input = call.input as { readonly collection: string };
  const outcome = await withProgress(call, (options) => buildIndexes(call.access, input, options));
  await printBatches(call, outcome, `built the indexes of ${input.collection}`);
}

export const callers = {
  query: callQuery,
  transaction: callTransaction,
  bulk: callBulk,
  import: callImport,
  reindex: callReindex,
};
