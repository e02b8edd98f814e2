/** Chooses the format of a query's result from `--format` and the name of `--out`, and encodes it. */
import { basename } from 'node:path';
import { constants, gzipSync, zstdCompressSync } from 'node:zlib';
import { utf8 } from '../../../protocol/bytes.ts';
import { type FormatOptions, formatResult, type ResultFormat } from '../../engines/sql/format.ts';
import { readSqlResult, type SqlResult } from '../../engines/sql/result.ts';
import type { Context } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import type { Present } from './print-run.ts';
import { writeBackWarnings } from './write-back.ts';

export const outputOptions = {
  format: {
    kind: 'text',
    placeholder: 'FORMAT',
    describe:
      'The format of the result. Default: the extension of --out, a table on a terminal, else CSV.',
    choices: ['table', 'csv', 'tsv', 'json', 'jsonl', 'parquet'],
  },
  rawStrings: {
    kind: 'flag',
    describe:
      "In CSV and TSV, do not put ' before strings that a spreadsheet would run as formulas.",
  },
  bom: {
    kind: 'flag',
    describe: 'Begin CSV or TSV with a byte order mark, so that Excel reads it as UTF-8.',
  },
} as const;

export type OutputFormat = ResultFormat | 'parquet';

export type DelimitedValues = { readonly rawStrings: boolean; readonly bom?: boolean };

export type OutputValues = DelimitedValues & {
  readonly query: string;
  readonly out: string | undefined;
  readonly format: OutputFormat | undefined;
  readonly table?: readonly string[];
};

type OutputContext = Pick<Context, 'isTerminal'> & {
  readonly output: Pick<Context['output'], 'warn' | 'json'>;
};

const formats = new Map<string, OutputFormat>([
  ['csv', 'csv'],
  ['tsv', 'tsv'],
  ['tab', 'tsv'],
  ['json', 'json'],
  ['jsonl', 'jsonl'],
  ['ndjson', 'jsonl'],
  ['jsonlines', 'jsonl'],
  ['parquet', 'parquet'],
  ['parq', 'parquet'],
  ['pq', 'parquet'],
]);

type Compress = (bytes: Uint8Array) => Uint8Array;

const zstd: Compress = (bytes) =>
  zstdCompressSync(bytes, { params: { [constants.ZSTD_c_checksumFlag]: 1 } });
const compressors = new Map<string, Compress>([
  ['gz', gzipSync],
  ['gzip', gzipSync],
  ['zst', zstd],
  ['zstd', zstd],
]);

/** Extensions that promise a format or a compression that cannot be written. */
const unsupported = new Set(
  `xlsx xls xlsm xlsb ods numbers arrow arrows feather ipc orc avro h5 hdf5 npy npz pkl pickle rds rdata
  sav dta sas7bdat mat db sqlite sqlite3 duckdb dbf sql xml html htm md pdf docx yaml yml toml geojson psv
  bson cbor msgpack bz2 xz lz4 lz lzma lzo br sz snappy z zip 7z rar tar tgz`.split(/\s+/),
);

/** @throws CliError USAGE if the result cannot be written as requested. Call it before payment. */
export async function presenter(values: OutputValues, context: OutputContext): Promise<Present> {
  const { output } = context;
  const { format, compress } = targetOf(values, context);
  const mark = byteOrderMark(values, format);
  const encode =
    format === 'parquet'
      ? (await import('../../engines/sql/format-parquet.ts')).parquetOf
      : textEncoder(format, values, mark);
  const readsNetworkTable = values.table?.some((one) => !one.includes('='));
  return async (bytes) => {
    const result = readSqlResult(bytes);
    const encoded = encode(result, output.warn);
    if (readsNetworkTable)
      for (const warning of writeBackWarnings(result, format, output.json)) output.warn(warning);
    const rows = output.json ? documentRows(result) : [];
    return {
      shown: compress?.(encoded) ?? encoded,
      fields: { query: values.query, columns: result.columns, rows },
    };
  };
}

/** The format that an extension promises, which is the extension itself unless it has a usual name. */
export function promisedFormat(extension: string): string | undefined {
  const isKnown = compressors.has(extension) || unsupported.has(extension);
  return formats.get(extension) ?? (isKnown ? extension : undefined);
}

function targetOf(
  { out, format }: OutputValues,
  { isTerminal, output }: OutputContext,
): { readonly format: OutputFormat; readonly compress?: Compress | undefined } {
  if (out === undefined) {
    if (format === 'parquet' && isTerminal)
      throw usageError('--format parquet cannot be shown on a terminal', 'Add --out FILE.parquet.');
    return { format: format ?? (isTerminal ? 'table' : 'csv') };
  }
  const extensions = basename(out).toLowerCase().split('.').slice(1);
  const compress = compressors.get(extensions.at(-1) ?? '');
  const ending = extensions.slice(compress === undefined ? -1 : -2);
  const named = formats.get(ending[0] ?? '');
  // Parquet compresses its own pages, and other tools do not open it inside gzip or zstd.
  const isUnsupported =
    unsupported.has(ending[0] ?? '') || (named === 'parquet' && compress !== undefined);
  if (format === undefined && isUnsupported)
    throw usageError(
      `--out ${out}: sql cannot write .${ending.join('.')} files`,
      'Use .parquet, or use .csv, .tsv, .json or .jsonl, optionally followed by .gz or .zst.',
    );
  if (format !== undefined && (isUnsupported || (named ?? format) !== format))
    output.warn(`${out} is written with --format ${format}, which does not match its extension`);
  return { format: format ?? named ?? 'csv', compress };
}

const isDelimited = (format: string): boolean => format === 'csv' || format === 'tsv';

/** The text that precedes the header row. @throws CliError USAGE */
export function byteOrderMark({ bom }: DelimitedValues, format: string): string {
  if (bom && !isDelimited(format))
    throw usageError('--bom is only for CSV and TSV', 'Use --out FILE.csv, or leave out --bom.');
  return bom ? '\ufeff' : '';
}

/** Counts the cells that the guard against formulas changes, for one warning at the end. */
export function formulaGuard(
  { rawStrings }: DelimitedValues,
  warn: (text: string) => void,
): { readonly options: FormatOptions; readonly report: () => void } {
  let count = 0;
  let first = '';
  const onGuarded = (cell: string): void => {
    if (count++ === 0) first = cell;
  };
  const report = (): void => {
    if (count > 0)
      warn(
        `a ' was put before ${count === 1 ? '1 cell' : `${count} cells`} that a spreadsheet could run as a formula, ` +
          `starting with ${JSON.stringify(first.slice(0, 40))}; use --raw-strings to write strings unchanged`,
      );
  };
  return { options: { rawStrings, onGuarded }, report };
}

function textEncoder(format: ResultFormat, values: OutputValues, mark: string) {
  return (result: SqlResult, warn: (text: string) => void): Uint8Array => {
    const guard = formulaGuard(values, warn);
    const text = formatResult(result, format, guard.options);
    guard.report();
    return utf8(mark + text);
  };
}

/** The rows for `--json`, where a number that a double cannot hold becomes a string. */
function documentRows({ columns, rows, decimals }: SqlResult): unknown[][] {
  return rows.map((cells, row) =>
    cells.map((cell, at) =>
      typeof cell === 'bigint' && Number.isSafeInteger(Number(cell))
        ? Number(cell)
        : (decimals?.get(row * columns.length + at) ?? cell),
    ),
  );
}
