// Goal: rules 6 are frozen. Data stored under them must always open, resume and verify.
// Method: fixtures/rules-6 holds a network that switched from rules 5, converted a table, ran transactions,
// large orders and work with the adversary quorum, jumped in time, and was stopped during a transition.
// A fresh node applies all its blocks with the current code, and the verifier reruns its programs.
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

const { stoppedMs, reruns } = sealedAnswers<{ stoppedMs: number; reruns: Answer[] }>(6);

/** Replaced versions and outcomes expire, so the processes' clocks show a minute after the recording. */
const recordedClock = () => wrongClock(stoppedMs + 60_000 - Date.now());
/** Two recorded refusals have source lines, which the command finds by running their messages again. */
const noSearchTimeout = new URL('../support/tables/no-search-timeout.ts', import.meta.url).href;

test('receipts, proofs and a statement verify, but not for another network', async () => {
  await expectFilesVerify(6);
});

test('the interrupted transition completes once, and a new node applies all blocks', async () => {
  const data = await expectNetworkResumes(6, 6, [...recordedClock(), '--import', noSearchTimeout]);
  const payments = [30, 5, 30, 5].map((cents) => ({ cents }));
  const replies = [{ left: 35 }, { left: 15 }, { left: 80 }, payments].map((reply) => ({ reply }));
  expect(data[3]).toMatchObject({ version: 2, refused: 2, replies });
});

// Applying blocks runs no program, so only this shows that programs still get the same results.
test('the recorded transitions have the same outcomes when they run again', async () => {
  const directory = unpackSealed(6);
  const { api, close } = await commandLine(packageRoot, directory, recordedClock()).dev('net');
  onTestFinished(close);
  const rerun = expect.objectContaining({ check: 'reexecution', status: 'ok' });
  for (const data of await askAgain(reruns, askInProcess([verify], api, { directory })))
    expect(data).toMatchObject({ verdict: 'verified', findings: expect.arrayContaining([rerun]) });
});
