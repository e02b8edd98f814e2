// Goal: the report of a query shows its text and warnings, and finds each table among the reader's files
// or in the result of the previous query.
// Method: the seats of a ledger in memory sign small queries. No network runs.
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { type VerifyOptions, verify } from '../../../node/client/index.ts';
import { currentVersions } from '../../../node/engines/sql/features.ts';
import { memoryFile } from '../../../node/program/input.ts';
import { mapItem, openProgram } from '../../../node/sandbox/executor/program.ts';
import { mayBePart } from '../../../node/verifier/sql/query-input.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { listRoot } from '../../../protocol/merkle/list.ts';
import { fuelCallMax } from '../../../protocol/params.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { singleJobWith, tableFile } from '../../support/receipt/future-query.ts';
import {
  jobReceipts,
  plannedQuery,
  runPlanned,
  stagedReceipt,
} from '../../support/receipt/staged-scene.ts';
import {
  comparisonsOf,
  factText,
  textFile,
  undecided,
} from '../../support/released/stored-files.ts';
import { returned } from '../engines/sql/run-query.ts';

async function receiptOf(text: string, tables: Record<string, string>): Promise<Uint8Array> {
  const plan = await plannedQuery(text, tables);
  return stagedReceipt(plan.claim, runPlanned(plan));
}

function wordCount(text: string): Uint8Array {
  const program = new Uint8Array(
    readFileSync(`${packageRoot}/programs/jobs/wordcount/wordcount.wasm`),
  );
  const item = utf8(text);
  const parameters = utf8('');
  const values = [returned(mapItem(openProgram(program), parameters, item, fuelCallMax))];
  const job = { parameters, root: listRoot([blobCid(item)]), items: 1, values };
  return jobReceipts([job], { program: { program } })[0]!;
}

const report = (file: Uint8Array, options: VerifyOptions = {}) =>
  verify(file, { trust: 'dev', ...options });

const source = 'k,n\n1,40\n2,44\n';
/** Its result, as CSV, is `tableFile`. */
const halves = await receiptOf('select k, n / 2 as v -- halves\nfrom s order by k', { s: source });

test('shows the lines of the query, its warnings and its row order', async () => {
  const found = await report(halves);
  expect(found).toMatchObject({ verdict: 'verified', fromPrevious: [] });
  expect(found.facts).toContainEqual({
    name: 'query',
    text: 'select k, n / 2 as v -- halves',
    details: ['from s order by k'],
  });
  expect(found.warnings.join()).toContain('integer');
  expect(factText(found, 'row order')).toContain('sorted by value');
  expect(found.dependencies.at(-1)!.details).toEqual([
    'claimed columns: k integer, n integer',
    expect.stringContaining('with the root'),
  ]);
});

test('an extra file is reported, and does not make the right one look wrong', async () => {
  const found = await report(halves, { input: [textFile('s', source), textFile('x', 'a\n1\n')] });
  expect(found).toMatchObject(undecided('AUDIT_OTHER_INPUT'));
  expect(comparisonsOf(found)).toContain('table same');
});

test('two spellings of one path with different rows need the copies', async () => {
  const tables = { 't.csv': source, 'x/../T.csv': `${source}3,0\n` };
  const receipt = await receiptOf("select count(*) from 't.csv' a, 'x/../T.csv' b", tables);
  expect(await report(receipt)).toMatchObject(undecided('AUDIT_INPUT_NEEDED'));
});

test('a single file may be a part of a pattern, but a whole folder is not', () => {
  const file = memoryFile('a.csv', utf8(source));
  expect(mayBePart('*.csv', [file])).toBe(true);
  expect(mayBePart('*.csv', [{ ...file, isFound: true }])).toBe(false);
  expect(mayBePart('a.csv', [file])).toBe(false);
});

describe('the result of a query', () => {
  test('is a table of the next query, and files of other names go to the first', async () => {
    const next = await singleJobWith(currentVersions);
    expect(await report(halves, { next, input: textFile('renamed', source) })).toMatchObject({
      verdict: 'verified',
      steps: [{ dependencies: [{}, { status: 'same', copy: 'renamed' }] }, { fromPrevious: ['t'] }],
    });
    expect(await report(next, { next: halves })).toMatchObject(undecided('AUDIT_OTHER_INPUT'));
  });

  test.each([
    [tableFile, null],
    [source, 'AUDIT_OTHER_INPUT'],
  ])('is compared with the input %j of the next program', async (text, code) => {
    const next = wordCount(text);
    expect((await report(halves, { next })).code).toBe(code);
  });
});

test('a file that looks like the export of a table can still be the input', async () => {
  const rows = '{"key":"a","value":1}\n';
  expect((await report(wordCount(rows), { input: utf8(rows) })).verdict).toBe('verified');
});
