/** The command `table apply`. */

import { blobCid } from '../../../protocol/merkle/blob.ts';
import { roundCountMax } from '../../../protocol/table/encoding/rounds.ts';
import { cidView } from '../../api-schema/table-views.ts';
import { counted, plainText, shellWord } from '../../base/text.ts';
import type { AppliedBatch } from '../../client/tables/batches/result.ts';
import { timeoutMsMax } from '../../client/tables/order/deadline.ts';
import { piecesText } from '../../client/tables/text.ts';
import type { PiecesDone } from '../../client/tables/write-types.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { batchIn } from '../../verifier/tables/rows-file.ts';
import type { RowFileOptions } from '../../verifier/tables/tabular-file.ts';
import { parseTokens, priceLimit } from '../account/keys.ts';
import { catalogued } from '../connection/transaction.ts';
import type { Context } from '../frame/command.ts';
import { defineCommand } from '../frame/command.ts';
import { claimOf, exitCodes, usageError } from '../frame/error.ts';
import { checkTarget, writeTarget } from '../frame/write-files.ts';
import { appliedLines, costLine } from './applied-lines.ts';
import { inputFileOptions, openInputFile, refusingRepeats } from './input-file.ts';
import {
  changedRowLines,
  countOption,
  fileOption,
  fuelOption,
  parseJsonArgument,
  parseTime,
  printResult,
  programOf,
  tableArgument as table,
  tableOptions,
  textOption,
} from './open.ts';
import { withApproval } from './pending.ts';
import { checkHideOptions, hiddenMessages, hideOptions } from './private-fields.ts';
import { batchProgress } from './progress.ts';
import { pieceSaver, refusedRequests, writeRefusals } from './refusals-file.ts';
import { showSplit } from './split-lines.ts';
import { hadNoEffect, superviseTicket, ticketsOf } from './supervise-ticket.ts';

/** An edit with one of these codes has been counted as an approval, which is its outcome. */
const approvalCodes: readonly unknown[] = ['TABLE_APPROVAL_PENDING', 'TABLE_ALREADY_DECIDED'];

/** Adds the path of the ticket that is in the way. */
function blockedError(error: TableError, path = 'its ticket'): Error {
  const hint = error.detail.ticket?.piece
    ? 'To finish the interrupted write, run its command again with the same data directory; only --program, --fuel and --rounds may differ. Keep its ticket, or lines would be applied twice.'
    : `To finish the interrupted write, run its command again unchanged, with the same data directory. To send this request as a further write, first delete ${shellWord(path)}`;
  return catalogued(error.code, error.message, hint, claimOf(error));
}

/** Exit code 0 says that every message took effect, unless the user has asked for the list of the others. */
function exitCodeOf(
  {
    refused,
    refusals,
    replies,
    pieces,
  }: Pick<AppliedBatch, 'refused' | 'refusals' | 'replies' | 'pieces'>,
  refusalsFile: string | undefined,
  output: Context['output'],
): number {
  if (refusals === null || pieces?.unlisted.length) {
    output.note(
      `The batch was applied, so do not repeat it. The exit code is ${exitCodes.jobFailed}, because no validator provided the outcomes of all messages, so some may have had no effect. \`anwansi table watch --since VERSION\` finds them.`,
    );
    return exitCodes.jobFailed;
  }
  const count = refused + refusedRequests(replies).length;
  if (count === 0 || refusalsFile !== undefined) return exitCodes.done;
  output.note(
    `The exit code is ${exitCodes.jobFailed}, because of ${counted(count, 'message')} without effect. Each run applies any other messages, so repeat only those that were refused. --refusals FILE accepts and saves them.`,
  );
  return exitCodes.jobFailed;
}

