// Goal: the error of a write says why its outcome is in doubt, without contradicting a receipt.
// Method: errors with and without the receipt of a failed attempt.
import { expect, test } from 'vitest';
import { asWriteError } from '../../../../node/client/tables/write/write-error.ts';
import { TableError } from '../../../../node/verifier/tables/error.ts';

test.each([
  [{}, 'failed; there is no proof'],
  [{ receipt: new Uint8Array(1) }, 'failed; that is proved only for this attempt'],
])('a failure with %j says: %s', (detail, text) => {
  const error = asWriteError(new TableError('TABLE_JOB_FAILED', 'failed', detail), true);
  expect(error).toMatchObject({ mayBeApplied: true, message: expect.stringContaining(text) });
});
