/** The input file of `table create`, `apply` and `restore`, and the options for reading it. */

import { withoutRepeats } from '../../base/text.ts';
import type { InputFile } from '../../program/input.ts';
import { keyTwice, type Streamed, type TableMessage } from '../../verifier/tables/batch.ts';
import type { RowFileOptions } from '../../verifier/tables/tabular-file.ts';
import type { Context, OptionValues } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { acceptOf, readOptions, readOptionsOf } from '../frame/read-options.ts';
import { countOption } from './open.ts';

/** Enough for a few warnings about each column of a wide table. */
const warningCountMax = 1_000;

export const inputFileOptions = {
  key: {
    kind: 'repeated',
    placeholder: 'COLUMN',
    describe:
      'Column or field to use as the key. The others form the row’s value. For an id with parts, name several, as in order,line.',
  },
  text: { kind: 'repeated', placeholder: 'COLUMN', describe: 'Read this column as strings.' },
  ...readOptions,
  headerLine: countOption('N', readOptions.headerLine.describe),
} as const;

type OpenedRowsFile = { readonly file: InputFile; readonly options: RowFileOptions };

/**
 * Finds the file, if one is given.
 * @param hint - What to do if there are options but no file.
 */
export async function openInputFile(
  path: string | undefined,
  values: OptionValues<typeof inputFileOptions>,
  context: Context,
  hint: string,
): Promise<OpenedRowsFile | undefined> {
  const { text } = values;
  const key = values.key.length === 0 ? undefined : values.key.join();
  const reading = readOptionsOf(values);
  if (path === undefined) {
    if ((key ?? text[0] ?? values.accept[0] ?? Object.keys(reading)[0]) === undefined)
      return undefined;
    throw usageError('--key, --text and the other reading options are for a file', hint);
  }
  const { file, options } = await openRowsFile(path, context);
  return { file, options: { ...reading, key, text, accept: acceptOf(values), ...options } };
}

/** Each distinct warning about the file is printed once. */
export async function openRowsFile(
  path: string,
  { output, signal }: Context,
): Promise<OpenedRowsFile> {
  const { findFiles } = await import('../../program/find-files.ts');
  const [file, another] = await findFiles([path], { mayBeEmpty: true });
  if (another !== undefined) throw usageError(`${path} is several files`, 'Give one file.');
  const note = withoutRepeats((warning) => output.warn(`${path}: ${warning}`), warningCountMax);
  return { file: file!, options: { note, signal } };
}

/** Passes on the rows of an edit, which would keep only the last row of a key. @throws TableError TABLE_KEY_TWICE */
export async function* refusingRepeats(rows: Streamed<TableMessage>): AsyncGenerator<TableMessage> {
  const lines = new Map<string, number>();
  for await (const row of rows) {
    if (lines.has(row.key)) throw keyTwice(row.key, lines.get(row.key)!, row.line!);
    lines.set(row.key, row.line!);
    yield row;
  }
}
