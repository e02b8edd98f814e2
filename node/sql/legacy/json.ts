/** Reads JSON Lines, or a single JSON array of any length, into one row per object. */

import { concatBytes, utf8 } from '../../../protocol/bytes.ts';
import { parseJson } from '../../../protocol/json.ts';
import { itemBytesMax } from '../../../protocol/params.ts';
import { SqlError } from '../../reader/error.ts';
import { numberCell, type RowSource, type SourceOptions, valueCell } from './source.ts';

const lineFeed = 0x0a;
const blank = 0x20;
const quote = 0x22;
const comma = 0x2c;
const backslash = 0x5c;
const openList = 0x5b;
const closeList = 0x5d;
const open = 0x7b;
const close = 0x7d;
const decoder = new TextDecoder();

/** The number of bytes at the start of a file that decide whether it is JSON. */
export const jsonTestBytes = 4_096;

/** Whether a file is JSON rather than delimited text, judging by its first bytes as UTF-8. */
export function startsLikeJson(start: Uint8Array): boolean {
  const text = decoder.decode(start.subarray(0, jsonTestBytes));
  return /^\s*(\[\s*(\{|\[|\]|$)|\{\s*["}])/.test(text);
}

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

/** Yields batches of the objects' source text, each with the line on which it starts. */
export async function* jsonObjects(
  texts: AsyncIterable<Uint8Array>,
  refuse: (line: number, what: string) => never,
): AsyncGenerator<readonly (readonly [text: string, line: number])[], void, undefined> {
  /** The start of an incomplete object. */
  let held: Uint8Array = new Uint8Array(0);
  let line = 1;
  let firstLine = 1;
  let depth = 0;
  let isInList = false;
  let isInText = false;
  let isEscaped = false;
  for await (const text of texts) {
    const objects: [string, number][] = [];
    let start = 0;
    for (let at = 0; at < text.length; at++) {
      const byte = text[at]!;
      if (byte === lineFeed) {
        if (isInText) refuse(line, 'is not JSON: it ends inside a string');
        line++;
      } else if (isInText) {
        isInText = isEscaped || byte !== quote;
        isEscaped = !isEscaped && byte === backslash;
      } else if (byte === open) {
        if (depth++ === 0) [start, firstLine] = [at, line];
      } else if (depth > 0) {
        isInText = byte === quote;
        if (byte !== close || --depth > 0) continue;
        const object = text.subarray(start, at + 1);
        const whole = held.length === 0 ? object : concatBytes(held, object);
        objects.push([decoder.decode(whole), firstLine]);
        held = held.subarray(0, 0);
      } else if (byte === (isInList ? closeList : openList)) isInList = !isInList;
      else if (byte > blank && byte !== comma)
        refuse(
          line,
          'has something other than an object: expected one for each row, in lines or in an array',
        );
    }
    if (depth > 0) held = concatBytes(held, text.subarray(start));
    if (held.length > itemBytesMax)
      refuse(
        firstLine,
        `begins an object of more than ${itemBytesMax} bytes: expected one for each row`,
      );
    yield objects;
  }
  if (depth > 0) refuse(firstLine, 'begins an object that never ends: the file is cut off');
  if (isInList) refuse(line, 'ends the file within its array: it is cut off');
}

/** Matches a number that would lose digits as a double, or a real that would turn into an integer. */
const needsSource = /\d{16}|\.0+[\s,}\]]/;

const textOrNumber = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g;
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
