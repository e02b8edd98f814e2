/**
 * Reads CSV, TSV and other delimited text into rows.
 *
 * The first lines of a file decide its dialect (`dialect.ts`) and its header row (`header.ts`). Then
 * the whole file passes through two steps:
 *
 * - `records.ts` removes the quoting, and writes each record in the row format;
 * - `scanner.ts` leaves out captions, comments and repeated header rows, and counts the cells.
 *
 * Every line that is left out and could be data gets a note. Quotes that do not fit the dialect are never
 * repaired: they are an error if rows could be lost, and otherwise make their column unusable.
 */
import { SqlError } from '../../../base/sql-error.ts';
import { peeked } from '../../../program/decompress.ts';
import { writersMarkers } from '../columns.ts';
import { chunkBytesMax } from '../kernel.ts';
import { type TotalsRequest, TotalsSearch } from '../totals.ts';
import { type DetectedCsv, detectDialect } from './dialect.ts';
import { findHeader } from './header.ts';
import { type QuoteFault, RecordSplitter } from './records.ts';
import { type CsvReading, RecordScanner } from './scanner.ts';

/** Leading comments, the header row and the sample must be within this many bytes. */
const headBytes = 1024 * 1024;

export type CsvRequest = CsvReading &
  TotalsRequest & {
    readonly path: string;
    /** Column names that help to recognize the header row. */
    readonly expected: readonly string[];
  };

/** Yields chunks of rows, and returns the delimiter. */
export async function* csvRows(
  given: AsyncIterable<Uint8Array>,
  request: CsvRequest,
): AsyncGenerator<Uint8Array, string, undefined> {
  const { options, note } = request;
  const [start, texts] = await peeked(given, headBytes + 1);
  const sample = detectDialect(start.subarray(0, headBytes), start.length <= headBytes, options);
  const header = findHeader(sample, options, request.expected);
  applyDialect(sample, request);
  header.notes.forEach(note);
  const scanner = new RecordScanner(header, sample.skipped.areComments, request);
  const dataLine = header.layout.lines[header.layout.dataFrom] ?? 0;
  const splitter = new RecordSplitter(sample.dialect, sample.skipped.lines + 1, (fault) => {
    // A file that quotes other cells properly has real quotes.
    if (fault.kind === 'spanning' && (options.quote !== undefined || sample.counts.needed > 0))
      return;
    if (fault.line >= dataLine) reportQuotes(fault, scanner.indexes[fault.column], request);
  });
  const totals = new TotalsSearch(header.layout, request);
  const scan = (records: Uint8Array): Uint8Array => {
    totals.push(records);
    return scanner.push(records);
  };
  let skipped = sample.skipped.bytes;
  for await (const text of texts) {
    for (let at = skipped; at < text.length; at += chunkBytesMax)
      yield scan(splitter.push(text.subarray(at, at + chunkBytesMax)));
    skipped = Math.max(0, skipped - text.length);
  }
  const unterminated = splitter.push(new Uint8Array(0), true);
  yield scan(unterminated);
  totals.finish();
  scanner.finish(unterminated.length > 0);
  return sample.dialect.delimiter;
}

/** Reports what was detected, and adds the NULL marker that goes with the file's quoting. */
function applyDialect(
  { dialect, skipped, quoting, rows }: DetectedCsv,
  { columns, options, note }: CsvRequest,
): void {
  if (options.nulls === undefined && quoting !== 'minimal')
    columns.nulls.add(writersMarkers[quoting]);
  if (skipped.areComments && options.comment === undefined)
    note(
      `the comments before line ${skipped.lines + 1} are skipped; if they are data, add --comment none`,
    );
  if (dialect.quote === '' && options.quote === undefined)
    note('the quotes in this file do not enclose cells, so they are read as ordinary characters');
  const has = (pattern: RegExp): boolean =>
    rows.some((row) => row.some((cell) => pattern.test(cell)));
  if (
    dialect.delimiter === '\t' &&
    options.escape === undefined &&
    has(/^\\N$/) &&
    has(/\\([tnr\\]|$)/)
  )
    note(
      "backslashes are read as ordinary characters; for a database dump, add --quote none --escape '\\'",
    );
}

function reportQuotes(
  { kind, line, text }: QuoteFault,
  index: number | undefined,
  { path, columns }: CsvRequest,
): void {
  const place = `line ${line} of ${path}`;
  if (kind === 'local') {
    if (index !== undefined)
      columns.tally(index).evidence.examples.irregularQuotes ??= { place, line, text };
    return;
  }
  const problem =
    kind === 'broken'
      ? 'is not closed at the end of a cell: correct it, add --escape with the character that precedes a quote inside a cell'
      : `encloses lines that could be rows: add --quote '"' if they are one cell`;
  throw new SqlError(
    'INPUT_QUOTES',
    `${place} has ${JSON.stringify(text)}, whose quote ${problem}, or add --quote none if quotes are ordinary characters`,
  );
}
