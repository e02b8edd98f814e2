// Goal: every command, including the slow ones, answers as it did in the first release.
// Method: replay all commands recorded at commit 5f2916b, in order, on the same network. The fast
// commands are also in release-0.1.whole.test.ts, together with the control cases.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { broken, type Reopened, released, reopen } from '../support/released/released.ts';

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
