/** Reads the cells of a sheet with their types. Released readers depend on the text of every cell. */
import { cutText, oneLine } from '../../../base/text.ts';
import type { FormatContext } from '../source.ts';
import { numberText } from './numbers.ts';
import { tooLarge, type Workbook } from './workbook.ts';
import { scanElements, stringIn, withoutEntities, withoutEscapes } from './xml.ts';
import { damaged } from './zip.ts';

/** The rows fill the rectangle from A1 to the last cell, however few cells have values. */
const gridCellsMax = 2 ** 24;
/** Excel's own limits. */
const rowsMax = 1_048_576;
const columnsMax = 16_384;
/** Bounds the time and the memory for a sheet. */
const valuesMax = 5_000_000;
/** Many cells can refer to one long shared string. */
const textLengthMax = 128 * 2 ** 20;
const uncalculated = '#UNCALCULATED!';

const referencePattern = /\sr\s*=\s*["']([A-Z]*)(\d+)/;
const typePattern = /\st\s*=\s*["'](\w+)/;
const stylePattern = /\ss\s*=\s*["'](\d+)/;
const hiddenPattern = /\shidden\s*=\s*["'](1|true)/;
const valuePattern = /<(?:\w+:)?v(?:[\s/][^<>]*)?>([^<]*)/;
const formulaPattern = /<(?:\w+:)?f[\s/>]/;
const mergePattern =
  /<(?:\w+:)?mergeCell\s+ref\s*=\s*["']([A-Z]{1,3})(\d{1,7}):([A-Z]{1,3})(\d{1,7})/g;
/** Nearly all cells are written like this, and one match is much faster than the patterns above. */
const plainCell =
  /<c r="([A-Z]+)(\d+)"(?: s="(\d+)")?(?: t="(\w+)")?>(?:<v>([\w.+-]{1,99})<\/v>|<is><t>([^<&\r]{1,999})<\/t><\/is>)<\/c>/y;

export type SheetSource = Pick<FormatContext, 'path' | 'note' | 'lose'>;

/** A `clock` is a time or a duration. Dates and booleans are `text`, in a spelling that has one meaning. */
export type SheetCellType = 'number' | 'clock' | 'text';

export type MergedRange = Readonly<Record<'top' | 'left' | 'bottom' | 'right', number>>;

/** The cells that have values, row by row. Rows count from 1, and columns from 0. */
export class SheetCells {
  readonly texts: string[] = [];
  readonly types: SheetCellType[] = [];
  readonly columns: number[] = [];
  /** For each row, the index after its last cell. */
  readonly ends: number[] = [0];
  readonly hiddenRows = new Set<number>();
  readonly merged: MergedRange[] = [];
  /** As a formula would write it. */
  readonly name: string;
  width = 0;
  textLength = 0;

  constructor(name: string) {
    const shown = oneLine(cutText(name, 80));
    this.name = /^[\p{L}\w]+$/u.test(shown) ? shown : `'${shown.replaceAll("'", "''")}'`;
  }

  get height(): number {
    return this.ends.length - 1;
  }

  add(row: number, column: number, text: string, type: SheetCellType): void {
    if (text === '') return;
    while (this.ends.length < row) this.ends.push(this.texts.length);
    this.ends[row] = this.texts.push(text);
    this.types.push(type);
    this.columns.push(column);
    this.width = Math.max(this.width, column + 1);
    this.textLength += text.length;
  }

  /** The cells of a row, with an empty string for each empty cell. */
  row(row: number): string[] {
    const texts = new Array<string>(this.width).fill('');
    for (let at = this.ends[row - 1]!; at < this.ends[row]!; at++)
      texts[this.columns[at]!] = this.texts[at]!;
    return texts;
  }

  /** Such as `Orders!C7`, or `Orders!7:7` for a whole row. */
  address(row: number, column?: number): string {
    return `${this.name}!${column === undefined ? `${row}:` : columnName(column)}${row}`;
  }
}

export function columnName(column: number): string {
  const letter = String.fromCharCode(65 + (column % 26));
  return column >= 26 ? columnName(Math.floor(column / 26) - 1) + letter : letter;
}

function columnIndex(letters: string): number {
  let number = 0;
  for (let at = 0; at < letters.length; at++) number = 26 * number + letters.charCodeAt(at) - 64;
  return number - 1;
}

/** Returns a function that finds a string by its index. Strings of other sheets are never decoded. */
export function sharedStringsOf(xml: string, path: string): (index: number) => string {
  const strings: string[] = [];
  const visit = (_name: string, _tag: string, content: string): void => {
    if (strings.push(content) > valuesMax) throw tooLarge(path, `${valuesMax} values in a sheet`);
  };
  if (xml !== '') scanElements(xml, path, { outer: 'sst', inner: 'si', visit });
  const isDecoded = new Uint8Array(strings.length);
  return (index) => {
    if (strings[index] === undefined) throw damaged(path, 'a shared string is missing');
    if (!isDecoded[index]) strings[index] = stringIn(`<is>${strings[index]}</is>`, path);
    isDecoded[index] = 1;
    return strings[index];
  };
}

export function readCells(
  { name, xml }: { readonly name: string; readonly xml: string },
  sharedString: (index: number) => string,
  book: Workbook,
  { path, note, lose }: SheetSource,
): SheetCells {
  const sheet = new SheetCells(name);
  const errors = { count: 0, first: '' };
  const missing = { count: 0, first: '' };
  const formulas = { count: 0, zeros: 0 };
  // A row or cell without a reference follows the one before it.
  let row = 0;
  let column = -1;
  let lastPlace = columnsMax - 1;
  const add = (text: string, type: SheetCellType = 'text'): void => {
    const width = Math.max(sheet.width, column + 1);
    if (row > rowsMax || width > columnsMax || row * width > gridCellsMax)
      throw tooLarge(
        path,
        `${gridCellsMax} cells, ${rowsMax} rows or ${columnsMax} columns from A1 to the last cell of a sheet`,
      );
    const place = row * columnsMax + column;
    if (place <= lastPlace || column < 0) throw damaged(path, 'a cell is out of order');
    lastPlace = place;
    sheet.add(row, column, text, type);
    if (sheet.texts.length > valuesMax) throw tooLarge(path, `${valuesMax} values in a sheet`);
    if (sheet.textLength > textLengthMax)
      throw tooLarge(path, `${textLengthMax / 2 ** 20} MiB for the text of a sheet`);
  };
  const addValue = (value: string, type = 'n', style = '0'): void => {
    if (type === 'n') {
      const kind = book.kinds[Number(style)] ?? 'number';
      const text = numberText(value, kind, book.is1904);
      if (/^-?\d+(?:\.\d+)?(?:e[+-]\d+)?$/.test(text)) add(text, 'number');
      else add(withoutEntities(text), /^-?\d+:\d\d:\d\d(?:\.\d+)?$/.test(text) ? 'clock' : 'text');
    } else if (type === 's') add(sharedString(Number(value)));
    else if (type === 'str') add(withoutEscapes(withoutEntities(value)));
    else if (type === 'b') add(`${value === '1' || value.toLowerCase() === 'true'}`);
    else add(withoutEntities(type === 'd' ? value.replace('T', ' ').trim() : value));
    if (type === 'e' && errors.count++ === 0)
      errors.first = `${value.slice(0, 20)} in ${sheet.address(row, column)}`;
  };
  const moveTo = (reference: RegExpExecArray): void => {
    column = columnIndex(reference[1]!);
    row = Number(reference[2]);
  };
  const shortcut = (offset: number): number => {
    let end = offset;
    plainCell.lastIndex = offset;
    for (let cell = plainCell.exec(xml); cell !== null; cell = plainCell.exec(xml)) {
      moveTo(cell);
      if (cell[5] === undefined) add(withoutEscapes(cell[6]!));
      else addValue(cell[5], cell[4], cell[3]);
      end = plainCell.lastIndex;
    }
    return end;
  };
  const visit = (element: string, tag: string, content: string): void => {
    const reference = referencePattern.exec(tag);
    if (reference !== null) moveTo(reference);
    else if (element === 'row') [row, column] = [row + 1, -1];
    else column++;
    if (element === 'row' && row <= rowsMax && hiddenPattern.test(tag)) sheet.hiddenRows.add(row);
    if (content === '') return;
    const type = typePattern.exec(tag)?.[1];
    const isFormula = formulaPattern.test(content);
    let value = valuePattern.exec(content)?.[1];
    if (type !== 'str' && type !== 'inlineStr') value = value?.trim() || undefined;
    if (isFormula) formulas.count++;
    if (isFormula && value === '0') formulas.zeros++;
    if (/<(?:\w+:)?is[\s>]/.test(content)) add(stringIn(content, path));
    else if (value !== undefined) addValue(value, type, stylePattern.exec(tag)?.[1]);
    else if (isFormula) {
      add(uncalculated);
      if (missing.count++ === 0) missing.first = sheet.address(row, column);
    }
  };
  const end = scanElements(xml, path, { outer: 'sheetData', inner: 'c', visit, shortcut });
  for (const [, left, top, right, bottom] of xml.slice(end).matchAll(mergePattern))
    sheet.merged.push({
      top: Number(top),
      left: columnIndex(left!),
      bottom: Number(bottom),
      right: columnIndex(right!),
    });
  const cells = (count: number): string => (count === 1 ? '1 cell has' : `${count} cells have`);
  const advice = 'open the file in a spreadsheet program, recalculate it and save it';
  if (errors.count > 0)
    note(`${cells(errors.count)} an error instead of a value, starting with ${errors.first}`);
  if (missing.count > 0)
    note(
      `${cells(missing.count)} a formula without a saved result, starting with ${missing.first}; such a cell is read as ${uncalculated} until you ${advice}`,
    );
  if (book.needsCalculation && formulas.zeros > 0 && formulas.zeros === formulas.count)
    lose(
      'zero-formulas',
      `every formula of ${sheet.name} has the saved result 0, and was probably never calculated: ${advice}`,
    );
  return sheet;
}
