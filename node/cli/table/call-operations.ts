/** Runs a query, a bulk operation or an import for `table call`, and prints its result. */

import { parseJson } from '../../../protocol/json.ts';
import { counted, plainText } from '../../base/text.ts';
import type { AppliedBatch } from '../../client/tables/batches/result.ts';
import type { BulkCallOptions, TableAccess } from '../../client/typed/access.ts';
import { buildIndexes, runBulkOperation } from '../../client/typed/bulk-calls.ts';
import { RefusalError } from '../../client/typed/errors.ts';
import { sendRows } from '../../client/typed/import/import.ts';
import { prepareImport } from '../../client/typed/import/prepare.ts';
import { networkAccess } from '../../client/typed/network.ts';
import { askProgram } from '../../client/typed/reads.ts';
import { storedJson } from '../../definition/bigints.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { OptionValues } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { checkTarget, writeTarget } from '../frame/write-files.ts';
import { costLine, firstLines } from './applied-lines.ts';
import type { TableCall } from './call-transaction.ts';
import { rowsToImport } from './import/import.ts';
import { type inputFileOptions, openInputFile } from './input-file.ts';
import { printResult } from './open.ts';
import { batchProgress } from './progress.ts';
import { showSplit } from './split-lines.ts';
import { hadNoEffect, superviseTicket, ticketsOf } from './supervise-ticket.ts';

type OperationCall = TableCall &
  OptionValues<typeof inputFileOptions> &
  Readonly<Record<'from' | 'into', string | undefined>> & {
    readonly access: TableAccess;
    readonly at: number | Date | undefined;
    readonly acceptLossOf: readonly string[];
  };

/** About one screen. */
const shownRefusalsMax = 20;

async function callQuery({ context, access, opened, operation, input, at }: OperationCall) {
  const latest = async () => opened;
  const answer = await askProgram(
    { ...access, latest },
    { key: operation, message: { query: input } },
    { at },
  ).catch((error: unknown) => {
    if (!(error instanceof RefusalError)) throw error;
    if (context.output.json)
      context.output.result({ refusal: error.refusal, reason: error.reason }, '');
    // A query writes nothing, so its error has no `mayBeApplied`.
    throw new TableError(error.code, error.message);
  });
  context.output.note(`version ${answer.version}, at ${new Date(answer.timeMs).toISOString()}`);
  const text = storedJson(answer.value);
  printResult(context, { ...answer, value: parseJson(text) }, [text]);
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

const callers = { query: callQuery, bulk: callBulk, import: callImport, reindex: callReindex };

export async function callOperation(
  kind: keyof typeof callers,
  call: Omit<OperationCall, 'access'>,
) {
  const access = await networkAccess(call.session, call.address, call.fuel, call.opened);
  await callers[kind]({ ...call, access }).finally(access.close);
}
