// Goal: the planner writes the same bytes as each release, so that the receipts of that release verify.
// Method: plan a sample of the recorded queries with the recorded choices, and compare hashes that the release
// computed. pinned-plans.whole.test.ts plans the others.
// If this fails, do not record again: put the change behind a new version of the planner.
import { describe, expect, test } from 'vitest';
import { pinnedPlans } from '../../../support/sql-pins/current-code.ts';
import { pinnedVersions } from '../../../support/sql-pins/pins.ts';

describe.each(pinnedVersions)('version %i', (version) => {
  const { pins, schemas, groups, changedPlans } = pinnedPlans(version);

  test.each(groups)('$group: the queries have their released plans', ({ count, all, quick }) => {
    expect(all).toHaveLength(count);
    expect(quick.flatMap((pin) => changedPlans(pin)).slice(0, 5)).toEqual([]);
  });

  test('another constant, column type or choice is reported', () => {
    const pin = pins.find(({ title }) => title === 'TPC-H 3')!;
    expect(changedPlans({ ...pin, text: pin.text.replace('LIMIT 10', 'LIMIT 11') })).toHaveLength(
      4,
    );
    const tables = JSON.stringify(schemas.get('tpch')).replaceAll('"decimal"', '"real"');
    expect(changedPlans(pin, JSON.parse(tables))).toHaveLength(4);
    const staged = [{ ...pin.staged[0]!, choices: pin.staged[1]!.choices }];
    expect(changedPlans({ ...pin, staged })).toEqual([expect.stringMatching(/^TPC-H 3 in stages/)]);
  });
});

test('another version, dialect or parameter is reported', () => {
  const { pins, changedPlans } = pinnedPlans(3);
  const pin = pins.find(({ text }) => text === 'select n / $by from t')!;
  const { options } = pin;
  expect(changedPlans(pin)).toEqual([]);
  for (const other of [
    { version: 2 },
    { options: { ...options, dialect: 'sqlite' } },
    { options: { ...options, params: { by: 3 } } },
  ])
    expect(changedPlans({ ...pin, ...other })).toHaveLength(2);
});
