// Goal: the short help is short, nothing is missing from the full help, and completion offers real words.
// Method: print both kinds of help for every command, and run the completion script in bash.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { allCommands } from '../../../../node/cli/commands.ts';
import { packageRoot } from '../../../support/cli/anwansi-process.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { commandsOf } from '../../../support/released/surface.ts';

const commands = await allCommands();

test('--help lists at most 20 options, and --help-all lists all', async () => {
  const listed = new Set<string>();
  for (const command of commands) {
    const flags = async (help: string) => {
      const { out } = await runWords([command], [...command.name.split(' '), help]);
      return [...out.matchAll(/^ {2}(?:-\w, )?(--[\w-]+)/gm)].map(([, flag]) => flag);
    };
    const short = await flags('--help');
    expect(short.length, command.name).toBeLessThanOrEqual(20);
    expect(short).toContain('--help-all');
    if (command.name === 'table create') expect(short).toContain('--key');
    for (const flag of await flags('--help-all'))
      listed.add(`flag anwansi ${command.name} ${flag}`);
  }
  const declared = (await commandsOf(packageRoot))
    .map(([name]) => name)
    .filter((name) => name.startsWith('flag '));
  expect(declared.filter((name) => !listed.has(name))).toEqual([]);
});

test("the first page leads with the README's four uses, as commands that exist", async () => {
  const { out } = await runWords(commands, ['--help']);
  const uses = out
    .split('\n\n')[2]!
    .split('\n')
    .map((line) => line.split(/: +anwansi /));
  const readme = readFileSync(join(packageRoot, 'README.md'), 'utf8').toLowerCase();
  const firstColumn = [...readme.matchAll(/^\| (.+?) \|/gm)].map(([, cell]) => cell);
  expect(uses.map(([use]) => use!.toLowerCase())).toEqual(firstColumn.slice(1, 5));
  const declared = new Map(await commandsOf(packageRoot));
  const exists = (line: string): boolean => {
    const command = commands.findLast(({ name }) => `${line} `.startsWith(`${name} `));
    const flags: string[] = line.match(/--\S+/g) ?? [];
    return (
      command !== undefined &&
      flags.every((flag) => declared.has(`flag anwansi ${command.name} ${flag}`))
    );
  };
  expect(uses.filter(([, line]) => !exists(line!))).toEqual([]);
  expect(['specs', 'node start --receipt'].filter(exists)).toEqual([]);
});

test('the first page has groups, and names every command', async () => {
  const { out } = await runWords(commands, ['--help']);
  expect(out).toMatch(/computer:\n {2}demo .*Run a job:\n {2}sql /s);
  expect(out.split('\n').length).toBeLessThan(42);
  for (const { name } of commands)
    expect(out).toMatch(new RegExp(`(^ |,) ${name.split(' ')[0]}\\b`, 'm'));
});

test('bash completes commands, subcommands and flags, and leaves other words to file names', async () => {
  const { out } = await runWords(commands, ['completion', 'bash']);
  const script = `${out}\nCOMP_WORDS=(anwansi "$@"); COMP_CWORD=$#; _anwansi; printf '%s ' "\${COMPREPLY[@]}"`;
  const offered = (line: string) =>
    execFileSync('bash', ['-c', script, '-', ...line.split(' ')], { encoding: 'utf8' }).trim();
  expect(
    [
      'ver',
      '-v table a',
      'table apply bank --dry',
      'help node rest',
      'verify ',
      'verify --dry',
    ].map(offered),
  ).toEqual(['verify', 'apply audit', '--dry-run', 'restore', '', '']);
  expect((await runWords(commands, ['completion', 'constructor'])).exitCode).toBe(2);
});
