/** The options with which a user settles what a file leaves open. */
import type { DecimalSign } from '../../../protocol/input/decimal.ts';

export const columnTypes = [
  'integer',
  'real',
  'text',
  'decimal',
  'boolean',
  'date',
  'time',
  'timestamp',
] as const;
export type ColumnType = (typeof columnTypes)[number];

export const dateOrders = ['dmy', 'mdy', 'ymd'] as const;
export type DateOrder = (typeof dateOrders)[number];

export type ReadOptions = {
  /** The types of columns, by name. Default: inferred from all cells. */
  readonly types?: Readonly<Record<string, ColumnType>> | undefined;
  /** The line of the header row; 0 for none. */
  readonly headerLine?: number | undefined;
  readonly decimal?: DecimalSign | undefined;
  readonly delimiter?: string | undefined;
  /** One ASCII character, or the empty string if cells are never quoted. */
  readonly quote?: string | undefined;
  /** The ASCII character before a quote inside a cell. */
  readonly escape?: string | undefined;
  /** The prefix of lines to skip, or the empty string if there are no comments. */
  readonly comment?: string | undefined;
  /** The cells that mean NULL. The empty string among them keeps rows whose cells are all empty. */
  readonly nulls?: readonly string[] | undefined;
  /** Such as `%d/%m/%Y`, `MM/DD/YYYY` or `dmy`: for all columns, or by column name. */
  readonly dateFormat?: string | Readonly<Record<string, string>> | undefined;
  /** The name of a sheet of an Excel workbook. */
  readonly sheet?: string | undefined;
};

/** The engine keeps one bit for each marker. */
const nullCountMax = 16;

/** The order of day, month and year in a date format; null if it has none that is supported. */
export function dateOrderOf(format: string): DateOrder | null {
  if (/%-?[^-aAbBdDefFHIMmpSTYyzZ]/.test(format)) return null;
  const fields = format.includes('%')
    ? format
        .replace('%F', '%Y%m%d')
        .replace('%D', '%m%d%y')
        .match(/(?<=%-?)[debBmYy]/g)
    : format.replace(/h.*/i, '').match(/d+|m+|y+/gi);
  const letters = (fields ?? []).map((field) => field[0]!.toLowerCase()).join('');
  return dateOrders.find((order) => order === letters.replace('e', 'd').replace('b', 'm')) ?? null;
}

type OptionRule = readonly [isValid: (value: unknown) => boolean, expected: string];

const matches =
  (pattern: RegExp) =>
  (value: unknown): boolean =>
    typeof value === 'string' &&
    value.isWellFormed() &&
    !value.includes('\0') &&
    pattern.test(value);
const isRecordOf = (value: unknown, isValid: OptionRule[0]): boolean =>
  typeof value === 'object' &&
  value !== null &&
  !Array.isArray(value) &&
  Object.values(value).every(isValid);
const isDateFormat = (value: unknown): boolean =>
  typeof value === 'string' && dateOrderOf(value) !== null;

const rules: Readonly<Record<keyof ReadOptions, OptionRule>> = {
  types: [
    (value) => isRecordOf(value, (type) => columnTypes.includes(type as ColumnType)),
    `one of ${columnTypes.join(', ')} for each column`,
  ],
  headerLine: [
    (value) => Number.isSafeInteger(value) && (value as number) >= 0,
    'a line number, or 0 for none',
  ],
  decimal: [matches(/^[.,]$/), "'.' or ','"],
  delimiter: [matches(/^[^\r\n]{1,8}$/), 'one to eight characters'],
  quote: [matches(/^[!-~]?$/), 'one ASCII character, or an empty string for none'],
  escape: [matches(/^[!-~]$/), 'one ASCII character'],
  comment: [matches(/^[^\r\n]{0,16}$/), 'at most 16 characters'],
  nulls: [
    (value) =>
      Array.isArray(value) && value.length <= nullCountMax && value.every(matches(/^.{0,64}$/)),
    `at most ${nullCountMax} markers of at most 64 characters`,
  ],
  dateFormat: [
    (value) => isDateFormat(value) || isRecordOf(value, isDateFormat),
    'a format with a day, a month and a year, such as %d/%m/%Y, MM/DD/YYYY or dmy',
  ],
  sheet: [matches(/^.{1,255}$/), 'the name of a sheet'],
};

export const readOptionNames = Object.keys(rules) as readonly (keyof ReadOptions)[];

/**
 * Picks the reader's options from an untrusted object, in a fixed order.
 * @param refuse - Is called for the first invalid option.
 */
export function pickReadOptions(
  given: Readonly<Partial<Record<keyof ReadOptions, unknown>>>,
  refuse: (name: keyof ReadOptions, expected: string) => never,
): ReadOptions {
  const names = readOptionNames.filter((name) => given[name] !== undefined);
  for (const name of names) {
    const [isValid, expected] = rules[name];
    if (!isValid(given[name])) refuse(name, expected);
  }
  const options: ReadOptions = Object.fromEntries(names.map((name) => [name, given[name]]));
  if ([options.quote ?? '"', options.escape].some((one) => one && options.delimiter?.includes(one)))
    refuse('delimiter', 'characters other than the quote and the escape');
  return options;
}
