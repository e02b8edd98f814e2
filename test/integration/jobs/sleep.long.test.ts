// Goal: if the computer sleeps while a job fetches its items, the job still finishes with its result.
// Method: run the real command line with an embedded network, and suspend all its processes at once.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { eightByteProgram } from '../../fixtures/programs/lawless.ts';
import { descendants, newPlace, startAnwansi } from '../../support/cli/anwansi-process.ts';

// Only Linux lists the descendants of a process.
test.runIf(process.platform === 'linux').each([0, 300, 700])(
  'a job that ran for %i ms survives a 28 s sleep',
  async (ranMs) => {
    const place = newPlace();
    try {
      // Use many small items, so that some are always in flight.
      const numbers = BigUint64Array.from({ length: 30_000 }, (_, index) => BigInt(index));
      writeFileSync(join(place.directory, 'input'), numbers);
      writeFileSync(join(place.directory, 'sum.wasm'), eightByteProgram('sum'));
      const words = ['run', './sum.wasm', '--input', 'input', '--api', 'embedded', '--nodes', '4'];
      const { child, ended, says } = startAnwansi(words, { place });
      await says('running');
      await delay(ranMs);
      // A stopped parent cannot reap a child between the listing and the signal.
      expect(child.kill('SIGSTOP'), 'the job is still running').toBe(true);
      const family = descendants(child.pid!);
      for (const pid of family) process.kill(pid, 'SIGSTOP');
      await delay(28_000);
      for (const pid of family) process.kill(pid, 'SIGCONT');
      const { exitCode, err, out } = await ended;
      expect(exitCode, err).toBe(0);
      expect(new DataView(Uint8Array.from(out).buffer).getBigUint64(0, true)).toBe(449_985_000n);
    } finally {
      place.remove();
    }
  },
);
