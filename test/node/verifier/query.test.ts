// Goal: a query is verified only with the tables that it read, whether it ran as one job or in stages.
// Method: verify stored receipts with right, wrong and missing copies. No network runs.
import { gzipSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import {
  comparisonsOf,
  documentOf,
  factText,
  release02,
  release03,
  textFile,
  undecided,
} from '../../support/released/stored-files.ts';

describe('a join in one job', () => {
  const { copy, report } = release02;
  const input = [copy('sales.csv'), copy('places.csv')];
  const result = 'city,total\nAccra,16\nKumasi,12\n';

  test('is verified with its tables and its result as compressed CSV', async () => {
    const output = { name: 'result.csv.gz', data: gzipSync(result) };
    const found = await report('join.receipt', { input, output });
    expect(comparisonsOf(found)).toEqual([
      'engine released',
      'table same',
      'input same',
      'columns same',
    ]);
    expect(documentOf(found)).toMatchObject({
      verdict: 'verified',
      sql: { linked: [{ name: 'places.csv' }] },
      outputs: [{ proved: 1 }],
    });
  });

  test('is not verified if the linked table has the same rows under other column names', async () => {
    const places = textFile('places.csv', 'city,zip\na,Accra\nb,Kumasi\n');
    const found = await report('join.receipt', { input: input.with(1, places) });
    expect(found).toMatchObject(undecided('AUDIT_OTHER_INPUT'));
  });

  test('does not call the input the same while the linked table is missing', async () => {
    const found = await report('join.receipt', { input: input[0] });
    expect(found).toMatchObject(undecided('AUDIT_INPUT_NEEDED'));
    expect(documentOf(found).question.input.comparison).toBe(null);
  });

  test('blames only the table that differs', async () => {
    const sales = textFile('sales.csv', 'zip,total\na,2\n');
    const found = await report('join.receipt', { input: input.with(0, sales) });
    expect(found).toMatchObject(undecided('AUDIT_OTHER_INPUT'));
    expect(found.dependencies.filter(({ status }) => status === 'different')).toMatchObject([
      { copy: 'sales.csv' },
    ]);
  });
});

describe('a join in stages', () => {
  const { copy, report } = release03;
  const input = [copy('sales.csv'), copy('places.csv')];

  test('is verified with its tables, and lists them in the JSON document', async () => {
    const found = await report('join.receipt', { input });
    expect(found).toMatchObject({ kind: 'staged', verdict: 'verified' });
    expect(comparisonsOf(found)).toEqual(['engine released', 'table same', 'table same']);
    expect(factText(found, 'parsed')).toContain('area with a decimal comma');
    expect(documentOf(found).sql.tables).toMatchObject([
      { name: 'sales.csv' },
      { name: 'places.csv' },
    ]);
  });

  test('tells a changed table from a missing one', async () => {
    const changed = new TextDecoder().decode(input[0]!.data).replace('1.10', '1.11');
    const found = await report('join.receipt', { input: textFile('sales.csv', changed) });
    expect(found).toMatchObject(undecided('AUDIT_OTHER_INPUT'));
    expect(comparisonsOf(found)).toEqual(['engine released', 'table different', 'table needed']);
  });

  test('is not verified with a saved result that has other rows', async () => {
    const output = textFile('result.csv', 'city,total\nAccra,1\n');
    expect(await report('join.receipt', { output })).toMatchObject(undecided('AUDIT_OTHER_OUTPUT'));
  });
});

describe('a query over tables of the network', () => {
  const { read, copy, report } = release02;
  const rows = [copy('bank.jsonl'), copy('frozen.jsonl')];

  test('is verified with its side file and the exports', async () => {
    const found = await report('tables.receipt', { table: read('tables.receipt.table'), rows });
    expect(found.verdict).toBe('verified');
    expect(comparisonsOf(found)).toEqual(expect.arrayContaining(['table same', 'input same']));
  });

  test('asks for the side file if the exports are given as its input', async () => {
    expect(await report('tables.receipt', { input: rows })).toMatchObject({
      ...undecided('AUDIT_OTHER_INPUT'),
      reason: expect.stringContaining('RECEIPT.table'),
    });
  });
});