export const tableApply = defineCommand({
  name: 'table apply',
  summary: 'Send a batch of raw messages to a table’s program, or edit its rows directly.',
  examples: [
    ['anwansi table apply bank transfers.jsonl --receipt day1.receipt', 'One transition.'],
    [`anwansi table apply bank --each '{"kind":"interest"}'`, 'A message for every row.'],
    ['anwansi table apply bank transfers.jsonl -v', 'Also show who computed each part.'],
    ['anwansi table apply bank pay.jsonl --id invoice-4711', 'Safe to repeat, from any computer.'],
    ['anwansi table apply bank rows.jsonl --edit', 'Write rows directly (owner only).'],
    ['anwansi table apply bank old.jsonl --edit --replace --expect 3', 'Go back to an export.'],
    ['anwansi table apply bank transfers.jsonl --dry-run', 'See what it would do, for free.'],
    ['anwansi table apply deals offer.jsonl --private price --group-key deal.key', 'Hide a field.'],
  ],
  arguments: {
    table,
    file: {
      kind: 'source',
      optional: true,
      describe: 'Lines of {"key":…,"message":…}, or a table such as CSV.',
    },
  },
  options: {
    ...tableOptions,
    priceLimit,
    each: textOption(
      'JSON',
      'Send this message to every existing row, before the messages in the file.',
    ),
    entry: {
      kind: 'text',
      placeholder: 'EXPORT',
      choices: ['transact', 'step'],
      describe: 'The export that gets the lines. Default: transact, if the program has it.',
    },
    inPieces: {
      kind: 'flag',
      describe: 'Apply a long file of transactions in several orders. This is not atomic.',
    },
    edit: {
      kind: 'flag',
      describe:
        'Replace whole rows directly. A definition checks them, and repairs its indexes. Each line is {"key":…,"value":…}; null deletes a row.',
    },
    replace: {
      kind: 'flag',
      describe:
        'With --edit, also delete all rows that the file lacks. Use --expect to protect later writes.',
    },
    unchecked: {
      kind: 'flag',
      describe:
        'With --edit, skip the checks and indexes of a definition, which can falsify its lists.',
    },
    ...inputFileOptions,
    ...hideOptions,
    dryRun: {
      kind: 'flag',
      describe: 'Run the whole batch on this computer. Nothing is changed or paid.',
    },
    tryProgram: textOption(
      'PROGRAM',
      'With --dry-run, run this program instead of the table’s own.',
    ),
    id: textOption(
      'ID',
      'Idempotency key: the batch is applied once, by any repeat with the same data directory, or from elsewhere within five minutes.',
    ),
    firstSent: textOption(
      'TIME',
      'When this --id was first used, such as 2026-12-31T09:00:00Z. A late repeat then fails instead of applying again.',
    ),
    timeout: countOption(
      'SECONDS',
      'Stop waiting for the outcome after this time. Default: minutes.',
      1,
      Math.floor(timeoutMsMax / 1_000),
    ),
    program: textOption(
      'PROGRAM',
      'Fail if the table has another program. Default: follow a change.',
    ),
    expect: countOption('VERSION', 'Fail unless the table has this version.'),
    receipt: fileOption('Output file for the receipt, written even if the batch fails.'),
    refusals: fileOption(
      'Accept refused messages with exit code 0, and save them as lines of JSON.',
    ),
    fuel: fuelOption,
    budget: textOption(
      'N',
      'Maximum cost in tokens; unused tokens are refunded. Default: estimated.',
    ),
    rounds: countOption(
      'N',
      `Maximum number of rounds. Default: ${roundCountMax}.`,
      1,
      roundCountMax,
    ),
  },
  // Until the batch has been read and the node has answered, any ticket may be that of this batch.
  writes: async (context, { id, dryRun, dataDir }) =>
    !dryRun && (id !== undefined || !(await (await ticketsOf(context, dataDir)).isEmpty())),
  run: (context, values) => {
    const { output } = context;
    const { receipt: receiptFile, refusals: refusalsFile } = values;
    if (values.file === undefined && values.each === undefined)
      throw usageError('there is nothing to apply', 'Give a file of messages, or --each JSON.');
    if (values.dryRun && receiptFile !== undefined)
      throw usageError('a dry run has no receipt', 'Leave out --receipt or --dry-run.');
    if (values.tryProgram !== undefined && (!values.dryRun || values.tryProgram === 'none'))
      throw usageError(
        '--try-program needs --dry-run and a program',
        'To install a program, use: anwansi table configure TABLE --program PROGRAM',
      );
    if (values.inPieces && receiptFile !== undefined)
      throw usageError(
        'a batch in pieces has no single receipt',
        'Leave out --receipt or --in-pieces.',
      );
    if (values.replace && (!values.edit || values.each !== undefined))
      throw usageError(
        '--replace needs --edit and a file, without --each',
        'Write: anwansi table apply TABLE FILE --edit --replace',
      );
    checkHideOptions(values);
    const requested = {
      // The transition itself deletes the rows, so the request does not depend on what they are now.
      each: values.replace ? null : parseJsonArgument('--each', values.each),
      isEdit: values.edit,
      unchecked: values.unchecked,
      entry: values.entry,
      inPieces: values.inPieces,
      id: values.id,
      firstSentMs:
        values.firstSent === undefined ? undefined : parseTime('--first-sent', values.firstSent),
      expected: values.expect,
      timeoutMs: values.timeout === undefined ? undefined : values.timeout * 1_000,
      rounds: values.rounds,
      fuel: values.fuel === undefined ? undefined : BigInt(values.fuel),
      budget: values.budget === undefined ? undefined : parseTokens(values.budget, '--budget'),
    };
    return withApproval(context, values, 'write', async ({ tables, table, session }) => {
      for (const file of [receiptFile, refusalsFile])
        if (file !== undefined) await checkTarget(file);
      const source = await openInputFile(values.file, values, context, 'Give a file of messages.');
      const read = (options: RowFileOptions) =>
        batchIn(source!.file, values.edit ? 'value' : 'message', options);
      const entries =
        source &&
        (values.private.length === 0
          ? await read(source.options)
          : await hiddenMessages(tables.address(table), values, read, source.options));
      const messages = entries && values.edit ? refusingRepeats(entries) : entries;
      if (messages === null && values.replace && values.expect === undefined)
        throw usageError(
          `${plainText(values.file!, 200)} has no rows, so --replace would delete every row`,
          'To confirm that, add --expect with the current version.',
        );
      if (messages === null && requested.each === undefined)
        throw catalogued(
          'TABLE_BATCH',
          `${plainText(values.file!, 200)} has no messages, so the table is unchanged`,
          'Skip this file, or add messages to it.',
        );
      const pinned = values.program === undefined ? null : await programOf(values.program, context);
      const program = pinned === null ? undefined : cidView(blobCid(pinned));
      if (values.dryRun) {
        const tryProgram = (await programOf(values.tryProgram ?? 'none', context)) ?? undefined;
        const tried = await tables
          .dryRun(table, { ...requested, program, tryProgram, messages: messages ?? undefined })
          .catch((error: unknown) => {
            if (output.json && error instanceof TableError)
              output.result({ dryRun: true, key: error.detail.key, line: error.detail.line }, '');
            throw error;
          });
        await writeRefusals(refusalsFile, tried);
        printResult(context, { dryRun: true, ...tried }, [
          'dry run: nothing was changed or paid. The batch would make:',
          ...appliedLines(tried, refusalsFile),
          ...changedRowLines(tried.changed),
        ]);
        return exitCodeOf(tried, refusalsFile, output);
      }
      const tickets = await ticketsOf(context, values.dataDir);
      const ticket = superviseTicket(tickets, context);
      const saveReceipt = async (receipt: Uint8Array): Promise<void> => {
        if (receiptFile !== undefined) await writeTarget(receiptFile, receipt);
      };
      const fail = async (error: unknown): Promise<never> => {
        const detail = error instanceof TableError ? error.detail : undefined;
        if (detail?.ticket !== undefined) {
          ticket.state = 'blocked';
          throw blockedError(error as TableError, tickets.pathOf(detail.ticket));
        }
        const isUnapplied = hadNoEffect(error, tickets);
        if (isUnapplied) output.writing(false);
        if (detail?.receipt !== undefined) {
          const { transition, receipt, key, line, cost = null } = detail;
          await saveReceipt(receipt);
          if (output.json) output.result({ key, line, transition, cost }, '');
          else output.note(costLine(cost));
        }
        if (detail?.pieces !== undefined) {
          const { applied, ...done } = detail.pieces;
          const { receipt: _, ...outcome } = applied ?? {};
          if (output.json || applied)
            printResult(
              context,
              { ...outcome, ...done },
              applied ? appliedLines(applied, refusalsFile) : [],
            );
        }
        if (isUnapplied || approvalCodes.includes(detail?.code)) ticket.state = 'ended';
        throw error;
      };
      const display = batchProgress(context, 'applying the batch');
      let pieces: PiecesDone | null = null;
      context.onExit(() => {
        if (pieces !== null && context.signal.aborted) output.warn(piecesText(pieces));
      });
      const applied = await tables
        .apply(table, {
          ...requested,
          program,
          tickets,
          messages: messages ?? undefined,
          onPiece: pieceSaver(refusalsFile, output.warn),
          onProgress: (progress) => {
            if (progress.stage === 'piece') pieces = progress;
            display.report(progress);
          },
        })
        .finally(display.end)
        .catch(fail);
      output.writing(true);
      const { receipt, ...outcome } = applied;
      if (outcome.repeated)
        output.note('this id was already applied, so this is its earlier outcome');
      if (outcome.refusals !== null && outcome.pieces === undefined)
        await writeRefusals(refusalsFile, outcome);
      await saveReceipt(receipt);
      const split = await showSplit(context, session, tables.address(table), applied.number);
      printResult(context, { ...outcome, ...split }, [
        ...appliedLines(applied, refusalsFile),
        costLine(applied.cost),
      ]);
      ticket.applied(outcome.resumed ?? false);
      return exitCodeOf(applied, refusalsFile, output);
    });
  },
});
