// Goal: `npm ci` hides warnings but not errors, and the staging folder of the package gets the listed
// files and the bundled dependencies, of which only unused files are omitted.
// Method: use tiny projects, and run npm offline. `build.mjs installed` checks the real package.
import { spawnSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { copyPackedFiles } from '../../packaging/staging.ts';
import { unusedFiles } from '../../packaging/unused-files.ts';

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

test('the staging folder gets what is packed, and its unused files are found', () => {
  const inAddon = (path: string): string => `node_modules/addon/${path}`;
  const needed = [
    'dist/src/index.d.ts',
    'dist/src/index.js',
    'modules/es.map.js',
    'node_modules/nested/index.js',
    'prebuilds/android-arm/LICENSE',
    'prebuilds/linux-x64-musl/addon.node',
    'prebuilds/win32-x64/addon.node',
  ].map(inAddon);
  const unused = [
    'dist/src/index.js.map',
    'index.js.map',
    'prebuilds/android-arm/addon.node',
    'prebuilds/linux-x64-musl/addon.bare',
    'src/index.ts',
  ].map(inAddon);
  const listed = ['LICENSE', 'README.md', 'docs/start/a.md', 'spec/a.md'];
  const others = ['dist/stale.js', 'spec/a.py', 'node_modules/tool/index.js.map'];
  const packed = [...listed, ...needed, ...unused];
  const root = project(Object.fromEntries([...packed, ...others].map((path) => [path, ''])));
  const lock = {
    'node_modules/addon': { inBundle: true },
    'node_modules/addon/node_modules/nested': { inBundle: true },
    'node_modules/tool': {},
  };
  const stage = project({});
  copyPackedFiles(root, stage, ['dist', 'docs', 'spec/*.md'], lock);
  expect(globSync('**/{*.*,LICENSE}', { cwd: stage }).sort()).toEqual(packed.sort());
  expect(unusedFiles(lock, root).sort()).toEqual(unused.map((path) => join(root, path)));
});
