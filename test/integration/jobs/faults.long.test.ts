// Goal: with three liars among seven validators, a job still ends and the risk is reported. A wrong
// result settles only if all three were counted. Two silent or equivocating validators change no
// result.
// Method: run the real command line several times, and read the counted seats from its output.
import { expect, test } from 'vitest';
import { anwansi, documentOf, newPlace } from '../../support/cli/anwansi-process.ts';
import { expectNamed, startFaulty } from '../../support/nodes/faulty-seats.ts';

type Seat = { readonly lane: number; readonly seat: number; readonly verdict: string };

const words = ['run', 'primes', '--params', '{"from":0,"to":1000000}', '--json'];

test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  'a wrong result needs all three liars, network %i',
  async () => {
    const place = newPlace();
    try {
      const options = ['--faulty', '3', '--fault', 'wrong-result'];
      const ended = await anwansi([...words, ...options], { place });
      const { data, warnings, success } = documentOf(ended);
      expect(warnings).toContain('too many validators are faulty, so the result may be wrong');
      expect([0, 8, 9], ended.err).toContain(ended.exitCode);
      expect(ended.exitCode === 0).toBe(success);
      if (data.result?.text === '78498') return;
      expect(['settled', 'expired', 'voided']).toContain(data.state);
      if (data.state !== 'settled') return;
      const counted = (data.work.seats as Seat[]).filter(
        ({ seat, verdict }) => seat >= 4 && verdict === 'agreed',
      );
      expect(new Set(counted.map(({ seat }) => seat)).size).toBe(3);
    } finally {
      place.remove();
    }
  },
);

test.each(['silent', 'equivocate'] as const)(
  'two validators with fault %s: the result is correct, and output and receipt name them',
  async (fault) => {
    const place = newPlace();
    try {
      expectNamed(await startFaulty(place, fault, 2).ended, fault);
    } finally {
      place.remove();
    }
  },
);
