/**
 * Reads the files of one table into the rows of `../table.ts`, and infers the types of its columns.
 *
 * The format is detected from the content. A gzip or zstd file is decompressed first, and is then read
 * as Parquet (`parquet.ts`), JSON (`json.ts`), or delimited text such as CSV (`delimited.ts`).
 * The rows of a new table are read with the same walk over delimited text (`record-walk.ts`).
 *
 * - Reading takes one pass. Rows do not depend on the types, which are known only at the end.
 * - Columns are matched by name across files (`columns.ts`). A column that a file lacks is NULL there.
 * - Rows are cut into *items* of about 1 MiB, separately for each file.
 *
 * The items that a file produces must never change, because verifiers compare a receipt with their own
 * copy of the file.
 */
import { joinBytes } from '../../../protocol/bytes.ts';
import { InputError } from '../../../protocol/input/error.ts';
import { itemBytesMax, itemBytesTarget } from '../../../protocol/params.ts';
import { peeked, unpacked } from '../../program/decompress.ts';
import { counted, fewNotes, type InputFile, type InputOf, naming } from '../../program/input.ts';
import { decoded } from '../../reader/decode.ts';
import type { SqlType } from '../table.ts';
import { Columns } from './columns.ts';
import { delimitedRows } from './delimited.ts';
import { jsonRows, jsonTestBytes, startsLikeJson } from './json.ts';
import type { RowSource, SourceOptions } from './source.ts';

/** Options with which a user resolves ambiguities in the files of a query. */
export type TableOptions = Pick<SourceOptions, 'headerLine' | 'decimal'> & {
  readonly types?: Readonly<Record<string, SqlType>> | undefined;
};

export type ReadTable = { readonly columns: Columns; readonly notes: readonly string[] };

/**
 * @param keep - Receives each item, and the columns so far.
 * @throws SqlError, InputError, ClientError INPUT_DAMAGED
 */
export async function readTable(
  files: readonly InputFile[],
  options: TableOptions,
  job: Pick<InputOf, 'signal' | 'onRead'>,
  keep: (item: Uint8Array, columns: Columns) => Promise<unknown>,
): Promise<ReadTable> {
  const columns = new Columns(options.types ?? {});
  const notes: string[] = [];
  for (const file of files) notes.push(...(await readTableFile(file, columns, options, job, keep)));
  return { columns, notes: fewNotes(notes) };
}

/** Reads the next file of a table. Returns its notes. */
export async function readTableFile(
  file: InputFile,
  columns: Columns,
  options: TableOptions,
  job: Pick<InputOf, 'signal' | 'onRead'>,
  keep: (item: Uint8Array, columns: Columns) => Promise<unknown>,
): Promise<readonly string[]> {
  const { path } = file;
  const notes: string[] = [];
  const note = (text: string): void => void notes.push(`${path}: ${text}`);
  const known = columns.all.length;
  await naming(path, async () => {
    for await (const item of items(rowsOf(file, { ...options, path, columns, note }, job))) {
      job.signal?.throwIfAborted();
      await keep(item, columns);
    }
  });
  if (known > 0 && columns.all.length > known)
    note(
      `the files before it have no column ${JSON.stringify(columns.all[known]!.name)}; it is NULL in their rows`,
    );
  return notes;
}

async function* rowsOf(
  file: InputFile,
  options: SourceOptions,
  { signal, onRead = () => {} }: Pick<InputOf, 'signal' | 'onRead'>,
): RowSource {
  const { bytes, slice } = file;
  const isParquet = (head: Uint8Array): boolean =>
    String.fromCharCode(...head.subarray(0, 5)) === 'PAR1\x15';
  const parquet = async () => (await import('./parquet.ts')).parquetRows;
  if (slice !== undefined && bytes !== null && isParquet(await slice(0, 5))) {
    const read = async (start: number, end: number) => {
      onRead(end - start);
      return slice(start, end);
    };
    return yield* (await parquet())(bytes, read, options);
  }
  const [head, pieces] = await peeked(unpacked(counted(file.open(signal), onRead), file), 5);
  if (isParquet(head)) {
    // Parquet's index is at the end of the file, so the whole stream has to be buffered.
    const all: Uint8Array[] = [];
    for await (const piece of pieces) all.push(piece);
    const whole = joinBytes(all);
    return yield* (await parquet())(
      whole.length,
      async (...range) => whole.subarray(...range),
      options,
    );
  }
  const [start, texts] = await peeked(decoded(pieces, options.note), jsonTestBytes);
  yield* (startsLikeJson(start) ? jsonRows : delimitedRows)(texts, options);
}

/**
 * Each item ends with the first row that reaches the target size, regardless of how the rows are
 * chunked.
 */
async function* items(rows: RowSource): RowSource {
  let held: Uint8Array[] = [];
  let heldBytes = 0;
  let offset = 0;
  for await (let piece of rows) {
    while (heldBytes + piece.length >= itemBytesTarget) {
      const end = piece.indexOf(0x0a, itemBytesTarget - heldBytes - 1) + 1;
      if (heldBytes + end > itemBytesMax)
        throw new InputError({ code: 'INPUT_UNSPLITTABLE', offset, itemBytesMax });
      yield joinBytes([...held, piece.subarray(0, end)]);
      offset += heldBytes + end;
      [held, heldBytes, piece] = [[], 0, piece.subarray(end)];
    }
    held.push(piece);
    heldBytes += piece.length;
  }
  if (heldBytes > 0) yield joinBytes(held);
}
