/** The `table` commands that create and administer a table, and the list of all of them. */

import { hex } from '../../../protocol/bytes.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { adversaryName } from '../../../protocol/job/job.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { isTag } from '../../api-schema/table-views.ts';
import { codeEntry } from '../../base/codes.ts';
import { defaultLoss } from '../../base/defaults.ts';
import { plainText, shellWord } from '../../base/text.ts';
import { checkRows } from '../../client/tables/admin/check-rows.ts';
import type { NewTable, TableSettings } from '../../client/tables/tables.ts';
import { howMany, versionText } from '../../client/tables/text.ts';
import { exportsTransact } from '../../sandbox/executor/exports.ts';
import type { TableRow } from '../../verifier/tables/batch.ts';
import { rowsIn } from '../../verifier/tables/rows-file.ts';
import { accountKey, keyForms, priceLimit } from '../account/keys.ts';
import { catalogued } from '../connection/transaction.ts';
import { defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { parseAdversary, parseLoss } from '../frame/options.ts';
import { checkTarget, writeTarget } from '../frame/write-files.ts';
import { costLine } from './applied-lines.ts';
import { tableApply } from './apply.ts';
import { readingsOf } from './backup.ts';
import { tableCall } from './call.ts';
import { tableDeploy } from './deploy.ts';
import { tableMirror, tableWatch } from './follow.ts';
import { inputFileOptions, openInputFile, openRowsFile } from './input-file.ts';
import { deployProgram } from './install.ts';
import {
  countOption,
  fileOption,
  printResult,
  programOf,
  tableArgument as table,
  tableOptions,
  textOption,
  withTables,
} from './open.ts';
import { hasOwnerOptions, ownerOptions, ownerSettings } from './owners.ts';
import { tableHistory, tableProve } from './past-calls.ts';
import { withApproval } from './pending.ts';
import { tableGroupKey } from './private-fields.ts';
import { batchProgress } from './progress.ts';
import { tableReadCommands } from './read.ts';
import { tableStatements } from './statements.ts';
import { tableLines } from './status.ts';

const restore = defineCommand({
  name: 'table restore',
  summary: 'Restore lost data from an export. This is free, and changes no row.',
  examples: [['anwansi table restore shop shop.jsonl', 'Use a file that `table export` wrote.']],
  arguments: {
    table,
    file: { kind: 'source', describe: 'The export, in any format of `table export`.' },
  },
  options: tableOptions,
  run: (context, values) =>
    withTables(context, values, 'report', async ({ tables, table }) => {
      const { output } = context;
      const { file, options } = await openRowsFile(values.file, context);
      const readings = await readingsOf(file, options);
      await checkRows(readings[0]!).catch((error: unknown) => {
        if (!(error instanceof ProtocolError && error.code === 'TABLE_KEY_TWICE')) throw error;
        options.note(`${error.message}; only rows that match the table are used`);
      });
      async function* rows(): AsyncGenerator<TableRow> {
        for (const open of readings) yield* open();
      }
      const result = await tables.restore(table, rows());
      const { version, available, restored } = result;
      printResult(context, result, [
        `version ${version}: restored ${howMany(restored, 'page')}, ${available} already available`,
      ]);
      if (restored > 0)
        output.note('The holders start to fetch them within a minute. Check with `table status`.');
    }),
});

const programText = 'Folder of a built program, .wasm file, or none.';
const writers = {
  kind: 'texts',
  placeholder: 'KEY',
  describe: `The complete list of writers besides the owner: anybody, nobody, or accounts (${keyForms}).`,
} as const;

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
  writes: true,
  summary: 'Create a table, empty or with the rows of a CSV, JSON, Parquet or Excel file.',
  examples: [
    ['anwansi table create shop --program shop', 'With the program in that folder.'],
    ['anwansi table create bank --from accounts.csv --key id', 'With the example program bank.'],
    ['anwansi table create copy --program none --from rows.jsonl', 'From an export.'],
  ],
  arguments: { name: { kind: 'text', describe: 'Your name for the table.' } },
  options: {
    ...tableOptions,
    priceLimit,
    program: textOption('PROGRAM', `${programText} Default: the name of the table.`),
    from: { kind: 'source', placeholder: 'FILE', describe: 'File with the initial rows.' },
    ...inputFileOptions,
    unchecked: {
      kind: 'flag',
      describe:
        'Load the rows without the checks and indexes of a definition, which can falsify its lists.',
    },
    writers,
    ...ownerOptions,
    tableFormat: countOption(
      'N',
      'Storage format. New tables get format 2. In format 1, the proof of a row also shows other rows.',
      1,
      2,
    ),
    separator: textOption(
      'TEXT',
      'Store rows together whose keys are equal up to this text, such as /.',
    ),
    loss: {
      ...textOption('P', 'Maximum error probability over the table’s lifetime.'),
      default: defaultLoss,
    },
    adversary: textOption(
      'SHARE',
      'Share of validators that may collude: 0.05, 0.1, 0.2, max, or quorum.',
    ),
  },
  run: (context, values) =>
    withTables(context, values, 'write', async ({ tables, genesis }) => {
      const { output } = context;
      const { name, from } = values;
      const source = await openInputFile(from, values, context, 'Add --from FILE.');
      const share = values.adversary === undefined ? null : parseAdversary(values.adversary);
      const requested = {
        ...(await ownerSettings(values, genesis)),
        tableFormat: values.tableFormat as NewTable['tableFormat'],
        separator: values.separator,
        unchecked: values.unchecked,
        lossExponent: parseLoss(values.loss),
        adversary: share === null ? undefined : adversaryName(share),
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
      if (!view.separator && requested.program && exportsTransact(requested.program))
        output.note(
          'The table has no separator, and cannot get one later. If you need ranges or signed requests, delete it and create it again with --separator /.',
        );
      printResult(context, view, [view.address]);
    }),
});

