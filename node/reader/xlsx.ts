/** Converts one sheet of an Excel workbook to CSV, which is then read like any other CSV file. */
import { zipSync } from 'fflate';
import { readSheet } from 'read-excel-file/universal';
import { utf8 } from '../../protocol/bytes.ts';
import { SqlError } from '../base/sql-error.ts';
import type { SeekableFile } from './source.ts';
import { rewrittenRows, type SheetSource, sharedStringsOf } from './workbook/cells.ts';
import { openWorkbook, type Sheet, tooLarge, type Workbook, xmlText } from './workbook/workbook.ts';
import { damaged } from './workbook/zip.ts';

/** The XML of the sheet and its shared strings, which are held in memory. */
const xmlBytesMax = 128 * 2 ** 20;
/** The CSV is held in memory until the width of the sheet is known. */
const csvLengthMax = 128 * 2 ** 20;
/** Larger sheets, and the sheets after this many, are assumed to have data. */
const probedBytesMax = 2 ** 20;
const probedSheetsMax = 100;
const namedSheetsMax = 20;

/** @throws SqlError SQL_TABLE, INPUT_TOO_LARGE; ClientError INPUT_DAMAGED */
export async function* sheetAsCsv(
  file: SeekableFile,
  sheet: string | undefined,
  source: SheetSource,
): AsyncGenerator<Uint8Array> {
  const { path } = source;
  const book = await openWorkbook(file, path);
  const chosen =
    sheet === undefined ? await defaultSheet(book, source) : namedSheet(book, sheet, path);
  const { sharedStrings: shared } = book;
  if (chosen.part.bytes + (shared?.bytes ?? 0) > xmlBytesMax)
    throw tooLarge(
      path,
      `${xmlBytesMax / 2 ** 20} MiB for the decompressed XML of a sheet and its strings`,
    );
  const strings = shared?.bytes ? sharedStringsOf(xmlText(await shared.read()), path) : [];
  const lines: { readonly text: string; readonly cells: number }[] = [];
  let width = 0;
  let length = 0;
  for (const { xml, rowsBefore } of rewrittenRows(
    xmlText(await chosen.part.read()),
    strings,
    book,
    source,
  ))
    for (const row of await rowsOf(xml, path)) {
      while (lines.length < rowsBefore) lines.push({ text: '', cells: 1 });
      const text = row.map((cell, at) => csvCell(`${cell ?? ''}`, at)).join(',');
      lines.push({ text, cells: row.length });
      width = Math.max(width, row.length);
      length += text.length;
      if (length > csvLengthMax)
        throw tooLarge(path, `${csvLengthMax / 2 ** 20} MiB for the text of a sheet`);
    }
  let chunk = '';
  for (const { text, cells } of lines) {
    chunk += `${text}${','.repeat(width - cells)}\n`;
    if (chunk.length < 65_536) continue;
    yield utf8(chunk);
    chunk = '';
  }
  yield utf8(chunk);
}

/** A `#` at the start of a line is quoted, so that the row is not taken for a comment. */
function csvCell(text: string, column: number): string {
  return /[",\r\n]/.test(text) || (column === 0 && text[0] === '#')
    ? `"${text.replaceAll('"', '""')}"`
    : text;
}

function namesOf(sheets: readonly Sheet[]): string {
  const names = sheets
    .slice(0, namedSheetsMax)
    .map(({ name, isVisible }) => JSON.stringify(name) + (isVisible ? '' : ' (hidden)'));
  return (
    names.join(', ') +
    (sheets.length > names.length ? ` and ${sheets.length - names.length} more` : '')
  );
}

function namedSheet({ sheets }: Workbook, name: string, path: string): Sheet {
  const sheet = sheets.find((one) => one.name.toLowerCase() === name.toLowerCase());
  if (sheet !== undefined) return sheet;
  throw new SqlError(
    'SQL_TABLE',
    `${path} has no sheet ${JSON.stringify(name)}: set --sheet to one of ${namesOf(sheets)}`,
  );
}

async function defaultSheet({ sheets }: Workbook, { path, note }: SheetSource): Promise<Sheet> {
  const filled: Sheet[] = [];
  for (const [at, sheet] of sheets.entries()) {
    const isAssumed = at >= probedSheetsMax || sheet.part.bytes > probedBytesMax;
    if (isAssumed || /<(\w+:)?(v|is|f)[\s>]/.test(xmlText(await sheet.part.read())))
      filled.push(sheet);
  }
  const chosen = [...filled, ...sheets].find(({ isVisible }) => isVisible) ?? sheets[0];
  if (chosen === undefined)
    throw new SqlError('SQL_TABLE', `${path} is a workbook without worksheets`);
  const others = filled.filter((sheet) => sheet !== chosen);
  if (others.length > 0)
    note(
      `only the sheet ${namesOf([chosen])} is read, not ${namesOf(others)}; choose a sheet with --sheet`,
    );
  return chosen;
}

/** Reads checked and rewritten rows, by passing them to the library as a workbook of their own. */
function rowsOf(xml: string, path: string): Promise<readonly (readonly unknown[])[]> {
  const type = 'http://schemas.openxmlformats.org/officeDocument/2006/relationships/worksheet';
  const parts = {
    'xl/workbook.xml': utf8('<sheets><sheet name="1" id="1"/></sheets>'),
    'xl/_rels/workbook.xml.rels': utf8(
      `<Relationships><Relationship Id="1" Type="${type}" Target="1.xml"/></Relationships>`,
    ),
    'xl/1.xml': utf8(xml),
  };
  const options = { trim: false, parseNumber: (text: string): string => text };
  return readSheet(zipSync(parts, { level: 0, mtime: '2000-01-01' }), 1, options).catch(
    (cause: unknown) => {
      throw damaged(path, cause);
    },
  );
}
