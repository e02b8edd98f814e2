// Goal: a slow start of validator processes gives a warning, and only much later an error with its own code.
// Method: real processes, and a clock that the test moves before they can be ready.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import {
  layDevNetwork,
  startDevProcesses,
} from '../../../../node/validator/operator/dev-network.ts';
import { openLog } from '../../../../node/validator/operator/log.ts';
import { sharedCoreTimeouts } from '../../../../node/validator/runtime/parameters.ts';
import { devParameters } from '../../../../protocol/ledger/genesis.ts';

test('only processes that share few cores get longer timeouts', () => {
  expect([sharedCoreTimeouts(7, 2), sharedCoreTimeouts(16, 4)]).toEqual([{}, {}]);
  expect(sharedCoreTimeouts(9, 2).commitWindowMs).toBeGreaterThan(devParameters.commitWindowMs);
  expect(sharedCoreTimeouts(64, 1).viewTimeoutMs).toBeLessThan(devParameters.viewTimeoutMaxMs);
  expect(sharedCoreTimeouts(64, 1).heartbeatMs).toBeLessThan(10_000);
});

test('a slow start is not reported as a bug', async () => {
  const root = mkdtempSync(join(tmpdir(), 'anwansi-dev-start-'));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const layout = await layDevNetwork({
    root,
    seats: 4,
    nonce: new Uint8Array(32).fill(9),
    apiPort: 0,
  });
  const log = openLog('silent', { write: () => true });
  const warn = vi.spyOn(log, 'warn');
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const starting = startDevProcesses(layout, log, new AbortController().signal);
  vi.advanceTimersByTime(60_000);
  const warningCount = warn.mock.calls.length;
  vi.advanceTimersByTime(540_000);
  onTestFinished(() => void vi.useRealTimers());
  await expect(starting).rejects.toMatchObject({ code: 'DEV_START_TIMEOUT' });
  expect(warningCount).toBe(1);
});
