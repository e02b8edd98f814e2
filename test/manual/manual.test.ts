// Goal: the manual and the help are accurate: flags exist, defaults are the real ones, and releases are
// named by version number.
// Method: compare each flag on every page with the registered commands, and search the help sources for
// hard-coded defaults.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { exec } from '../../node/cli/job/exec.ts';
import { run } from '../../node/cli/job/run.ts';
import { sql } from '../../node/cli/job/sql.ts';
import { dev } from '../../node/cli/network/dev.ts';
import { genesisNew } from '../../node/cli/network/genesis.ts';
import { defaultRules } from '../../protocol/versions.ts';
import { runWords } from '../support/cli/command-line.ts';
import { projectFiles } from '../support/project-files.ts';
import { commandsOf } from '../support/released/surface.ts';

const root = new URL('../..', import.meta.url).pathname;
const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const pages = projectFiles(
  'README.md',
  'CHANGELOG.md',
  'programs/README.md',
  'packaging/*/README.md',
  'docs/**/*.md',
);

/** The problems found in the given files, each prefixed with the file's path. */
function faultsIn(paths: readonly string[], faultsOf: (text: string) => string[]): string[] {
  return paths.flatMap((path) => faultsOf(read(path)).map((fault) => `${path}: ${fault}`));
}

describe('flags in the manual', async () => {
  const surface = new Set((await commandsOf(root)).map(([name]) => name));
  const commandFlags = [...surface].filter((name) => name.startsWith('flag '));
  const anyCommand = new Set(commandFlags.map((name) => name.split(' ').at(-1)!));
  const globalFlags = [
    '--json',
    '--quiet',
    '--verbose',
    '--no-color',
    '--help',
    '--help-all',
    '--version',
  ];
  /** Flags of other tools that the manual mentions outside their command lines. */
  const foreignFlags = [
    '--allow-git',
    '--ignore-failed-read',
    '--fuzz',
    '--git-dir',
    '--global',
    '--loglevel',
    '--userns',
  ];
  const foreignTools =
    /^(sudo )?(alias|pip|npm|npx|node|clang|cargo|solcjs|git|docker|kubectl|curl|parallel|nats-server|useradd|systemctl|systemd-run)\b/;

  const flagsIn = (text: string): string[] => text.match(/(?<![\w-])--[a-z][a-z\d-]*/g) ?? [];

  /** The longest command name that `text` starts with, or null if there is none. */
  function commandAt(text: string): string | null {
    const [first, second] = text.split(' ');
    return (
      [`${first} ${second}`, first].find((name) => surface.has(`command anwansi ${name}`)) ?? null
    );
  }

  function unknownFlags(page: string): string[] {
    const pieces = page
      .replaceAll('\\\n', ' ')
      .replaceAll('npm run -s anwansi -- ', 'anwansi ')
      .split(/[`\n]|&&| \| | # |(?=\banwansi (?!--))/)
      .map((piece) => piece.trim());
    return pieces.flatMap((piece) => {
      const command = commandAt(piece.replace(/^anwansi (-[qv] )*/, ''));
      if (command === null && foreignTools.test(piece)) return [];
      // What follows `--` belongs to a WASI command.
      const flags = flagsIn(piece.split(' -- ')[0]!).filter((flag) => !globalFlags.includes(flag));
      if (command === null)
        return flags.filter((flag) => !anyCommand.has(flag) && !foreignFlags.includes(flag));
      const isOfCommand = (flag: string): boolean =>
        commandFlags.some(
          (name) => name.startsWith(`flag anwansi ${command} `) && name.endsWith(` ${flag}`),
        );
      return flags.filter((flag) => !isOfCommand(flag)).map((flag) => `${command} ${flag}`);
    });
  }

  test('exist, and belong to the command that they are shown with', () => {
    expect(flagsIn(pages.map(read).join('\n')).length).toBeGreaterThan(500);
    // The changelog also names the flags that the previous release had.
    const released = Object.keys(JSON.parse(read('test/fixtures/release-0.8/surface.json')));
    const removed = released.flatMap(flagsIn).map((flag) => `CHANGELOG.md: ${flag}`);
    expect(faultsIn(pages, unknownFlags).filter((fault) => !removed.includes(fault))).toEqual([]);
  });

  test('are reported if they are unknown, or belong to another command', () => {
    expect(unknownFlags('Use `--fuel`, or `anwansi run x --fuel 1 --json`.')).toEqual([]);
    expect(unknownFlags('Use `--fuel-item`.')).toEqual(['--fuel-item']);
    expect(unknownFlags('npm run -s anwansi -- job list --fuel 1')).toEqual(['job list --fuel']);
    expect(unknownFlags('`table get --fuel`')).toEqual(['table get --fuel']);
  });
});

describe('vitest commands in the manual', () => {
  /** The files that a command names but does not run, because their suite is not selected. */
  function skippedFiles(page: string): string[] {
    return (page.match(/vitest run --project[^`\n]*/g) ?? []).flatMap((line) =>
      [...line.matchAll(/\S+?(?:\.(whole|apart|long))?\.test\.ts/g)]
        // Long tests have their own configuration, which `npm run test:long` selects.
        .filter(([, suite = 'quick']) => suite === 'long' || !line.includes(`--project ${suite} `))
        .map(([file]) => file),
    );
  }

  test('run every file that they name', () => {
    expect(
      faultsIn([...pages, 'bench/README.md', ...projectFiles('spec/**/*.md')], skippedFiles),
    ).toEqual([]);
    expect(skippedFiles('vitest run --project quick a.whole.test.ts b.test.ts')).toEqual([
      'a.whole.test.ts',
    ]);
    expect(skippedFiles('vitest run --project long a.long.test.ts')).toEqual(['a.long.test.ts']);
  });
});

