/** Reads JSON Lines, or a single JSON array of any length, into one row per object. */

import { utf8 } from '../../../../protocol/bytes.ts';
import { parseJson } from '../../../../protocol/json.ts';
import { SqlError } from '../../../base/sql-error.ts';
import { jsonObjects } from '../../reader/json.ts';
import { numberCell, type RowSource, type SourceOptions, valueCell } from './source.ts';

export async function* jsonRows(
  texts: AsyncIterable<Uint8Array>,
  options: SourceOptions,
): RowSource {
  const rowOf = rowWriter(options);
  options.columns.mayGrow = true;
  const refuse = (line: number, what: string): never => {
    throw new SqlError('SQL_TABLE', `line ${line} of ${options.path} ${what}`);
  };
  for await (const some of jsonObjects(texts, refuse))
    yield utf8(some.map(([text, line]) => rowOf(text, line)).join(''));
}

/** Matches a number that would lose digits as a double, or a real that would turn into an integer. */
const needsSource = /\d{16}|\.0+[\s,}\]]/;

/** The closing quote is optional, so that a malformed string is scanned only once. */
const textOrNumber = /"(?:[^"\\]|\\.)*"?|-?\d[\d.eE+-]*/g;
/**
 * The prefix of a string that stands for a number. It is a lone surrogate, so no valid string has it.
 */
const mark = '\ud800';

/**
 * Parses an object with such numbers as marked strings, because not every host gives a reviver their
 * digits.
 */
function withDigits(text: string): Readonly<Record<string, unknown>> {
  const marked = (token: string): string =>
    token[0] !== '"' && needsSource.test(`${token} `) ? `"${mark}${token}"` : token;
  return parseJson(text.replace(textOrNumber, marked)) as Record<string, unknown>;
}

function rowWriter({ path, columns }: SourceOptions): (text: string, line: number) => string {
  let keys: readonly string[] = [];
  let places: readonly number[] = [];
  return (text, line) => {
    const place = (): string => `line ${line} of ${path}`;
    let object: Readonly<Record<string, unknown>>;
    try {
      object = parseJson(text) as typeof object;
      if (needsSource.test(text)) object = withDigits(text);
    } catch (cause) {
      throw new SqlError('SQL_TABLE', `the object in ${place()} is not JSON`, { cause });
    }
    const own = Object.keys(object);
    if (own.length !== keys.length || own.some((key, at) => key !== keys[at]))
      [keys, places] = [own, columns.placesOf(own)];
    const row: string[] = [];
    for (const [at, key] of own.entries()) {
      const value = object[key];
      const tally = columns.all[places[at]!]!;
      row[places[at]!] =
        typeof value === 'string' &&
        value[0] === mark &&
        /^.-?\d+(\.\d+)?([eE][+-]?\d+)?$/.test(value)
          ? numberCell(value.slice(1), tally, place)
          : valueCell(
              typeof value === 'object' && value !== null
                ? JSON.stringify(value).replace(/"\\ud800([\d.eE+-]+)"/g, '$1')
                : value,
              tally,
              place,
            );
    }
    return `${row.join('\t')}\n`;
  };
}
