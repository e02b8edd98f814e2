/** Validates messages and rows as the seats will, and encodes them as batches. */
import { joinBytes } from '../../../protocol/bytes.ts';
import { unlessThrown } from '../../../protocol/errors.ts';
import { nonJsonType, parseJson } from '../../../protocol/json.ts';
import { roundBytesMax } from '../../../protocol/table/encoding/rounds.ts';
import {
  bytesOfLines,
  InvalidRow,
  keyText,
  lineCountMax,
  rowDepthMax,
  rowValueBytesMax,
  valueText,
} from '../../../protocol/table/row.ts';
import { quoted, TableError } from './error.ts';

/**
 * A message for one row of a table.
 * Errors and refusals refer to `line`, which defaults to the message's 1-based position.
 */
export type TableMessage = {
  readonly key: string;
  readonly message: unknown;
  readonly line?: number;
};
/** The key and value of a table row. */
export type TableRow<Value = unknown> = {
  readonly key: string;
  readonly value: Value;
  readonly line?: number;
};
export type Streamed<T> = Iterable<T> | AsyncIterable<T>;

/** Lines are encoded in chunks of about this many UTF-16 code units. */
const chunkLength = 64 * 1024;

function invalid(error: unknown, what: string, key: string | null, line: number | null): never {
  if (!(error instanceof InvalidRow)) throw error;
  const place = [line === null ? [] : `line ${line}`, key === null ? [] : `key ${quoted(key)}`];
  throw new TableError('TABLE_BATCH', `${place.flat().join(', ') || what}: ${error.message}`, {
    key,
    line,
  });
}

/** Validates a key and returns it as JSON. @throws TableError TABLE_BATCH */
export function checkedKey(key: string, line: number | null): string {
  try {
    if (key === '') throw new InvalidRow('the key is empty');
    return keyText(key);
  } catch (error) {
    return invalid(error, 'the key', null, line);
  }
}

/** Validates a value and returns it as canonical JSON. @throws TableError TABLE_BATCH */
export function checkedValue(value: unknown, key: string | null, line: number | null): string {
  try {
    return valueText(
      hasUndefinedField(value, 0, { count: 0 }) ? parseJson(JSON.stringify(value)) : value,
    );
  } catch (error) {
    return invalid(error, 'the message for each row', key, line);
  }
}

/** Validates a row or a message, and returns it as `[key,value]`. @throws TableError TABLE_BATCH */
export function checkedLine(key: string, value: unknown, line: number | null): string {
  return `[${checkedKey(key, line)},${checkedValue(value, key, line)}]`;
}

/** The key and value in a stored line. */
export function parseRow<Value = unknown>(line: string): TableRow<Value> {
  const [key, value] = parseJson(line) as [string, Value];
  return { key, value };
}

/** Null if `read` meets an invalid row. */
export function unlessInvalid<T>(read: () => T): T | null {
  return unlessThrown(InvalidRow, read);
}

/**
 * Rejects all other values that JSON lacks. `JSON.stringify` would silently turn them into null, which
 * deletes a row.
 */
function hasUndefinedField(value: unknown, depth: number, seen: { count: number }): boolean {
  // A value that contains one object many times can be far larger as JSON than in memory.
  if (++seen.count > rowValueBytesMax)
    throw new InvalidRow(`a value has at most ${rowValueBytesMax} bytes`);
  const type = nonJsonType(value);
  if (type !== null) throw new InvalidRow(`a value must be JSON, but found ${type}`);
  if (typeof value !== 'object' || value === null) return false;
  if (depth >= rowDepthMax) throw new InvalidRow(`a value is at most ${rowDepthMax} deep`);
  const isList = Array.isArray(value);
  let isFound = false;
  for (const one of isList ? value : Object.values(value))
    if ((one === undefined && !isList) || hasUndefinedField(one, depth + 1, seen)) isFound = true;
  return isFound;
}

/** Lines of `[key, message]`. */
export type TableBatch = {
  readonly bytes: Uint8Array;
  readonly count: number;
  /** Maps a line of the batch to the line number that the caller gave for that message. */
  readonly lineOf: (line: number) => number;
};

/** Splits the entries into batches. A batch ends once it has reached `bytesTarget`. */
export async function* batchesOf(
  entries: Streamed<TableMessage | TableRow>,
  bytesTarget: number,
): AsyncGenerator<TableBatch> {
  let chunks: Uint8Array[] = [];
  let lines: string[] = [];
  let lineNumbers: number[] = [];
  let bytes = 0;
  let length = 0;
  let count = 0;
  const encode = (): void => {
    chunks.push(bytesOfLines(lines));
    [bytes, lines, length] = [bytes + chunks.at(-1)!.length, [], 0];
  };
  const batch = (): TableBatch => {
    const all = joinBytes(chunks);
    const given = lineNumbers;
    [chunks, lineNumbers, bytes] = [[], [], 0];
    return { bytes: all, count: given.length, lineOf: (line) => given[line - 1] ?? line };
  };
  for await (const entry of entries) {
    count++;
    const { key, line = count } = entry;
    const value = 'message' in entry ? entry.message : entry.value;
    lines.push(checkedLine(key, value, line));
    lineNumbers.push(line);
    length += lines.at(-1)!.length + 1;
    if (length >= Math.min(chunkLength, bytesTarget - bytes)) encode();
    if (bytes >= bytesTarget) yield batch();
  }
  encode();
  if (bytes > 0) yield batch();
}

export function keyTwice(key: string, first: number, line: number): TableError {
  const message = `lines ${first} and ${line} have the same key ${quoted(key)}`;
  return new TableError('TABLE_KEY_TWICE', message, { key, line });
}

export function tooManyMessages(line: number): TableError {
  return new TableError(
    'TABLE_TOO_LARGE',
    `a batch can have at most ${lineCountMax} messages, and line ${line} exceeds that limit`,
    { line },
  );
}

/** Null if there is no message. @throws TableError TABLE_BATCH, TABLE_TOO_LARGE */
export async function oneBatch(entries: Streamed<TableMessage | TableRow>) {
  for await (const batch of batchesOf(entries, roundBytesMax + 1)) {
    if (batch.count > lineCountMax) throw tooManyMessages(batch.lineOf(lineCountMax + 1));
    if (batch.bytes.length <= roundBytesMax) return batch;
    const fitting = batch.bytes.subarray(0, roundBytesMax);
    const line = batch.lineOf(fitting.reduce((sum, byte) => sum + Number(byte === 0x0a), 1));
    throw new TableError(
      'TABLE_TOO_LARGE',
      `a batch can have at most ${roundBytesMax} bytes, and line ${line} exceeds that limit`,
      { line },
    );
  }
  return null;
}
