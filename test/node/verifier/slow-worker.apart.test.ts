// Goal: a slow device can verify a receipt, and a worker that hangs does not block the verifier.
// Method: a stand-in for the web worker answers late, under a fake clock.
import { expect, onTestFinished, test, vi } from 'vitest';
import { type PageWorker, workerSteps } from '../../../node/sandbox/browser/worker-call.ts';

test.each([
  [30_000, 'ok'],
  [120_000, 'local'],
])('an answer after %i ms gives the outcome %s', async (delayMs, kind) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const empty = new Uint8Array();
  const data = { kind: 'value', value: empty, fuel: 1n };
  const worker: PageWorker = {
    onmessage: null,
    onmessageerror: null,
    onerror: null,
    postMessage: () => void setTimeout(() => worker.onmessage!({ data }), delayMs),
    terminate: () => {},
  };
  const steps = workerSteps({ workerSource: '', startWorker: () => worker });
  const outcome = steps.render('program', empty, empty, 1n, new AbortController().signal);
  await vi.advanceTimersByTimeAsync(delayMs);
  expect(await outcome).toMatchObject({ kind });
  steps.close();
});
