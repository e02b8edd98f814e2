/** The command `table restore`. */
import { howMany } from '../../client/tables/text.ts';
import { findFiles } from '../../program/find-files.ts';
import { defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { printResult, tableArgument, tableOptions, withTables } from './open.ts';

export const restore = defineCommand({
  name: 'table restore',
  summary: 'Restore lost pages from an export. This is free, and changes no row.',
  examples: [['anwansi table restore bank bank.jsonl', 'Use a file that `table export` wrote.']],
  arguments: { table: tableArgument, file: { kind: 'source', describe: 'The export.' } },
  options: tableOptions,
  run: (context, values) =>
    withTables(context, values, true, async ({ tables, table }) => {
      const { output, signal } = context;
      const [file, another] = await findFiles([values.file]);
      if (another !== undefined)
        throw usageError(`${values.file} is several files`, 'Give one file.');
      const { messagesIn } = await import('../../client/tables/json-file.ts');
      const rows = messagesIn(file!, 'value', { note: (text) => output.warn(text), signal });
      const result = await tables.restore(table, rows);
      const { version, available, restored } = result;
      printResult(context, result, [
        `version ${version}: restored ${howMany(restored, 'page')}, ${available} already available`,
      ]);
      if (restored > 0)
        output.note('The holders start to fetch them within a minute. Check with `table status`.');
    }),
});
