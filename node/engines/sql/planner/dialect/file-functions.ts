/** Translates `read_csv`, `read_parquet` and `read_json` to the name of a file and options of the reader. */
import { pickReadOptions, type ReadOptions } from '../../../reader/options.ts';
import { sheetTable } from '../../table.ts';
import { quoted } from '../syntax.ts';
import type { DialectScope } from './scope.ts';
import { type QueryToken, unquoted } from './tokens.ts';

export function isFileFunction(name: string): boolean {
  return /^(read_(csv|(nd)?json)(_auto)?|read_(parquet|xlsx)|parquet_scan)$/.test(name);
}

const stringOptions: ReadonlyMap<string, keyof ReadOptions> = new Map([
  ['delim', 'delimiter'],
  ['delimiter', 'delimiter'],
  ['sep', 'delimiter'],
  ['quote', 'quote'],
  ['escape', 'escape'],
  ['comment', 'comment'],
  ['decimal_separator', 'decimal'],
  ['dateformat', 'dateFormat'],
  ['timestampformat', 'dateFormat'],
  ['sheet', 'sheet'],
]);

/** Settings that ask for what the reader does anyway. */
const implied =
  /^((auto_detect|union_by_name|hive_partitioning|strict_mode|records)=(true|1)|(all_varchar|ignore_errors|filename|normalize_names|null_padding)=(false|0)|encoding=utf-?8|(sample_size|compression|parallel|format|new_line|max_line_size|maximum_object_size)=.*)$/i;

const alternatives: readonly (readonly [options: RegExp, advice: string])[] = [
  [/^header$/, 'add --header-line 0, and name the columns as in AS t(a, b)'],
  [/^nullstr$/, 'add --null MARKER'],
  [/types$|^columns$/, 'add --type COLUMN=TYPE for each column'],
  [/^all_varchar$/, 'add --type COLUMN=text for each column'],
  [/names$/, 'name the columns as in AS t(a, b)'],
  [
    /^ignore_errors$/,
    'rows are never skipped; add --null MARKER or --type COLUMN=text for irregular cells',
  ],
  [/^encoding$/, 'leave it out, because the encoding is detected'],
];

/** Reads the parentheses after the function's name, and returns the name of the table. */
export function readFileFunction(
  name: string,
  { cursor, readings, sheets }: DialectScope,
): QueryToken {
  cursor.expect('(');
  const path = cursor.next();
  if (!/^['"]/.test(path.text) || !cursor.sees(',|)'))
    cursor.refuse(
      `${name}() takes one path in quotes; for several files, write a pattern such as 'data/*.csv', or UNION ALL`,
      path,
    );
  const given: Partial<Record<keyof ReadOptions, unknown>> = {};
  while (cursor.take(',')) {
    const option = cursor.name();
    const hasValue = cursor.take('=|:=|=>');
    if (option.key === 'sample_size') cursor.take('-');
    const token = hasValue && cursor.next();
    const value = token ? unquoted(token) : 'true';
    const own = stringOptions.get(option.key);
    if (own !== undefined && token?.kind === 'string' && given[own] === undefined)
      given[own] = value.replace('\\t', '\t');
    else if (option.key === 'skip') given.headerLine = Number(value) + 1;
    else if (option.key === 'header' && /^(true|1)$/i.test(value)) given.headerLine ??= 1;
    else if (!implied.test(`${option.key}=${value}`)) {
      const advice =
        alternatives.find(([pattern]) => pattern.test(option.key))?.[1] ??
        'leave it out, or see the options in docs/reference/input-formats.md';
      cursor.refuse(`${name}() does not take this value of ${option.key}; ${advice}`, option);
    }
  }
  cursor.expect(')');
  const all = pickReadOptions(given, (option, expected) =>
    cursor.refuse(`${name}() expects ${expected} as its ${option}`, path),
  );
  const { sheet, ...others } = all;
  const options = sheets === null ? others : all;
  if (name === 'read_xlsx') sheets?.push(sheet);
  if (name.includes('csv') || Object.keys(options).length > 0)
    readings.push({ options, offset: path.offset });
  if (sheets !== null || sheet === undefined) return path;
  return { ...path, kind: 'name', text: quoted(sheetTable(unquoted(path), sheet)) };
}

/** The reader has one set of options for all files of a query. */
export function commonReading({ cursor, readings }: DialectScope): ReadOptions {
  const [first] = readings;
  const other = readings.find(
    ({ options }) => JSON.stringify(options) !== JSON.stringify(first!.options),
  );
  if (other !== undefined)
    cursor.refuse(
      'the files of a query share their options: give each read_csv() the same ones, or none, so that the delimiter and header of each file are detected',
      other,
    );
  return first?.options ?? {};
}
