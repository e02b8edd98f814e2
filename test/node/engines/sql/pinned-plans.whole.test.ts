// Goal: the planner writes the same bytes as each release, for all recorded queries.
// Method: that of pinned-plans.test.ts, which has the twins, for the queries that it leaves out.
// If this fails, do not record again: put the change behind a new version of the planner.
import { describe, expect, test } from 'vitest';
import { pinnedPlans } from '../../../support/sql-pins/current-code.ts';
import { pinnedVersions } from '../../../support/sql-pins/pins.ts';

describe.each(pinnedVersions)('version %i', (version) => {
  const { groups, changedPlans } = pinnedPlans(version);

  test.each(groups.filter(({ rest }) => rest.length > 0))('$group', ({ rest }) => {
    expect(rest.flatMap((pin) => changedPlans(pin)).slice(0, 5)).toEqual([]);
  });
});
