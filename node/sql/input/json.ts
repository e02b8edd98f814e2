/** Reads JSON Lines, or one JSON array of any length, into rows: one for each object. */
import { concatBytes, utf8 } from '../../../protocol/brand.ts';
import { itemBytesMax } from '../../../protocol/params.ts';
import { SqlError } from '../error.ts';
import { numberCell, type RowSource, type SourceOptions, valueCell } from './source.ts';

const [lineFeed, blank, quote, comma, backslash] = [0x0a, 0x20, 0x22, 0x2c, 0x5c];
const [openList, closeList, open, close] = [0x5b, 0x5d, 0x7b, 0x7d];
const decoder = new TextDecoder();

export async function* jsonRows(
  texts: AsyncIterable<Uint8Array>,
  options: SourceOptions,
): RowSource {
  const rowOf = rowWriter(options);
  options.columns.mayGrow = true;
  const refuse = (line: number, what: string): never => {
    throw new SqlError('SQL_TABLE', `line ${line} of ${options.path} ${what}`);
  };
  /** The beginning of an object whose end has not come yet. */
  let held: Uint8Array = new Uint8Array(0);
  let [line, firstLine, depth] = [1, 1, 0];
  let [isInList, isInText, isEscaped] = [false, false, false];
  for await (const text of texts) {
    let rows = '';
    let start = 0;
    for (let at = 0; at < text.length; at++) {
      const byte = text[at]!;
      if (byte === lineFeed) {
        if (isInText) refuse(line, 'is not JSON: it ends within a text');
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
        rows += rowOf(
          decoder.decode(held.length === 0 ? object : concatBytes(held, object)),
          firstLine,
        );
        held = held.subarray(0, 0);
      } else if (byte === (isInList ? closeList : openList)) isInList = !isInList;
      else if (byte > blank && byte !== comma)
        refuse(
          line,
          'has something else than an object: expected one for each row, in lines or in an array',
        );
    }
    if (depth > 0) held = concatBytes(held, text.subarray(start));
    if (held.length > itemBytesMax)
      refuse(
        firstLine,
        `begins an object of more than ${itemBytesMax} bytes: expected one for each row`,
      );
    yield utf8(rows);
  }
  if (depth > 0) refuse(firstLine, 'begins an object that never ends: the file is cut off');
  if (isInList) refuse(line, 'ends the file within its array: it is cut off');
}

/** A number whose digits a double would lose, or that it would make an integer. */
const needsSource = /\d{16}|\.0+[\s,}]/;

class Digits {
  readonly source: string;
  constructor(source: string) {
    this.source = source;
  }
  toJSON(): number {
    return Number(this.source);
  }
}

function withDigits(_: string, value: unknown, context?: { readonly source?: string }): unknown {
  if (typeof value !== 'number') return value;
  if (context?.source !== undefined) return new Digits(context.source);
  if (Number.isSafeInteger(Math.trunc(value))) return value;
  throw new SqlError(
    'SQL_TABLE',
    `${value} can be read exactly only by Node 22 or a newer browser`,
  );
}

function rowWriter({ path, columns }: SourceOptions): (text: string, line: number) => string {
  let [keys, places]: [readonly string[], readonly number[]] = [[], []];
  return (text, line) => {
    const place = (): string => `line ${line} of ${path}`;
    let object: Readonly<Record<string, unknown>>;
    try {
      object = needsSource.test(text) ? JSON.parse(text, withDigits) : JSON.parse(text);
    } catch (cause) {
      if (cause instanceof SqlError) throw cause;
      throw new SqlError('SQL_TABLE', `the object in ${place()} is not JSON`, { cause });
    }
    const own = Object.keys(object);
    if (own.length !== keys.length || own.some((key, at) => key !== keys[at]))
      [keys, places] = [own, columns.placesOf(own)];
    const row: string[] = [];
    for (const [at, key] of own.entries()) {
      const [value, tally] = [object[key], columns.all[places[at]!]!];
      row[places[at]!] =
        value instanceof Digits
          ? numberCell(value.source, tally, place)
          : valueCell(value, tally, place);
    }
    return `${row.join('\t')}\n`;
  };
}
