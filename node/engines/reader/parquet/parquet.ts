/**
 * Reads a Parquet file into rows.
 *
 * A file consists of *row groups*. A column has one *leaf*, or several if it is a struct or a map, and
 * each leaf has a chunk of *pages* in each row group. An *entry* of a page is a value or a NULL, with
 * two *levels* that give its place in a nested value.
 *
 * - `footer.ts` reads the schema, and finds the columns that cannot be read.
 * - `pages.ts` fetches, checks and decompresses the pages of the columns that the query needs.
 * - `leaf.ts` decodes them with hyparquet. Each leaf has one open page, so memory does not grow with
 *   the size of a row group. `limits.ts` bounds what a file can still ask for.
 * - `values.ts` converts values without rounding. Nested values become JSON text.
 */

import type { RowGroup } from 'hyparquet';
import { assembleColumn } from 'hyparquet/src/assemble.js';
import { utf8 } from '../../../../protocol/bytes.ts';
import { itemBytesMax } from '../../../../protocol/params.ts';
import type { ColumnType } from '../options.ts';
import type { CellWriter, FormatContext, RowChunks, SeekableFile } from '../source.ts';
import { type Field, readFooter } from './footer.ts';
import { type Entries, LeafReader } from './leaf.ts';
import { damaged, decoding, mebibytes, rowBytesMax, rowTooLarge, tooLarge } from './limits.ts';
import { Pages } from './pages.ts';
import { cellOf, parsers, typeOf } from './values.ts';

type NeededField = Field & { readonly index: number; readonly cell: (value: never) => string };

/** The cells that are decoded at a time. */
const batchCells = 8_192;
/** A chunk of rows ends when it has this many characters. */
const chunkLength = 64 * 1_024;
/** Shared by all leaves. Reading ahead saves requests to an object store. */
const readAheadBytes = 32 * 2 ** 20;

const exportedTypes = new Map<string, ColumnType>([
  ['UTF8', 'text'],
  ['STRING', 'text'],
  ['INT64', 'integer'],
  ['DOUBLE', 'real'],
  ['DECIMAL', 'decimal'],
  ['BOOLEAN', 'boolean'],
  ['DATE', 'date'],
  ['TIME', 'time'],
  ['TIMESTAMP', 'timestamp'],
]);

/** @throws SqlError SQL_TABLE, INPUT_TOO_LARGE; ClientError INPUT_DAMAGED */
export async function* parquetRows(file: SeekableFile, source: FormatContext): RowChunks {
  const { path } = source;
  const { fields, groups, isExport } = await readFooter(file, path);
  const columns: NeededField[] = [];
  for (const [at, writer] of source.writersOf(fields.map(({ name }) => name)).entries()) {
    const field = fields[at]!;
    const type = isExport && exportedTypes.get(typeOf(field.node.element));
    if (type && source.isNeeded(writer.index)) writer.exported(type);
    if (source.isNeeded(writer.index)) noteStoredTypes(field, writer);
    if (field.problem !== null) writer.unreadable(field.problem);
    else if (source.isNeeded(writer.index))
      columns.push({ ...field, index: writer.index, cell: cellOf(field.node.element, writer) });
  }
  columns.sort((one, other) => one.index - other.index);
  const bytesMax = rowBytesMax(file.bytes);
  const checkSize = (bytes: number): void => {
    if (bytes <= bytesMax) return;
    const limit = `${mebibytes(bytesMax)} of decoded rows for a Parquet file of its size`;
    throw tooLarge(path, limit, 'select fewer columns, or split the file');
  };
  checkSize(groups.reduce((sum, group) => sum + Number(group.num_rows), 0));
  const chunksOf = rowWriter(columns, source);
  let bytes = 0;
  for (const group of groups)
    for await (const batch of batchesOf(group, columns, file, path))
      for (const chunk of chunksOf(batch)) {
        bytes += chunk.length;
        checkSize(bytes);
        yield chunk;
      }
}

