/** The input file of `table create` and `table apply`, and the options for reading it. */

import { findFiles } from '../../program/find-files.ts';
import type { InputFile } from '../../program/input.ts';
import type { RowFileOptions } from '../../verifier/tables/tabular-file.ts';
import type { Context, OptionValues } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { readOptions, readOptionsOf } from '../frame/read-options.ts';
import { countOption, textOption } from './open.ts';

/** Enough for a few warnings about each column of a wide table. */
const warningCountMax = 1_000;

export const inputFileOptions = {
  key: textOption('COLUMN', 'Column or field to use as the key. The others form the row’s value.'),
  text: { kind: 'repeated', placeholder: 'COLUMN', describe: 'Read this column as strings.' },
  ...readOptions,
  headerLine: countOption('N', readOptions.headerLine.describe),
} as const;

/**
 * Finds the file, if one is given. Each distinct warning about it is printed once.
 * @param hint - What to do if there are options but no file.
 */
export async function openInputFile(
  path: string | undefined,
  values: OptionValues<typeof inputFileOptions>,
  { output, signal }: Context,
  hint: string,
): Promise<{ readonly file: InputFile; readonly options: RowFileOptions } | undefined> {
  const { key, text } = values;
  const reading = readOptionsOf(values);
  if (path === undefined) {
    if ((key ?? text[0] ?? Object.keys(reading)[0]) === undefined) return undefined;
    throw usageError('--key, --text and the other reading options are for a file', hint);
  }
  const [file, another] = await findFiles([path], { mayBeEmpty: true });
  if (another !== undefined) throw usageError(`${path} is several files`, 'Give one file.');
  const warned = new Set<string>();
  const note = (warning: string): void => {
    if (warned.size === warningCountMax || warned.has(warning)) return;
    warned.add(warning);
    output.warn(`${path}: ${warning}`);
  };
  return { file: file!, options: { ...reading, key, text, note, signal } };
}
