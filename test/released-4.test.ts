// Goal: the receipts, the table audit and the snapshot of release 0.3.0 (commit a4aa3fdc) still verify, with
// the same reports, and its exports, commands, flags and codes still exist.
// Method: give the files that the release made to the current library, and compare with what the release
// reported. Each file is also tried with a changed byte or a changed copy. No network runs.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { nodeImport } from '../node/cli/node/snapshot.ts';
import { verify } from '../node/client/index.ts';
import {
  pythonReceipt,
  sqlReceipts,
  tableFiles,
  verifyRecorded,
} from './fixtures/released-4/receipts.ts';
import { releasedAnswers, releasedSurface, unpackRelease } from './fixtures/released-4/unpack.ts';
import { newPlace, packageRoot } from './support/cli/anwansi-process.ts';
import { runWords } from './support/cli/command-line.ts';
import { changed } from './support/released/released.ts';
import { isOfRoute, offlineSurfaceOf, surfaceFaults } from './support/released/surface.ts';

const { directory, remove } = newPlace();
const answers = releasedAnswers(directory);
beforeAll(() => unpackRelease(directory));
afterAll(remove);

const flipped = (bytes: Uint8Array, at: number): Uint8Array => bytes.with(at, bytes.at(at)! ^ 1);

describe.each([...sqlReceipts, pythonReceipt, ...tableFiles])('$file', (recorded) => {
  const { file, input } = recorded;
  const verifyWith = (changedName: string, change: (bytes: Buffer) => Uint8Array) =>
    verifyRecorded(verify, directory, recorded, (bytes, name) =>
      name === changedName ? change(bytes) : bytes,
    );

  test('verifies with the report of the release', async () => {
    const report = await verifyRecorded(verify, directory, recorded);
    expect(report).toMatchObject({ verdict: 'verified' });
    expect(changed(answers.reports[file], report)).toEqual([]);
  });

  test('does not verify with a changed byte', async () => {
    const report = await verifyWith(file, (bytes) => flipped(bytes, bytes.length >> 1));
    expect(report).not.toMatchObject({ verdict: 'verified' });
  });

  test.each(input)('does not verify with a changed digit in %s', async (name) => {
    const report = await verifyWith(name, (bytes) => flipped(bytes, bytes.lastIndexOf('3')));
    expect(report).toMatchObject({ code: 'AUDIT_OTHER_INPUT' });
  });
});

test('two queries ran as one job, and three in stages', () => {
  const isStaged = ({ file }: { file: string }): boolean =>
    JSON.stringify(answers.reports[file]).includes('"check":"stages"');
  expect(sqlReceipts.map(isStaged)).toEqual([false, false, true, true, true]);
});

describe('the snapshot', () => {
  const importInto = (folder: string, file: string) =>
    runWords(
      [nodeImport],
      ['node', 'import', file, '--genesis', 'net/genesis.cbor', '--data-dir', folder, '--json'],
      { directory },
    );

  test('is imported with its height, hash and state root', async () => {
    const { exitCode, document } = await importInto('imported', 'chain.snapshot');
    expect(changed(answers.snapshot, document.data)).toEqual([]);
    expect(exitCode).toBe(0);
  });

  test('is rejected with a changed byte', async () => {
    const bytes = readFileSync(join(directory, 'chain.snapshot'));
    writeFileSync(join(directory, 'changed.snapshot'), flipped(bytes, -1));
    const { document } = await importInto('rejected', 'changed.snapshot');
    expect(document.errors).toMatchObject([{ code: 'SNAPSHOT_INVALID' }]);
  });
});

test('every export, command, flag and code is still there, and a missing one is reported', async () => {
  const was = Object.fromEntries(
    Object.entries(releasedSurface()).filter(([name]) => !isOfRoute(name)),
  );
  const is = await offlineSurfaceOf(packageRoot);
  expect(surfaceFaults(was, is)).toEqual([]);
  const { 'flag anwansi sql --local': _, ...rest } = is;
  expect(surfaceFaults(was, { ...rest, 'code AUDIT_STAGES': '1' })).toEqual([
    'flag anwansi sql --local is gone',
    'code AUDIT_STAGES was 4, is 1',
  ]);
});
