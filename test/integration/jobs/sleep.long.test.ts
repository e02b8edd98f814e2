// Goal: if the computer sleeps while a job fetches its items, the job still finishes with its result.
// Method: the command and its network suspend themselves at a given request, and the test their sandboxes.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { eightByteProgram } from '../../fixtures/programs/lawless.ts';
import { descendants, newPlace, startAnwansi } from '../../support/cli/anwansi-process.ts';
import { until } from '../../support/until.ts';

// Only Linux lists the descendants of a process.
test.runIf(process.platform === 'linux').each([1, 8])(
  'a job survives a 28 s sleep during request %i for its items',
  async (request) => {
    const place = newPlace();
    try {
      // Use many small items, so that some are always in flight.
      const numbers = BigUint64Array.from({ length: 30_000 }, (_, index) => BigInt(index));
      writeFileSync(join(place.directory, 'input'), numbers);
      writeFileSync(join(place.directory, 'sum.wasm'), eightByteProgram('sum'));
      const words = ['run', './sum.wasm', '--input', 'input', '--out', 'sum'];
      const script = join(import.meta.dirname, '../../support/nodes/sleeping-job.ts');
      const { child, ended, says } = startAnwansi([`${request}`, ...words], { place, script });
      await says('asleep');
      // If the test stopped it first, it would stop itself again after the sleep.
      const status = () => readFileSync(`/proc/${child.pid}/status`, 'latin1');
      await until('it has stopped itself', () => /^State:\s+T/m.test(status()));
      // A stopped parent cannot reap a child between the listing and the signal.
      const family = descendants(child.pid!);
      for (const pid of family) process.kill(pid, 'SIGSTOP');
      await delay(28_000);
      for (const pid of family) process.kill(pid, 'SIGCONT');
      const { exitCode, err } = await ended;
      expect(exitCode, err).toBe(0);
      expect(readFileSync(join(place.directory, 'sum')).readBigUInt64LE()).toBe(449_985_000n);
    } finally {
      place.remove();
    }
  },
);
