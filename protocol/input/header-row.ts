/** Finds the header row among a table's first records, and where the data begins. */
import { mark } from '../assert.ts';
import { readDecimal } from './decimal.ts';
import { InputError } from './error.ts';

type Cells = readonly string[];

/** The first records of a table, and the starting line of each record and of the one after the last. */
export type FirstRows = { readonly rows: readonly Cells[]; readonly lines: readonly number[] };

/** The roles of the first records. Record and column indexes are zero-based. */
export type TableLayout = FirstRows & {
  /** The index of the header row; null if there is none. */
  readonly header: number | null;
  readonly dataFrom: number;
  /** A record that could be either the header row or data; null if there is no ambiguity. */
  readonly doubtful: number | null;
  /** The columns that hold mostly numbers. */
  readonly numeric: readonly number[];
};

/** Number of records to search for the header row. Captions in real exports are shorter than this. */
const leadRowsMax = 50;
/** Number of records that are sampled to infer what a column holds. */
const sampleRowsMax = 200;
/** Text cells above a column's first number that do not make it non-numeric: captions, names, units. */
const leadTextsMax = 3;
/** Maximum number of records with numbers in a caption block that ends with an empty line. */
const captionNumbersMax = 5;

const missingValue = /^(?:n\/?a|nan|null|none|[-–—?.]+|#[a-z/0]+[!?]?)$/i;
const year = /^(?:19|20)\d\d$/;

type CellKind = 'empty' | 'missing' | 'number' | 'text';

function kindOf(cell: string): CellKind {
  const text = cell.trim();
  if (text === '') return 'empty';
  if (readDecimal(text) !== null) return 'number';
  return missingValue.test(text) ? 'missing' : 'text';
}

/** The first records with the kinds of their cells. */
type Survey = {
  readonly rows: readonly Cells[];
  readonly kinds: readonly (readonly CellKind[])[];
  /** Number of non-empty cells in each record. */
  readonly filled: readonly number[];
  /** The records that are neither empty nor captions. */
  readonly wide: readonly number[];
  readonly numeric: readonly number[];
};

function survey(head: FirstRows): Survey {
  const rows = head.rows.slice(0, sampleRowsMax);
  const kinds = rows.map((row) => row.map(kindOf));
  const filled = kinds.map((row) => {
    const count = row.filter((kind) => kind !== 'empty').length;
    // The corner above a column of row names is often left empty.
    return count > 0 && count === row.length - 1 && row[0] === 'empty' ? row.length : count;
  });
  const counts = filled.filter((count) => count > 0).sort((a, b) => a - b);
  const median = counts[counts.length >> 1] ?? 0;
  const isCaption = (at: number): boolean =>
    2 * filled[at]! <= median || (filled[at]! <= 2 && /^[^:]+:$/.test(rows[at]![0]!.trim()));
  const wide = [...rows.keys()].filter((at) => !isCaption(at));
  const width = wide.reduce((most, at) => Math.max(most, rows[at]!.length), 0);
  const numeric = Array.from({ length: width }, (_, column) => column).filter((column) => {
    const cells = wide.map((at) => kinds[at]![column]);
    const cut = cells.indexOf('number');
    const texts = (some: typeof cells): number => some.filter((kind) => kind === 'text').length;
    const excused = Math.min(texts(cells.slice(0, cut)), leadTextsMax);
    return cut >= 0 && cells.filter((kind) => kind === 'number').length >= texts(cells) - excused;
  });
  return { rows, kinds, filled, wide, numeric };
}

/** `numbered` is a header row whose column names are numbers, such as years. */
type RowKind = 'header' | 'numbered' | 'doubtful' | 'data';

/** Classifies a record by its cells in the numeric columns. */
function rowKind({ rows, kinds, wide, numeric }: Survey, at: number): RowKind {
  const columns = numeric.filter((column) => kinds[at]![column] === 'number');
  const texts = numeric.filter((column) => kinds[at]![column] === 'text').length;
  if (columns.length === 0) return texts > 0 ? 'header' : 'data';
  const cellsOf = (row: number): string[] =>
    columns.map((column) => rows[row]![column]?.trim() ?? '');
  const below = wide.filter((row) => row > at);
  if (below.length === 0) return 'data';
  const own = cellsOf(at);
  const others = below.flatMap(cellsOf).filter((cell) => cell !== '');
  const areYears = own.every((cell) => year.test(cell)) && new Set(own).size === own.length;
  const isApart = areYears && 2 * others.filter((cell) => year.test(cell)).length < others.length;
  const isCounting = counts(own) && !counts(cellsOf(below[0]!));
  const hasCorner = kinds[at]![0] === 'empty' && below.every((row) => kinds[row]![0] !== 'empty');
  if ((isApart || isCounting) && (texts > 0 || hasCorner)) return 'numbered';
  if (isApart) return own.length > 1 ? 'numbered' : 'doubtful';
  const isNamed = kinds[at]![0] === 'text' && own[0] === '1' && own.length > 2;
  if (isCounting && (areYears || own[0] === '0' || isNamed)) return 'doubtful';
  return texts >= own.length ? 'doubtful' : 'data';
}

/** Whether the cells are two or more consecutive integers. */
function counts(cells: Cells): boolean {
  const first = Number(cells[0]);
  return cells.length > 1 && cells.every((cell, at) => /^\d+$/.test(cell) && +cell === first + at);
}

/**
 * Infers the layout from the records alone.
 * @see spec/protocol/execution.md X119 to X121
 */
function inferLayout(found: Survey): Pick<TableLayout, 'header' | 'dataFrom' | 'doubtful'> {
  const { filled, numeric } = found;
  const lead = found.wide.filter((at) => at < leadRowsMax);
  const [first = null] = lead;
  if (numeric.length === 0)
    return { header: first, dataFrom: first === null ? 0 : first + 1, doubtful: null };
  let header: number | null = null;
  let dataFrom: number = 0;
  let dataRows: number = 0;
  for (const at of lead) {
    const kind = rowKind(found, at);
    if (kind === 'data' || kind === 'doubtful') {
      if (header !== null || ++dataRows > captionNumbersMax) break;
      continue;
    }
    const isApart = filled[at - 1] === 0;
    if (dataRows > 0 && !isApart) continue;
    mark(kind === 'header' ? 'X119' : 'X120');
    const width = header === null ? 0 : filled[header]!;
    if (filled[at]! > width || (isApart && filled[at] === width)) header = at;
    // A second header line, such as one with units, has an empty first cell.
    const isSecond = at === dataFrom && found.kinds[at]![0] === 'empty';
    if (header === at || kind === 'numbered' || isSecond) dataFrom = at + 1;
    if (kind === 'numbered') break;
  }
  if (header !== null) return { header, dataFrom, doubtful: null };
  mark('X121');
  const isDoubtful = first !== null && rowKind(found, first) === 'doubtful';
  return { header, dataFrom, doubtful: isDoubtful ? first : null };
}

/** The layout options of a job. */
export type LayoutOptions = {
  /** The line of the header row, 0 for none, or null to detect it. */
  readonly headerLine: number | null;
  /** Column names that the table must have. */
  readonly names: readonly string[];
  /** Whether to use the first record as the header row even if it looks like data. */
  readonly needsTitles: boolean;
};

/**
 * The layout of a table. `isNamed` is true if the required column names overrode the inferred layout.
 * @throws {@link InputError} INPUT_HEADER
 */
export function tableLayout(
  head: FirstRows,
  { headerLine, names, needsTitles }: LayoutOptions,
): TableLayout & { readonly isNamed: boolean } {
  const found = survey(head);
  const common = { ...head, numeric: found.numeric, isNamed: false };
  const from = (header: number) => ({ ...common, header, dataFrom: header + 1, doubtful: null });
  if (headerLine === 0) return { ...from(-1), header: null };
  if (headerLine !== null) {
    mark('X118');
    const header = head.lines.indexOf(headerLine);
    if (head.rows[header]?.some((cell) => cell.trim() !== '')) return from(header);
    const reason = `"headerLine" is ${headerLine}, but no header row begins on that line`;
    throw new InputError({ code: 'INPUT_HEADER', reason });
  }
  const inferred = { ...common, ...inferLayout(found) };
  const [first] = found.wide;
  const hasNames = (at: number): boolean =>
    names.every((name) => columnsNamed(head.rows[at]!, name).length > 0);
  const titled = [...found.rows.keys()].filter((at) =>
    needsTitles ? at === inferred.header : at < inferred.dataFrom,
  );
  if (names.length > 0 && !titled.some(hasNames)) {
    // A number further down is data that happens to equal the name.
    const isText = names.every((name) => kindOf(name) !== 'number');
    const header = [...found.rows.keys()].find(
      (at) =>
        at < leadRowsMax && (isText || at === first || at < inferred.dataFrom) && hasNames(at),
    );
    if (header !== undefined) {
      mark('X122');
      return { ...from(header), isNamed: true };
    }
  }
  if (inferred.header !== null || !needsTitles || first === undefined) return inferred;
  return { ...from(first), doubtful: first };
}

/** The columns whose cell matches a name. If none matches exactly, case and whitespace are ignored. */
function columnsNamed(row: Cells, name: string): number[] {
  const loose = (text: string): string =>
    text.normalize('NFC').trim().replace(/\s+/g, ' ').toLowerCase();
  const exact = [...row.keys()].filter((at) => row[at]!.trim() === name.trim());
  return exact.length > 0 ? exact : [...row.keys()].filter((at) => loose(row[at]!) === loose(name));
}

/** Finds the column with the given name. @throws {@link InputError} INPUT_COLUMN */
export function columnNamed({ rows, header, dataFrom }: TableLayout, name: string): number {
  const above = header === null ? [] : [rows[header]!, ...rows.slice(0, dataFrom)];
  const [column, second] =
    above.map((row) => columnsNamed(row, name)).find(({ length }) => length > 0) ?? [];
  if (column !== undefined && second === undefined) return column;
  const firstRow = shownCells(rows[header ?? 0] ?? []);
  const encoding = firstRow.includes('\ufffd')
    ? ', some of whose letters are not UTF-8: save the file as UTF-8'
    : '';
  const reason =
    column === undefined
      ? `no column has this name; the table begins with: ${firstRow}${encoding}`
      : 'two columns have this name: rename one, or give its number, counted from 1';
  throw new InputError({ code: 'INPUT_COLUMN', column: name, reason });
}

/** Maximum number of cells in a message, and maximum characters per cell. */
const shownCellsMax = 20;
const shownLengthMax = 40;

/** The first cells of a record, for a message. */
export function shownCells(row: Cells): string {
  const cells = row.slice(0, row.findLastIndex((cell) => cell.trim() !== '') + 1);
  const shown = cells.slice(0, shownCellsMax).map((cell) => {
    const text = cell.trim().replace(/[\p{Cc}\p{Cf}\u2028\u2029]+/gu, ' ');
    return text.length > shownLengthMax ? `${text.slice(0, shownLengthMax).toWellFormed()}…` : text;
  });
  return `${shown.join(', ')}${cells.length > shownCellsMax ? ', …' : ''}`;
}
