// Goal: `verify --next` links a query to the job that read its saved result, in every format, and to no
// job that read anything else.
// Method: run the commands on a network of four, with the saved file and with a changed one.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runOn } from '../../../node/cli/job/run.ts';
import { sqlOn } from '../../../node/cli/job/sql.ts';
import { presenter } from '../../../node/cli/job/sql-output.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

const { directory, remove } = newPlace();
let network: TestNetwork;
const networks = {
  start: async () => ({ ...network, stop: async () => {} }),
  find: async () => null,
};
const anwansi = (...words: string[]) =>
  runWords([sqlOn(networks), runOn(networks.start), verify], words, { directory });
const put = (name: string, content: string | Uint8Array) =>
  writeFileSync(join(directory, name), content);
const check = (line: string) => anwansi('verify', ...line.split(' '), '--trust', 'dev');
const codeOf = async (line: string) => (await check(`${line} --json`)).document.data.code;

async function query(receipt: string, text: string, ...more: string[]): Promise<void> {
  const { exitCode, err } = await anwansi('sql', text, '--receipt', receipt, ...more);
  expect(exitCode, err).toBe(0);
}

beforeAll(async () => {
  const faults = { faulty: 0, fault: null };
  network = await startTestNetwork({ unchecked: true, ...faults });
  put('f.csv', 'k,v,w\na,1,0.5\n=b,2,\n"c,d",9,2.0\n007,4,1e30\n');
  put('names.csv', 'k,name\na,Ama\n');
  await query('one', "select k, v, w from 'f.csv'", '--out', 'small.csv');
  await check('one --out result');
  put('changed.csv', readFileSync(join(directory, 'small.csv'), 'utf8').replace('9', '8'));
});
afterAll(async () => {
  await network?.stop();
  remove();
});

test.for([
  ['s.csv.gz', false],
  ['raw.tsv', true],
  ['s.json', false],
  ['s.jsonl.zst', false],
  ['s.parquet', false],
] as const)('follows a result that was saved as %s', async ([out, rawStrings]) => {
  const context = { isTerminal: false, output: { warn: () => {}, json: false } };
  const present = await presenter({ query: '', out, format: undefined, rawStrings }, context);
  put(out, (await present(readFileSync(join(directory, 'result')), null)).shown);
  await query(`${out}.receipt`, `select median(v), min(k) from '${out}'`);
  expect(await codeOf(`one --next ${out}.receipt`)).toBeNull();
  expect(await codeOf(`one --output ${out}`)).toBeNull();
});

test('a changed cell or swapped column names break the chain', async () => {
  put('swapped.csv', readFileSync(join(directory, 'small.csv'), 'utf8').replace('v,w', 'w,v'));
  for (const name of ['changed.csv', 'swapped.csv']) {
    await query(`${name}.receipt`, `select sum(v) from '${name}'`);
    expect(await codeOf(`one --next ${name}.receipt`)).toBe('AUDIT_OTHER_INPUT');
    expect(await codeOf(`one --next ${name}.receipt --input ${name}`)).toBe('AUDIT_OTHER_INPUT');
    expect(await codeOf(`one --output ${name}`)).toBe('AUDIT_OTHER_OUTPUT');
  }
});

test('follows a result into a join and out of it, and lists the other table', async () => {
  const joined = (name: string) =>
    `select name, v from '${name}' s join 'names.csv' n on s.k = n.k`;
  await query('join', joined('small.csv'), '--out', 'joined.parquet');
  await query('last', "select max(v) from 'joined.parquet'");
  const { out, exitCode } = await check('one --next join last --input f.csv');
  expect(exitCode, out).toBe(0);
  expect(out).toMatch(/^table +names\.csv.*not compared/m);
  expect(out).toContain('and on the other tables listed for it');
  const compared = await check('one --next join --input f.csv names.csv');
  expect([compared.exitCode, compared.out.includes('not compared')]).toEqual([0, false]);
  await check('one --next join --require inputs --out unmet');
  await check('one --next join --require success --out met');
  expect(['unmet', 'met'].filter((name) => existsSync(join(directory, name)))).toEqual(['met']);
  expect(await codeOf('one --next last')).toBe('AUDIT_OTHER_INPUT');
  await query('other', joined('changed.csv'));
  expect(await codeOf('one --next other')).toBe('AUDIT_OTHER_INPUT');
  put('names.csv', 'k,name\na,Kofi\n');
  expect(await codeOf('one --next join --input f.csv names.csv')).toBe('AUDIT_OTHER_INPUT');
});

test('follows a result into a program', async () => {
  for (const name of ['small', 'changed'])
    await anwansi('run', 'wordcount', '--input', `${name}.csv`, '--receipt', name, '--unchecked');
  expect(await codeOf('one --next small')).toBeNull();
  expect(await codeOf('one --next changed')).toBe('AUDIT_OTHER_INPUT');
});
