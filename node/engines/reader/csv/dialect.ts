/** Detects the delimiter, the quoting and the leading comments of a file from its first lines. */
import { utf8 } from '../../../../protocol/bytes.ts';
import type { ReadOptions } from '../options.ts';
import { decodeText, splitRows, unescapeCell } from '../rows.ts';
import { type CsvDialect, commentRecord, RecordSplitter } from './records.ts';

/** The size of the sample, which extends to the next line end. */
const sampleBytes = 65_536;
/** If two delimiters fit equally well, the first one wins. */
const delimiters = ['\t', ';', '|', ','];

/** The first records of a file under one dialect. */
export type CsvSample = {
  readonly dialect: CsvDialect;
  readonly rows: readonly (readonly string[])[];
  /** The most common number of cells above one, and the number of records that have it. */
  readonly width: number;
  readonly alike: number;
  readonly faults: number;
  readonly counts: RecordSplitter['counts'];
};

export type DetectedCsv = CsvSample & {
  /** The lines before the first record, and their bytes. */
  readonly skipped: {
    readonly lines: number;
    readonly bytes: number;
    readonly areComments: boolean;
  };
  /** Which cells the writer quotes: all, all strings as R does, or only those that need it. */
  readonly quoting: 'all' | 'strings' | 'minimal';
};

