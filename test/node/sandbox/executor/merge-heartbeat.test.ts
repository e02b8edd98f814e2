// Goal: a sandbox reports progress for each message, even if a record replaces the call, so that it does not time out.
// Method: an order whose records all hold, so that its program is never called.
import { expect, test } from 'vitest';
import type { OpenedProgram } from '../../../../node/sandbox/executor/program.ts';
import { runTransactTask } from '../../../../node/sandbox/executor/transactions.ts';

test('a reused record counts as progress', () => {
  const task = {
    separator: null,
    spare: { fuel: 0n, bytes: 0 },
    context: '"timeMs":0',
    lines: ['["a",1,0]', '["a",2,0]', '["a",3,0]'],
    records: new Array<string>(3).fill('[1,"<1\\n",[["a","digest"]]]'),
    fuel: 1_000n,
    limit: 2n ** 30n,
  };
  let stepCount = 0;
  const { value } = runTransactTask(
    { task, explains: false },
    { exports: { transact: true } } as OpenedProgram,
    { rows: () => [['null', 0]], range: () => null },
    { step: () => void stepCount++, digestOf: () => 'digest' },
  ).next();
  expect(value).toMatchObject({ result: { outcomes: new Array(3).fill('["done",1]') } });
  expect(stepCount).toBe(3);
});
