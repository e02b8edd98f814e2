/** The options with which `table get` proves a range, and `table log` the outcome of one transaction. */
import { rangeLimits } from '../../../protocol/receipt/table/range.ts';
import type { TableAccount } from '../../client/tables/tables.ts';
import { requestText } from '../../client/tables/text.ts';
import type { Context, OptionValues } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { proofOption, saveProof } from '../frame/proof-file.ts';
import { checkTarget } from '../frame/write-files.ts';
import { readProof } from '../verify/read-proof.ts';
import { countOption, printResult, textOption } from './open.ts';
import type { ShowRow } from './private-fields.ts';

type OpenedTable = { readonly tables: TableAccount; readonly table: string };

export const rangeOptions = {
  range: {
    kind: 'flag',
    describe: 'Print all rows whose keys begin with this key, which must contain the separator.',
  },
  from: textOption('KEY', 'Start the range at this key.'),
  after: textOption('KEY', 'Start the range after this key.'),
  limit: countOption('N', 'Maximum number of rows of the range.', 1, rangeLimits.rows),
} as const;

export const outcomeOptions = {
  order: {
    kind: 'source',
    placeholder: 'RECEIPT',
    describe: 'Show one transaction of this order, and its outcome. Verified.',
  },
  position: countOption(
    'N',
    'Position of that transaction in the order, from 1. Not its line in a file.',
    1,
  ),
  proof: proofOption,
} as const;

/** @throws CliError USAGE if one of these options is given */
export function refuseOptions<Values>(
  values: Values,
  names: readonly (keyof Values & string)[],
  reason: string,
): void {
  const given = names.find((name) => values[name] !== undefined);
  if (given !== undefined) throw usageError(`--${given} ${reason}`, `Leave out --${given}.`);
}

export async function printRange(
  context: Context,
  { tables, table }: OpenedTable,
  values: OptionValues<typeof rangeOptions> & {
    readonly key: string;
    readonly proof?: string | undefined;
  },
  show: ShowRow,
): Promise<void> {
  const { key: prefix, from, after, limit } = values;
  const { proof, ...range } = await tables.range(table, prefix, { from, after, limit });
  if (values.proof !== undefined) await saveProof(values.proof, proof, context.output);
  const rows: object[] = [];
  const lines: string[] = [];
  for (const row of range.rows) {
    const { shown, json } = await show(tables.address(table), row);
    rows.push({ ...row, ...json });
    lines.push(JSON.stringify({ ...row, value: shown, rejected: json.rejected }));
  }
  const rest = range.hasMore ? 'more follow; give the last key to --after' : 'no more follow';
  context.output.note(`rows of version ${range.version}: ${lines.length}, and ${rest}`);
  // An empty line would not be valid JSON Lines.
  if (lines.length === 0) context.output.result({ prefix, ...range }, new Uint8Array(0));
  else printResult(context, { prefix, ...range, rows }, lines);
}

export async function printOutcome(
  context: Context,
  { tables, table }: OpenedTable,
  { order, position, proof: file }: OptionValues<typeof outcomeOptions>,
): Promise<void> {
  if (position === undefined)
    throw usageError('--order shows one transaction', 'Add --position N.');
  if (file !== undefined) await checkTarget(file);
  const { proof, ...shown } = await tables.proveOutcome(table, await readProof(order!), {
    position,
  });
  if (file !== undefined) await saveProof(file, proof, context.output);
  printResult(context, shown, [
    `position ${position} in version ${shown.version}: ${JSON.stringify([shown.key, shown.message])}`,
    shown.cause === null
      ? `${requestText(shown.request) ?? 'applied'}, with the reply ${JSON.stringify(shown.reply)}`
      : `no effect (${shown.cause}): ${JSON.stringify(shown.refusal)}`,
  ]);
}
