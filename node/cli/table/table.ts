/** The `table` commands that modify a table; `read.ts` has the others. */

import { hex, utf8 } from '../../../protocol/bytes.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { adversaryDenominator, adversaryWords } from '../../../protocol/job/job.ts';
import { parseJson } from '../../../protocol/json.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { total } from '../../../protocol/machine/value.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { roundCountMax } from '../../../protocol/table/round-formats.ts';
import { cidView, isTag } from '../../api-schema/table-views.ts';
import { codeEntry } from '../../base/codes.ts';
import { defaultLoss } from '../../base/defaults.ts';
import { plainText, shellWord, withoutControls } from '../../base/text.ts';
import type { AppliedBatch } from '../../client/tables/apply.ts';
import type { BatchCost } from '../../client/tables/batch-cost.ts';
import { checkRows } from '../../client/tables/check-rows.ts';
import type { DryRunResult } from '../../client/tables/dry-run.ts';
import type { TableRefusal } from '../../client/tables/read.ts';
import type { TableSettings } from '../../client/tables/tables.ts';
import { howMany, tallyText, versionText } from '../../client/tables/text.ts';
import { loadStepProgram } from '../../extras/authoring/load-program.ts';
import { tableProgram } from '../../program/kind.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { messagesIn } from '../../verifier/tables/json-file.ts';
import { batchIn } from '../../verifier/tables/rows-file.ts';
import { accountKey, keyForms, parseTokens, priceLimit } from '../account/keys.ts';
import { dataDirectory } from '../connection/data-directory.ts';
import { catalogued } from '../connection/transaction.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { parseAdversary, parseLoss } from '../frame/options.ts';
import { checkTarget, writeTarget } from '../frame/write-files.ts';
import { tableMirror, tableWatch } from './follow.ts';
import { rowsIn } from './initial-rows.ts';
import { inputFileOptions, openInputFile, openRowsFile, reportingRepeats } from './input-file.ts';
import {
  changedRowLines,
  countOption,
  fileOption,
  parseTime,
  printResult,
  tableArgument as table,
  tableArgument,
  tableOptions,
  textOption,
  withTables,
} from './open.ts';
import { hasOwnerOptions, ownerOptions, ownerSettings } from './owners.ts';
import { batchProgress } from './progress.ts';
import { tableLines, tableReadCommands } from './read.ts';
import { tableStatements } from './statements.ts';

const restore = defineCommand({
  name: 'table restore',
  summary: 'Restore lost pages from an export. This is free, and changes no row.',
  examples: [['anwansi table restore bank bank.jsonl', 'Use a file that `table export` wrote.']],
  arguments: {
    table: tableArgument,
    file: { kind: 'source', describe: 'The export, in JSON Lines.' },
  },
  options: tableOptions,
  run: (context, values) =>
    withTables(context, values, 'report', async ({ tables, table }) => {
      const { output } = context;
      const { file, options } = await openRowsFile(values.file, context);
      const rows = () => messagesIn(file, 'value', options);
      // A stream can be read only once.
      if (file.bytes !== null) await checkRows(rows);
      const result = await tables.restore(table, rows());
      const { version, available, restored } = result;
      printResult(context, result, [
        `version ${version}: restored ${howMany(restored, 'page')}, ${available} already available`,
      ]);
      if (restored > 0)
        output.note('The holders start to fetch them within a minute. Check with `table status`.');
    }),
});

/** Limits how many refusals are printed. */
const shownCountMax = 5;

const programText = 'Folder of a built program, .wasm file, or none.';
const writers = {
  kind: 'texts',
  placeholder: 'KEY',
  describe: `The complete list of writers besides the owner: anybody, nobody, or accounts (${keyForms}).`,
} as const;

async function programOf(given: string, context: Context): Promise<Uint8Array | null> {
  if (given === 'none') return null;
  return tableProgram(await loadStepProgram(given, context.resolvePath));
}

