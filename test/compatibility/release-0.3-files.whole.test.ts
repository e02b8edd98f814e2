// Goal: the receipts, the table audit and the snapshot of release 0.3.0 (commit a4aa3fdc) still verify, with
// the same reports, and its exports, commands, flags and codes still exist.
// Method: give the files that the release made to the current library, and compare with what the release
// reported. Each file is also tried with a changed byte or a changed copy. No network runs.
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  pythonReceipt,
  sampledReceipts,
  sqlReceipts,
  tableFiles,
} from '../fixtures/release-0.3/receipts.ts';
import { releasedAnswers, unpackRelease } from '../fixtures/release-0.3/unpack.ts';
import { newPlace } from '../support/cli/anwansi-process.ts';
import { describeFiles, describeSnapshot } from '../support/released/checks.ts';

const { directory, remove } = newPlace();
const answers = releasedAnswers(directory);
beforeAll(() => unpackRelease(directory));
afterAll(remove);

describeFiles(directory, [...sampledReceipts, pythonReceipt, ...tableFiles], answers.reports);

test('two queries ran as one job, and three in stages', () => {
  const isStaged = ({ file }: { file: string }): boolean =>
    JSON.stringify(answers.reports[file]).includes('"check":"stages"');
  expect(sqlReceipts.map(isStaged)).toEqual([false, false, true, true, true]);
});

describeSnapshot(directory, answers.snapshot);
