/** The files that `sql --out` can write for a result. A verifier writes them again to recognize them. */
import { utf8 } from '../../../protocol/bytes.ts';
import { hashedFile, type OutputCopy } from '../../engines/outputs/compare.ts';
import { digestOf } from '../../engines/outputs/files.ts';
import { formatResult, type ResultFormat } from '../../engines/sql/format.ts';
import type { SqlResult } from '../../engines/sql/result.ts';
import { unpacked } from '../../program/decompress.ts';
import { type InputFile, memoryFile } from '../../program/input.ts';
import type { SavedResult, VerifyHost } from '../request.ts';
import { isUnreadable } from './input.ts';

/**
 * The result in each format, most common first. Compressed files are not listed, because inputs are
 * decompressed before they are cut into items.
 * @param name - What the report calls the result.
 */
export function savedResults(
  name: string,
  result: Uint8Array,
  rows: SqlResult,
  { parquetOf }: VerifyHost,
): readonly SavedResult[] {
  const saved = (format: string, encode: SavedResult['bytes']): SavedResult => {
    let bytes: Promise<Uint8Array> | undefined;
    return { label: `${name} (${format})`, bytes: () => (bytes ??= encode()) };
  };
  const text =
    (format: ResultFormat, rawStrings = false, mark = '') =>
    async (): Promise<Uint8Array> =>
      utf8(mark + formatResult(rows, format, { rawStrings }));
  return [
    saved('CSV', text('csv')),
    ...(parquetOf === undefined ? [] : [saved('Parquet', () => parquetOf(rows))]),
    saved('JSON', text('json')),
    saved('JSON Lines', text('jsonl')),
    saved('TSV', text('tsv')),
    saved('CSV with --raw-strings', text('csv', true)),
    saved('TSV with --raw-strings', text('tsv', true)),
    // --bom writes the same bytes. Scripts can read this label, so it stays as it was released.
    saved('CSV from the audit page', text('csv', false, '\ufeff')),
    saved('TSV with --bom', text('tsv', false, '\ufeff')),
    saved('CSV with --raw-strings and --bom', text('csv', true, '\ufeff')),
    saved('TSV with --raw-strings and --bom', text('tsv', true, '\ufeff')),
    saved('aligned table', text('table')),
    saved('as in the receipt', async () => result),
  ];
}

export type SavedCopy = { readonly label: string; readonly files: readonly InputFile[] };

/** Finds the format in which a job read the result as the file `path`; null if there is none. */
export async function findSaved(
  saved: readonly SavedResult[],
  path: string,
  isSame: (copy: SavedCopy) => Promise<boolean>,
): Promise<SavedCopy | null> {
  for (const { label, bytes } of saved) {
    const file = { ...memoryFile(path, await bytes()), name: path.replace(/^.*[/\\]/s, '') };
    const copy = { label, files: [file] };
    if (await isSame(copy)) return copy;
  }
  return null;
}

/** Whether the reader's copy is a single file with the result, compressed or not. */
export async function isSavedResult(
  { isFolder, files }: OutputCopy,
  saved: readonly SavedResult[],
  signal: AbortSignal,
): Promise<boolean> {
  if (isFolder || files.length !== 1 || saved.length === 0) return false;
  const { file } = files[0]!;
  const content = { ...file, open: () => unpacked(file.open(signal), file) };
  try {
    // A stream has been read already.
    const { digest } = file.bytes === null ? files[0]! : await hashedFile(content, signal);
    for (const { bytes } of saved) if (digestOf(await bytes()) === digest) return true;
  } catch (error) {
    if (!isUnreadable(error)) throw error;
  }
  return false;
}
