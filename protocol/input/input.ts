/**
 * Reads an input file in the format that a program declares, and cuts it into items.
 *
 * The same file must give the same items on every machine and in every release, because verifiers
 * compare the items in a receipt with those from their own copy of the file. A program declares a *form*
 * (`form.ts`).
 *
 * 1. `text.ts` converts encodings and line endings to UTF-8 with line feeds.
 * 2. For tables, `csv.ts` parses cells, `header-row.ts` finds the header row, `records.ts` and
 *    `totals.ts` drop records that are not data, and `decimal.ts` normalizes numbers.
 * 3. `cut.ts` cuts the result into *items* using the rule in the program's manifest.
 *
 * Commands receive unchanged bytes, in the item format of `numbered.ts`.
 *
 * The rules are in spec/protocol/execution.md.
 */

import { mark } from '../assert.ts';
import { concatBytes, lineFeed, utf8 } from '../bytes.ts';
import { tryOrNull } from '../errors.ts';
import { parseJson } from '../json.ts';
import { itemBytesMax } from '../params.ts';
import { ProgramError } from '../wasm/error.ts';
import { programManifest } from '../wasm/manifest.ts';
import {
  type CellChoice,
  escapedLineEnds,
  type NumberCells,
  type NumberTally,
  TableReader,
} from './csv.ts';
import { Cutter } from './cut.ts';
import { InputError } from './error.ts';
import {
  type ColumnForm,
  type InputForm,
  isColumnForm,
  isNumberedForm,
  isRowsForm,
  isTableForm,
  programForm,
} from './form.ts';
import {
  columnNamed,
  type FirstRows,
  shownCells,
  type TableLayout,
  tableLayout,
} from './header-row.ts';
import { RecordFilter } from './records.ts';
import { RowScanner } from './row-cutter.ts';
import { type RowHeader, rowHeader } from './rows.ts';
import { lineEnds, TextReader } from './text.ts';

const nothing = new Uint8Array(0);

/** Inspects the records of a table before any is left out. It may throw, but changes no item. */
export type TableWatcher = {
  push(records: Uint8Array, layout: TableLayout): void;
  finish(table: TableReader, filter: RecordFilter, isUnterminated: boolean): void;
};

/** Reads an input for a program, in chunks of any size. */
export class InputReader {
  readonly #form: InputForm;
  readonly #cutter: Cutter;
  readonly #text: TextReader | null;
  readonly #table: TableReader | null;
  readonly #given: Uint8Array;
  readonly #watcher: TableWatcher | undefined;
  /** Set once the first records of a table have been read. */
  #layout: ReturnType<typeof tableLayout> | null = null;
  #filter: RecordFilter | null = null;
  #header: RowHeader | null = null;
  /** The last byte of the text so far, and whether the data that was cut ends with a newline. */
  #lastByte: number | undefined;
  #endsLine = true;
  /** Number of items so far, and their total size without header rows. */
  #count = 0;
  #offset = 0;

  /**
   * @param parameters - The JSON text of the job's parameters.
   * @throws {@link ProgramError} PROGRAM_MANIFEST
   */
  constructor(program: Uint8Array, parameters: Uint8Array, watcher?: TableWatcher) {
    const form = programForm(program);
    const { kind } = form;
    const { cut } = programManifest(program);
    if (kind === 'sql')
      throw new ProgramError(
        'PROGRAM_MANIFEST',
        0,
        'this is the engine of `anwansi sql`: use that command',
      );
    refuseTypedRows(form);
    if (isNumberedForm(form))
      throw new ProgramError('PROGRAM_MANIFEST', 0, 'this program takes files, not a stream');
    if (kind === 'rows' && cut.kind === 'fixed')
      throw new ProgramError('PROGRAM_MANIFEST', 0, 'rows cannot be cut by size');
    this.#form = form;
    this.#cutter = new Cutter(cut, kind !== 'bytes' && kind !== 'text');
    this.#given = parameters;
    this.#watcher = watcher;
    this.#text = kind === 'bytes' ? null : new TextReader();
    const choose: CellChoice = (head) => this.#choose(head);
    const cells = kind === 'rows' || kind === 'series' ? choose : this.#numberCells();
    this.#table = isTableForm(form) ? new TableReader(cells) : null;
  }

  /** The items that a chunk completes. @throws {@link InputError} */
  push(chunk: Uint8Array): Uint8Array[] {
    const text = this.#text === null ? chunk : this.#text.push(chunk);
    this.#lastByte = text.at(-1) ?? this.#lastByte;
    return this.#cut(this.#table === null ? text : this.#data(this.#table.push(text)));
  }