function noteStoredTypes({ node, leaves }: Field, writer: CellWriter): void {
  for (const leaf of leaves) {
    const { element } = leaf.node;
    const { logical_type: logical } = element;
    const type = typeOf(element);
    if (node.children.length > 0 || leaf.repetitionMax > 0) {
      if (/^(DECIMAL|FLOAT|DATE|TIME|INT96)/.test(type)) writer.stored('storedInJson', type);
    } else if (type.startsWith('FLOAT')) writer.stored('storedFloat', type);
    else if (/^(STRING|UTF8|ENUM)$/.test(type)) writer.stored('storedString', type);
    else if (logical && 'isAdjustedToUTC' in logical && logical.isAdjustedToUTC)
      writer.stored('storedInstant', `${type} WITH TIME ZONE`);
  }
}

/** The values of consecutive rows, by column. */
type Batch = { readonly rows: number; readonly values: readonly (readonly unknown[])[] };

function rowWriter(
  columns: readonly NeededField[],
  source: FormatContext,
): (batch: Batch) => Generator<Uint8Array> {
  const tabs = columns.map(({ index }, at) => '\t'.repeat(index - (columns[at - 1]?.index ?? 0)));
  const cells = columns.map(({ cell }) => cell);
  let position = 0;
  const rowOf = ({ values }: Batch, row: number): string => {
    source.startRow(++position);
    let text = '';
    for (let at = 0; at < cells.length; at++) {
      const value = values[at]![row];
      text += value === null ? tabs[at] : tabs[at] + cells[at]!(value as never);
      if (text.length >= itemBytesMax) throw rowTooLarge(source.path, position);
    }
    return `${text}\n`;
  };
  return function* (batch) {
    let row = 0;
    while (row < batch.rows)
      yield decoding(source.path, () => {
        let text = '';
        while (row < batch.rows && text.length < chunkLength) text += rowOf(batch, row++);
        return utf8(text);
      });
  };
}

async function* batchesOf(
  group: RowGroup,
  columns: readonly NeededField[],
  file: SeekableFile,
  path: string,
): AsyncGenerator<Batch> {
  const leaves = columns.flatMap((column) => column.leaves);
  const chunks = leaves.map(({ index }) => group.columns[index]!.meta_data!);
  const pages = chunks.map(
    (chunk) => new Pages(file, path, chunk, Math.ceil(readAheadBytes / leaves.length)),
  );
  await Promise.all(pages.map((one) => one.fill(1)));
  const memory = { bytes: 0 };
  const readers = new Map(
    leaves.map((leaf, at) => {
      const entries = Number(leaf.repetitionMax === 0 ? group.num_rows : chunks[at]!.num_values);
      return [leaf, new LeafReader(leaf, pages[at]!, entries, path, memory)];
    }),
  );
  const batchRows = Math.max(Math.ceil(batchCells / (leaves.length + 1)), 128);
  for (let left = Number(group.num_rows); left > 0; ) {
    let rows = Math.min(left, batchRows);
    for (const reader of readers.values()) rows = await reader.prepare(rows);
    const valuesOf = (column: NeededField): readonly unknown[] =>
      assembled(
        column,
        column.leaves.map((leaf) => readers.get(leaf)!.take(rows)),
        rows,
      );
    yield { rows, values: decoding(path, () => columns.map(valuesOf)) };
    left -= rows;
  }
  for (const reader of readers.values())
    if (!reader.isFinished) throw damaged(path, 'a column is longer than its row group');
}

function assembled(
  { node, leaves }: NeededField,
  entries: readonly Entries[],
  rows: number,
): readonly unknown[] {
  const isFlat = node.children.length === 0 && leaves[0]!.repetitionMax === 0;
  if (isFlat && entries[0]!.values.length === rows) return entries[0]!.values;
  const parts = entries.map(
    ({ values, ...levels }, at) =>
      [`${leaves[at]!.index}`, { ...levels, data: [values] as unknown[][], skipped: 0 }] as const,
  );
  return assembleColumn(node, new Map(parts), parsers, 0, rows) as unknown[];
}