async function writersOf(
  given: readonly string[],
  genesis: Genesis,
): Promise<TableSettings['writers']> {
  const words = given.flatMap((some) => some.split(','));
  if (words.length === 0) return undefined;
  if (words.join() === 'anybody') return 'anybody';
  return words.join() === 'nobody' ? [] : Promise.all(words.map((one) => accountKey(one, genesis)));
}

const create = defineCommand({
  name: 'table create',
  summary: 'Create a table, empty or with the rows of a CSV, JSON, Parquet or Excel file.',
  examples: [
    ['anwansi table create bank --from accounts.csv --key id', 'With the program bank.'],
    ['anwansi table create copy --program none --from rows.jsonl', 'From an export.'],
  ],
  arguments: { name: { kind: 'text', describe: 'Your name for the table.' } },
  options: {
    ...tableOptions,
    priceLimit,
    program: textOption('PROGRAM', `${programText} Default: the name of the table.`),
    from: { kind: 'source', placeholder: 'FILE', describe: 'File with the initial rows.' },
    ...inputFileOptions,
    writers,
    ...ownerOptions,
    loss: {
      ...textOption('P', 'Maximum error probability over the table’s lifetime.'),
      default: defaultLoss,
    },
    adversary: textOption('SHARE', 'Share of validators that may collude: 0.05, 0.1, 0.2 or max.'),
  },
  run: (context, values) =>
    withTables(context, values, 'write', async ({ tables, genesis }) => {
      const { output } = context;
      const { name, from } = values;
      const source = await openInputFile(from, values, context, 'Add --from FILE.');
      const share = values.adversary === undefined ? null : parseAdversary(values.adversary);
      const requested = {
        ...(await ownerSettings(values, genesis)),
        lossExponent: parseLoss(values.loss),
        adversary: adversaryWords.find((word) => adversaryDenominator(word) === share),
        writers: await writersOf(values.writers, genesis),
        program: await programOf(values.program ?? name, context).catch((error: unknown) => {
          if (values.program !== undefined || !hasCode(error, 'PROGRAM_NOT_FOUND')) throw error;
          const hint = 'Name its program with --program, or give --program none.';
          throw catalogued(error.code, `there is no program ${plainText(name, 80)}`, hint);
        }),
      };
      const rows = source && (await rowsIn(source.file, source.options));
      const again = `run \`anwansi table delete ${shellWord(name)}\`, and create it again`;
      let isLoading = false;
      context.onExit(() => {
        if (isLoading && context.signal.aborted) output.warn(`the table may lack rows: ${again}`);
      });
      const display = batchProgress(context, 'loading');
      const view = await tables
        .create(name, {
          ...requested,
          rows,
          onProgress: (progress, loaded) => {
            isLoading = true;
            display.report(progress, loaded);
          },
        })
        .finally(display.end)
        .catch((error: unknown) => {
          if (!hasCode(error, 'TABLE_LOAD_FAILED')) throw error;
          const remedy = codeEntry((error.cause as ProtocolError).code)?.remedy ?? '';
          throw catalogued(error.code, error.message, `${remedy}\nThen ${again}.`);
        });
      isLoading = false;
      output.note(`${name}: ${versionText(view)}`);
      printResult(context, view, [view.address]);
    }),
});

function hasCode(error: unknown, code: string): error is ProtocolError {
  return error instanceof ProtocolError && error.code === code;
}

function parseEach(text: string | undefined): unknown {
  try {
    return text === undefined ? undefined : parseJson(text);
  } catch {
    throw usageError(
      `--each ${plainText(text!, 80)} is not JSON`,
      `Put it in single quotes: '{"kind":"interest"}'.`,
    );
  }
}

