// Goal: proofs about a table, and jobs that read one, are verified only with matching copies.
// Method: verify stored proofs and side files with right, wrong and damaged copies. No network runs.
import { describe, expect, test } from 'vitest';
import {
  comparisonsOf,
  documentOf,
  release02,
  release03,
  textFile,
  undecided,
} from '../../support/released/stored-files.ts';

const { read, copy, report } = release02;

test.each([
  ['row.proof', { cents: 250 }],
  ['no-row.proof', null],
])('%s proves the value %j', async (name, value) => {
  expect(documentOf(await report(name))).toMatchObject({
    kind: 'table-proof',
    verdict: 'verified',
    about: 'row',
    proved: { value },
    dependencies: [{ role: 'program', status: 'not-compared' }],
  });
});

test.each([
  ['row.proof', 'verified', release02],
  ['transition.receipt', 'failure-proved', release02],
  ['bank.audit', 'verified', release03],
])('%s is %s, but not with another program', async (name, verdict, release) => {
  expect(await release.report(name)).toMatchObject({ verdict, code: null });
  const found = await release.report(name, { program: read('cat.wasm') });
  expect(found).toMatchObject(undecided('AUDIT_OTHER_PROGRAM'));
  await expect(release.report(name, { program: [] })).rejects.toThrow('empty list');
});

test.each([
  ['not-compared', null, undefined],
  ['same', null, copy('day.jsonl')],
  ['different', 'AUDIT_OTHER_INPUT', textFile('day.jsonl', '{"key":"a","message":1}\n')],
])('reports the batch of a transition as %s', async (status, code, input) => {
  const found = await report('transition.receipt', { input });
  expect(found.code).toBe(code);
  expect(comparisonsOf(found)).toEqual(['program not-compared', `batch ${status}`]);
});

test('a failed transition is verified as a failure', async () => {
  expect(await report('failed-transition.receipt')).toMatchObject({
    verdict: 'failure-proved',
    hasFailed: true,
  });
});

describe('a job that read a table', () => {
  const table = read('pages.receipt.table');

  test('is compared with the version that its side file proves', async () => {
    const found = await report('pages.receipt', { table, rows: copy('bank.jsonl') });
    expect(comparisonsOf(found)).toEqual(['program released', 'input same']);
    expect(documentOf(found)).toMatchObject({ verdict: 'verified', tables: [{ name: 'bank' }] });
  });

  test('is verified with an annotated export, and a warning about the annotations', async () => {
    const text = new TextDecoder().decode(read('bank.jsonl'));
    const verified = (rows: string) =>
      report('pages.receipt', { table, rows: textFile('bank.jsonl', rows) });
    const annotated = await verified(text.replaceAll('{"key"', '{"paid":true,"key"'));
    expect(annotated.verdict).toBe('verified');
    expect(annotated.warnings).toEqual(
      expect.arrayContaining([expect.stringContaining('line 1 has the field "paid"')]),
    );
    expect((await verified(text)).warnings).toHaveLength(annotated.warnings.length - 1);
    await expect(verified('{"key":"a"}')).rejects.toMatchObject({ code: 'TABLE_BATCH' });
  });

  test.each([
    ['the rows of another table', { table, rows: copy('frozen.jsonl') }, 'AUDIT_OTHER_INPUT'],
    ['a truncated side file', { table: table.slice(0, -1) }, 'TABLE_PROOF_MALFORMED'],
    ['an untrusted side file', { table, trust: null }, 'AUDIT_NO_TRUST'],
  ])('is not verified with %s', async (_, options, code) => {
    const found = await report('pages.receipt', options);
    expect(found).toMatchObject({ code, result: null, proved: null });
    expect(found.findings.filter(({ check }) => check === 'table-input')).toMatchObject([{ code }]);
  });
});
