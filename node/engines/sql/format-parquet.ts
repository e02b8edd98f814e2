/**
 * Encodes the result of a query as Parquet.
 *
 * A verifier encodes a result again to recognize its file, so the bytes for a released version of SQL
 * never change.
 */
import type { SchemaElement } from 'hyparquet-writer';
import { ByteWriter, ParquetWriter } from 'hyparquet-writer';
import { exportKey } from '../reader/exported.ts';
import { distinctNames } from './format.ts';
import { exactText, type ParquetColumn, parquetColumn, stringType } from './parquet-columns.ts';
import type { SqlResult } from './result.ts';

export function parquetOf(result: SqlResult, warn: (text: string) => void): Uint8Array {
  const writer = new ByteWriter();
  const { columnData, ...layout } = parquetContent(result, warn);
  const file = new ParquetWriter({ writer, ...layout });
  file.write({ columnData });
  finishParquet(file);
  return new Uint8Array(writer.getBuffer());
}

type ParquetContent = Omit<ConstructorParameters<typeof ParquetWriter>[0], 'writer'> &
  Pick<Parameters<ParquetWriter['write']>[0], 'columnData'>;

export function parquetContent(result: SqlResult, warn: (text: string) => void): ParquetContent {
  const columns = distinctNames(result.columns).map((name, at) => ({
    name,
    ...columnOf(result, at, warn),
  }));
  const schema: SchemaElement[] = [
    { name: 'root', num_children: columns.length },
    ...columns.flatMap(({ name, type, children = [] }) => [
      { name, repetition_type: 'OPTIONAL' as const, ...type },
      ...children,
    ]),
  ];
  const columnData = columns.map(({ name, data }) => ({ name, data }));
  const marks = result.types && { kvMetadata: [{ key: exportKey, value: '1' }] };
  return { columnData, schema, ...marks };
}

export function finishParquet(file: ParquetWriter): void {
  // DuckDB needs the older annotation too. If it were set earlier, the library would encode the JSON again.
  for (const element of file.schema)
    if (element.logical_type?.type === 'JSON') element.converted_type = 'JSON';
  file.finish();
}

/** Without a type that fits, the values decide. */
function columnOf(
  { columns, types, rows, decimals }: SqlResult,
  at: number,
  warn: (text: string) => void,
): ParquetColumn {
  const cells = rows.map((values, row) => {
    const digits = decimals?.get(row * columns.length + at);
    return digits === undefined ? (values[at] ?? null) : { digits };
  });
  const type = types?.[at] ?? { name: 'unknown' };
  const column =
    parquetColumn(cells, type) ??
    (type.name === 'unknown' ? parquetColumn(cells, { name: 'text' }) : null) ??
    parquetColumn(cells, { name: 'integer' }) ??
    parquetColumn(cells, { name: 'real' }) ??
    parquetColumn(cells, { name: 'decimal', scale: 0 });
  if (column !== null) return column;
  warn(
    `the column ${JSON.stringify(columns[at])} is written as strings, because no other Parquet type holds all its values; use cast to choose a type`,
  );
  return { type: stringType, data: cells.map(exactText) };
}
