// Goal: the receipt of a job is verified only if every copy matches, and the report says what was compared.
// Method: verify stored receipts with right, wrong, unreadable and missing copies. No network runs.
import { describe, expect, test } from 'vitest';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { largeRewriterVersion, paidJobVersion } from '../../../protocol/params.ts';
import { encodeBundle } from '../../../protocol/receipt/job/bundle.ts';
import { devWorld } from '../../support/ledger/world.ts';
import { listInput, scene } from '../../support/receipt/scene.ts';
import {
  comparisonsOf,
  documentOf,
  factText,
  release02,
  textFile,
  undecided,
} from '../../support/released/stored-files.ts';

const { read, copy, report } = release02;

test('a job without input has its result and parameters in the JSON document', async () => {
  const found = await report('job.receipt');
  expect(comparisonsOf(found)).toEqual(['program released']);
  expect(factText(found, 'input')).toBe('none');
  const document = documentOf(found);
  expect(document).toMatchObject({
    kind: 'receipt',
    verdict: 'verified',
    code: null,
    failure: null,
    result: { text: '9592', bytes: 4, sha256: hex(sha256(utf8('9592'))) },
    question: { parameters: '{"from":0,"to":100000}' },
    certainty: [...found.assumptions, ...found.warnings],
  });
  for (const field of ['sql', 'command', 'python', 'tables'])
    expect(document).not.toHaveProperty(field);
});

test('a failed job is verified, but has no output to compare', async () => {
  expect(await report('failed.receipt')).toMatchObject({
    verdict: 'failure-proved',
    hasFailed: true,
    result: null,
  });
  expect(await report('failed.receipt', { output: utf8('1') })).toMatchObject(
    undecided('AUDIT_OTHER_OUTPUT'),
  );
});

describe('the input', () => {
  test('is listed as not compared without a copy', async () => {
    const found = await report('early.receipt');
    expect(found.verdict).toBe('verified');
    expect(comparisonsOf(found)).toEqual(['program released', 'input not-compared']);
  });

  test('cannot match a job that had none', async () => {
    const found = await report('job.receipt', { input: copy('hamlet.txt') });
    expect(found).toMatchObject(undecided('AUDIT_OTHER_INPUT'));
    expect(comparisonsOf(found)).toContain('input unmatched');
  });

  test('differs from a copy that the program cannot read', async () => {
    const found = await report('early.receipt', { input: textFile('empty.txt', '') });
    expect(found).toMatchObject(undecided('AUDIT_OTHER_INPUT'));
    expect(found.dependencies.at(-1)).toMatchObject({ status: 'different', copy: 'empty.txt' });
  });

  test('gets no verdict if this computer fails to read the copy', async () => {
    const input = new ReadableStream<Uint8Array>({
      pull: (stream) => stream.error(new Error('disk failure')),
    });
    await expect(report('early.receipt', { input })).rejects.toThrow('disk failure');
  });
});

describe('a command', () => {
  const right = { program: read('cat.wasm'), file: copy('header.txt'), input: copy('hamlet.txt') };

  test('is verified with copies of its program, linked file and input', async () => {
    const found = await report('exec.receipt', right);
    expect(comparisonsOf(found)).toEqual(['program same', 'file same', 'input same']);
    expect(documentOf(found).result.text).toMatch(/^# header\nTo be/);
  });

  test.each([
    ['program', 'AUDIT_OTHER_PROGRAM', { program: read('cat.wasm').slice(0, 8) }],
    ['file', 'AUDIT_OTHER_FILE', { file: textFile('header.txt', 'other\n') }],
    ['input', 'AUDIT_OTHER_INPUT', { input: textFile('hamlet.txt', 'other\n') }],
  ])('is not verified with another %s', async (role, code, wrong) => {
    const found = await report('exec.receipt', wrong);
    expect(found).toMatchObject(undecided(code));
    expect(found.dependencies.filter(({ status }) => status === 'different')).toMatchObject([
      { role },
    ]);
  });
});

test('a bundle is verified with the items that it lists', async () => {
  const input = read('hamlet.txt');
  const bundle = encodeBundle([{ receipt: read('early.receipt'), cids: [blobCid(input)] }]);
  const found = await report(bundle, { input });
  expect(found).toMatchObject({ kind: 'bundle', verdict: 'verified' });
  expect(comparisonsOf(found)).toEqual(['program released', 'input same']);
});

test('a receipt or bundle that only names its program asks for that program', async () => {
  const { items, changes } = listInput(8);
  const job = {
    ...changes,
    subtasks: 1,
    programBytes: 5_000_000,
    version: paidJobVersion,
    rewriter: largeRewriterVersion,
  };
  const { bytes, trust } = scene({ seats: 4, job, network: (seats) => devWorld(seats) });
  const bundle = encodeBundle([{ receipt: bytes, cids: items.map(blobCid) }]);
  for (const [file, details] of [
    [bytes, [expect.stringMatching(/^content id /)]],
    [bundle, []],
  ] as const)
    expect(await report(file, { trust })).toMatchObject({
      ...undecided('AUDIT_PROGRAM_NEEDED'),
      dependencies: [{ role: 'program', status: 'needed', give: 'program', details }],
    });
});

describe('a chain of jobs', () => {
  // The second job copies the outputs of the first.
  const next = read('next.receipt');
  const logs = ['a.log', 'b.log'];
  const output = logs.map((name) => copy(`copied/${name}`, name));

  test('credits a folder to every job that produced it', async () => {
    const step = { verdict: 'verified', outputs: [{ proved: 2, missing: [] }] };
    expect(documentOf(await report('outputs.receipt', { next, output }))).toMatchObject({
      kind: 'chain',
      verdict: 'verified',
      bound: '0',
      steps: [step, step],
    });
  });

  test('reports an incomplete folder once, at the last job', async () => {
    expect(await report('outputs.receipt', { next, output: output.slice(1) })).toMatchObject({
      ...undecided('AUDIT_OTHER_OUTPUT'),
      steps: [{ verdict: 'verified', outputs: [] }, { outputs: [{ missing: ['a.log'] }] }],
    });
  });

  test('is not verified if a job ran on other input', async () => {
    expect(await report('early.receipt', { next })).toMatchObject({
      ...undecided('AUDIT_OTHER_INPUT'),
      title: 'chain of 2 jobs, at step 2',
    });
  });
});
