// Goal: a job that is open while the network is stalled or suspended resumes afterward. Chain time then
// catches up with the clock, and seats still have time to run their lanes.
// Method: worlds in virtual time whose links are all cut for a while.
import { expect, test } from 'vitest';
import { reachEveryLine } from '../support/spec/lines.ts';
import { linesBut } from './lone.ts';
import { endOf } from './outage.ts';

reachEveryLine('replica', linesBut(72, 72));

test.each([
  { seats: 4, seconds: 28, drawn: true },
  { seats: 4, seconds: 400, drawn: false },
  { seats: 7, seconds: 400, drawn: true },
  { seats: 4, seconds: 1_800, drawn: true },
  { seats: 7, seconds: 1_800, drawn: true },
])('$seats seats settle an open job in its first wave after an outage of $seconds s', (outage) => {
  const { afterMs, ...end } = endOf(outage);
  expect(end).toEqual({ state: 'settled', waves: 1 });
  expect(afterMs).toBeLessThan(10_000);
});
