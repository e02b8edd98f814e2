// Goal: a sheet becomes CSV with the values that Excel has, and a bad archive is refused by name.
// Method: workbooks from openpyxl and XlsxWriter, with parts replaced and bytes changed.
import { readFileSync } from 'node:fs';
import fc from 'fast-check';
import { unzipSync, zipSync } from 'fflate';
import { expect, test } from 'vitest';
import { numberText } from '../../../../node/engines/reader/workbook/numbers.ts';
import { readSheet, sheetAsCsv } from '../../../../node/engines/reader/xlsx.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { outcomeOf, seekable } from '../../../support/formats/read.ts';

const openpyxl = readFileSync(new URL('samples/openpyxl.xlsx', import.meta.url));
const xlsxwriter = readFileSync(new URL('samples/xlsxwriter-1904.xlsx', import.meta.url));
const values = '0.8,true," a, ""b""\n😀 &",2024-02-29,2024-03-01 10:00:01,08:20:00,30:00:00\n';
const part = 'xl/worksheets/sheet1.xml';

async function read(bytes: Uint8Array, sheet?: string): Promise<{ csv: string; notes: string[] }> {
  const notes: string[] = [];
  const note = (text: string): void => void notes.push(text);
  const source = { path: 'file', note, lose: (_: string, text: string) => note(text) };
  let csv = '';
  for await (const chunk of sheetAsCsv(await readSheet(seekable(bytes), sheet, source)))
    csv += Buffer.from(chunk);
  return { csv, notes };
}

function withRows(rows: string): Uint8Array {
  const xml = `<worksheet><sheetData>${rows}</sheetData></worksheet>`;
  return zipSync({ ...unzipSync(xlsxwriter), [part]: utf8(xml) });
}

test('reads the first visible sheet with data, and warns of what it cannot read', async () => {
  expect(await read(openpyxl)).toEqual({
    csv: `,,,,,,\n${values}"#DIV/0!",#UNCALCULATED!,,,,,\n`,
    notes: [
      /"P&L" is read, not "Sheet" \(hidden\);.*--sheet/,
      /#DIV\/0! in 'P&L'!A3/,
      /formula.*!B3/,
    ].map((pattern) => expect.stringMatching(pattern)),
  });
  expect(await read(openpyxl, 'sheet')).toEqual({ csv: 'secret\n', notes: [] });
  expect(await read(openpyxl, 'Empty')).toEqual({ csv: '', notes: [] });
  expect(await outcomeOf(read(openpyxl, 'x'))).toMatch(/^SQL_TABLE .*no sheet "x".*"P&L"/);
});

test('reads the 1904 date system, and warns of formulas that were saved as 0', async () => {
  expect(await read(xlsxwriter)).toEqual({
    csv: `${values}0,,,,,,\n`,
    notes: [expect.stringMatching(/never calculated/)],
  });
});

test('a serial number with 15 digits gives its exact second', () => {
  fc.assert(
    fc.property(fc.integer({ min: -2e9, max: 4e9 }), fc.boolean(), (seconds, is1904) => {
      const epoch = is1904 ? Date.UTC(1904, 0, 1) : Date.UTC(1899, 11, 30);
      const serial = ((seconds * 1_000 - epoch) / 86_400_000).toPrecision(15);
      expect(numberText(serial, 'timestamp', is1904)).toBe(
        new Date(seconds * 1_000).toISOString().slice(0, 19).replace('T', ' '),
      );
    }),
  );
});

test.each([
  ['<row><c/><c><v>1</v></c></row><row/><row><c><v>2</v></c></row>', ',1\n,\n2,\n'],
  ["<x:row><x:c r='B1' t='b'><x:v>0</x:v></x:c></x:row>", ',false\n'],
  ['<row><c t="inlineStr"><is><t>a<![CDATA[<&>]]>&#x1F600;</t></is></c></row>', 'a<&>😀\n'],
  [
    '<row><c><is><r><rPr><b v=">"/></rPr><t>a_x0041_</t></r> <r><t>&#66;</t></r><rPh><t>c</t></rPh></is></c></row>',
    'aAB\n',
  ],
  ['<row><c t="d"><v>2024-03-31T02:30:00</v></c></row>', '2024-03-31 02:30:00\n'],
  ['<row><c t="str"><f>""</f><v/></c><c><f>2</f><v>2</v></c></row>', ',2\n'],
  ['<row><c><v>1</v></c></row><row r="1048576"><c r="XFD1048576" s="1"/></row>', '1\n'],
])('reads %s', async (rows, csv) => {
  expect(await read(withRows(rows))).toEqual({ csv, notes: [] });
});

test('a changed byte gives the same sheet or a typed error', async () => {
  const { csv } = await read(xlsxwriter);
  for (let at = 0; at < xlsxwriter.length; at += 47) {
    const reading = read(
      Uint8Array.from(xlsxwriter, (byte, offset) => (offset === at ? byte ^ 4 : byte)),
    );
    const outcome = await outcomeOf(reading);
    if (outcome === 'read') expect((await reading).csv).toBe(csv);
    else expect(outcome).toMatch(/^(INPUT_|SQL_TABLE)/);
  }
});

test('refuses other archives, false sizes and oversized sheets', async () => {
  const withSize = (size: number): Uint8Array => {
    const bytes = Buffer.from(xlsxwriter);
    bytes.writeUInt32LE(size, bytes.lastIndexOf(part) - 22);
    return bytes;
  };
  for (const [bytes, expected] of [
    [zipSync({ 'a.csv': utf8('a') }), /^SQL_TABLE .*not an .xlsx workbook/],
    [zipSync({ 'content.xml': utf8('a') }), /^SQL_TABLE .*OpenDocument/],
    [xlsxwriter.subarray(0, -30), /^INPUT_DAMAGED/],
    [withRows('<row><c><is><t>a</is></c></row>'), /^INPUT_DAMAGED/],
    [withSize(10), /^INPUT_DAMAGED/],
    [withSize(4e9), /^INPUT_TOO_LARGE .*MiB/],
    [withRows('<row><c r="XFD1048576"><v>1</v></c></row>'), /^INPUT_TOO_LARGE .*cells/],
  ] as const)
    expect(await outcomeOf(read(bytes))).toMatch(expected);
});

test('gaps and a wider last row are kept', async () => {
  const text = 'x'.repeat(30_000);
  const row = (at: number): string => `<row r="${2 * at + 2}"><c t="str"><v>${text}</v></c></row>`;
  const rows = Array.from({ length: 12 }, (_, at) => row(at)).join('');
  const { csv } = await read(
    withRows(`${rows}<!-- <c><v>9</v></c> --><row><c/><c><v>1</v></c></row>`),
  );
  expect(csv.replaceAll(text, 'x')).toBe(`${',\nx,\n'.repeat(12)},1\n`);
  expect(await outcomeOf(read(withRows(rows + row(0))))).toMatch(/^INPUT_DAMAGED/);
});
