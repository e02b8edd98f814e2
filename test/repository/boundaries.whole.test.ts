// Goal: the verifier, the audit page, the sandbox and the validator contain only what they may.
// Method: bundle each as it is shipped or started, and compare its files, packages and lines with
// the lists in test/support/boundaries.ts. SECURITY.md must state the same scope.
import { readFileSync } from 'node:fs';
import { relative } from 'node:path';
import type { BuildOptions, Plugin } from 'esbuild';
import { expect, test } from 'vitest';
import { commandsFor } from '../../node/cli/commands.ts';
import { childFolders } from '../../node/sandbox/executor/sandbox.ts';
import { type Boundary, boundaries, contentsOf, violations } from '../support/boundaries.ts';
import { packageRoot } from '../support/cli/anwansi-process.ts';
import { codeLineCount } from '../support/code-lines.ts';
import { requirePaths } from '../support/project-files.ts';

test.each(Object.entries<Boundary>(boundaries))(
  'the boundary of the %s holds',
  async (_, boundary) => {
    requirePaths([...boundary.allowed, ...boundary.except]);
    const contents = await contentsOf(boundary.builds);
    expect(violations(boundary, contents)).toEqual([]);

    const crossing = {
      files: new Map([...contents.files, ['node/client/index.ts', 'a.ts']]),
      packages: [...contents.packages.slice(1), 'left-pad'],
      lines: boundary.linesMax + 1,
    };
    expect(violations(boundary, crossing), 'the twin').toEqual([
      'a.ts imports node/client/index.ts',
      'uses left-pad',
      `no longer uses ${contents.packages[0]}`,
      expect.stringContaining('lines, more than'),
    ]);
  },
);

test.each([
  ['comments and blank lines', '/**\n * One.\n */\n\n// Two.\ntype A = 1; // Three.\n', 1],
  ['code around a comment', 'const a = /* One.\n Two.\n */ 1;', 2],
  ['a comment mark in a string', "const a = '→→→→→→→→/*';\nconst b = 1;\nconst c = '*/';", 3],
  ['a comment mark in a template', 'const a = `\n// One.\n/* Two. */\n`;', 4],
  ['a comment mark in a pattern', 'const a = /[/*]/;\nconst b = 1;\n/* One. */', 2],
  ['a quote in a pattern', "const a = /'/;\n// It's one.", 1],
])('the size counts only lines with code: %s', (_, source, count) => {
  expect(codeLineCount(source)).toBe(count);
});

test('an indirect import is found, even if it is dynamic or unused', async () => {
  const planted = "import '../../client/base64.ts';\nexport const later = () => import('fzstd');\n";
  const plant: Plugin = {
    name: 'plant',
    setup: ({ onLoad }) =>
      onLoad({ filter: /executor\/trap-place\.ts$/ }, ({ path }) => ({
        contents: planted + readFileSync(path, 'utf8'),
        loader: 'ts',
      })),
  };
  const { sandbox } = boundaries;
  const contents = await contentsOf(sandbox.builds.map((one) => ({ ...one, plugins: [plant] })));
  expect(violations(sandbox, contents)).toEqual([
    'node/sandbox/executor/trap-place.ts imports node/client/base64.ts',
    'uses @scure/base',
    'uses fzstd',
  ]);
});

test.each(['node start --observer', '--json node restore'])(
  '`%s` loads no other command',
  async (line) => {
    const commands = await commandsFor(line.split(' '));
    const names = commands.map(({ name }) => name).filter((name) => name.includes(' '));
    expect(names).toEqual(['node start', 'node restore']);
  },
);

test('transactions need no package, which a sandbox cannot read if node_modules is a link', async () => {
  const entryPoints = ['node/sandbox/executor/child-transactions.ts'];
  const { packages } = await contentsOf([{ entryPoints, platform: 'node', format: 'esm' }]);
  expect(packages).toEqual([]);
});

test("a server's bundle of the client has no compiler or module of Node, so that Next.js can build it", async () => {
  const entryPoints = ['node/client/index.ts'];
  const filesFor = async (options: BuildOptions): Promise<string[]> => {
    const { files } = await contentsOf([{ entryPoints, format: 'esm', ...options }]);
    return [...files.keys()].sort();
  };
  expect(await filesFor({ platform: 'node' })).toEqual(await filesFor({ platform: 'browser' }));
  const unbundled = await filesFor({ platform: 'node', conditions: [], packages: 'external' });
  expect(unbundled, 'the twin').toContain('node/authoring/build.ts');
});

test('the sandbox may read only the folders of its own code', () => {
  expect(childFolders.map((folder) => relative(packageRoot, folder))).toEqual([
    'node/sandbox/executor',
    'node/sandbox/trie',
    'node/base/cache',
    'protocol',
    'contracts-sim',
  ]);
});

test.each(['proofs', 'verifier', 'validator'] as const)(
  'SECURITY.md states the folders and the size of the %s',
  (name) => {
    const { allowed, linesMax } = boundaries[name];
    const tier = { proofs: 1, verifier: 2, validator: 3 }[name];
    const page = readFileSync(`${packageRoot}/SECURITY.md`, 'utf8');
    const section = page.split(/^##+ /m).find((text) => text.startsWith(`${tier}. `))!;
    const folders = allowed.map((path) => path.replace(/^(node\/[\w-]+\/|[\w-]+\/).*/, '$1'));
    expect(folders.filter((folder) => !section.includes(`\`${folder}`))).toEqual([]);
    expect(section).toContain(`${linesMax.toLocaleString('en')} lines`);
  },
);
