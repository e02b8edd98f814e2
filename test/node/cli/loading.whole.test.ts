// Goal: a command line loads only the code of its own first word, and prints the same as if it had all.
// Method: child processes that log each module they load; help and errors with some and with all commands.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { allCommands, commandsFor } from '../../../node/cli/commands.ts';
import { boundaries, isAllowed } from '../../support/boundaries.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';

const hook = `
  import { registerHooks } from 'node:module';
  registerHooks({ load: (url, context, next) => (process.stderr.write(url + '\\n'), next(url, context)) });`;

/** Node's arguments for a command line that logs each module as it loads it. */
const logged = (words: readonly string[]): string[] => [
  '--import',
  `data:text/javascript,${encodeURIComponent(hook)}`,
  join(packageRoot, 'node', 'anwansi.mjs'),
  ...words,
];

const largeLibrary =
  /node_modules\/(libp2p|classic-level|esbuild|@nats-io|hono|sqlite3-parser|hyparquet|zod)\//g;

/** The folders of node/cli/ and the large libraries that a command line loads. */
async function loadedBy(words: readonly string[]): Promise<string[]> {
  const { stderr } = await promisify(execFile)(process.execPath, logged(words));
  const found = [...stderr.matchAll(/\/node\/cli\/(\w+)\//g), ...stderr.matchAll(largeLibrary)];
  return [...new Set(found.map(([, name]) => name!))].sort();
}

test.each([
  ['--version', ['frame']],
  ['--help', ['attest', 'connection', 'demo', 'frame', 'help', 'job', 'network', 'verify']],
  ['explain USAGE', ['frame', 'help']],
  ['account new --help', ['account', 'connection', 'frame']],
  ['fleet --help', ['connection', 'fleet', 'frame']],
])('`%s` loads only %j', { timeout: 60_000 }, async (line, expected) => {
  expect(await loadedBy(line.split(' '))).toEqual(expected);
});

test('the log shows a large library that is loaded', { timeout: 60_000 }, async () => {
  expect(await loadedBy(['node', '--help'])).toContain('zod');
});

test('a running validator has loaded only the files within its boundary', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'anwansi-loading-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const seats = ['a', 'b', 'c', 'd'];
  for (const words of [
    ...seats.map((seat) => ['node', 'init', '--data-dir', seat]),
    ['genesis', 'new', '--validator', ...seats.map((seat) => `${seat}/validator.json`)],
  ])
    expect((await runWords(await commandsFor(words), words, { directory })).exitCode).toBe(0);
  const validator = ['--validator', '--data-dir', 'a', '--genesis', 'genesis.cbor'];
  const ports = ['--listen', '127.0.0.1:0', '--api-port', '0', '--metrics-port', '0'];
  const child = spawn(process.execPath, logged(['node', 'start', ...validator, ...ports]), {
    cwd: directory,
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  // The first line says that the node is ready.
  child.stdout.once('data', () => child.kill('SIGTERM'));
  const [log, [exitCode]] = await Promise.all([text(child.stderr), once(child, 'exit')]);
  expect(exitCode, log.slice(-2_000)).toBe(0);

  const loaded = log
    .split('\n')
    .filter((line) => line.startsWith('file:') && !line.includes('/node_modules/'))
    .map((url) => relative(packageRoot, fileURLToPath(url)));
  expect(loaded).toContain('node/validator/runtime/driver.ts');
  expect(loaded.filter((path) => !isAllowed(boundaries.validator, path))).toEqual([
    'node/anwansi.mjs',
  ]);
});

test.for([
  '',
  '--help',
  '--version',
  'help',
  'help help',
  '--help job',
  'help job show',
  'help -V job',
  'help jbo',
  'jbo list',
  'veriyf',
  'job lsit',
  'job',
  '--json -vv node strat',
  'node start --help',
  'help node restore',
  'node start --gensis x',
  '--unknown table get',
  '-- data nothing',
])('`%s` prints the same as with all commands loaded', { timeout: 60_000 }, async (line) => {
  const words = line.split(' ').filter((word) => word !== '');
  const expected = await runWords(await allCommands(), words);
  expect(await runWords(await commandsFor(words), words)).toEqual(expected);
});
