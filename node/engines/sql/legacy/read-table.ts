/**
 * Version 1 of the reader, kept for its receipts and for `--since` files that were begun with it.
 *
 * The format is detected from the content. A gzip or zstd file is decompressed first, and is then read
 * as Parquet (`parquet.ts`), JSON (`json.ts`), or delimited text such as CSV (`delimited.ts`).
 *
 * - Reading takes one pass. Rows do not depend on the types, which are known only at the end.
 * - Columns are matched by name across files (`columns.ts`). A column that a file lacks is NULL there.
 * - Rows are cut into *items* of about 1 MiB, separately for each file.
 *
 * The items that a file produces must never change, because verifiers compare a receipt with their own
 * copy of the file.
 */
import { joinBytes } from '../../../../protocol/bytes.ts';
import { peeked, unpacked } from '../../../program/decompress.ts';
import { counted, type InputFile, type InputOf, naming } from '../../../program/input.ts';
import { decoded } from '../../reader/decode.ts';
import { jsonTestBytes, startsLikeJson } from '../../reader/json.ts';
import { type LossOptions, lossCheck } from '../../reader/losses.ts';
import { cutItems } from '../../reader/rows.ts';
import { dataFiles } from '../match-files.ts';
import type { SqlType } from '../table.ts';
import type { QueryTableReader } from '../table-reader.ts';
import { Columns, checkColumn, type SavedColumns } from './columns.ts';
import { delimitedRows } from './delimited.ts';
import { jsonRows } from './json.ts';
import type { RowSource, SourceOptions } from './source.ts';

/** Options with which a user resolves ambiguities in the files of a query. */
export type TableOptions = Pick<SourceOptions, 'headerLine' | 'decimal'> & {
  readonly types?: Readonly<Record<string, SqlType>> | undefined;
};

export function firstReader(
  options: TableOptions,
  { accept }: LossOptions = {},
): QueryTableReader<SavedColumns> {
  const losses: string[] = [];
  const columns = new Columns(options.types ?? {});
  return {
    losses,
    form: ['sql', options, accept],
    context: () => JSON.stringify(columns.layout()),
    select: (found) => {
      const files = dataFiles(found);
      return { files: files.length > 0 ? files : found, notes: [] };
    },
    cut: async (file, job, keep) => {
      const own = new Columns(options.types ?? {});
      own.add(columns.layout());
      const { path } = file;
      const notes: string[] = [];
      const note = (text: string): void => void notes.push(`${path}: ${text}`);
      const lose = lossCheck(path, accept, note, (text) => losses.push(text));
      await readTableFile(file, { ...options, path, columns: own, note, lose }, job, (item) =>
        keep(
          item,
          own.all.map(({ name }) => name),
          own.mayGrow,
        ),
      );
      return { columns: own.saved(), notes };
    },
    add: (found) => columns.add(found),
    table: () => ({ columns: columns.typed() }),
    check: (uses) =>
      uses.flatMap(
        ({ column, use }) =>
          checkColumn(columns.all.find(({ name }) => name === column)!, use) ?? [],
      ),
  };
}

/** Reads the next file of a table. */
async function readTableFile(
  file: InputFile,
  options: SourceOptions,
  job: Pick<InputOf, 'signal' | 'onRead'>,
  keep: (item: Uint8Array) => Promise<unknown>,
): Promise<void> {
  const { path, columns, note } = options;
  const known = columns.all.length;
  await naming(path, async () => {
    for await (const item of cutItems(rowsOf(file, options, job))) {
      job.signal?.throwIfAborted();
      await keep(item);
    }
  });
  if (known > 0 && columns.all.length > known)
    note(
      `the files before it have no column ${JSON.stringify(columns.all[known]!.name)}; it is NULL in their rows`,
    );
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
