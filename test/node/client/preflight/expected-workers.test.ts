// Goal: --expect-workers shortens a job's deadlines only to the extent that its subtasks can run in
// parallel.
// Method: jobs of several sizes, with and without it.
import { expect, test } from 'vitest';
import { sharedAmongWorkers } from '../../../../node/client/preflight/expected-workers.ts';

test.each([
  [{}, 256, 640],
  [{ items: 10 }, 10, 640],
  [{ expectWorkers: 1 }, 256, 640],
  [{ expectWorkers: 64 }, 1_024, 10],
  [{ expectWorkers: 64, subtasks: 8 }, 8, 320],
  [{ expectWorkers: 64, items: 3 }, 3, 640],
  [{ expectWorkers: 65_536 }, 65_536, 1],
])('%j gives %i subtasks and %i ms per item', (more, subtasks, slowItemMs) => {
  const job = { items: 100_000, subtasks: null, slowItemMs: 640, seats: 4, ...more };
  expect(sharedAmongWorkers(job)).toEqual({ subtasks, slowItemMs });
});
