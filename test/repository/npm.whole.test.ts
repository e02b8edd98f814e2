// Goal: `npm ci` hides warnings but not errors, and `npm pack` omits only the unused files of
// dependencies, without changing any file in node_modules.
// Method: run npm offline in tiny projects. `build.mjs installed` checks the real package.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { removeIgnoreFiles, unusedFiles, writeIgnoreFiles } from '../../packaging/unused-files.ts';

function project(files: Record<string, string>): string {
  const root = mkdtempSync(join(tmpdir(), 'anwansi-npm-'));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return root;
}

/** Runs npm without the settings of the user, or of the npm that started the tests. */
function npm(cwd: string, line: string) {
  const words = [...line.split(' '), '--offline', '--no-audit', '--no-update-notifier'];
  const env = { PATH: process.env.PATH, HOME: project({}) };
  return spawnSync('npm', words, { cwd, env, encoding: 'utf8' });
}

test('npm ci shows errors, and warnings only on request', () => {
  const root = project({
    '.npmrc': readFileSync(new URL('../../.npmrc', import.meta.url), 'utf8'),
    'package.json': '{"engines":{"node":">=999"}}',
    'package-lock.json': '{"lockfileVersion":3,"packages":{"":{}}}',
  });
  expect(npm(root, 'ci')).toMatchObject({ status: 0, stderr: '' });
  expect(npm(root, 'ci --loglevel=warn').stderr).toContain('EBADENGINE');
  rmSync(join(root, 'package-lock.json'));
  expect(npm(root, 'ci')).toMatchObject({ status: 1, stderr: expect.stringContaining('EUSAGE') });
});

test('npm pack omits the unused files of a dependency, and node_modules is restored', () => {
  const inAddon = (path: string): string => `node_modules/addon/${path}`;
  const needed = [
    'dist/src/index.d.ts',
    'dist/src/index.js',
    'modules/es.map.js',
    'prebuilds/android-arm/LICENSE',
    'prebuilds/linux-x64-musl/addon.node',
    'prebuilds/win32-x64/addon.node',
  ].map(inAddon);
  const unused = [
    'dist/src/index.js.map',
    'prebuilds/android-arm/addon.node',
    'prebuilds/linux-x64-musl/addon.bare',
    'src/index.ts',
  ].map(inAddon);
  const root = project({
    ...Object.fromEntries([...needed, ...unused].map((path) => [path, ''])),
    [inAddon('modules/.npmignore')]: '# Came with the dependency.\n',
    [inAddon('package.json')]: '{"name":"addon","version":"1.0.0"}',
    'package.json': JSON.stringify({
      name: 'app',
      version: '1.0.0',
      dependencies: { addon: '1.0.0' },
      bundleDependencies: ['addon'],
    }),
  });
  const lock = { 'node_modules/addon': { inBundle: true } };
  const paths = [...needed, ...unused].flatMap((path) => [path, join(path, '../.npmignore')]);
  const listing = () => paths.filter((path) => existsSync(join(root, path)));
  const before = listing();
  expect(unusedFiles(lock, root).sort()).toEqual(unused.map((path) => join(root, path)));
  expect(unusedFiles({ 'node_modules/addon': {} }, root)).toEqual([]);

  // The first call stands for an interrupted run.
  writeIgnoreFiles(lock, root);
  writeIgnoreFiles(lock, root);
  const { stdout } = npm(root, 'pack --dry-run --json');
  expect([...needed, ...unused].filter((path) => stdout.includes(`"${path}"`))).toEqual(needed);
  expect(stdout).not.toContain('.npmignore');
  expect(listing()).not.toEqual(before);
  removeIgnoreFiles(lock, root);
  expect(listing()).toEqual(before);
});
