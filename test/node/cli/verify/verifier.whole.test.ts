// Goal: `anwansi-verify`, a single file without dependencies, gives the same output as `anwansi verify`.
// Method: run the standalone bundle and the command on files from released versions.

import { execFile, spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { verify } from '../../../../node/cli/verify/verify.ts';
import { committedField, createOpening } from '../../../../node/client/tables/private-fields.ts';
import { verifierText } from '../../../../packaging/bundle.ts';
import { unpackRelease } from '../../../fixtures/release-0.2-second/unpack.ts';
import { packageRoot } from '../../../support/cli/anwansi-process.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { fixtures } from '../../../support/released/released.ts';
import { tableScene } from '../../../support/tables/scene.ts';
import { statementScene } from '../../../support/tables/statement-scene.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-verifier-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));
const script = join(directory, 'anwansi-verify.mjs');
writeFileSync(script, verifierText());

/** Runs the bundle outside the repository, with an empty environment. */
const run = (...words: string[]) =>
  new Promise<{ code: number; out: string; err: string }>((resolve) => {
    const child = execFile(
      process.execPath,
      [script, ...words],
      { cwd: directory, env: {} },
      (_, out, err) => resolve({ code: child.exitCode!, out, err }),
    );
  });

test.each([
  ['wordcount.receipt', 0, 'verified'],
  ['failed.receipt', 8, 'failure-proved'],
  ['job.proof', 0, 'verified'],
])('%s', async (name, exitCode, verdict) => {
  const words = [join(fixtures, name), '--trust', 'dev', '--json'];
  const [mine, full] = await Promise.all([run(...words), runWords([verify], ['verify', ...words])]);
  expect(mine.code, mine.err).toBe(exitCode);
  expect(JSON.parse(mine.out)).toEqual(full.document);
  expect(JSON.parse(mine.out).data.verdict).toBe(verdict);
});

unpackRelease(directory);

test.each([
  ['answer.proof --program counter/counter.wasm', 0],
  ['orders.receipts --input orders', 0],
  ['join.receipt --input sales.csv', 5],
  ['exec.receipt --program cat.wasm --input hamlet.txt --file header.txt', 0],
  ['transition.receipt --input day.jsonl', 8],
  ['tables.receipt --table tables.receipt.table --rows bank.jsonl --rows frozen.jsonl', 0],
  ['pages.receipt --table pages.receipt.table', 0],
  ['seat.proof --out saved', 2],
  ['job.receipt --require=success --max-age=36500d', 0],
  ['job.receipt --max-age=1s', 5],
  ['job.receipt --submitter=Acme', 5],
  ['seat.proof --require=success', 5],
  ['job.receipt --require=no-refusals', 5],
  ['row.proof --table-name=bank', 0],
  ['row.proof --table-name=other', 5],
  ['row.proof --row-key=other', 5],
])('%s', async (line, exitCode) => {
  const paths = line
    .split(' ')
    .map((word) => (word.startsWith('-') ? word : join(directory, word)));
  const words = [...paths, '--trust', join(directory, 'renewed.json'), '--json'];
  const [mine, full] = await Promise.all([run(...words), runWords([verify], ['verify', ...words])]);
  expect([mine.code, full.exitCode], mine.err).toEqual([exitCode, exitCode]);
  expect(JSON.parse(mine.out)).toEqual(full.document);
});

test('says that it has not checked the source in a folder', async () => {
  const words = ['answer.proof', '--trust', 'renewed.json', '--json', '--program'];
  const { code, out } = await run(...words, 'counter');
  expect([code, JSON.parse(out).warnings]).toEqual([
    0,
    [expect.stringContaining('the source in counter was not checked')],
  ]);
});

test('an unverified chain shows the warnings of its steps, and never the word VERIFIED', async () => {
  cpSync(join(directory, 'logs'), join(directory, 'VERIFIED'), { recursive: true });
  const line = 'verify outputs.receipt --trust renewed.json --next job.receipt --input VERIFIED';
  const { exitCode, out } = await runWords([verify], line.split(' '), { directory });
  expect([exitCode, out]).toEqual([5, expect.stringContaining('nothing at stake')]);
  expect(out).not.toContain('VERIFIED');
});

test('both verifiers agree on valid and forged table proofs, and on a wrong program', async () => {
  const { honest, forged } = tableScene();
  const file = join(directory, 'table.proof');
  const told = async (bytes: Uint8Array, ...more: string[]) => {
    writeFileSync(file, bytes);
    const words = [file, '--trust', 'dev', ...more];
    const mine = spawnSync(process.execPath, [script, ...words], {
      cwd: directory,
      encoding: 'utf8',
    });
    const full = await runWords([verify], ['verify', ...words]);
    expect([mine.status, mine.stdout]).toEqual([full.exitCode, full.out]);
    return mine.stdout;
  };
  expect(await told(honest.row)).toMatch(
    /\nkey +"a"\nvalue +\{"cents":50,.*\nVERIFIED row in version 2\n$/s,
  );
  expect(JSON.parse(await told(honest.absent, '--json')).data.proved).toMatchObject({
    key: 'nobody',
    value: null,
  });
  expect(await told(honest.failed)).toMatch(
    /key "a", message 1\n.*\nPROVED: the transition failed \(transition 2\)\n$/s,
  );
  expect(await told(forged[0]![1])).toMatch(/^(?!.*cents).*REFUTED: AUDIT_ROW\n$/s);
  const other = join(packageRoot, 'programs/jobs/primes/primes.wasm');
  expect(await told(honest.done, '--program', other)).toMatch(
    /CANNOT TELL: AUDIT_OTHER_PROGRAM\n$/,
  );
});

test('both verifiers agree on a right, a wrong, an oversized and a missing opening', async () => {
  const { address, withRow } = statementScene();
  const right = createOpening({ table: address, key: 'a', field: 'note' }, 'VERIFIED');
  const path = (name: string) => join(directory, name);
  writeFileSync(path('a.statement'), withRow('a', { note: committedField(right) }));
  writeFileSync(path('right'), JSON.stringify(right));
  writeFileSync(path('wrong'), JSON.stringify({ ...right, value: 'VERIFIED ' }));
  writeFileSync(path('long'), JSON.stringify(right).padEnd(300_000));
  const told = async (opening: string, exitCode: number) => {
    const words = [path('a.statement'), '--trust', 'dev', '--opening', opening];
    const [mine, full] = await Promise.all([
      run(...words),
      runWords([verify], ['verify', ...words]),
    ]);
    expect([mine.code, full.exitCode, mine.out], full.err).toEqual([exitCode, exitCode, full.out]);
    return mine.out;
  };
  expect(await told(path('right'), 0)).toContain('opening     "note" is "\\u{56}ERIFIED"\n');
  expect(await told(path('wrong'), 4)).toMatch(/^(?!.*ERIFIED).*REFUTED: AUDIT_OPENING\n$/s);
  await told(path('long'), 2);
  await told(path('missing'), 3);
});

test('forged, untrusted and missing files each have their own exit code', async () => {
  const file = join(fixtures, 'primes.receipt');
  const bytes = readFileSync(file);
  bytes[bytes.length >> 1]! ^= 1;
  writeFileSync(join(directory, 'flipped'), bytes);
  const all = await Promise.all([
    run('flipped', '--trust', 'dev'),
    run(file),
    run('nothing'),
    run(file, '--reexecute', '1'),
    run(file, '--trust', 'dev', '--out', 'result'),
  ]);
  expect(all.map(({ code }) => code)).toEqual([4, 5, 3, 2, 0]);
  expect(all[0]!.out).toMatch(/\nREFUTED.*\n$/);
  expect(all[1]!.out).toMatch(/\nCANNOT TELL.*\n$/);
  expect(readFileSync(join(directory, 'result'), 'utf8')).toBe('78498');
});

test('both packages have the same version', () => {
  const [one, other] = ['package.json', 'packaging/anwansi-verify/package.json'].map(
    (path) => JSON.parse(readFileSync(join(packageRoot, path), 'utf8')).version,
  );
  expect(one).toBe(other);
});

test.each([
  ['tables.receipt', 'add --table', true],
  ['pages.receipt --table pages.receipt.table', 'add --table', false],
  ['join.receipt', 'add --table', false],
  ['join.receipt --out result.csv', 'contains JSON', true],
  ['join.receipt --out result.json', 'contains JSON', false],
])('verify %s says "%s": %s', async (line, advice, isGiven) => {
  const words = `verify ${line} --trust renewed.json`.split(' ');
  const { exitCode, err } = await runWords([verify], words, { directory });
  expect([exitCode, err.includes(advice)], err).toEqual([0, isGiven]);
});

test.each([
  ['tables.receipt.table', 2, 'pass this file with --table'],
  ['exec.receipt --program hamlet.txt', 5, 'is not WebAssembly'],
])('verify %s explains the mistake', async (line, exitCode, advice) => {
  const words = `verify ${line} --trust renewed.json`.split(' ');
  expect(await runWords([verify], words, { directory })).toMatchObject({
    exitCode,
    err: expect.stringContaining(advice),
  });
});
