/** Chooses one sheet of an Excel workbook, and reads its cells. */
import { utf8 } from '../../../protocol/bytes.ts';
import { SqlError } from '../../base/sql-error.ts';
import type { SeekableFile } from './source.ts';
import { readCells, type SheetCells, type SheetSource, sharedStringsOf } from './workbook/cells.ts';
import { openWorkbook, type Sheet, tooLarge, type Workbook, xmlText } from './workbook/workbook.ts';

/** The XML of the sheet and its shared strings, which are held in memory. */
const xmlBytesMax = 128 * 2 ** 20;
/** Larger sheets, and the sheets after this many, are assumed to have data. */
const probedBytesMax = 2 ** 20;
const probedSheetsMax = 100;
const namedSheetsMax = 20;

/** @throws SqlError SQL_TABLE, INPUT_TOO_LARGE; ClientError INPUT_DAMAGED */
export async function readSheet(
  file: SeekableFile,
  sheet: string | undefined,
  source: SheetSource,
): Promise<SheetCells> {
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
  const strings = sharedStringsOf(shared?.bytes ? xmlText(await shared.read()) : '', path);
  const xml = xmlText(await chosen.part.read());
  return readCells({ name: chosen.name, xml }, strings, book, source);
}

/** Version 2 of the reader reads a sheet as this CSV file. */
export async function* sheetAsCsv(sheet: SheetCells): AsyncGenerator<Uint8Array> {
  let chunk = '';
  for (let row = 1; row <= sheet.height; row++) {
    chunk += `${sheet.row(row).map(csvCell).join(',')}\n`;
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
