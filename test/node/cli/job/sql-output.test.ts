// Goal: sql writes the format that was asked for, or refuses first, and reports every changed cell.
// Method: one result is presented under many names and options.
import { expect, test } from 'vitest';
import { type OutputValues, presenter } from '../../../../node/cli/job/sql-output.ts';
import { formatResult } from '../../../../node/engines/sql/format.ts';
import { utf8 } from '../../../../protocol/bytes.ts';

function presenterOf(values: Partial<OutputValues>, warnings: string[] = []) {
  return presenter(
    { query: '', out: undefined, format: undefined, rawStrings: false, ...values },
    { isTerminal: true, output: { json: false, warn: (text) => void warnings.push(text) } },
  );
}

test.each([
  [{ out: 'a.xlsx/out.txt' }, "a,b\n'@ada,1\n", /1 cell .*"@ada".*--raw-strings/],
  [{ out: 'json', rawStrings: true }, 'a,b\n@ada,1\n', /^$/],
  [{ out: 'r.TSV' }, "a\tb\n'@ada\t1\n", /--raw-strings/],
  [{ out: 'r.jsonl' }, '{"a":"@ada","b":1}\n', /^$/],
  [{ out: 'r.xlsx', format: 'json' }, '[{"a":"@ada","b":1}]\n', /does not match its extension/],
] as const)('writes %j', async (values, text, warning) => {
  const warnings: string[] = [];
  const present = await presenterOf(values, warnings);
  const { shown } = await present(utf8('{"columns":["a","b"],"rows":[\n["@ada",1]\n]}\n'), null);
  expect(new TextDecoder().decode(shown)).toBe(text);
  expect(warnings.join()).toMatch(warning);
});

test.each([
  { out: 'r.xlsx' },
  { out: 'r.csv.bz2' },
  { out: 'r.tar.gz' },
  { out: 'r.parquet.gz' },
  { format: 'parquet' },
] as const)('refuses %j before there is a result', async (values) => {
  await expect(presenterOf(values)).rejects.toMatchObject({ detail: { code: 'USAGE' } });
});

test.each(['table', 'csv', 'tsv', 'json', 'jsonl'] as const)(
  '%s has all digits of a decimal',
  (format) => {
    const digits = '-12345678901234567.89';
    const result = {
      columns: ['a', 'b'],
      rows: [
        [1, 2],
        [Number(digits), 3],
      ],
    };
    expect(formatResult({ ...result, decimals: new Map([[2, digits]]) }, format)).toContain(digits);
    expect(formatResult(result, format)).not.toContain(digits);
  },
);