function appliedLines(
  applied: AppliedBatch | DryRunResult,
  file: string | undefined,
): readonly string[] {
  const { refusals, rounds: round, order } = applied;
  const more = applied.refused - Math.min(refusals?.length ?? 0, shownCountMax);
  return [
    `${versionText(applied)}: ${tallyText({ ...applied, round })}`,
    `root ${applied.root}`,
    ...(order ? [`order ${order.place + 1} of ${order.count} in this version`] : []),
    ...(refusals ?? [])
      .slice(0, shownCountMax)
      .map(
        ({ key, line, reason }) =>
          `refused ${line === null ? '' : `line ${line}, `}${JSON.stringify(key)}: ${reason}`,
      ),
    ...(more > 0 && refusals !== null
      ? [
          `and ${more} more; ${file === undefined ? 'to save all of them, use --refusals FILE' : `all are in ${file}`}`,
        ]
      : []),
  ];
}

function costLine(cost: BatchCost | null): string {
  if (cost === null) return 'cost unknown';
  const tokens = (...parts: string[]): string => total(parts.map(BigInt)).toLocaleString('en');
  const deposit = tokens(cost.deposit);
  return `cost ${tokens(cost.total)} tokens: ${tokens(cost.jobs)} for computing, ${tokens(cost.transaction, cost.queue)} in fees, ${deposit.startsWith('-') ? `${deposit.slice(1)} of the deposit refunded` : `${deposit} as deposit`}`;
}

async function writeRefusals(
  file: string | undefined,
  refusals: readonly TableRefusal[],
): Promise<void> {
  if (file === undefined) return;
  const lines = refusals.map((one) => `${withoutControls(JSON.stringify(one))}\n`);
  await writeTarget(file, utf8(lines.join('')));
}