function hasCode(error: unknown, code: string): error is ProtocolError {
  return error instanceof ProtocolError && error.code === code;
}

const configure = defineCommand({
  name: 'table configure',
  writes: true,
  summary: 'Change your table’s program, writers or owners, or seal it.',
  examples: [
    ['anwansi table configure shop --program shop', 'After you have built the folder again.'],
    ['anwansi table configure shop --writers dev1 dev2', 'Replace the list of writers.'],
    ['anwansi table configure shop --owners dev0 dev1 dev2 --threshold 2', 'Share the table.'],
  ],
  arguments: { table },
  options: {
    ...tableOptions,
    priceLimit,
    program: textOption('PROGRAM', `${programText} It is installed as by \`table deploy\`.`),
    unchecked: {
      kind: 'flag',
      describe:
        'Install the program without checking or migrating the rows, which can strand rows or erase fields.',
    },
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
    if (values.unchecked && program === undefined)
      throw usageError('--unchecked needs --program', 'Leave out --unchecked.');
    return withApproval(context, values, 'write', async (opened, shownIds) => {
      const { tables, table, genesis } = opened;
      const before = await tables.status(table);
      const settings = {
        ...(await ownerSettings(values, genesis)),
        writers: await writersOf(values.writers, genesis),
        unchecked: values.unchecked,
      };
      const module = program === undefined ? undefined : await programOf(program, context);
      if (module) await deployProgram(context, opened, module, { settings, shownIds });
      const view = module
        ? await tables.status(table)
        : await tables.configure(table, { ...settings, program: module });
      const removed = before.writers?.filter((one) => view.writers?.includes(one) === false) ?? [];
      if (removed.length > 0)
        context.output.warn(
          `--writers replaces the list. These accounts can no longer write: ${removed.join(', ')}`,
        );
      printResult(context, view, tableLines(view, opened.session.trust));
    });
  },
});

const convert = defineCommand({
  name: 'table convert',
  writes: true,
  summary: 'Convert your table to format 2, with the same rows and address.',
  examples: [['anwansi table convert bank', 'This cannot be undone.']],
  arguments: { table },
  options: { ...tableOptions, priceLimit, receipt: fileOption('Output file for the receipt.') },
  run: (context, values) =>
    withApproval(context, values, 'write', async ({ tables, table }) => {
      const { output } = context;
      if (values.receipt !== undefined) await checkTarget(values.receipt);
      const display = batchProgress(context, 'converting the table');
      const { receipt, ...converted } = await tables
        .convert(table, { onProgress: display.report })
        .finally(display.end);
      output.writing(true);
      if (converted.resumed) output.note('a conversion had already begun, so this is its outcome');
      if (values.receipt !== undefined) await writeTarget(values.receipt, receipt);
      printResult(context, converted, [
        `${versionText(converted)}: converted to format 2`,
        `root ${converted.root}`,
        costLine(converted.cost),
      ]);
    }),
});

const cancel = defineCommand({
  name: 'table cancel',
  writes: true,
  summary: 'Cancel a queued or running bulk operation, as its sender or the table’s owner.',
  examples: [['anwansi table cancel shop 4711', 'By the tag that `table status` shows.']],
  arguments: { table, tag: { kind: 'text', describe: 'Tag of the batch.' } },
  options: { ...tableOptions, priceLimit },
  run: (context, values) =>
    withApproval(context, values, 'write', async ({ tables, table, genesis }) => {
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
  writes: true,
  summary: 'Delete your table with all its rows, and reclaim its deposit.',
  examples: [['anwansi table delete shop', 'Its name can be used again.']],
  arguments: { table },
  options: { ...tableOptions, priceLimit },
  run: (context, values) =>
    withApproval(context, values, 'write', async ({ tables, table }) => {
      await tables.delete(table);
      printResult(context, { address: hex(tables.address(table)) }, [`${values.table} is deleted`]);
    }),
});

export const tableCommands = [
  create,
  tableDeploy,
  tableCall,
  tableApply,
  ...tableReadCommands,
  tableHistory,
  tableProve,
  tableStatements,
  tableGroupKey,
  tableWatch,
  tableMirror,
  restore,
  configure,
  convert,
  cancel,
  remove,
];
