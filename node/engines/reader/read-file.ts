/**
 * The reader of tables: it gives a file one meaning for queries, tables of the network and programs.
 *
 * The format is detected from the content, after decompression: Parquet (`parquet/`), Excel (`xlsx.ts`),
 * JSON (`json.ts`), or delimited text (`csv/`). Each format produces *rows* (`rows.ts`).
 *
 * - Rows keep every cell as it is written, so reading takes one pass and no guess can damage them.
 * - Meanwhile, each column collects *evidence*: the first cell of each kind (`tally.ts`).
 * - After the last file, the evidence decides the column's type and notation (`column-type.ts`). A column
 *   that has several readings stays text, and `check-column.ts` refuses the uses that depend on them.
 * - A finding that makes a result wrong, such as a row of totals, stops the reading (`losses.ts`).
 * - The SQL engine, or `values.ts`, converts cells to values by that type and notation.
 *
 * Verifiers compare a receipt with their own copy of a file. So once this version is released, the rows
 * and types that it gives a file must never change. Version 1 is in `node/engines/sql/legacy/`.
 */
import { joinBytes } from '../../../protocol/bytes.ts';
import { SqlError } from '../../base/sql-error.ts';
import { peeked, unpacked } from '../../program/decompress.ts';
import { counted, type InputFile, type InputOf } from '../../program/input.ts';
import { nameKey } from './column-names.ts';
import { type ColumnLayout, FileColumns } from './columns.ts';
import { type CsvRequest, csvRows } from './csv/csv.ts';
import { settleDecimalSigns } from './decimal-sign.ts';
import { decoded } from './decode.ts';
import { jsonRows, jsonTestBytes, startsLikeJson } from './json.ts';
import { surveyText } from './kernel.ts';
import { type LossOptions, lossCheck, type OnLoss } from './losses.ts';
import { narrowed } from './narrow.ts';
import type { ReadOptions } from './options.ts';
import { pathColumns, withCells } from './path-columns.ts';
import { decodeText } from './rows.ts';
import type { DeclaredFile, FormatContext, RowChunks, SeekableFile } from './source.ts';

/** Parquet and Excel files have their index at the end, so a stream of one is held in memory. */
const bufferedBytesMax = 384 * 1024 * 1024;

export type FileRequest = Pick<InputOf, 'signal' | 'onRead'> &
  LossOptions & {
    readonly options: ReadOptions;
    readonly receiver: CsvRequest['receiver'];
    /** The names that the user refers to, as keys. They select optional columns such as `filename`. */
    readonly named?: ReadonlySet<string>;
    /** Whether the columns that are not `named` may be left out. */
    readonly isProjected?: boolean;
    /** False for version 2, which reads a sheet as CSV and markup as text. Default: true. */
    readonly typedCells?: boolean;
    /** Column names that help to recognize the header row. */
    readonly expected?: readonly string[];
    /** Receives the line or row number of each row, before the chunk that contains it. */
    readonly onRow?: (position: number) => void;
    readonly onLoss?: OnLoss;
  };

/** `columns` and `notes` are complete once `rows` has ended. */
export type OpenedFile = {
  readonly rows: RowChunks;
  readonly columns: FileColumns;
  readonly notes: readonly string[];
};

/**
 * Starts to read a file of a table. Its rows throw SqlError, InputError and ClientError.
 * @param layout - The columns of the files before it.
 */
export function readFile(file: InputFile, layout: ColumnLayout, request: FileRequest): OpenedFile {
  const { path } = file;
  const { options, named = new Set(), receiver, expected = [], onRow } = request;
  const columns = new FileColumns(path, layout, options, pathColumns(file, named));
  const notes: string[] = [];
  const note = (text: string): void => void notes.push(`${path}: ${text}`);
  const lose = lossCheck(path, request.accept, note, request.onLoss);
  const isNeeded = (index: number): boolean =>
    request.isProjected !== true || named.has(nameKey(columns.names.all[index]!));
  const source: FormatContext = {
    path,
    note,
    lose,
    writersOf: (names) => columns.indexesOf(names).map((index) => columns.writer(index)),
    isNeeded: (index) => {
      columns.isPartial ||= !isNeeded(index);
      return isNeeded(index);
    },
    startRow: (position) => {
      columns.position = position;
      onRow?.(position);
    },
  };
  async function* ownRows(): RowChunks {
    const delimiter = yield* formatRows(file, request, source, {
      path,
      columns,
      options,
      note,
      lose,
      expected,
      receiver,
      onRow,
      isNeeded,
    });
    const own = columns.evidence().columns;
    settleDecimalSigns(
      own.filter((one) => one !== null),
      delimiter,
      options.decimal,
      request.typedCells ?? true,
    );
    const known = layout.names.length;
    const nameAt = (index: number): string => JSON.stringify(columns.names.all[index]);
    if (known > 0 && own.length > known)
      note(`the files before it have no column ${nameAt(known)}; it is NULL in their rows`);
    else if (own.includes(null) && own.some((one) => one !== null))
      note(`it has no column ${nameAt(own.indexOf(null))}, which is NULL in its rows`);
  }
  async function* rows(): RowChunks {
    for await (const chunk of ownRows()) {
      request.signal?.throwIfAborted();
      yield withCells(chunk, columns.pathCells);
    }
  }
  // Parquet has left the columns out already, and those of JSON are known only at its end.
  const needed = (): boolean[] | null =>
    columns.isPartial || columns.mayGrow
      ? null
      : columns.names.all.map((_, index) => isNeeded(index));
  return { rows: request.isProjected ? narrowed(rows(), needed) : rows(), columns, notes };
}

