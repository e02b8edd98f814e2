/** Reads JSON Lines, or a single JSON array of any length, into one row per object. */
import { joinBytes, lineFeed, utf8 } from '../../../protocol/bytes.ts';
import { itemBytesMax } from '../../../protocol/params.ts';
import { SqlError } from '../../base/sql-error.ts';
import { JsonParser, jsonCell, jsonDepthMax, keysOf } from './json-parser.ts';
import type { CellWriter, FormatContext, RowChunks } from './source.ts';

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

/** @throws SqlError SQL_TABLE, INPUT_TOO_LARGE */
export async function* jsonRows(
  texts: AsyncIterable<Uint8Array>,
  source: FormatContext,
): RowChunks {
  const refusal =
    (code: string) =>
    (line: number, what: string): never => {
      throw new SqlError(code, `line ${line} of ${source.path} ${what}`);
    };
  const parser = new JsonParser();
  let shape: readonly string[] = [];
  let keys = keysOf(shape);
  let writers: readonly CellWriter[] = [];
  let rowCount = 0;
  let repetition: string | null = null;
  const rowOf = (text: string, line: number): string => {
    const members = membersOf(parser, text, line, source.path);
    source.startRow(line);
    if (!hasSameKeys(members, shape)) {
      shape = members;
      keys = keysOf(members);
      writers = source.writersOf(keys.names);
    }
    const repeated = keys.repeatedKey ?? parser.repeatedKey;
    if (repeated !== null)
      repetition ??= `an object in line ${line} repeats the key ${JSON.stringify(repeated.slice(0, 80))}, so one of its values is lost: rename or remove it`;
    const row: string[] = [];
    for (let at = 0; at < writers.length; at++)
      row[writers[at]!.index] = jsonCell(members[keys.offsets[at]! + 1]!, writers[at]!);
    return `${row.join('\t')}\n`;
  };
  for await (const some of jsonObjects(texts, refusal('SQL_TABLE'), refusal('INPUT_TOO_LARGE'))) {
    rowCount += some.length;
    yield utf8(some.map(([text, line]) => rowOf(text, line)).join(''));
  }
  if (repetition !== null) source.lose('repeated-keys', repetition);
  if (rowCount === 1 && holdsTable(shape))
    source.note(
      'the file is a single JSON object, and is read as one row; if the rows are inside it, save them as an array of objects or as JSON Lines (in pandas: orient="records"), or use json_each',
    );
}

function membersOf(
  parser: JsonParser,
  text: string,
  line: number,
  path: string,
): readonly string[] {
  try {
    return parser.members(text);
  } catch (cause) {
    const place = `the object in line ${line} of ${path}`;
    if (cause instanceof SyntaxError)
      throw new SqlError('SQL_TABLE', `${place} is not JSON`, { cause });
    const reason = `${place} exceeds the limit of ${jsonDepthMax} levels of nesting: flatten the value, or store it as a string`;
    throw new SqlError('INPUT_TOO_LARGE', reason, { cause });
  }
}

function hasSameKeys(members: readonly string[], others: readonly string[]): boolean {
  if (members.length !== others.length) return false;
  for (let at = 0; at < members.length; at += 2) if (members[at] !== others[at]) return false;
  return true;
}

/** Whether an object contains a list of rows, or consists of columns or of rows by their index. */
function holdsTable(members: readonly string[]): boolean {
  const values = members.filter((_, at) => at % 2 === 1);
  const nested = values.filter((value) => /^[[{]/.test(value));
  return nested.some((value) => nested.length === values.length || /\[[[\]{]/.test(value));
}

const tooLarge = `begins an object of more than ${itemBytesMax} bytes: expected one for each row`;

/** Yields batches of the objects' source text, each with the line on which it starts. */
export async function* jsonObjects(
  texts: AsyncIterable<Uint8Array>,
  refuse: (line: number, what: string) => never,
  refuseSize: (line: number, what: string) => never = refuse,
): AsyncGenerator<readonly (readonly [text: string, line: number])[], void, undefined> {
  /** The start of an incomplete object. */
  let held: Uint8Array[] = [];
  let heldBytes = 0;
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
        if (heldBytes + object.length > itemBytesMax) refuseSize(firstLine, tooLarge);
        const whole = heldBytes === 0 ? object : joinBytes([...held, object]);
        objects.push([decoder.decode(whole), firstLine]);
        if (heldBytes > 0) [held, heldBytes] = [[], 0];
      } else if (byte === (isInList ? closeList : openList)) isInList = !isInList;
      else if (byte > blank && byte !== comma)
        refuse(
          line,
          'has something other than an object: expected one for each row, in lines or in an array',
        );
    }
    if (depth > 0) {
      held.push(text.slice(start));
      heldBytes += text.length - start;
    }
    if (heldBytes > itemBytesMax) refuseSize(firstLine, tooLarge);
    yield objects;
  }
  if (depth > 0) refuse(firstLine, 'begins an object that never ends: the file is cut off');
  if (isInList) refuse(line, 'ends the file inside an array: the file is cut off');
}
