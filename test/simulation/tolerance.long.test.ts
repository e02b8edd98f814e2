// Goal: jobs succeed under lost messages and crashed seats as often as docs/reliability.md predicts.
// Method: 100 jobs in five whole networks for each row of its table, which is printed.
import { expect, test } from 'vitest';
import { deviations, measured, predicted } from './tolerance.ts';

const rows = [0, 3, 4].flatMap((crashed) =>
  [0, 10, 30].map((lossPercent) => ({ crashed, lossPercent })),
);

test.each(rows)('$crashed of 10 seats are down, $lossPercent % are lost', (row) => {
  const [found, wanted] = [measured(row, 5), predicted(row)];
  process.stdout.write(`${JSON.stringify({ ...row, found, wanted })}\n`);
  expect(deviations(found, row)).toEqual([]);
});
