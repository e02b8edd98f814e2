// Goal: the `anwansi-replicate` package is small and works on its own: in Node, with types and in a
// page.
// Method: install the output of `npm pack` in a temporary project, and run its README there.
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { buildSync } from 'esbuild';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { budgets } from '../support/budgets.ts';
import { packageRoot } from '../support/cli/anwansi-process.ts';
import { codeBlock } from '../support/manual/page.ts';

const project = mkdtempSync(join(tmpdir(), 'anwansi-replicate-'));
const source = join(packageRoot, 'packaging/anwansi-replicate');
const env = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^(npm_|INIT_CWD|NODE_ENV)/.test(name)),
);
const run = async (command: string, ...words: string[]): Promise<string> =>
  (await promisify(execFile)(command, words, { cwd: project, env, timeout: 200_000 })).stdout;
const write = (name: string, text: string): void => writeFileSync(join(project, name), text);

beforeAll(async () => {
  write('package.json', '{"type":"module"}');
  const tarball = (await run('npm', 'pack', '--silent', source)).trim();
  await run('npm', 'install', '--no-audit', '--no-fund', '--prefer-offline', `./${tarball}`);
});
afterAll(() => rmSync(project, { recursive: true, force: true }));

test('the README script runs, and the installation is smaller than 15 MB', async () => {
  const installed = join(project, 'node_modules');
  write('todos.js', codeBlock(join(installed, 'anwansi-replicate/README.md'), 'js'));
  expect(await run(process.execPath, 'todos.js')).toBe('buy milk\n');
  const paths = readdirSync(installed, { recursive: true, encoding: 'utf8' });
  const bytes = paths.reduce((sum, path) => sum + statSync(join(installed, path)).size, 0);
  expect(bytes).toBeLessThan(budgets.bytes.replicatePackage);
});

test.each(['index', 'gossip', 'merge', 'node', 'react'])(
  '%s has the same exports as in the clone',
  async (name) => {
    const entry = name === 'index' ? 'anwansi-replicate' : `anwansi-replicate/${name}`;
    const script = `console.log(Object.keys(await import('${entry}')).join())`;
    const own = Object.keys(await import(`../../node/extras/collections/${name}.ts`)).sort();
    expect(await run(process.execPath, '--input-type=module', '-e', script)).toBe(`${own}\n`);
    const forPage = () =>
      buildSync({
        stdin: { contents: `export * from '${entry}';`, resolveDir: project },
        ...{ bundle: true, format: 'esm', write: false, logLevel: 'silent' },
      });
    if (name === 'node') expect(forPage).toThrow(/node:/);
    else expect(forPage().errors).toEqual([]);
  },
);

test('ships types, and only the Node entry point needs the Node types', async () => {
  write(
    'page.ts',
    `import { openPeer, sum } from 'anwansi-replicate';
     export * from 'anwansi-replicate/gossip';
     export * from 'anwansi-replicate/merge';
     export * from 'anwansi-replicate/react';
     // @ts-expect-error A text is no number.
     await openPeer().collection('votes', sum).add('yes', 'one');`,
  );
  write('server.ts', "export * from 'anwansi-replicate/node';");
  const faults = (...words: string[]): Promise<string> =>
    run(
      ...[process.execPath, join(packageRoot, 'node_modules/typescript/bin/tsc'), '--noEmit'],
      ...[
        '--strict',
        '--module',
        'nodenext',
        '--target',
        'es2022',
        '--skipLibCheck',
        'false',
        ...words,
      ],
    ).catch(({ stdout }) => stdout);
  expect(await faults('--lib', 'es2022,dom', '--types', '', 'page.ts')).toBe('');
  const typeRoots = join(packageRoot, 'node_modules/@types');
  expect(await faults('--types', 'node', '--typeRoots', typeRoots, 'server.ts')).toBe('');
});
