/** Encodes a table's rows in the format that a file's name asks for, a few megabytes at a time. */
import { basename } from 'node:path';
import type { Duplex } from 'node:stream';
import { constants, createGzip, createZstdCompress } from 'node:zlib';
import { withoutControls } from '../../base/text.ts';
import { distinctNames, formatResult } from '../../engines/sql/format.ts';
import type { SqlResult, SqlValue } from '../../engines/sql/result.ts';
import type { ResultTypeName } from '../../engines/sql/result-types.ts';
import type { TableRow } from '../../verifier/tables/batch.ts';
import { nameBesideKey } from '../../verifier/tables/input.ts';
import { usageError } from '../frame/error.ts';
import {
  byteOrderMark,
  type DelimitedValues,
  formulaGuard,
  promisedFormat,
} from '../job/sql-output.ts';

/** The number of JSON lines per write. */
const lineCount = 1_024;
/** The approximate memory of the cells that are encoded together, and of a cell without its text. */
const partBytesTarget = 16 * 1024 * 1024;
const cellBytes = 32;
/** The most that the reader accepts. */
const columnCountMax = 2_000;

/** A format with columns reads the rows twice: first to find the columns and their types. */
export type OpenRows = () => AsyncIterable<TableRow>;

export type RowEncoder = {
  readonly encode: (open: OpenRows) => AsyncIterable<string | Uint8Array>;
  readonly compressor: (() => Duplex) | undefined;
  /** Whether the format keeps every value. With columns, that depends on the rows. */
  readonly isExact: boolean;
};

const compressors: Readonly<Record<string, () => Duplex>> = {
  gz: createGzip,
  zst: () => createZstdCompress({ params: { [constants.ZSTD_c_checksumFlag]: 1 } }),
};

/** @throws CliError USAGE */
export function rowEncoder(
  out: string,
  values: DelimitedValues,
  warn: (text: string) => void,
): RowEncoder {
  const [, format = 'jsonl', compression = ''] = /(?:\.(csv|tsv|parquet))?(?:\.(gz|zst))?$/.exec(
    out.toLowerCase(),
  )!;
  const mark = byteOrderMark(values, format);
  const promised = promisedByName(out, compression);
  if (promised !== undefined && promised !== format)
    warn(
      `${out} will contain ${format === 'jsonl' ? 'JSON Lines' : format}${compression && ` in .${compression}`}, although its name says ${promised}; end the name with .parquet, or with .jsonl, .csv or .tsv, optionally followed by .gz or .zst`,
    );
  else if (format === 'parquet' && compression !== '')
    warn(
      `${out} will contain Parquet inside .${compression}, which DuckDB and pyarrow cannot open; end the name with .parquet, which is already compressed`,
    );
  async function* encode(open: OpenRows): AsyncGenerator<string | Uint8Array> {
    if (format === 'jsonl') return yield* jsonLinesOf(open());
    const parts = partsOf(open(), await fieldTypes(open()), format === 'parquet');
    if (format === 'csv' || format === 'tsv') {
      const guard = formulaGuard(values, warn);
      let header = true;
      for await (const part of parts) {
        yield (header ? mark : '') + formatResult(part, format, { ...guard.options, header });
        header = false;
      }
      guard.report();
    } else yield* (await import('./export-parquet.ts')).parquetParts(parts, warn);
  }
  return { encode, compressor: compressors[compression], isExact: format === 'jsonl' };
}

/** The last format in a name, apart from the compression that is applied. `a.csv.tmp` promises CSV. */
function promisedByName(out: string, compression: string): string | undefined {
  const extensions = basename(out).toLowerCase().split('.').slice(1);
  if (compression !== '') extensions.pop();
  return extensions.flatMap((extension) => promisedFormat(extension) ?? []).at(-1);
}

export async function* jsonLinesOf(rows: AsyncIterable<TableRow>): AsyncGenerator<string> {
  const lines: string[] = [];
  for await (const row of rows)
    if (lines.push(withoutControls(JSON.stringify(row))) === lineCount)
      yield `${lines.splice(0).join('\n')}\n`;
  if (lines.length > 0) yield `${lines.join('\n')}\n`;
}

function fieldsOf({ value }: TableRow): [string, unknown][] {
  return typeof value === 'object' && !Array.isArray(value)
    ? Object.entries(value!)
    : [['value', value]];
}

function typeOf(value: unknown): ResultTypeName {
  if (typeof value === 'number') return Number.isInteger(value) ? 'integer' : 'real';
  if (typeof value === 'object') return value === null ? 'unknown' : 'json';
  return typeof value === 'string' ? 'text' : 'boolean';
}

function commonType(a: ResultTypeName, b: ResultTypeName): ResultTypeName {
  if (a === b || b === 'unknown') return a;
  if (a === 'unknown') return b;
  return [a, b].every((one) => one === 'integer' || one === 'real') ? 'real' : 'json';
}

async function fieldTypes(rows: AsyncIterable<TableRow>): Promise<Map<string, ResultTypeName>> {
  const types = new Map<string, ResultTypeName>();
  for await (const row of rows) {
    for (const [name, value] of fieldsOf(row))
      types.set(name, commonType(types.get(name) ?? 'unknown', typeOf(value)));
    if (types.size >= columnCountMax)
      throw usageError(
        `the rows need more than ${columnCountMax} columns`,
        'Export to a .jsonl file.',
      );
  }
  return types;
}

function cellOf(value: unknown, asJson: boolean): SqlValue {
  if (value === null || (typeof value === 'string' && !asJson)) return value;
  if (asJson || typeof value !== 'number') return JSON.stringify(value);
  return Number.isInteger(value) ? BigInt(value) : value;
}

/** Yields at least one part. The columns are named as in `sql --table`. */
async function* partsOf(
  rows: AsyncIterable<TableRow>,
  fields: ReadonlyMap<string, ResultTypeName>,
  hasJsonType: boolean,
): AsyncGenerator<SqlResult> {
  const names = [...fields.keys()].sort();
  const indexes = new Map(names.map((name, at) => [name, at + 1]));
  const columns = distinctNames(['key', ...names.map(nameBesideKey)]);
  const types = [{ name: 'text' as const }, ...names.map((name) => ({ name: fields.get(name)! }))];
  const part: SqlValue[][] = [];
  let bytes = 0;
  for await (const row of rows) {
    const cells: SqlValue[] = columns.map((_, at) => (at === 0 ? row.key : null));
    for (const [name, value] of fieldsOf(row))
      cells[indexes.get(name)!] = cellOf(value, hasJsonType && fields.get(name) === 'json');
    for (const cell of cells) bytes += cellBytes + (typeof cell === 'string' ? cell.length : 0);
    part.push(cells);
    if (bytes < partBytesTarget) continue;
    yield { columns, types, rows: part.splice(0) };
    bytes = 0;
  }
  yield { columns, types, rows: part };
}