const apply = defineCommand({
  name: 'table apply',
  summary: 'Apply a batch of messages to a table atomically.',
  examples: [
    ['anwansi table apply bank transfers.jsonl --receipt day1.receipt', 'One transition.'],
    [`anwansi table apply bank --each '{"kind":"interest"}'`, 'A message for every row.'],
    ['anwansi table apply bank pay.jsonl --id invoice-4711', 'Safe to repeat, from any computer.'],
    ['anwansi table apply bank rows.jsonl --edit', 'Write rows directly (owner only).'],
    ['anwansi table apply bank old.jsonl --edit --replace --expect 3', 'Go back to an export.'],
    ['anwansi table apply bank transfers.jsonl --dry-run', 'See what it would do, for free.'],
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
    edit: {
      kind: 'flag',
      describe:
        'Replace whole rows, bypassing the program. Each line is {"key":…,"value":…}; null deletes a row.',
    },
    replace: {
      kind: 'flag',
      describe:
        'With --edit, also delete all rows that the file lacks. Use --expect to protect later writes.',
    },
    ...inputFileOptions,
    dryRun: {
      kind: 'flag',
      describe: 'Run the whole batch on this computer. Nothing is changed or paid.',
    },
    id: textOption(
      'ID',
      'Idempotency key: repeats within five minutes apply the batch once. For longer, keep a row for each id, as the ledger example does.',
    ),
    firstSent: textOption(
      'TIME',
      'When this --id was first used, such as 2026-12-31T09:00:00Z. A late repeat then fails instead of applying again.',
    ),
    program: textOption(
      'PROGRAM',
      'Fail if the table has another program. Default: follow a change.',
    ),
    expect: countOption('VERSION', 'Fail unless the table has this version.'),
    receipt: fileOption('Output file for the receipt, written even if the batch fails.'),
    refusals: fileOption('Output file for the refused messages, as lines of JSON.'),
    fuel: countOption('N', 'Fuel for each message. Default: chosen automatically.', 1, 2 ** 30),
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
  run: (context, values) => {
    const { output } = context;
    const { receipt: receiptFile, refusals: refusalsFile } = values;
    if (values.file === undefined && values.each === undefined)
      throw usageError('there is nothing to apply', 'Give a file of messages, or --each JSON.');
    if (values.dryRun && receiptFile !== undefined)
      throw usageError('a dry run has no receipt', 'Leave out --receipt or --dry-run.');
    if (values.replace && (!values.edit || values.each !== undefined))
      throw usageError(
        '--replace needs --edit and a file, without --each',
        'Write: anwansi table apply TABLE FILE --edit --replace',
      );
    const requested = {
      // The transition itself deletes the rows, so the request does not depend on what they are now.
      each: values.replace ? null : parseEach(values.each),
      isEdit: values.edit,
      id: values.id,
      firstSentMs:
        values.firstSent === undefined ? undefined : parseTime('--first-sent', values.firstSent),
      expected: values.expect,
      rounds: values.rounds,
      fuel: values.fuel === undefined ? undefined : BigInt(values.fuel),
      budget: values.budget === undefined ? undefined : parseTokens(values.budget, '--budget'),
    };
    return withTables(context, values, 'write', async ({ tables, table }) => {
      for (const file of [receiptFile, refusalsFile])
        if (file !== undefined) await checkTarget(file);
      const source = await openInputFile(values.file, values, context, 'Give a file of messages.');
      const entries =
        source && (await batchIn(source.file, values.edit ? 'value' : 'message', source.options));
      const messages =
        entries && values.edit
          ? reportingRepeats(entries, (error) => {
              if (values.replace) throw error;
              source!.options.note(`${error.message}; only the last row of each key is written`);
            })
          : entries;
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
        const tried = await tables
          .dryRun(table, { ...requested, program, messages: messages ?? undefined })
          .catch((error: unknown) => {
            if (output.json && error instanceof TableError)
              output.result({ dryRun: true, key: error.detail.key, line: error.detail.line }, '');
            throw error;
          });
        await writeRefusals(refusalsFile, tried.refusals);
        return printResult(context, { dryRun: true, ...tried }, [
          'dry run: nothing was changed or paid. The batch would make:',
          ...appliedLines(tried, refusalsFile),
          ...changedRowLines(tried.changed),
        ]);
      }
      const { ticketFolder } = await import('./tickets.ts');
      const tickets = await ticketFolder(dataDirectory(context, values.dataDir), values.expect);
      let isReported = false;
      context.onExit(tickets.unlock);
      context.onExit(() => {
        if (isReported || tickets.file() === '') return;
        output.warn(
          `run the same command again to learn whether the batch was applied: while ${tickets.file()} exists, the batch cannot be applied twice`,
        );
      });
      const finish = async (receipt: Uint8Array, print: () => void): Promise<void> => {
        if (receiptFile !== undefined) await writeTarget(receiptFile, receipt);
        print();
        await tickets.forget();
        isReported = true;
      };
      const display = batchProgress(context, 'applying the batch');
      const applied = await tables
        .apply(table, {
          ...requested,
          program,
          ...(values.id === undefined && { tickets }),
          messages: messages ?? undefined,
          onProgress: display.report,
        })
        .finally(display.end)
        .catch(async (error: unknown) => {
          if (
            error instanceof TableError &&
            /^TABLE_(APPROVAL_PENDING|ALREADY_DECIDED)$/.test(error.code)
          ) {
            await tickets.forget();
            isReported = true;
          }
          if (!(error instanceof TableError) || error.detail.receipt === undefined) throw error;
          const { transition, receipt, key, line, cost = null } = error.detail;
          await finish(receipt, () => {
            if (output.json) output.result({ key, line, transition, cost }, '');
            else output.note(costLine(cost));
          });
          throw error;
        });
      const { receipt, ...outcome } = applied;
      if (outcome.resumed)
        output.warn(
          'an earlier attempt already applied this batch; running the command again will apply it a second time',
        );
      if (outcome.repeated)
        output.note('this id was already applied, so this is its earlier outcome');
      if (outcome.refusals === null)
        output.warn('the batch was applied, but its refused messages could not be fetched');
      else await writeRefusals(refusalsFile, outcome.refusals);
      await finish(receipt, () =>
        printResult(context, outcome, [
          ...appliedLines(applied, refusalsFile),
          costLine(applied.cost),
        ]),
      );
    });
  },
});

