/** Detects the format of a file, and reads the messages of a batch or the rows of a new table from it. */

import { utf8 } from '../../../protocol/bytes.ts';
import { InputError } from '../../../protocol/input/error.ts';
import { lineCountMax } from '../../../protocol/table/row.ts';
import { nameKey } from '../../engines/reader/column-names.ts';
import { decoded } from '../../engines/reader/decode.ts';
import { jsonObjects, jsonTestBytes, startsLikeJson } from '../../engines/reader/json.ts';
import { decodeText } from '../../engines/reader/rows.ts';
import { peeked, unpacked } from '../../program/decompress.ts';
import { type InputFile, memoryFile } from '../../program/input.ts';
import { type TableMessage, type TableRow, tooManyMessages } from './batch.ts';
import { quoted } from './error.ts';
import { keyIn, messagesIn, objectsOf, refuse, textOf } from './json-file.ts';
import { joinedKey, keyNamesOf, type RowFileOptions, tabularRows } from './tabular-file.ts';

/** Enough for leading comments and the longest row. */
const commentTestBytes = 256 * 1024;

/**
 * A header row can begin with #, and a cell can hold JSON. But a row of delimited text also has a key,
 * which is outside that JSON and in the same line.
 */
async function isCommentedJson(lines: readonly string[]): Promise<boolean> {
  const data = lines.filter((line) => !/^($|#|\/[/*]|--|```)/.test(line));
  if (!startsLikeJson(utf8(data.join('\n')))) return false;
  const firstLine = memoryFile('', utf8(data[0]!));
  // Only the first step runs, because JSON may continue in the next line.
  return jsonObjects(firstLine.open(), (...why) => refuse(firstLine, ...why))
    .next()
    .then(
      () => true,
      () => false,
    );
}

/** What a file starts like. JSON bypasses the reader's rows, which would flatten its nested values. */
export async function startOf(
  file: InputFile,
  { signal, delimiter }: RowFileOptions,
): Promise<'json' | 'parquet' | 'blank' | 'other'> {
  const bytes = unpacked(file.open(signal), file);
  try {
    const [head, chunks] = await peeked(bytes, jsonTestBytes);
    if (decodeText(head.subarray(0, 4)) === 'PAR1') return 'parquet';
    const [start] = await peeked(
      decoded(chunks, () => {}),
      commentTestBytes,
    );
    const text = decodeText(start.subarray(0, commentTestBytes));
    if (startsLikeJson(utf8(text.trimStart()))) return 'json';
    const lines = text.split('\n').map((line) => line.trim());
    const first = lines.findIndex((line) => line !== '');
    if (delimiter === undefined && (await isCommentedJson(lines)))
      refuse(file, first + 1, 'is a comment, which JSON does not allow: remove it');
    return first >= 0 ? 'other' : 'blank';
  } catch (error) {
    if (error instanceof InputError && error.code === 'INPUT_NOT_TEXT') return 'other';
    throw error;
  } finally {
    await bytes.return();
  }
}

export function jsonEntries(
  file: InputFile,
  field: 'message' | 'value',
  options: RowFileOptions,
): AsyncIterable<TableMessage & TableRow> {
  const { key, types, dateFormat, decimal, nulls } = options;
  if (types ?? dateFormat ?? decimal ?? nulls)
    refuse(
      file,
      null,
      'is JSON, whose values are stored as they are: remove --type, --date-format, --decimal and --null, or convert the file to CSV',
    );
  if (key !== undefined) return keyedObjects(file, options);
  const advice = `; if all fields except the key form the ${field}, add --key with the key's field`;
  return messagesIn(file, field, options, advice);
}

/** The field with this name, in any case if none has it exactly. */
function fieldNamed(file: InputFile, object: object, name: string, line: number): string {
  if (Object.hasOwn(object, name)) return name;
  const [field = name, another] = Object.keys(object).filter(
    (one) => nameKey(one) === nameKey(name),
  );
  if (another === undefined) return field;
  return refuse(file, line, `has ${quoted(field)} and ${quoted(another)}: give --key one of them`);
}

async function* keyedObjects(
  file: InputFile,
  options: RowFileOptions,
): AsyncGenerator<TableMessage & TableRow> {
  const names = keyNamesOf(options);
  for await (const some of objectsOf(file, options))
    for (const [object, line] of some) {
      let value = object;
      const parts = names.map((name) => {
        const field = fieldNamed(file, object, name, line);
        const { [field]: _, ...rest } = value;
        value = rest;
        return keyIn(file, object, field, line, options.hasIdParts && names.length === 1);
      });
      yield { key: joinedKey(parts), message: value, value, line };
    }
}

/**
 * Returns the messages of a batch, or null if it has none. They are counted before any is converted, so
 * that a huge file is refused quickly.
 * @throws TableError TABLE_FILE, TABLE_TOO_LARGE
 */
export async function batchIn(
  file: InputFile,
  field: 'message' | 'value',
  options: RowFileOptions,
): Promise<AsyncIterable<TableMessage> | null> {
  let count = 0;
  const onRow = (line: number): void => {
    if (++count > lineCountMax) throw tooManyMessages(line);
  };
  const start = await startOf(file, options);
  if (start === 'json' || start === 'blank') {
    const texts = textOf(file, { ...options, note: () => {} });
    for await (const some of jsonObjects(texts, (...why) => refuse(file, ...why)))
      for (const [, line] of some) onRow(line);
    return count === 0 ? null : jsonEntries(file, field, options);
  }
  const rows = await tabularRows(file, options, start === 'parquet', onRow);
  async function* messages(): AsyncGenerator<TableMessage> {
    for await (const row of rows()) {
      const cell = row.value[field];
      if (options.key === undefined && typeof cell === 'string' && /^[[{]/.test(cell))
        refuse(
          file,
          row.line ?? null,
          `seems to have JSON in the column "${field}": give each field its own column, or use JSON Lines; to send it as a string field, add --key key`,
        );
      yield { ...row, message: row.value };
    }
  }
  return count === 0 ? null : messages();
}

export async function* jsonRowsIn(
  file: InputFile,
  options: RowFileOptions,
): AsyncGenerator<TableRow> {
  let isReported = false;
  for await (const row of jsonEntries(file, 'value', options)) {
    if (row.value === null && !isReported) {
      isReported = true;
      options.note(`line ${row.line} has the value null, so its key gets no row`);
    }
    yield row;
  }
}

/** Reads a table once to infer its column types, and returns a function that reads its rows. */
export async function rowsIn(
  file: InputFile,
  options: RowFileOptions,
): Promise<() => AsyncIterable<TableRow>> {
  const start = await startOf(file, options);
  if (start === 'json') return () => jsonRowsIn(file, options);
  return tabularRows(file, options, start === 'parquet');
}
