// Goal: a command line loads only the code of its own first word, and prints the same as if it had all.
// Method: child processes that log each module they load; help and errors with some and with all commands.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { allCommands, commandsFor } from '../../../node/cli/commands.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';

const hook = `
  import { writeSync } from 'node:fs';
  import { registerHooks } from 'node:module';
  registerHooks({ load: (url, context, next) => (writeSync(2, url + '\\n'), next(url, context)) });`;

const largeLibrary =
  /node_modules\/(libp2p|classic-level|esbuild|@nats-io|hono|sqlite3-parser|hyparquet|zod)\//g;

/** The folders of node/cli/ and the large libraries that a command line loads. */
async function loadedBy(words: readonly string[]): Promise<string[]> {
  const { stderr } = await promisify(execFile)(process.execPath, [
    '--import',
    `data:text/javascript,${encodeURIComponent(hook)}`,
    join(packageRoot, 'node', 'anwansi.mjs'),
    ...words,
  ]);
  const found = [...stderr.matchAll(/\/node\/cli\/(\w+)\//g), ...stderr.matchAll(largeLibrary)];
  return [...new Set(found.map(([, name]) => name!))].sort();
}

test.each([
  ['--version', ['frame']],
  ['--help', ['attest', 'connection', 'frame', 'help', 'job', 'network', 'verify']],
  ['explain USAGE', ['frame', 'help']],
  ['account new --help', ['account', 'connection', 'frame']],
  ['fleet --help', ['connection', 'fleet', 'frame']],
])('`%s` loads only %j', { timeout: 60_000 }, async (line, expected) => {
  expect(await loadedBy(line.split(' '))).toEqual(expected);
});

test('the log shows a large library that is loaded', { timeout: 60_000 }, async () => {
  expect(await loadedBy(['node', '--help'])).toContain('zod');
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
