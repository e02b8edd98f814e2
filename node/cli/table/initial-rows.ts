/** Reads the rows of a new table from a file in any table format. */
import type { InputFile } from '../../program/input.ts';
import type { TableRow } from '../../verifier/tables/batch.ts';
import { jsonEntries, startOf } from '../../verifier/tables/rows-file.ts';
import { type RowFileOptions, tabularRows } from '../../verifier/tables/tabular-file.ts';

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
