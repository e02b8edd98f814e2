// Goal: the budget that the client computes from a right forecast pays for a bulk batch or a conversion.
// Method: apply each with that budget on a bare ledger, and with a smaller one, which must fail.
import { expect, test } from 'vitest';
import { budgetFor, conversionBudget } from '../../../../node/client/tables/batches/budget.ts';
import { linesOf } from '../../../support/tables/model.ts';
import { endOf, TableWorld } from '../../../support/tables/world.ts';

const rowCount = 3_000;
const lines = <T>(make: (at: number) => T): T[] =>
  Array.from({ length: rowCount }, (_, at) => make(at));

function loaded(format: 1 | 2) {
  const world = new TableWorld(4, 1);
  const table = world.create(format === 2 ? { separator: null } : {});
  const rows = lines((at) => [`a${at}`, { cents: 500, seen: 1_000 }]);
  expect(world.apply(table, rows, { isEdit: true })).toBe('done');
  const terms = () => ({ genesis: world.rules.genesis, seats: 4, head: world.head(table) });
  return { world, table, terms };
}

test.each([10_000n, 2n ** 22n])(
  'pays for four rounds that create rows of format 2, with fuel %i',
  (fuel) => {
    const { world, table, terms } = loaded(2);
    const batch = lines((at) => [`a${at}`, { cents: 5, to: `b${at}`, hops: 2 }]);
    const round = { messages: rowCount, bytes: linesOf(batch).length };
    const growth = linesOf(lines((at) => [`b${at}`, { cents: 5, seen: 10 }])).length;
    const forecast = { rounds: new Array(4).fill(round), growth };
    const budget = budgetFor({ ...terms(), fuel, isEdit: false }, forecast);
    expect(world.apply(table, batch, { fuel, budget: budget / 2n })).toBe('TABLE_BUDGET');
    expect(world.apply(table, batch, { fuel, budget })).toBe('done');
  },
);

test('pays for a conversion', () => {
  const { world, table, terms } = loaded(1);
  const convert = (tag: bigint, budget: bigint): string => {
    expect(world.step([0, { kind: 'convert', table, tag, budget }])).toEqual([null]);
    world.settle(table);
    return endOf(world.records(table).at(-1)!);
  };
  const budget = conversionBudget(terms());
  expect(convert(1n << 40n, (9n * budget) / 10n)).toBe('TABLE_BUDGET');
  expect(convert(1n << 41n, budget)).toBe('done');
});
