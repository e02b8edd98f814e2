/** Writes small workbooks, and reads a file with a version of the reader. */
import { zipSync } from 'fflate';
import { TableColumns } from '../../../node/engines/reader/columns.ts';
import type { ReadOptions } from '../../../node/engines/reader/options.ts';
import { readFile } from '../../../node/engines/reader/read-file.ts';
import { splitRows } from '../../../node/engines/reader/rows.ts';
import { columnName } from '../../../node/engines/reader/workbook/cells.ts';
import { memoryFile } from '../../../node/program/input.ts';
import { utf8 } from '../../../protocol/bytes.ts';

/** `day` is the serial number of a date, and `shared` the index of a shared string. */
export type TestCell =
  | string
  | number
  | null
  | { hours: number }
  | { day: number }
  | { shared: number };
export type TestSheet = readonly (readonly TestCell[])[];

function cellXml(cell: TestCell, address: string): string {
  if (cell === null) return '';
  const start = `<c r="${address}"`;
  if (typeof cell === 'number') return `${start}><v>${cell}</v></c>`;
  if (typeof cell === 'string')
    return `${start} t="inlineStr"><is><t>${cell.replaceAll('&', '&amp;').replaceAll('<', '&lt;')}</t></is></c>`;
  if ('hours' in cell) return `${start} s="1"><v>${cell.hours / 24}</v></c>`;
  return 'day' in cell
    ? `${start} s="2"><v>${cell.day}</v></c>`
    : `${start} t="s"><v>${cell.shared}</v></c>`;
}

/** @param edit - Changes the XML of each sheet. */
export function workbook(
  sheets: Readonly<Record<string, TestSheet>>,
  edit: (xml: string) => string = (xml) => xml,
  strings: readonly string[] = [],
): Uint8Array {
  const names = Object.keys(sheets);
  const links = names.map(
    (_, at) => `<Relationship Id="${at}" Type="/worksheet" Target="${at}.xml"/>`,
  );
  const parts: Record<string, string> = {
    'workbook.xml': `<workbook><sheets>${names.map((name, at) => `<sheet name="${name}" id="${at}"/>`).join('')}</sheets></workbook>`,
    '_rels/workbook.xml.rels': `<Relationships>${links.join('')}<Relationship Type="/styles" Target="styles.xml"/></Relationships>`,
    'styles.xml':
      '<styleSheet><cellXfs><xf numFmtId="0"/><xf numFmtId="46"/><xf numFmtId="14"/></cellXfs></styleSheet>',
    'sharedStrings.xml': `<sst>${strings.map((text) => `<si><t>${text}</t></si>`).join('')}</sst>`,
  };
  for (const [at, sheet] of Object.values(sheets).entries()) {
    const rows = sheet.map(
      (cells, row) =>
        `<row r="${row + 1}">${cells.map((cell, column) => cellXml(cell, columnName(column) + (row + 1))).join('')}</row>`,
    );
    parts[`${at}.xml`] = edit(`<worksheet><sheetData>${rows.join('')}</sheetData></worksheet>`);
  }
  return zipSync(
    Object.fromEntries(Object.entries(parts).map(([name, xml]) => [`xl/${name}`, utf8(xml)])),
  );
}

export async function arrayOf<T>(values: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const value of values) all.push(value);
  return all;
}

export async function readWorkbook(
  bytes: Uint8Array,
  options: ReadOptions = {},
  typedCells = true,
) {
  const table = new TableColumns(options);
  const positions: number[] = [];
  const opened = readFile(memoryFile('a.xlsx', bytes), table.layout(), {
    options,
    typedCells,
    receiver: 'query',
    onRow: (row) => positions.push(row),
  });
  const rows = (await arrayOf(opened.rows)).flatMap(splitRows);
  table.add(opened.columns.evidence());
  return { rows, positions, columns: table.decided(), notes: opened.notes };
}
