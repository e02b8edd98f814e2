/** The command `table convert`. */
import { versionText } from '../../client/tables/text.ts';
import { priceLimit } from '../account/keys.ts';
import { defineCommand } from '../frame/command.ts';
import { checkTarget, writeTarget } from '../frame/write-files.ts';
import { costLine } from './applied-lines.ts';
import { fileOption, printResult, tableArgument, tableOptions, withTables } from './open.ts';
import { batchProgress } from './progress.ts';

export const tableConvert = defineCommand({
  name: 'table convert',
  writes: true,
  summary: 'Convert your table to format 2, with the same rows and address.',
  examples: [['anwansi table convert bank', 'This cannot be undone.']],
  arguments: { table: tableArgument },
  options: { ...tableOptions, priceLimit, receipt: fileOption('Output file for the receipt.') },
  run: (context, values) =>
    withTables(context, values, 'write', async ({ tables, table }) => {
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
