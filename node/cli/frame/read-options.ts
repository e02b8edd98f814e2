/** The options of all commands that read tables from files. */
import { acceptedLosses, type LossKind, lossKinds } from '../../engines/reader/losses.ts';
import { pickReadOptions, type ReadOptions } from '../../engines/reader/options.ts';
import type { OptionValues } from './command.ts';
import { usageError } from './error.ts';

export const readOptions = {
  type: {
    kind: 'repeated',
    placeholder: 'COLUMN=TYPE',
    describe:
      'The type of a column: integer, decimal, real, text, boolean, date, time or timestamp. Default: inferred from all its cells.',
  },
  headerLine: {
    kind: 'integer',
    placeholder: 'N',
    describe: 'The line of the header row; 0 for none. Default: detected.',
    min: 0,
    max: 10_000,
  },
  decimal: {
    kind: 'text',
    placeholder: 'SIGN',
    describe: 'The decimal separator. Default: detected for each column.',
    choices: ['point', 'comma'],
  },
  dateFormat: {
    kind: 'repeated',
    placeholder: 'FORMAT',
    describe:
      'The order of dates, such as dmy, mdy or %d/%m/%Y; COLUMN=FORMAT for one column. Default: detected for each column.',
  },
  null: {
    kind: 'repeated',
    placeholder: 'CELL',
    describe: 'A cell that means NULL in every column. Default: NULL and \\N.',
  },
  delimiter: {
    kind: 'text',
    placeholder: 'TEXT',
    describe: 'The column separator, or `tab`. Default: detected.',
  },
  quote: {
    kind: 'text',
    placeholder: 'CHAR',
    describe: 'The quote character, or `none`. Default: a double quote.',
  },
  escape: {
    kind: 'text',
    placeholder: 'CHAR',
    describe: 'The character that escapes a quote inside a cell. Default: detected.',
  },
  comment: {
    kind: 'text',
    placeholder: 'PREFIX',
    describe:
      'The prefix of comment lines to skip, or `none`. Default: comments with # are detected.',
  },
  sheet: {
    kind: 'text',
    placeholder: 'NAME',
    describe: 'The sheet of an Excel workbook. Default: the first.',
  },
  accept: {
    kind: 'repeated',
    placeholder: 'LOSS',
    describe: `Continue despite this problem: ${lossKinds.join(', ')}.`,
  },
} as const;

export type ReadValues = OptionValues<typeof readOptions>;

const flags: Readonly<Record<string, string>> = {
  types: 'type',
  nulls: 'null',
  dateFormat: 'date-format',
};

/** Column names may contain `=`, so the last one separates a pair. */
function byColumn(option: string, pairs: readonly string[], what: string): [string, string][] {
  return pairs.map((text) => {
    const at = text.lastIndexOf('=');
    if (at > 0 && at < text.length - 1) return [text.slice(0, at), text.slice(at + 1)];
    throw usageError(
      `${option} ${text}: expected COLUMN=${what}`,
      'Repeat the option for each column.',
    );
  });
}

/** @throws CliError USAGE */
export function readOptionsOf(values: ReadValues): ReadOptions {
  const { type, decimal, delimiter, quote, comment, dateFormat: formats } = values;
  const types = byColumn('--type', type, 'TYPE').map(([column, name]) => [
    column,
    name.toLowerCase(),
  ]);
  const isByColumn = formats.length > 1 || formats[0]?.includes('=');
  const given = {
    ...values,
    types: types.length > 0 ? Object.fromEntries(types) : undefined,
    decimal: decimal && (decimal === 'point' ? '.' : ','),
    delimiter: delimiter === 'tab' || delimiter === '\\t' ? '\t' : delimiter,
    quote: quote === 'none' ? '' : quote,
    comment: comment === 'none' ? '' : comment,
    nulls: values.null.length > 0 ? values.null : undefined,
    dateFormat: isByColumn
      ? Object.fromEntries(byColumn('--date-format', formats, 'FORMAT'))
      : formats[0],
  };
  return pickReadOptions(given, refuseFlag);
}

/** @throws CliError USAGE */
export function acceptOf({ accept }: ReadValues): readonly LossKind[] {
  return acceptedLosses(accept, (name) => refuseFlag(name, `one of ${lossKinds.join(', ')}`));
}

function refuseFlag(name: string, expected: string): never {
  throw usageError(
    `--${flags[name] ?? name}: expected ${expected}`,
    'See docs/reference/input-formats.md.',
  );
}
