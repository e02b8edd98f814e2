/** Rewrites the XML of a sheet, so that read-excel-file returns every cell with its exact value. */
import { joinBytes, utf8 } from '../../../protocol/bytes.ts';
import type { FileSource } from '../source.ts';
import { numberText } from './numbers.ts';
import { tooLarge, type Workbook } from './workbook.ts';
import { damaged } from './zip.ts';

/** The library fills the rectangle from A1 to the last cell, however few cells have values. */
const gridCellsMax = 2 ** 24;
/** Excel's own limits. */
const rowsMax = 1_048_576;
const columnsMax = 16_384;
const uncalculated = '#UNCALCULATED!';

const referencePattern = /\sr\s*=\s*["']([A-Z]*)(\d+)/;
const typePattern = /\st\s*=\s*["'](\w+)/;
const stylePattern = /\ss\s*=\s*["'](\d+)/;
const valuePattern = /<(?:\w+:)?v(?:[\s/][^<>]*)?>([^<]*)/;
const formulaPattern = /<(?:\w+:)?f[\s/>]/;

export type SheetSource = Pick<FileSource, 'path' | 'note'>;
type SheetCell = {
  readonly row: number;
  readonly column: number;
  readonly tag: string;
  readonly content: string;
};

/** Normalizes line ends, drops comments and escapes CDATA sections, as an XML parser has to. */
export function plainXml(xml: string): string {
  const escaped = (_: string, text = ''): string =>
    text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
  // The library cuts character references to 16 bits.
  const astral = (reference: string, digits: string): string => {
    const code = Number(`0${digits}`);
    return code > 0xffff && code <= 0x10_ffff ? String.fromCodePoint(code) : reference;
  };
  return xml
    .slice(xml.search(/<[^?]|$/))
    .replace(/\r\n?/g, '\n')
    .replace(/<!\[CDATA\[(.*?)(?:\]\]>|$)|<!--.*?(?:-->|$)/gs, escaped)
    .replace(/&#(x[\da-fA-F]{5,8}|\d{5,8});/g, astral);
}

/** Yields the cells that have content. A row or cell without a reference follows the one before it. */
function* cellsOf(xml: string, path: string): Generator<SheetCell> {
  const tags = /<(\/?(?:\w+:)?(row|c|sheetData))(?=[\s/>])[^<>]*>/g;
  let [row, column] = [0, 0];
  for (let found = tags.exec(xml); found !== null; found = tags.exec(xml)) {
    const [tag, name, kind] = found;
    if (kind === 'sheetData' && (tag[1] === '/' || tag.endsWith('/>'))) return;
    if (kind === 'sheetData' || tag[1] === '/') continue;
    const reference = referencePattern.exec(tag);
    if (reference !== null) {
      [row, column] = [Number(reference[2]), 0];
      for (const letter of reference[1]!) column = 26 * column + letter.charCodeAt(0) - 64;
    } else if (kind === 'row') [row, column] = [row + 1, 0];
    else column++;
    if (kind === 'row' || tag.endsWith('/>')) continue;
    const end = xml.indexOf(`</${name}`, tags.lastIndex);
    if (end < 0 || row < 1 || column < 1) break;
    yield { row, column, tag, content: xml.slice(tags.lastIndex, end) };
    tags.lastIndex = end + 1;
  }
  throw damaged(path, 'the sheet is incomplete');
}

function columnName(column: number): string {
  const letter = String.fromCharCode(65 + ((column - 1) % 26));
  return column > 26 ? columnName(Math.floor((column - 1) / 26)) + letter : letter;
}

/** Numbers, dates, booleans and errors become the strings that the CSV will have. */
export function rewrittenSheet(
  xml: string,
  book: Workbook,
  { path, note }: SheetSource,
): Uint8Array {
  const pieces: Uint8Array[] = [];
  const errors = { count: 0, first: '' };
  const missing = { count: 0, first: '' };
  const formulas = { count: 0, zeros: 0 };
  let text = '<sheetData><row r="1">';
  let [lastRow, width] = [1, 0];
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
    const reference = columnName(column) + row;
    if (isFormula) formulas.count++;
    if (isFormula && value === '0') formulas.zeros++;
    if (row !== lastRow) text += `</row><row r="${row}">`;
    lastRow = row;
    if (isInline) text += `<c r="${reference}" t="inlineStr">${content}</c>`;
    else if (value === undefined) {
      if (missing.count++ === 0) missing.first = reference;
      text += `<c r="${reference}"><v>${uncalculated}</v></c>`;
    } else {
      if (type === 'e' && errors.count++ === 0)
        errors.first = `${value.slice(0, 20)} in ${reference}`;
      const kept = type === 's' || type === 'str' ? ` t="${type}"` : '';
      text += `<c r="${reference}"${kept}><v>${valueText(value, type, tag, book)}</v></c>`;
    }
    if (text.length < 65_536) continue;
    pieces.push(utf8(text));
    text = '';
  }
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
  return joinBytes([...pieces, utf8(`${text}</row></sheetData>`)]);
}

function valueText(value: string, type: string, tag: string, book: Workbook): string {
  if (type === 'b') return `${value === '1' || value.toLowerCase() === 'true'}`;
  if (type === 'd') return value.replace('T', ' ').trim();
  if (type !== 'n') return value;
  const kind = book.kinds[Number(stylePattern.exec(tag)?.[1] ?? 0)] ?? 'number';
  return numberText(value, kind, book.is1904);
}
