// Goal: two liars among seven validators change no result and are named. With three faulty validators,
// the command line first warns that the result may be wrong, and reports if the network stalls.
// Method: run the real command line with real networks, and audit each receipt again here. Two silent
// or equivocating validators, and three liars, are tested in faults.long.test.ts.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  documentOf,
  type Ended,
  newPlace,
  type Started,
} from '../../support/cli/anwansi-process.ts';
import { expectNamed, startFaulty } from '../../support/nodes/faulty-seats.ts';

const place = newPlace();

let two: Promise<Ended>;
let three: Started;
const stall = { from: 0, to: Number.POSITIVE_INFINITY };

beforeAll(() => {
  // Both networks mostly wait, so they run concurrently.
  two = startFaulty(place, 'wrong-result', 2).ended;
  three = startFaulty(place, 'silent', 3);
  // Time the stall from submission, so that a slow startup does not count.
  three.says('submitted').then(
    () => (stall.from = Date.now()),
    () => undefined,
  );
  void three.ended.then(() => (stall.to = Date.now()));
});
afterAll(async () => {
  await Promise.all([two, three.ended]);
  place.remove();
});

test('two liars of seven: the result is correct, and the output and the receipt name them', async () =>
  expectNamed(await two, 'wrong-result'));

describe('three faulty validators of seven', () => {
  test('silent: warns immediately, reports the stall within 40 s and names the missing seats', async () => {
    const ended = await three.ended;
    expect(ended.exitCode, ended.err).toBe(6);
    const { data, errors } = documentOf(ended);
    expect(data).toEqual({ job: expect.any(String), state: 'stalled', result: null });
    expect(errors).toMatchObject([{ code: 'NETWORK_NO_QUORUM', retryable: true }]);
    expect(ended.err).toContain(
      '4 validators were recently active, 5 are needed, missing seats 4, 5, 6',
    );
    const warning = 'too many validators are faulty, so the result may be wrong';
    expect(documentOf(ended).warnings).toEqual([warning]);
    const [warned, submitted] = [`warning ${warning}\n`, 'submitted'].map((words) =>
      ended.err.indexOf(words),
    );
    expect(warned, ended.err).toBeGreaterThanOrEqual(0);
    expect(submitted, 'warned before anything else').toBeGreaterThan(warned!);
    expect(ended.err).toContain('network of 7 validators, silent: seats 4, 5, 6\n');
    expect(errors[0].hint).toContain('has stopped, so the job cannot resume');
    expect(errors[0].hint).toContain('--faulty 2');
    expect(errors[0].hint, 'nothing of it is left').not.toMatch(/keeps running|continues|resumes/);
    expect(stall.to - stall.from).toBeLessThan(40_000);
  });
});
