// Goal: real workbooks have the values that openpyxl finds in them.
// Method: compare every cell of every sheet below the folder REAL_WORKBOOKS, which `.ci/long` fills from
// Debian's packages. Each sheet is read without a header row, and then as a table with inferred types.
// Needs: cpython, workbooks
import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { unescapeCell } from '../../../../node/engines/reader/rows.ts';
import { cellValue } from '../../../../node/engines/reader/values.ts';
import { readWorkbook } from '../../../support/formats/workbook.ts';

const { NATIVE_PYTHON: python, REAL_WORKBOOKS: folder } = process.env;
const files = python && folder ? globSync('**/*.xlsx', { cwd: folder }).sort() : [];

const dump = `
import datetime as d, json, sys, openpyxl
from openpyxl.utils.escape import unescape
def plain(v):
    if isinstance(v, bool): return str(v).lower()
    if isinstance(v, d.timedelta): return f"{v // d.timedelta(hours=1):02}" + plain((d.datetime.min + v).time())[2:]
    if isinstance(v, (d.datetime, d.time)): return str(v).rstrip("0") if v.microsecond else str(v)
    if isinstance(v, float): return float(f"{v:.15g}")
    return v if isinstance(v, int) else unescape(str(v))
book = openpyxl.load_workbook(sys.argv[1], data_only=True, read_only=True)
for s in book.worksheets: s.reset_dimensions()
json.dump({s.title: [[c.row, c.column, plain(c.value)] for r in s.rows for c in r if c.value not in (None, "")]
           for s in book.worksheets}, sys.stdout)`;

type PlacedValue = readonly [row: number, column: number, value: string | number];

async function differences(bytes: Uint8Array, sheet: string, cells: readonly PlacedValue[]) {
  const { rows } = await readWorkbook(bytes, { sheet, headerLine: 0, nulls: [''] });
  const table = await readWorkbook(bytes, { sheet });
  const tableRows = new Map(table.positions.map((row, at) => [row, table.rows[at]!]));
  const wrong = cells.filter(([row, column, value]) => {
    const cell = rows[row - 1]?.splice(column - 1, 1, '')[0] ?? '';
    // openpyxl gives every date a time.
    if (typeof value === 'string') return ![unescapeCell(cell), `${cell} 00:00:00`].includes(value);
    const at = table.columns.findIndex(({ name }) => name === `column${column}`);
    const index = at < 0 ? column - 1 : at;
    const typed = tableRows.has(row)
      ? cellValue(tableRows.get(row)![index]!, table.columns[index]!, new Set())
      : cell;
    return [cell, typed].some((text) => Number.parseFloat(`${text}`) !== value);
  });
  // openpyxl has no value for a formula without a saved result.
  return [...wrong, ...rows.flat().filter((cell) => cell !== '' && cell !== '#UNCALCULATED!')];
}

// Skipped without the workbooks or openpyxl, which are not part of the repository.
describe.skipIf(!python || !folder)('with REAL_WORKBOOKS, and openpyxl in NATIVE_PYTHON', () => {
  test('there are at least 25 workbooks', () => expect(files.length).toBeGreaterThanOrEqual(25));

  test.each(files)('%s', async (name) => {
    const path = join(folder!, name);
    const json = execFileSync(python!, ['-W', 'ignore', '-c', dump, path], { maxBuffer: 2 ** 28 });
    const bytes = readFileSync(path);
    for (const [sheet, cells] of Object.entries<PlacedValue[]>(JSON.parse(`${json}`))) {
      expect((await differences(bytes, sheet, cells)).slice(0, 5), sheet).toEqual([]);
      expect(await differences(bytes, sheet, [[1, 1, 'another value'], ...cells])).not.toEqual([]);
    }
  });
});
