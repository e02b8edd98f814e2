// Goal: the planner writes the same bytes as release 0.3.0, so that the receipts of that release verify.
// Method: plan the recorded queries with the recorded choices, and compare hashes that the release computed.
// If this fails, do not record again: put the change behind a new version of the planner.
import { expect, test } from 'vitest';
import { currentCode } from '../../fixtures/sql-2/current-code.ts';
import { type PlanPin, planOutcome, readPins, type SchemaPin } from '../../fixtures/sql-2/pins.ts';

const pins = readPins<PlanPin>('plans');
const schemas = new Map(readPins<SchemaPin>('schemas').map(({ name, tables }) => [name, tables]));

/** Names each plan of the query that differs from its pin. */
function changedPlans(pin: PlanPin, tables = schemas.get(pin.schema)!): readonly string[] {
  const query = { ...pin, tables };
  const job = planOutcome(() => [currentCode.planJob(query)]);
  const staged = pin.staged.map(({ choices, outcome }) => {
    let asked = 0;
    const is = planOutcome(() => currentCode.planStages(query, () => choices[asked++] ?? -1));
    return { plan: `in stages with the choices [${choices}]`, was: outcome, is };
  });
  return [{ plan: 'as one job', was: pin.job, is: job }, ...staged]
    .filter(({ was, is }) => was !== is)
    .map(({ plan, was, is }) => `${pin.title} ${plan} was ${was}, is ${is}: ${pin.text}`);
}

test.each([
  ['TPC-H', 22],
  ['flat', 90],
  ['version 1', 30],
  ['nested', 100],
  ['open', 60],
  ['dialect', 180],
  ['notations', 40],
  ['listed', 51],
] as const)('%s: %i queries have their released plans', (group, count) => {
  const some = pins.filter(({ title }) => title.startsWith(group));
  expect(some).toHaveLength(count);
  expect(some.flatMap((pin) => changedPlans(pin)).slice(0, 5)).toEqual([]);
});

test('another constant, column type or choice is reported', () => {
  const pin = pins.find(({ title }) => title === 'TPC-H 3')!;
  expect(changedPlans({ ...pin, text: pin.text.replace('LIMIT 10', 'LIMIT 11') })).toHaveLength(4);
  const tables = JSON.stringify(schemas.get('tpch')).replaceAll('"decimal"', '"real"');
  expect(changedPlans(pin, JSON.parse(tables))).toHaveLength(4);
  const staged = [{ ...pin.staged[0]!, choices: pin.staged[1]!.choices }];
  expect(changedPlans({ ...pin, staged })).toEqual([expect.stringMatching(/^TPC-H 3 in stages/)]);
});
