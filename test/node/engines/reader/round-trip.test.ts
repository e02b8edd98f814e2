// Goal: without the formula guard, the reader reads back what sql writes, in every format.
// Method: seeded results whose strings consist of delimiters, quotes, NULL markers and comment signs.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { presenter } from '../../../../node/cli/job/sql-output.ts';
import { TableColumns } from '../../../../node/engines/reader/columns.ts';
import { readFile } from '../../../../node/engines/reader/read-file.ts';
import { splitRows } from '../../../../node/engines/reader/rows.ts';
import { cellValue } from '../../../../node/engines/reader/values.ts';
import { utf8 } from '../../../../protocol/bytes.ts';

type Rows = readonly (readonly (string | null)[])[];

const signs = [...'=@-#"\',;|\\ \t\r\naé', 'NULL', '\\N', 'NA', 'null'];
const text = fc.array(fc.constantFrom(...signs), { maxLength: 3 }).map((all) => all.join(''));
const tables = fc.integer({ min: 1, max: 3 }).chain((width) => {
  const row = fc.array(fc.option(text), { minLength: width, maxLength: width });
  return fc.array(row, { minLength: 1 });
});

async function readBack(rows: Rows, out: string, rawStrings: boolean): Promise<unknown> {
  const present = await presenter(
    { query: '', out, format: undefined, rawStrings },
    { isTerminal: false, output: { json: false, warn: () => {} } },
  );
  const names = JSON.stringify(['name', 'city', 'note'].slice(0, rows[0]!.length));
  const lines = rows.map((row) => JSON.stringify(row)).join(',\n');
  const { shown } = await present(utf8(`{"columns":${names},"rows":[\n${lines}\n]}\n`), null);
  async function* open(): AsyncGenerator<Uint8Array> {
    yield shown;
  }
  const table = new TableColumns({});
  const input = { path: out, name: out, bytes: null, open };
  const file = readFile(input, table.layout(), { options: {}, receiver: 'query' });
  const cells: string[][] = [];
  for await (const chunk of file.rows) cells.push(...splitRows(chunk));
  table.add(file.columns.evidence());
  const columns = table.decided();
  return cells.map((row) => columns.map((one, at) => cellValue(row[at] ?? '', one, table.nulls)));
}

test.each(['r.csv', 'r.tsv.gz', 'r.json', 'r.jsonl.zst', 'r.parquet'])('%s', async (out) => {
  await fc.assert(
    fc.asyncProperty(tables, async (rows) => {
      expect(await readBack(rows, out, true)).toEqual(rows);
    }),
  );
});

test('with the guard, a string that looks like a formula comes back changed', async () => {
  expect(await readBack([['@ada']], 'r.csv', false)).toEqual([["'@ada"]]);
});
