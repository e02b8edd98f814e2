// Goal: saved options fill in omitted flags, and never where that would surprise the user or leak a token.
// Method: a command that prints its values, with the manual's file in a temporary home folder.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { accountNew } from '../../../../node/cli/account/account.ts';
import { defineCommand } from '../../../../node/cli/frame/command.ts';
import { sql } from '../../../../node/cli/job/sql.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { codeBlock } from '../../../support/manual/page.ts';

const HOME = mkdtempSync(join(tmpdir(), 'anwansi-home-'));
afterAll(() => rmSync(HOME, { recursive: true }));
const folder = join(HOME, '.config/anwansi');
mkdirSync(folder, { recursive: true });
const example = `${codeBlock('docs/reference/command-line.md', 'toml')}token_file = "token"\n`;

const text = { kind: 'text', placeholder: 'TEXT', describe: 'An option.' } as const;
const show = defineCommand({
  name: 'show',
  summary: 'Print the values.',
  examples: [],
  options: { api: text, tokenFile: text, keyFile: text, trust: text, nodes: text, account: text },
  run: async ({ output }, values) => void output.result(values, ''),
});
function run(line: string, variables = {}, file: string | Buffer = example) {
  writeFileSync(join(folder, 'client.toml'), file);
  return runWords([show, accountNew, sql], [...line.split(' '), '--json'], {
    environment: { HOME, ...variables },
    directory: HOME,
  });
}

const keyFile = join(HOME, 'keys/account.key');
const trust = join(folder, 'trust.json');
const node = { api: 'https://node.example', tokenFile: join(folder, 'token') };

test.each([
  ['show', {}, { ...node, keyFile, trust }],
  [
    'show',
    { ANWANSI_API: 'b\r', ANWANSI_TRUST: 'dev', ANWANSI_KEY_FILE: '' },
    { api: 'b', keyFile, trust: 'dev' },
  ],
  [
    'show --api c',
    { ANWANSI_API: 'b', ANWANSI_KEY_FILE: 'k' },
    { api: 'c', keyFile: join(HOME, 'k'), trust },
  ],
  ['show --account dev1', {}, { ...node, trust, account: 'dev1' }],
  ['show --api embedded', {}, { api: 'embedded' }],
  ['show --nodes 4', {}, { nodes: '4' }],
  ['show', { HOME: '', ANWANSI_TRUST: 'dev' }, {}],
])('%s with %j', async (line, variables, expected) => {
  expect((await run(line, variables)).document.data).toEqual(expected);
});

test('a file saved on Windows is read, and a faulty file is reported with its path', async () => {
  const windows = Buffer.from(`\ufeff${example.replaceAll('\n', '\r\n')}`, 'utf16le');
  expect((await run('show', {}, windows)).document.data).toEqual({ ...node, keyFile, trust });
  for (const file of ['keyfile = "a"', 'api = 7', 'api = http://a'])
    expect(await run('show', {}, file)).toMatchObject({
      exitCode: 2,
      err: expect.stringContaining('client.toml'),
    });
});

test('a saved key is never an output file, and an error says which saved options were used', async () => {
  expect((await run('account new')).err).toContain('missing --key-file');
  expect((await run('sql query', { ANWANSI_API: 'ftp://a' }, '')).err).toContain(
    '--api ftp://a (from ANWANSI_API)',
  );
});