  /** The last items. @throws {@link InputError} */
  finish(): Uint8Array[] {
    const text = this.#text === null ? nothing : this.#text.finish();
    const lastByte = text.at(-1) ?? this.#lastByte;
    if (lastByte === undefined) return [];
    const table = this.#table;
    const rest = table === null ? text : this.#data(concatBytes(table.push(text), table.finish()));
    this.#filter?.finish();
    const items = this.#cut(rest);
    if (this.#form.kind === 'lines' && !this.#endsLine) {
      mark('X99');
      items.push(...this.#cut(Uint8Array.of(lineFeed)));
    }
    items.push(...this.#titled(this.#cutter.finish()));
    if (this.#form.kind === 'numbers' || isColumnForm(this.#form)) this.#check(table!);
    if (this.#form.kind === 'rows' && this.#count === 0)
      throw new InputError({ code: 'INPUT_HEADER', reason: `no rows of data: ${this.reading()}` });
    if (this.#filter !== null) this.#watcher?.finish(table!, this.#filter, lastByte !== lineFeed);
    return items;
  }

  #cut(text: Uint8Array): Uint8Array[] {
    if (text.length > 0) this.#endsLine = text.at(-1) === 0x0a;
    return this.#titled(this.#cutter.push(text));
  }

  #titled(items: Uint8Array[]): Uint8Array[] {
    this.#count += items.length;
    const header = this.#header?.line;
    if (header === undefined) return items;
    return items.map((item) => {
      if (header.length + item.length > itemBytesMax)
        throw new InputError({ code: 'INPUT_UNSPLITTABLE', offset: this.#offset, itemBytesMax });
      this.#offset += item.length;
      return concatBytes(header, item);
    });
  }

  #parameter(name: string): unknown {
    return givenValue(new TextDecoder().decode(this.#given), name);
  }

  /** The selected column, by 1-based number or by name. The program rejects any other value. */
  #column(): number | string | null {
    const column = isColumnForm(this.#form) ? this.#parameter(this.#form.column) : null;
    const isNumber = Number.isSafeInteger(column) && (column as number) >= 1;
    const isName = typeof column === 'string' && column.trim() !== '';
    return isNumber || isName ? (column as number | string) : null;
  }

  #numberCells(): NumberCells {
    if (this.#form.kind === 'numbers') return 'all';
    const column = this.#column();
    return column === null ? 'none' : { column };
  }

  /** Determines the table layout for the forms that separate data from other records. */
  #choose(head: FirstRows): ReturnType<CellChoice> {
    const form = this.#form;
    const column = this.#column();
    const declared = form.kind === 'rows' ? (form.columns ?? {}) : null;
    const names = typeof column === 'string' ? [column] : Object.keys(declared ?? {});
    const headerLine = this.#wholeNumber('headerLine', 'the line of the header row, or 0 for none');
    const keepsTotals = (this.#wholeNumber('keepTotals', '1 or 0') ?? 0) > 0;
    const layout = tableLayout(head, { headerLine, names, needsTitles: declared !== null });
    this.#layout = layout;
    this.#header = declared === null ? null : rowHeader(layout, declared);
    const selected =
      column === null
        ? []
        : [typeof column === 'number' ? column - 1 : columnNamed(layout, column)];
    const plain = this.#header?.numbers ?? selected;
    const action = declared === null ? 'series' : 'rows';
    this.#filter = new RecordFilter(layout, { action, plain, keepsTotals });
    return { columns: plain, dataFrom: layout.dataFrom };
  }

  #wholeNumber(name: string, expected: string): number | null {
    const value = this.#parameter(name);
    if (value === undefined) return null;
    if (Number.isSafeInteger(value) && (value as number) >= 0) return value as number;
    const reason = `the parameter "${name}" is not a whole number: expected ${expected}`;
    throw new InputError({ code: 'INPUT_HEADER', reason });
  }

  /** The records that the program receives. Forms that pass on every record are only inspected. */
  #data(records: Uint8Array): Uint8Array {
    if (records.length === 0) return records;
    if (this.#filter === null) {
      const table = this.#table!;
      const [column, { column: found }] = [this.#column(), table.tally()];
      const names = typeof column === 'string' ? [column] : [];
      this.#layout = tableLayout(table.head()!, { headerLine: null, names, needsTitles: false });
      const plain = this.#form.kind === 'numbers' ? 'all' : found === null ? [] : [found - 1];
      this.#filter = new RecordFilter(this.#layout, {
        action: 'report',
        plain,
        keepsTotals: false,
      });
    }
    this.#watcher?.push(records, this.#layout!);
    return this.#filter.push(records);
  }

  /** The line of the file in which the first item begins, once there is one. */
  firstLine(): number {
    const layout = this.#layout;
    return layout?.lines[this.#form.kind === 'rows' ? layout.dataFrom : 0] ?? 1;
  }

  /**
   * The job's parameters: the given ones, with the column as a number, and with the column's number of
   * decimal places if none was given. Before {@link finish}, they depend on what has been read so far.
   * With these parameters, the same file gives the same items again.
   */
  parameters(): Uint8Array {
    const tally = this.#table?.tally();
    if (!isColumnForm(this.#form) || tally === undefined || tally.column === null)
      return this.#given;
    const { kind, column, digits, digitsMax } = this.#form;
    let text = withNumber(new TextDecoder().decode(this.#given), column, tally.column);
    const most = Math.min(tally.digits.length - 1, digitsMax);
    if (most >= 1 && this.#parameter(digits) === undefined) text = withMember(text, digits, most);
    // The column name located the header row. A column number cannot, so record the line.
    if (kind === 'series' && this.#layout!.isNamed)
      text = withMember(text, 'headerLine', this.#layout!.lines[this.#layout!.header!]!);
    return utf8(text);
  }

  /** Describes which line was used as the header row; null for forms that do not detect one. */
  reading(): string | null {
    const { kind } = this.#form;
    if (this.#layout === null || (kind !== 'rows' && kind !== 'series')) return null;
    const { rows, lines, header } = this.#layout;
    // The second sentence is a value in the released JSON of `verify`, so its wording stays.
    return header === null
      ? 'the table is read without a header row'
      : `line ${lines[header]} has the column titles: ${shownCells(rows[header]!)}`;
  }

  /** Warnings for the submitter about the input. */
  notes(): readonly string[] {
    const notes = [...(this.#text?.notes() ?? [])];
    const tally = this.#table?.tally();
    if (tally === undefined) return notes;
    if (isColumnForm(this.#form) && tally.column === null)
      return [
        `the program needs "${this.#form.column}", the number of a column from 1 or its name: ` +
          `--params '{"${this.#form.column}":1}'`,
      ];
    if (this.#layout !== null) notes.push(...this.#layoutNotes(this.#layout));
    const prefix = tally.column === null ? '' : `column ${tally.column}: `;
    const { others, firstOther } = tally;
    if (isColumnForm(this.#form)) {
      const { digits, finer } = this.#taken(this.#form, tally);
      if (finer > 0)
        notes.push(
          `${prefix}${several(finer, 'number has', 'numbers have')} more than ${digits} decimal places`,
        );
    }
    if (tally.doubtful !== null && tally.digits.length > 0)
      notes.push(
        `${prefix}line ${tally.doubtful.line} has ${tally.doubtful.text}, which is read as a number ` +
          'below 1000 with three decimals: write whole numbers without thousands separators',
      );
    const [currency, otherCurrency] = this.#table!.mixedCurrencies();
    if (currency && otherCurrency)
      notes.push(
        `${prefix}line ${currency.line} is in ${currency.symbol} and line ${otherCurrency.line} in ${otherCurrency.symbol}, ` +
          'but the program gets the numbers without their currencies: convert them to one currency',
      );
    if (firstOther !== null)
      notes.push(
        `${prefix}${several(others, 'cell holds', 'cells hold')} no number, the first in line ${firstOther.line}: ` +
          JSON.stringify(firstOther.text.slice(0, 80)),
      );
    return notes;
  }

  #layoutNotes({ rows, lines, header, doubtful }: TableLayout): readonly string[] {
    const { kind } = this.#form;
    const notes = [...(this.#header?.notes ?? []), ...this.#filter!.notes()];
    if (doubtful !== null && kind !== 'table') {
      const line = `line ${lines[doubtful]} ("${shownCells(rows[doubtful]!)}")`;
      const remedy =
        kind === 'series' ? `add "headerLine":${lines[doubtful]} to the parameters` : 'delete it';
      notes.unshift(
        header === null
          ? `${line} is read as data; if it is the header row, ${remedy}`
          : `${line} is read as the header row; if it is data, add "headerLine":0 to the parameters`,
      );
    }
    if (kind === 'table' && header !== null && this.#count > 1)
      notes.unshift(
        `only the first of ${this.#count} items has line ${lines[header]}: a program that needs ` +
          'column names gets them in every item with "input": {"kind":"rows"} in its program.json',
      );
    if (this.#table!.isWrongSeparator())
      notes.unshift(
        'the quotes in the table suggest a different separator from the one detected: name it in ' +
          'a first line, such as sep=,',
      );
    return notes;
  }

  /** The decimal places that the job uses, and how many numbers fit within them or have more. */
  #taken({ digits, digitsMax }: ColumnForm, tally: NumberTally) {
    const given = this.#parameter(digits);
    const most = Math.min(tally.digits.length - 1, digitsMax);
    const taken = typeof given === 'number' ? given : Math.max(most, 0);
    const sum = (counts: readonly number[]): number => counts.reduce((all, one) => all + one, 0);
    const fitting = sum(tally.digits.slice(0, taken + 1));
    return { digits: taken, fitting, finer: sum(tally.digits) - fitting };
  }

  /** Refuses a table without any usable number. */
  #check(table: TableReader): void {
    const tally = table.tally();
    if (isColumnForm(this.#form) && tally.column === null) return;
    const column = String(this.#column() ?? 'any');
    if (tally.digits.length === 0) {
      mark('X113');
      const { title, columns } = tally;
      const reason =
        tally.column !== null && tally.column > columns
          ? `the table has ${columns} columns: ${table.firstRow()}`
          : `not a single number; the table begins with: ${table.firstRow()}${
              title === null ? '' : `; line ${title.line} has ${JSON.stringify(title.text)}`
            }`;
      throw new InputError({ code: 'INPUT_COLUMN', column, reason });
    }
    if (!isColumnForm(this.#form)) return;
    const { digits, fitting } = this.#taken(this.#form, tally);
    if (fitting > 0) return;
    const reason =
      `all its numbers have more than ${digits} decimal places: ` +
      `give more in "${this.#form.digits}"`;
    throw new InputError({ code: 'INPUT_COLUMN', column, reason });
  }
}

function refuseTypedRows({ kind }: InputForm): void {
  if (kind !== 'rows-2') return;
  const reason =
    'the input form "rows-2" reads files only: for a collection, declare "rows" in program.json';
  throw new ProgramError('PROGRAM_MANIFEST', 0, reason);
}

function several(count: number, one: string, many: string): string {
  return `${count} ${count === 1 ? one : many}`;
}

/**
 * The parameters for a table that a program wrote: every record is data, except for the header row in
 * the first line, if there is one. Parameters that are already set are left unchanged.
 */
export function everyRowParameters(
  form: InputForm,
  parameters: string,
  hasTitles: boolean,
): string {
  refuseTypedRows(form);
  if (form.kind !== 'rows' && form.kind !== 'series') return parameters;
  const isNamed = form.kind === 'series' && typeof givenValue(parameters, form.column) === 'string';
  const wanted = { ...(isNamed && !hasTitles ? {} : { headerLine: +hasTitles }), keepTotals: 1 };
  return Object.entries(wanted).reduce(
    (text, [name, value]) =>
      givenValue(text, name) === undefined ? withMember(text, name, value) : text,
    parameters === '' ? '{}' : parameters,
  );
}

/** The text of a JSON object with one more member at its end. */
function withMember(parameters: string, name: string, value: number): string {
  const text = parameters.trimEnd();
  if (!text.endsWith('}')) return parameters;
  const open = text.slice(0, -1).trimEnd();
  return `${open}${open.endsWith('{') ? '' : ','}"${name}":${value}}`;
}

/** Length of the header row and index line at the start of an item. Any part of the item needs it too. */
export function headerLength(item: Uint8Array, form: InputForm): number {
  const line = isRowsForm(form) || isNumberedForm(form) ? item.indexOf(0x0a) + 1 : 0;
  if (!isNumberedForm(form) || !form.header) return line;
  return new RowScanner().rowEnd(item, line) ?? item.length;
}

/** Number of lines in the file for an item or its beginning; a newline in a cell is written as `\n`. */
export function linesOfFile(item: Uint8Array, form: InputForm): number {
  const records = item.subarray(headerLength(item, form));
  return lineEnds(records) + (isTableForm(form) ? escapedLineEnds(records) : 0);
}

/** The value of a parameter; undefined if the text is not a JSON object. */
export function givenValue(parameters: string, name: string): unknown {
  const given = tryOrNull(() => parseJson(parameters));
  return (given as Readonly<Record<string, unknown>> | null)?.[name];
}

const jsonToken = /"(?:[^"\\]|\\.)*"|[{}[\]:,]|[^\s{}[\]:,"]+/g;

/** The parameters with a number instead of a name; the rest of the text is unchanged. */
function withNumber(parameters: string, name: string, value: number): string {
  const tokens = [...parameters.matchAll(jsonToken)];
  let depth = 0;
  let found: RegExpExecArray | undefined;
  for (const [at, [token]] of tokens.entries()) {
    if (token === '{' || token === '[') depth += 1;
    else if (token === '}' || token === ']') depth -= 1;
    // If a name occurs twice, the last occurrence wins.
    else if (depth === 1 && tokens[at + 1]?.[0] === ':' && JSON.parse(token) === name)
      found = tokens[at + 2];
  }
  if (found === undefined || !found[0].startsWith('"')) return parameters;
  const end = found.index + found[0].length;
  return `${parameters.slice(0, found.index)}${value}${parameters.slice(end)}`;
}
