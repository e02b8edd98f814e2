// Goal: a mirror's metrics show how far it is behind.
// Method: serve them for given reports of progress.
import { expect, onTestFinished, test } from 'vitest';
import { serveMirrorMetrics } from '../../../node/mirror/metrics.ts';

test('reports the lag in versions and in seconds', async () => {
  let progress = { prefix: 'bank', version: 4, latest: 7, timeMs: 0, callsSince: 1 };
  const { address, stop } = await serveMirrorMetrics(0, () => progress);
  onTestFinished(stop);
  const read = async (name: string): Promise<number> => {
    const text = await (await fetch(`${address}/metrics`)).text();
    return Number(new RegExp(`^anwansi_mirror_lag_${name} (.*)`, 'm').exec(text)![1]);
  };
  expect(await read('versions')).toBe(3);
  expect(await read('seconds')).toBeGreaterThan(1e9);
  // The node is behind the mirror, and its clock is ahead.
  progress = { ...progress, latest: 3, timeMs: 2 ** 50 };
  expect([await read('versions'), await read('seconds')]).toEqual([0, 0]);
});
