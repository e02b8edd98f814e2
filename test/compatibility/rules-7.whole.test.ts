// Goal: rules 7 are frozen. Data stored under them must always open, resume and verify.
// Method: fixtures/rules-7 holds a network that switched from rules 6, passed the three motions, ran groups in
// lanes of parts, with hints, counters and signed requests, charged an expired order, and was stopped during a
// transition. A fresh node applies all its blocks with the current code, and the verifier reruns its programs.
import { expect, onTestFinished, test } from 'vitest';
import { verify } from '../../node/cli/verify/verify.ts';
import { packageRoot } from '../support/cli/anwansi-process.ts';
import { commandLine } from '../support/released/command-line.ts';
import { type Answer, askInProcess } from '../support/released/released.ts';
import {
  askAgain,
  expectFilesVerify,
  expectNetworkResumes,
  sealedAnswers,
  unpackSealed,
} from '../support/released/sealed.ts';
import { wrongClock } from '../support/wrong-clock.ts';

const { stoppedMs, reruns } = sealedAnswers<{ stoppedMs: number; reruns: Answer[] }>(7);

/** Replaced versions and outcomes expire, so the processes' clocks show a minute after the recording. */
const recordedClock = () => wrongClock(stoppedMs + 60_000 - Date.now());

test('receipts, proofs and a statement verify, but not for another network', async () => {
  await expectFilesVerify(7);
});

test('the interrupted transition completes once, and a new node applies all blocks', async () => {
  const [, , revenue, limits, log] = await expectNetworkResumes(7, 4, recordedClock());
  // Of 1,201 sales, ten were refused.
  expect(revenue).toMatchObject({ value: 1_191 * 250 });
  expect(limits).toMatchObject({ tableBytes: 1e12, issued: '1000000', leastFee: '2' });
  expect(log).toHaveProperty('transitions.0.failure.detail', 'JOB_OUT_OF_TIME');
});

// Applying blocks runs no program, so only this shows that programs still get the same results.
test('the recorded transitions have the same outcomes when they run again', async () => {
  const directory = unpackSealed(7);
  const { api, close } = await commandLine(packageRoot, directory, recordedClock()).dev('net');
  onTestFinished(close);
  const rerun = expect.objectContaining({ check: 'reexecution', status: 'ok' });
  for (const data of await askAgain(reruns, askInProcess([verify], api, { directory })))
    expect(data).toMatchObject({ verdict: 'verified', findings: expect.arrayContaining([rerun]) });
});
