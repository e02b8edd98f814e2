// Goal: every front end gives the same report for a staged receipt, and compares all of its tables.
// Method: issue receipts for runs of the real engine, and verify them with right and wrong files.
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { verify as command } from '../../../node/cli/verify/verify.ts';
import { verify } from '../../../node/client/index.ts';
import { filesOfTable } from '../../../node/engines/sql/match-files.ts';
import type { Choose } from '../../../node/engines/sql/planner/stages/choices.ts';
import { checkStages } from '../../../node/engines/sql/stages/check.ts';
import { memoryFile } from '../../../node/program/input.ts';
import { verifierText } from '../../../packaging/bundle.ts';
import { joinBytes, utf8 } from '../../../protocol/bytes.ts';
import { receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { stagedCodec } from '../../../protocol/receipt/job/staged.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { lacksChromium, pageReports } from '../../support/pages/audit-page.ts';
import { plannedQuery, runPlanned, stagedReceipt } from '../../support/receipt/staged-scene.ts';

type Texts = Readonly<Record<string, string>>;

const { directory, remove } = newPlace();
afterAll(remove);
const slow = { timeout: 120_000 };
const at = (name: string): string => join(directory, name);

async function receiptOf(text: string, tables: Texts, choose?: Choose): Promise<Uint8Array> {
  const plan = await plannedQuery(text, tables, choose);
  const items = (all: Uint8Array[]) =>
    plan.rowOrder === 'file' && all.length > 1 ? [joinBytes(all)] : all;
  return stagedReceipt(plan.claim, runPlanned(plan, { items }));
}

async function codeOf(bytes: Uint8Array, tables?: Texts): Promise<string | null> {
  const input =
    tables && Object.entries(tables).map(([name, text]) => ({ name, data: utf8(text) }));
  return (await verify(bytes, { trust: 'dev', input })).code;
}

const sales = 'zip,total,tax\n1,20,2\n2,30,3\n1,5,1\n';
const places = 'zip,city\n1,Accra\n2,Tema\n';
const files = { 'sales.csv': sales, 'places.csv': places };
const query = "select city, sum(total) from 'sales.csv' join 'places.csv' using (zip) group by 1";
const receipt = await receiptOf(query, files);
for (const [name, content] of Object.entries({ ...files, receipt }))
  writeFileSync(at(name), content);
const anwansi = (...words: string[]) =>
  runWords([command], ['verify', 'receipt', '--trust', 'dev', ...words], { directory });

test('both commands and the library give one document, with the fields of a single job', async () => {
  writeFileSync(at('verifier.mjs'), verifierText());
  const words = [at('verifier.mjs'), at('receipt'), '--trust', 'dev', '--json'];
  const { data } = (await anwansi('--json')).document;
  expect(JSON.parse(`${spawnSync(process.execPath, words, slow).stdout}`).data).toEqual(data);
  expect(JSON.parse(JSON.stringify(await verify(receipt, { trust: 'dev' })))).toEqual(data);
  expect(data).toMatchObject({
    kind: 'receipt',
    verdict: 'verified',
    job: data.sql.stages.at(-1).jobs[0],
    result: { text: expect.stringContaining('["Accra",25]') },
    question: { input: { ...data.sql.tables[0].scans[0], comparison: null } },
    sql: {
      query,
      input: { name: 'sales.csv' },
      linked: [{ name: 'places.csv' }],
      rowOrder: 'sorted',
    },
  });
});

test('saves, compares and recomputes the result, and says why other options do not apply', async () => {
  await anwansi('--out', 'result');
  expect(readFileSync(at('result'), 'utf8')).toContain('["Tema",30]');
  expect((await anwansi('--output', 'result')).exitCode).toBe(0);
  expect((await anwansi('--output', 'sales.csv')).exitCode).toBe(5);
  expect((await anwansi('--reexecute', '1', '--input', ...Object.keys(files))).out).toContain(
    'the same output in every stage',
  );
  expect((await anwansi('--program', 'primes')).err).toContain('released SQL engines');
});

// The page can only be tested where Chromium is installed.
test.skipIf(lacksChromium)(
  'the audit page shows the query, tables, stages and result',
  async () => {
    const paths = ['receipt', ...Object.keys(files)].map(at);
    const [complete, partial] = await pageReports(paths, paths.slice(0, 2));
    for (const text of [
      'VERIFIED',
      query,
      'the same as places.csv',
      'scan sales.csv',
      'Row order',
      'Accra',
    ])
      expect(complete).toContain(text);
    expect(complete).not.toContain('Show more rows');
    expect(partial).toMatch(/CANNOT TELL.*places\.csv is still needed/s);
  },
);

test.for<[string, Texts, string | null]>([
  ['the files under other names', { x: places, y: sales }, null],
  ['another delimiter', { ...files, 'sales.csv': sales.replaceAll(',', '\t') }, null],
  ['a missing table', { x: sales }, 'AUDIT_INPUT_NEEDED'],
  ['an extra file', { ...files, x: 'a\n1\n' }, 'AUDIT_OTHER_INPUT'],
  ['swapped tables', { 'sales.csv': places, 'places.csv': sales }, 'AUDIT_OTHER_INPUT'],
  [
    'swapped column names',
    { ...files, 'sales.csv': sales.replace('total,tax', 'tax,total') },
    'AUDIT_OTHER_INPUT',
  ],
  ['a header without rows', { ...files, 'places.csv': 'zip,city\n' }, 'AUDIT_OTHER_INPUT'],
  ['a file that is not a table', { ...files, 'places.csv': 'PAR1\0\0' }, 'AUDIT_OTHER_INPUT'],
])('compares %s', async ([, given, code]) => {
  expect(await codeOf(receipt, given)).toBe(code);
});

test('compares an empty table, equal tables, and a long table in both row orders', async () => {
  const long = `n\n${`${'x'.repeat(999)}\n`.repeat(2_500)}`;
  const tables = { a: long, b: 'n\n', c: sales, d: sales };
  for (const order of [0, 1]) {
    const bytes = await receiptOf('select count(*) from a, b, c, d', tables, () => order);
    expect(await codeOf(bytes, { w: sales, x: 'n\n', y: long, z: sales })).toBeNull();
    expect(await codeOf(bytes, { ...tables, a: `${long}y\n` })).toBe('AUDIT_OTHER_INPUT');
    expect(await codeOf(bytes, { ...tables, b: 'n\ny\n' })).toBe('AUDIT_OTHER_INPUT');
  }
});

test.for(['./t.csv', 'x/../t.csv', 'T.csv'])('t.csv and %s must have one root', async (other) => {
  const text = `select count(*) from 't.csv' a, '${other}' b`;
  const same = await receiptOf(text, { 't.csv': sales, [other]: sales });
  const tables = { 't.csv': sales, [other]: `${sales}9,9,9\n` };
  const different = await receiptOf(text, tables);
  expect(await codeOf(same)).toBeNull();
  expect(await codeOf(different)).toBe('AUDIT_INPUT_NEEDED');
  expect(await codeOf(different, { 't.csv': sales })).not.toBeNull();
  if (other === 'T.csv') expect(await codeOf(different, tables)).toBeNull();
  else expect(await codeOf(same, { 't.csv': sales })).toBeNull();
});

test('a result that is named but never read does not link a chain', async () => {
  const tables = { r: 'city,sum(total)\nAccra,25\nTema,30\n', p: places };
  const chained = async (source: string) => {
    const next = await receiptOf(
      `with x as (select city from r), y as (select city from p) select * from ${source}`,
      tables,
    );
    return (await verify(receipt, { trust: 'dev', next })).code;
  };
  expect([await chained('x'), await chained('y')]).toEqual([null, 'AUDIT_OTHER_INPUT']);
});

test('the receipt of the last job alone shows no query, and warns', async () => {
  const { stages, program } = stagedCodec.decode(receipt);
  const last = receiptCodec.encode({ ...receiptCodec.decode(stages.at(-1)![0]!), program });
  expect(await verify(last, { trust: 'dev' })).toMatchObject({
    sql: null,
    proved: { hasFiles: false, rows: null },
    warnings: [expect.stringContaining('only one stage')],
  });
});

test('refutes recorded options that contradict those in the query', async () => {
  const plan = await plannedQuery("select zip from read_csv('sales.csv', delim = ',')", files);
  const faultWith = (delimiter: string) => {
    const claim = utf8(
      JSON.stringify({
        ...JSON.parse(new TextDecoder().decode(plan.claim)),
        options: { delimiter },
      }),
    );
    return checkStages(claim, runPlanned({ ...plan, claim })).fault;
  };
  expect([faultWith(','), faultWith(';')]).toEqual([null, expect.stringContaining('delimiter')]);
});

test('a data set is the table of its name, whatever its files are called', () => {
  const file = (name: string, dataSet: string) => ({ ...memoryFile(name, utf8('')), dataSet });
  const given = [file('a', 'b'), file('b', 'a')];
  expect(filesOfTable('A', given)).toEqual([given[1]]);
});
