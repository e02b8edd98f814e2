// Goal: on a real network, the example programs give the exact result for inputs of several items, and
// `run` prints only the bytes of the result.
// Method: compare the real command line with a known prime count and with an independent ten-line word
// counter. Primes up to 10^8 and 200 MB of words are tested in programs.long.test.ts.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { countFile, writeWords } from '../../fixtures/programs/words.ts';
import { anwansi, type Ended, newPlace } from '../../support/cli/anwansi-process.ts';

const fetchTimeoutMs = 600_000;
const place = newPlace();
const file = (name: string): string => join(place.directory, name);
let primesJob: Promise<Ended>;
let wordsJob: Promise<Ended>;

beforeAll(async () => {
  await writeWords(file('text'), 1_100_000, 7);
  const out = ['--out', 'words.json', '--receipt', 'words.receipt', '--json'];
  primesJob = anwansi(['run', 'primes', '--params', '{"from":0,"to":2000000}', '--quiet'], {
    place,
  });
  // Run the jobs sequentially, because their time windows assume that each has all cores.
  wordsJob = primesJob.then(() =>
    anwansi(['run', 'wordcount', '--input', 'text', ...out], { place }),
  );
}, fetchTimeoutMs);
afterAll(async () => {
  await Promise.all([wordsJob, primesJob]);
  place.remove();
}, fetchTimeoutMs);

test(
  'counts 148933 primes below 2 * 10^6, and prints nothing else with --quiet',
  async () => {
    const { exitCode, out, err } = await primesJob;
    expect({ exitCode, out: new TextDecoder().decode(out), err }).toEqual({
      exitCode: 0,
      out: '148933',
      err: '',
    });
  },
  fetchTimeoutMs,
);

test(
  'word counts of 1.1 MB of arbitrary bytes match an independent implementation',
  async () => {
    const { exitCode, err } = await wordsJob;
    expect(exitCode, err).toBe(0);
    const found = new Map(Object.entries(JSON.parse(readFileSync(file('words.json'), 'utf8'))));
    const counted = await countFile(file('text'));
    expect(found.size).toBe(counted.size);
    expect([...counted].filter(([word, count]) => found.get(word) !== count)).toEqual([]);
    // Sanity check: the text has many words, uppercase letters and invalid UTF-8.
    expect(counted.size).toBeGreaterThan(10_000);
    expect(readFileSync(file('text'), 'utf8')).toContain('\ufffd');
  },
  fetchTimeoutMs,
);
