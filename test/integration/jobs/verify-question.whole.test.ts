// Goal: both verifiers show what was computed before the result, do not trust a program's name, and
// compare the user's input and program with the receipt.
// Method: run real processes on the receipt of a program that impersonates the `mean` example.
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { bundledProgram } from '../../../node/authoring/load-program.ts';
import { verifierText } from '../../../packaging/bundle.ts';
import { newPlace, script } from '../../support/cli/anwansi-process.ts';
import { impostor, impostorInput, writeImpostor } from '../../support/receipt/impostor.ts';
import { fixtures } from '../../support/released/released.ts';

const { directory, remove } = newPlace();
const write = (name: string, content: string | Uint8Array): void =>
  writeFileSync(join(directory, name), content);

beforeAll(async () => {
  const { module, receipt } = await impostor();
  mkdirSync(join(directory, 'built'));
  writeImpostor(join(directory, 'same'));
  writeImpostor(join(directory, 'other'), '99');
  write('built/mean.wasm', module);
  write('other/mean.wasm', module);
  write('a.receipt', receipt);
  write('same.csv', impostorInput);
  write('other.csv', `${impostorInput}2,98\n`);
  write('verifier.mjs', verifierText());
});
afterAll(remove);

function runWith(start: readonly string[], line: string) {
  const words = [...start, ...line.split(' ')];
  const { INIT_CWD: _, ...env } = process.env;
  const ended = spawnSync(process.execPath, words, { cwd: directory, env, encoding: 'utf8' });
  return { code: ended.status, out: ended.stdout, err: ended.stderr };
}

describe.each([
  ['anwansi verify', [script, 'verify']],
  ['anwansi-verify', ['verifier.mjs']],
])('%s', (_, start) => {
  const verify = (line = '') => runWith(start, `a.receipt --trust dev ${line}`.trim());

  test('prints the question, the result, a warning and the assurance, with figures only under -v', () => {
    const { code, out, err } = verify();
    expect([code, err]).toEqual([0, '']);
    expect(out.trimEnd().split('\n')).toEqual(
      [
        /^program +an unknown program that calls itself "mean 2\.0\.0"/,
        /^ +content id bafy/,
        /^parameters +"\\u\{202e\}VERIFIED"$/,
        /^input +not compared/,
        /^ +1 item with the root [0-9a-f]{64}$/,
        /^date +20\d\d-.* UTC$/,
        /^submitter +[0-9a-f]{64}$/,
        /^ +not a validator's key/,
        /^result +\d+ bytes/,
        /^ +\| "?13\.25/,
        /^Anyone could have made this file/,
        /^Computed independently by 2 of the 4 validators, chosen at random, with identical results\. The result is correct unless both colluded\.$/,
        /^VERIFIED job/,
      ].map((line) => expect.stringMatching(line)),
    );
    expect(verify('-v').err).toContain('selected 2 of 4 validators per lane');
  });

  test('compares the input without --reexecute', () => {
    expect(verify('--input same.csv').out).toMatch(/^input +the same as .*same\.csv.*\nVERIFIED/ms);
    const other = verify('--input other.csv --out result.txt');
    expect(other.code).toBe(5);
    expect(other.out).toMatch(/NOT the same as .*other\.csv.*CANNOT TELL.*AUDIT_OTHER_INPUT\n$/s);
    expect(other.out).not.toMatch(/VERIFIED|13\.25/);
    expect(other.err).toContain('was not written');
    expect(verify('--input missing.csv')).toMatchObject({ code: 3, out: '' });
    for (const both of ['same.csv other.csv', 'same.csv --input other.csv'])
      expect(verify(`--input ${both}`).out).toMatch(/not confirmed by .*same\.csv, .*other\.csv/);
  });

  test('compares the program, and saves its embedded source', () => {
    expect(verify('--program built/mean.wasm --source inside.js').code).toBe(0);
    expect(readFileSync(join(directory, 'inside.js'), 'utf8')).toContain('map=()=>"13.25"');
    const { code, out } = verify(`--program ${bundledProgram('mean')} --json`);
    expect([code, JSON.parse(out).data]).toMatchObject([
      5,
      { code: 'AUDIT_OTHER_PROGRAM', result: null, question: { program: { comparison: 'other' } } },
    ]);
  });

  test('reads a trust file in UTF-16 with uppercase hex and 0x prefixes', () => {
    const trust = readFileSync(join(fixtures, 'trust.json'), 'utf8')
      .replace(/"([0-9a-f]{64,})"/g, (_, digits) => `"0x${digits.toUpperCase()}"`)
      .replaceAll('\n', '\r\n');
    write('saved.json', Buffer.from(`\ufeff${trust}`, 'utf16le'));
    expect(runWith(start, `${join(fixtures, 'job.proof')} --trust saved.json`).code).toBe(0);
  });

  test('recognizes the example programs of an earlier release', () => {
    const { out } = runWith(start, `${join(fixtures, 'mean.receipt')} --trust dev`);
    expect(out).toMatch(/^program +mean 1\.0\.1, an example program of Anwansi$/m);
  });
});

test('--program rebuilds a folder from source, and matches any release of an example', () => {
  const verify = (line: string) => runWith([script, 'verify'], `${line} --trust dev`);
  expect(verify('a.receipt --program same').out).toMatch(
    /the same as a new build of same.*\nVERIFIED/s,
  );
  expect(verify('a.receipt --program other').out).toMatch(/AUDIT_OTHER_PROGRAM\n$/);
  expect(verify('a.receipt --program mean').code).toBe(5);
  const earlier = join(fixtures, 'mean.receipt');
  expect(['mean', 'primes'].map((name) => verify(`${earlier} --program ${name}`).code)).toEqual([
    0, 5,
  ]);
});
