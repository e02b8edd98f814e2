// Goal: each command answers as the first released version did, also those that take seconds.
// Method: all that was asked at commit 5f2916b is asked again, in the same order, of the same
// network. What ends soon is in released.whole.test.ts too, with the twins.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { broken, type Reopened, released, reopen } from './support/released.ts';

let network: Reopened;
beforeAll(async () => {
  network = await reopen();
  // The answers were recorded after the open job had ended.
  await network.ask(['job', 'watch', released.jobs.open, '--api', '{api}']);
}, 120_000);
afterAll(() => network?.close());

test.each(released.answers)('$words', async (answer) => {
  expect(broken(answer, await network.ask(answer.words))).toEqual([]);
});