/** Yields the rows of a file in any format. Returns the delimiter, or null if it is not delimited text. */
async function* formatRows(
  file: DeclaredFile,
  request: FileRequest,
  source: FormatContext,
  csv: CsvRequest,
): AsyncGenerator<Uint8Array, string | null, undefined> {
  const { options, typedCells = true } = request;
  const content = await openContent(file, request);
  if (content.format === 'text') {
    const [start, texts] = await peeked(
      decoded(content.chunks, source.note, {
        survey: surveyText,
        keepsReturns: content.hasBareLineFeeds,
        allowsControls: options.delimiter !== undefined,
      }),
      jsonTestBytes,
    );
    if (typedCells && options.delimiter === undefined && isMarkup(start))
      throw new SqlError(
        'SQL_TABLE',
        `${file.path} is an HTML or XML document, which is not supported: open it in a spreadsheet program, and save it as .xlsx or CSV; if it is delimited text, add --delimiter`,
      );
    if (!startsLikeJson(start)) return yield* csvRows(texts, csv);
    csv.columns.mayGrow = true;
    for (const { name, type } of file.declared ?? []) {
      const [writer] = source.writersOf([name]);
      if (type !== undefined) writer!.exported(type);
    }
    file.notes?.forEach(source.note);
    yield* jsonRows(texts, source);
    return null;
  }
  csv.columns.unit = 'row';
  if (content.format === 'Parquet')
    yield* (await import('./parquet/parquet.ts')).parquetRows(content.file, source);
  else {
    const { readSheet, sheetAsCsv } = await import('./xlsx.ts');
    const sheet = await readSheet(content.file, options.sheet, source);
    if (typedCells) yield* (await import('./sheet-rows.ts')).sheetRows(sheet, csv);
    else
      yield* csvRows(sheetAsCsv(sheet), {
        ...csv,
        options: { ...options, delimiter: ',', quote: '"', escape: '"' },
      });
  }
  return null;
}

/** Web applications export such files as `.xls`. Header rows like `<DATE>,<TIME>` and `<b>name</b>,n` are not markup. */
function isMarkup(start: Uint8Array): boolean {
  const text = decodeText(start.subarray(0, jsonTestBytes)).trimStart();
  if (/^(<\?xml\s|<!doctype\s|<html[\s>]|MIME-Version: )/i.test(text)) return true;
  if (!/^<[a-z!][^<>]*>(?![,;|\t])/i.test(text) || !/<\/[\w:]+>/.test(text)) return false;
  if (/^[ \t]*<(table|tr|head|body|meta|style|script)[\s>]/im.test(text)) return true;
  const [first = '', second] = text.trimEnd().split('\n', 2);
  const hasNames = /\S/.test(first.replace(/<[^<>]*>?/g, ''));
  const isOneLineDocument = second === undefined && /^<[^<>]*>\s*</.test(first);
  return !hasNames || isOneLineDocument || /<table[\s>]/i.test(first);
}

type OpenedContent =
  | {
      readonly format: 'text';
      readonly chunks: AsyncIterable<Uint8Array>;
      readonly hasBareLineFeeds: boolean;
    }
  | { readonly format: 'Parquet' | 'Excel'; readonly file: SeekableFile };

const magicBytes = 64;

function binaryFormat(head: Uint8Array): 'Parquet' | 'Excel' | null {
  const start = head.subarray(0, magicBytes);
  const magic = String.fromCharCode(...start.subarray(0, 4));
  if (magic === 'PK\x03\x04') return 'Excel';
  // A header row can begin with PARENT.
  return /^PAR[1E]$/.test(magic) && start.some((byte) => byte === 0 || byte === 0x15)
    ? 'Parquet'
    : null;
}

async function openContent(
  file: InputFile,
  { signal, onRead = () => {} }: FileRequest,
): Promise<OpenedContent> {
  const { bytes, slice } = file;
  if (slice !== undefined && bytes) {
    const format = binaryFormat(await slice(0, Math.min(bytes, magicBytes)));
    const counting: SeekableFile['slice'] = (start, end) => {
      onRead(end - start);
      return slice(start, end);
    };
    if (format !== null) return { format, file: { bytes, slice: counting } };
  }
  const [head, chunks] = await peeked(
    unpacked(counted(file.open(signal), onRead), file),
    jsonTestBytes,
  );
  const format = binaryFormat(head);
  if (format === null) {
    const lineEnd = head
      .subarray(0, jsonTestBytes)
      .find((byte) => byte === 0x0a || byte === 0x0d || byte === 0);
    return { format: 'text', chunks, hasBareLineFeeds: lineEnd === 0x0a };
  }
  const all: Uint8Array[] = [];
  let total = 0;
  for await (const chunk of chunks) {
    total += chunk.length;
    if (total > bufferedBytesMax)
      throw new SqlError(
        'INPUT_TOO_LARGE',
        `${file.path} is a compressed or piped ${format} file of more than ${bufferedBytesMax / 2 ** 20} MiB, which is the limit: save it as an ordinary file first`,
      );
    all.push(chunk);
  }
  const whole = joinBytes(all);
  return {
    format,
    file: { bytes: total, slice: async (start, end) => whole.subarray(start, end) },
  };
}
