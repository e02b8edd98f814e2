// Goal: `node doctor` and the metrics of a real node show when its disk will be full.
// Method: start an observer, change its first sample so that the disk seems to fill, and start it again.
import { readFileSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { nodeDoctor } from '../../../../node/cli/node/node.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { startObserver } from '../../../support/nodes/observer.ts';

const directory = temporaryFolder('disk-forecast');
afterAll(() => removeTemporaryFolder(directory));

async function forecast(): Promise<{ readonly days: number; readonly printed: string }> {
  const { node, metrics, environment } = await startObserver(directory);
  try {
    const [, days] = /^anwansi_disk_full_days (.*)$/m.exec(await (await fetch(metrics)).text())!;
    const { out } = await runWords([nodeDoctor], ['node', 'doctor'], { environment });
    return { days: Number(days), printed: out };
  } finally {
    await node.stop();
  }
}

test('a new node has no forecast, and one whose disk is filling warns', async () => {
  expect(await forecast()).toEqual({
    days: Number.NaN,
    printed: expect.stringMatching(/ok +node disk growth: .*6 hours.*history\.keep_days/),
  });

  const file = join(directory, 'disk-usage.json');
  const [sample] = JSON.parse(readFileSync(file, 'utf8'));
  const { bavail, bsize } = statfsSync(directory);
  // A tenth of the free space in half a day leaves about five days.
  sample.atMs -= 12 * 3_600_000;
  sample.usedBytes -= (bavail * bsize) / 10;
  writeFileSync(file, JSON.stringify([sample]));
  const { days, printed } = await forecast();
  expect(days).toBeGreaterThan(2);
  expect(days).toBeLessThan(10);
  expect(printed).toMatch(/WARN +node disk growth: .*full in \d days.*history\.keep_days/);
});
