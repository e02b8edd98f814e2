// Goal: `table apply` never prints or saves a refused or failed signed request as a success.
// Method: format a batch whose refusals come after more replies than are printed.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { appliedLines } from '../../../../node/cli/table/applied-lines.ts';
import { pieceSaver, writeRefusals } from '../../../../node/cli/table/refusals-file.ts';
import type { AppliedPiece } from '../../../../node/client/tables/batches/result.ts';
import { transactionOutcomes } from '../../../../node/client/tables/read/outcomes.ts';
import { newPlace } from '../../../support/cli/anwansi-process.ts';

const signer = 'a'.repeat(64);

function batchOf(outcomes: readonly unknown[]): AppliedPiece {
  const counts = {
    version: 2,
    rows: 1,
    pages: 0,
    messages: outcomes.length,
    rounds: 1,
    refused: 0,
  };
  const lines = outcomes.map(() => '["k",{"signed":{}}]');
  const read = transactionOutcomes(
    lines,
    outcomes.map((one) => JSON.stringify(one)),
  );
  return { ...counts, ...read, root: '', from: 0 } as unknown as AppliedPiece;
}

function textOf(replies: readonly unknown[]): string {
  return appliedLines(batchOf(replies.map((reply) => ['done', reply])), undefined).join('\n');
}

test('counts and lists the signed requests that had no effect', () => {
  const done = new Array(6).fill({ signer, reply: null });
  const text = textOf([...done, { signer, refused: 'no' }, { signer, failed: 'Error: x' }]);
  expect(text).toContain('8 messages in 1 round, 1 refused, 1 failed\n');
  expect(text).toContain('refused line 7, "k": no (the signed request is used up)');
  expect(text).toContain('failed line 8, "k": Error: x (the signed request is used up)');
  expect(text).toContain('and 1 more, which --json lists');
});

test('prints other replies as they are', () => {
  const text = textOf([{ refused: 'no' }, { signer, refused: 'no', more: 1 }, 'refused']);
  expect(text).toContain('0 refused\n');
  expect(text.match(/^reply line/gm)).toHaveLength(3);
});

test('--refusals lists signed requests among the other refusals, also for a piece', async () => {
  const { directory, remove } = newPlace();
  onTestFinished(remove);
  const batch = batchOf([
    ['done', { signer, refused: '' }],
    ['refused', 'expired'],
    ['done', { signer, reply: null }],
    ['done', { signer, failed: 'x' }],
  ]);
  await writeRefusals(join(directory, 'whole'), batch);
  await pieceSaver(join(directory, 'piece'), () => {})(batch);
  for (const name of ['whole', 'piece']) {
    const lines = readFileSync(join(directory, name), 'utf8').trimEnd().split('\n');
    expect(lines.map((line) => JSON.parse(line))).toEqual([
      { key: 'k', line: 1, cause: 'refused', reason: '', source: null, usedUp: true },
      { key: 'k', line: 2, cause: 'refused', reason: 'expired', source: null },
      { key: 'k', line: 4, cause: 'threw', reason: 'x', source: null, usedUp: true },
    ]);
  }
});
