/** Rewrites the XML of a sheet, so that read-excel-file returns every cell with its exact value. */
import type { FormatContext } from '../source.ts';
import { numberText } from './numbers.ts';
import { tooLarge, type Workbook } from './workbook.ts';
import { damaged } from './zip.ts';

/** The CSV fills the rectangle from A1 to the last cell, however few cells have values. */
const gridCellsMax = 2 ** 24;
/** Excel's own limits. */
const rowsMax = 1_048_576;
const columnsMax = 16_384;
/** Bounds the time for a sheet. */
const elementsMax = 5_000_000;
/** In characters of XML. The library reads one batch of whole rows at a time, which bounds its memory. */
const batchLength = 128 * 1_024;
const rowLengthMax = 8 * 2 ** 20;
/** Many cells can refer to one long shared string. */
const sheetLengthMax = 384 * 2 ** 20;
const uncalculated = '#UNCALCULATED!';

const referencePattern = /\sr\s*=\s*["']([A-Z]*)(\d+)/;
const typePattern = /\st\s*=\s*["'](\w+)/;
const stylePattern = /\ss\s*=\s*["'](\d+)/;
const valuePattern = /<(?:\w+:)?v(?:[\s/][^<>]*)?>([^<]*)/;
const formulaPattern = /<(?:\w+:)?f[\s/>]/;

export type SheetSource = Pick<FormatContext, 'path' | 'note'>;
type SheetCell = {
  readonly row: number;
  readonly column: number;
  readonly tag: string;
  readonly content: string;
};

/** Consecutive rows of a sheet, numbered from 1. */
export type SheetBatch = { readonly xml: string; readonly rowsBefore: number };

/** Normalizes line ends, drops comments and escapes CDATA sections, as an XML parser has to. */
function plainXml(xml: string): string {
  const escaped = (_: string, text = ''): string =>
    text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
  // The library cuts character references to 16 bits.
  const astral = (reference: string, digits: string): string => {
    const code = Number(`0${digits}`);
    return code > 0xffff && code <= 0x10_ffff ? String.fromCodePoint(code) : reference;
  };
  if (!/\r|<!|&#/.test(xml)) return xml;
  return xml
    .replace(/\r\n?/g, '\n')
    .replace(/<!\[CDATA\[(.*?)(?:\]\]>|$)|<!--.*?(?:-->|$)/gs, escaped)
    .replace(/&#(x[\da-fA-F]{5,8}|\d{5,8});/g, astral);
}

type XmlElement = { readonly name: string; readonly tag: string; readonly content: string };

/** Yields the elements named `inner` with their content, and the start tags of rows, until `outer` ends. */
function* elementsOf(
  xml: string,
  outer: string,
  inner: string,
  path: string,
): Generator<XmlElement> {
  const tags = new RegExp(
    `<(?:!--|!\\[CDATA\\[|/?(?:\\w+:)?(${inner}|row|${outer})(?=[\\s/>])[^<>]*>)`,
    'g',
  );
  let opening = '';
  let start = 0;
  for (let found = tags.exec(xml); found !== null; found = tags.exec(xml)) {
    const [tag, name] = found;
    const isEnd = tag[1] === '/';
    const isEmpty = tag.endsWith('/>');
    if (name === undefined) {
      tags.lastIndex =
        xml.indexOf(tag === '<!--' ? '-->' : ']]>', tags.lastIndex) + 1 || xml.length;
    } else if (name === outer) {
      if (isEnd || isEmpty) return;
    } else if (name === 'row' || isEmpty) {
      if (!isEnd) yield { name, tag, content: '' };
    } else if (isEnd) {
      if (found.index - start > rowLengthMax) throw rowTooLarge(path);
      yield { name, tag: opening, content: plainXml(xml.slice(start, found.index)) };
      start = tags.lastIndex;
    } else [opening, start] = [tag, tags.lastIndex];
  }
  throw damaged(path, `the element ${outer} is incomplete`);
}

function rowTooLarge(path: string): Error {
  return tooLarge(path, `${rowLengthMax / 2 ** 20} MiB for the XML of one row`);
}

/** A quick count, so that an oversized part is refused before the slow work begins. */
function checkCount(xml: string, pattern: RegExp, path: string): void {
  for (let count = 1; pattern.test(xml); count++)
    if (count > elementsMax) throw tooLarge(path, `${elementsMax} values in a sheet`);
}

/** The XML of each shared string, which is the same as that of a string inside a cell. */
export function sharedStringsOf(xml: string, path: string): readonly string[] {
  checkCount(xml, /<(?:\w+:)?si[\s/>]/g, path);
  return Array.from(elementsOf(xml, 'sst', 'si', path), ({ content }) => content);
}

/** Yields the cells that have content. A row or cell without a reference follows the one before it. */
function* cellsOf(xml: string, path: string): Generator<SheetCell> {
  checkCount(xml, /<\/(?:\w+:)?c\s*>/g, path);
  let row = 0;
  let column = 0;
  for (const { name, tag, content } of elementsOf(xml, 'sheetData', 'c', path)) {
    const reference = referencePattern.exec(tag);
    if (reference !== null) {
      [row, column] = [Number(reference[2]), 0];
      for (const letter of reference[1]!) column = 26 * column + letter.charCodeAt(0) - 64;
    } else if (name === 'row') [row, column] = [row + 1, 0];
    else column++;
    if (content !== '') yield { row, column, tag, content };
  }
}

function columnName(column: number): string {
  const letter = String.fromCharCode(65 + ((column - 1) % 26));
  return column > 26 ? columnName(Math.floor((column - 1) / 26)) + letter : letter;
}

/** Numbers, dates, booleans and errors become the strings that the CSV will have. */
export function* rewrittenRows(
  xml: string,
  strings: readonly string[],
  book: Workbook,
  { path, note }: SheetSource,
): Generator<SheetBatch> {
  const errors = { count: 0, first: '' };
  const missing = { count: 0, first: '' };
  const formulas = { count: 0, zeros: 0 };
  let text = '';
  let lastRow = 1;
  let rowsBefore = 0;
  let width = 0;
  let length = 0;
  const batch = (): SheetBatch => ({
    xml: `<sheetData><row r="1">${text}</row></sheetData>`,
    rowsBefore,
  });
  for (const { row, column, tag, content } of cellsOf(xml, path)) {
    const type = typePattern.exec(tag)?.[1] ?? 'n';
    const isFormula = formulaPattern.test(content);
    let value = valuePattern.exec(content)?.[1];
    if (type !== 'str' && type !== 'inlineStr') value = value?.trim() || undefined;
    const isInline = /<(?:\w+:)?is[\s>]/.test(content);
    if (value === undefined && !isFormula && !isInline) continue;
    width = Math.max(width, column);
    if (row > rowsMax || width > columnsMax || row * width > gridCellsMax)
      throw tooLarge(
        path,
        `${gridCellsMax} cells, ${rowsMax} rows or ${columnsMax} columns from A1 to the last cell of a sheet`,
      );
    if (row < lastRow || column < 1) throw damaged(path, 'a cell is out of order');
    if (row > lastRow && text.length >= batchLength) {
      length += text.length;
      if (length > sheetLengthMax)
        throw tooLarge(
          path,
          `${sheetLengthMax / 2 ** 20} MiB for a sheet with its strings filled in`,
        );
      yield batch();
      [text, rowsBefore] = ['', row - 1];
    } else if (row > lastRow) text += `</row><row r="${row - rowsBefore}">`;
    lastRow = row;
    if (isFormula) formulas.count++;
    if (isFormula && value === '0') formulas.zeros++;
    const letters = columnName(column);
    text += `<c r="${letters}${row - rowsBefore}"`;
    if (isInline) text += ` t="inlineStr">${content}</c>`;
    else if (value === undefined) {
      if (missing.count++ === 0) missing.first = letters + row;
      text += `><v>${uncalculated}</v></c>`;
    } else if (type === 's') {
      const string = strings[Number(value)];
      if (string === undefined) throw damaged(path, 'a shared string is missing');
      text += ` t="inlineStr"><is>${string}</is></c>`;
    } else {
      if (type === 'e' && errors.count++ === 0)
        errors.first = `${value.slice(0, 20)} in ${letters}${row}`;
      text += `${type === 'str' ? ' t="str"' : ''}><v>${valueText(value, type, tag, book)}</v></c>`;
    }
    if (text.length > batchLength + rowLengthMax) throw rowTooLarge(path);
  }
  yield batch();
  const cells = (count: number): string => (count === 1 ? '1 cell has' : `${count} cells have`);
  const advice = 'open the file in a spreadsheet program, recalculate it and save it';
  if (errors.count > 0)
    note(`${cells(errors.count)} an error instead of a value, starting with ${errors.first}`);
  if (missing.count > 0)
    note(
      `${cells(missing.count)} a formula without a saved result, starting with ${missing.first}; such a cell is read as ${uncalculated} until you ${advice}`,
    );
  if (book.needsCalculation && formulas.zeros > 0 && formulas.zeros === formulas.count)
    note(`every formula has the saved result 0, and was probably never calculated: ${advice}`);
}

function valueText(value: string, type: string, tag: string, book: Workbook): string {
  if (type === 'b') return `${value === '1' || value.toLowerCase() === 'true'}`;
  if (type === 'd') return value.replace('T', ' ').trim();
  if (type !== 'n') return value;
  const kind = book.kinds[Number(stylePattern.exec(tag)?.[1] ?? 0)] ?? 'number';
  return numberText(value, kind, book.is1904);
}