describe('defaults in the help', () => {
  /** Clauses about a default that spell out a number or a file name instead of using its constant. */
  function spelledDefaults(source: string): string[] {
    const code = source.replace(/\/\*[\s\S]*?\*\/|^\s*\/\/.*/gm, '');
    const texts = code.match(/'(?:\\.|[^'\\\n])*'|`(?:\\.|[^`\\])*`/g) ?? [];
    return texts
      .map((text) => text.replace(/\$\{[^}]*\}|\brules \d( and \d)?|\b(dev\d|IPv4)\b/g, ''))
      .flatMap((text) => text.match(/[^:.]*\(default\)|\bdefault[: ].*/gi) ?? [])
      .filter((clause) => /\d|\w\.(json|toml|cbor)\b(?!,)/.test(clause));
  }

  test('come from constants', () => {
    const sources = projectFiles('node/cli/**/*.ts');
    expect(faultsIn(sources, spelledDefaults)).toEqual([]);
    expect(spelledDefaults("'Rules. Default: 2.', 'File (default: a.json).'")).toHaveLength(2);
    expect(spelledDefaults(`\`Rules 1 to 4. Default: $\{defaultRules}.\``)).toEqual([]);
  });

  test.each([run, sql, exec, dev, genesisNew])(
    'the help of $name states the default rules',
    async (command) => {
      const { out } = await runWords([command], [...command.name.split(' '), '--help-all']);
      const stated = /--rules <N> [^<]*?default: (\d+)/i.exec(out.replace(/\s+/g, ' '));
      expect(Number(stated?.[1])).toBe(defaultRules);
    },
  );
});

describe('releases', () => {
  const { version } = JSON.parse(read('package.json'));

  test('have one version in all packages and in every installation command', () => {
    const lock = JSON.parse(read('package-lock.json'));
    const others = ['verify', 'replicate'].map((name) =>
      JSON.parse(read(`packaging/anwansi-${name}/package.json`)),
    );
    const named = [...pages, 'packaging/workers.k8s.yml'].flatMap((path) =>
      [...read(path).matchAll(/anwansi(?:-\w+)?[-:](\d+\.\d+\.\d+)/g)].map(([, one]) => one),
    );
    const declared = [lock, lock.packages[''], ...others].map((one) => one.version);
    expect(new Set([...declared, ...named])).toEqual(new Set([version]));
    // Two earlier releases already share this version number.
    expect(version).not.toBe('0.2.0');
  });

  test('name the commit that made their fixtures in the table of releases', () => {
    const listed = [...read('docs/compatibility.md').matchAll(/^\|.*\| `(\w{7})\w*` \|/gm)];
    const releases = ['0.8', '0.7', '0.6', '0.5', '0.4', '0.3', '0.2-second', '0.2-first', '0.1'];
    const fixtures = releases.map((name) =>
      JSON.parse(read(`test/fixtures/release-${name}/answers.json`)).commit.slice(0, 7),
    );
    expect(listed.map(([, commit]) => commit)).toEqual(fixtures);
  });

  test('are not referred to by commit hash elsewhere', () => {
    const commits = (page: string): string[] =>
      page.match(/(?<![\w/-])(?!ed25519)(?=\d*[a-f])(?=[a-f]*\d)[\da-f]{7}(?![\w…])/g) ?? [];
    expect(faultsIn(pages, commits)).toEqual([]);
    expect(commits('0.2 of 4a8ff12, with 1000000 rows, defaced')).toEqual(['4a8ff12']);
  });
});