const configure = defineCommand({
  name: 'table configure',
  summary: 'Change your table’s program, writers or owners, or seal it.',
  examples: [
    ['anwansi table configure bank --program bank', 'After you have built the folder again.'],
    ['anwansi table configure bank --writers dev1 dev2', 'Replace the list of writers.'],
    ['anwansi table configure bank --owners dev0 dev1 dev2 --threshold 2', 'Share the table.'],
  ],
  arguments: { table },
  options: {
    ...tableOptions,
    priceLimit,
    program: textOption('PROGRAM', programText),
    writers,
    ...ownerOptions,
  },
  run: (context, values) => {
    const { program } = values;
    if (program === undefined && values.writers.length === 0 && !hasOwnerOptions(values))
      throw usageError(
        'there is nothing to change',
        'Give --program or --writers, or --owners, --threshold, --bulk or --seal.',
      );
    return withTables(context, values, 'write', async ({ tables, table, genesis }) => {
      const before = await tables.status(table);
      const view = await tables.configure(table, {
        ...(await ownerSettings(values, genesis)),
        program: program === undefined ? undefined : await programOf(program, context),
        writers: await writersOf(values.writers, genesis),
      });
      const removed = before.writers?.filter((one) => view.writers?.includes(one) === false) ?? [];
      if (removed.length > 0)
        context.output.warn(
          `--writers replaces the list. These accounts can no longer write: ${removed.join(', ')}`,
        );
      printResult(context, view, tableLines(view));
    });
  },
});

const cancel = defineCommand({
  name: 'table cancel',
  summary: 'Cancel a queued or running batch, as its sender or the table’s owner.',
  examples: [['anwansi table cancel bank 4711', 'By the tag that `table status` shows.']],
  arguments: { table, tag: { kind: 'text', describe: 'Tag of the batch.' } },
  options: { ...tableOptions, priceLimit },
  run: (context, values) =>
    withTables(context, values, 'write', async ({ tables, table, genesis }) => {
      const { tag } = values;
      const { run, queue, waitingOrders = 0 } = await tables.status(table);
      const meant = [...(run === null || run.group ? [] : [run]), ...queue].filter(
        (one) => one.tag === tag,
      );
      // Prefer the user's own batch, because another writer can use the same tag.
      const listed = meant.find((one) => one.writer === hex(tables.account)) ?? meant[0];
      // The status lists only the first waiting orders.
      const mayBeUnlisted = waitingOrders > queue.filter(({ order }) => order).length && isTag(tag);
      const writer = listed?.writer ?? (mayBeUnlisted ? hex(tables.account) : undefined);
      if (writer === undefined)
        throw catalogued(
          'TABLE_NOT_WAITING',
          `no batch with the tag ${plainText(tag, 40)} is queued or running`,
        );
      await tables.cancel(table, BigInt(tag), await accountKey(writer, genesis));
      printResult(context, { tag, writer }, [`the batch ${tag} is cancelled`]);
    }),
});

const remove = defineCommand({
  name: 'table delete',
  summary: 'Delete your table with all its rows, and reclaim its deposit.',
  examples: [['anwansi table delete bank', 'Its name can be used again.']],
  arguments: { table },
  options: { ...tableOptions, priceLimit },
  run: (context, values) =>
    withTables(context, values, 'write', async ({ tables, table }) => {
      await tables.delete(table);
      printResult(context, { address: hex(tables.address(table)) }, [`${values.table} is deleted`]);
    }),
});

export const tableCommands = [
  create,
  apply,
  ...tableReadCommands,
  tableStatements,
  tableWatch,
  tableMirror,
  restore,
  configure,
  cancel,
  remove,
];
