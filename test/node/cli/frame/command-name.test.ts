// Goal: a command that a message suggests can be copied and run in the user's shell.
// Method: each way in which npm, npx and users start the program. Then compare the messages of a command
// that was started through npm with its JSON output.
import { expect, test } from 'vitest';
import { defineCommand } from '../../../../node/cli/frame/command.ts';
import { asCalled, type Call, commandName } from '../../../../node/cli/frame/command-name.ts';
import { usageError } from '../../../../node/cli/frame/error.ts';
import { runWords } from '../../../support/cli/command-line.ts';

const clone = '/home/me/my clone';
const cached = '/home/me/.npm/_npx/1a/node_modules/.bin/anwansi';
const own = '/home/me/data/node_modules/.bin/anwansi';
const npx = { npm_command: 'exec' };

test.each<[string, Partial<Call>, string]>([
  ['a clone', { clone, directory: clone }, 'npm run -s anwansi --'],
  ['a folder of a clone', { clone, directory: `${clone}/docs` }, 'npm run -s anwansi --'],
  ['elsewhere', { clone }, `npm --prefix '${clone}' run -s anwansi --`],
  [
    'a name that only begins alike',
    { clone, directory: `${clone}2` },
    `npm --prefix '${clone}' run -s anwansi --`,
  ],
  [
    'an installed program',
    { script: '/opt/bin/anwansi', environment: { PATH: '/bin:/opt/bin' } },
    'anwansi',
  ],
  ['a clone that npm linked to', { clone, script: own }, 'node_modules/.bin/anwansi'],
  ['one that is in no PATH', { script: '/opt/my bin/anwansi' }, `'/opt/my bin/anwansi'`],
  ['a project that depends on it', { script: own }, 'node_modules/.bin/anwansi'],
  [
    'npx with a package',
    { script: cached, environment: { ...npx, npm_config_package: './a b.tgz' } },
    `npx --package './a b.tgz' anwansi`,
  ],
  ['npx with a file', { script: cached, environment: { ...npx, PATH: `${cached}/..` } }, cached],
])('derives the command name for: %s', (_, call, name) => {
  const usual = { clone: null, script: '', directory: '/home/me/data', environment: {} };
  expect(commandName({ ...usual, ...call })).toBe(name);
});

test('replaces "anwansi" only where it starts a command', () => {
  const kept = 'a node of anwansi runs; anwansi-test; /opt/anwansi run; anwansi\n';
  expect(asCalled(kept, 'X')).toBe(kept);
  const text = 'See: anwansi a\nanwansi b && anwansi c\n  anwansi d; `anwansi --help` says more';
  expect(asCalled(text, '$&')).toBe(text.split('anwansi').join('$&'));
});

const command = defineCommand({
  name: 'try',
  summary: 'Say how to go on.',
  examples: [['anwansi try', 'Tells it.']],
  run: async ({ output }) => {
    output.note('look: anwansi try');
    output.event({ next: 'anwansi try' }, 'next: anwansi try');
    output.result({ next: 'anwansi try' }, 'anwansi try');
    throw usageError('no', 'See: anwansi try --help');
  },
});

test('messages and help use the invoked name, while JSON and events keep "anwansi"', async () => {
  const calledAs = 'npm run -s anwansi --';
  const plain = await runWords([command], ['try'], { calledAs });
  expect(plain.err).toBe(`look: ${calledAs} try\nerror USAGE no\nSee: ${calledAs} try --help\n`);
  expect(plain.out).toBe(`next: anwansi try\n${calledAs} try\n`);
  const { document } = await runWords([command], ['try', '--json'], { calledAs });
  expect(document).toMatchObject({
    data: { next: 'anwansi try' },
    errors: [{ hint: 'See: anwansi try --help' }],
  });
  expect((await runWords([command], ['try', '--help'], { calledAs })).out).toMatch(
    /^Usage: npm run -s anwansi -- try [\s\S]*\n {2}npm run -s anwansi -- try\n {6}Tells it\./,
  );
});
