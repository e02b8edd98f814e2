// Goal: a submitter cannot silently give the reader's file another role than its name says.
// Method: the same files under their right names and under others, for exports, folders and chains.

import { matchesGlob } from 'node:path';
import { expect, test } from 'vitest';
import { loadProgram } from '../../../node/authoring/load-program.ts';
import { verify } from '../../../node/client/index.ts';
import { filesNamed, isScattered } from '../../../node/engines/sql/match-files.ts';
import { memoryFile } from '../../../node/program/input.ts';
import type { JobReport } from '../../../node/verifier/jobs/chain.ts';
import { claimedWork } from '../../../node/verifier/jobs/input.ts';
import { compareJobInput } from '../../../node/verifier/jobs/job-copies.ts';
import { movedFileCautions } from '../../../node/verifier/jobs/linked-files.ts';
import { inputsByStep } from '../../../node/verifier/jobs/query-chain.ts';
import { compareQuery } from '../../../node/verifier/sql/query-input.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { signedReceipt } from '../../support/choices/submission.ts';
import { queryReceipt, reportWith } from '../../support/receipt/query-scene.ts';
import { release02, undecided } from '../../support/released/stored-files.ts';

const { copy, read, report } = release02;
const file = (name: string) => memoryFile(name, new Uint8Array());

test('the exports of network tables are matched by name', async () => {
  const withNames = (bank: string, frozen: string) =>
    report('tables.receipt', {
      table: read('tables.receipt.table'),
      rows: [copy('bank.jsonl', bank), copy('frozen.jsonl', frozen)],
      require: ['inputs'],
    });
  const honest = await withNames('bank.jsonl', 'frozen.jsonl');
  expect([honest.code, honest.warnings.join().includes('no export')]).toEqual([null, false]);
  expect((await withNames('a', 'b')).warnings.join()).toContain('no export');
  expect(await withNames('frozen.jsonl', 'bank.jsonl')).toMatchObject(
    undecided('AUDIT_OTHER_TABLE'),
  );
});

test("the sender's side file is not a copy of the reader", async () => {
  const table = read('pages.receipt.table');
  expect((await report('pages.receipt', { table })).warnings.join()).toContain('no export');
  expect(await report('pages.receipt', { table, require: ['inputs'] })).toMatchObject(
    undecided('AUDIT_NOT_COMPARED'),
  );
});

test.each([
  ['conf/refund.txt', 0],
  ['refund.txt', 1],
  ['conf/input.txt', 1],
])('a file that is linked as %s gives %i cautions', (name, count) => {
  const files = [{ ...file('conf/refund.txt'), isFound: true as const }];
  const copies = { files, inputs: [file('input.txt')], signal: new AbortController().signal };
  expect(movedFileCautions([{ name }], copies)).toHaveLength(count);
});

test.each([
  ['jan', 'feb.csv', 0],
  ['sales', 'out.csv', 0],
  ['sales', 'feb.csv', 1],
  ['feb', 'feb.csv', 1],
])('a chain over %s and then %s gives %i cautions', async (first, second, count) => {
  const step = (name: string) => ({
    sql: { query: '', input: { name }, linked: [] },
    proved: { rows: {} },
  });
  const input = { name: '', files: async () => [file('jan.csv'), file('feb.csv')] };
  const { cautions } = await inputsByStep(input, [step(first), step(second)] as never);
  expect(cautions).toHaveLength(count);
});

test.each([
  ['sales.csv', 'sales.csv old/sales.csv', true],
  ['*.csv', 'a.csv old/b.csv', true],
  ['*.csv', 'new/a.csv new/b.csv', false],
  ['rates/*/r.csv', 'rates/year=1/r.csv rates/year=2/r.csv', false],
  ['**/*.csv', 'a.csv deep/down/b.csv', false],
])('the table %s over %s is read from several places: %s', (table, paths, expected) => {
  expect(isScattered(table, paths.split(' ').map(file))).toBe(expected);
});

