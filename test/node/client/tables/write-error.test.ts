// Goal: the error of a write says why its outcome is in doubt, without contradicting a receipt.
// Method: errors with and without the receipt of a failed attempt.
import { expect, test } from 'vitest';
import type { Client } from '../../../../node/client/http/http.ts';
import type { SentOrder } from '../../../../node/client/tables/batches/order.ts';
import { adviseOfExpiry } from '../../../../node/client/tables/order/budget.ts';
import { explainTimeout } from '../../../../node/client/tables/order/deadline.ts';
import { writeError } from '../../../../node/client/tables/order/outcome.ts';
import { TableError } from '../../../../node/verifier/tables/error.ts';
import { status } from '../../../support/nodes/client-answers.ts';

test.each([
  [{}, 'failed; there is no proof'],
  [{ receipt: new Uint8Array(1) }, 'failed; that is proved only for this attempt'],
])('a failure with %j says: %s', (detail, text) => {
  const error = writeError(new TableError('TABLE_JOB_FAILED', 'failed', detail), true);
  expect(error).toMatchObject({ mayBeApplied: true, message: expect.stringContaining(text) });
});

test.each([
  ['TABLE_JOB_FAILED', 811n, false, [expect.stringContaining('paid 811 tokens')]],
  ['TABLE_JOB_FAILED', 811n, true, []],
  ['TABLE_JOB_FAILED', 0n, false, []],
  ['TABLE_BUDGET', 811n, false, []],
])('advice after %s, which cost %d, repeated: %s', (code, work, isRepeated, expected) => {
  const record = { outcome: { kind: 'failed', failure: { code } } };
  const sent = { proved: { record, order: { cost: { work } } }, isRepeated } as SentOrder;
  const advice: string[] = [];
  adviseOfExpiry({ advise: (text) => advice.push(text) }, sent);
  expect(advice).toEqual(expected);
});

test.each([
  [[0, 1, 2], true],
  [[0, 1], false],
])("a writer's refusal while the seats %j are heard is overload: %s", async (heard, isOverload) => {
  const node = {
    status: async () => ({ ...status, seats: 4, quorum: 3, heard }),
  } as unknown as Client;
  const error = Object.assign(new TableError('TABLE_WRITE_TIMEOUT', 'refused'), {
    overloaded: true,
  });
  const explained = (await explainTimeout(node, error)) as TableError;
  expect(explained).toMatchObject({ name: 'TableError', code: 'TABLE_WRITE_TIMEOUT' });
  expect('overloaded' in explained).toBe(isOverload);
  expect(explained.message.includes('the network is waiting for')).toBe(!isOverload);
});
