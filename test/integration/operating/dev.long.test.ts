// Goal: `dev` runs a network that others can use and join, and that resumes after being killed.
// Method: run the real command line with one process per validator, kill it, and restart it as a single
// process. Commands that need no process of their own run in this one.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { dev } from '../../../node/cli/network/dev.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import {
  anwansi,
  descendants,
  documentOf,
  isRunning,
  newPlace,
  packageRoot,
  type Started,
  startAnwansi,
} from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { wordsOf } from '../../support/pages/commands.ts';
import { until } from '../../support/until.ts';

const msMax = 240_000;
const place = newPlace();
const started: Started[] = [];
afterAll(async () => {
  for (const { child } of started) child.kill('SIGKILL');
  await Promise.all(started.map(({ ended }) => ended));
  place.remove();
});

type Ready = {
  readonly seats: number;
  readonly api: string;
  readonly trust: string;
  readonly join: string;
};

async function startDev(words: readonly string[]): Promise<Started & { readonly ready: Ready }> {
  const options = ['dev', '--data-dir', 'net', '--api-port', '0', '--json'];
  const one = startAnwansi([...options, ...words], { place });
  started.push(one);
  void one.ended.then(({ err }) => {
    if (!one.out().includes('ready')) throw new Error(err);
  });
  await until('dev is ready', () => one.out().includes('\n'), msMax);
  return { ...one, ready: JSON.parse(one.out().split('\n')[0]!) as Ready };
}

async function runPrimes({ api, trust }: Ready) {
  const job = ['run', 'primes', '--params', '{"from":0,"to":1000000}', '--json', '--api', api];
  const ended = await anwansi(job, { place });
  expect(ended.exitCode, ended.err).toBe(0);
  const { data } = documentOf(ended);
  expect(data.result.text).toBe('78498');
  const { directory } = place;
  const words = ['verify', data.receipt.file, '--trust', 'dev'];
  const verified = await runWords([verify], words, { directory });
  expect(verified.exitCode, verified.err).toBe(0);
  expect(trust).toBe(join(place.directory, 'net', 'trust.json'));
  return data.job as string;
}

test('a multi-process network runs jobs, is joined, dies with its parent and resumes as one process', async () => {
  const first = await startDev(['--nodes', '4', '--processes']);
  const children = descendants(first.child.pid!);
  expect(children.length).toBeGreaterThanOrEqual(4);
  const job = await runPrimes(first.ready);

  // The printed command is all that a new node needs.
  const [init, start] = first.ready.join.split(' && ').map((line) => line.split(' ').slice(1));
  expect((await anwansi(init!, { place })).exitCode).toBe(0);
  const newcomer = startAnwansi(start!, { place });
  started.push(newcomer);
  await newcomer.says('"seatsHeard":4');

  // When the parent is killed, its validators exit too and release their locks.
  first.child.kill('SIGKILL');
  await first.ended;
  await until('all validators have ended', () => !children.some(isRunning));

  // The network resumes with its original size, so `--nodes` need not be repeated.
  const second = await startDev([]);
  expect(second.ready.seats).toBe(4);
  const shown = await anwansi(
    ['job', 'show', job.slice(0, 12), '--api', second.ready.api, '--json'],
    {
      place,
    },
  );
  const listed = await anwansi(['job', 'list', '--api', second.ready.api], { place });
  const seen = `${JSON.stringify([first.ready, second.ready])}\n${Buffer.from(listed.out)}`;
  expect(documentOf(shown).data, `${shown.err}\n${seen}`).toMatchObject({
    id: job,
    state: 'settled',
  });
  await runPrimes(second.ready);
  second.child.kill('SIGINT');
  const { exitCode, err } = await second.ended;
  expect(exitCode, err).toBe(0);
});

test('refuses a folder that holds a network with other seats or rules', async () => {
  const options = ['dev', '--nodes', '5', '--data-dir', 'net', '--api-port', '0'];
  const ended = await runWords([dev], options, { directory: place.directory });
  expect(ended.exitCode).toBe(2);
  expect(ended.err).toContain('DEV_OTHER_NETWORK');
  const older = ['dev', '--rules', '1', '--data-dir', 'net', '--api-port', '0'];
  const { exitCode, err } = await runWords([dev], older, { directory: place.directory });
  expect(exitCode).toBe(2);
  expect(err).toContain('began with rules of version 6');
});

test('the commands of the install and development network pages work', async () => {
  const { ready } = await startDev([]);
  const lines = ['start/install.md', 'guides/development-network.md'].flatMap(
    (page) => readFileSync(join(packageRoot, 'docs', page), 'utf8').match(/^anwansi (?!dev ).*/gm)!,
  );
  expect(lines.length).toBeGreaterThanOrEqual(7);
  for (const text of lines) {
    const words = wordsOf({ text }, place.directory);
    const { exitCode, out, err } = await anwansi(words, {
      place,
      environment: { ANWANSI_API: ready.api },
    });
    expect(exitCode, `${text}\n${err}`).toBe(0);
    if (words[0] === 'run') expect(Buffer.from(out).toString()).toContain('78498');
  }
});