test('a linked table cannot leave out the columns in the names of its folders', async () => {
  const rates = 'id,rate\n1,2\n';
  const query = "select sum(rate) from orders natural join 'rates/*/r.csv'";
  const tables = { orders: 'id,year\n1,2023\n1,2024\n', 'rates/*/r.csv': rates };
  const receipt = await queryReceipt({ form: 'job', query, tables });
  const { sql } = (await verify(receipt, { trust: 'dev' })) as JobReport;
  const statusIn = async (folder: string) => {
    const files = [{ ...memoryFile(`rates/${folder}/r.csv`, utf8(rates)), name: 'r.csv' }];
    const copies = { name: '', files, tables: [], results: new Map() };
    return (await compareQuery(sql!, copies, {} as never)).linked[0]!.status;
  };
  expect(await statusIn('plain')).toBe('same');
  expect(await statusIn('year=2023')).not.toBe('same');
});

test.each(['job', 'sorted'] as const)(
  'one file name in two folders is two tables (%s)',
  async (form) => {
    const query = "select sum(a.n - b.n) from 'sales.csv' a join 'old/sales.csv' b on a.id = b.id";
    const tables = { 'sales.csv': 'id,n\n1,5\n', 'old/sales.csv': 'id,n\n1,2\n' };
    const receipt = await queryReceipt({ form, query, tables });
    const codeWith = async (texts: string[]) => {
      const input = Object.keys(tables).map((name, at) => ({ name, data: utf8(texts[at]!) }));
      return (await verify(receipt, { trust: 'dev', input, require: ['inputs'] })).code;
    };
    expect(await codeWith(Object.values(tables))).toBeNull();
    expect(await codeWith(Object.values(tables).reverse())).not.toBeNull();
  },
);

/** A table of the network with one page. */
function networkTable(name: string, line: string, exportName: string) {
  const pages = [{ cid: blobCid(utf8(line)), rows: 1, bytes: line.length }];
  return {
    name,
    label: name,
    pages,
    page: async () => utf8(line),
    exported: file(exportName),
    collections: new Map(),
  } as never;
}

const workOf = (receipt: Uint8Array) => ({
  ...claimedWork(receipt, {} as never)!,
  signal: new AbortController().signal,
});

test.each([
  ['costs.jsonl', 'income.csv', []],
  ['export.jsonl', 'income.csv', []],
  ['income.jsonl', 'costs.csv', ['AUDIT_OTHER_TABLE']],
])(
  'the network table costs as %s, beside the income in %s, gives %j',
  async (exported, name, codes) => {
    const tables = { income: 'n\n5\n', costs: '{"key":"a","n":2}\n' };
    const receipt = await queryReceipt({
      form: 'job',
      query: 'select sum(income.n - costs.n) from income, costs',
      tables,
    });
    const { sql } = (await verify(receipt, { trust: 'dev' })) as JobReport;
    const copies = {
      name: '',
      files: [memoryFile(name, utf8(tables.income))],
      tables: [networkTable('costs', '["a",{"n":2}]\n', exported)],
      results: new Map(),
    };
    const { input, linked, checks } = await compareQuery(sql!, copies, workOf(receipt));
    expect([input.status, linked[0]!.status, checks!.cautions]).toEqual([
      'same',
      'same',
      [expect.stringContaining('ran as a single job')],
    ]);
    expect(checks!.findings.map(({ code }) => code)).toEqual(codes);
  },
);

test.each([
  ['wordcount', '', true],
  ['mean', '{"column":2,"digits":2}', false],
])('the pages of an exported table can be the items of %s', async (name, parameters, isSame) => {
  const line = '["a",2]\n';
  const { bytes: program } = await loadProgram(name, String);
  const work = workOf(await signedReceipt({ program, parameters, items: [line] }));
  const tables = [networkTable('bank', line, 'bank.jsonl')];
  const copies = {
    work,
    given: { name: '', files: [], tables },
    side: { tables, findings: [], parts: [] },
  };
  const { input } = await compareJobInput(copies as never, { copies: {} } as never);
  expect(input.status === 'same').toBe(isSame);
});

