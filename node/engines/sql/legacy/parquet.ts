/** Reads a Parquet file into rows, one row group at a time. */
import type { SchemaElement } from 'hyparquet';
import { parquetMetadataAsync, parquetRead, parquetSchema } from 'hyparquet';
import { compressors } from 'hyparquet-compressors';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { SqlError } from '../../../base/sql-error.ts';
import { ClientError } from '../../../program/error.ts';
import type { ColumnTally } from './columns.ts';
import { numberCell, type RowSource, type SourceOptions, valueCell } from './source.ts';

const pieceRows = 1_024;

export async function* parquetRows(
  byteLength: number,
  read: (start: number, end: number) => Promise<Uint8Array>,
  { path, columns }: SourceOptions,
): RowSource {
  const file = {
    byteLength,
    slice: async (start: number, end = byteLength) => new Uint8Array(await read(start, end)).buffer,
  };
  const damaged = (cause: unknown): never => {
    const unknown = /unsupported compression codec: (\w+)|\b(\w+) not supported/.exec(`${cause}`);
    if (unknown === null)
      throw new ClientError({ code: 'INPUT_DAMAGED', path, format: 'Parquet' }, { cause });
    const reason = `${path} uses ${unknown[1] ?? unknown[2]}, which is not read here: write it with Snappy or zstd, and with plain types`;
    throw new SqlError('SQL_TABLE', reason, { cause });
  };
  const metadata = await parquetMetadataAsync(file, { parsers }).catch(damaged);
  const fields = parquetSchema(metadata).children.map(({ element }) => element);
  const places = columns.placesOf(fields.map(({ name }) => name));
  const cells = fields.map(cellWriter);
  let number = 0;
  const place = (): string => `row ${number} of ${path}`;
  for (const { num_rows: count } of metadata.row_groups) {
    const rowStart = number;
    const rowEnd = number + Number(count);
    const chunks = fields.map(
      (): { readonly from: number; readonly values: ArrayLike<unknown> }[] => [],
    );
    await parquetRead({
      file,
      metadata,
      compressors,
      parsers,
      rowStart,
      rowEnd,
      utf8: false,
      onChunk: ({ columnName, columnData: values, rowStart: from }) =>
        chunks[fields.findIndex(({ name }) => name === columnName)]!.push({ from, values }),
    }).catch(damaged);
    let rows = '';
    const row: string[] = [];
    for (; number < rowEnd; ) {
      const at = number++;
      for (let column = 0; column < fields.length; column++) {
        const own = chunks[column]!;
        while (own.length > 0 && at >= own[0]!.from + own[0]!.values.length) own.shift();
        const { from, values } = own[0] ?? damaged('a column is shorter than its row group');
        const value = values[at - from];
        const tally = columns.all[places[column]!]!;
        row[places[column]!] = value == null ? '' : cells[column]!(value, tally, place);
      }
      rows += `${row.join('\t')}\n`;
      if (number % pieceRows > 0 && number < rowEnd) continue;
      yield utf8(rows);
      rows = '';
    }
  }
}

type ValueWriter = (value: unknown, tally: ColumnTally, place: () => string) => string;

/** For a decimal, this removes the field's annotation, because the library would round the value. */
function cellWriter(field: SchemaElement): ValueWriter {
  const { type, converted_type: converted, logical_type: logical } = field;
  if (converted === 'DECIMAL' || logical?.type === 'DECIMAL') {
    const scale = logical?.type === 'DECIMAL' ? logical.scale : (field.scale ?? 0);
    Object.assign(field, { converted_type: undefined, logical_type: undefined });
    return (value, ...rest) => {
      const digits =
        value instanceof Uint8Array
          ? BigInt.asIntN(8 * value.length, BigInt(`0x0${hex(value)}`))
          : value;
      return numberCell(scale === 0 ? `${digits}` : `${digits}e${-scale}`, ...rest);
    };
  }
  const unit = logical?.type === 'TIME' ? logical.unit : /^TIME_(\w+)/.exec(converted ?? '')?.[1];
  if (unit !== undefined) {
    const perSecond = unit === 'MILLIS' ? 1_000n : unit === 'MICROS' ? 1_000_000n : 1_000_000_000n;
    return (value, ...rest) =>
      valueCell(timeText(BigInt(value as bigint), perSecond)?.slice(11), ...rest);
  }
  if (type === 'FLOAT' || type === 'DOUBLE')
    return (value, ...rest) =>
      Number.isSafeInteger(value) ? numberCell(`${value}.0`, ...rest) : valueCell(value, ...rest);
  return valueCell;
}

/** Caches the last date, because neighboring rows usually have the same one. */
let lastDay = { days: Number.NaN, text: null as string | null };

function dayText(days: number): string | null {
  if (days !== lastDay.days)
    lastDay = { days, text: new Date(days * 86_400_000).toJSON()?.slice(0, -14) ?? null };
  return lastDay.text;
}

const twoDigits = (value: number): string => `${Math.floor(value) % 60}`.padStart(2, '0');

/** Formats a UTC timestamp for SQLite's date functions, keeping all its fractional digits. */
function timeText(ticks: bigint, perSecond: bigint): string | null {
  const rest = ticks % perSecond;
  const part = rest < 0n ? rest + perSecond : rest;
  const seconds = Number((ticks - part) / perSecond);
  const days = Math.floor(seconds / 86_400);
  const day = dayText(days);
  const time = seconds - days * 86_400;
  const fraction = part === 0n ? '' : `.${`${perSecond + part}`.slice(1).replace(/(?<!0)0+$/, '')}`;
  return (
    day && `${day} ${twoDigits(time / 3_600)}:${twoDigits(time / 60)}:${twoDigits(time)}${fraction}`
  );
}

const parsers = {
  timestampFromMilliseconds: (ticks: bigint) => timeText(ticks, 1_000n),
  timestampFromMicroseconds: (ticks: bigint) => timeText(ticks, 1_000_000n),
  timestampFromNanoseconds: (ticks: bigint) => timeText(ticks, 1_000_000_000n),
  dateFromDays: dayText,
};
