// Goal: jobs succeed under lost messages and crashed seats as often as bench/experiments.md predicts.
// Method: for each row of its table, run 100 jobs in five complete networks, and print the row.
import { expect, test } from 'vitest';
import { someOf } from '../support/effort.ts';
import { deviations, measured, predicted } from './tolerance.ts';

const rows = [0, 3, 4].flatMap((crashed) =>
  [0, 10, 30].map((lossPercent) => ({ crashed, lossPercent })),
);

test.each(someOf(rows, 2))(
  'matches the prediction with $crashed of 10 seats down and $lossPercent % message loss',
  (row) => {
    const [found, wanted] = [measured(row, 5), predicted(row)];
    process.stdout.write(`${JSON.stringify({ ...row, found, wanted })}\n`);
    expect(deviations(found, row)).toEqual([]);
  },
);