test.each([
  ['select sum(v) from a join b on n = m', 1],
  ['select sum(v) from a where n in (select m from b)', 2],
  [
    'select sum(v) from a where exists (select 1 from (select distinct m collate nocase as m from b) where n = m)',
    1,
  ],
  ['select json_array(v), json_array(json_array(v)) from a join b on n = m group by 1', 2],
])('as a single job of version 2, %s gets %i cautions', async (query, count) => {
  const tables = { a: 'n,v\nBob,100\nbob,500\n', b: 'm\nbob\nBob\n' };
  const { warnings } = await reportWith(
    await queryReceipt({ form: 'job', version: 2, query, tables }),
    tables,
  );
  expect(warnings).toHaveLength(count);
});

test('a pattern selects the same files as it does for the command', () => {
  const names = ['q1.csv', 'q2.csv', 'q3.csv', 'q12.csv', 'qé.csv', 'a.tsv', 'q1.csv.gz'];
  const paths = ['d', 'd/old', 'd/old/er', 'd/new', 'e'].flatMap((folder) =>
    names.map((name) => `${folder}/${name}`),
  );
  for (const folder of ['d', 'd/**', 'd/*', 'd/**/er', 'd/{old,new}'])
    for (const name of ['*.csv', 'q?.csv', 'q[12].csv', 'q[!2-3]*', '{a.*,q1?.csv}']) {
      const pattern = `${folder}/${name}`;
      const selected = filesNamed(pattern, paths.map(file)).map(({ path }) => path);
      expect(selected, pattern).toEqual(paths.filter((path) => matchesGlob(path, pattern)));
    }
});

test.each([
  ['d/q[12].csv', 'd/q1.csv d/q2.csv', false],
  ['d/q[12].csv', 'd/q1.csv d/q3.csv', true],
  ['d/q{1..2}.csv', 'd/q1.csv d/q3.csv', true],
  ['e/sales.csv', 'e/sales.csv e/old/sales.txt', true],
])('the table %s from %s has an added file: %s', async (table, paths, expected) => {
  const receipt = await queryReceipt({
    form: 'job',
    query: `select sum(n) from '${table}'`,
    tables: { [table]: 'n\n1\n' },
  });
  const copies = Object.fromEntries(
    paths.split(' ').map((path, at) => [path, at === 0 ? 'n\n' : 'n\n1\n']),
  );
  const { code, warnings } = await reportWith(receipt, copies);
  expect([code, warnings.join().includes('submitter added')]).toEqual([null, expected]);
});

test.each([
  ['job', 'select count(*) from a where k in (select k collate nocase from a where id = 1)', 0],
  ['file', 'select count(*) from a where k in (select k collate nocase from a where id = 1)', 1],
  ['job', "select id from a where id = (select value from json_each('[2,1]'))", 0],
  ['sorted', "select id from a where id = (select value from json_each('[2,1]'))", 1],
] as const)('over one table (%s), %s gets %i cautions', async (form, query, count) => {
  const tables = { a: 'id,k\n1,ab\n2,Ab\n' };
  const { warnings } = await reportWith(await queryReceipt({ form, query, tables }), tables);
  expect(warnings).toHaveLength(count);
});

test.each(['job', 'sorted'] as const)(
  'one of two files with one name is not omitted silently (%s)',
  async (form) => {
    const receipt = await queryReceipt({
      form,
      query: "select sum(n) from '*/a.csv'",
      tables: { '*/a.csv': 'n\n4\n' },
    });
    const warningsWith = async (...texts: string[]) =>
      (
        await verify(receipt, {
          trust: 'dev',
          input: texts.map((text) => new File([text], 'a.csv')),
        })
      ).warnings.join();
    expect(await warningsWith('n\n9\n', 'n\n4\n')).toContain('several files named a.csv');
    expect(await warningsWith('n\n4\n')).not.toContain('several files');
  },
);
