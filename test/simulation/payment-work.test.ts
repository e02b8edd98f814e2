// Goal: a payment costs a validator no more calls, hashes, store operations and messages than it does today.
// Method: `payment-work.ts` counts them in virtual time, so the counts are the same on every computer.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { budgets } from '../support/budgets.ts';

test('a lone and a packed payment stay within their budgets of work', async () => {
  const script = `${import.meta.dirname}/payment-work.ts`;
  const { stdout } = await promisify(execFile)(process.execPath, [script]);
  const counted = JSON.parse(stdout);
  for (const [work, limits] of Object.entries(budgets.paymentWork))
    for (const [unit, limit] of Object.entries(limits)) {
      // A count that is far too low means that a counted function has another name.
      expect.soft(counted[work][unit], `${work}: ${unit}`).toBeGreaterThan(limit / 4);
      expect.soft(counted[work][unit], `${work}: ${unit}`).toBeLessThanOrEqual(limit);
    }
});
