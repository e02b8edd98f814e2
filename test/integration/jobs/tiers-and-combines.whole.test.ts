// Goal: a job without checks says so, and its receipt is not reported as verified. Spare seats widen a
// lane, and an endless combine is reported wherever it occurs.
// Method: run the commands as a user would, on one network of four real nodes.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runOn } from '../../../node/cli/job/run.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { jobView } from '../../../node/validator/api/job-view.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { endlessAbove } from '../../fixtures/programs/hostile.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { until } from '../../support/until.ts';

/** Long windows avoid a second wave on a busy computer, and close early once all seats respond. */
const parameters = { commitWindowMs: 30_000, revealWindowMs: 20_000 };
const place = newPlace();
let shared: TestNetwork;

beforeAll(async () => {
  shared = await startTestNetwork({ parameters, nonce: sha256(utf8('rules 2')) });
});

afterAll(async () => {
  await shared?.stop();
  place.remove();
});

const words = (...more: string[]) =>
  runWords([runOn(async () => shared), verify], more, {
    directory: place.directory,
    environment: { ANWANSI_DATA_DIR: join(place.directory, 'data') },
  });
const primes = ['run', 'primes', '--params', '{"from":0,"to":100}', '--json'];

test('a job settles, its receipt verifies, and the node reports it', async () => {
  const ran = await words(...primes, '--receipt', 'a.receipt');
  expect(ran.exitCode, ran.err).toBe(0);
  expect(ran.document.data).toMatchObject({ state: 'settled' });
  const verified = await words('verify', 'a.receipt', '--trust', 'dev');
  expect([verified.exitCode, verified.out + verified.err]).toEqual([
    0,
    expect.stringMatching(/^VERIFIED /m),
  ]);
  const [node] = shared.nodes;
  const { ids } = await node!.jobs(null, 9);
  expect(await jobView(node!, ids[0]!)).toMatchObject({ state: 'settled', provisional: null });
  await until('a seat has recorded its duty', async () => {
    const duties = await Promise.all(shared.nodes.map((one) => one.duties(null, 9)));
    return duties.some(({ data }) => data.some(({ state }) => state === 'counted'));
  });
});

test('with --loss none, the command warns and the receipt does not verify', async () => {
  const ran = await words(...primes, '--receipt', 'b.receipt', '--loss', 'none');
  expect(ran.exitCode, ran.err).toBe(0);
  expect(ran.err).toContain('nothing is checked');
  expect(ran.err).not.toContain('verified');
  const read = await words('verify', 'b.receipt', '--trust', 'dev');
  expect(read.exitCode).not.toBe(0);
  expect(read.out + read.err).toMatch(/CANNOT TELL/);
  expect(read.out + read.err).toContain('tier none');
});

test.each([
  ['1', 3],
  ['16', 4],
])('with --spare %s a lane has %i seats', async (spare, perLane) => {
  const ran = await words(...primes, '--receipt', 'c.receipt', '--spare', spare);
  expect(ran.exitCode, ran.err).toBe(0);
  expect(ran.document.data.loss).toMatchObject({
    perLane,
    condition: 'more than 1 of 4 collude',
  });
});

type SeatWord = { readonly wave: number; readonly verdict: string };

test('an endless combine is reported promptly in a subtask, lane or final fold', async () => {
  // The combine limit applies within a subtask, and the fold limit above it.
  const most = ['--fuel', '1M', '--fuel-combine', '1M', '--fuel-fold', '4M', '--unchecked'];
  const ended = async (longest: number, ...more: string[]) => {
    const file = join(place.directory, `above-${longest}.wasm`);
    writeFileSync(file, endlessAbove(longest));
    return words('run', file, ...most, ...more, '--json');
  };
  // With two lanes of two items, the endless combine can occur in a subtask, in a lane or in the
  // submitter's fold.
  const [inSubtask, inLane, inResult, never] = await Promise.all([
    ended(2, '--subtasks', '1'),
    ended(1),
    ended(3),
    ended(4),
  ]);
  const failure = { class: 'combine-failed', subtask: 0, item: null };
  for (const [{ document, exitCode, err }, where] of [
    [inSubtask, failure],
    [inLane, { class: 'combine-failed', subtask: null, lane: 0 }],
  ] as const) {
    expect(exitCode, err).toBe(8);
    expect(document.data).toMatchObject({ state: 'failed', result: null, failure: where });
    // The failure counts as a result: all drawn seats agree, so no second wave is needed.
    const verdicts = document.data.work.seats.map((seat: SeatWord) => [seat.wave, seat.verdict]);
    expect(new Set(verdicts.map(String))).toEqual(new Set(['0,agreed']));
    expect(document.errors[0]).toMatchObject({ code: 'COMBINE_FAILED' });
    expect(document.errors[0].message).toContain('combine-failed');
    const receipt = document.data.receipt.file;
    const { exitCode: verified, out } = await words('verify', receipt, '--trust', 'dev');
    expect(verified).toBe(8);
    expect(out.trimEnd().split('\n').at(-1)).toBe(
      `PROVED: the job failed (job ${document.data.job})`,
    );
  }
  expect(inResult.exitCode, inResult.err).toBe(8);
  expect(inResult.document.data).toMatchObject({ state: 'settled', result: null });
  const [error] = inResult.document.errors;
  expect(error).toMatchObject({ code: 'RESULT_UNRENDERABLE' });
  expect(error.message).toContain('used up the limit of 4M units');
  expect(error.hint).toContain('--fuel-fold 64M');
  expect(error.hint).not.toContain('--fuel-combine');
  // The same program returns a result if no sum is too long.
  expect(never.exitCode, never.err).toBe(0);
  expect(never.document.data).toMatchObject({ state: 'settled', result: { bytes: 4 } });
});