/** @param head - The start of the file, or all of it if `isWhole`. */
export function detectDialect(
  head: Uint8Array,
  isWhole: boolean,
  options: ReadOptions,
): DetectedCsv {
  const lineAt = (start: number): string =>
    decodeText(head.subarray(start, nextLine(start))).replace(/\r?\n$/, '');
  const nextLine = (start: number): number => head.indexOf(0x0a, start) + 1 || head.length;
  const declared = /^sep=(\t|[^\s\w"\\])$/.exec(lineAt(0))?.[1];
  const sampleAt = (start: number): CsvSample => {
    const end = nextLine(start + sampleBytes);
    // R's write.table separates quoted names with spaces.
    const spaced = /^"[^"]*"( "[^"]*")+$/.test(lineAt(start)) ? ' ' : undefined;
    const delimiter = options.delimiter ?? declared ?? spaced;
    return bestSample(head.subarray(start, end), isWhole && end === head.length, {
      ...options,
      delimiter,
    });
  };
  const starts = declared === undefined ? [0] : [0, nextLine(0)];
  const before = starts.length;
  const { headerLine = 0, comment = '#' } = options;
  const isSkipped = (start: number): boolean => {
    if (headerLine > 0) return starts.length < headerLine;
    return (
      comment !== '' &&
      (lineAt(start).startsWith(comment) || (starts.length > before && head[start] === 0x0a))
    );
  };
  while (starts.at(-1)! < head.length && isSkipped(starts.at(-1)!))
    starts.push(nextLine(starts.at(-1)!));
  let sample = sampleAt(starts.at(-1)!);
  if (options.comment === undefined && headerLine === 0 && starts.length > before) {
    const lines = starts.slice(before - 1, -1).map(lineAt);
    const rest = sample.rows.length === 0 ? sampleAt(starts[before - 1]!) : sample;
    starts.length = before + commentCount(lines, rest, options.headerLine !== 0);
    sample = sampleAt(starts.at(-1)!);
  }
  const bytes = starts.at(-1)!;
  const skipped = {
    lines: starts.length - 1,
    bytes,
    areComments: headerLine === 0 && starts.length > before,
  };
  const first = sampleOf(utf8(lineAt(bytes)), true, sample.dialect);
  const isQuotedNeedlessly =
    first.counts.unquoted === 0 &&
    first.rows[0]?.some((name) => /^[\p{L}\w.]+( \w+)*$/u.test(name));
  const quoting = !isQuotedNeedlessly
    ? 'minimal'
    : sample.counts.unquoted === 0
      ? 'all'
      : 'strings';
  const quotesMarkers = options.nulls === undefined && quoting !== 'all';
  return { ...sample, dialect: { ...sample.dialect, quotesMarkers }, skipped, quoting };
}

/** How many of the leading lines that begin with # are comments, rather than a header row or data. */
function commentCount(lines: readonly string[], rest: CsvSample, hasHeader: boolean): number {
  const fits = (line: string): boolean => {
    const [cells = []] = sampleOf(utf8(line), true, rest.dialect).rows;
    return (
      line !== '' &&
      cells.length === rest.width &&
      (rest.width === 1 || cells.slice(1).join('') !== '')
    );
  };
  const count = lines.findLastIndex((line) => !fits(line) || /^#[ #]/.test(line)) + 1;
  if (count < lines.length || !hasHeader || !fits(lines.at(-1)!)) return count;
  // The last line, such as `# of items,name`, is the header row unless another one follows it.
  const [first = [], ...others] = rest.rows;
  const hasDigit = (row: readonly string[]): boolean => row.some((cell) => /^\W*\d/.test(cell));
  return !hasDigit(first) && (others.some(hasDigit) || count > 1) ? count : count - 1;
}

function bestSample(text: Uint8Array, isWhole: boolean, options: ReadOptions): CsvSample {
  const tried = (options.delimiter === undefined ? delimiters : [options.delimiter]).map(
    (delimiter) => bestQuoting(text, isWhole, delimiter, options),
  );
  const score = ({ alike, faults }: CsvSample): number => alike - faults;
  const best = (samples: readonly CsvSample[]): CsvSample | undefined =>
    samples.toSorted((a, b) => score(b) - score(a))[0];
  const isTidy = ({ faults, counts, dialect }: CsvSample): boolean =>
    faults + counts.strayQuotes === 0 && dialect.quote !== '';
  const most = best(tried)!;
  const chosen =
    best(tried.filter((one) => isTidy(one) && one.alike > 0 && 2 * one.alike >= score(most))) ??
    most;
  // One column, some of whose cells contain a bar.
  const isList =
    chosen.dialect.delimiter === '|' &&
    chosen.rows[0]?.length === 1 &&
    chosen.rows.at(-1)?.length !== chosen.width &&
    2 * chosen.alike <= chosen.rows.length;
  return isList || chosen.alike === 0 ? tried.at(-1)! : chosen;
}

function bestQuoting(
  text: Uint8Array,
  isWhole: boolean,
  delimiter: string,
  options: ReadOptions,
): CsvSample {
  const { quote = '"', comment = '' } = options;
  const dialect = {
    delimiter,
    quote,
    escape: options.escape ?? quote,
    comment,
    escapesAll: options.escape !== undefined,
    quotesMarkers: false,
  };
  const standard = sampleOf(text, isWhole, dialect);
  if (standard.faults === 0 || options.escape !== undefined) return standard;
  const escaped = sampleOf(text, isWhole, { ...dialect, escape: '\\' });
  if (escaped.faults === 0 && escaped.alike >= standard.alike - standard.faults) return escaped;
  if (delimiter !== '\t' || options.quote !== undefined || standard.counts.quoted > standard.faults)
    return standard;
  const unquoted = sampleOf(text, isWhole, { ...dialect, quote: '', escape: '' });
  return unquoted.alike === unquoted.rows.filter((row) => row.join('') !== '').length
    ? unquoted
    : standard;
}

function sampleOf(text: Uint8Array, isWhole: boolean, dialect: CsvDialect): CsvSample {
  let faults = 0;
  const splitter = new RecordSplitter(dialect, null, ({ kind }) => {
    if (kind !== 'spanning') faults++;
  });
  const rows = splitRows(splitter.push(text, isWhole)).map((row) =>
    row[0] === commentRecord ? [''] : row.map(unescapeCell),
  );
  const widths = new Map<number, number>();
  for (const { length } of rows) if (length > 1) widths.set(length, (widths.get(length) ?? 0) + 1);
  const [width, alike] = [...widths].reduce((a, b) => (b[1] > a[1] ? b : a), [1, 0]);
  return { dialect, rows, width, alike, faults, counts: splitter.counts };
}
