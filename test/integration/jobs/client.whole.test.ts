// Goal: in a real process, Ctrl+C leaves the job running and prints how to reattach, and `job watch
// --json` prints one JSON value per line.
// Method: run four nodes and an API in this process, and the command line in child processes where that
// matters. One job never ends.
import { execFile } from 'node:child_process';
import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../node/cli/job/run.ts';
import { type Listening, startApi } from '../../../node/validator/api/server.ts';
import type { AnwansiNode } from '../../../node/validator/runtime/node-interface.ts';
import { unhex } from '../../../protocol/bytes.ts';
import {
  anwansi,
  documentOf,
  newPlace,
  type Place,
  packageRoot,
  startAnwansi,
} from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { codeBlock } from '../../support/manual/page.ts';
import { testApi } from '../../support/nodes/api.ts';
import { createMachines, type Machines } from '../../support/nodes/in-process.ts';

let machines: Machines;
let nodes: readonly AnwansiNode[];
let api: Listening;
let place: Place;

beforeAll(async () => {
  machines = await createMachines(4);
  nodes = await machines.start([0, 1, 2, 3]);
  const scratch = `${machines.root}/api-scratch`;
  mkdirSync(scratch);
  const { app, deps } = testApi({ node: nodes[0]!, executor: machines.executor, scratch });
  const host = '127.0.0.1';
  api = await startApi({ app, host, port: 0, allowRemote: false, log: deps.log });
  place = newPlace();
});
afterAll(async () => {
  await api?.stop();
  await machines?.remove();
  place?.remove();
});

const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
const endless = ['run', 'primes', '--params', '{"from":0,"to":5000000000}'];

test('does not suggest reattaching if nothing was submitted', async () => {
  const words = ['run', 'primes', '--params', '{"from":2,"to":1}', '--api', api.address];
  const ended = await runWords([run], words, { directory: place.directory });
  expect(ended.exitCode, ended.err).not.toBe(0);
  expect(ended.err).toContain('PARAMETERS_REFUSED');
  expect(ended.err).not.toContain('job watch');
});

test('the library example runs unchanged outside the clone', async () => {
  const script = codeBlock('docs/guides/library.md', 'js');
  expect(script.trimEnd().split('\n').length).toBeLessThanOrEqual(15);
  const folder = join(place.directory, 'script');
  mkdirSync(join(folder, 'node_modules'), { recursive: true });
  symlinkSync(packageRoot, join(folder, 'node_modules', 'anwansi'));
  writeFileSync(join(folder, 'count.mjs'), script);
  const words = ['--no-warnings', 'count.mjs'];
  const { stdout } = await promisify(execFile)(process.execPath, words, { cwd: folder });
  expect(stdout).toMatch(/^\w+ \d of \d\nverified \{"be":2,"not":1,"or":1,"to":2\}\n$/m);
});

test('job watch --json prints one JSON value per line, with the final document last', async () => {
  const count = ['run', 'primes', '--params', '{"from":0,"to":3000000}', '--detach', '--quiet'];
  const detached = await anwansi([...count, '--api', api.address], { place });
  expect(detached.exitCode, detached.err).toBe(0);
  const job = textOf(detached.out).trim();
  expect(job).toMatch(/^[0-9a-f]{64}$/);
  const watched = await anwansi(['job', 'watch', job, '--json', '--api', api.address], { place });
  expect(watched.exitCode, watched.err).toBe(0);
  const lines = textOf(watched.out)
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
  const document = lines.pop();
  expect(document).toMatchObject({ success: true, data: { id: job, state: 'settled' } });
  expect(lines.map(({ kind }) => kind).at(-1)).toBe('ended');
  for (const line of lines) expect(line).toMatchObject({ job: { id: job } });
});

// This test must be last, because its job keeps the sandbox busy until the end.
test('Ctrl+C during run --api detaches, exits with 130 and prints the command to reattach', async () => {
  const started = startAnwansi([...endless, '--json', '--api', api.address], { place });
  await started.says('running');
  started.child.kill('SIGINT');
  const ended = await started.ended;
  expect(ended.exitCode, ended.err).toBe(130);
  const { data, warnings, errors } = documentOf(ended);
  expect(data).toMatchObject({ state: 'detached', job: expect.stringMatching(/^[0-9a-f]{64}$/) });
  expect(data.attach).toBe(`anwansi job watch ${data.job} --api ${api.address}`);
  expect(warnings[0]).toContain(data.attach);
  expect(errors).toMatchObject([{ code: 'INTERRUPTED' }]);
  expect(readdirSync(place.temporary), 'nothing is left').toEqual([]);
  expect(await nodes[0]!.signedJob(unhex(data.job)!), 'the job goes on').not.toBeNull();
  const [, ...words] = data.attach.split(' ');
  const attached = startAnwansi(words, { place });
  await attached.says('running');
  attached.child.kill('SIGINT');
  expect((await attached.ended).exitCode).toBe(130);
});
