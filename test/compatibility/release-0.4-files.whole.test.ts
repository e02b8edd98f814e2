// Goal: the receipts, proofs, attestations and snapshot of release 0.4.0 (commit 2c5f7fac) still verify, with
// the same reports and ids, and its exports, commands, flags and codes still exist.
// Method: give the files that the release made to the current library, and compare with what the release
// reported. Each file is also tried with a changed byte or a changed copy. No network runs.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openAttestation } from '../../node/client/index.ts';
import { attestationCodec } from '../../protocol/attest/formats.ts';
import {
  attestations,
  contractArguments,
  pythonReceipts,
  sqlReceipts,
  tableFiles,
} from '../fixtures/release-0.4/receipts.ts';
import { releasedAnswers, unpackRelease } from '../fixtures/release-0.4/unpack.ts';
import { newPlace } from '../support/cli/anwansi-process.ts';
import { describeFiles, describeSnapshot, flipped } from '../support/released/checks.ts';

const { directory, remove } = newPlace();
const answers = releasedAnswers(directory);
beforeAll(() => unpackRelease(directory, 'node-*', 'closed', 'home'));
afterAll(remove);

const attested = attestations.map((file) => ({ file, input: [] }));
describeFiles(directory, [...sqlReceipts, ...tableFiles, ...attested], answers.reports);

test('the release used SQL 3 with and without stages, version 2 of the Python engine, and a group of orders', () => {
  const { reports } = answers;
  for (const { file } of sqlReceipts) expect(reports[file]).toMatchObject({ sql: { version: 3 } });
  const isStaged = sqlReceipts.map(({ file }) =>
    JSON.stringify(reports[file]).includes('"check":"stages"'),
  );
  expect(new Set(isStaged)).toEqual(new Set([true, false]));
  for (const { file } of pythonReceipts)
    expect(reports[file]).toMatchObject({ python: { engine: 2 } });
  expect(JSON.stringify(reports['order.receipt'])).toContain('order 2 of 4');
});

test.each(attestations)(
  '%s gives a contract the same ids, signatures and row proofs',
  async (file) => {
    const bytes = readFileSync(join(directory, file));
    expect(await contractArguments(openAttestation, bytes)).toEqual(answers.attested[file]);
    // Twin: the ids are derived again, not copied from the file.
    const stored = attestationCodec.decode(new Uint8Array(bytes));
    const statement = { ...stored.statement, question: flipped(stored.statement.question, 0) };
    await expect(
      openAttestation(attestationCodec.encode({ ...stored, statement })),
    ).rejects.toMatchObject({
      code: 'ATTEST_WRONG',
    });
  },
);

describeSnapshot(directory, answers.snapshot);
