// Goal: `table apply` never prints a refused or failed signed request as a success.
// Method: format a batch whose refusals come after more replies than are printed.
import { expect, test } from 'vitest';
import { appliedLines } from '../../../../node/cli/table/applied-lines.ts';
import type { AppliedBatch } from '../../../../node/client/tables/write/result.ts';

const signer = 'a'.repeat(64);

function textOf(values: readonly unknown[]): string {
  const replies = values.map((reply, at) => ({ key: 'k', line: at + 1, reply }));
  const counts = { version: 2, rows: 1, pages: 0, messages: values.length, rounds: 1, refused: 0 };
  const batch = { ...counts, root: '', refusals: [], replies } as unknown as AppliedBatch;
  return appliedLines(batch, undefined).join('\n');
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
