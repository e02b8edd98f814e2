// Goal: `dev` runs a network that others can use and join, and that resumes after being killed.
// Method: run the real command line with one process per validator, kill it, and restart it as a single
// process. Commands that need no process of their own run in this one.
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
  type Started,
  startAnwansi,
} from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { type Dev, startDev } from '../../support/cli/dev-process.ts';
import { until } from '../../support/until.ts';

const place = newPlace();
const started: Started[] = [];
afterAll(async () => {
  for (const { child } of started) child.kill('SIGKILL');
  await Promise.all(started.map(({ ended }) => ended));
  place.remove();
});

async function openNetwork(flags = ''): Promise<Dev> {
  const network = await startDev(`--data-dir net ${flags}`, { place });
  started.push(network);
  return network;
}

async function runPrimes({ api, trust }: Dev) {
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
  const first = await openNetwork('--nodes 4 --processes');
  const children = descendants(first.child.pid!);
  expect(children.length).toBeGreaterThanOrEqual(4);
  const job = await runPrimes(first);

  // The printed command is all that a new node needs.
  const [init, start] = first.join.split(' && ').map((line) => line.split(' ').slice(1));
  expect((await anwansi(init!, { place })).exitCode).toBe(0);
  const newcomer = startAnwansi(start!, { place });
  started.push(newcomer);
  await newcomer.says('"seatsHeard":4');

  // When the parent is killed, its validators exit too and release their locks.
  await first.stop('SIGKILL');
  await until('all validators have ended', () => !children.some(isRunning));

  // The network resumes with its original size, so `--nodes` need not be repeated.
  const second = await openNetwork();
  expect(second.seats).toBe(4);
  const shown = await anwansi(['job', 'show', job.slice(0, 12), '--api', second.api, '--json'], {
    place,
  });
  const listed = await anwansi(['job', 'list', '--api', second.api], { place });
  const seen = `${first.out()}${second.out()}\n${Buffer.from(listed.out)}`;
  expect(documentOf(shown).data, `${shown.err}\n${seen}`).toMatchObject({
    id: job,
    state: 'settled',
  });
  await runPrimes(second);
  const { exitCode, err } = await second.stop('SIGINT');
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
  expect(err).toContain('began with rules of version 8');
});
