// Goal: a plan does not depend on what the process has planned before, because a verifier plans again.
// Method: advance the counter of terms in a fresh process. In base 36, it could spell the word `json`.
import { expect, test } from 'vitest';
import { currentVersions } from '../../../../../node/engines/sql/features.ts';
import { parseQuery } from '../../../../../node/engines/sql/planner/parse.ts';
import { stagePlanner } from '../../../../../node/engines/sql/planner/stages/plan.ts';
import { newColumn } from '../../../../../node/engines/sql/planner/stages/terms.ts';
import { drawing } from '../generated.ts';
import { nestedTables } from './nested-queries.ts';

test('a query has the same plan after almost a million other terms', () => {
  const query = parseQuery('select x + 1 from (select k + n + length(s) as x from a)');
  const tables = nestedTables(drawing(1)).slice(0, 1);
  const plan = () =>
    stagePlanner(query, tables, {}, currentVersions)
      .plan(() => 0)
      .stages.map(({ id }) => id);
  // The first columns of the query get the numbers around that word.
  for (let left = Number.parseInt('json', 36) - 1; left > 0; left--) newColumn();
  expect(plan()).toEqual(plan());
});

test('identities ascend, have one length, and contain nothing that SQL could mean', () => {
  const keys = Array.from({ length: 20_000 }, () => newColumn().key);
  expect([...new Set(keys)].sort()).toEqual(keys);
  expect(keys.find((key) => !/^#\P{ASCII}{8};$/u.test(key))).toBeUndefined();
});
