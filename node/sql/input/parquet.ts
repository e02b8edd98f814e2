/** Reads a Parquet file into rows, one row group at a time. */
import { parquetMetadataAsync, parquetRead, parquetSchema } from 'hyparquet';
import { compressors } from 'hyparquet-compressors';
import { hex, utf8 } from '../../../protocol/brand.ts';
import { ClientError } from '../../program/error.ts';
import { SqlError } from '../error.ts';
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
    const unknown = /unsupported compression codec: (\w+)|(\w+) not supported/.exec(`${cause}`);
    if (unknown === null)
      throw new ClientError({ code: 'INPUT_DAMAGED', path, format: 'Parquet' }, { cause });
    const reason = `${path} uses ${unknown[1] ?? unknown[2]}, which is not read here: write it with Snappy or zstd, and with plain types`;
    throw new SqlError('SQL_TABLE', reason, { cause });
  };
  const metadata = await parquetMetadataAsync(file, { parsers }).catch(damaged);
  const fields = parquetSchema(metadata).children.map(({ element }) => element);
  const places = columns.placesOf(fields.map(({ name }) => name));
  const areReal = fields.map(
    ({ type, scale = 0 }) => type === 'FLOAT' || type === 'DOUBLE' || scale > 0,
  );
  let number = 0;
  const place = (): string => `row ${number} of ${path}`;
  for (const { num_rows: count } of metadata.row_groups) {
    const [rowStart, rowEnd] = [number, number + Number(count)];
    const chunks = fields.map(
      (): { readonly from: number; readonly values: ArrayLike<unknown> }[] => [],
    );
    await parquetRead({
      ...{ file, metadata, compressors, parsers, rowStart, rowEnd },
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
        row[places[column]!] =
          areReal[column] && Number.isSafeInteger(value)
            ? numberCell(`${value}.0`, tally, place)
            : valueCell(value instanceof Uint8Array ? hex(value) : value, tally, place);
      }
      rows += `${row.join('\t')}\n`;
      if (number % pieceRows > 0 && number < rowEnd) continue;
      yield utf8(rows);
      rows = '';
    }
  }
}

/** Neighbouring rows are mostly of one day. */
let lastDay = { days: Number.NaN, text: null as string | null };

function dayText(days: number): string | null {
  if (days !== lastDay.days)
    lastDay = { days, text: new Date(days * 86_400_000).toJSON()?.slice(0, -14) ?? null };
  return lastDay.text;
}

const twoDigits = (value: number): string => `${Math.floor(value) % 60}`.padStart(2, '0');

/** A time in UTC as SQLite's functions take it, with the digits that it has. */
function timeText(ticks: bigint, perSecond: bigint): string | null {
  const rest = ticks % perSecond;
  const part = rest < 0n ? rest + perSecond : rest;
  const seconds = Number((ticks - part) / perSecond);
  const days = Math.floor(seconds / 86_400);
  const [day, time] = [dayText(days), seconds - days * 86_400];
  const fraction = part === 0n ? '' : `.${`${perSecond + part}`.slice(1).replace(/0+$/, '')}`;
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
